package ipam

import (
	"net/netip"
	"slices"

	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/service"
)

// pick is an address to assign: one that can be shared, a specific free one, or any free one of a pool. The zero value is none.
type pick struct {
	pool   *pool
	family family
	shared *allocation
	addr   netip.Addr // a specific free address
	cost   int        // addresses that it adds to the namespace's quota count
	// joins is the Service that has ordered the address from the pool's source, if it is to be shared.
	joins types.NamespacedName
}

// demand is one part of a Service's request. Supplies get a copy, which keeps the selection off the heap.
type demand struct {
	*assignments
	whole   *service.Request
	req     *service.Request // the part
	part    int              // its index
	holder  *holder          // nil if the Service holds no address
	lacks   [families]bool   // families without the requested address
	outcome outcome          // of the order that it has placed
}

// selection selects the addresses for a demand. It assigns nothing.
type selection struct {
	demand
	order  pick            // what it waits for a source to supply, or the zero value
	choice *choice         // nil if no pool can serve the Service
	credit [families]*pool // the pool whose quota count drops when the address of this family is replaced
}

// selectFor returns the selection for a part of a Service's request.
func (a *assignments) selectFor(w *waiter, part int) selection {
	var s selection
	s.demand = demand{assignments: a, whole: w.request, req: w.parts[part], part: part, holder: a.holders[w.request.Key]}
	for f := range families {
		s.lacks[f] = s.holder.lacks(w.parts, slot{f, part})
	}
	return s
}

// current returns the address of a family that the Service has for this part, or nil.
func (s *selection) current(f family) *allocation { return s.holder.at(slot{f, s.part}) }

// choose returns the addresses that the Service lacks, or the reasons why there is none.
func (s *selection) choose() (picks [families]pick, why [families]*service.Refusal) {
	if closed := s.findPools(); closed != nil {
		return picks, [families]*service.Refusal{closed, closed}
	}
	picks = s.pick()
	for f := range families {
		if !s.lacks[f] || picks[f].pool != nil {
			continue
		}
		if addr := s.req.Address(familyNames[f]); addr.IsValid() {
			why[f] = s.whyUnavailable(addr)
		} else {
			why[f] = s.explain(f)
		}
		why[f] = s.addConflict(f, why[f])
	}
	return picks, why
}

// findPools determines the pools that may serve the Service, or returns the reason why none can.
func (s *selection) findPools() *service.Refusal {
	if closed := s.whyClosed(s.req); closed != nil {
		return closed
	}
	s.choice = s.pools.choiceOf(s.req, s.namespaces[s.req.Key.Namespace].labels)
	s.findCredit()
	return nil
}

// findCredit determines the quotas that have room again when the Service leaves its addresses.
func (s *selection) findCredit() {
	for f := range families {
		t := s.current(f)
		if t != nil && s.lacks[f] && t.pool.NamespaceQuota > 0 && t.freesQuota(s.holder) {
			s.credit[f] = t.pool
		}
	}
}

// pick selects the addresses that the Service lacks, as far as they are available.
func (s *selection) pick() (picks [families]pick) {
	auto := s.lacks // families without a specific requested address
	for f := range families {
		if addr := s.req.Address(familyNames[f]); auto[f] && addr.IsValid() {
			auto[f] = false
			if s.whyForbidden(addr, s.ownerOf(addr), s.req) == nil && s.users.takenBy(addr, s.req.Key, nil) == nil {
				picks[f] = s.specific(f, addr, picks[1-f])
			}
		}
	}
	switch {
	case auto[ipv4] && auto[ipv6]:
		picks = s.both()
	case auto[ipv4]:
		picks[ipv4] = s.any(ipv4, s.beside(ipv6, picks[ipv6]), picks[ipv6])
	case auto[ipv6]:
		picks[ipv6] = s.any(ipv6, s.beside(ipv4, picks[ipv4]), picks[ipv4])
	}
	return picks
}

