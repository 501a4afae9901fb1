package owner

import (
	"maps"
	"net/netip"
	"slices"
	"testing"
	"time"

	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/election"
	"heraldlb.io/herald/internal/network"
)

// epoch is when a test begins.
var epoch = time.Unix(0, 0)

// node is the Planner of a node, with what it knows of the cluster.
type node struct {
	*cluster.State
	*Planner
	facts Facts
}

func newNode(name string) *node {
	s := cluster.New(name)
	return &node{State: s, Planner: New(s)}
}

// Plan decides on what has changed.
func (n *node) Plan(now time.Time) Plan {
	n.Changed(n.Update(now))
	in := n.facts
	n.facts.Checked = nil
	return n.Step(now, in)
}

// speakers has the planners of several nodes with the same information. They receive each other's claims at once.
type speakers struct {
	planners map[string]*node
	now      time.Time
	deaf     bool // they hear no other host on the link
}

func newSpeakers(names ...string) *speakers {
	s := &speakers{planners: map[string]*node{}, now: epoch}
	for _, n := range names {
		s.planners[n] = newNode(n)
		s.planners[n].SetJoined(true)
	}
	return s
}

// all calls a function for every planner.
func (s *speakers) all(tell func(p *node)) {
	for _, p := range s.planners {
		tell(p)
	}
}

func (s *speakers) config(c *config.Config)         { s.all(func(p *node) { p.SetConfig(c) }) }
func (s *speakers) nodes(n map[string]cluster.Node) { s.all(func(p *node) { p.SetNodes(n) }) }

// members sets the members, as if they had been in the ring for a while.
func (s *speakers) members(m ...network.Member) {
	s.all(func(p *node) {
		p.SetMembers(m)
		p.Changed(p.Update(s.now.Add(-cluster.Gathering)))
	})
}
func (s *speakers) service(n string, c cluster.Service) {
	s.all(func(p *node) { p.SetService(key(n), c) })
}

// plan calls Plan for one of them. There are no answers on the link.
func (s *speakers) plan(name string) Plan {
	p := s.planners[name]
	out := p.Plan(s.now)
	if questions := p.openQuestions(); len(questions)+len(p.watched) > 0 && !s.deaf {
		p.facts.Answers, p.facts.Silent = silence(questions), map[network.Neighbor]bool{}
		for n, suspect := range p.watched {
			p.facts.Silent[n] = !suspect.Away
		}
		next := p.Plan(s.now)
		next.Changes, next.Claims = append(out.Changes, next.Changes...), append(out.Claims, next.Claims...)
		out = next
	}
	for addr, scope := range p.Announced() {
		if scope.Probe && len(p.facts.Conflicts) == 0 {
			p.facts.Checked = append(p.facts.Checked, addr)
		}
	}
	return out
}

// silence returns the answers to questions on a link where no host has the addresses.
func silence(questions []network.Question) map[netip.Addr]network.Answer {
	out := map[netip.Addr]network.Answer{}
	for _, q := range questions {
		out[q.Addr] = network.Answer{Free: true}
	}
	return out
}

// decisions returns the Decisions on all addresses that Services hold.
func (p *node) decisions() map[netip.Addr]Decision {
	out := map[netip.Addr]Decision{}
	for addr := range p.Holders {
		out[addr] = p.Decision(addr)
	}
	return out
}

// agree calls Plan for all members and exchanges their claims until there are no more, and returns all changes by planner.
func (s *speakers) agree(t testing.TB) map[string][]Change {
	t.Helper()
	changes := map[string][]Change{}
	for round := 0; ; round++ {
		if round > 20 {
			t.Fatalf("they go on to claim: %+v", changes)
		}
		var claims []election.Claim
		for _, name := range slices.Sorted(maps.Keys(s.planners)) {
			p := s.planners[name]
			if m, alive := p.Members[name]; !alive || m.Away {
				continue
			}
			plan := s.plan(name)
			claims = append(claims, plan.Claims...)
			changes[name] = append(changes[name], plan.Changes...)
		}
		if len(claims) == 0 {
			return changes
		}
		s.all(func(p *node) { p.SetClaims(claims, s.now) })
	}
}

// decision returns a planner's Decision on an address.
func (s *speakers) Decision(self, addr string) Decision {
	return s.planners[self].Decision(netip.MustParseAddr(addr))
}

// owners counts the addresses of each owner, and fails if two planners disagree.
func (s *speakers) owners(t testing.TB) map[string]int {
	t.Helper()
	counts := map[string]int{}
	var first *node
	for _, name := range slices.Sorted(maps.Keys(s.planners)) {
		p := s.planners[name]
		if m, alive := p.Members[name]; !alive || m.Away {
			continue
		}
		if first == nil {
			first = p
			for _, d := range p.decisions() {
				counts[d.Owner]++
			}
		}
		for addr, d := range p.decisions() {
			if d.Owner != first.Decision(addr).Owner {
				t.Fatalf("%s holds %q for the owner of %s, and %s %q", name, d.Owner, addr, first.Self, first.Decision(addr).Owner)
			}
		}
	}
	return counts
}

// macOf returns the MAC of a node on the clients' link.
func macOf(node string) network.MAC { return network.MAC{2, 0, 0, 0, 0, node[len(node)-1]} }
