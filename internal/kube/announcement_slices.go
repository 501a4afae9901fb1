package kube

import (
	"cmp"
	"maps"
	"math"
	"net/netip"
	"slices"

	"heraldlb.io/herald/api/v1beta1"
)

// This file distributes a node's entries over AnnouncementSlices. The API server stores a whole slice for each write, and with
// BGP all nodes write. So slices are far smaller than the API allows:
//
//   - An entry stays in its slice, which has at most 50 of 10,000 entries: see capacity.
//   - Single new entries go to a small slice. Small slices are merged when there are many.
//   - Attempts have their own slices, because they change for other reasons than announcements.
//   - The large slices of earlier versions are divided when they first change, and not at the start.

const (
	// smallSlice is the size up to which a slice is written only to add entries.
	smallSlice = 6
	// singleSlice is the number of entries up to which a node has one slice.
	singleSlice = 8
)

// capacity returns the size of a full slice on a node with n entries. Ten times the entries make it less than twice as large, so
// neither the bytes of a change nor the number of objects grows fast: 1,000 entries need 36 slices, and 10,000 need 200.
func capacity(n int) int {
	return min(max(singleSlice, int(5*math.Sqrt(math.Sqrt(float64(n))))), v1beta1.MaxAnnouncements, v1beta1.MaxAttempts)
}

// entry is an announcement or an attempt. The other field is nil. What they point to never changes.
type entry struct {
	announcement *v1beta1.Announcement
	attempt      *v1beta1.Attempt
}

// entryKey identifies an entry.
type entryKey struct {
	namespace, name, address string
	protocol                 v1beta1.AnnouncementProtocol
	kind                     entryKind
}

type entryKind int8

const (
	announcementKind entryKind = iota
	attemptKind
	entryKinds // their number
)

func (e entry) key() entryKey {
	if a := e.attempt; a != nil {
		return entryKey{a.Namespace, a.Name, a.Address, "", attemptKind}
	}
	a := e.announcement
	return entryKey{a.Namespace, a.Name, a.Address, a.Protocol, announcementKind}
}

// slice is the desired content of an AnnouncementSlice. An empty one is not written.
type slice struct {
	entries map[entryKey]entry
	count   [entryKinds]int
	changed bool                       // since the last call of arrange
	equals  *v1beta1.AnnouncementSlice // an object that is known to have this content, or nil
}

// kind returns the kind of most entries.
func (s *slice) kind() entryKind {
	if s.count[attemptKind] > s.count[announcementKind] {
		return attemptKind
	}
	return announcementKind
}

// content returns the sorted entries.
func (s *slice) content() (announcements []v1beta1.Announcement, attempts []v1beta1.Attempt) {
	for _, key := range slices.SortedFunc(maps.Keys(s.entries), compareKeys) {
		if e := s.entries[key]; e.attempt != nil {
			attempts = append(attempts, *e.attempt)
		} else {
			announcements = append(announcements, *e.announcement)
		}
	}
	return announcements, attempts
}

func compareKeys(x, y entryKey) int {
	a, _ := netip.ParseAddr(x.address) // invalid addresses sort first
	b, _ := netip.ParseAddr(y.address)
	return cmp.Or(a.Compare(b), cmp.Compare(x.address, y.address), cmp.Compare(x.namespace, y.namespace), cmp.Compare(x.name, y.name),
		cmp.Compare(x.protocol, y.protocol))
}

// sliceSet is the desired content of all slices of a node.
type sliceSet struct {
	slices   []*slice // by number
	where    map[entryKey]*slice
	unplaced *slice // new entries, until arrange
	count    [entryKinds]int
}

func newSliceSet() *sliceSet { return &sliceSet{where: map[entryKey]*slice{}, unplaced: &slice{}} }

// adopt adds the content of an existing slice. Entries that another slice already contains are ignored.
func (s *sliceSet) adopt(number int, stored *v1beta1.AnnouncementSlice) {
	into := s.numbered(number)
	add := func(e entry) {
		if s.where[e.key()] == nil {
			s.store(e, into)
		}
	}
	for _, a := range stored.Announcements {
		add(entry{announcement: &a})
	}
	for _, a := range stored.Attempts {
		add(entry{attempt: &a})
	}
	into.changed = false
}

// numbered returns the slice with a number.
func (s *sliceSet) numbered(number int) *slice {
	for number >= len(s.slices) {
		s.slices = append(s.slices, &slice{})
	}
	return s.slices[number]
}

