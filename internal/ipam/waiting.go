package ipam

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"github.com/google/btree"
	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/internal/service"
)

// waiting contains the Services that lack an address. Serve retries them in rounds, in the order of Before. A round starts when
// an address is released or shared, or the configuration changes.
type waiting struct {
	all       map[types.NamespacedName]*waiter
	byTurn    *btree.BTreeG[*waiter]
	requested map[netip.Addr][]*waiter // by requested address: others get it last
	changed   bool                     // since the round started
	last      *waiter                  // the last one retried in this round; nil after the round
	full      map[class]bool           // classes that get nothing in this round
}

// waiter is a waiting Service.
type waiter struct {
	request *service.Request
	parts   []*service.Request
	asked   []netip.Addr // the requested addresses before resolve
	choices []*choice    // by part; nil if only a change of the configuration can help
	lost    bool         // it lost an address together with its pool
	stale   bool         // the reason why it waits may have changed, so the next round retries it in any case
	wanted  []netip.Addr // that it requests, or had before it was restored from a backup

	ordered *pool                // whose source is to supply an address for it, or nil
	joins   types.NamespacedName // the Service for whose order it waits, or the zero value
}

// setChoice sets the pools that may serve a part of the request. c may be nil.
func (w *waiter) setChoice(part int, c *choice) {
	if c == nil {
		return
	}
	if w.choices == nil {
		w.choices = make([]*choice, len(w.parts))
	}
	w.choices[part] = c
}

// again returns the request for another attempt.
func (w *waiter) again() service.Request {
	req := *w.request
	req.Addresses = w.asked
	return req
}

// class identifies Services that wait for any free address of the same pools. If one of them gets none, the others cannot get one
// either.
type class struct {
	choice    *choice
	namespace string
	lacks     [families]bool
	first     bool // it is the first part of the request
	all       bool // needs an address of each family
}

func newWaiting() waiting {
	return waiting{
		all:       map[types.NamespacedName]*waiter{},
		byTurn:    btree.NewG(degree, func(x, y *waiter) bool { return Before(x.request, y.request) < 0 }),
		requested: map[netip.Addr][]*waiter{},
		full:      map[class]bool{},
	}
}

// Before compares requests by the order in which they are served: those for specific addresses first, because no other address
// can replace these, then the oldest.
func Before(x, y *service.Request) int {
	return cmp.Or(cmp.Compare(min(len(y.Addresses), 1), min(len(x.Addresses), 1)), older(x.Created, x.Key, y.Created, y.Key))
}

// older compares by age, then by name, so that the order is the same at each start.
func older(x time.Time, xKey types.NamespacedName, y time.Time, yKey types.NamespacedName) int {
	return cmp.Or(x.Compare(y), compareKeys(xKey, yKey))
}

func compareKeys(x, y types.NamespacedName) int {
	return cmp.Or(cmp.Compare(x.Namespace, y.Namespace), cmp.Compare(x.Name, y.Name))
}

func (w *waiting) add(x *waiter) {
	w.all[x.request.Key] = x
	w.byTurn.ReplaceOrInsert(x)
	for _, addr := range x.wanted {
		w.requested[addr] = append(w.requested[addr], x)
	}
}

// retry starts a new round.
func (w *waiting) retry() { w.changed = true }

// retryAll starts a new round that retries all Services of a namespace, or of any if the name is empty, because the configuration
// has changed.
func (w *waiting) retryAll(namespace string) {
	for key, x := range w.all {
		x.stale = x.stale || namespace == "" || namespace == key.Namespace
	}
	w.retry()
}

// next returns the next Service of the round that may be served, or nil at its end.
func (w *waiting) next(mayServe func(*waiter) bool) (found *waiter) {
	if w.changed {
		w.changed, w.last = false, &waiter{request: &service.Request{Addresses: make([]netip.Addr, 1)}} // sorts before all others
		clear(w.full)
	}
	if w.last != nil {
		w.byTurn.AscendGreaterOrEqual(w.last, func(x *waiter) bool {
			if Before(x.request, w.last.request) > 0 && mayServe(x) {
				found = x
			}
			return found == nil
		})
	}
	w.last = found
	return found
}

// Waiting returns the number of waiting Services.
func (a *Allocator) Waiting() int { return len(a.waiting.all) }

// Cancel ends the wait of a Service. It keeps its addresses.
func (a *Allocator) Cancel(key types.NamespacedName) {
	if t := a.ports.tenants[key]; t != nil {
		t.last = nil
	}
	w := a.waiting.all[key]
	if w == nil {
		return
	}
	delete(a.waiting.all, key)
	a.waiting.byTurn.Delete(w)
	a.cancelOrder(w)
	for _, addr := range w.wanted {
		others := slices.DeleteFunc(a.waiting.requested[addr], func(x *waiter) bool { return x == w })
		if a.waiting.requested[addr] = others; len(others) == 0 {
			delete(a.waiting.requested, addr)
		}
	}
}

// Serve retries the next waiting Service that may get an address because of a change since its last attempt. It returns false
// if there is none. After each change, the caller repeats Serve until then.
func (a *Allocator) Serve() (types.NamespacedName, Result, bool) {
	w := a.waiting.next(a.mayServe)
	if w == nil {
		return types.NamespacedName{}, Result{}, false
	}
	return w.request.Key, a.Allocate(w.again()), true
}

// mayServe reports whether Allocate may have another result for a waiting Service than before.
func (a *Allocator) mayServe(w *waiter) bool {
	if w.stale {
		return true
	}
	for i, c := range w.choices {
		awaitsSource := i == 0 && (w.ordered != nil || w.joins.Name != "")
		if c != nil && !awaitsSource && a.mayFill(w, i) {
			return true
		}
	}
	return w.choices != nil && len(a.swappers(a.holders[w.request.Key], w.parts)) > 0
}

// mayFill reports whether a waiting Service can get an address for a part of its request.
func (a *Allocator) mayFill(w *waiter, part int) bool {
	s := a.selectFor(w, part)
	s.choice = w.choices[part]
	c := class{s.choice, s.req.Key.Namespace, s.lacks, part == 0, s.req.AllFamilies}
	isUsual := s.holder == nil && len(s.req.Addresses) == 0 && s.req.Sharing.Key == "" && !a.pools.particular
	if isUsual && a.waiting.full[c] {
		return false
	}
	s.findCredit()
	if s.gains(s.pick()) {
		return true
	}
	if isUsual {
		a.waiting.full[c] = true
	}
	return false
}

// lost reports whether a Service has lost the address of one of these slots together with its pool.
func (a *assignments) lost(key types.NamespacedName, lacking []slot) bool {
	return slices.ContainsFunc(lacking, func(s slot) bool { return a.memory.previous(lastKey{key, s}).withdrawn })
}

// restore returns withdrawn addresses to waiting Services before others can get them. As with Seat, it does not matter whether
// the pool serves new Services, or what the Service requests.
func (a *Allocator) restore() {
	a.waiting.byTurn.Ascend(func(w *waiter) bool {
		if !w.lost {
			return true
		}
		for _, name := range w.request.Families {
			for _, last := range a.memory.withdrawn(w.request.Key, familyOf(name)) {
				t := a.allocations[last.addr]
				if a.canSupplyAgain(last) && len(a.users.of[last.addr]) == 0 && (t == nil || t.admits(&w.request.Sharing)) {
					a.seat(w.request, service.Held{Addr: last.addr, Pool: last.pool, Origin: service.Virtual})
				}
			}
		}
		return true
	})
}
