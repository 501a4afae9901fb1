package lab

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"heraldlb.io/herald/e2etest/lab/namespace"
	"heraldlb.io/herald/e2etest/wait"
)

// greeters are pods that connect to the control plane's host. After SIGTERM, they take a second to say goodbye.
const greeters = `---
apiVersion: apps/v1
kind: Deployment
metadata: {name: greeter}
spec:
  selector: {matchLabels: {app: greeter}}
  template:
    metadata: {labels: {app: greeter}}
    spec:
      containers:
      - name: greeter
        image: bash
        args: [-ec, 'exec >/dev/tcp/192.0.2.10/9000; trap "sleep 1; echo goodbye; exit" TERM; echo $$; while :; do sleep 0.1 || :; done']
---
apiVersion: v1
kind: Service
metadata: {name: greeter}
spec: {selector: {app: greeter}, ports: [{port: 80}], trafficDistribution: PreferSameNode}
`

func must(t *testing.T, err error) {
	if t.Helper(); err != nil {
		t.Fatal(err)
	}
}

// nextGreeter returns the process ID that a greeter has on its node, and what it says later.
func nextGreeter(t *testing.T, l *net.TCPListener) (pid string, rest io.Reader) {
	t.Helper()
	deadline := time.Now().Add(time.Minute)
	must(t, l.SetDeadline(deadline))
	conn, err := l.Accept()
	must(t, err)
	t.Cleanup(func() { conn.Close() })
	must(t, conn.SetDeadline(deadline))
	lines := bufio.NewReader(conn)
	pid, err = lines.ReadString('\n')
	must(t, err)
	return strings.TrimSpace(pid), lines
}

func TestLightLabBehavesLikeARealCluster(t *testing.T) {
	needCluster(t)
	ctx := t.Context()
	l, err := Up(ctx, Options{Name: randomName(), Nodes: 1, Light: true, Owned: true, Programs: map[string]string{"bash": "/bin/bash"}})
	must(t, err)
	defer l.Down(context.WithoutCancel(ctx))
	var listener *net.TCPListener
	must(t, l.InNet(CP, func() (err error) {
		listener, err = net.ListenTCP("tcp", &net.TCPAddr{Port: 9000})
		return err
	}))
	defer listener.Close()
	must(t, l.Apply(ctx, []byte(greeters)))
	pid, _ := nextGreeter(t, listener)
	path := func(host, file string) string {
		return fmt.Sprintf("/proc/%d/root%s", l.rec.Hosts[host].Init.PID, file)
	}

	t.Run("no host shares /run with the machine", func(t *testing.T) {
		machines, err := os.Stat("/run")
		must(t, err)
		for host := range l.rec.Hosts {
			if own, err := os.Stat(path(host, "/run")); err != nil || os.SameFile(own, machines) {
				t.Errorf("%s has no /run of its own (%v)", host, err)
			}
		}
	})
	t.Run("conntrack has the timeouts of kube-proxy", func(t *testing.T) {
		const timeout = "/proc/sys/net/netfilter/nf_conntrack_tcp_timeout_"
		if got, err := l.Command(ctx, "n1", "cat", timeout+"established", timeout+"close_wait").Output(); string(got) != "86400\n3600\n" {
			t.Errorf("got %q (%v), want a day and an hour", got, err)
		}
	})
	t.Run("endpoints have hints for trafficDistribution", func(t *testing.T) {
		_, err := l.Kubectl(ctx, "label", "node", "n1", "topology.kubernetes.io/zone=rack1")
		must(t, err)
		wait.Within(t, 30*time.Second, func(context.Context) error {
			got, err := l.Kubectl(ctx, "get", "endpointslice/greeter-ipv4", "--output=jsonpath={.endpoints[0].hints}")
			if string(got) != `{"forNodes":[{"name":"n1"}],"forZones":[{"name":"rack1"}]}` {
				return fmt.Errorf("got %q (%v)", got, err)
			}
			return nil
		})
	})
	t.Run("a paused node runs no pod and answers nothing, until it resumes", func(t *testing.T) {
		for _, step := range []struct {
			do     func(context.Context, string) error
			paused bool
		}{{l.Freeze, true}, {l.Thaw, false}} {
			must(t, step.do(ctx, "n1"))
			limit, cancel := context.WithTimeout(ctx, 2*time.Second)
			_, err := l.Dialer(CP)(limit, "tcp", l.Host("n1").IPv4.String()+":9")
			cancel()
			silent := !errors.Is(err, syscall.ECONNREFUSED)
			status, err := os.ReadFile(path("n1", "/proc/"+pid+"/status"))
			must(t, err)
			if stopped := strings.Contains(string(status), "(stopped)"); stopped != step.paused || silent != step.paused {
				t.Errorf("the pod is stopped: %v, the node is silent: %v, want %v", stopped, silent, step.paused)
			}
		}
	})
	t.Run("a pod's interface goes with the pod, even if its namespace stays", func(t *testing.T) {
		ns, err := namespace.Open(namespace.Net, path("n1", "/proc/"+pid+"/ns/net"))
		must(t, err)
		defer ns.File.Close()
		_, err = l.Kubectl(ctx, "delete", "pods", "--all", "--wait")
		must(t, err)
		must(t, namespace.Run([]namespace.Handle{ns}, func() error {
			if _, err := net.InterfaceByName("eth0"); err == nil {
				t.Error("it still has eth0")
			}
			return nil
		}))
	})
	t.Run("a node that shuts down lets its pods finish, also frozen ones, and returns with them", func(t *testing.T) {
		_, rest := nextGreeter(t, listener)
		must(t, l.Freeze(ctx, "n1/greeter"))
		must(t, l.Shutdown(ctx, "n1"))
		if got, err := io.ReadAll(rest); string(got) != "goodbye\n" || err != nil {
			t.Errorf("the pod said %q (%v), want goodbye and the end of its connection", got, err)
		}
		if err := l.Shutdown(ctx, "n1"); err == nil || !strings.Contains(err.Error(), "switched off already") {
			t.Errorf("a second shutdown: %v", err)
		}
		must(t, l.Start(ctx, "n1"))
	})
	t.Run("if the network stops first, its pods finish unheard", func(t *testing.T) {
		_, rest := nextGreeter(t, listener)
		heard := make(chan struct{})
		go func() {
			rest.Read(make([]byte, 1))
			close(heard)
		}()
		began := time.Now()
		must(t, l.ShutdownNetworkFirst(ctx, "n1"))
		if took := time.Since(began); took < time.Second {
			t.Errorf("the node is off after %v, but its pod needs a second to finish", took)
		}
		select {
		case <-heard:
			t.Error("the pod's goodbye or the end of its connection has left the node")
		default:
		}
		must(t, l.Start(ctx, "n1"))
		nextGreeter(t, listener)
	})
}
