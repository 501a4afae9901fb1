package ipam

import (
	"net/netip"
	"slices"

	"heraldlb.io/herald/internal/service"
)

// maxSwappers is how many Services may swap addresses at once.
const maxSwappers = 64

// swapper is a Service that requests a specific address, which another swapper holds.
type swapper struct {
	*holder
	parts   []*service.Request
	lacking []slot
}

// requested returns the address that the Service requests for a slot, or the zero Addr.
func (s swapper) requested(at slot) netip.Addr {
	return s.parts[at.part].Address(familyNames[at.family])
}

// swappers returns the Services that can swap addresses so that h and all others get the requested ones, or none: each requests the
// address that the next one holds. No Service releases an address before it gets another one, so without a swap all of them would
// wait forever.
func (a *Allocator) swappers(h *holder, parts []*service.Request) []swapper {
	if h == nil || len(parts[0].Addresses) == 0 {
		return nil
	}
	all, wanted := []swapper{{h, parts, h.lacking(parts)}}, map[netip.Addr]bool{}
	for i := 0; i < len(all); i++ {
		for _, at := range all[i].lacking {
			addr := all[i].requested(at)
			if !addr.IsValid() || wanted[addr] || len(all) > maxSwappers || !a.swappable(all[i], at) {
				return nil
			}
			wanted[addr] = true
			t := a.allocations[addr]
			if t == nil {
				continue
			}
			for _, other := range t.holders {
				j := slices.IndexFunc(all, func(s swapper) bool { return s.holder == other })
				if j < 0 {
					w := a.waiting.all[other.key]
					if w == nil || w.request.Fault != nil {
						return nil
					}
					j, all = len(all), append(all, swapper{other, w.parts, other.lacking(w.parts)})
				}
				if other.needs(all[j].parts, t) {
					return nil
				}
			}
		}
	}
	return all
}

// swappable reports whether a Service could get an address if its holders released it.
func (a *Allocator) swappable(s swapper, at slot) bool {
	req, addr := s.parts[at.part], s.requested(at)
	owner := a.pools.of(addr)
	if a.whyClosed(req) != nil || a.whyForbidden(addr, owner, req) != nil || a.users.takenBy(addr, s.key, nil) != nil {
		return false
	}
	if t := a.allocations[addr]; t != nil && (t.pool != owner || t.successor != nil ||
		slices.ContainsFunc(t.holders, func(h *holder) bool { return h == s.holder || !h.wants(t) })) {
		return false // its holders are releasing it, so it may be free soon
	}
	has := s.at(at)
	makesRoom := has != nil && has.pool == owner && has.freesQuota(s.holder)
	return makesRoom || a.namespaces.room(owner, s.key.Namespace) >= max(int(families), len(s.lacking))
}

// swap gives each Service its requested address. It is the successor, and Result.Addresses contains the address only after the previous
// holder has released it.
func (a *Allocator) swap(all []swapper) {
	for _, s := range all {
		for _, t := range s.wanted(ipv4, ipv6) {
			if !s.needs(s.parts, t) {
				a.startRelease(s.holder, t)
			}
		}
	}
	for _, s := range all {
		for _, at := range s.lacking {
			addr := s.requested(at)
			t := a.allocations[addr]
			if t == nil {
				t = a.newAllocation(addr, a.pools.of(addr))
			} else {
				t.successor = s.holder
			}
			a.addHolder(t, s.holder, at.part)
		}
	}
}
