package cluster

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"time"

	"heraldlb.io/herald/internal/election"
	"heraldlb.io/herald/internal/network"
)

// Moment is the last time that something happened. What is set between two Updates gets the time of the second one.
type Moment struct {
	At  time.Time
	now bool // it happened since the last Update
}

func (m *Moment) update(now time.Time) {
	if m.now {
		*m = Moment{At: now}
	}
}

// Moments are when things last happened in the ring that other nodes may not know yet.
type Moments struct {
	Arrived  Moment // a member reported its first interfaces
	Offered  Moment // this node did
	Lost     Moment // a member was lost, or this node began to see the majority
	Linked   Moment // this node got an interface, or hears others again on a link
	appeared Moment // a member joined that has not reported its interfaces
	met      Moment // a speaker joined, or replaced one that was away
	slept    Moment // this speaker was suspended
}

// SetMembers sets the members of the gossip ring.
func (s *State) SetMembers(members []network.Member) {
	there := make(map[string]struct{}, len(members))
	for _, m := range members {
		there[m.Node] = struct{}{}
		if !s.setMember(m) {
			continue
		}
		if m.Node == s.Self {
			s.setLinks(m.Health.Interfaces)
		}
		if g := s.Gone[m.Node]; g != nil && m.Offers() {
			delete(s.Gone, m.Node)
			s.Back[m.Node], g.returned.now = g, true
		}
	}
	if len(there) < len(s.Members) {
		s.keepMembers(there)
	}
}

// SetAttached sets which interfaces of this node still exist and are not ports of a bridge or bond. All others leave Links. It reports
// whether Links has changed.
func (s *State) SetAttached(names []string) (changed bool) {
	s.attached = make(map[string]bool, len(names))
	for _, name := range names {
		s.attached[name] = true
	}
	before := s.Links
	s.Links = slices.DeleteFunc(slices.Clone(before), func(i network.Interface) bool { return !s.attached[i.Name] })
	s.setLinks(s.Members[s.Self].Health.Interfaces) // one may be back before the ring has learned that it was gone
	return !slices.EqualFunc(before, s.Links, network.Interface.Equal)
}

// setLinks adds or replaces the interfaces that this node reports in the ring. That report can be older than the last SetAttached.
func (s *State) setLinks(now []network.Interface) {
	for _, i := range now {
		if s.attached != nil && !s.attached[i.Name] {
			continue
		}
		at, known := slices.BinarySearchFunc(s.Links, i.Name, func(o network.Interface, name string) int { return cmp.Compare(o.Name, name) })
		if known {
			s.Links[at] = i
		} else {
			s.Links = slices.Insert(s.Links, at, i)
		}
	}
}

// setMember adds or replaces a member, and reports whether it changed.
func (s *State) setMember(m network.Member) bool {
	before, was := s.Members[m.Node]
	if was && before.Away == m.Away && before.Addr == m.Addr && before.Health.Equal(m.Health) {
		return false
	}
	switch offered := was && before.Offers(); {
	case m.Offers() && !offered:
		s.Arrived.now = true
		s.Offered.now = s.Offered.now || m.Node == s.Self
	case !was && !m.Offers():
		s.appeared.now = true
	}
	if !m.Away && (!was || before.Away) {
		s.met.now = true
	}
	if m.Node == s.Self && (silent(before) && !silent(m) || len(before.Health.Interfaces) < len(m.Health.Interfaces)) {
		s.Linked.now = true
	}
	s.Members[m.Node] = m
	s.changes.Nodes[m.Node] = struct{}{}
	return true
}

// keepMembers removes all members but these.
func (s *State) keepMembers(there map[string]struct{}) {
	for name, m := range s.Members {
		if _, stays := there[name]; stays {
			continue
		}
		delete(s.Members, name)
		s.Lost.now = true
		s.changes.Nodes[name] = struct{}{}
		_, known := s.Nodes[name]
		if _, before := s.Gone[name]; known && (!before || !isStarting(m)) { // a member that was just starting has no interfaces to remember
			s.Gone[name] = &Absentee{Member: m, Lost: s.Lost}
		}
	}
}

// silent reports whether a member hears no other host on one of its links.
func silent(m network.Member) bool {
	return slices.ContainsFunc(m.Health.Interfaces, func(i network.Interface) bool { return i.Link.Failed() })
}

// LinkSettled returns from when on a failed link is the owner's own fault. When a switch is back, some ports forward before others.
func (m *Moments) LinkSettled() time.Time { return m.Linked.At.Add(NewsTime) }

// Informed returns from when on this node has the claims of all members. They can arrive after the news that a speaker is there.
func (m *Moments) Informed() time.Time { return m.met.At.Add(NewsTime) }

// HasFailed reports whether the link of one of this node's interfaces has failed.
func (s *State) HasFailed(ifname string) bool {
	return slices.ContainsFunc(s.Links, func(i network.Interface) bool { return i.Name == ifname && i.Link.Failed() })
}

