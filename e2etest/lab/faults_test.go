package lab

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/e2etest/wait"
)

func (c cluster) carrier(t *testing.T, host string) string {
	out, err := c.Command(t.Context(), host, "cat", "/sys/class/net/eth0/carrier").Output()
	if err != nil {
		t.Error(err)
	}
	return strings.TrimSpace(string(out))
}

func cutAndHeal(t *testing.T, c cluster) {
	n1 := c.Host("n1").IPv4
	if err := c.Cut(t.Context(), "n1"); err != nil {
		t.Fatal(err)
	}
	if got := c.carrier(t, "n1"); got != "0" {
		t.Errorf("carrier %q after the cut", got)
	}
	if err := c.dial(t, Client, n1, kubeletPort); err == nil {
		t.Error("the client reaches n1 over a cut cable")
	}
	if err := c.Heal(t.Context(), "n1"); err != nil {
		t.Fatal(err)
	}
	if got := c.carrier(t, "n1"); got != "1" {
		t.Errorf("carrier %q after the heal", got)
	}
	wait.Within(t, 5*time.Second, func(context.Context) error { return c.dial(t, Client, n1, kubeletPort) })
	if err := c.Cut(t.Context(), Remote); err == nil {
		t.Error("a host without a link to the switch was cut from it")
	}
}

func partitions(t *testing.T, c cluster) {
	if err := c.Partition(t.Context(), []string{Client}, []string{"n1"}); err != nil {
		t.Fatal(err)
	}
	for _, to := range []netip.Addr{c.Host("n1").IPv4, c.Host("n1").IPv6} {
		if err := c.dial(t, Client, to, kubeletPort); err == nil {
			t.Errorf("the client reaches %s across the partition", to)
		}
	}
	for from, to := range map[string]string{Client: "n2", "n2": "n1", CP: "n1"} {
		if err := c.dial(t, from, c.Host(to).IPv4, kubeletPort); err != nil {
			t.Errorf("%s to %s: %v", from, to, err)
		}
	}
	if err := c.Partition(t.Context()); err == nil {
		t.Error("a partition into no groups was accepted")
	}
	if err := c.HealPartition(t.Context()); err != nil {
		t.Fatal(err)
	}
	wait.Within(t, 5*time.Second, func(context.Context) error { return c.dial(t, Client, c.Host("n1").IPv6, kubeletPort) })
}

func (c cluster) listNodes(t *testing.T) error {
	ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
	defer cancel()
	_, err := c.kube.CoreV1().Nodes().List(ctx, metav1.ListOptions{})
	return err
}

func freezeAndThaw(t *testing.T, c cluster) {
	if err := c.Freeze(t.Context(), procAPIServer); err != nil {
		t.Fatal(err)
	}
	if err := c.listNodes(t); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("the frozen API server: %v", err)
	}
	if err := c.Thaw(t.Context(), procAPIServer); err != nil {
		t.Fatal(err)
	}
	wait.Within(t, 10*time.Second, func(context.Context) error { return c.listNodes(t) })

	state := func() string {
		out, err := c.Command(t.Context(), "n1", "sh", "-c", "grep -l '^/pause' /proc/[0-9]*/cmdline | xargs -n1 dirname | xargs -I@ grep State: @/status").Output()
		if err != nil {
			t.Error(err)
		}
		return string(out)
	}
	if err := c.Freeze(t.Context(), "n1/main"); err != nil { // a container's name
		t.Fatal(err)
	}
	wait.Within(t, 10*time.Second, func(context.Context) error {
		if got := state(); strings.Count(got, "stopped") != 1 {
			return errors.New(got)
		}
		return nil
	})
	if err := c.Thaw(t.Context(), "n1/main"); err != nil {
		t.Fatal(err)
	}
	wait.Within(t, 10*time.Second, func(context.Context) error {
		if got := state(); strings.Contains(got, "stopped") {
			return errors.New(got)
		}
		return nil
	})
	if err := c.Freeze(t.Context(), "n1/nothing"); err == nil {
		t.Error("a container that is not there was frozen")
	}
}

