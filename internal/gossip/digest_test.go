package gossip

import (
	"net/netip"
	"testing"
	"time"

	"github.com/go-kit/log"
	"github.com/hashicorp/memberlist"
	"github.com/prometheus/client_golang/prometheus"

	"heraldlb.io/herald/e2etest/virtual"
)

func TestDifferentDigestsLeadToExchanges(t *testing.T) {
	const settle, most = 200 * time.Millisecond, time.Second
	c := comparison{settle: settle, maxPause: most}
	now := time.Now()
	for _, step := range []struct {
		name        string
		after       time.Duration
		own, theirs uint64
		want        bool
	}{
		{"the digests are equal", 0, 1, 1, false},
		{"the digests differ", time.Hour, 1, 2, false},
		{"they differ for a short time", settle - 1, 1, 2, false},
		{"this member's digest changes", 1, 3, 2, false},
		{"they still differ", settle, 3, 2, true},
		{"the exchange takes time", settle - 1, 3, 2, false},
		{"the exchange did not help", 1, 3, 4, true},
		{"the next one is not due before twice the time", 2*settle - 1, 3, 4, false},
		{"it is due", 1, 3, 4, true},
		{"the time is limited", 4 * settle, 3, 4, true},
		{"the next one is not due before the maximum", most - 1, 3, 4, false},
		{"the exchanges continue", 1, 3, 4, true},
		{"the digests are equal again", most, 4, 4, false},
		{"they differ again", 0, 4, 5, false},
		{"the first time applies again", settle, 4, 5, true},
	} {
		now = now.Add(step.after)
		if got := c.isDue(now, step.own, step.theirs, "n2"); got != step.want {
			t.Fatalf("%s: an exchange is due: %t", step.name, got)
		}
	}
}

func TestEqualDigestOfAnotherMemberHidesNoDifference(t *testing.T) {
	c := comparison{settle: 200 * time.Millisecond, maxPause: time.Second}
	now, due := time.Now(), false
	for range 4 {
		due = c.isDue(now, 1, 2, "n2") || due
		c.isDue(now, 1, 1, "n3")
		now = now.Add(100 * time.Millisecond)
	}
	if !due {
		t.Error("no exchange is due")
	}
}

func TestDigestShowsChecksUnlessAMemberOfAnEarlierBuildLeavesThemOut(t *testing.T) {
	for protocol, wantSame := range map[uint8]bool{speaksHeartbeats: true, digestsChecks: false} {
		r := New(Config{Node: "n1"}, log.NewNopLogger(), prometheus.NewRegistry())
		r.membership.NotifyJoin(&memberlist.Node{Name: "n2", Addr: []byte{192, 0, 2, 12}, Port: 7947, DMax: protocol})
		r.claims.merge(Claim{Addr: vip, Node: "n2", Epoch: 3})
		before := r.digest()
		r.claims.merge(Claim{Addr: vip, Node: "n2", Epoch: 3, Checked: true})
		if isSame := r.digest() == before; isSame != wantSame {
			t.Errorf("with a member of protocol %d, the digest stays the same: %t", protocol, isSame)
		}
	}
}

// All packets with a claim were lost.
func TestMissedClaimsArriveSoon(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		ms := newNetwork(t).three()
		ms[0].claims.merge(claimOf(vip, "n1", 7))
		start := time.Now()
		for _, m := range ms[1:] {
			until(t, m, "it has the claim", func([]Member) bool { return held(m.claims) == vip.String()+":n1@7 " })
			if got := m.TakeClaims(); len(got) != 1 || got[0] != claimOf(vip, "n1", 7) {
				t.Errorf("%s: TakeClaims returns %v", m.peer.Node, got)
			}
		}
		if took := time.Since(start); took > 3*time.Second {
			t.Errorf("it took %v, usual are 0.3 s", took)
		}
	})
}

func TestLostClaimIsRepeatedBeforeTheDigestsShowIt(t *testing.T) {
	for _, lost := range []int{1, 2} {
		virtual.Test(t, func(t *testing.T) {
			n := newNetwork(t)
			ms := n.three()
			n.partition(ms[:1], ms[1:])
			ms[0].Claim([]Claim{claimOf(vip, "n1", 7)})
			time.Sleep(time.Duration(lost)*repeatClaims - time.Millisecond)
			n.heal()
			if got := held(ms[1].claims); got != "" {
				t.Fatalf("not all of %d packets were lost: n2 has %q", lost, got)
			}
			time.Sleep(2 * time.Millisecond)
			if got, want := held(ms[1].claims), vip.String()+":n1@7 "; got != want {
				t.Errorf("after %d lost packets, n2 has %q, want %q", lost, got, want)
			}
		})
	}
}

func TestMissedClaimIsPassedOnToTheFormerAndTheNewOwner(t *testing.T) {
	own := netip.MustParseAddr("2001:db8::51")
	for _, tc := range []struct {
		name   string
		missed Claim
		want   string // the member to contact
	}{
		{"the address has moved", claimOf(vip, "n3", 5), "n2"},
		{"it has left this member", claimOf(own, "n2", 5), "n2"},
		{"the owner has claimed it again", claimOf(vip, "n2", 5), ""},
		{"the claim is outdated", claimOf(vip, "n3", 2), ""},
		{"the address is new", claimOf(vip.Next(), "n3", 3), ""},
	} {
		r := ringWith(message(claims(claimOf(vip, "n2", 3), claimOf(own, "n1", 3))))
		r.membership.NotifyJoin(&memberlist.Node{Name: "n2", Addr: []byte{192, 0, 2, 12}, Port: 7947})
		r.handleFullState(message(claims(tc.missed)))
		var got memberlist.Address
		select {
		case got = <-r.membership.differs:
		default:
		}
		if got.Name != tc.want {
			t.Errorf("%s: it exchanges states with %q, want %q", tc.name, got.Name, tc.want)
		}
	}
}

func TestClaimsAreMergedAfterAPartition(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		ms := n.three()
		n.partition(ms[:1], ms[1:])
		sees(t, ms[0], "n1")
		sees(t, ms[1], "n2 n3")
		other := netip.MustParseAddr("2001:db8::51") // n1 wins this one too
		ms[0].Claim([]Claim{claimOf(vip, "n1", 2), claimOf(other, "n1", 5)})
		ms[1].Claim([]Claim{claimOf(vip, "n2", 3), claimOf(other, "n2", 5)})
		n.heal()
		for _, m := range ms {
			until(t, m, "it has the highest claims", func([]Member) bool {
				return held(m.claims) == other.String()+":n1@5 "+vip.String()+":n2@3 "
			})
		}
	})
}
