// Package ipam decides which Service gets which addresses. It owns the allocated addresses and the Services that wait for one,
// and keeps these rules:
//
//   - Services get the same address only if they may share it. An address that is used elsewhere is not assigned: see Use.
//   - An address in use changes only if the Service's own request excludes it or its pool is gone. It is released only after
//     its replacement has been allocated.
//   - A released address is assigned to another Service only after all others.
//
// The package is pure: the same calls in the same order have the same results. It stores intervals of free addresses instead of
// single ones, so an IPv6 /64 is an ordinary pool, and the cost of a call is logarithmic in the number of addresses in use. An
// Allocator is not safe for concurrent use.
//
// An Allocator answers requests. Its parts are
//
//   - assignments: which Service holds which address
//   - poolIndex and choice: which pools may serve a Service
//   - stock and memory: the free addresses of a pool, and who had which address before
//   - namespaces, users and groups: quotas, addresses that are used elsewhere, and shared addresses
//   - selection: the best addresses for one request, or why there are none
//   - waiting: the Services that lack an address, in the order in which they are served
//   - orders: what Services wait for from the source of a pool, such as a DHCP server
package ipam

import (
	"net/netip"
	"slices"

	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/service"
)

// Lease is an address that a Service holds, and the pool that it counts for.
type Lease struct {
	Addr netip.Addr
	Pool string
}

// Result is the result of a request.
type Result struct {
	// Leases are the addresses that the Service holds now, in the order of the requested families.
	Leases []Lease
	// Unwanted are addresses that the Service still holds although they have been replaced or their family is no longer
	// requested. The caller releases them with ReleaseAddress when the Service no longer shows them. No other Service gets them
	// before.
	Unwanted []Lease
	// Refusal is the reason if the request is not fully met.
	Refusal *service.Refusal
}

// Unseated is an address that a Service cannot keep.
type Unseated struct {
	Held   service.Held
	Reason service.Reason
	// Holder is the Service that holds the address if Reason is AddressInUse.
	Holder types.NamespacedName
	// User is the name of the user of the address if Reason is AddressUsed.
	User string
}

// Allocator assigns addresses to Services. Create it with New.
type Allocator struct{ assignments }

// New returns an allocator without pools.
func New() *Allocator {
	a := &Allocator{assignments{
		namespaces: namespaces{}, groups: groups{}, waiting: newWaiting(), memory: memory{since: map[netip.Addr]uint64{}},
		users:   users{addresses: map[string][]netip.Addr{}, of: map[netip.Addr][]User{}},
		holders: map[types.NamespacedName]*holder{}, allocations: map[netip.Addr]*allocation{},
	}}
	a.SetPools(nil)
	return a
}

// SetPools replaces the pools, which must not overlap. A pool without addresses is not in force: it assigns none, but Services
// keep theirs. An allocated address counts for the pool that contains it now. If there is none, or if its Service requests the
// previous pool by name, it counts for the previous pool. If that no longer exists either, the address is withdrawn. SetPools
// returns the withdrawn addresses by Service. After it, Serve retries all waiting Services.
func (a *Allocator) SetPools(pools []config.Pool) map[types.NamespacedName][]Lease {
	a.waiting.retryAll("")
	withdrawn := a.setPools(pools)
	a.restore()
	return withdrawn
}

// SetNamespace sets the labels of a namespace. While the labels are unknown and a pool selects namespaces by labels, Services
// in the namespace get no addresses: treating unknown labels as absent could select the wrong pool.
func (a *Allocator) SetNamespace(name string, labels map[string]string) {
	a.setLabels(name, true, labels)
}

// DeleteNamespace removes a namespace. Its labels are unknown again.
func (a *Allocator) DeleteNamespace(name string) { a.setLabels(name, false, nil) }

func (a *Allocator) setLabels(name string, known bool, set labels.Set) {
	if !a.namespaces.setLabels(name, known, set) {
		return
	}
	clear(a.pools.known)
	if a.pools.labelled {
		a.waiting.retryAll(name)
	}
}

// Allocate allocates the addresses that a Service requests and does not hold yet. It replaces an address that the request
// excludes only if another one is available. If not all addresses are available, a request with AllFamilies gets none; any
// other gets the available ones. A Service that lacks an address waits: see Serve. Allocate ignores req.Held: see Seat.
//
// It prefers a requested address, then the Service's previous address, also from req.Restored. Then it uses the
// requested pool or else the pools that select the Service, followed by those for any Service, in the order of
// config.ComparePools. If possible, both families come from the same pool. A Service with a sharing key shares an
// address of its pool if it may. Otherwise it gets a free one (see stock), or orders one from the pool's source.
func (a *Allocator) Allocate(req service.Request) Result { return a.allocate(req, outcome{}) }

