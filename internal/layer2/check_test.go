package layer2

import (
	"net"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/vishvananda/netlink"

	"heraldlb.io/herald/e2etest/wait"
	"heraldlb.io/herald/internal/network"
)

// Clusters without the internet often have a default route to a router that does not exist.
func TestAddressIsCheckedWhenTheFirstClientAsksOnALinkWithADeadGateway(t *testing.T) {
	n := dual(t)
	check(t, netlink.RouteAdd(&netlink.Route{LinkIndex: linkOf(t, "lan0").Attrs().Index, Gw: net.ParseIP("192.0.2.254")}))
	a := start(t)
	usesInterface(t, a, "lan0", true)
	a.SetPeers(nil)
	w := n.tap("lan0")
	a.Set(fresh("192.0.2.100"))
	w.until("its announcement", func(f []byte) bool { return gratuitous(f, "192.0.2.100") })
	if free := a.TakeChecked(); len(free) > 0 {
		t.Errorf("no host was heard, and %v counts as free", free)
	}
	if mac := n.resolve("192.0.2.100"); !slices.Equal(mac, ourMAC) {
		t.Errorf("the address is at %v, want %v", mac, ourMAC)
	}
	wait.For(t, "it counts as free", func() bool { return slices.Equal(a.TakeChecked(), addrs("192.0.2.100")) })
}

// Routers limit how many requests they answer.
func TestAddressIsCheckedOnALinkWithASlowGateway(t *testing.T) {
	gateway := netip.MustParseAddr("192.0.2.254")
	n := dual(t)
	check(t, netlink.RouteAdd(&netlink.Route{LinkIndex: linkOf(t, "lan0").Attrs().Index, Gw: gateway.AsSlice()}))
	w := n.tap("lan0")
	a := start(t)
	var answered time.Time
	playGateway := func(f []byte) bool {
		m, _ := parse(f)
		if m.requested != gateway || time.Since(answered) < 400*time.Millisecond {
			return false
		}
		answered = time.Now()
		w.send(answer(nil, hw(theirMAC), hw(theirMAC), m))
		return true
	}
	usesInterface(t, a, "lan0", true)
	w.introduces(a, "lan0", "192.0.2.2", "192.0.2.11")
	w.until("a request for the gateway", playGateway)
	a.Set(fresh("192.0.2.100"))
	sent := 0
	w.until("a packet after the address was found free", func(f []byte) bool {
		if playGateway(f); isProbe(f, "192.0.2.100") {
			sent++
		}
		return len(a.TakeChecked()) > 0
	})
	if sent > 6*probes {
		t.Errorf("that took %d probes", sent)
	}

	routed := a.Interfaces()[0]
	routed.MAC, routed.IPv4, routed.Link = MAC{2, 0, 0, 0, 0, 99}, netip.MustParseAddr("192.0.2.99"), network.LinkRouted
	a.SetPeers(append(slices.Clone(a.peerLinks), routed))
	orphan := netip.MustParseAddr("192.0.2.101")
	a.Ask([]Question{{Addr: orphan, Scope: Scope{BySubnet: true}, Take: true}})
	w.until("a packet after the address of a lost owner was found free", func(f []byte) bool {
		playGateway(f)
		return a.Answers()[orphan].Free
	})
}

// A caller that sets addresses after each change must come to rest.
func TestSettingTheSameAddressesSignalsNoChange(t *testing.T) {
	dual(t)
	a := startWith(t, Config{NoProbes: true})
	usesInterface(t, a, "lan0", true)
	a.Set(fresh("192.0.2.100"))
	wait.For(t, "no change is signaled", func() bool {
		a.Set(fresh("192.0.2.100"))
		select {
		case <-a.Changed():
			return false
		default:
			return true
		}
	})
	if free := a.TakeChecked(); !slices.Equal(free, addrs("192.0.2.100")) {
		t.Errorf("%v counts as free, want the address", free)
	}
}
