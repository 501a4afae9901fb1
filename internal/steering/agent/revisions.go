package agent

import (
	"maps"
	"reflect"

	"heraldlb.io/herald/internal/steering"
)

// revision counts the changes of a Table.
type revision int

// none is the revision before the first Table.
const none revision = 0

// revisedTable is the speaker's Table, with what the server has yet to learn of it.
type revisedTable struct {
	current  steering.Table
	revision revision
	replaced revision         // the last one that was no Change
	unsent   steering.Entries // since then, or since takeSince
}

// replace replaces the Table, and reports whether it differs.
func (r *revisedTable) replace(t steering.Table) bool {
	if r.revision != none && reflect.DeepEqual(r.current, t) {
		return false
	}
	r.revision++
	r.current, r.replaced, r.unsent = t.Clone(), r.revision, steering.Entries{}
	return true
}

func (r *revisedTable) change(c steering.Change) {
	r.revision++
	r.current.Put(c.Entries)
	r.current.Paths = c.Paths
	maps.Copy(r.unsent, c.Entries)
	if steering.AreMany(len(r.unsent), len(r.current.Addresses)) { // also while there is no server
		r.replaced, r.unsent = r.revision, steering.Entries{}
	}
}

// takeSince returns what a server lacks that has the revision of the last call, or none. At most one result is not nil.
func (r *revisedTable) takeSince(sent revision) (*steering.Table, *steering.Change) {
	if sent == r.revision {
		return nil, nil
	}
	unsent := r.unsent
	r.unsent = steering.Entries{}
	if sent < r.replaced {
		return new(r.current.Clone()), nil
	}
	return nil, &steering.Change{Entries: unsent, Paths: r.current.Paths}
}
