package reports

import (
	"fmt"
	"net/netip"
	"testing"

	"heraldlb.io/herald/api/v1beta1"
)

func TestNodeThatKeepsReportingNewSubnetsDisplacesOnlyItsOwn(t *testing.T) {
	var known KnownSubnets
	r := newRing(2)
	report := func(node int, subnets ...string) map[netip.Prefix]bool {
		r[node].Status.Interfaces = []v1beta1.SpeakerInterface{{Name: "eth0", Subnets: subnets}}
		return known.Update(SpeakersOf(r, allReady))
	}
	report(0, "203.0.113.8/29")
	got := report(0) // its link is down
	for i := range 2 * maxSubnets {
		got = report(1, fmt.Sprintf("10.%d.%d.0/24", i/256, i%256))
	}
	if len(got) != maxSubnets+1 || !got[netip.MustParsePrefix("203.0.113.8/29")] || !got[netip.MustParsePrefix("10.3.255.0/24")] {
		t.Errorf("%d subnets count, want the last %d of one node, and the only one of the other", len(got), maxSubnets)
	}
}