// get returns an entry, or the zero entry.
func (s *sliceSet) get(key entryKey) entry {
	if in := s.where[key]; in != nil {
		return in.entries[key]
	}
	return entry{}
}

// put adds or replaces an entry.
func (s *sliceSet) put(e entry) { s.store(e, cmp.Or(s.where[e.key()], s.unplaced)) }

// store puts an entry into a slice, and removes it from any other.
func (s *sliceSet) store(e entry, into *slice) {
	key := e.key()
	s.remove(key)
	if into.entries == nil {
		into.entries = map[entryKey]entry{}
	}
	into.entries[key], s.where[key] = e, into
	s.counted(into, key.kind, 1)
}

func (s *sliceSet) remove(key entryKey) {
	from := s.where[key]
	if from == nil {
		return
	}
	delete(s.where, key)
	if delete(from.entries, key); len(from.entries) == 0 {
		from.entries = nil // a map never shrinks
	}
	s.counted(from, key.kind, -1)
}

func (s *sliceSet) counted(in *slice, kind entryKind, n int) {
	s.count[kind] += n
	in.count[kind] += n
	in.changed, in.equals = true, nil
}

// arrange gives each new entry a slice, and divides and merges slices.
func (s *sliceSet) arrange() {
	for _, one := range s.slices {
		if one.changed {
			s.divide(one)
		}
	}
	unplaced := slices.SortedFunc(maps.Keys(s.unplaced.entries), compareKeys)
	for kind := range entryKinds {
		s.place(slices.DeleteFunc(slices.Clone(unplaced), func(key entryKey) bool { return key.kind != kind }), kind)
		for s.merge(kind) {
		}
	}
	for _, one := range s.slices {
		one.changed = false
	}
}

// divide makes a slice of more than twice the capacity a full one, with one kind of entries. The others become unplaced.
func (s *sliceSet) divide(one *slice) {
	kind := one.kind()
	room := capacity(s.count[kind])
	if len(one.entries) <= 2*room {
		return
	}
	for _, key := range slices.SortedFunc(maps.Keys(one.entries), compareKeys) {
		if key.kind == kind && room > 0 {
			room--
		} else {
			s.store(one.entries[key], s.unplaced)
		}
	}
}

// place moves unplaced entries of one kind into slices.
func (s *sliceSet) place(keys []entryKey, kind entryKind) {
	full := capacity(s.count[kind])
	for len(keys) > 0 {
		into := s.room(kind)
		n := min(len(keys), full-len(into.entries))
		for _, key := range keys[:n] {
			s.store(s.get(key), into)
		}
		keys = keys[n:]
	}
}

// room returns a slice that has room for a new entry: one that will be written anyway, else a small one, else an empty one.
func (s *sliceSet) room(kind entryKind) *slice {
	full, single := capacity(s.count[kind]), len(s.where) <= singleSlice
	var small *slice
	for _, one := range s.slices {
		switch size := len(one.entries); {
		case size == 0 || size >= full:
		case single:
			return one
		case one.kind() != kind:
		case one.changed:
			return one
		case small == nil && size < smallSlice:
			small = one
		}
	}
	if small != nil {
		return small
	}
	if i := slices.IndexFunc(s.slices, func(one *slice) bool { return len(one.entries) == 0 }); i >= 0 {
		return s.slices[i]
	}
	return s.numbered(len(s.slices))
}

// merge joins the smallest slices of a kind if there are half as many again as necessary, and reports whether it did.
func (s *sliceSet) merge(kind entryKind) bool {
	used := slices.DeleteFunc(slices.Clone(s.slices), func(one *slice) bool { return len(one.entries) == 0 || one.kind() != kind })
	full := capacity(s.count[kind])
	if necessary := s.count[kind]/full + 1; len(used) <= necessary+necessary/2+1 {
		return false
	}
	slices.SortStableFunc(used, func(x, y *slice) int { return cmp.Compare(len(x.entries), len(y.entries)) })
	if len(used[0].entries) < smallSlice {
		used = used[1:] // it takes the next new entries
	}
	n, size := 0, 0
	for n < len(used) && size+len(used[n].entries) <= full {
		size += len(used[n].entries)
		n++
	}
	if n < 2 {
		return false
	}
	for _, from := range used[:n-1] {
		for _, e := range from.entries {
			s.store(e, used[n-1])
		}
	}
	return true
}
