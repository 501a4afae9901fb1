package steering

import (
	"cmp"
	"maps"
	"net/netip"
	"reflect"
	"slices"
)

// Entry is all that a Table says about one address. Its slices are shared, and never changed.
type Entry struct {
	// Set is empty if the entry node serves the address.
	Set Set `json:",omitzero"`
	// Search and FlowSearch have no Addresses, and are empty if no node is asked.
	Search, FlowSearch          Search `json:",omitzero"`
	UDP, Served, Pinged, Routed bool   `json:",omitempty"`
	Kept                        *Pods  `json:",omitempty"`
}

// Equal reports whether two entries say the same. Each can be nil.
func (e *Entry) Equal(other *Entry) bool {
	if e == nil || other == nil {
		return e == other
	}
	x, y := *e, *other
	sameSet := x.Set.IsEmpty() && y.Set.IsEmpty() || x.Set.Name() == y.Set.Name()
	x.Set, y.Set = Set{}, Set{}
	return sameSet && reflect.DeepEqual(x, y)
}

// Entries has the Entry of some addresses; nil for those that the cluster does not announce.
type Entries map[netip.Addr]*Entry

// Addresses returns these addresses, sorted.
func (e Entries) Addresses() []netip.Addr { return slices.SortedFunc(maps.Keys(e), netip.Addr.Compare) }

// Change turns a Table into the next one, if they differ only in some addresses.
type Change struct {
	Entries Entries
	Paths   []Path `json:",omitempty"` // all of them
}

// AreMany reports whether it is better to handle all addresses of a Table at once than a number of them one by one.
func AreMany(some, all int) bool { return some > all/4+16 }

// Entry returns what the Table says about an address, or nil.
func (t Table) Entry(addr netip.Addr) *Entry {
	set, announced := t.Addresses[addr]
	if !announced {
		return nil
	}
	e := &Entry{
		Set: t.Sets[set], Search: searchFor(t.Searches, addr), FlowSearch: searchFor(t.FlowSearches, addr),
		UDP: has(t.UDP, addr), Served: t.Served[addr], Pinged: has(t.Pinged, addr), Routed: has(t.Return.Routed, addr),
	}
	if pods, isKept := t.Kept[addr]; isKept {
		e.Kept = &pods
	}
	return e
}

// Only returns the Table without all other addresses.
func (t Table) Only(addrs []netip.Addr) Table {
	entries := Entries{}
	for _, addr := range addrs {
		entries[addr] = t.Entry(addr)
	}
	t.Sets, t.Addresses, t.Served, t.Kept = nil, nil, nil, nil
	t.Searches, t.FlowSearches, t.UDP, t.Pinged, t.Return.Routed = nil, nil, nil, nil, nil
	t.Put(entries)
	return t
}

// Clone returns a Table that Put does not change with this one.
func (t Table) Clone() Table {
	t.Sets, t.Addresses = maps.Clone(t.Sets), maps.Clone(t.Addresses)
	t.Served, t.Kept = maps.Clone(t.Served), maps.Clone(t.Kept)
	t.UDP, t.Pinged, t.Return.Routed = slices.Clone(t.UDP), slices.Clone(t.Pinged), slices.Clone(t.Return.Routed)
	t.Searches, t.FlowSearches = slices.Clone(t.Searches), slices.Clone(t.FlowSearches)
	for _, searches := range [][]Search{t.Searches, t.FlowSearches} {
		for i := range searches {
			searches[i].Addresses = slices.Clone(searches[i].Addresses)
		}
	}
	return t
}

// Put replaces what the Table says about some addresses. It works in place, so that the others cost nothing.
func (t *Table) Put(entries Entries) {
	t.Sets, t.Addresses, t.Served = orEmpty(t.Sets), orEmpty(t.Addresses), orEmpty(t.Served)
	addrs := entries.Addresses()
	for _, addr := range addrs {
		t.put(addr, entries[addr])
	}
	t.Searches = regroup(t.Searches, addrs, entries, func(e *Entry) Search { return e.Search })
	t.FlowSearches = regroup(t.FlowSearches, addrs, entries, func(e *Entry) Search { return e.FlowSearch })
	t.forgetSets()
}

