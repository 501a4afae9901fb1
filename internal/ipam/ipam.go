// Package ipam decides which Service gets which addresses. It owns the allocated addresses and the Services that wait for one,
// and keeps these rules:
//
//   - Services get the same address only if they may share it. An address that is used elsewhere is not assigned: see Use.
//     On the addresses of nodes, these rules hold for each pair of address and port.
//   - A Service skips the pools that cannot serve it, whatever their kind.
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
//   - holder: the addresses of one Service, each in the slot for a part of its request
//   - poolIndex and choice: which pools may serve a Service
//   - supply: what differs between the kinds of pool
//   - stock and memory: the free addresses of a pool, and who had which address before
//   - namespaces, users and groups: quotas, addresses that are used elsewhere, and shared addresses
//   - selection: the best addresses for one part of a request, or why there are none
//   - waiting: the Services that lack an address, in the order in which they are served
//   - orders: what Services wait for from the source of a pool, such as a DHCP server
//   - claims and portTable: the ports that Services have on the addresses of nodes
package ipam

import (
	"net/netip"
	"slices"

	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/service"
)

// Result is the result of a request.
type Result struct {
	// Addresses are the addresses that the Service holds now, in the order of the requested families.
	Addresses service.Addresses
	// Unwanted are addresses that the Service still holds although they have been replaced or their family is no longer
	// requested. The caller releases them with ReleaseAddress when the Service no longer shows them. No other Service gets them
	// before.
	Unwanted service.Addresses
	// Refusal is the reason if the request is not fully met.
	Refusal *service.Refusal
	// Impaired means that Refusal is about addresses that the Service has, and not only about some that it lacks.
	Impaired bool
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
		holders: map[types.NamespacedName]*holder{}, allocations: map[netip.Addr]*allocation{}, ports: newPortTable(),
	}}
	a.SetPools(nil)
	return a
}

// SetPools replaces the pools, which must not overlap. A pool without addresses is not in force: it assigns none, but Services
// keep theirs. An allocated address counts for the pool that contains it now. If there is none, or if its Service requests the
// previous pool by name, it counts for the previous pool. If that no longer exists either, the address is withdrawn. SetPools
// returns the withdrawn addresses by Service. After it, Serve retries all waiting Services.
func (a *Allocator) SetPools(pools []config.Pool) map[types.NamespacedName]service.Addresses {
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
// All this holds for each of the request's Parts on its own. If the Service has more addresses of a family than it
// requests, it releases the surplus only when it has all requested ones.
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
	parts := req.Parts()
	a.updateTenant(&req)
	if h != nil {
		a.updateRequest(h, &req, parts)
	} else {
		a.memory.restore(req.Key, req.Restored)
	}
	a.dropEmptyClaims(req.Key)
	w := waiter{request: &req, parts: parts, asked: asked}
	refusal, order := req.Fault, pick{}
	if req.Fault == nil {
		refusal, order = a.fillParts(&w, o)
	}
	impairment := a.expandClaims(&w)
	refusal = join(impairment, refusal)
	h = a.holders[req.Key]
	if w.lost = a.lost(req.Key, h.lacking(parts)); refusal != nil && (req.Fault == nil || w.lost) {
		w.wanted = slices.Concat(req.Addresses, a.memory.restored(req.Key, len(parts)))
		waiting := new(w)
		a.waiting.add(waiting)
		if order.pool != nil {
			a.await(waiting, order)
		}
	}
	return Result{a.inOrder(&req, h), a.Unwanted(req.Key), refusal, impairment != nil}
}

// fillParts allocates what a Service lacks. If something remains, it returns a refusal and what to order from a source,
// and stores the pools that can help in w.
func (a *Allocator) fillParts(w *waiter, o outcome) (refusal *service.Refusal, order pick) {
	if len(w.request.Families) == 0 {
		return noFamily, order
	}
	var refusals []*service.Refusal
	for i := range w.parts {
		s := a.selectFor(w, i)
		if i == 0 { // only the first part can order an address: see sourceSupply.refuses
			s.outcome = o
		}
		if why := a.fill(&s); why != nil {
			refusals = append(refusals, why)
			w.setChoice(i, s.choice)
		}
		if i == 0 {
			order = s.order
		}
	}
	h := a.holders[w.request.Key]
	if len(refusals) > 0 {
		a.swap(a.swappers(h, w.parts))
	}
	a.releaseSurplus(h, w.parts)
	return join(refusals...), order
}

// fill allocates what a part of a request lacks, and returns a refusal if something remains.
func (a *Allocator) fill(s *selection) *service.Refusal {
	if s.lacks == [families]bool{} {
		return nil
	}
	picks, why := s.choose()
	for _, f := range []family{ipv6, ipv4} { // an order comes last
		inVain := s.req.AllFamilies && why[1-f] != nil
		if picks[f].pool == nil || inVain {
			continue
		}
		if picks[f], why[f] = picks[f].pool.supply.prepare(s.demand, picks[f]); why[f] != nil {
			s.order, picks[f] = picks[f], pick{}
		}
	}
	primary := familyOf(s.req.Families[0])
	refusal := join(why[primary], why[1-primary])
	for _, one := range picks {
		if one.pool == nil || refusal != nil && s.req.AllFamilies {
			continue
		}
		s.holder = a.holderFor(s.whole)
		one.pool.supply.take(s.demand, one)
	}
	return refusal
}

// inOrder returns Result.Addresses. h may be nil.
func (a *Allocator) inOrder(req *service.Request, h *holder) service.Addresses {
	var all []*allocation
	for _, name := range req.Families {
		all = append(all, h.wanted(familyOf(name))...)
	}
	all = slices.DeleteFunc(all, func(t *allocation) bool { return t.successor == h })
	return a.addressesOf(req.Key, all)
}