func apiServerStops(t *testing.T, c cluster) {
	if err := c.StopAPIServer(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := c.listNodes(t); err == nil {
		t.Error("the stopped API server handles requests")
	}
	if err := c.StopAPIServer(t.Context()); err == nil {
		t.Error("it was stopped twice")
	}
	if err := c.StartAPIServer(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := c.listNodes(t); err != nil {
		t.Errorf("the API server does not work when StartAPIServer returns: %v", err)
	}
}

func processStarts(t *testing.T, c cluster) {
	const proxy, port = "n1/kube-proxy", 10256
	n1 := c.Host("n1").IPv4
	if err := c.Kill(t.Context(), proxy); err != nil {
		t.Fatal(err)
	}
	if err := c.dial(t, CP, n1, port); !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("the killed kube-proxy: %v", err)
	}
	if err := c.Kill(t.Context(), proxy); err == nil {
		t.Error("it was killed twice")
	}
	if err := c.Start(t.Context(), proxy); err != nil {
		t.Fatal(err)
	}
	wait.Within(t, 10*time.Second, func(context.Context) error { return c.dial(t, CP, n1, port) })
	if err := c.Start(t.Context(), proxy); err == nil {
		t.Error("it was started twice")
	}
}

// tracks reports whether a node's table of connections contains one from a source port of the client.
func (c cluster) tracks(t *testing.T, node string, port uint16) bool {
	var flows []*netlink.ConntrackFlow
	if err := c.InNet(node, func() (err error) {
		flows, err = netlink.ConntrackTableList(netlink.ConntrackTable, syscall.AF_INET6)
		return err
	}); err != nil {
		t.Fatal(err)
	}
	return slices.ContainsFunc(flows, func(f *netlink.ConntrackFlow) bool { return f.Forward.SrcPort == port })
}

func killAndStart(t *testing.T, c cluster) {
	const port = 12345
	dead := c.Host("n1").IPv4
	conn, err := c.DialerFrom(Client, port)(t.Context(), "tcp", netip.AddrPortFrom(c.Host("n1").IPv6, kubeletPort).String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if !c.tracks(t, "n1", port) {
		t.Errorf("the node tracks no connection from port %d", port)
	}
	if err := c.Kill(t.Context(), "n1"); err != nil {
		t.Fatal(err)
	}
	if err := conn.SetReadDeadline(time.Now().Add(300 * time.Millisecond)); err != nil {
		t.Fatal(err)
	}
	if _, err := conn.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("a killed node has closed a connection: %v", err)
	}
	if err := c.dial(t, Client, dead, kubeletPort); err == nil {
		t.Error("the killed node answers")
	}
	if err := c.Kill(t.Context(), "n1"); err == nil {
		t.Error("it was killed twice")
	}
	out, err := c.Command(t.Context(), "n1", "true").CombinedOutput()
	if err == nil || !strings.Contains(string(out), "switched off") {
		t.Errorf("a command on the killed node: %s, %v", out, err)
	}
	status, err := c.Status(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, h := range status.Hosts {
		if h.On != (h.Name != "n1") {
			t.Errorf("host %s on: %v", h.Name, h.On)
		}
	}
	if err := c.Start(t.Context(), "n1"); err != nil {
		t.Fatal(err)
	}
	if c.tracks(t, "n1", port) {
		t.Error("the node still tracks a connection from before the power failure")
	}
	if err := c.dial(t, Client, dead, kubeletPort); err != nil {
		t.Errorf("the node does not work when Start returns: %v", err)
	}
	wait.Within(t, 30*time.Second, func(context.Context) error { return c.podReady(t, "n1", 1) })
}

func shutDownAndStart(t *testing.T, c cluster) {
	if err := c.Shutdown(t.Context(), "n1"); err != nil {
		t.Fatal(err)
	}
	if err := c.Start(t.Context(), "n1"); err != nil {
		t.Fatal(err)
	}
	wait.Within(t, 30*time.Second, func(context.Context) error { return c.podReady(t, "n1", 2) })
}

func TestSignalIgnoresProcessesThatHaveEnded(t *testing.T) {
	ended, running := exec.Command("true"), exec.CommandContext(t.Context(), "sleep", "30")
	must(t, ended.Run())
	must(t, running.Start())
	gone, alive := strconv.Itoa(ended.Process.Pid), strconv.Itoa(running.Process.Pid)
	pids := []string{gone, alive, gone}

	if signalProcesses(t.Context(), nil, "UNKNOWN", pids) == nil {
		t.Error("no error for a signal that cannot be sent")
	}
	must(t, signalProcesses(t.Context(), nil, "TERM", pids))
	if err := running.Wait(); fmt.Sprint(err) != "signal: terminated" {
		t.Errorf("the running process ended with %v, want SIGTERM", err)
	}
}
