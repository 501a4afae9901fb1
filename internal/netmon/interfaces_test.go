package netmon

import (
	"fmt"
	"net"
	"slices"
	"testing"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"heraldlb.io/herald/e2etest/nettest"
	"heraldlb.io/herald/internal/network"
)

func TestInterfaceIsAPortWhileItIsInABridge(t *testing.T) {
	mac := network.MAC{2, 0, 0, 0, 0, 1}
	nettest.NewHost(t).Connect(nettest.Wire{Name: "lan0", MAC: mac[:], Here: []string{"192.0.2.11/24"}})
	lan, bridge := linkOf(t, "lan0"), addBridge(t, "br0")
	check(t, netlink.LinkSetMTU(lan, 1400))
	expect := func(what, want string) {
		t.Helper()
		all, err := Named([]string{"lan0", "gone0", bridge.Attrs().Name})
		check(t, err)
		var ports []string
		for _, i := range all {
			if i.Port {
				ports = append(ports, i.Name)
			}
		}
		if fmt.Sprint(ports) != want {
			t.Errorf("%s: the ports are %v, want %s", what, ports, want)
		}
		i := all[slices.IndexFunc(all, func(i Interface) bool { return i.Index == lan.Attrs().Index })]
		if i.Name != "lan0" || i.MAC != mac || i.MTU != 1400 || i.Addresses()[0].String() != "192.0.2.11/24" {
			t.Errorf("%s: lan0 is %+v with the addresses %v", what, i, i.Addresses())
		}
	}
	expect("beside the bridge", "[]")
	check(t, netlink.LinkSetMaster(lan, bridge))
	expect("in the bridge", "[lan0]")
	check(t, netlink.LinkSetNoMaster(lan))
	expect("released", "[]")
}

func TestUsable(t *testing.T) {
	const good = unix.IFF_UP | unix.IFF_RUNNING | unix.IFF_LOWER_UP | unix.IFF_BROADCAST
	ourMAC := net.HardwareAddr{2, 0, 0, 0, 0, 1}
	for _, tc := range []struct {
		name   string
		attrs  netlink.LinkAttrs
		master string
		want   bool
	}{
		{"up with carrier", netlink.LinkAttrs{RawFlags: good, HardwareAddr: ourMAC}, "", true},
		{"without carrier", netlink.LinkAttrs{RawFlags: unix.IFF_UP, HardwareAddr: ourMAC}, "", false},
		{"carrier just lost", netlink.LinkAttrs{RawFlags: good &^ unix.IFF_LOWER_UP, HardwareAddr: ourMAC}, "", false},
		{"down", netlink.LinkAttrs{RawFlags: good &^ unix.IFF_UP, HardwareAddr: ourMAC}, "", false},
		{"the loopback", netlink.LinkAttrs{RawFlags: good | unix.IFF_LOOPBACK, HardwareAddr: make([]byte, 6)}, "", false},
		{"a tunnel", netlink.LinkAttrs{RawFlags: good | unix.IFF_POINTOPOINT}, "", false},
		{"no address resolution", netlink.LinkAttrs{RawFlags: good | unix.IFF_NOARP, HardwareAddr: ourMAC}, "", false},
		{"InfiniBand, whose addresses are longer", netlink.LinkAttrs{RawFlags: good, HardwareAddr: make([]byte, 20)}, "", false},
		{"a bridge's port", netlink.LinkAttrs{RawFlags: good, HardwareAddr: ourMAC, MasterIndex: 3}, "bridge", false},
		{"a bond's member", netlink.LinkAttrs{RawFlags: good, HardwareAddr: ourMAC, MasterIndex: 3}, "bond", false},
		{"a team's member", netlink.LinkAttrs{RawFlags: good, HardwareAddr: ourMAC, MasterIndex: 3}, "team", false},
		{"a port of Open vSwitch", netlink.LinkAttrs{RawFlags: good, HardwareAddr: ourMAC, MasterIndex: 3}, "openvswitch", false},
		{"an interface in a VRF", netlink.LinkAttrs{RawFlags: good, HardwareAddr: ourMAC, MasterIndex: 3}, "vrf", true},
	} {
		if got := interfaceOf(&tc.attrs, tc.master).usable(); got != tc.want {
			t.Errorf("%s: %t, want %t", tc.name, got, tc.want)
		}
	}
}
