package cluster

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"heraldlb.io/herald/internal/network"
)

// Fate is what gossip proves about another node on some of its links.
type Fate uint8

const (
	// Present: its speaker takes part, and reports the state of its links itself.
	Present Fate = iota
	// Away: its speaker does not run, but its kernel answers.
	Away
	// Lost: it is missing from gossip, but may still serve clients. Only the link can tell.
	Lost
	// Dead: a steady majority has lost it on these very links. The majority has all paths that the node had.
	Dead
)

// Absentee is a node that gossip has lost, as it was last.
type Absentee struct {
	network.Member
	Lost    Moment
	Answers netip.Addr // an address for which the node still answers on the link; the zero Addr if none is known
	Silent  bool       // the node does not answer for its own address on the link
	parted  bool       // it may be alive: this node was cut off from the majority too, or has heard of it since

	returned Moment
}

// LastKnown returns a node as it is in gossip, or as it was when it was lost.
func (s *State) LastKnown(node string) network.Member {
	m, there := s.Members[node]
	if g := s.Gone[node]; !there && g != nil {
		return g.Member
	}
	return m
}

// HearOf notes news from a node. If gossip has lost it, it may be returning, and no longer counts as Dead.
func (s *State) HearOf(node string) {
	if g := s.Gone[node]; g != nil {
		g.parted = true
	}
}

// Fate returns the fate of a node on the links of some of its interfaces.
func (s *State) Fate(node string, on ...network.Interface) Fate {
	switch m, there := s.Members[node]; {
	case m.Away:
		return Away
	case there:
		return Present
	case s.isDead(s.Gone[node], on...):
		return Dead
	}
	return Lost
}

func (s *State) isDead(g *Absentee, on ...network.Interface) bool {
	lacksGossip := func(i network.Interface) bool { return !g.GossipsOn(i) }
	return g != nil && s.Steady && !g.parted && len(on) > 0 && !slices.ContainsFunc(on, lacksGossip)
}

// MayServe reports whether a node that gossip has lost may still serve its connections. If the link can tell, probe asks for the
// node's own address there, and else has the zero Addr. Only that node is asked, because all nodes do this at the same time.
func (s *State) MayServe(g *Absentee) (may bool, probe network.Question) {
	if g.Silent || !s.Members[s.Self].Health.Steers {
		return false, probe
	}
	for _, own := range s.Links {
		if i := own.SameLink(g.Health.Interfaces); i != nil && !s.isDead(g, *i) {
			return true, network.Question{Addr: cmp.Or(i.IPv4, i.IPv6), Scope: network.Scope{BySubnet: true}, To: i.MAC}
		}
	}
	return false, probe
}

// IsLeftBehind reports whether a node has lost the cluster's network while the majority has it, and from when on that can be
// known. If that network fails for all nodes, nothing moves, and connections wait for its return.
func (s *State) IsLeftBehind(g *Absentee, now time.Time) (is bool, certain time.Time) {
	certain = g.Lost.At.Add(PartingTime)
	if g.parted {
		certain = s.Reunited.Add(healTime)
	}
	majorityNeedsUnattended := s.sight != viewMajority && !s.HasLostMajority()
	if majorityNeedsUnattended { // if the network has failed, these are missed later
		certain = g.Lost.At.Add(PassingTime)
		return !now.Before(certain), certain
	}
	return s.SeesMajority() && !now.Before(certain), certain
}

// MissesUnmetNode reports whether a node is missing whose MACs may be unknown. This speaker has never met it, or only with
// fewer interfaces than it has itself.
func (s *State) MissesUnmetNode() bool {
	for name, n := range s.Nodes {
		_, there := s.Members[name]
		if !there && !n.Speakerless && len(s.LastKnown(name).Health.Interfaces) < len(s.Links) {
			return true
		}
	}
	return false
}

// HasLostMajority reports whether this node has lost so many others that no more than half of the cluster answers it. Unattended
// nodes count here, because they show that this one is not cut off.
func (s *State) HasLostMajority() bool {
	return s.sight != viewMajority && len(s.Gone) > 0 && s.countMembers(nil, s.Unattended...) != viewMajority
}
