package steering

import (
	"iter"
	"net/netip"
)

// Likely says to which nodes this one passes packets for an address before all nodes are asked. The likely nodes are those that serve the address,
// and those that report lingering connections to it. They are asked in the order of their names, so that no packet loops if nodes disagree about
// them. A node that is missing among them only costs hops: it is asked later, with all others.
type Likely struct {
	// First receives the packets for which this node begins the search. Next receives those that a likely node has passed to this one; it is empty
	// if this is the last one.
	First, Next string
}

// LikelyOf returns the Likely of a node. The likely nodes can come in any order, and more than once.
func LikelyOf(self string, likely iter.Seq[string]) (l Likely) {
	for node := range likely {
		if node != self && (l.First == "" || node < l.First) {
			l.First = node
		}
		if node > self && (l.Next == "" || node < l.Next) {
			l.Next = node
		}
	}
	return l
}

// AsksLikely reports whether it takes fewer hops to ask this many likely nodes first than to ask all nodes at once. set serves the address, and is
// empty if the entry node does.
func AsksLikely(likely, all int, set Set) bool {
	if len(set.Nodes) > 0 && set.Nodes[0].Weight == 0 && !set.ByClient {
		// The node that served a bucket before is the first or second likely one in its Order, after up to 2*all/likely hops. By name, it takes likely/2.
		return likely*likely < 4*all && 2*likely <= all
	}
	return 2*likely <= all
}

// Stops reports whether this node no longer serves an address that it served with the Table before. Its connections to this address linger.
func (t Table) Stops(before Table) bool {
	for addr := range before.Served {
		if t.Lingers(addr) {
			return true
		}
	}
	return false
}

// Lingers reports whether connections to an address linger on this node: only other nodes serve new ones.
func (t Table) Lingers(addr netip.Addr) bool {
	_, announced := t.Addresses[addr]
	return announced && !t.Served[addr]
}
