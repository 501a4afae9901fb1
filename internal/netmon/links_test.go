package netmon

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"

	"github.com/vishvananda/netlink"

	"heraldlb.io/herald/e2etest/nettest"
	"heraldlb.io/herald/e2etest/wait"
	"heraldlb.io/herald/internal/network"
)

// This also runs without the kernel's bonding driver; see layer2's TestBondAnswersOnceForItsPorts.
func TestPortMACs(t *testing.T) {
	one, two, three := network.MAC{2, 0, 0, 0, 0, 1}, network.MAC{2, 0, 0, 0, 0, 2}, network.MAC{2, 0, 0, 0, 0, 3}
	for _, tc := range []struct {
		name  string
		mac   network.MAC
		ports []network.MAC
		want  []network.MAC
	}{
		{"all its ports have its own", one, []network.MAC{one, one}, nil},
		{"in mode balance-alb each port has another", two, []network.MAC{three, two, one}, []network.MAC{one, three}},
		{"an interface that does not use the bond", three, []network.MAC{one, two}, nil},
	} {
		if got := portMACs(tc.mac, map[int][]network.MAC{7: tc.ports}); !slices.Equal(got, tc.want) {
			t.Errorf("%s: %v, want %v", tc.name, got, tc.want)
		}
	}
}

// DHCPv6 assigns host addresses. The subnet is a route from the router's advertisement.
func TestRoutesDefineTheSubnetsOfHostAddresses(t *testing.T) {
	nettest.NewHost(t).Connect(nettest.Wire{Name: "lan0", Here: []string{"192.0.2.11/24", "2001:db8::11/128"}})
	w := newWatcher(t)
	w.start()
	subnets := func() string { return fmt.Sprint(w.link("lan0").Subnets) }
	wait.For(t, "it has the subnet of its IPv4 address", func() bool { return subnets() == "[192.0.2.0/24]" })
	check(t, netlink.RouteAdd(route(t, "lan0", "2001:db8::/64", "")))
	wait.For(t, "it has that of the route", func() bool { return subnets() == "[192.0.2.0/24 2001:db8::/64]" })
	check(t, netlink.RouteAdd(route(t, "lan0", "2001:db8:1::/64", "2001:db8::1"))) // behind a router
	check(t, netlink.RouteAdd(route(t, "lan0", "198.51.100.0/24", "")))            // IPv4 has an address that spans a subnet
	check(t, netlink.RouteAdd(route(t, "lan0", "2001:db8:2::/64", "")))
	wait.For(t, "it has those on the link", func() bool { return subnets() == "[192.0.2.0/24 2001:db8::/64 2001:db8:2::/64]" })
	check(t, netlink.RouteDel(route(t, "lan0", "2001:db8::/64", "")))
	wait.For(t, "it has lost one", func() bool { return subnets() == "[192.0.2.0/24 2001:db8:2::/64]" })
}

// The addresses are listed once, and then updated by events.
func TestAddressCacheMatchesTheKernelsList(t *testing.T) {
	nettest.NewHost(t).Connect(nettest.Wire{Name: "lan0", Here: []string{"192.0.2.11/24", "2001:db8::11/64"}})
	w := newWatcher(t)
	w.start()
	wait.For(t, "lan0 is listed", func() bool { return w.link("lan0").Name != "" })
	bridge := addBridge(t, "many0")
	r := rand.New(rand.NewPCG(1, 2))
	links := []netlink.Link{bridge, linkOf(t, "lan0")}
	for range 500 {
		addr := nettest.Address(t, fmt.Sprintf("10.0.0.%d/%d", r.IntN(20), 24+8*r.IntN(2)))
		if r.IntN(2) == 0 {
			addr = nettest.Address(t, fmt.Sprintf("2001:db8:1::%d/128", r.IntN(20)))
		}
		if l := links[r.IntN(2)]; r.IntN(3) > 0 {
			_ = netlink.AddrAdd(l, addr) // it may be there
		} else {
			_ = netlink.AddrDel(l, addr) // it may not
		}
	}
	same := func() bool {
		var fresh Addresses
		check(t, fresh.load())
		known := w.Addresses()
		known.mu.RLock()
		defer known.mu.RUnlock()
		return maps.Equal(known.bound, fresh.bound) && maps.EqualFunc(known.byLink, fresh.byLink, maps.Equal[map[netip.Prefix]lifetime])
	}
	wait.For(t, "all events are applied", same)
	check(t, netlink.LinkDel(bridge))
	wait.For(t, "the addresses are gone with their interface", same)
}

func TestRoutesDecideWhichInterfaceOfASubnetIsSecondary(t *testing.T) {
	lan := nettest.NewHost(t)
	lan.Connect(nettest.Wire{Name: "eth0", Here: []string{"192.0.2.11/24"}})
	lan.Connect(nettest.Wire{Name: "wlan0", Here: []string{"192.0.2.21/24"}})
	w := newWatcher(t)
	w.start()
	wait.For(t, "the first route is preferred", func() bool { return w.link("wlan0").Secondary && !w.link("eth0").Secondary })

	cable := route(t, "eth0", "192.0.2.0/24", "")
	cable.Scope = netlink.SCOPE_LINK
	check(t, netlink.RouteDel(cable))
	cable.Priority = 600
	check(t, netlink.RouteAdd(cable))
	wait.For(t, "the lower metric is preferred", func() bool { return w.link("eth0").Secondary && !w.link("wlan0").Secondary })

	check(t, netlink.LinkSetDown(linkOf(t, "wlan0")))
	wait.For(t, "the last interface is preferred", func() bool { return !w.link("eth0").Secondary })
}
