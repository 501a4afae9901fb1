// Package nettest runs the tests of a package on a simulated node, and creates hosts beside it. Each one has its own
// network namespace.
package nettest

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"os"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"

	"heraldlb.io/herald/e2etest/lab/namespace"
	"heraldlb.io/herald/e2etest/machine"
	"heraldlb.io/herald/e2etest/probe"
)

const onNode = "HERALD_TEST_NETNS"

func init() {
	if os.Getenv(onNode) != "" && os.Getpid() == 1 { // /proc and /run are still the machine's
		if err := unix.Mount("proc", "/proc", "proc", 0, ""); err != nil {
			panic(err)
		}
		if err := unix.Mount("tmpfs", "/run", "tmpfs", 0, "mode=755"); err != nil {
			panic(err)
		}
		if err := resetSysctls(); err != nil {
			panic(err)
		}
	}
}

// resetSysctls writes the settings that tests expect in the calling thread's new network namespace. The kernel copies
// them from the machine, where distributions enable reverse path filtering, Docker enables forwarding, and IPVS needs
// strict ARP.
func resetSysctls() error {
	for _, of := range []string{"all", "default"} {
		for _, setting := range []string{"ipv4/conf/%s/forwarding", "ipv4/conf/%s/rp_filter", "ipv4/conf/%s/arp_ignore", "ipv4/conf/%s/arp_announce", "ipv6/conf/%s/disable_ipv6"} {
			if err := os.WriteFile("/proc/sys/net/"+fmt.Sprintf(setting, of), []byte("0"), 0); err != nil {
				return err
			}
		}
	}
	return nil
}

// Needed reports whether this process can run the tests on a node and does not yet.
func Needed() bool { return os.Getenv(onNode) == "" && machine.Privileged() == nil }

// NeedNamespaces skips the test if this process cannot create network namespaces.
func NeedNamespaces(t testing.TB) {
	t.Helper()
	if err := machine.Privileged(); err != nil {
		t.Skip(err)
	}
}

// Host is another machine. It exists until the test ends.
type Host struct {
	T testing.TB
	// NL changes its interfaces, routes and neighbors.
	NL *netlink.Handle
	ns namespace.Handle
}

// NewHost creates a host without links. It skips the test without root.
func NewHost(t testing.TB) *Host {
	t.Helper()
	NeedNamespaces(t)
	h := &Host{T: t}
	var err error
	h.ns, err = namespace.NewNet()
	h.check(err)
	t.Cleanup(func() { h.ns.File.Close() })
	h.NL, err = netlink.NewHandleAt(netns.NsHandle(h.ns.File.Fd()))
	h.check(err)
	t.Cleanup(h.NL.Close)
	h.In(resetSysctls)
	lo, err := h.NL.LinkByName("lo")
	h.check(err)
	h.check(h.NL.LinkSetUp(lo))
	return h
}

// In runs f on the host. Sockets that f opens and processes that it starts stay there.
func (h *Host) In(f func() error) {
	h.T.Helper()
	h.check(namespace.Run([]namespace.Handle{h.ns}, f))
}

// NeedIPv6 skips the test if the loopback interface has no IPv6, as in many containers.
func NeedIPv6(t testing.TB) {
	t.Helper()
	l, err := net.Listen("tcp", "[::1]:0")
	if err != nil {
		t.Skip("needs IPv6: ", err)
	}
	l.Close()
}

// Serve calls play for each connection to a listener, in a goroutine of its own. It closes the listener when the test
// ends.
func Serve(t testing.TB, l net.Listener, play func(net.Conn)) {
	t.Cleanup(func() { l.Close() })
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			go func() {
				defer c.Close()
				play(c)
			}()
		}
	}()
}

// Reaches waits until addresses reply to pings from the host. Earlier packets may be lost, because a kernel takes some
// time until it uses a new IPv6 address.
func (h *Host) Reaches(addrs ...string) {
	h.T.Helper()
	ctx, cancel := context.WithTimeout(h.T.Context(), time.Minute) // enough for a busy machine
	defer cancel()
	for _, a := range addrs {
		h.In(func() error { return probe.Ping(ctx, netip.MustParseAddr(a)) })
	}
}

// Enter moves the calling thread to the host. The caller must have locked its goroutine to the thread and must never
// unlock it.
func (h *Host) Enter() {
	if err := namespace.Enter([]namespace.Handle{h.ns}); err != nil {
		panic(err) // the tests would continue on the wrong host
	}
}

// FD identifies the host for a netlink.Veth.
func (h *Host) FD() netlink.NsFd { return netlink.NsFd(h.ns.File.Fd()) }

// Wire is a link from the node, or from another host, to a host. The interfaces at both ends have its name.
type Wire struct {
	Name         string
	From         *Host            // nil: the node
	MAC, PeerMAC net.HardwareAddr // nil: any
	Here, There  []string         // addresses with prefix lengths
}

// Connect creates a link to the host.
func (h *Host) Connect(w Wire) {
	h.T.Helper()
	from := &netlink.Handle{}
	if w.From != nil {
		from = w.From.NL
	} else if os.Getenv(onNode) == "" {
		h.T.Fatal("the link would be on the machine itself: call nettest.Main in TestMain")
	}
	veth := &netlink.Veth{LinkAttrs: netlink.LinkAttrs{Name: w.Name, HardwareAddr: w.MAC}, PeerName: w.Name, PeerHardwareAddr: w.PeerMAC, PeerNamespace: h.FD()}
	h.check(from.LinkAdd(veth))
	h.T.Cleanup(func() { _ = from.LinkDel(veth) }) // a test may have removed it
	for _, end := range []struct {
		nl        *netlink.Handle
		addresses []string
	}{{h.NL, w.There}, {from, w.Here}} {
		l, err := end.nl.LinkByName(w.Name)
		h.check(err)
		for _, a := range end.addresses {
			h.check(end.nl.AddrAdd(l, Address(h.T, a)))
		}
		h.check(end.nl.LinkSetUp(l))
	}
}

// Address parses an address with a prefix length. The address is usable immediately, without duplicate address
// detection.
func Address(t testing.TB, s string) *netlink.Addr {
	t.Helper()
	a, err := netlink.ParseAddr(s)
	if err != nil {
		t.Fatal(err)
	}
	if a.IP.To4() == nil {
		a.Flags = unix.IFA_F_NODAD
	}
	return a
}

func (h *Host) check(err error) {
	h.T.Helper()
	if err != nil {
		h.T.Fatal(err)
	}
}