// Seat lets a Service keep the addresses that it holds according to req.Held, and returns those that it cannot keep. Call it
// for all Services before any gets a new address. An address counts for the pool that contains it now. If there is none, it
// counts for its previous pool while that exists.
//
// A Service keeps an address that Herald assigned even if other holders may no longer share it. The later ones are
// returned too, and move when they can get another address. An address that another client assigned is kept only if a pool
// contains it, it is not used, and the request has room for it. On the address of a node, the later Service with a port
// loses the address.
func (a *Allocator) Seat(req service.Request) []Unseated {
	a.updateTenant(&req)
	var refused []Unseated
	for _, held := range req.Held {
		if u := a.seat(&req, held); u.Reason != "" {
			refused = append(refused, u)
		}
	}
	return refused
}

func (a *Allocator) seat(req *service.Request, held service.Held) Unseated {
	if a.isOfNode(req.Key, held) {
		return a.seatOnNode(req, held)
	}
	h, f := a.holders[req.Key], familyOfAddr(held.Addr)
	t := a.allocations[held.Addr]
	user := a.users.takenBy(held.Addr, req.Key, &req.Sharing)
	switch {
	case t != nil && h != nil && slices.Contains(t.holders, h):
		return Unseated{}
	case user != nil && (held.Origin == service.Foreign || user.precedes(req.Created, req.Key)):
		return Unseated{Held: held, Reason: AddressUsed, User: user.Name}
	case t != nil && held.Origin == service.Foreign && !t.admits(&req.Sharing):
		return Unseated{Held: held, Reason: AddressInUse, Holder: t.holders[0].key}
	}
	p := a.pools.home(held.Addr, held.Pool, slices.Contains(req.Pools, held.Pool))
	has := len(h.wanted(f))
	switch {
	case t == nil && (p == nil || held.Origin == service.Foreign && a.pools.of(held.Addr) == nil):
		return Unseated{Held: held, Reason: PoolGone}
	case has >= service.MaxAddresses || held.Origin == service.Foreign && has >= max(1, len(slotsOf(req.Parts(), f))):
		return Unseated{Held: held, Reason: ExtraAddress}
	case t == nil:
		t = a.newAllocation(held.Addr, p)
	}
	h = a.holderFor(req)
	a.addHolder(t, h, h.emptySlot(f).part)
	switch {
	case has > 0 && t.outdated(): // the Service has got its replacement before: see Outdated
		a.startRelease(h, t)
	case !t.keeps(h):
		h.setMustMove(t, true)
		return Unseated{Held: held, Reason: AddressInUse, Holder: t.holders[0].key}
	}
	return Unseated{}
}

// Release releases and returns all addresses of a Service. The Service no longer waits.
func (a *Allocator) Release(key types.NamespacedName) service.Addresses {
	a.Cancel(key)
	freed := a.Held(key)
	for _, h := range slices.Backward(freed) { // the address that it wanted last becomes its previous one
		a.ReleaseAddress(key, h.Addr)
	}
	return freed
}

// ReleaseAddress releases an address of a Service, and reports whether the Service held it.
func (a *Allocator) ReleaseAddress(key types.NamespacedName, addr netip.Addr) bool {
	if tenant := a.ports.tenants[key]; tenant.has(addr) {
		a.releasePorts(tenant, addr)
		return true
	}
	h, t := a.holders[key], a.allocations[addr]
	if h == nil || t == nil || !slices.Contains(t.holders, h) {
		return false
	}
	a.removeHolder(t, h)
	return true
}

// Held returns the addresses of a Service: IPv4, IPv6, then those that it still has to release.
func (a *Allocator) Held(key types.NamespacedName) service.Addresses {
	all := a.addressesOf(key, a.holders[key].allocations())
	if t := a.ports.tenants[key]; t != nil {
		known := func(h service.Held) bool { return slices.Contains(all, h) }
		all = append(all, slices.DeleteFunc(slices.Concat(t.listed, t.leaving), known)...)
	}
	return all
}

// Unwanted returns the addresses that a Service still has to release: see Result.
func (a *Allocator) Unwanted(key types.NamespacedName) (all service.Addresses) {
	if h := a.holders[key]; h != nil {
		all = a.addressesOf(key, h.leaving)
	}
	if t := a.ports.tenants[key]; t != nil {
		all = append(all, t.leaving...)
	}
	return all
}

// Holders returns the holders of an address, oldest first.
func (a *Allocator) Holders(addr netip.Addr) []types.NamespacedName {
	if t := a.allocations[addr]; t != nil {
		return keysOf(t.holders)
	}
	return nil
}

// Outdated returns those addresses of Unwanted that have an earlier prefix of the pool from which the Service has an address with the current one.
// Clients may use them as long as nodes have that prefix.
func (a *Allocator) Outdated(key types.NamespacedName) service.Addresses {
	h := a.holders[key]
	if h == nil {
		return nil
	}
	return a.addressesOf(key, slices.DeleteFunc(slices.Clone(h.leaving), func(t *allocation) bool {
		return !t.outdated() || !slices.ContainsFunc(h.wanted(ipv6), func(now *allocation) bool { return now.pool == t.pool })
	}))
}

// IsOutdated reports whether a Service still has an address with an earlier prefix of its pool, and no replacement.
func (a *Allocator) IsOutdated(key types.NamespacedName) bool {
	return slices.ContainsFunc(a.holders[key].wanted(ipv6), (*allocation).outdated)
}
