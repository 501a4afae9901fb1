package owner

import (
	"maps"
	"net/netip"
	"slices"
	"testing"
	"time"

	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/network"
)

// withOwnAddresses is twoNetworks with an address of each node on both networks.
func withOwnAddresses(t *testing.T) (*speakers, []network.Member) {
	s, members := twoNetworks(t)
	for i := range members {
		m := &members[i]
		m.Addr = netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, 0, byte(i + 1)}), 7947)
		m.Health.Interfaces = slices.Clone(m.Health.Interfaces)
		m.Health.Interfaces[1].IPv4 = netip.AddrFrom4([4]byte{192, 0, 2, byte(i + 1)})
	}
	s.now = s.now.Add(time.Minute)
	s.members(members...)
	s.agree(t)
	return s, members
}

func neighbor(node string) network.Neighbor {
	return network.Neighbor{Interface: "eth0", MAC: macOf(node)}
}

func TestFutureHeirsAskASuspectedOwnerOnTheClientsLink(t *testing.T) {
	for _, kept := range []int{1, 7, 50} { // with few addresses, only some nodes inherit one
		s, members := withOwnAddresses(t)
		for addr := netip.MustParseAddr("192.0.2.149"); len(s.planners["n1"].Holders) > kept; addr = addr.Prev() {
			s.service(addr.String(), cluster.Service{})
		}
		s.agree(t)
		for _, m := range members[1:] {
			p := s.planners[m.Node]
			p.facts.Suspected = []string{"n1"}
			asked := p.Plan(s.now).Suspects

			p.SetMembers(members[1:])
			p.facts.Suspected = []string{"n1"}
			plan, want := p.Plan(s.now), map[network.Neighbor]network.Suspect{}
			if len(plan.Questions) > 0 { // for the addresses that it inherits, in their order
				want[neighbor("n1")] = network.Suspect{Own: netip.MustParseAddr("192.0.2.1"), Announced: plan.Questions[0].Addr}
			}
			if !maps.Equal(asked, want) || !maps.Equal(plan.Suspects, want) {
				t.Errorf("%d addresses: %s asks %v, and after the loss %v; want %v all the time", kept, m.Node, asked, p.watched, want)
			}
		}
	}
}

func TestSuspicionAloneChangesNoOwner(t *testing.T) {
	s, members := withOwnAddresses(t)
	p := s.planners["n5"]
	p.facts.Suspected = []string{"n1"}
	if plan := p.Plan(s.now); len(plan.Suspects) != 1 {
		t.Fatalf("the ring suspects n1, and n5 asks %v", plan.Suspects)
	}
	p.facts.Silent = map[network.Neighbor]bool{neighbor("n1"): true}
	if plan := p.Plan(s.now); len(plan.Suspects) != 1 || len(plan.Claims) > 0 {
		t.Errorf("the ring has not lost n1 yet, and n5 plans %+v", plan)
	}
	p.facts.Suspected = nil
	if plan := p.Plan(s.now); len(plan.Suspects) > 0 {
		t.Errorf("n1 answers in the ring again, and n5 still asks it: %+v", plan)
	}

	members[0].Addr = netip.MustParseAddrPort("192.0.2.1:7947")
	p.SetMembers(members)
	p.facts.Suspected = []string{"n1"}
	if plan := p.Plan(s.now); plan.Suspects[neighbor("n1")].Own.IsValid() {
		t.Errorf("gossip asks the kernel on the clients' link, and n5 does so too: %v", plan.Suspects)
	}
}

func TestOwnerThatIsSilentOnBothNetworksIsReplacedAtOnce(t *testing.T) {
	for _, tc := range []struct {
		story     string
		lost      int // n1, n2 and so on
		silent    []string
		drains    string
		suspected []string
		after     time.Duration
		claims    int
	}{
		{story: "a node dies", lost: 1, silent: []string{"n1"}, claims: 10},
		{story: "two nodes die", lost: 2, silent: []string{"n1", "n2"}, claims: 20},
		{story: "a node loses only the ring's network", lost: 1},
		{story: "a node dies while the ring falls apart", lost: 2, silent: []string{"n1"}},
		{story: "a node dies while gossip suspects another one", lost: 1, silent: []string{"n1"}, suspected: []string{"n2"}},
		{story: "a node dies while another one shuts down", lost: 2, silent: []string{"n1"}, drains: "n2", claims: 20},
		{story: "the majority dies", lost: 3, silent: []string{"n1", "n2", "n3"}},
		{story: "a node falls silent later, when others may have asked for its addresses", lost: 1, silent: []string{"n1"}, after: cluster.PartingTime},
	} {
		t.Run(tc.story, func(t *testing.T) {
			s, members := withOwnAddresses(t)
			for i, m := range members {
				members[i].Health.Draining = m.Node == tc.drains
			}
			claims := 0
			for _, m := range members[tc.lost:] {
				if slices.Contains(tc.suspected, m.Node) {
					continue
				}
				p := s.planners[m.Node]
				p.SetMembers(members)
				p.SetMembers(members[tc.lost:])
				p.facts.Suspected = tc.suspected
				first, silent := p.Plan(s.now), map[network.Neighbor]bool{}
				for _, node := range tc.silent {
					if _, asked := first.Suspects[neighbor(node)]; asked {
						silent[neighbor(node)] = true
					}
				}
				p.facts.Silent = silent
				next := p.Plan(s.now.Add(tc.after))
				claims += len(first.Claims) + len(next.Claims)
				if slices.ContainsFunc(next.Changes, func(c Change) bool { return c.New.Scope.Probe }) {
					t.Errorf("%s probes before it answers for its new addresses", m.Node)
				}
			}
			if claims != tc.claims {
				t.Errorf("%d addresses are claimed without an answer to a question, want %d", claims, tc.claims)
			}
		})
	}
}
