package cluster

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
// While all buckets fit, each address gets its own. Otherwise each namespace gets the same share, and what one does not need goes to the
// others. Its newest addresses beyond that get their fallback. The result does not depend on the past, so all nodes with the same
// Memory agree on it.
type Shares struct {
	// Memory is how many bytes the container may use, or steering.Unlimited. It may be set, and counts from the next State.Update.
	Memory int64

	needs             map[netip.Addr]need // except for those that are zero
	buckets, searches total
	beyond            map[netip.Addr]fallback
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

// Load is the size of the steering rules on each node, as far as it depends on where pods are.
type Load struct {
	Buckets  int // if they all fit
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

func (t *total) add(p part) {
	if t.users[p]++; t.users[p] == 1 {
		t.size += p.size
	}
}

func (t *total) remove(p part) {
	if t.users[p]--; t.users[p] == 0 {
		t.size -= p.size
		delete(t.users, p)
	}
}

func newShares() Shares {
	return Shares{needs: map[netip.Addr]need{}, buckets: newTotal(), searches: newTotal()}
}

// Excess returns what exceeds the shares, as of the last State.Update.
func (s *Shares) Excess() Excess { return s.excess }

// IsBeyond reports whether an address exceeds the share of its namespace, as of the last State.Update.
func (s *Shares) IsBeyond(addr netip.Addr) bool { return s.beyond[addr] != 0 }

// Load returns the Load as of the last State.Update.
func (s *Shares) Load() Load {
	load := Load{Buckets: s.buckets.size, Searches: s.searches.size}
	if turns := s.inTurns(); len(turns) > 0 {
		load.Namespace = turns[len(turns)-1].namespace
	}
	return load
}

// update reads the needs of the changed addresses, or of all. It adds to changed those that are distributed in another way now.
func (s *Shares) update(state *State, changed map[netip.Addr]struct{}, all bool) {
	for addr := range changed {
		s.set(addr, needOf(state, addr))
	}
	if all {
		for addr := range state.Holders {
			s.set(addr, needOf(state, addr))
		}
	}
	room, before := s.roomBeside(len(state.Holders)), s.beyond
	if !s.stale && room == s.room {
		return
	}
	s.divide(room)
	for _, some := range []map[netip.Addr]fallback{before, s.beyond} {
		for addr := range some {
			if before[addr] != s.beyond[addr] {
				changed[addr] = struct{}{}
			}
		}
	}
}

func (s *Shares) set(addr netip.Addr, n need) {
	old, known := s.needs[addr]
	if n == old {
		return
	}
	s.stale = s.stale || !s.takesSameTurn(old, n)
	if known {
		s.buckets.remove(old.buckets)
		s.searches.remove(old.searches)
		delete(s.needs, addr)
	}
	if n != (need{}) {
		s.buckets.add(n.buckets)
		s.searches.add(n.searches)
		s.needs[addr] = n
	}
}

// takesSameTurn reports whether an address only exchanges buckets of its own for as many others, as when a pod moves.
func (s *Shares) takesSameTurn(old, n need) bool {
	areOwn := s.buckets.users[old.buckets] == 1 && s.buckets.users[n.buckets] == 0
	old.buckets.name, old.searches = n.buckets.name, n.searches
	return areOwn && old == n
}

// divide decides which addresses exceed a share.
func (s *Shares) divide(room int) {
	s.stale, s.room, s.beyond, s.excess = false, room, nil, Excess{}
	if s.buckets.size <= room {
		return
	}
	s.beyond = map[netip.Addr]fallback{}
	used, namespaces := newTotal(), map[string]bool{}
	for _, t := range s.inTurns() {
		if used.add(t.buckets); used.size > room {
			s.beyond[t.addr], namespaces[t.namespace], s.excess.Example = t.fallback, true, t.addr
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

// inTurns returns the addresses with buckets. The next one is always the oldest of the namespace that then has the fewest buckets.
func (s *Shares) inTurns() (turns []*turn) {
	for addr, n := range s.needs {
		if n.buckets.size > 0 {
			turns = append(turns, &turn{need: n, addr: addr})
		}
	}
	slices.SortFunc(turns, byAge)
	used := map[string]*total{}
	for _, t := range turns {
		if used[t.namespace] == nil {
			used[t.namespace] = new(newTotal())
		}
		used[t.namespace].add(t.buckets)
		t.used = used[t.namespace].size
	}
	slices.SortStableFunc(turns, func(x, y *turn) int { return cmp.Compare(x.used, y.used) })
	return turns
}

func byAge(x, y *turn) int { return cmp.Or(x.created.Compare(y.created), x.addr.Compare(y.addr)) }
