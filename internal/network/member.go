package network

import (
	"net/netip"
	"slices"
)

// Member is a speaker that is alive or away.
type Member struct {
	Node   string
	Addr   netip.AddrPort
	Health Health

	// Version is the version of the speaker, for users; "" if it is unknown.
	Version string

	// Away: the speaker is restarting or has crashed, but its node is up. It may not answer. Health contains its last
	// known interfaces.
	Away bool
}

// Offers reports whether the member has reported on which interfaces it can announce.
func (m Member) Offers() bool { return !m.Away && len(m.Health.Interfaces) > 0 }

// GossipsOn reports whether the member uses one of its interfaces for the ring.
func (m Member) GossipsOn(i Interface) bool {
	return i.HasSubnetOf(m.Addr.Addr())
}

// SharesLinkWith reports whether two members have a link on which they can pass packets to each other.
func (m Member) SharesLinkWith(o Member) bool {
	return slices.ContainsFunc(m.Health.Interfaces, func(i Interface) bool { return i.SameLink(o.Health.Interfaces) != nil })
}

// Has reports whether a MAC belongs to the member's node.
func (m Member) Has(mac MAC) bool {
	return slices.ContainsFunc(m.Health.Interfaces, func(i Interface) bool { return slices.Contains(i.MACs(), mac) })
}

// Health is what a member reports about itself. A member with the zero Health cannot announce anything, for example
// because it has not read the cluster's state yet.
type Health struct {
	// Draining: the other members must take over the member's addresses.
	Draining bool

	// Restarting: the member's speaker stops and returns soon. Its node still forwards traffic. The member keeps its
	// addresses, and another one stands in for it while it cannot answer.
	Restarting bool

	// ServicePathDown: kube-proxy or its replacement does not forward traffic from the member's node to pods. The
	// member owns addresses only if the service path is down on all nodes.
	ServicePathDown bool

	// ServicePathSilent: kube-proxy or its replacement does not answer. The kernel still forwards traffic by its rules, but
	// not that of new Services.
	ServicePathSilent bool

	// Unheard: the member has BGP peers, but no session, so no router receives its routes.
	Unheard bool

	// Steers: the member's kernel can forward connections to the nodes that serve them, so the member can serve some
	// itself.
	Steers bool

	// Rules says which rules the member's steering container writes. It is also set while the container restarts.
	Rules Rules

	// SteppedBack: probes have shown that steering does not work on the member's node. Other nodes send it only probes.
	SteppedBack bool

	// SawRewrite: the member has lately seen the network change the packets of several connections between nodes.
	SawRewrite bool

	// Flushed: the member's kernel has lost the rules of kube-proxy, so that even established connections reach no pod.
	Flushed bool

	// Echoes: the member's kernel sends the probes of other nodes back.
	Echoes bool

	// Impaired: the member's node cannot serve all clients of these families, or soon cannot. It has a steering container,
	// so its connections go on while other nodes get the new ones.
	Impaired Families

	// Outdated: the member's steering container does not answer, and its rules expire soon or lack a change.
	Outdated bool

	// NoReturnPath: the member's steering container runs without the return path, so it relays no answers of other nodes.
	NoReturnPath bool

	// Interfaces are those on which the member can announce now. If they do not fit into a message, the last ones are
	// omitted.
	Interfaces []Interface

	// Held are addresses that the member owns or stands in for, but does not use, because another host had them first;
	// sorted. Only earlier builds read this, which do not know election.Claim.Checked.
	Held []netip.Addr

	// Misplaced are addresses that the member owns, and that a better owner is to take because that breaks nothing; sorted.
	// Only the first MaxMisplaced are sent.
	Misplaced []netip.Addr

	// WantsTest: the member would make routers redistribute the connections of all nodes, because a cordon has begun or ended.
	// All members with BGP peers are to test theirs.
	WantsTest bool

	// Test is the result of the last such test on this member, while it is testing.
	Test TestResult

	// Reached are nodes through which this member has reached a Service although they report that their service path is down; sorted. A node that has
	// just started reports that until somebody has reached it.
	Reached []string

	// Ports are the source ports of the member's pods.
	Ports SourcePorts

	// Lingering are addresses to which the member may still have connections, while only other nodes get new ones, and
	// those with which its pods call out.
	Lingering AddressFilter

	// Flows are addresses to which the member may have lasting UDP flows. It is asked only for these.
	Flows AddressFilter

	// SeesEarlierRules: the member knows of a node whose rules ignore UDP flows, or did a moment ago. That is how a speaker
	// that has just been upgraded learns that other nodes do not ask it for its flows yet.
	SeesEarlierRules bool
}

// MaxMisplaced limits Health.Misplaced, so that a health usually fits into one packet. Further addresses follow when these have moved.
const MaxMisplaced = 64

// TestResult says whether the connections of a node would survive a redistribution.
type TestResult int

// The values of TestResult.
const (
	NoResult TestResult = iota
	Passed
	Failed
)

// Families is a set of IP families.
type Families struct{ IPv4, IPv6 bool }

// Has reports whether the set has the family of an address.
func (f Families) Has(addr netip.Addr) bool { return addr.Is4() && f.IPv4 || addr.Is6() && f.IPv6 }

// Rules is a kind of rules for steering, the earliest first. The kinds differ in what they do when another node asks about an
// unknown connection.
type Rules int

const (
	// NoRules: the node has no steering container, or one that cannot steer. Builds before 9a0b47c report this too.
	NoRules Rules = iota
	// PassingRules are those of build 9a0b47c. They pass the packet on to all nodes.
	PassingRules
	// AnsweringRules send the packet back.
	AnsweringRules
	// FlowRules also do that with the packets of UDP flows. Earlier ones take such a packet for a new flow.
	FlowRules
)

// Answer reports whether the rules send back the packets of TCP connections that their node does not know.
func (r Rules) Answer() bool { return r >= AnsweringRules }

// IgnoreFlows reports whether the rules steer, but neither search for UDP flows nor answer such searches.
func (r Rules) IgnoreFlows() bool { return r != NoRules && r < FlowRules }

// Equal reports whether two members are equal for all decisions.
func (h Health) Equal(o Health) bool {
	return h.Draining == o.Draining && h.Restarting == o.Restarting && h.ServicePathDown == o.ServicePathDown && h.ServicePathSilent == o.ServicePathSilent && h.Unheard == o.Unheard && h.Steers == o.Steers &&
		slices.EqualFunc(h.Interfaces, o.Interfaces, Interface.Equal) && slices.Equal(h.Held, o.Held) && slices.Equal(h.Reached, o.Reached) &&
		h.Ports == o.Ports && h.Lingering == o.Lingering && h.Rules == o.Rules &&
		h.SteppedBack == o.SteppedBack && h.Echoes == o.Echoes && h.Impaired == o.Impaired && h.Outdated == o.Outdated &&
		h.NoReturnPath == o.NoReturnPath && h.SawRewrite == o.SawRewrite && h.Flushed == o.Flushed &&
		slices.Equal(h.Misplaced, o.Misplaced) && h.WantsTest == o.WantsTest && h.Test == o.Test &&
		h.Flows == o.Flows && h.SeesEarlierRules == o.SeesEarlierRules
}
