package serving

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"

	"heraldlb.io/herald/internal/steering"
)

// leastRoom is the number of buckets that any container gets. A small cluster needs less than steering.BaseMemory, and may have a
// limit to match.
const leastRoom = 16 * steering.Buckets

// Shares divides the memory of the steering container among the namespaces. Any tenant can add buckets, and a container that runs out
// of memory would end steering and egress for all.
//
// It counts the buckets that the addresses ask for with the nodes that serve now. While all fit, each address gets its own. Otherwise
// each namespace gets the same share, and what one does not need goes to the others. Its newest addresses beyond that get their
// fallback (see cluster.Settings). The result does not depend on the past, so all nodes with the same sets and Memory agree on it.
type Shares struct {
	// Memory is how many bytes the container may use, or steering.Unlimited. It may be set, and counts from the next Planner.Update.
	Memory int64

	needs             map[netip.Addr]need // except for those that are zero
	buckets, searches total
	beyond            map[netip.Addr]bool
	excess            Excess
	stale             bool // beyond may no longer follow from needs
	room              int  // for which it was computed
}

// Excess describes the addresses that exceed the share of their namespace.
type Excess struct {
	Addresses  int
	Namespaces []string   // sorted
	Example    netip.Addr // the one that is furthest beyond a share
}

// Load is the size of the steering rules on each node, as far as it depends on which nodes serve.
type Load struct {
	Buckets  int
	Searches int
	// Namespace is the one whose Services have the most buckets; empty if there are none.
	Namespace string
}

// total adds up parts. Each counts once.
type total struct {
	users map[part]int
	size  int
}

func newTotal() total { return total{users: map[part]int{}} }

func (t *total) add(parts ...part) {
	for _, p := range parts {
		if p.size == 0 {
			continue
		}
		if t.users[p]++; t.users[p] == 1 {
			t.size += p.size
		}
	}
}

func (t *total) remove(parts ...part) {
	for _, p := range parts {
		if p.size == 0 {
			continue
		}
		if t.users[p]--; t.users[p] == 0 {
			t.size -= p.size
			delete(t.users, p)
		}
	}
}

func newShares() Shares {
	return Shares{needs: map[netip.Addr]need{}, buckets: newTotal(), searches: newTotal()}
}

// Excess returns what exceeds the shares.
func (s *Shares) Excess() Excess { return s.excess }

// Load returns the size of the rules if no address had its fallback.
func (s *Shares) Load() Load {
	load := Load{Buckets: s.buckets.size, Searches: s.searches.size}
	if turns := s.inTurns(); len(turns) > 0 {
		load.Namespace = turns[len(turns)-1].namespace
	}
	return load
}

// update divides the memory again if that is necessary. It returns the addresses that have begun or ceased to exceed a share.
func (s *Shares) update(addresses int) (changed []netip.Addr) {
	room, before := s.roomBeside(addresses), s.beyond
	if !s.stale && room == s.room {
		return nil
	}
	s.divide(room)
	for _, some := range []map[netip.Addr]bool{before, s.beyond} {
		for addr := range some {
			if before[addr] != s.beyond[addr] {
				changed = append(changed, addr)
			}
		}
	}
	return changed
}

// set sets the need of an address, which counts from the next update.
func (s *Shares) set(addr netip.Addr, n need) {
	old, known := s.needs[addr]
	if n == old {
		return
	}
	s.stale = s.stale || !s.takesSameTurn(old, n)
	if known {
		s.buckets.remove(old.own[:]...)
		s.buckets.remove(old.common[:]...)
		s.searches.remove(old.searches)
	}
	if n == (need{}) {
		delete(s.needs, addr)
		return
	}
	s.buckets.add(n.own[:]...)
	s.buckets.add(n.common[:]...)
	s.searches.add(n.searches)
	s.needs[addr] = n
}

// takesSameTurn reports whether an address only exchanges buckets of its own for as many others, as when a pod moves.
func (s *Shares) takesSameTurn(old, n need) bool {
	for i, p := range n.own {
		if s.buckets.users[old.own[i]] == 1 && s.buckets.users[p] == 0 {
			old.own[i].name = p.name
		}
	}
	old.searches = n.searches
	return old == n
}

// divide decides which addresses exceed a share.
func (s *Shares) divide(room int) {
	s.stale, s.room, s.beyond, s.excess = false, room, nil, Excess{}
	if s.buckets.size <= room {
		return
	}
	s.beyond = map[netip.Addr]bool{}
	used, namespaces := newTotal(), map[string]bool{}
	for _, n := range s.needs {
		used.add(n.common[:]...) // no fallback saves these
	}
	for _, t := range s.inTurns() {
		if used.add(t.own[:]...); used.size > room {
			s.beyond[t.addr], namespaces[t.namespace], s.excess.Example = true, true, t.addr
		}
	}
	s.excess.Addresses, s.excess.Namespaces = len(s.beyond), slices.Sorted(maps.Keys(namespaces))
}

// roomBeside returns how many buckets fit beside the searches and a number of addresses.
func (s *Shares) roomBeside(addresses int) int {
	const unlimited = 1 << 30
	if s.Memory == steering.Unlimited {
		return unlimited
	}
	rest := steering.BaseMemory + steering.MemoryPerAddress*int64(addresses) + steering.MemoryPerSearch*int64(s.searches.size)
	return int(min(max((s.Memory-rest)/steering.MemoryPerBucket, leastRoom), unlimited))
}

// turn is the place of an address in the order in which buckets are given out.
type turn struct {
	need
	addr netip.Addr
	used int // the buckets of its namespace, up to this address
}

// inTurns returns the addresses with own buckets. The next one is always the oldest of the namespace that then has the fewest buckets.
func (s *Shares) inTurns() (turns []*turn) {
	for addr, n := range s.needs {
		if n.own != (buckets{}) {
			turns = append(turns, &turn{need: n, addr: addr})
		}
	}
	slices.SortFunc(turns, byAge)
	used := map[string]*total{}
	for _, t := range turns {
		if used[t.namespace] == nil {
			used[t.namespace] = new(newTotal())
		}
		used[t.namespace].add(t.own[:]...)
		t.used = used[t.namespace].size
	}
	slices.SortStableFunc(turns, func(x, y *turn) int { return cmp.Compare(x.used, y.used) })
	return turns
}

func byAge(x, y *turn) int { return cmp.Or(x.created.Compare(y.created), x.addr.Compare(y.addr)) }
