package ipam

import (
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/internal/service"
)

// slot is the place of one address of a Service: a family, and the index of a part of its request (see
// service.Request.Parts). Most Services only have slots of part 0.
type slot struct {
	family family
	part   int
}

// holder is a Service that holds at least one address.
type holder struct {
	key     types.NamespacedName
	created time.Time
	pools   []string         // that it requests
	sharing *service.Sharing // nil unless it may share addresses
	// slots contain its addresses, with nil for an empty one. Addresses in slots that the request does not have
	// are a surplus, which stays until the Service has all addresses of their family that it requests.
	slots   [families][]*allocation
	leaving []*allocation // no longer wanted, but not yet released
	// mustMove are the addresses that the Service may no longer share with the other holders, because it has changed.
	// It keeps each until it gets another one.
	mustMove []*allocation
}

// update stores the parts of a request that later decisions need, and reports whether its sharing rules have changed.
func (h *holder) update(req *service.Request) (changed bool) {
	h.pools = req.Pools
	switch {
	case req.Sharing.Key == "":
		changed, h.sharing = h.sharing != nil, nil
	case h.sharing == nil || !h.sharing.Equal(&req.Sharing):
		sharing := req.Sharing
		changed, h.sharing = true, &sharing
	}
	return changed
}

// shares reports whether a holder may share an address with a Service.
func (h *holder) shares(with *service.Sharing) bool { return h.sharing != nil && h.sharing.With(with) }

// at returns the address in a slot, or nil. h may be nil.
func (h *holder) at(s slot) *allocation {
	if h == nil || s.part >= len(h.slots[s.family]) {
		return nil
	}
	return h.slots[s.family][s.part]
}

// put replaces the address in a slot. t may be nil.
func (h *holder) put(s slot, t *allocation) {
	h.setMustMove(h.at(s), false)
	for len(h.slots[s.family]) <= s.part {
		h.slots[s.family] = append(h.slots[s.family], nil)
	}
	h.slots[s.family][s.part] = t
}

// slotOf returns the slot of an address, and whether it is in one. If not, the Service is releasing it.
func (h *holder) slotOf(t *allocation) (slot, bool) {
	i := slices.Index(h.slots[t.family()], t)
	return slot{t.family(), i}, i >= 0
}

// wants reports whether the Service holds an address and is not releasing it.
func (h *holder) wants(t *allocation) bool { return slices.Contains(h.slots[t.family()], t) }

// emptySlot returns the first empty slot of a family. h may be nil.
func (h *holder) emptySlot(f family) slot {
	s := slot{family: f}
	for h.at(s) != nil {
		s.part++
	}
	return s
}

// wanted returns the addresses of these families that the Service is not releasing. h may be nil.
func (h *holder) wanted(of ...family) (all []*allocation) {
	if h == nil {
		return nil
	}
	for _, f := range of {
		for _, t := range h.slots[f] {
			if t != nil {
				all = append(all, t)
			}
		}
	}
	return all
}

// allocations returns all addresses of a holder: IPv4, IPv6, then those that it still has to release. h may be nil.
func (h *holder) allocations() []*allocation {
	if h == nil {
		return nil
	}
	return append(h.wanted(ipv4, ipv6), h.leaving...)
}

func (h *holder) hasToMove(t *allocation) bool { return slices.Contains(h.mustMove, t) }

func (h *holder) setMustMove(t *allocation, must bool) {
	h.mustMove = without(h.mustMove, t)
	if must {
		h.mustMove = append(h.mustMove, t)
	}
}

func keysOf(all []*holder) (keys []types.NamespacedName) {
	for _, h := range all {
		keys = append(keys, h.key)
	}
	return keys
}

// without removes an address from a list.
func without(all []*allocation, t *allocation) []*allocation {
	return slices.DeleteFunc(all, func(x *allocation) bool { return x == t })
}

// asks reports whether a part of a request asks for an address of a family.
func asks(part *service.Request, f family) bool {
	return slices.Contains(part.Families, familyNames[f])
}

// slotsOf returns the slots of a family that a request with these parts has. They have no gaps.
func slotsOf(parts []*service.Request, f family) (all []slot) {
	for i, part := range parts {
		if asks(part, f) {
			all = append(all, slot{f, i})
		}
	}
	return all
}

// lacks reports whether a slot of a request with these parts does not have the requested address. h may be nil.
func (h *holder) lacks(parts []*service.Request, s slot) bool {
	if s.part >= len(parts) || !asks(parts[s.part], s.family) {
		return false
	}
	t := h.at(s)
	return t == nil || !t.meets(parts[s.part], h)
}

// lacking returns all such slots.
func (h *holder) lacking(parts []*service.Request) (all []slot) {
	for i := range parts {
		for f := range families {
			if s := (slot{f, i}); h.lacks(parts, s) {
				all = append(all, s)
			}
		}
	}
	return all
}

// needs reports whether an address is in a slot of the request and meets it.
func (h *holder) needs(parts []*service.Request, t *allocation) bool {
	s, wanted := h.slotOf(t)
	return wanted && s.part < len(slotsOf(parts, s.family)) && !h.lacks(parts, s)
}
