package network

import (
	"net/netip"
	"slices"
)

// Question asks which host on a link answers for an address that this node does not announce.
type Question struct {
	Addr  netip.Addr
	Scope Scope // where to ask

	// Take: this node takes over the address if nobody answers. The request is a probe (RFC 5227, section 2.1.1; RFC
	// 4862, section 5.4.2), for which another node releases the address if it does not see a majority. Without Take,
	// the request is that of any neighbor.
	Take bool

	// To is the only host that is asked. If it is zero, all hosts are.
	To MAC
}

// Equal reports whether two questions are the same.
func (q Question) Equal(o Question) bool {
	return q.Addr == o.Addr && q.Take == o.Take && q.To == o.To && q.Scope.Equal(o.Scope)
}

// Answer is the result of a Question.
type Answer struct {
	// Free: the link works, and nobody has answered.
	Free bool
	// MAC is that of the last host that answered; zero if there was none.
	MAC MAC
}

// Conflict reports that another host has or claims an address of this node. It is a host outside of the cluster, or a
// node that has the address without a claim, for example on an interface.
type Conflict struct {
	Addr      netip.Addr
	MAC       MAC    // of the other host
	Interface string // on which the conflict was detected

	// Held: the other host had the address first, so this node does not use it until the other host is gone. Otherwise,
	// this node continues to answer for the address and defends it.
	Held bool
}

// ClientTTL is the TTL of a packet that a node sends to try an address as a client. The receiver steers it, although it takes
// other packets from nodes as steered already. No packet of a real client arrives with this TTL.
const ClientTTL = 130

// Neighbor is another node on the link of one of this node's interfaces.
type Neighbor struct {
	Interface string // of this node
	MAC       MAC    // of the other one
}

// Suspect says for which addresses to ask a Neighbor that may have failed. Only that node receives the requests. Without
// addresses, it counts as silent as soon as any other host answers.
type Suspect struct {
	Own       netip.Addr // the node's own address, or zero; its kernel replies
	Announced netip.Addr // the address of a Service, or zero; its speaker replies

	// Away: its speaker is away, and nothing else suggests that it has failed. Its silence counts only while the clients' part
	// of the link is heard, and if the kernel of some node has answered there lately.
	Away bool
}

// Addresses returns the addresses that are set.
func (s Suspect) Addresses() []netip.Addr {
	return slices.DeleteFunc([]netip.Addr{s.Own, s.Announced}, func(a netip.Addr) bool { return !a.IsValid() })
}
