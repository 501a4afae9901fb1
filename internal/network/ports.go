package network

import (
	"iter"
	"math/bits"
)

// PortRanges is a set of ranges of source ports, by their numbers from 0 to 1023 (see steering.HoldersOf).
type PortRanges [16]uint64

// Add adds a range. It ignores other numbers.
func (p *PortRanges) Add(r int) {
	if r >= 0 && r < 64*len(p) {
		p[r/64] |= 1 << (r % 64)
	}
}

// And returns the ranges that both sets contain, Or those of either, and Without those that only p contains.
func (p PortRanges) And(o PortRanges) PortRanges { return p.Without(p.Without(o)) }
func (p PortRanges) Or(o PortRanges) PortRanges {
	return p.combine(o, func(x, y uint64) uint64 { return x | y })
}
func (p PortRanges) Without(o PortRanges) PortRanges {
	return p.combine(o, func(x, y uint64) uint64 { return x &^ y })
}

func (p PortRanges) combine(o PortRanges, word func(x, y uint64) uint64) PortRanges {
	for i := range p {
		p[i] = word(p[i], o[i])
	}
	return p
}

// Has reports whether the set contains a range.
func (p PortRanges) Has(r int) bool { return p[r/64]&(1<<(r%64)) != 0 }

// All returns the ranges in order.
func (p PortRanges) All() iter.Seq[int] {
	return func(yield func(int) bool) {
		for r := range 64 * len(p) {
			if p.Has(r) && !yield(r) {
				return
			}
		}
	}
}

// Len returns the number of ranges.
func (p PortRanges) Len() (n int) {
	for _, word := range p {
		n += bits.OnesCount64(word)
	}
	return n
}

// SourcePorts is what a member reports about the source ports of its pods' connections out of the cluster.
type SourcePorts struct {
	// Among identifies the nodes among which the member has divided the ranges. It is 0 if its pods have no such connections, because there is no
	// steering container, or if its version does not report this.
	Among uint32
	// Kept are ranges of other nodes in which the member's pods still have connections.
	Kept PortRanges
	// ByAddress means that the member can set the ports of a Service aside at its own address alone. Earlier builds set them aside
	// at all addresses.
	ByAddress bool
}

// Unknown is the value of SourcePorts.Among until the speaker knows what its pods use.
const Unknown = 1
