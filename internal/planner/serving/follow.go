package serving

import (
	"maps"
	"net/netip"
	"reflect"
	"slices"
	"time"

	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/steering"
)

// Follow is like Update after a change of the Services or owners of some addresses. It plans only the addresses that can be affected,
// and returns their entries. nodesChanged says that nodes, members, links or the configuration may have changed too.
//
// If all addresses can be affected, ok is false, and Update must be called.
func (s *Planner) Follow(addrs []netip.Addr, nodesChanged bool, now time.Time) (entries steering.Entries, wake time.Time, ok bool) {
	if s.started.IsZero() || isDue(s.nodesDue, now) {
		return nil, wake, false
	}
	due := s.timers.due(now)
	if nodesChanged || len(due) > 0 { // timers wait for the reports of peers
		basis, peers := s.basis, s.peers
		if s.readNodes(now); !reflect.DeepEqual(basis, s.basis) {
			return nil, wake, false
		}
		due = append(due, s.Matching(reportedAnew(peers, s.peers))...)
	}
	if steering.AreMany(len(addrs)+len(due), len(s.holders)) {
		return nil, wake, false
	}
	s.renewReports(now)
	entries = s.plan(slices.Concat(addrs, due), now)
	return entries, s.wake(), true
}

// Matching returns the planned addresses that a filter may have.
func (s *Planner) Matching(filter network.AddressFilter) (out []netip.Addr) {
	if filter == (network.AddressFilter{}) {
		return nil
	}
	for addr := range s.holders {
		if filter.MayHave(addr) {
			out = append(out, addr)
		}
	}
	return out
}

// reportedAnew returns the addresses for which a peer has begun or ceased to report connections or flows.
func reportedAnew(before, now map[string]peer) (out network.AddressFilter) {
	for name, p := range now {
		out = out.Or(p.Lingering.Xor(before[name].Lingering)).Or(p.flows.Xor(before[name].flows))
	}
	return out
}

// basis is what the entries of all addresses depend on, beside the time. It leaves out only what is known not to matter, so that
// a new field of a node's health is not missed.
type basis struct {
	frame   steering.Table
	config  *config.Config
	nodes   map[string]cluster.Node
	members map[string]network.Member
	peers   map[string]peer
	links   []network.Interface
	exits   []string
}

func (s *Planner) newBasis(frame steering.Table) basis {
	b := basis{
		frame: frame, config: s.cluster.Config, nodes: maps.Clone(s.cluster.Nodes), members: maps.Clone(s.cluster.Members),
		peers: maps.Clone(s.peers), links: slices.Clone(s.cluster.Links), exits: s.exits,
	}
	for name, m := range b.members {
		m.Health = forAllAddresses(m.Health)
		b.members[name] = m
	}
	for name, p := range b.peers {
		p.Health, p.flows = forAllAddresses(p.Health), network.AddressFilter{}
		p.reported, p.returned = time.Time{}, time.Time{} // they follow from p.reports
		b.peers[name] = p
	}
	return b
}

// forAllAddresses returns a health without what changes when single addresses or pods move.
func forAllAddresses(h network.Health) network.Health {
	h.Lingering, h.Flows = network.AddressFilter{}, network.AddressFilter{}
	h.Held, h.Misplaced, h.Reached = nil, nil, nil
	h.WantsTest, h.Test = false, network.NoResult
	return h
}

func (s *Planner) wake() time.Time {
	next := alarm{at: s.nodesDue}
	next.soon(s.timers.next)
	return next.at
}
