package steering

import "net/netip"

// Return says for which connections the answers leave by the way that the requests came: by the same interface, to the
// same router. Without it, they follow the routes of the node, which usually lead to one default router, and the
// firewalls of other networks drop answers to requests that they have not seen.
type Return struct {
	// Interfaces are those on which clients' packets for the addresses arrive.
	Interfaces []string
	// Routed are the addresses of the Table whose answers follow the routes of the node, sorted.
	Routed []netip.Addr
	// Withheld means that all answers follow the routes, and only probes are sent another way.
	Withheld bool `json:"-"`
}

// Returned yields the addresses whose answers are to leave by the way that the requests came, in any order.
func (t Table) Returned(yield func(netip.Addr) bool) {
	for addr := range t.Addresses {
		if !has(t.Return.Routed, addr) && !yield(addr) {
			return
		}
	}
}

// ReturnsAny reports whether there are such addresses.
func (t Table) ReturnsAny() bool { return len(t.Addresses) > len(t.Return.Routed) }

// Returned is what the kernel does of a Return.
type Returned struct {
	// Interfaces are those by which answers can leave. There are none if the node has only one way.
	Interfaces []string `json:"interfaces,omitempty"`
	// Fault is why answers follow the routes of the node instead.
	Fault Fault `json:"fault,omitzero"`
	// Off means that the container runs with --return-path=false.
	Off bool `json:"off,omitempty"`
}
