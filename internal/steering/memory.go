package steering

import "net/netip"

// The bytes that the steering container needs at its peak. docs/operations.md has the measurements.
const (
	BaseMemory       = 32 << 20
	MemoryPerAddress = 2 << 10
	MemoryPerSearch  = 8 << 10
	MemoryPerBucket  = 600
)

// Unlimited is the memory of a container without a limit.
const Unlimited = 0

// Written counts the buckets that the kernel has got since the last whole Table. It also keeps those that no address uses any more.
type Written struct {
	groups map[string]bool // by name
	added  int             // the buckets of changes
}

// Reset begins with a whole Table.
func (w *Written) Reset(t Table) {
	w.groups = map[string]bool{}
	seen := map[string]bool{}
	for _, name := range t.Addresses {
		if !seen[name] {
			seen[name] = true
			w.add(t.Sets[name])
		}
	}
	w.added = 0
}

// Fits counts the buckets of some addresses that have changed. It reports whether all changes together have added at most a tenth
// of Table.Memory. Otherwise, the kernel needs the whole Table.
func (w *Written) Fits(t Table, changed []netip.Addr) bool {
	for _, addr := range changed {
		w.add(t.Sets[t.Addresses[addr]])
	}
	return t.Memory == Unlimited || int64(w.added)*MemoryPerBucket <= t.Memory/10
}

func (w *Written) add(s Set) {
	w.groups = orEmpty(w.groups)
	for _, g := range s.Groups() {
		if name := g.Name(); !w.groups[name] {
			w.groups[name] = true
			w.added += g.Size()
		}
	}
}
