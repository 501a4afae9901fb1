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

func TestNewPeerEndsAFailureOfTheUplinkOnlyByAnAnswer(t *testing.T) {
	peer := host{addr: netip.MustParseAddr("192.0.2.12"), mac: MAC{2, 12}}
	newcomer := host{addr: netip.MustParseAddr("192.0.2.13"), mac: MAC{2, 13}}
	var u uplink
	u.setGateway(netip.MustParseAddr("192.0.2.1"))
	u.setRouted([]host{peer})
	now := time.Now()
	for range 2 * unanswered {
		now = now.Add(askEvery)
		u.next(now, 2, false)
	}
	u.setRouted([]host{peer, newcomer})
	if got := u.state(); got != network.LinkIsland {
		t.Errorf("before the new peer has answered, the state is %v, want %v", got, network.LinkIsland)
	}
	if asked := u.next(now.Add(askEvery), 2, false); !slices.ContainsFunc(asked, func(h host) bool { return h.mac == newcomer.mac }) {
		t.Errorf("the new peer is not among the hosts that are asked: %v", asked)
	}
	u.hear(message{from: newcomer.mac, claimed: newcomer.addr}, now.Add(askEvery+time.Millisecond))
	if got := u.state(); got != network.LinkWorks {
		t.Errorf("after its answer, the state is %v, want %v", got, network.LinkWorks)
	}
}
