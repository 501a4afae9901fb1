package controlplane

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"testing"
	"time"

	"github.com/vishvananda/netlink"

	"heraldlb.io/herald/e2etest/nettest"
	"heraldlb.io/herald/e2etest/wait"
)

func TestMain(m *testing.M) {
	if lo, err := netlink.LinkByName("lo"); err == nil && !nettest.Needed() {
		_ = netlink.LinkSetUp(lo) // without root, it is up already
	}
	nettest.Main(m, nil)
}

// virtual are the control plane's addresses.
var virtual = addrs("192.0.2.10", "2001:db8:1::10")

// patience limits each wait. It is long, for busy machines.
const patience = time.Minute

// network contains the hosts around the node: a client that sends packets for the control plane's addresses to the
// node, a second control plane node, which also has these addresses, and a pod of the node.
type network struct {
	*testing.T
	client, pod *nettest.Host
}

type on func(func() error)

// here is the node.
func here(f func() error) { _ = f() }

func newNetwork(t *testing.T) *network {
	t.Helper()
	n := &network{t, nettest.NewHost(t), nettest.NewHost(t)}
	lan, second := nettest.NewHost(t), nettest.NewHost(t)
	nodeMAC := net.HardwareAddr{2, 0, 0, 0, 0, 0x11}
	lan.Connect(nettest.Wire{Name: "node", MAC: nodeMAC, Here: []string{"192.0.2.11/24", "2001:db8:1::11/64"}})
	second.Connect(nettest.Wire{Name: "second", From: lan, There: []string{"192.0.2.12/24", "2001:db8:1::12/64", "192.0.2.10/32", "2001:db8:1::10/128"}})
	n.client.Connect(nettest.Wire{Name: "client", From: lan, There: []string{"192.0.2.1/24", "2001:db8:1::1/64"}})
	bridge := &netlink.Bridge{LinkAttrs: netlink.LinkAttrs{Name: "lan"}}
	n.check(lan.NL.LinkAdd(bridge))
	n.check(lan.NL.LinkSetUp(bridge))
	for _, name := range []string{"node", "second", "client"} {
		l, err := lan.NL.LinkByName(name)
		n.check(err)
		n.check(lan.NL.LinkSetMaster(l, bridge))
	}
	l, err := n.client.NL.LinkByName("client")
	n.check(err)
	for _, a := range virtual {
		n.check(n.client.NL.NeighSet(&netlink.Neigh{LinkIndex: l.Attrs().Index, IP: a.AsSlice(), HardwareAddr: nodeMAC, State: netlink.NUD_PERMANENT}))
	}
	n.pod.Connect(nettest.Wire{Name: "pod", Here: []string{"10.244.0.1/24", "2001:db8:f::1/64"}, There: []string{"10.244.0.2/24", "2001:db8:f::2/64"}})
	for _, setting := range []string{"ipv4/ip_forward", "ipv6/conf/all/forwarding"} {
		n.check(os.WriteFile("/proc/sys/net/"+setting, []byte("1"), 0))
	}
	for gateway, host := range map[string]*nettest.Host{"10.244.0.1": n.pod, "2001:db8:f::1": n.pod, "192.0.2.11": second, "2001:db8:1::11": second} {
		n.check(host.NL.RouteAdd(&netlink.Route{Gw: net.ParseIP(gateway)}))
	}
	n.serve("first", here)
	n.serve("second", second.In)
	n.client.Reaches("192.0.2.11", "192.0.2.12", "2001:db8:1::11", "2001:db8:1::12")
	return n
}

func (n *network) check(err error) {
	n.Helper()
	if err != nil {
		n.Fatal(err)
	}
}

// serve starts an API server, which sends its name, and then echoes what it receives.
func (n *network) serve(name string, host on) {
	n.Helper()
	var l net.Listener
	var err error
	host(func() error { l, err = net.Listen("tcp", ":6443"); return nil })
	n.check(err)
	nettest.Serve(n, l, func(c net.Conn) {
		_, _ = io.WriteString(c, name+"\n")
		_, _ = io.Copy(c, c)
	})
}

// connect opens a connection from a host, and returns the name of the API server that accepts it.
func connect(host on, to netip.Addr) (c net.Conn, server string, err error) {
	host(func() error {
		c, err = net.DialTimeout("tcp", netip.AddrPortFrom(to, 6443).String(), time.Second)
		return nil
	})
	if err == nil {
		err = c.SetDeadline(time.Now().Add(patience))
		_, _ = fmt.Fscanln(c, &server)
	}
	return c, server, err
}

// serves waits until the API server named want accepts new connections from a host.
func (n *network) serves(story, want string, host on) {
	n.Helper()
	for _, a := range virtual {
		wait.Within(n, patience, func(context.Context) error {
			c, server, err := connect(host, a)
			if err == nil {
				c.Close()
			}
			if server != want {
				return fmt.Errorf("%s: connections to %s are served by %q, want %q: %v", story, a, server, want, err)
			}
			return nil
		})
	}
}