// gains reports whether the Service gets any of these addresses: all that it lacks, or some if it does not need all.
func (s *selection) gains(picks [families]pick) bool {
	some, all := false, true
	for f, lacks := range s.lacks {
		some = some || picks[f].pool != nil
		all = all && (!lacks || picks[f].pool != nil)
	}
	return some && (all || !s.req.AllFamilies)
}

// anyIn selects any free address of a pool.
func (s *selection) anyIn(p *pool, f family) pick {
	if s.credit[f] == p {
		return pick{pool: p, family: f}
	}
	return pick{pool: p, family: f, cost: 1}
}

// fits reports whether the pool and its quota permit one in addition to other, the address selected for the other family.
func (s *selection) fits(one, other pick) bool {
	if one.pool.supply.refuses(s.demand, one.family) != nil {
		return false
	}
	if one.cost == 0 {
		return true
	}
	room := s.namespaces.room(one.pool, s.req.Key.Namespace)
	if other.pool == one.pool {
		room -= other.cost
	}
	return room >= one.cost
}

// both selects an address of each family. It prefers the previous addresses, then two from the same pool, if possible shared
// ones.
func (s *selection) both() (picks [families]pick) {
	for f := range families {
		if last := s.previous(f, pick{}); last.pool != nil {
			if beside := s.any(1-f, last.pool, last); beside.pool != nil {
				picks[f], picks[1-f] = last, beside
				return picks
			}
		}
	}
	if picks = s.sharedByPool(); picks[ipv4].pool != nil {
		return picks
	}
	fitsBoth := func(p *pool) bool {
		four := s.anyIn(p, ipv4)
		return s.fits(four, pick{}) && s.fits(s.anyIn(p, ipv6), four)
	}
	if one := s.pools.first(s.choice, fitsBoth, ipv4, ipv6); one != nil {
		return [families]pick{s.anyIn(one, ipv4), s.anyIn(one, ipv6)}
	}
	picks[ipv4] = s.any(ipv4, nil, pick{})
	picks[ipv6] = s.any(ipv6, picks[ipv4].pool, picks[ipv4])
	if picks[ipv4].pool != nil && picks[ipv6].pool == nil {
		// The IPv4 address may use up a quota that the IPv6 address needs. Try the other order.
		six := s.any(ipv6, nil, pick{})
		if four := s.any(ipv4, six.pool, six); six.pool != nil && four.pool != nil {
			picks = [families]pick{four, six}
		}
	}
	return picks
}

// sharedByPool selects addresses from a pool in which both families can be shared, or at least one while the other is free. Of
// several such pools it selects the preferred one.
func (s *selection) sharedByPool() (best [families]pick) {
	found := map[*pool]*[families][]pick{} // the lowest address, and the lowest one that does not count for the quota
	for f := range families {
		for _, one := range s.sharable(f, pick{}) {
			if found[one.pool] == nil {
				found[one.pool] = new([families][]pick)
			}
			if have := found[one.pool][f]; len(have) == 0 || one.cost < have[len(have)-1].cost {
				found[one.pool][f] = append(have, one)
			}
		}
	}
	most := 0
	for p, picks := range found {
		shares := 2
		for f := range families {
			if len(picks[f]) == 0 {
				shares = 1
				if s.pools.assigning[f].has(p.rank) {
					picks[f] = []pick{s.anyIn(p, f)}
				}
			}
		}
		if shares < most || shares == most && !s.choice.before(p, best[ipv4].pool) {
			continue
		}
		if pair, ok := s.pair(picks); ok {
			most, best = shares, pair
		}
	}
	return best
}

// pair returns the lowest addresses that the quota permits together.
func (s *selection) pair(picks *[families][]pick) (pair [families]pick, ok bool) {
	for _, four := range picks[ipv4] {
		for _, six := range picks[ipv6] {
			if s.fits(four, pick{}) && s.fits(six, four) {
				return [families]pick{four, six}, true
			}
		}
	}
	return pair, false
}