// Gained reports whether an interface, a protocol or a subnet was added, or others are heard again on a link that was silent.
func Gained(before, now []network.Interface) bool {
	return slices.ContainsFunc(now, func(n network.Interface) bool {
		i := slices.IndexFunc(before, func(b network.Interface) bool { return b.Name == n.Name })
		if i < 0 || n.ARP && !before[i].ARP || n.NDP && !before[i].NDP || !n.Link.Failed() && before[i].Link.Failed() {
			return true
		}
		return slices.ContainsFunc(n.Subnets, func(p netip.Prefix) bool { return !slices.Contains(before[i].Subnets, p) })
	})
}

// Doubt notes that this speaker was suspended.
func (s *State) Doubt() { s.slept.now, s.Linked.now = true, true }

// DoubtEnds returns until when a speaker that was suspended counts as a minority. By then, gossip shows who is still there.
func (m *Moments) DoubtEnds() time.Time { return m.slept.At.Add(PartingTime) }

// view is how much of the cluster a node sees in the ring.
type view int

const (
	viewMinority view = iota
	viewHalf          // with the first node by name, so that only one of two halves has this view
	viewMajority
)

// SeesMajority reports whether this node sees more than half of the cluster, also if some members are lost.
func (s *State) SeesMajority(without ...string) bool {
	return s.view == viewMajority && (len(without) == 0 || s.countMembers(without) == viewMajority)
}

// OnGreaterSide reports whether this node is on the greater side of a partition, also if some members are lost. Of two halves,
// one is.
func (s *State) OnGreaterSide(without ...string) bool {
	return s.view != viewMinority && (len(without) == 0 || s.countMembers(without) != viewMinority)
}

// SpeaksFor reports whether this node is to report what happened to a node: to itself, or to one that the ring has lost.
func (s *State) SpeaksFor(node string) bool {
	if _, there := s.Members[node]; there {
		return node == s.Self
	}
	return s.SeesMajority() && election.FirstWitness(node, s.Self, maps.Keys(s.Members))
}

// updateView updates how much of the cluster this node sees, and when something last happened.
func (s *State) updateView(now time.Time) {
	for _, m := range []*Moment{&s.Arrived, &s.Offered, &s.appeared, &s.met, &s.Lost, &s.Linked, &s.slept} {
		m.update(now)
	}
	for node, g := range s.Back {
		if g.returned.update(now); !now.Before(g.returned.At.Add(Settling)) {
			delete(s.Back, node)
		}
	}
	if len(s.changes.Nodes) > 0 {
		for _, g := range s.Gone {
			g.Lost.update(now)
		}
		before := s.sight
		if s.sight = s.countMembers(nil); s.sight == viewMajority && before != viewMajority {
			s.reunite(now)
		}
		if before == viewMinority && s.sight != viewMinority {
			s.Rejoined = now
		}
		s.starting, s.RewrittenAt = false, ""
		for _, m := range s.Members {
			s.starting = s.starting || isStarting(m)
			if m.Health.SawRewrite {
				s.RewrittenAt = min(cmp.Or(s.RewrittenAt, m.Node), m.Node)
			}
		}
	}
	if s.view = s.sight; now.Before(s.DoubtEnds()) {
		s.view = viewMinority
	}
	s.Steady = s.view == viewMajority && !now.Before(s.Reunited.Add(PartingTime))
}

// isStarting reports whether a member has not reported its interfaces yet.
func isStarting(m network.Member) bool { return !m.Away && !m.Offers() }

// reunite notes that this node sees the majority again. It may have been cut off itself, so the missing nodes may be alive. But if
// another speaker is starting, they may be booting too, without their connections and rules. Then the dead ones stay dead.
func (s *State) reunite(now time.Time) {
	s.Lost.At, s.Reunited = now, now
	othersStart := false
	for _, m := range s.Members {
		othersStart = othersStart || m.Node != s.Self && isStarting(m)
	}
	for _, g := range s.Gone {
		g.parted, g.Silent = true, g.Silent && othersStart
	}
}

// countMembers returns how much of the cluster this node sees. Only nodes count on which a speaker runs or is to run. Some
// members can be left out, and some other nodes added.
func (s *State) countMembers(without []string, with ...network.Member) view {
	all, seen, first, seesFirst := 0, 0, "", false
	for name, n := range s.Nodes {
		_, sees := s.Members[name]
		if n.Speakerless && !sees {
			continue
		}
		all++
		isAdded := slices.ContainsFunc(with, func(m network.Member) bool { return m.Node == name })
		if sees = isAdded || sees && !slices.Contains(without, name); sees {
			seen++
		}
		if first == "" || name < first {
			first, seesFirst = name, sees
		}
	}
	switch cmp.Compare(2*seen, all) {
	case 1:
		return viewMajority
	case 0:
		if seesFirst {
			return viewHalf
		}
	}
	return viewMinority
}

// Gathered returns when all members should have reported their interfaces, and received those of the others.
func (s *State) Gathered() time.Time {
	at := s.Arrived.At.Add(Settling)
	if started := s.appeared.At.Add(Gathering); s.starting && started.After(at) {
		return started
	}
	return at
}

// IsNode reports whether a MAC belongs to a node of the cluster, including those that the ring has lost.
func (s *State) IsNode(mac network.MAC) bool {
	for _, m := range s.Members {
		if m.Has(mac) {
			return true
		}
	}
	for _, g := range s.Gone {
		if g.Has(mac) {
			return true
		}
	}
	return false
}
