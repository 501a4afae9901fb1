package ipam

import (
	"net/netip"
	"slices"

	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/service"
)

// assignments records which Service holds which address. It keeps everything up to date that depends on this: the free addresses
// and counts of pools, the quotas of namespaces, the groups of shared addresses, and which waiting Services to retry.
type assignments struct {
	pools       *poolIndex
	namespaces  namespaces
	users       users
	groups      groups
	memory      memory
	waiting     waiting
	holders     map[types.NamespacedName]*holder
	allocations map[netip.Addr]*allocation
	ports       portTable
	nodes       Nodes
}

// allocation is what fills a slot: an address that Services hold, or a claim to ports.
type allocation struct {
	addr  netip.Addr
	pool  *pool // it counts for this pool
	owner *pool // the pool whose range contains it or whose source has supplied it, or nil; usually the same as pool
	// fromSource means that a source has supplied it, whatever kind its pool has now.
	fromSource bool
	// revoked means that the source has replaced it, so that its holders cannot take it back.
	revoked bool
	// onlyPorts means that it is the claim of one Service: see claims.go. Then addr is the unspecified address of its
	// family, as for a socket, and holders is empty.
	onlyPorts bool

	holders   []*holder // oldest first
	successor *holder   // gets the address when the Services that are releasing it have done so: see swap

	group *group // nil unless its holders have a sharing key
}

func (t *allocation) family() family { return familyOfAddr(t.addr) }

func (t *allocation) held() service.Held {
	return service.Held{Addr: t.addr, Pool: t.pool.Name, Origin: service.Virtual}
}

// addressesOf returns the addresses for some allocations of a Service, or nil if there are none.
func (a *assignments) addressesOf(key types.NamespacedName, some []*allocation) (all service.Addresses) {
	for _, t := range some {
		if !t.onlyPorts {
			all = append(all, t.held())
			continue
		}
		for _, h := range a.ports.tenants[key].listed {
			if t.gave(h) {
				all = append(all, h)
			}
		}
	}
	return all
}

// meets reports whether the address of a holder meets a part of its request. It does not if the Service may no longer
// share it, or if its pool is being renumbered.
func (t *allocation) meets(req *service.Request, h *holder) bool {
	if h.hasToMove(t) || t.successor == h || t.revoked {
		return false
	}
	if addr := req.Address(familyNames[t.family()]); addr.IsValid() {
		sameHost := config.IsHostPart(addr) && addr == config.HostPart(t.addr) // no pool has the host part: see resolve
		return !t.onlyPorts && (addr == t.addr || sameHost)
	}
	renumbered := t.pool.Renumber && t.owner != t.pool || t.outdated()
	return (req.Pool() == "" || req.Pool() == t.pool.Name) && !renumbered && t.pool.supply.suits(t, req)
}

// outdated reports whether the address has an earlier prefix of its pool. It does not count for quotas, because its Service also gets one
// with the current prefix, and may need both for days.
func (t *allocation) outdated() bool { return t.owner != t.pool && t.pool.IsOutdated(t.addr) }

// showsSlot reports whether the order of a Service's status shows which slot the allocation fills.
func (t *allocation) showsSlot() bool { return !t.onlyPorts }

// freesQuota reports whether the quota count of a holder's namespace drops when it releases the allocation.
func (t *allocation) freesQuota(h *holder) bool {
	return !t.onlyPorts && !t.outdated() && !t.sharedIn(h.key.Namespace, h)
}

// admits reports whether another Service may share the address with all holders, including those that are releasing it. It
// ignores users.
func (t *allocation) admits(s *service.Sharing) bool {
	return !slices.ContainsFunc(t.holders, func(h *holder) bool { return !h.shares(s) })
}

// samePods reports whether a Service has its pods on the same nodes as the holders. If not, it gets the address only on
// request.
func (t *allocation) samePods(s *service.Sharing) bool {
	return !slices.ContainsFunc(t.holders, func(h *holder) bool { return h.sharing != nil && !h.sharing.SamePods(s) })
}

