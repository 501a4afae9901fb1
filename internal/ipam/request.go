package ipam

import (
	"slices"

	"heraldlb.io/herald/internal/service"
)

// This file applies a new request to the addresses that a Service already holds.

// updateRequest applies a new request of a holder. The holder keeps its addresses, except those of families that it no
// longer requests, and those that an older Service of another Herald holds too. It takes back addresses that it was
// about to release if it wants them again.
func (a *Allocator) updateRequest(h *holder, req *service.Request, parts []*service.Request) {
	before := h.pools
	changed := h.update(req)
	wanted := h.wanted(ipv4, ipv6)
	if !slices.Equal(h.pools, before) {
		for _, t := range wanted {
			a.recount(t)
		}
	}
	for _, t := range wanted {
		switch {
		case !asks(req, t.family()) || a.users.precede(h, t.addr):
			a.startRelease(h, t)
		case changed || h.hasToMove(t):
			h.setMustMove(t, !t.keeps(h))
		}
	}
	for f := range families {
		a.arrange(h, parts, f)
	}
	for _, t := range slices.Clone(h.leaving) {
		if !t.revoked && t.keeps(h) && !a.users.precede(h, t.addr) {
			a.takeBack(h, parts, t)
		}
	}
	if changed {
		for _, t := range h.allocations() {
			a.groups.update(t)
			a.retryAt(t.addr)
		}
	}
}

// arrange puts each address of a family into the slot that it suits best. So the order of a request does not matter,
// and a new address replaces only one that is no longer requested.
func (a *Allocator) arrange(h *holder, parts []*service.Request, f family) {
	if len(parts) == 1 && len(h.slots[f]) < 2 {
		return // as nearly always
	}
	left := h.wanted(f)
	slots := make([]*allocation, len(slotsOf(parts, f)))
	for likeness := range unrelated + 1 {
		for _, moves := range []bool{false, true} { // if equal addresses changed places, each write would cause another
			for i, part := range parts[:len(slots)] {
				j := slices.IndexFunc(left, func(t *allocation) bool {
					first := !t.showsSlot() && likeness == meeting // as after a restart, if a request names its pool twice
					return (moves || first || t == h.at(slot{f, i})) && a.likeness(t, part, h) == likeness
				})
				if slots[i] == nil && j >= 0 {
					slots[i] = left[j]
					left = slices.Delete(left, j, j+1)
				}
			}
		}
	}
	h.slots[f] = append(slots, left...)
}

// How well an address suits a part of a request, the best first.
const (
	meeting     = iota
	sameAddress // but the Service cannot use it, or not yet
	samePool    // so that its replacement needs no room in the quota
	unrelated
)

func (a *Allocator) likeness(t *allocation, part *service.Request, h *holder) int {
	addr := part.Address(familyNames[t.family()])
	switch {
	case t.meets(part, h):
		return meeting
	case t.addr == addr:
		return sameAddress
	case t.pool.Name == part.Pool() || addr.IsValid() && t.pool == a.pools.of(addr):
		return samePool
	}
	return unrelated
}

// takeBack ends the release of an address if it meets a part of the request that lacks one, or else if a slot is empty.
func (a *Allocator) takeBack(h *holder, parts []*service.Request, t *allocation) {
	slots := slotsOf(parts, t.family())
	i := slices.IndexFunc(slots, func(s slot) bool { return h.lacks(parts, s) && t.meets(parts[s.part], h) })
	if i < 0 {
		i = slices.IndexFunc(slots, func(s slot) bool { return h.at(s) == nil })
	}
	if i < 0 {
		return
	}
	a.startRelease(h, h.at(slots[i]))
	h.leaving = without(h.leaving, t)
	h.put(slots[i], t)
}

// releaseSurplus starts to release the addresses that a request has no slot for, in each family in which it is met.
func (a *Allocator) releaseSurplus(h *holder, parts []*service.Request) {
	for f := range families {
		if h == nil || len(h.slots[f]) < 2 {
			continue // as nearly always
		}
		slots := slotsOf(parts, f)
		if slices.ContainsFunc(slots, func(s slot) bool { return h.lacks(parts, s) }) {
			continue
		}
		for _, t := range h.slots[f][len(slots):] {
			a.startRelease(h, t)
		}
	}
}
