package layer2

import (
	"net/netip"
	"slices"
	"testing"
	"time"
)

func TestGatewayThatWasNeverHeardWitnessesOnlyNewAddressesAndReplacesNoRouter(t *testing.T) {
	former, gateway := netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("192.0.2.2")
	var w linkWatch
	now := time.Now()
	w.neighbors.add(former, MAC{2, 1}, router, now)
	w.uplink.setGateway(gateway)
	expect := func(probe string, asked []host, want ...netip.Addr) {
		t.Helper()
		if !slices.EqualFunc(asked, want, func(h host, addr netip.Addr) bool { return h.addr == addr }) {
			t.Errorf("%s asks %v, want %v", probe, asked, want)
		}
	}
	expect("a probe in a failover", w.witnessesOfCheck(true, now), former)
	now = now.Add(probeInterval)
	expect("a probe for a new address", w.witnessesOfNewAddress(false, now), former, gateway)
	expect("another probe at the same time", w.witnessesOfNewAddress(false, now))

	w.uplink.hear(message{from: MAC{2, 2}, claimed: gateway}, now)
	expect("a probe after the gateway's answer", w.witnessesOfNewAddress(false, now.Add(probeInterval)), gateway)
}
