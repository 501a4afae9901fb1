package steering

import (
	"net/netip"
	"slices"

	"heraldlb.io/herald/api/v1beta1"
)

// Leaving has the addresses that would leave this node by choice, so that their traffic is to be tested. Each has a revision. A
// change of it makes earlier findings invalid. Nobody modifies a Leaving.
type Leaving map[netip.Addr]int

// Preflight has the findings for those of these addresses that were tested. Nobody modifies a Preflight.
type Preflight map[netip.Addr]Finding

// Finding is what a test has shown of the traffic to an address through this node.
type Finding struct {
	// Revision is that of the address when the test began.
	Revision int `json:"revision,omitempty"`
	// Flows has the pods with flows of other protocols than TCP, except for DNS; sorted.
	Flows []netip.Addr `json:"flows,omitempty"`
	// Stays is why TCP connections or UDP flows keep the address here: StaysPacketsRewritten or StaysUntested of v1beta1. It is empty if
	// other nodes could pass them on.
	Stays string `json:"stays,omitempty"`
}

// Equal reports whether two findings are the same.
func (f Finding) Equal(other Finding) bool {
	return f.Revision == other.Revision && f.Stays == other.Stays && slices.Equal(f.Flows, other.Flows)
}

// SawRewrite reports whether the network has changed the test packet of a connection.
func (p Preflight) SawRewrite() bool {
	for _, f := range p {
		if f.Stays == v1beta1.StaysPacketsRewritten {
			return true
		}
	}
	return false
}
