package reach

import (
	"fmt"
	"net"
	"net/netip"
	"os/exec"
	"sync/atomic"
	"testing"

	"github.com/vishvananda/netlink"

	"heraldlb.io/herald/e2etest/nettest"
	"heraldlb.io/herald/internal/network"
)

// on runs a shell script on a host.
func on(h *nettest.Host, script string) {
	h.T.Helper()
	h.In(func() error {
		if out, err := exec.Command("sh", "-ec", script).CombinedOutput(); err != nil {
			return fmt.Errorf("%s: %w: %s", script, err, out)
		}
		return nil
	})
}

// This node, a router and a server share a link. The router forwards packets to the server, which answers directly.
func TestRouterThatDropsTheNextPacketIsFound(t *testing.T) {
	needPrograms(t)
	router, server, via := nettest.NewHost(t), nettest.NewHost(t), network.MAC{2, 0, 0, 0, 0, 1}
	router.Connect(nettest.Wire{Name: "port1", PeerMAC: via[:], There: []string{"192.0.2.1/24", "2001:db8::1/64"}})
	server.Connect(nettest.Wire{Name: "port2",
		There: []string{"192.0.2.2/24", "2001:db8::2/64", "203.0.113.1/32", "2001:db8:9::1/128"}})
	ifi := bridge(t, "port1", "port2")
	on(router, `echo 1 | tee /proc/sys/net/ipv4/ip_forward /proc/sys/net/ipv6/conf/all/forwarding
		ip route add 203.0.113.1 via 192.0.2.2; ip route add 2001:db8:9::1 via 2001:db8::2`)
	router.Reaches("203.0.113.1", "2001:db8:9::1")
	server.Reaches("192.0.2.3", "2001:db8::3")
	var accepted atomic.Int32
	server.In(func() error {
		l, err := net.Listen("tcp", ":80")
		if err == nil {
			nettest.Serve(t, l, func(net.Conn) { accepted.Add(1) })
		}
		return err
	})
	filter := func(h *nettest.Host, hook, rules string) {
		const format = "nft 'flush ruleset; table inet test { chain c { type filter hook %s priority 0; %s }; }'"
		on(h, fmt.Sprintf(format, hook, rules))
	}
	for _, c := range []struct {
		name, router, server string
		stalled              bool
	}{
		{"a plain router", "", "", false},
		{"a stateful firewall", "ct state invalid drop;", "", true},
		{"it accepts the Service without a state", "tcp dport 80 accept; ct state invalid drop;", "", false},
		{"a server that ignores the packet", "", "tcp flags ack / syn,ack drop;", false},
	} {
		filter(router, "forward", c.router)
		filter(server, "input", c.server)
		for source, addr := range map[string]string{"192.0.2.3": "203.0.113.1", "2001:db8::3": "2001:db8:9::1"} {
			got, err := Connect(ifi, []Target{{Source: netip.MustParseAddr(source), Via: via, Routed: true,
				Addr: netip.MustParseAddr(addr), Port: 80, Flows: usualFlows}})
			check(t, err)
			if want := (Result{Answered: usualFlows, Stalled: c.stalled}); got[0] != want {
				t.Errorf("%s: %s: got %+v, want %+v", c.name, addr, got[0], want)
			}
		}
	}
	if n := accepted.Load(); n > 0 {
		t.Errorf("the application has got %d connections", n)
	}
}

// The router chooses this node to serve the flows. Cilium takes such packets before the kernel's IP layer sees them.
func TestFlowsThatComeBackAreSeenBeforeTheServiceProxyTakesThem(t *testing.T) {
	needPrograms(t)
	router, via := nettest.NewHost(t), network.MAC{2, 0, 0, 0, 0, 1}
	router.Connect(nettest.Wire{Name: "back0", PeerMAC: via[:],
		Here: []string{"198.51.100.3/24"}, There: []string{"198.51.100.1/24"}})
	on(router, "echo 1 > /proc/sys/net/ipv4/ip_forward; ip route add 203.0.113.1 via 198.51.100.3")
	router.Reaches("198.51.100.3")
	const proxy = `table netdev proxy { chain c { type filter hook ingress device back0 priority 0; tcp dport 80 drop; }; }`
	if out, err := exec.Command("nft", proxy).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	t.Cleanup(func() { check(t, exec.Command("nft", "delete table netdev proxy").Run()) })
	ifi, err := net.InterfaceByName("back0")
	check(t, err)
	got, err := Connect(ifi, []Target{{Source: netip.MustParseAddr("198.51.100.3"), Via: via, Routed: true,
		Addr: netip.MustParseAddr("203.0.113.1"), Port: 80, Flows: usualFlows}})
	check(t, err)
	if got[0] != (Result{}) {
		t.Errorf("got %+v, want no flow to be counted", got[0])
	}
}

func needPrograms(t *testing.T) {
	t.Helper()
	for _, program := range []string{"ip", "nft"} {
		if _, err := exec.LookPath(program); err != nil {
			t.Skip(err)
		}
	}
}

// bridge connects interfaces of this node by a bridge, which has the node's addresses and its default routes.
func bridge(t *testing.T, ports ...string) *net.Interface {
	t.Helper()
	br := &netlink.Bridge{LinkAttrs: netlink.LinkAttrs{Name: "br0"}}
	check(t, netlink.LinkAdd(br))
	t.Cleanup(func() { check(t, netlink.LinkDel(br)) })
	for _, name := range ports {
		port, err := netlink.LinkByName(name)
		check(t, err)
		check(t, netlink.LinkSetMaster(port, br))
	}
	check(t, netlink.LinkSetUp(br))
	for own, router := range map[string]string{"192.0.2.3/24": "192.0.2.1", "2001:db8::3/64": "2001:db8::1"} {
		check(t, netlink.AddrAdd(br, nettest.Address(t, own)))
		check(t, netlink.RouteAdd(&netlink.Route{LinkIndex: br.Index, Gw: net.ParseIP(router)}))
	}
	ifi, err := net.InterfaceByName(br.Name)
	check(t, err)
	return ifi
}
