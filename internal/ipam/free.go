package ipam

import (
	"cmp"
	"iter"
	"net/netip"

	"github.com/google/btree"
	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/internal/service"
)

// stock contains the free addresses of a pool in one family. New addresses are assigned first, then released ones, in the order
// of their release: clients, DNS and caches may still send traffic for the previous Service to an address that was released
// recently.
type stock struct {
	fresh    *intervals
	returned *btree.BTreeG[returned]
}

// returned is a released address.
type returned struct {
	at   uint64 // memory.count at its release
	addr netip.Addr
}

func newStock(avoid bool) *stock {
	return &stock{
		fresh:    newIntervals(avoid),
		returned: btree.NewG(degree, func(x, y returned) bool { return cmp.Compare(x.at, y.at) < 0 }),
	}
}

func (s *stock) empty() bool { return s.fresh.empty() && s.returned.Len() == 0 }

// maxSkipped is how many free addresses may be skipped because waiting Services request them.
const maxSkipped = 64

// next returns the next address to assign. If possible, it is none that a waiting Service requests.
func (s *stock) next(requested map[netip.Addr][]*waiter) (first netip.Addr) {
	seen := 0
	for addr := range s.inOrder() {
		if seen++; len(requested[addr]) == 0 {
			return addr
		}
		if !first.IsValid() {
			first = addr
		}
		if seen > maxSkipped {
			break
		}
	}
	return first
}

// inOrder returns the free addresses in the order in which they are assigned.
func (s *stock) inOrder() iter.Seq[netip.Addr] {
	return func(yield func(netip.Addr) bool) {
		more := true
		s.fresh.ascend(func(addr netip.Addr) bool {
			more = yield(addr)
			return more
		})
		if more {
			s.returned.Ascend(func(r returned) bool { return yield(r.addr) })
		}
	}
}

// memory contains when addresses were released, and who held them last. It survives changes of the pools: if the configuration
// is deleted by mistake and restored, Services get the same addresses again.
type memory struct {
	count uint64
	since map[netip.Addr]uint64 // count at the release, for addresses of any pool or none
	// The previous address of each Service. The older map is dropped when the younger one is full.
	last, older map[lastKey]lastAddress
}

// remembered is the number of released addresses, and the minimum number of previous addresses, that are stored. They need
// about 10 MiB.
const remembered = 1 << 15

// lastKey is a Service and one of its slots.
type lastKey struct {
	types.NamespacedName
	slot
}

// lastAddress is the previous address of a Service.
type lastAddress struct {
	addr netip.Addr
	pool string // that it counted for
	// withdrawn means that the Service lost the address together with its pool. It gets the address back as soon as a pool
	// contains it.
	withdrawn bool
	// fromSource is that of its allocation.
	fromSource bool
	// restored means that the Service had the address before it was restored from a backup. Anybody can claim that.
	restored bool
}

// previous returns the previous address of a Service, or the zero value.
func (m *memory) previous(k lastKey) lastAddress {
	if last, ok := m.last[k]; ok {
		return last
	}
	return m.older[k]
}

func (m *memory) remember(k lastKey, last lastAddress) {
	if m.last == nil || len(m.last) >= remembered {
		m.last, m.older = map[lastKey]lastAddress{}, m.last
	}
	m.last[k] = last
}

// restore remembers the addresses that a Service had before it was restored from a backup.
func (m *memory) restore(key types.NamespacedName, all []service.Held) {
	var seen [families]int
	for _, h := range all[:min(len(all), int(families)*service.MaxAddresses)] {
		f := familyOfAddr(h.Addr)
		m.remember(lastKey{key, slot{f, seen[f]}}, lastAddress{addr: h.Addr, pool: h.Pool, restored: true})
		seen[f]++
	}
}

// restored returns those of them that the Service has not got back yet for a request with so many parts.
func (m *memory) restored(key types.NamespacedName, parts int) (addrs []netip.Addr) {
	for f := range families {
		for i := range parts {
			if last := m.previous(lastKey{key, slot{f, i}}); last.restored {
				addrs = append(addrs, last.addr)
			}
		}
	}
	return addrs
}

// withdrawn returns the addresses of a family that a Service has lost together with their pools.
func (m *memory) withdrawn(key types.NamespacedName, f family) (all []lastAddress) {
	for i := range service.MaxAddresses {
		if last := m.previous(lastKey{key, slot{f, i}}); last.withdrawn {
			all = append(all, last)
		}
	}
	return all
}

func (m *memory) forget(k lastKey) {
	delete(m.last, k)
	delete(m.older, k)
}

// freeAddress makes an address free. It can be assigned again if a pool contains it. owner is that pool, or nil.
func (a *assignments) freeAddress(addr netip.Addr, owner *pool) {
	f := familyOfAddr(addr)
	if len(a.users.of[addr]) > 0 {
		if owner != nil {
			owner.reserved[f]++
		}
		return
	}
	if len(a.memory.since) >= remembered {
		if owner == nil {
			return
		}
		if oldest, ok := owner.free[f].returned.DeleteMin(); ok {
			delete(a.memory.since, oldest.addr)
			owner.free[f].fresh.add(oldest.addr)
		}
	}
	a.memory.count++
	a.memory.since[addr] = a.memory.count
	if owner != nil {
		owner.free[f].returned.ReplaceOrInsert(returned{a.memory.count, addr})
		a.updatePool(owner, f)
	}
}

// occupy removes an address from the free ones.
func (a *assignments) occupy(addr netip.Addr, owner *pool) {
	f := familyOfAddr(addr)
	since, was := a.memory.since[addr]
	delete(a.memory.since, addr)
	switch {
	case owner == nil:
		return
	case len(a.users.of[addr]) > 0:
		owner.reserved[f]--
	case was:
		owner.free[f].returned.Delete(returned{at: since})
	default:
		owner.free[f].fresh.remove(addr)
	}
	a.updatePool(owner, f)
}

// updatePool updates whether a pool has an address for a new Service. If it now has one, waiting Services are retried.
func (a *assignments) updatePool(p *pool, f family) {
	if a.pools.update(p, f) {
		a.waiting.retry()
	}
}