// allocate is Allocate. o is the outcome of the order that the Service has placed, if any.
func (a *Allocator) allocate(req service.Request, o outcome) Result {
	req.Held = nil // not needed while the request waits
	a.Cancel(req.Key)
	h := a.holders[req.Key]
	asked := req.Addresses
	req.Addresses = a.resolve(&req, h)
	if h != nil {
		a.updateRequest(h, &req)
	} else {
		a.memory.restore(req.Key, req.Restored)
	}
	s := selection{assignments: &a.assignments, req: &req, holder: h, lacks: h.lacks(&req), outcome: o}
	refusal := a.fill(&s)
	if refusal != nil && (req.Fault == nil || s.lost()) {
		w := &waiter{request: &req, asked: asked, choice: s.choice, lost: s.lost()}
		w.wanted = slices.Concat(req.Addresses, a.memory.restored(req.Key))
		a.waiting.add(w)
		if s.order.pool != nil {
			a.await(w, s.order)
		}
	}
	return result(&req, s.holder, refusal)
}

// fill allocates what the Service lacks, and returns a refusal if something remains.
func (a *Allocator) fill(s *selection) *service.Refusal {
	switch {
	case s.req.Fault != nil:
		return s.req.Fault
	case len(s.req.Families) == 0:
		return noFamily
	case s.lacks == [families]bool{}:
		return nil
	}
	picks, why := s.choose()
	if four := &picks[ipv4]; four.awaited() {
		switch {
		case four.pool.Name == s.outcome.supplied.Pool && four.joins.Name == "":
			four.addr = s.outcome.supplied.Addr
		case why[ipv6] != nil && s.req.AllFamilies: // it could not use the address
			*four = pick{}
		default:
			s.order, why[ipv4] = *four, waitingFor(four.pool)
			*four = pick{}
		}
	}
	refusal := join(s.req.Families, why)
	for f, one := range picks {
		if one.pool == nil || refusal != nil && s.req.AllFamilies {
			continue
		}
		if s.holder == nil {
			s.holder = a.newHolder(s.req)
		}
		a.startRelease(s.holder, family(f))
		a.take(s.holder, family(f), one)
		s.lacks[f] = false
	}
	if refusal != nil {
		a.swap(a.swappers(s.holder, s.req))
	}
	return refusal
}

// take assigns a selected address to a Service.
func (a *Allocator) take(h *holder, f family, one pick) {
	if one.shared == nil {
		if !one.addr.IsValid() {
			one.addr = one.pool.free[f].next(a.waiting.requested)
		}
		one.shared = a.newAllocation(one.addr, one.pool)
	}
	a.addHolder(one.shared, h)
}

func result(req *service.Request, h *holder, refusal *service.Refusal) Result {
	if h == nil {
		return Result{Refusal: refusal}
	}
	var all []*allocation
	for _, name := range req.Families {
		if t := h.leases[familyOf(name)]; t != nil && t.successor != h {
			all = append(all, t)
		}
	}
	return Result{leasesOf(all), leasesOf(h.leaving), refusal}
}

// Seat lets a Service keep the addresses that it holds according to req.Held, and returns those that it cannot keep. Call it
// for all Services before any gets a new address. An address counts for the pool that contains it now. If there is none, it
// counts for its previous pool while that exists.
//
// A Service keeps an address that Herald assigned (Held.Given) even if other holders may no longer share it. The later ones are
// returned too, and move when they can get another address. An address that another client assigned is kept only if a pool
// contains it and it is not used.
func (a *Allocator) Seat(req service.Request) []Unseated {
	var refused []Unseated
	for _, held := range req.Held {
		if u := a.seat(&req, held); u.Reason != "" {
			refused = append(refused, u)
		}
	}
	return refused
}