// previous selects the previous address of the Service, if it is available. If the prefix of its pool has changed, that is the address
// with the same host part, by which routers and firewalls know the Service.
func (s *selection) previous(f family, other pick) pick {
	last := s.memory.previous(lastKey{s.req.Key, slot{f, s.part}})
	if t := s.current(f); t != nil && t.outdated() {
		last = lastAddress{addr: t.addr, pool: t.pool.Name}
	}
	addr := last.addr
	if !addr.IsValid() {
		return pick{}
	}
	if p := s.pools.byName[last.pool]; s.pools.outdated(addr, p) {
		addr = config.InPrefix(p.Prefix(), addr)
	}
	owner := s.pools.of(addr)
	if owner == nil || owner.Drain || len(s.users.of[addr]) > 0 {
		return pick{}
	}
	mayRequest := last.restored && s.whyForbidden(addr, owner, s.req) == nil
	if !s.choice.has(owner) && !mayRequest {
		return pick{}
	}
	return s.specific(f, addr, other)
}

// specific selects an address of a pool if it is free or the Service may share it.
func (s *selection) specific(f family, addr netip.Addr, other pick) pick {
	owner := s.ownerOf(addr)
	one := s.anyIn(owner, f)
	one.addr = addr
	if t := s.allocations[addr]; t != nil {
		if t.pool != owner || s.has(t) || !t.admits(&s.req.Sharing) {
			return pick{}
		}
		one = s.share(t)
	}
	if !s.fits(one, other) {
		return pick{}
	}
	return one
}

// any selects an address of one family. It prefers the previous address, then one from the pool beside, which the other family
// uses, then one to share, then a free one. other is the address selected for the other family, which also counts for the
// quota.
func (s *selection) any(f family, beside *pool, other pick) pick {
	if last := s.previous(f, other); last.pool != nil {
		return last
	}
	fits := func(p *pool) bool { return s.fits(s.anyIn(p, f), other) }
	if beside != nil && s.choice.has(beside) {
		if one := s.shared(f, other, beside); one.pool != nil {
			return one
		}
		if s.pools.assigning[f].has(beside.rank) && fits(beside) {
			return s.anyIn(beside, f)
		}
	}
	if one := s.shared(f, other, nil); one.pool != nil {
		return one
	}
	if p := s.pools.first(s.choice, fits, f); p != nil {
		return s.anyIn(p, f)
	}
	return pick{}
}

// beside returns the pool of the Service's address of another family, whether the Service keeps it or picked replaces it.
func (s *selection) beside(f family, picked pick) *pool {
	if t := s.current(f); t != nil && !s.lacks[f] {
		return t.pool
	}
	return picked.pool
}

// shared selects the lowest address that the Service may share in the preferred pool, or only in within unless that is nil.
func (s *selection) shared(f family, other pick, within *pool) (best pick) {
	for _, one := range s.sharable(f, other) {
		if (within == nil || one.pool == within) && (best.pool == nil || s.choice.before(one.pool, best.pool)) {
			best = one
		}
	}
	if best.pool == nil {
		return s.sharedOrder(f, within)
	}
	return best
}

// sharable returns the addresses of a family that the Service may share, in ascending order.
func (s *selection) sharable(f family, other pick) (all []pick) {
	group := s.groups[s.req.Sharing.Key]
	if group == nil {
		return nil
	}
	for _, t := range group.members[f] {
		assignable := t.owner == t.pool && !t.revoked && !t.pool.Drain && len(s.users.of[t.addr]) == 0
		if !assignable || !s.choice.has(t.pool) || s.has(t) || !t.admits(&s.req.Sharing) || !t.samePods(&s.req.Sharing) {
			continue
		}
		if one := s.share(t); s.fits(one, other) {
			all = append(all, one)
		}
	}
	return all
}

// share selects an address that others hold. It does not count for the quota if the namespace has it already.
func (s *selection) share(t *allocation) pick {
	one := pick{pool: t.pool, family: t.family(), shared: t, cost: 1}
	if t.sharedIn(s.req.Key.Namespace, nil) {
		one.cost = 0
	}
	return one
}

// has reports whether the Service holds an address, even if it has to release it.
func (s *selection) has(t *allocation) bool { return slices.Contains(t.holders, s.holder) }
