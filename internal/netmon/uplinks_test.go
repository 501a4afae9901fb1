package netmon

import (
	"fmt"
	"net/netip"
	"testing"

	"github.com/vishvananda/netlink"

	"heraldlb.io/herald/e2etest/nettest"
)

// twoNetworks connects the node to lan0 and wan0.
func twoNetworks(t *testing.T) {
	h := nettest.NewHost(t)
	h.Connect(nettest.Wire{Name: "lan0", Here: []string{"192.0.2.11/24", "2001:db8:1::11/64"}})
	h.Connect(nettest.Wire{Name: "wan0", Here: []string{"198.51.100.11/24", "2001:db8:2::11/64"}})
}

func TestUplinksFollowTheDefaultRoute(t *testing.T) {
	for _, c := range []struct{ family, everywhere, distant, lanRouter, wanRouter string }{
		{"IPv4", "0.0.0.0/0", "203.0.113.0/24", "192.0.2.1", "198.51.100.1"},
		{"IPv6", "::/0", "2001:db8:3::/64", "2001:db8:1::1", "2001:db8:2::1"},
	} {
		t.Run(c.family, func(t *testing.T) {
			twoNetworks(t)
			v4 := c.family == "IPv4"
			expect := func(what, want string) {
				t.Helper()
				if got := fmt.Sprint(Uplinks(v4)); got != want {
					t.Errorf("%s: %s, want %s", what, got, want)
				}
				if got := Uplinks(!v4); len(got) > 0 {
					t.Errorf("%s: the other family has %v", what, got)
				}
			}
			lan, wan := route(t, "lan0", c.everywhere, c.lanRouter), route(t, "wan0", c.everywhere, c.wanRouter)
			lan.Priority, wan.Priority = 200, 100

			check(t, netlink.RouteAdd(route(t, "lan0", c.distant, c.lanRouter)))
			expect("no default route", "[]")
			check(t, netlink.RouteAdd(wan))
			expect("one", "[wan0]")
			if got := Gateway(lan.LinkIndex, v4); got.IsValid() {
				t.Errorf("lan0 has no default route, but the gateway %v", got)
			}
			check(t, netlink.RouteAdd(lan))
			expect("a second one with a higher metric", "[wan0]")
			if got := Gateway(lan.LinkIndex, v4); got != netip.MustParseAddr(c.lanRouter) {
				t.Errorf("the gateway of lan0 is %v, want %s", got, c.lanRouter)
			}
			check(t, netlink.RouteDel(wan))
			expect("only the second one", "[lan0]")
			hops := []*netlink.NexthopInfo{{LinkIndex: wan.LinkIndex, Gw: wan.Gw}, {LinkIndex: lan.LinkIndex, Gw: lan.Gw}}
			check(t, netlink.RouteAdd(&netlink.Route{Dst: wan.Dst, Priority: 100, MultiPath: hops}))
			expect("two next hops", "[lan0 wan0]")
			both := c.lanRouter + " " + c.wanRouter
			for through, want := range map[string]string{"": both, "lan0": c.lanRouter, "wan0": c.wanRouter, "no0": ""} {
				if got := fmt.Sprint(Gateways(v4, through)); got != "["+want+"]" {
					t.Errorf("the gateways through %q are %s, want [%s]", through, got, want)
				}
			}
		})
	}
}

func TestAllUplinksAreThoseOfBothFamilies(t *testing.T) {
	twoNetworks(t)
	check(t, netlink.RouteAdd(route(t, "wan0", "0.0.0.0/0", "198.51.100.1")))
	check(t, netlink.RouteAdd(route(t, "lan0", "::/0", "2001:db8:1::1")))
	if got := fmt.Sprint(AllUplinks()); got != "[lan0 wan0]" {
		t.Errorf("each family has its own: %s", got)
	}
	check(t, netlink.RouteReplace(route(t, "wan0", "::/0", "2001:db8:2::1")))
	if got := fmt.Sprint(AllUplinks()); got != "[wan0]" {
		t.Errorf("both have the same: %s", got)
	}
}
