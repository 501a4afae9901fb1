package owner

import (
	"net/netip"
	"testing"

	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/election"
	"heraldlb.io/herald/internal/network"
)

func TestEachSpeakerPassesOnAnAddressWithoutAServiceOnce(t *testing.T) {
	eth0, addr := on("eth0", "192.0.2.0/24"), netip.MustParseAddr("192.0.2.100")
	s := newSpeakers("n1", "n2", "n3")
	s.nodes(nodeFacts(readyNode("n1"), readyNode("n2"), readyNode("n3")))
	s.members(alive("n1", eth0), alive("n2", eth0), alive("n3", eth0))
	s.agree(t)
	given := election.Claim{Addr: addr}.Next("n2", true)
	s.all(func(p *node) { p.SetClaims([]election.Claim{given}, s.now) })
	s.agree(t)
	if got, want := s.planners["n1"].claim(addr), given.Next("n3", true).Next("n1", true).Next("n2", true); got != want {
		t.Errorf("the last claim is %+v, want %+v", got, want)
	}
}

// A node is given an address while it sees no other speaker. When it meets one, the others may have waited for it, or have replaced it.
func TestAddressWithoutAServiceIsPassedOnOnceTheClaimsOfNewMembersHaveArrived(t *testing.T) {
	eth0, addr := on("eth0", "192.0.2.0/24"), netip.MustParseAddr("192.0.2.100")
	given := election.Claim{Addr: addr}.Next("n2", true)
	taken := given.Next("n1", true)
	n2, n3 := alive("n2", eth0), alive("n3", eth0)
	away := n3
	away.Away = true
	for _, c := range []struct {
		name   string
		before []network.Member // beside n2
		member network.Member
		news   []election.Claim
		want   election.Claim
	}{
		{name: "the others have waited", member: n3, want: given.Next("n3", true)},
		{name: "n1 has taken it", member: n3, news: []election.Claim{taken}, want: taken},
		{name: "n1 has taken it, and n3 is starting", member: alive("n3"), news: []election.Claim{taken}, want: taken},
		{name: "n1 has taken it, and n3 was away", before: []network.Member{away}, member: alive("n3"), news: []election.Claim{taken}, want: taken},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := newSpeakers("n2")
			s.nodes(nodeFacts(readyNode("n1"), readyNode("n2"), readyNode("n3")))
			s.members(append(c.before, n2)...)
			s.agree(t)
			p := s.planners["n2"]
			p.SetClaims([]election.Claim{given}, s.now)
			p.Plan(s.now)

			p.SetMembers([]network.Member{n2, c.member})
			plan := p.Plan(s.now)
			if len(plan.Claims) > 0 || !plan.Wake.Equal(s.now.Add(cluster.NewsTime)) {
				t.Fatalf("when the member joins, n2 claims %+v and wakes after %v", plan.Claims, plan.Wake.Sub(s.now))
			}
			p.SetClaims(c.news, s.now)
			p.Plan(plan.Wake)
			if got := p.claim(addr); got != c.want {
				t.Errorf("the last claim is %+v, want %+v", got, c.want)
			}
		})
	}
}
