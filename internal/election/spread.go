package election

import (
	"maps"
	"net/netip"
	"slices"
)

// Spread selects the new owner for each address that needs one from its heirs, so that no node gets many more addresses than others.
// Addresses with the same heirs are a group, and each group is balanced on its own. In the order of the addresses, each goes to the heir
// with the highest rendezvous rank that has not reached its share yet (consistent hashing with bounded loads: Mirrokni, Thorup and
// Zadimoghaddam, 2018).
//
// The addresses of one family that one Service has are a group of their own, so that each gets another node while there
// are enough.
//
// An owner keeps its addresses even above its share, unless a move breaks no connection (see [Result.Movable]). Then the surplus goes to others.
//
// The result does not depend on the order in which a speaker receives the claims of others, or on how many are still on their way: a claim
// fills the same share that the address was selected from.
//
// The cost of a change grows with the addresses of its group that need an owner. It grows with all of them only while an owner has too much
// that can move.
type Spread struct {
	seats  map[netip.Addr]*seat
	groups map[string]*group
	last   *group  // the result of the last search: all addresses of a Field have the same slice of heirs
	given  *string // the first element of that slice
	key    []byte  // scratch
	stale  map[*group]struct{}
}

type seat struct {
	group *group
	owner string
	open  bool
	moves bool   // it is not open, but Movable
	heir  string // empty if no node is to claim the address
}

type group struct {
	key      string
	siblings string
	heirs    []string
	ranks    []ranker       // of the heirs
	size     int            // addresses
	load     map[string]int // of them, by owner
	open     map[netip.Addr]*seat
	moves    map[netip.Addr]*seat
	// uneven: at the last call of share, an owner had more than its share of movable addresses.
	uneven bool
}

// NewSpread returns an empty Spread.
func NewSpread() *Spread {
	return &Spread{seats: map[netip.Addr]*seat{}, groups: map[string]*group{}, stale: map[*group]struct{}{}}
}

// Set adds or replaces an address. Addresses with the same siblings, unless that is empty, are kept apart.
func (s *Spread) Set(addr netip.Addr, r Result, siblings string) {
	g := s.group(r.Heirs, siblings)
	e, known := s.seats[addr]
	if known && e.group == g && e.owner == r.Owner && e.open == r.Open() && e.moves == r.Movable {
		return
	}
	if known {
		s.leave(addr, e, g)
	}
	if g == nil {
		delete(s.seats, addr)
		return
	}
	if !known {
		e = &seat{}
		s.seats[addr] = e
	}
	*e = seat{group: g, owner: r.Owner, open: r.Open(), moves: r.Movable}
	g.size++
	if e.owner != "" {
		g.load[e.owner]++
	}
	if e.open {
		g.open[addr] = e
	}
	if e.moves {
		g.moves[addr] = e
	}
	s.stale[g] = struct{}{}
}

// Delete removes an address.
func (s *Spread) Delete(addr netip.Addr) {
	if e, ok := s.seats[addr]; ok {
		s.leave(addr, e, nil)
		delete(s.seats, addr)
	}
}

// Heir returns the node that is to claim an address, as of the last Share, or "".
func (s *Spread) Heir(addr netip.Addr) string {
	if e, ok := s.seats[addr]; ok {
		return e.heir
	}
	return ""
}

// Share selects an heir for each address that needs one, and returns the addresses whose heir changed.
func (s *Spread) Share() (changed []netip.Addr) {
	for g := range s.stale {
		if len(g.open)+len(g.moves) > 0 {
			changed = append(changed, g.share()...)
		}
	}
	clear(s.stale)
	slices.SortFunc(changed, netip.Addr.Compare)
	return changed
}

func (g *group) share() (changed []netip.Addr) {
	load := make([]int, len(g.heirs))
	for i, h := range g.heirs {
		load[i] = g.load[h]
	}
	most := g.most()
	give := func(addr netip.Addr, e *seat) {
		best := -1
		var bestRank uint64
		for i := range g.heirs { // by name, so that the first of two equal ranks stays
			if load[i] >= most {
				continue
			}
			if r := g.ranks[i].of(addr); best < 0 || r > bestRank {
				best, bestRank = i, r
			}
		}
		best = max(best, 0) // there is always room, see most
		load[best]++
		if e.heir != g.heirs[best] {
			e.heir = g.heirs[best]
			changed = append(changed, addr)
		}
	}
	for _, addr := range inOrder(g.open) {
		give(addr, g.open[addr])
	}
	if len(g.moves) == 0 || slices.Max(load) <= most && !g.uneven {
		return changed
	}
	g.uneven = slices.Max(load) > most
	for _, addr := range inOrder(g.moves) {
		e := g.moves[addr]
		if i, _ := slices.BinarySearch(g.heirs, e.owner); i < len(load) && g.heirs[i] == e.owner && load[i] > most {
			load[i]--
			give(addr, e)
		} else if e.heir != "" {
			e.heir = ""
			changed = append(changed, addr)
		}
	}
	return changed
}

func inOrder(seats map[netip.Addr]*seat) []netip.Addr {
	return slices.SortedFunc(maps.Keys(seats), netip.Addr.Compare)
}

// most returns how many addresses of the group a node may have: a quarter more than the mean, and at least enough for all addresses to have
// a place.
func (g *group) most() int {
	n := len(g.heirs)
	return max((g.size+n-1)/n, 5*g.size/(4*n))
}

// group returns the group of these heirs and siblings, or nil if there are no heirs.
func (s *Spread) group(heirs []string, siblings string) *group {
	if len(heirs) == 0 {
		return nil
	}
	if s.last != nil && s.given == &heirs[0] && len(s.last.heirs) == len(heirs) && s.last.siblings == siblings {
		return s.last
	}
	s.key = append(append(s.key[:0], siblings...), ':') // which is in no node's name
	for _, h := range heirs {
		s.key = append(append(s.key, h...), '/')
	}
	g, ok := s.groups[string(s.key)]
	if !ok {
		g = &group{key: string(s.key), heirs: slices.Clone(heirs), load: map[string]int{}, open: map[netip.Addr]*seat{}, moves: map[netip.Addr]*seat{}}
		g.siblings = siblings
		for _, h := range heirs {
			g.ranks = append(g.ranks, rankerOf(h))
		}
		s.groups[g.key] = g
	}
	s.last, s.given = g, &heirs[0]
	return g
}

// leave removes an address from its group, and deletes the group if it is empty and not the next one of the address.
func (s *Spread) leave(addr netip.Addr, e *seat, next *group) {
	g := e.group
	delete(g.open, addr)
	delete(g.moves, addr)
	g.size--
	if e.owner != "" {
		if g.load[e.owner]--; g.load[e.owner] == 0 {
			delete(g.load, e.owner)
		}
	}
	s.stale[g] = struct{}{}
	if g.size == 0 && g != next {
		delete(s.groups, g.key)
		delete(s.stale, g)
		s.last = nil
	}
}
