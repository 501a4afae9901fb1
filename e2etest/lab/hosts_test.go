package lab

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"heraldlb.io/herald/e2etest/wait"
)

func newHosts(t *testing.T, o Options) *Hosts {
	t.Helper()
	if os.Getuid() != 0 {
		t.Skip("makes network namespaces, which needs root")
	}
	h, err := NewHosts(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(h.Close)
	return h
}

// reaches connects from a host to an address, and returns nil if that succeeds.
func (h *Hosts) reaches(ctx context.Context, from string, to netip.AddrPort) error {
	ctx, cancel := context.WithTimeout(ctx, 300*time.Millisecond)
	defer cancel()
	conn, err := h.Dialer(from)(ctx, "tcp", to.String())
	if err == nil {
		conn.Close()
	}
	return err
}

func TestCutBlockAndHealChangeOnlyTheirTarget(t *testing.T) {
	h := newHosts(t, Options{Nodes: 2, Management: true, Interfaces: 2})
	var listener net.Listener
	if err := h.InNet("n1", func() (err error) { listener, err = net.Listen("tcp", ":7"); return err }); err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	n1 := h.Host("n1")
	lan, management := netip.AddrPortFrom(n1.IPv4, 7), netip.AddrPortFrom(n1.Internal6, 7)
	carrier := func(ifname string) (running bool) {
		t.Helper()
		err := h.InNet("n1", func() error {
			ifi, err := net.InterfaceByName(ifname)
			running = err == nil && ifi.Flags&net.FlagRunning != 0
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
		return running
	}
	for _, c := range []struct {
		story           string
		do              func(ctx context.Context, target string) error
		target          string
		lan, management bool // is reached
		eth0, mgmt0     bool // has carrier
	}{
		{"initially everything works", h.Heal, "n1", true, true, true, true},
		{"a blocked link keeps its carrier", h.Block, "n1/eth0", false, true, true, true},
		{"a cut link loses its carrier", h.Cut, "n1/mgmt0", false, false, true, false},
		{"one link is healed", h.Heal, "n1/eth0", true, false, true, false},
		{"all links of a host are healed", h.Heal, "n1", true, true, true, true},
		{"a switch is blocked", h.Block, Management, true, false, true, true},
		{"another switch is cut", h.Cut, LAN, false, false, false, true},
		{"the first switch is healed", h.Heal, Management, false, true, false, true},
		{"the other switch is healed", h.Heal, LAN, true, true, true, true},
	} {
		if err := c.do(t.Context(), c.target); err != nil {
			t.Fatalf("%s: %v", c.story, err)
		}
		wait.Within(t, 10*time.Second, func(context.Context) error {
			if eth0, mgmt0 := carrier("eth0"), carrier("mgmt0"); eth0 != c.eth0 || mgmt0 != c.mgmt0 {
				return fmt.Errorf("carrier of eth0: %t, of mgmt0: %t", eth0, mgmt0)
			}
			onLAN, onManagement := h.reaches(t.Context(), "client", lan), h.reaches(t.Context(), "n2", management)
			if (onLAN == nil) != c.lan || (onManagement == nil) != c.management {
				return fmt.Errorf("on the LAN: %v; on the management network: %v", onLAN, onManagement)
			}
			return nil
		})
	}
	if !carrier("br-000000000002") {
		t.Error("an additional interface has no carrier")
	}
}

func TestStartRunsACommandOnItsHost(t *testing.T) {
	h := newHosts(t, Options{Nodes: 1})
	cmd := exec.Command("sleep", "600")
	ended, err := h.Start("n1", cmd)
	if err != nil {
		t.Fatal(err)
	}
	var ns unix.Stat_t
	if err := unix.Stat(fmt.Sprintf("/proc/%d/ns/net", cmd.Process.Pid), &ns); err != nil {
		t.Fatal(err)
	}
	if inode, err := h.net.ns["n1"].Inode(); err != nil || inode != ns.Ino {
		t.Errorf("it runs in network namespace %d, want %d, %v", ns.Ino, inode, err)
	}
	if err := cmd.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	if err := <-ended; !errors.As(err, new(*exec.ExitError)) {
		t.Errorf("a command that was killed ended with %v", err)
	}
	if _, err := h.Start("n1", exec.Command("/nowhere")); err == nil {
		t.Error("a missing program was started")
	}
	if _, err := h.Start("n7", exec.Command("true")); err == nil {
		t.Error("a command was started on a missing host")
	}
}

func TestEachHostHasItsOwnRunDirectory(t *testing.T) {
	h := newHosts(t, Options{Nodes: 2})
	file := "/run/" + randomName()
	defer os.Remove(file)
	ended, err := h.Start("n1", exec.Command("touch", file))
	must(t, err)
	must(t, <-ended)
	find := func() error { return unix.Access(file, unix.F_OK) }
	must(t, h.InNet("n1", find))
	if h.InNet("n2", find) == nil || find() == nil {
		t.Error("n2 or the machine has a file of n1")
	}
}

// ownsHosts, as the name of a lab to own, makes this program the owner of hosts.
const ownsHosts = "/hosts"

// ownHosts starts and stops (SIGSTOP) a command on a host, prints its PID and waits until the test ends.
func ownHosts() {
	h, err := NewHosts(context.Background(), Options{Nodes: 1})
	cmd := exec.Command("sleep", "600")
	if err == nil {
		_, err = h.Start("n1", cmd)
	}
	if err == nil {
		err = cmd.Process.Signal(unix.SIGSTOP)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	fmt.Println(cmd.Process.Pid)
	io.Copy(io.Discard, os.Stdin)
	os.Exit(0)
}

func TestCommandsOnHostsEndWithTheirOwner(t *testing.T) {
	if os.Getuid() != 0 {
		t.Skip("makes network namespaces, which needs root")
	}
	owner := exec.Command(self)
	owner.Env = append(os.Environ(), ownerEnv+"="+ownsHosts)
	owner.Stderr = t.Output()
	stdin, err := owner.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	defer stdin.Close()
	stdout, err := owner.StdoutPipe()
	if err == nil {
		err = owner.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	var pid int
	if _, err := fmt.Fscan(stdout, &pid); err != nil {
		t.Fatal(err)
	}
	hanging, err := findProcess(pid)
	if err != nil || !hanging.alive() {
		t.Fatalf("the command on the host does not run: %v", err)
	}
	if err := owner.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	owner.Wait()
	wait.Within(t, 10*time.Second, func(context.Context) error {
		if hanging.alive() {
			return fmt.Errorf("process %d lives", pid)
		}
		return nil
	})
}
