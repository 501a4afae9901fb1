package rules

import (
	"slices"

	"heraldlb.io/herald/internal/network"
	. "heraldlb.io/herald/internal/ruleset"
)

// Nothing in a UDP packet shows whether it begins a flow, so each one without an entry is searched for. If it comes back, its flow
// is new, and this node serves it. To keep that rare, a node is asked only for the addresses to which it has lasting flows: those
// whose client has sent a second packet, or that have had several replies.

// LastingFlows is the set of these addresses, in the table of each IP version. It exists if the table has the chain FlowChain.
const LastingFlows, FlowChain = "lasting", "udp-packet"

// flows returns the rule for the UDP packets of this IP version, if an address has such ports.
func (s search) flows() []Rule {
	if !s.hasAny(s.whole.UDP) {
		return nil
	}
	s.transport, s.Searches, s.whole.Searches = udp, s.FlowSearches, s.whole.FlowSearches
	return []Rule{NewRule(Is(Transport, UDP), Goto(s.chain(FlowChain, s.datagrams)))}
}

// datagrams returns the rules that note lasting flows, and search for unknown ones.
func (s search) datagrams() []Rule {
	addresses := s.addresses("udp-ports", s.version, slices.Values(s.UDP))
	lasting := s.set(Set{Name: LastingFlows, Key: Concat{s.destination}, Size: maxRemembered, Comment: "addresses with lasting UDP flows"}, nil)
	lasts := Remember{Change: Update, Set: lasting, Key: s.originalDestination, Timeout: s.kernel.FlowTimeouts.Longest()}
	isReply := Is(Direction, Reply)
	rules := []Rule{
		NewRule(NotIn(s.originalDestination, addresses), Accept),
		NewRule(isReply, AnyFlag{Field: Status, Flags: Assured}, lasts),
		NewRule(isReply, Accept),
		NewRule(Is(UDPDestinationPort, Uint16(network.DNSPort)), Accept).Because("DNS has no sessions"),
		NewRule(AnyFlag{Field: Status, Flags: Confirmed}, lasts, Accept).Because("this node has the flow"),
	}
	unknown := Goto(s.chain(s.named("unknown"), s.unknown))
	for _, fromOutside := range s.entries() { // the pods of this node have no flows on other nodes
		rules = append(rules, NewRule(fromOutside, AnyFlag{Field: State, Flags: New}, unknown))
	}
	return rules
}
