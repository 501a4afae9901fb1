package cluster

import (
	"encoding/binary"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/election"
	"heraldlb.io/herald/internal/network"
)

// This file computes which nodes are eligible to announce an address by ARP and NDP, as an [election.Candidate] for each. For BGP, see routers.go.

// Electorate has the eligibility of all nodes for the addresses that share their L2Advertisements, family and subnets. It is computed once
// for all of these addresses, as if each node had an endpoint; withEndpoints adds what differs by address.
type Electorate struct {
	Advertisements []config.L2Advertisement
	Rebalance      bool            // a preferred node takes an address from one that is not
	Field          *election.Field // the candidates of facts
	allNodes       bool            // all nodes serve the addresses
	addr           netip.Addr      // one of the addresses
	facts          []*Fact         // of each node and member, by name
}

// Fact is the eligibility of one node.
type Fact struct {
	Candidate election.Candidate // with an endpoint
	Scope     network.Scope
	On        []network.Interface // on which the node announces the addresses
}

func (f *Fact) equal(o *Fact) bool {
	return f.Candidate == o.Candidate && f.Scope.Equal(o.Scope) && slices.EqualFunc(f.On, o.On, func(x, y network.Interface) bool {
		return x.Name == y.Name && x.MAC == y.MAC && x.IPv4 == y.IPv4
	})
}

// Fact returns the eligibility of a node, or nil if the node is unknown.
func (e *Electorate) Fact(node string) *Fact {
	if i, ok := e.find(node); ok {
		return e.facts[i]
	}
	return nil
}

func (e *Electorate) find(node string) (i int, known bool) {
	return slices.BinarySearchFunc(e.facts, node, func(f *Fact, node string) int { return strings.Compare(f.Candidate.Node, node) })
}

// set replaces the eligibility of a node, or deletes it if f is nil. It reports whether anything changed.
func (e *Electorate) set(node string, f *Fact) bool {
	i, known := e.find(node)
	switch {
	case known && f != nil:
		if e.facts[i].equal(f) {
			return false
		}
		e.facts[i] = f
	case known:
		e.facts = slices.Delete(e.facts, i, i+1)
	case f != nil:
		e.facts = slices.Insert(e.facts, i, f)
	default:
		return false
	}
	return true
}

// count updates Field after calls of set.
func (e *Electorate) count() {
	candidates := make([]election.Candidate, len(e.facts))
	for i, f := range e.facts {
		candidates[i] = f.Candidate
	}
	e.Field = election.NewField(candidates)
}

// Absent returns the interfaces on which a node announces the addresses, for a stand-in.
func (e *Electorate) Absent(node string) (out []network.Absent) {
	for _, i := range e.Fact(node).On {
		if i.MAC != (network.MAC{}) {
			out = append(out, network.Absent{Name: i.Name, MAC: i.MAC, Subnets: i.Subnets})
		}
	}
	return out
}

// ElectorateOf returns the electorate of an address.
func (s *State) ElectorateOf(addr netip.Addr) *Electorate {
	chosen := s.advertisements(addr)
	key := string(s.subnets.appendKey(slices.Clone(chosen), addr))
	if e, ok := s.electorates[key]; ok {
		return e
	}
	e := &Electorate{addr: addr}
	for ; len(chosen) > 0; chosen = chosen[4:] {
		a := s.Config.L2Advertisements[binary.BigEndian.Uint32(chosen)]
		e.Advertisements = append(e.Advertisements, a)
		e.Rebalance = e.Rebalance || a.Rebalance == v1beta1.RebalanceOnPreference
		e.allNodes = e.allNodes || a.AllNodes
	}
	names := slices.AppendSeq(slices.Collect(maps.Keys(s.Nodes)), maps.Keys(s.Members))
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		e.facts = append(e.facts, s.fact(name, e))
	}
	e.count()
	s.electorates[key] = e
	return e
}

// updateElectorates evaluates these nodes and members again, and returns those whose eligibility differs.
func (s *State) updateElectorates(changed map[string]struct{}) map[string]struct{} {
	out := map[string]struct{}{}
	for _, e := range s.electorates {
		differs := false
		for name := range changed {
			if e.set(name, s.fact(name, e)) {
				out[name], differs = struct{}{}, true
			}
		}
		if differs {
			e.count()
		}
	}
	return out
}

// updateSubnets reports whether a subnet that contains the address of a Service or an Electorate was added to the members, or removed.
func (s *State) updateSubnets() bool {
	before := s.subnets
	s.subnets = subnetsOf(s.Members)
	changed := s.subnets.changed(before)
	differs := func(addr netip.Addr) bool {
		return slices.ContainsFunc(changed, func(subnet netip.Prefix) bool { return subnet.Contains(addr) })
	}
	for _, e := range s.electorates {
		if differs(e.addr) { // it may be released, and no longer stand for the others
			return true
		}
	}
	for addr := range s.Holders {
		if differs(addr) {
			return true
		}
	}
	return false
}

// advertisements returns the L2Advertisements of an address, as their indices in the configuration, four bytes each.
func (s *State) advertisements(addr netip.Addr) (indices []byte) {
	pool := s.PoolOf(addr)
	if pool == "" {
		return nil
	}
	for i, a := range s.Config.L2Advertisements {
		if s.selects(a.Selection, pool, s.Holders[addr]) {
			indices = binary.BigEndian.AppendUint32(indices, uint32(i))
		}
	}
	return indices
}

