package steering

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/text"
)

// The bytes that the steering container needs at its peak. docs/operations.md has the measurements.
const (
	BaseMemory       = 32 << 20
	MemoryPerAddress = 2 << 10
	MemoryPerSearch  = 8 << 10
	MemoryPerBucket  = 600
)

// leastRoom is the number of buckets that any container gets. A small cluster needs less than BaseMemory, and may have a limit to match.
const leastRoom = 16 * Buckets

// Budget keeps the buckets of a Table within the memory of the steering container. Any tenant can add buckets, and a container that
// runs out of memory would end steering and egress for all.
//
// While all buckets fit, nothing is refused. Otherwise, each namespace gets the same share, and what one does not need goes to the
// others. The entry node serves the addresses beyond that.
type Budget struct {
	Memory int64 // that the container may use, in bytes

	written buckets               // since the last Divide, also those that no address uses any more
	most    int                   // of these
	refused map[netip.Addr]string // with their namespaces
}

// Divide decides which addresses of a Table get buckets. The kernel must then get the whole Table.
func (b *Budget) Divide(t Table) {
	room := b.room(t)
	b.written, b.refused = bucketsOfTable(t), nil
	b.most = room + room/8 // so that changes can be written one by one
	if b.written.count <= room {
		return
	}
	b.written, b.refused = buckets{}, map[netip.Addr]string{}
	for _, addr := range inTurns(t) {
		if set := t.Sets[t.Addresses[addr]]; b.written.countWith(set) <= room {
			b.written.add(set)
		} else {
			b.refused[addr] = t.Namespaces[addr]
		}
	}
}

// Charge counts the buckets of some addresses that have changed in a Table. It reports whether they fit. If not, Divide must be called.
func (b *Budget) Charge(t Table, changed []netip.Addr) bool {
	for _, addr := range changed {
		name := t.Addresses[addr]
		if _, isRefused := b.refused[addr]; !isRefused {
			b.written.add(t.Sets[name])
		} else if name == EntryNode {
			delete(b.refused, addr)
		}
	}
	return b.written.count <= b.most
}

// FitsAgain reports whether addresses are refused, although Divide would now refuse none.
func (b *Budget) FitsAgain(t Table) bool {
	return len(b.refused) > 0 && bucketsOfTable(t).count <= b.room(t)
}

// Refused returns the value for Table.Refused.
func (b *Budget) Refused() map[netip.Addr]string { return b.refused }

// Fault names the namespaces with refused addresses.
func (b *Budget) Fault() Fault {
	if len(b.refused) == 0 {
		return Fault{}
	}
	namespaces := slices.Compact(slices.Sorted(maps.Values(b.refused)))
	example := slices.MaxFunc(slices.Collect(maps.Keys(b.refused)), netip.Addr.Compare)
	const format = "namespace %s exceeds its share of the steering container's memory, with %d of its addresses, such as %s"
	return Fault{v1beta1.ReasonShareExceeded, fmt.Sprintf(format, text.First(namespaces, 3), len(b.refused), example)}
}

// room returns how many buckets fit beside the rest of a Table.
func (b *Budget) room(t Table) int {
	const unlimited = 1 << 30
	rest := BaseMemory + MemoryPerAddress*len(t.Addresses) + MemoryPerSearch*(len(t.Searches)+len(t.FlowSearches))
	return int(min(max((b.Memory-int64(rest))/MemoryPerBucket, leastRoom), unlimited))
}

// inTurns returns the addresses with a Set. The next one is always from the namespace that then has the fewest buckets.
func inTurns(t Table) []netip.Addr {
	addrs := slices.SortedFunc(maps.Keys(t.Namespaces), netip.Addr.Compare)
	used, usedWith := map[string]*buckets{}, make(map[netip.Addr]int, len(addrs))
	for _, addr := range addrs {
		namespace := t.Namespaces[addr]
		if used[namespace] == nil {
			used[namespace] = &buckets{}
		}
		used[namespace].add(t.Sets[t.Addresses[addr]])
		usedWith[addr] = used[namespace].count
	}
	slices.SortStableFunc(addrs, func(x, y netip.Addr) int { return cmp.Compare(usedWith[x], usedWith[y]) })
	return addrs
}

func bucketsOfTable(t Table) (all buckets) {
	seen := map[string]bool{EntryNode: true}
	for _, name := range t.Addresses {
		if !seen[name] {
			seen[name] = true
			all.add(t.Sets[name])
		}
	}
	return all
}