func (t *Table) put(addr netip.Addr, e *Entry) {
	delete(t.Addresses, addr)
	delete(t.Served, addr)
	delete(t.Kept, addr)
	switch {
	case e == nil:
		e = &Entry{}
	case e.Set.IsEmpty():
		t.Addresses[addr] = EntryNode
	default:
		name := e.Set.Name()
		t.Sets[name], t.Addresses[addr] = e.Set, name
	}
	if e.Served {
		t.Served[addr] = true
	}
	if e.Kept != nil {
		t.Kept = orEmpty(t.Kept)
		t.Kept[addr] = *e.Kept
	}
	t.UDP = include(t.UDP, addr, e.UDP)
	t.Pinged = include(t.Pinged, addr, e.Pinged)
	t.Return.Routed = include(t.Return.Routed, addr, e.Routed)
}

// forgetSets removes the Sets that no address has, if these are many or all. To find them takes a look at each address.
func (t *Table) forgetSets() {
	if len(t.Sets) == 0 || t.Distributes(netip.Addr.IsValid) && !AreMany(len(t.Sets)-len(t.Addresses), len(t.Addresses)) {
		return
	}
	used := map[string]Set{}
	for _, name := range t.Addresses {
		if name != EntryNode {
			used[name] = t.Sets[name]
		}
	}
	t.Sets = used
}

// Distributes reports whether an address of some kind has a Set.
func (t Table) Distributes(isOfKind func(netip.Addr) bool) bool {
	if len(t.Sets) == 0 {
		return false
	}
	for addr, name := range t.Addresses {
		if name != EntryNode && isOfKind(addr) {
			return true
		}
	}
	return false
}

// searchFor returns the Search that has an address, without its Addresses.
func searchFor(all []Search, addr netip.Addr) Search {
	for _, one := range all {
		if has(one.Addresses, addr) {
			one.Addresses = nil
			return one
		}
	}
	return Search{}
}

// regroup moves some sorted addresses to the searches of their entries.
func regroup(all []Search, addrs []netip.Addr, entries Entries, searchOf func(*Entry) Search) []Search {
	for i := range all {
		all[i].Addresses = without(all[i].Addresses, addrs)
	}
	searched := slices.DeleteFunc(slices.Clone(addrs), func(addr netip.Addr) bool {
		return entries[addr] == nil || searchOf(entries[addr]).IsEmpty()
	})
	slices.SortFunc(searched, func(x, y netip.Addr) int {
		return cmp.Or(byNodes(searchOf(entries[x]), searchOf(entries[y])), x.Compare(y))
	})
	for _, addr := range searched {
		one := searchOf(entries[addr])
		at, exists := slices.BinarySearchFunc(all, one, byNodes)
		if !exists {
			all = slices.Insert(all, at, one)
		}
		all[at].Addresses = include(all[at].Addresses, addr, true)
	}
	return slices.DeleteFunc(all, func(one Search) bool { return len(one.Addresses) == 0 })
}

func byNodes(x, y Search) int {
	return cmp.Or(slices.Compare(x.Ask, y.Ask), slices.Compare(x.Copy, y.Copy), cmp.Compare(x.Last, y.Last))
}

func has(sorted []netip.Addr, addr netip.Addr) bool {
	_, found := slices.BinarySearchFunc(sorted, addr, netip.Addr.Compare)
	return found
}

// include adds an address to sorted ones if it belongs to them, and otherwise removes it.
func include(sorted []netip.Addr, addr netip.Addr, belongs bool) []netip.Addr {
	switch at, found := slices.BinarySearchFunc(sorted, addr, netip.Addr.Compare); {
	case belongs && !found:
		return slices.Insert(sorted, at, addr)
	case found && !belongs:
		return slices.Delete(sorted, at, at+1)
	}
	return sorted
}

// without removes some addresses from others. Both are sorted, and it goes through the shorter list.
func without(sorted, some []netip.Addr) []netip.Addr {
	if len(sorted) <= len(some) {
		return slices.DeleteFunc(sorted, func(addr netip.Addr) bool { return has(some, addr) })
	}
	for _, addr := range some {
		sorted = include(sorted, addr, false)
	}
	return sorted
}

func orEmpty[K comparable, V any](m map[K]V) map[K]V {
	if m == nil {
		return map[K]V{}
	}
	return m
}