// fact computes the eligibility of a node, or returns nil if the node is unknown.
func (s *State) fact(name string, e *Electorate) *Fact {
	n, known := s.Nodes[name]
	if _, alive := s.Members[name]; !known && !alive {
		return nil
	}
	f := &Fact{Candidate: s.candidate(name, e.addr, e.allNodes)}
	f.Candidate.Endpoint, f.Candidate.Steers = true, s.Members[name].Health.Steers
	if known {
		f.Scope, f.Candidate.Weight, f.Candidate.Selected = scope(e.Advertisements, n)
	}
	for _, i := range s.Members[name].Health.Interfaces {
		if f.Scope.Includes(i, e.addr) {
			f.On = append(f.On, i)
		}
	}
	f.Candidate.Reachable = len(f.On) > 0
	f.Candidate.LinkSilent = len(f.On) > 0 && !slices.ContainsFunc(f.On, func(i network.Interface) bool { return !i.Link.Failed() })
	return f
}

// scope returns on which interfaces of a node the advertisements announce, the sum of their weights for the node, and whether any of them selects
// it. If none does, scope has the interfaces of all advertisements, because the node can still be a stand-in.
func scope(advertisements []config.L2Advertisement, n Node) (s network.Scope, weight int, selected bool) {
	selects := func(a config.L2Advertisement) bool { return a.SelectsNode(n.Labels) }
	selected = slices.ContainsFunc(advertisements, selects)
	for _, a := range advertisements {
		if selected && !selects(a) {
			continue
		}
		if selected {
			weight += a.Weight(n.Labels)
		}
		if a.Interfaces == nil {
			s.BySubnet = true
		}
		s.Interfaces = append(s.Interfaces, a.Interfaces...)
	}
	slices.Sort(s.Interfaces)
	s.Interfaces = slices.Compact(s.Interfaces)
	return s, weight, selected
}

// candidate returns the part of a node's eligibility that is the same for all protocols. allNodes says that all nodes serve
// the address, so that outdated rules would send its connections to the wrong ones.
func (s *State) candidate(name string, addr netip.Addr, allNodes bool) election.Candidate {
	n := s.Nodes[name]
	member, alive := s.Members[name]
	return election.Candidate{
		Node:               name,
		Alive:              alive,
		Excluded:           n.Excluded,
		NetworkUnavailable: n.NetworkUnavailable,
		ServicePathDown:    member.Health.ServicePathDown,
		ServicePathSilent:  member.Health.ServicePathSilent,
		Draining:           n.Draining || member.Health.Draining,
		Impaired:           member.Health.Impaired.Has(addr) || allNodes && member.Health.Outdated,
		Outdated:           member.Health.Outdated,
		NotReady:           n.NotReady,
		Cordoned:           n.Cordoned,
		Away:               member.Away,
	}
}

// Candidates returns the eligibility of each node and member for an address, by name.
func (s *State) Candidates(addr netip.Addr) []election.Candidate {
	facts := s.ElectorateOf(addr).facts
	out := make([]election.Candidate, len(facts))
	for i, f := range facts {
		out[i] = s.withEndpoints(f.Candidate, addr)
	}
	return out
}

// Field returns the candidates for an address, whose electorate and reach are given. If only some nodes have an endpoint, these are enough, with
// this node and the claimant.
func (s *State) Field(addr netip.Addr, e *Electorate, r Reach, claimant string) *election.Field {
	switch r {
	case ReachAll:
		return e.Field
	case ReachMixed:
		return election.NewField(s.Candidates(addr))
	}
	names := []string{s.Self, claimant}
	for _, key := range s.Holders[addr] {
		names = slices.AppendSeq(names, maps.Keys(s.Services[key].Of(addr).Nodes))
	}
	slices.Sort(names)
	var candidates []election.Candidate
	for _, name := range slices.Compact(names) {
		if f := e.Fact(name); f != nil {
			candidates = append(candidates, s.withEndpoints(f.Candidate, addr))
		}
	}
	return election.NewField(candidates)
}

// withEndpoints adds to a candidate which of the Services that share an address it can serve.
func (s *State) withEndpoints(c election.Candidate, addr netip.Addr) election.Candidate {
	c.Endpoint, c.Partial = s.Serves(c.Node, addr)
	c.Terminating = s.endsOn(c.Node, addr)
	return c
}

// subnets are those of the members' interfaces.
type subnets struct {
	all  map[netip.Prefix]struct{}
	bits []int // their lengths, sorted
}

func subnetsOf(members map[string]network.Member) subnets {
	s := subnets{all: map[netip.Prefix]struct{}{}}
	for _, m := range members {
		for _, i := range m.Health.Interfaces {
			for _, subnet := range i.Subnets {
				s.all[subnet] = struct{}{}
			}
		}
	}
	for subnet := range s.all {
		if !slices.Contains(s.bits, subnet.Bits()) {
			s.bits = append(s.bits, subnet.Bits())
		}
	}
	slices.Sort(s.bits)
	return s
}

// appendKey appends to b the family of an address and the subnets that contain it. Addresses with the same key can be announced on the same
// interfaces.
func (s subnets) appendKey(b []byte, addr netip.Addr) []byte {
	b = append(b, byte(addr.BitLen()))
	for _, bits := range s.bits {
		subnet, err := addr.Prefix(bits)
		if _, there := s.all[subnet]; err == nil && there {
			b = append(append(b, byte(bits)), subnet.Addr().AsSlice()...)
		}
	}
	return b
}

// changed returns the subnets that only one of the two has.
func (s subnets) changed(o subnets) (out []netip.Prefix) {
	for _, sides := range [][2]subnets{{s, o}, {o, s}} {
		for subnet := range sides[0].all {
			if _, there := sides[1].all[subnet]; !there {
				out = append(out, subnet)
			}
		}
	}
	return out
}