// keeps reports whether a holder may keep sharing the address with the others. Holders that have to move are ignored: they stay
// only until they get another address.
func (t *allocation) keeps(h *holder) bool {
	return !slices.ContainsFunc(t.holders, func(x *holder) bool {
		return x != h && x.wants(t) && !x.hasToMove(t) && (h.sharing == nil || !x.shares(h.sharing))
	})
}

// sharedIn reports whether a Service of a namespace, other than except, holds the address.
func (t *allocation) sharedIn(namespace string, except *holder) bool {
	return slices.ContainsFunc(t.holders, func(x *holder) bool { return x != except && x.key.Namespace == namespace })
}

// count adds n addresses to the counts of the allocation's pools.
func (t *allocation) count(n int) {
	f := t.family()
	t.pool.assigned[f] += n
	if t.owner != nil {
		t.owner.taken[f] += n
	}
	if t.owner != t.pool {
		t.pool.outside[f] += n
	}
}

// holderFor returns the holder of a request, and adds it if it is new.
func (a *assignments) holderFor(req *service.Request) *holder {
	h := a.holders[req.Key]
	if h == nil {
		h = &holder{key: req.Key, created: req.Created}
		h.update(req)
		a.holders[h.key] = h
	}
	return h
}

// newAllocation removes an address from the free ones, and returns its allocation, which counts for p. The caller adds a holder.
func (a *assignments) newAllocation(addr netip.Addr, p *pool) *allocation {
	t := &allocation{addr: addr, pool: p, owner: a.pools.owner(addr, p)}
	t.fromSource = t.supplied()
	a.occupy(addr, a.pools.of(addr))
	a.allocations[addr] = t
	t.count(1)
	a.updatePool(p, t.family())
	a.checkNodes(addr)
	return t
}

// addHolder adds a holder of an address, which replaces the one that it has for this part of its request.
func (a *assignments) addHolder(t *allocation, h *holder, part int) {
	s := slot{t.family(), part}
	a.startRelease(h, h.at(s))
	if !t.sharedIn(h.key.Namespace, nil) {
		a.chargeTo(h.key.Namespace, t, 1)
	}
	t.holders = append(t.holders, h)
	h.put(s, t)
	a.memory.forget(lastKey{h.key, s})
	a.groups.update(t)
	a.markStale(t.addr)
	if t.group != nil {
		a.waiting.retry() // other Services may share it
	}
}

// removeHolder removes a holder of an address. An address without holders is free again.
func (a *assignments) removeHolder(t *allocation, h *holder) {
	t.holders = slices.DeleteFunc(t.holders, func(x *holder) bool { return x == h })
	a.forgetAddress(t, h, false)
	a.groups.update(t)
	if len(t.holders) == 0 {
		delete(a.allocations, t.addr)
		t.count(-1)
		a.freeAddress(t.addr, a.pools.of(t.addr))
		a.updatePool(t.pool, t.family())
		a.checkNodes(t.addr)
	}
	if t.successor == h || !slices.ContainsFunc(t.holders, func(x *holder) bool { return !x.wants(t) }) {
		t.successor = nil
	}
	if !t.sharedIn(h.key.Namespace, nil) {
		a.chargeTo(h.key.Namespace, t, -1)
	}
	a.retryAt(t.addr)
}

// forgetAddress removes an address from its holder, and remembers it as the previous one. See lastAddress for withdrawn.
func (a *assignments) forgetAddress(t *allocation, h *holder, withdrawn bool) {
	last := lastAddress{addr: t.addr, pool: t.pool.Name, withdrawn: withdrawn, fromSource: t.fromSource}
	if s, wanted := h.slotOf(t); wanted {
		a.memory.remember(lastKey{h.key, s}, last)
		h.put(s, nil)
	} else if h.leaving = without(h.leaving, t); len(h.wanted(s.family)) == 0 {
		a.memory.remember(lastKey{h.key, slot{family: s.family}}, last)
	}
	if len(h.allocations()) == 0 {
		delete(a.holders, h.key)
	}
}

// startRelease marks an address of a Service as unwanted. t may be nil.
func (a *assignments) startRelease(h *holder, t *allocation) {
	if t == nil {
		return
	}
	s, _ := h.slotOf(t)
	h.put(s, nil)
	if t.onlyPorts { // its addresses are released one by one
		tenant := a.ports.tenants[h.key]
		a.retryPorts(tenant.req.Ports, tenant)
		return
	}
	h.leaving = append(h.leaving, t)
	if t.successor == h {
		t.successor = nil
	}
	a.retryAt(t.addr)
}