func (a *Allocator) seat(req *service.Request, held service.Held) Unseated {
	h, f := a.holders[req.Key], familyOfAddr(held.Addr)
	t := a.allocations[held.Addr]
	user := a.users.takenBy(held.Addr, req.Key, &req.Sharing)
	switch {
	case t != nil && h != nil && slices.Contains(t.holders, h):
		return Unseated{}
	case user != nil && (!held.Given || user.precedes(req.Created, req.Key)):
		return Unseated{Held: held, Reason: AddressUsed, User: user.Name}
	case t != nil && !held.Given && !t.admits(&req.Sharing):
		return Unseated{Held: held, Reason: AddressInUse, Holder: t.holders[0].key}
	}
	p := a.pools.home(held.Addr, held.Pool, req.Pool)
	second := h != nil && h.leases[f] != nil
	switch {
	case t == nil && (p == nil || !held.Given && a.pools.of(held.Addr) == nil):
		return Unseated{Held: held, Reason: PoolGone}
	case second && !(held.Given && (t != nil && t.outdated() || t == nil && a.pools.outdated(held.Addr, p))):
		return Unseated{Held: held, Reason: ExtraAddress}
	case t == nil:
		t = a.newAllocation(held.Addr, p)
	}
	if h == nil {
		h = a.newHolder(req)
	}
	if second {
		a.addOutdated(t, h)
		return Unseated{}
	}
	a.addHolder(t, h)
	if h.mustMove[f] = !t.keeps(h); h.mustMove[f] {
		return Unseated{Held: held, Reason: AddressInUse, Holder: t.holders[0].key}
	}
	return Unseated{}
}

// Release releases and returns all addresses of a Service. The Service no longer waits.
func (a *Allocator) Release(key types.NamespacedName) []Lease {
	a.Cancel(key)
	h := a.holders[key]
	all := h.allocations()
	freed := leasesOf(all)
	for _, t := range slices.Backward(all) { // the address that it wanted last becomes its previous one
		a.removeHolder(t, h)
	}
	return freed
}

// ReleaseAddress releases an address of a Service, and reports whether the Service held it.
func (a *Allocator) ReleaseAddress(key types.NamespacedName, addr netip.Addr) bool {
	h, t := a.holders[key], a.allocations[addr]
	if h == nil || t == nil || !slices.Contains(t.holders, h) {
		return false
	}
	a.removeHolder(t, h)
	return true
}

// Held returns the addresses of a Service: IPv4, IPv6, then those that it still has to release.
func (a *Allocator) Held(key types.NamespacedName) []Lease {
	return leasesOf(a.holders[key].allocations())
}

// Unwanted returns the addresses that a Service still has to release: see Result.
func (a *Allocator) Unwanted(key types.NamespacedName) []Lease {
	if h := a.holders[key]; h != nil {
		return leasesOf(h.leaving)
	}
	return nil
}

// Holders returns the holders of an address, oldest first.
func (a *Allocator) Holders(addr netip.Addr) (keys []types.NamespacedName) {
	if t := a.allocations[addr]; t != nil {
		for _, h := range t.holders {
			keys = append(keys, h.key)
		}
	}
	return keys
}

// Outdated returns those addresses of Unwanted that have an earlier prefix of the pool from which the Service has an address with the current one.
// Clients may use them as long as nodes have that prefix.
func (a *Allocator) Outdated(key types.NamespacedName) []Lease {
	h := a.holders[key]
	if h == nil || h.leases[ipv6] == nil {
		return nil
	}
	return leasesOf(slices.DeleteFunc(slices.Clone(h.leaving), func(t *allocation) bool { return !t.outdated() || t.pool != h.leases[ipv6].pool }))
}

// IsOutdated reports whether a Service still has an address with an earlier prefix of its pool, and none with the current one.
func (a *Allocator) IsOutdated(key types.NamespacedName) bool {
	h := a.holders[key]
	return h != nil && h.leases[ipv6] != nil && h.leases[ipv6].outdated()
}

// updateRequest applies a new request of a holder. The holder keeps its addresses, except those of families that it no longer
// requests, and those that an older Service of another Herald holds too. It takes back addresses that it was about to release
// if it wants them again.
func (a *Allocator) updateRequest(h *holder, req *service.Request) {
	before := h.pool
	changed := h.update(req)
	for _, t := range h.leases {
		if t != nil && h.pool != before {
			a.recount(t)
		}
	}
	for f, t := range h.leases {
		switch {
		case t == nil:
		case !slices.Contains(req.Families, familyNames[f]) || a.users.precede(h, t.addr):
			a.startRelease(h, family(f))
		case changed || h.mustMove[f]:
			h.mustMove[f] = !t.keeps(h)
		}
	}
	for _, t := range slices.Clone(h.leaving) {
		f := t.family()
		now := h.leases[f]
		if !slices.Contains(req.Families, familyNames[f]) || !t.keeps(h) || a.users.precede(h, t.addr) || now != nil && (now.meets(req, h) || !t.meets(req, h)) {
			continue
		}
		a.startRelease(h, f)
		h.leaving = slices.DeleteFunc(h.leaving, func(x *allocation) bool { return x == t })
		h.leases[f] = t
	}
	if changed {
		for _, t := range h.allocations() {
			a.groups.update(t)
			a.retryAt(t.addr)
		}
	}
}
