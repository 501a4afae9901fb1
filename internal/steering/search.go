package steering

import (
	"net/netip"
	"slices"
	"time"

	"heraldlb.io/herald/internal/network"
)

// Search says how this node finds the node that knows a connection to one of some addresses. It names the other holders of
// these addresses, and at least one.
type Search struct {
	Addresses []netip.Addr // sorted
	// Ask are asked one after the other. Each sends the packet back unless it knows the connection. They are sorted, so that a
	// change of the list makes no packet that is on its way skip a node.
	Ask []string `json:",omitempty"`
	// Copy each get a copy after that, and the search ends. They have the rules of build 9a0b47c, which send nothing back.
	Copy []string `json:",omitempty"`
	// Last gets the packet after that, if there is nobody to Copy. It has no rules, and resets connections that it does not know.
	Last string `json:",omitempty"`
}

// IsEmpty reports whether the Search names no node.
func (s Search) IsEmpty() bool { return len(s.Ask)+len(s.Copy) == 0 && s.Last == "" }

// FlowTimeouts say how long the kernel keeps the entry of a UDP flow after a packet.
type FlowTimeouts struct {
	Young  time.Duration // until the flow has gone on after a reply
	Stream time.Duration // from then on
}

// Longest returns the longer one.
func (f FlowTimeouts) Longest() time.Duration { return max(f.Young, f.Stream) }

// HasEarlierRules reports whether a holder has the rules of build 9a0b47c.
func (t Table) HasEarlierRules() bool {
	return slices.ContainsFunc(t.Searches, func(s Search) bool { return len(s.Copy) > 0 })
}

// Lingers reports whether connections to an address linger on this node: only other nodes get new ones.
func (t Table) Lingers(addr netip.Addr) bool {
	_, announced := t.Addresses[addr]
	return announced && !t.Served[addr]
}

// MayLinger returns the addresses to which connections may linger since the Table before: those that this node served then.
// If there was no Table, these are all that it does not serve.
func (t Table) MayLinger(before Table) (out network.AddressFilter) {
	for addr := range t.Addresses {
		if t.Lingers(addr) && (before.Served[addr] || before.Addresses == nil) {
			out.Add(addr)
		}
	}
	return out
}
