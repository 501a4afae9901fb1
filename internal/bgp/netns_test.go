package bgp

import (
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"github.com/vishvananda/netlink"

	"heraldlb.io/herald/e2etest/nettest"
	"heraldlb.io/herald/e2etest/parts"
)

func TestMain(m *testing.M) { nettest.Main(m, func() { parts.FetchRouters(os.Stderr) }) }

// host is another machine.
type host struct{ *nettest.Host }

// unlinkedHost returns a host without a link.
func unlinkedHost(t testing.TB) *host {
	t.Helper()
	return &host{nettest.NewHost(t)}
}

// newHost returns a host with a link to this node. Both ends have the same interface name, and these addresses with
// their prefix lengths.
func newHost(t testing.TB, link string, ours, theirs []string) *host {
	t.Helper()
	h := unlinkedHost(t)
	h.Connect(nettest.Wire{Name: link, Here: ours, There: theirs})
	return h
}

// behind returns another host on a link to this one, which forwards its traffic. The ends of the link have these
// addresses with their prefix lengths. The first one of this host is the default gateway.
func (h *host) behind(here, theirs []string) *host {
	h.T.Helper()
	far := unlinkedHost(h.T)
	h.In(func() error { return os.WriteFile("/proc/sys/net/ipv4/ip_forward", []byte("1"), 0) })
	far.Connect(nettest.Wire{Name: "far", From: h.Host, Here: here, There: theirs})
	check(h.T, far.NL.RouteAdd(&netlink.Route{Gw: nettest.Address(h.T, here[0]).IP}))
	return far
}

// run starts a program on the host until the test ends. stop kills it.
func (h *host) run(command []string) (stop func()) {
	h.T.Helper()
	cmd := exec.Command(command[0], command[1:]...)
	out, err := os.CreateTemp(h.T.TempDir(), "output")
	check(h.T, err)
	cmd.Stdout, cmd.Stderr = out, out
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	h.In(cmd.Start)
	stopped := false
	stop = func() {
		if stopped {
			return
		}
		stopped = true
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) // its own group, which may have ended
		_ = cmd.Wait()                                      // with the signal
		out.Close()
	}
	h.T.Cleanup(func() {
		stop()
		if text, err := os.ReadFile(out.Name()); h.T.Failed() && err == nil {
			h.T.Logf("%v said:\n%s", cmd, text)
		}
	})
	return stop
}

// testPatience limits the long waits. It is enough for a full table on a busy machine, and for a second refusalProbe,
// which follows after a minute.
const testPatience = 2 * time.Minute

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
