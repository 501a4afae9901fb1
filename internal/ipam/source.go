package ipam

import (
	"fmt"
	"net/netip"
	"slices"

	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/internal/service"
)

// This file contains the pools that have a source, such as a DHCP server, instead of a list of addresses. If such a pool
// is selected for a Service, the Service places an order and waits. The order counts for the pool's limit and for the
// quota as an address does. The caller reads Orders, asks the source, and passes its answer to Supply. Meanwhile the
// Service keeps the addresses that it has. If the source fails, the caller calls Bypass.

// sourceSupply is the supply of such a pool.
type sourceSupply struct{ listSupply }

func newSourceSupply(x *poolIndex, p *pool) supply {
	p.source, p.limit = p.Source()
	p.inForce, x.sourced = true, true
	p.total[ipv4].SetInt64(int64(p.limit))
	return sourceSupply{listSupply{p}}
}

// room returns how many more orders the pool accepts.
func (p sourceSupply) room() int { return max(0, p.limit-p.taken[ipv4]-p.orders) }

func (p sourceSupply) hasRoom(f family) bool { return f == ipv4 && p.room() > 0 }

func (p sourceSupply) refuses(d demand, f family) *service.Refusal {
	switch {
	case d.part > 0 && len(d.req.Addresses) == 0 && d.lacks[ipv4]:
		return refuse(PoolNotAllowed, "requested IPAddressPool %s gets its addresses from %s, and a Service can have "+
			"only one such address: name this pool first, and once", p.Name, p.source)
	case d.outcome.failed && f == ipv4:
		return refuse(PoolExhausted, "%s has supplied no address", p.source)
	}
	return nil
}

// prepare takes the address that the source has supplied, or lets the Service order one.
func (p sourceSupply) prepare(d demand, one pick) (pick, *service.Refusal) {
	switch {
	case one.shared != nil || one.addr.IsValid():
	case p.Name == d.outcome.supplied.Pool && one.joins.Name == "":
		one.addr = d.outcome.supplied.Addr
	default:
		const format = "waiting for an IPv4 address of pool %s, which gets its addresses from %s"
		return one, refuse(service.Reason(waitingFor+p.source), format, p.Name, p.source)
	}
	return one, nil
}

func (p sourceSupply) offer(f family) string {
	return fmt.Sprintf("can get an %s address from %s", familyNames[f], p.source)
}

func (p sourceSupply) count(_ *assignments, n *Count) {
	if familyOf(n.Family) == ipv4 {
		n.Available.SetInt64(int64(p.room()))
		n.Source = p.source
	}
}

// Order is a request for one IPv4 address from the source of a pool.
type Order struct {
	Pool string
	// Services are the one that placed the order, and then those that will share its address.
	Services []types.NamespacedName
}

// outcome is the result of an order. It is the zero value if the Service has no order, or still waits.
type outcome struct {
	supplied service.Held
	failed   bool
}

// Orders returns the open orders, in the order in which their Services are served.
func (a *Allocator) Orders() (all []Order) {
	if !a.pools.sourced {
		return nil
	}
	joined := map[types.NamespacedName][]types.NamespacedName{}
	a.waiting.byTurn.Ascend(func(w *waiter) bool {
		if w.ordered != nil {
			all = append(all, Order{w.ordered.Name, []types.NamespacedName{w.request.Key}})
		}
		joined[w.joins] = append(joined[w.joins], w.request.Key)
		return true
	})
	for i, o := range all {
		all[i].Services = append(o.Services, joined[o.Services[0]]...)
	}
	return all
}

// Supplied returns the addresses from sources that Services want to keep, in ascending order.
func (a *Allocator) Supplied() (all []service.Held) {
	if !a.pools.sourced {
		return nil
	}
	for _, t := range a.allocations {
		if t.supplied() && len(t.keepers()) > 0 {
			all = append(all, t.held())
		}
	}
	slices.SortFunc(all, func(x, y service.Held) int { return x.Addr.Compare(y.Addr) })
	return all
}

// Confirm records that the source of a pool has supplied an address, even if the pool no longer has that source. It
// returns the Services that hold the address and want to keep it.
func (a *Allocator) Confirm(addr netip.Addr, pool string) []types.NamespacedName {
	t := a.allocations[addr]
	if t == nil || t.pool.Name != pool {
		return nil
	}
	t.fromSource = true
	return keysOf(t.keepers())
}

// canSupplyAgain is false for a withdrawn address from a source, if its pool has returned with another kind.
func (a *assignments) canSupplyAgain(last lastAddress) bool {
	p := a.pools.home(last.addr, last.pool, false)
	return !last.fromSource || p != nil && a.pools.owner(last.addr, p) != nil
}

