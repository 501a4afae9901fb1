package histories

import (
	"errors"
	"net/netip"
	"testing"
	"time"

	"heraldlb.io/herald/e2etest/histories/plan"
)

// Herald reports most failures, so histories alone would not show that the judge of truth notices one that it does not.
func TestJudgeOfTruthComparesClaimsWithClients(t *testing.T) {
	v4, v6 := netip.MustParseAddr("192.0.2.200"), netip.MustParseAddr("2001:db8:1::200")
	s := loadBalancer{addrs: []netip.Addr{v4, v6}}
	fine, alarm, unknown := claim{fine: true}, claim{alarm: true}, claim{}
	for _, tc := range []struct {
		name   string
		bgp    bool
		claim  claim
		failed netip.Addr
		want   symptom
	}{
		{"all is fine, and Herald says so", false, fine, netip.Addr{}, ""},
		{"an alarm while all is fine", false, alarm, netip.Addr{}, falseAlarm},
		{"Herald does not know what it can try", false, unknown, netip.Addr{}, falseAlarm},
		{"it does not know what it cannot try", true, unknown, netip.Addr{}, ""},
		{"an alarm while one address fails", false, alarm, v6, ""},
		{"no alarm while one address fails", false, fine, v6, unreported},
		{"no alarm for an address that it cannot try", true, fine, v6, ""},
		{"no alarm for the one that it can try", true, fine, v4, unreported},
	} {
		failed := failures{}
		if tc.failed.IsValid() {
			failed[tc.failed] = errors.New("no answer")
		}
		p := &player{cluster: &cluster{T: t, Cluster: plan.Cluster{BGP: tc.bgp}}, excused: map[excused]time.Duration{}}
		var got violation
		errors.As(p.compare(s, tc.claim, failed), &got)
		if got.symptom != tc.want {
			t.Errorf("%s: the judge finds %q, want %q", tc.name, got.symptom, tc.want)
		}
	}
}
