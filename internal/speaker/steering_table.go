package speaker

import (
	"maps"
	"net/netip"
	"reflect"
	"slices"
	"time"

	"heraldlb.io/herald/internal/steering"
)

// This file keeps the steering table up to date. A change of some addresses plans and sends only these.

// updateTable updates the table if something has changed or its time has come.
func (s *steeringPart) updateTable(c *changes, portsChanged bool) {
	nodesChanged := c.steering || c.ring || c.sessions || c.Nodes != nil || c.Config != nil
	due := !s.wake.IsZero() && !c.now.Before(s.wake)
	if !nodesChanged && !due && !portsChanged && len(c.Services)+len(c.announced) == 0 {
		return
	}
	s.serving.SetExits(s.published.exits)
	addrs := maps.Clone(c.announced)
	maps.Copy(addrs, c.addresses)
	entries, wake, ok := s.serving.Follow(slices.Collect(maps.Keys(addrs)), nodesChanged, c.now)
	if !ok {
		s.planAll(c.now)
		return
	}
	s.wake = wake
	next := s.completed(s.table, c.now)
	if reflect.DeepEqual(sharedBy(next), sharedBy(s.table)) {
		s.change(entries)
		return
	}
	next.Put(s.completedEntries(entries))
	s.steer(next)
}

// sharedBy returns what completed has added to a table.
func sharedBy(t steering.Table) []any { return []any{t.Egress, t.Return.Interfaces, t.Neighbors} }

func (s *steeringPart) planAll(now time.Time) {
	t, wake := s.serving.Update(now)
	s.wake = wake
	for addr := range t.Addresses {
		if s.isPinged(addr) {
			t.Pinged = append(t.Pinged, addr)
		}
	}
	slices.SortFunc(t.Pinged, netip.Addr.Compare)
	s.steer(s.completed(t, now))
}

// completed returns a table with what is planned for all addresses together.
func (s *steeringPart) completed(t steering.Table, now time.Time) steering.Table {
	t.Egress, s.egress = s.serving.Egress(t.Links, now)
	s.relays = len(t.Egress.Addresses) > 0
	t.Return.Interfaces = s.entries()
	t.Neighbors = s.serving.Neighbors(t.Links, t.Return.Interfaces)
	return t
}

// completedEntries adds to entries what the planner does not know, and removes those that the table already has.
func (s *steeringPart) completedEntries(entries steering.Entries) steering.Entries {
	for addr, e := range entries {
		if e != nil {
			e.Pinged, e.Kept = s.isPinged(addr), s.serving.Kept(addr, e.Served, s.kept.Keeping)
		}
		if e.Equal(s.table.Entry(addr)) {
			delete(entries, addr)
		}
	}
	return entries
}

// isPinged reports whether this speaker answers the pings of an address.
func (s *steeringPart) isPinged(addr netip.Addr) bool {
	return s.pings && s.arrives(addr, s.state.HasPeer(s.node))
}

// steer replaces the table, and passes it to the container.
func (s *steeringPart) steer(t steering.Table) {
	s.kept = s.keptBy()
	t.Kept, t.EndsKept = nil, s.kept.ends
	for addr := range t.Addresses {
		if pods := s.serving.Kept(addr, t.Served[addr], s.kept.Keeping); pods != nil {
			if t.Kept == nil {
				t.Kept = map[netip.Addr]steering.Pods{}
			}
			t.Kept[addr] = *pods
		}
	}
	t.Paths = s.serving.Paths(t, s.likelyEntries())
	s.table, s.published.served = t, t.Served
	s.driver.Steer(t)
}

// change is like steer for some addresses.
func (s *steeringPart) change(entries steering.Entries) {
	if entries = s.completedEntries(entries); len(entries) == 0 {
		return
	}
	s.table.Put(entries)
	s.table.Paths = s.serving.Paths(s.table, s.likelyEntries())
	s.driver.Change(steering.Change{Entries: entries, Paths: s.table.Paths})
}

// updateKept updates the table if this node keeps the connections to other addresses.
func (s *steeringPart) updateKept() {
	before, now := s.kept, s.keptBy()
	if len(s.table.Addresses) == 0 || before == now {
		return
	}
	addrs := s.serving.Matching(before.Lingering.Xor(now.Lingering))
	if before.Draining != now.Draining || before.ends != now.ends || steering.AreMany(len(addrs), len(s.table.Addresses)) {
		s.steer(s.table)
		return
	}
	s.kept = now
	entries := steering.Entries{}
	for _, addr := range addrs {
		entries[addr] = s.table.Entry(addr)
	}
	s.change(entries)
}