// Obstacle returns why an address from a source cannot be assigned, as a clause, or an empty text.
func (a *Allocator) Obstacle(addr netip.Addr) string {
	switch {
	case !addr.Is4() || !addr.IsGlobalUnicast():
		return "Services cannot use it"
	case len(a.users.of[addr]) > 0:
		return "it is used by " + a.users.of[addr][0].Name
	case a.allocations[addr] != nil:
		return "it is held by Service " + a.allocations[addr].holders[0].key.String()
	case a.pools.of(addr) != nil:
		return "it belongs to pool " + a.pools.of(addr).Name
	}
	return ""
}

// Supply fills the order that a Service has placed. It returns false if the Service has no order, or if the address
// has an Obstacle.
func (a *Allocator) Supply(key types.NamespacedName, addr netip.Addr) (Result, bool) {
	w := a.waiting.all[key]
	if w == nil || w.ordered == nil || a.Obstacle(addr) != "" {
		return Result{}, false
	}
	return a.allocate(w.again(), outcome{supplied: service.Held{Addr: addr, Pool: w.ordered.Name}}), true
}

// Bypass replaces the order of a Service by the address that it would get if no pool had a source. It returns false,
// and the order stays, if the Service would get none.
func (a *Allocator) Bypass(key types.NamespacedName) (Result, bool) {
	w := a.waiting.all[key]
	if w == nil || w.ordered == nil {
		return Result{}, false
	}
	failed := outcome{failed: true}
	s := a.selectFor(w, 0)
	s.outcome = failed
	if picks, _ := s.choose(); picks[ipv4].pool == nil || !s.gains(picks) {
		return Result{}, false
	}
	return a.allocate(w.again(), failed), true
}

// Replace moves the holders of an address from a source to the one that the source has granted instead, and returns
// them. The caller must call Allocate for them. Nothing moves if the new address has an Obstacle.
func (a *Allocator) Replace(old, now netip.Addr) (moved []types.NamespacedName) {
	t := a.allocations[old]
	if t == nil || !t.fromSource || len(t.keepers()) == 0 || a.Obstacle(now) != "" {
		return nil
	}
	t.revoked = true
	next := a.newAllocation(now, t.pool)
	next.fromSource = true
	for _, h := range t.keepers() {
		s, _ := h.slotOf(t)
		a.addHolder(next, h, s.part)
		moved = append(moved, h.key)
	}
	return moved
}

// supplied reports whether the address is from the source of its pool.
func (t *allocation) supplied() bool { return t.owner == t.pool && t.pool.source != "" }

// keepers returns the holders that are not releasing the address.
func (t *allocation) keepers() []*holder {
	return slices.DeleteFunc(slices.Clone(t.holders), func(h *holder) bool { return !h.wants(t) })
}

// ownerOf returns the pool that contains an address, or whose source has supplied it, or else nil.
func (a *assignments) ownerOf(addr netip.Addr) *pool {
	if t := a.allocations[addr]; t != nil && !t.revoked {
		return t.owner
	}
	return a.pools.of(addr)
}

// sharedOrder selects an order whose address the Service will share, or only one of within unless that is nil.
func (s *selection) sharedOrder(f family, within *pool) (found pick) {
	if f != ipv4 || !s.pools.sourced || s.req.Sharing.Key == "" {
		return found
	}
	s.waiting.byTurn.Ascend(func(w *waiter) bool {
		suits := w.ordered != nil && s.choice.has(w.ordered) && (within == nil || within == w.ordered) &&
			w.ordered.supply.refuses(s.demand, f) == nil
		if theirs := &w.request.Sharing; suits && theirs.With(&s.req.Sharing) && theirs.SamePods(&s.req.Sharing) {
			found = pick{pool: w.ordered, joins: w.request.Key}
		}
		return found.pool == nil
	})
	return found
}

// await lets a waiting Service place an order for the selected address, or wait for that of another Service.
func (a *assignments) await(w *waiter, one pick) {
	if w.joins = one.joins; w.joins.Name != "" {
		return
	}
	w.ordered = one.pool
	a.countOrder(w, 1)
	if w.request.Sharing.Key != "" {
		a.waiting.retry() // other Services may share it
	}
}

// cancelOrder cancels the order that a waiting Service has placed, if any.
func (a *assignments) cancelOrder(w *waiter) {
	if w.ordered == nil {
		return
	}
	a.countOrder(w, -1)
	w.ordered = nil
	for _, other := range a.waiting.all {
		other.stale = other.stale || other.joins == w.request.Key
	}
	a.waiting.retry()
}

func (a *assignments) countOrder(w *waiter, n int) {
	w.ordered.orders += n
	a.namespaces.charge(w.ordered, w.request.Key.Namespace, n)
	a.updatePool(w.ordered, ipv4)
}
