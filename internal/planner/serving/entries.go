package serving

import (
	"net/netip"
	"slices"
	"time"

	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/steering"
)

// draft is the plan of an address before the shares are divided.
type draft struct {
	pods  cluster.Pods
	reach cluster.Reach
	class *class
	asked cluster.Settings
	set   steering.Set // with these settings
}

// plan returns the entries of some addresses, and of those that begin or cease to exceed a share because of them.
func (s *Planner) plan(addrs []netip.Addr, now time.Time) steering.Entries {
	drafts := map[netip.Addr]*draft{}
	addDrafts := func(addrs []netip.Addr) {
		for _, addr := range addrs {
			if _, has := drafts[addr]; !has {
				drafts[addr] = s.draft(addr)
			}
		}
	}
	addDrafts(addrs)
	for addr, d := range drafts {
		s.Shares.set(addr, s.needOf(addr, d))
	}
	crossed := s.Shares.update(len(s.cluster.Holders))
	for _, addr := range crossed {
		s.cluster.SetBeyondShare(addr, s.Shares.beyond[addr])
	}
	addDrafts(crossed)
	entries := make(steering.Entries, len(drafts))
	for addr, d := range drafts {
		entries[addr] = s.entry(addr, d, now)
	}
	if len(crossed) > 0 { // the other planners learn of it in the next step, which need not wait for an event
		s.timers.set(crossed[0], now)
	}
	return entries
}

// draft returns the draft of an address, or nil if no Service has it.
func (s *Planner) draft(addr netip.Addr) *draft {
	if len(s.cluster.Holders[addr]) == 0 {
		return nil
	}
	d := &draft{pods: s.cluster.PodsOf(addr), reach: s.cluster.ReachOf(addr), class: s.search.classOf(addr), asked: s.cluster.Asked(addr)}
	d.set = s.setOf(addr, d.pods, d.class.servers, d.asked)
	return d
}

// fallbackSet returns the set of an address if it exceeds a share.
func (s *Planner) fallbackSet(addr netip.Addr, d *draft) steering.Set {
	return s.setOf(addr, d.pods, d.class.servers, d.asked.Fallback(d.reach))
}

// entry returns what the steering table has for an address, or nil if no Service has the address.
func (s *Planner) entry(addr netip.Addr, d *draft, now time.Time) *steering.Entry {
	own := alarm{now: now}
	defer func() { s.timers.set(addr, own.at) }()
	if d == nil {
		delete(s.holders, addr)
		return nil
	}
	if s.holders[addr] == nil {
		s.holders[addr] = &holders{cached: map[string]time.Time{}}
	}
	h, set := s.holders[addr], d.set
	if s.Shares.beyond[addr] {
		set = s.fallbackSet(addr, d)
	}
	h.setOwner(s.Owner(addr), s.peers, now, own.soon)
	h.update(withOwner(d.class.receivers, h.owner), s.peers, now, own.soon)
	e := &steering.Entry{Set: s.forRules(set, d.pods), Search: s.search.among(addr, h, d.class), Routed: d.asked.Routed}
	_, e.Served = slices.BinarySearch(h.receivers, s.cluster.Self)
	if e.UDP = d.pods.Protocols.UDP; e.UDP {
		s.updateFlows(&h.flows, s.search.flowReceivers(addr, h, set), now, own.soon)
		e.FlowSearch = s.search.flowsAmong(addr, h.flows, e.Search, own.soon)
	}
	return e
}
