package layer2

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	"heraldlb.io/herald/internal/network"
)

func TestUplinkHasFailedOnlyIfNodesBeyondItAreSilentToo(t *testing.T) {
	gateway := host{addr: netip.MustParseAddr("192.0.2.1"), mac: MAC{2, 1}}
	standby := host{addr: gateway.addr, mac: MAC{2, 2}}
	peer := host{addr: netip.MustParseAddr("192.0.2.12"), mac: MAC{2, 12}}
	for _, c := range []struct {
		story             string
		routed, answering []host
		want              network.LinkState
	}{
		{"all is well", []host{peer}, []host{gateway, peer}, network.LinkRouted},
		{"the peer dies", []host{peer}, []host{gateway}, network.LinkRouted},
		{"another router takes the gateway's address", []host{peer}, []host{standby}, network.LinkRouted},
		{"the gateway ignores this node", []host{peer}, []host{peer}, network.LinkWorks},
		{"the gateway is off for all nodes", nil, nil, network.LinkWorks},
		{"the uplink fails", []host{peer}, nil, network.LinkIsland},
	} {
		var u uplink
		start := time.Now()
		u.setGateway(gateway.addr)
		u.hear(message{from: gateway.mac, claimed: gateway.addr}, start)
		u.setRouted(c.routed)
		for now := start.Add(askEvery); now.Sub(start) < 2*time.Second; now = now.Add(askEvery) {
			for _, asked := range u.next(now, 2, false) {
				receives := func(h host) bool { return h.addr == asked.addr && (h.mac == asked.mac || asked.mac == MAC{}) }
				if i := slices.IndexFunc(c.answering, receives); i >= 0 {
					u.hear(message{from: c.answering[i].mac, claimed: asked.addr}, now.Add(time.Millisecond))
				}
			}
		}
		if got := u.state(); got != c.want {
			t.Errorf("%s: the state is %v, want %v", c.story, got, c.want)
		}
	}
}