// retryAt starts a new round of waiting Services after a change of an address.
func (a *assignments) retryAt(addr netip.Addr) {
	a.markStale(addr)
	a.waiting.retry()
}

// markStale lets the next round retry the Services that request or hold an address.
func (a *assignments) markStale(addr netip.Addr) {
	for _, w := range a.waiting.requested[addr] {
		w.stale = w.stale || w.choices != nil
	}
	if t := a.allocations[addr]; t != nil {
		for _, h := range t.holders {
			if w := a.waiting.all[h.key]; w != nil {
				w.stale = true // it may keep the address if others leave
			}
		}
	}
}

// home returns the pool that an allocation counts for, or nil if its pool is gone.
func (a *assignments) home(t *allocation) *pool {
	requested := slices.ContainsFunc(t.holders, func(h *holder) bool {
		return h.wants(t) && slices.Contains(h.pools, t.pool.Name)
	})
	return a.pools.home(t.addr, t.pool.Name, requested)
}

// recount updates the pool that an address counts for, after its Service has changed its requested pool.
func (a *assignments) recount(t *allocation) {
	if p := a.home(t); p != nil && p != t.pool {
		a.charge(t, -1)
		t.count(-1)
		t.pool = p
		t.count(1)
		a.charge(t, 1)
		a.retryAt(t.addr) // another holder may wait for this pool, and the quota of the former one has room again
	}
}

// charge adds n to the quota count of each namespace that has a holder of this address.
func (a *assignments) charge(t *allocation, n int) {
	seen := map[string]bool{}
	for _, h := range t.holders {
		if !seen[h.key.Namespace] {
			seen[h.key.Namespace] = true
			a.chargeTo(h.key.Namespace, t, n)
		}
	}
}

// chargeTo adds n to the quota count of one namespace.
func (a *assignments) chargeTo(namespace string, t *allocation, n int) {
	if !t.outdated() {
		a.namespaces.charge(t.pool, namespace, n)
	}
}

// setPools replaces the pools, and returns the withdrawn addresses: see Allocator.SetPools.
func (a *assignments) setPools(pools []config.Pool) map[types.NamespacedName]service.Addresses {
	a.pools = newPoolIndex(pools)
	a.namespaces.resetQuotas()
	for _, w := range a.waiting.all {
		w.ordered, w.joins = nil, types.NamespacedName{} // it orders again when it is retried
	}
	withdrawn := map[types.NamespacedName]service.Addresses{}
	var evicted []*allocation
	for addr, t := range a.allocations {
		p := a.home(t)
		if p == nil {
			evicted = append(evicted, t)
			continue
		}
		t.pool, t.owner = p, a.pools.owner(addr, p)
		t.count(1)
		if t.owner != nil {
			t.owner.free[t.family()].fresh.remove(addr)
		}
		a.charge(t, 1)
	}
	slices.SortFunc(evicted, compareAllocations) // they are remembered in this order
	for _, t := range evicted {
		delete(a.allocations, t.addr)
		for _, h := range t.holders {
			withdrawn[h.key] = append(withdrawn[h.key], t.held())
			a.forgetAddress(t, h, true)
		}
		t.holders, t.successor = nil, nil
		a.groups.update(t)
		a.freeAddress(t.addr, nil)
	}
	for addr, since := range a.memory.since {
		if owner := a.pools.of(addr); owner != nil {
			free := owner.free[familyOfAddr(addr)]
			free.fresh.remove(addr)
			free.returned.ReplaceOrInsert(returned{since, addr})
		}
	}
	for addr := range a.users.of {
		if owner := a.pools.of(addr); owner != nil && a.allocations[addr] == nil {
			owner.free[familyOfAddr(addr)].fresh.remove(addr)
			owner.reserved[familyOfAddr(addr)]++
		}
	}
	for _, p := range a.pools.all {
		a.updatePool(p, ipv4)
		a.updatePool(p, ipv6)
	}
	a.moveClaims(withdrawn)
	return withdrawn
}
