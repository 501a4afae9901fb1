package rules

import (
	"net/netip"
	"time"

	"heraldlb.io/herald/internal/network"
	. "heraldlb.io/herald/internal/ruleset"
	"heraldlb.io/herald/internal/steering"
)

// A probe is a TCP packet from Foreign to an address of a Service. Like a packet in a search, it is copied to the loopback
// interface. Its port says where it goes from there, and counters show how far it has come:
//
//	LoopPort      ──> prerouting (ProbeEntered), which changes its TTL (ProbeReturned)
//	SelfPort      ──> netdev table, which changes its MAC addresses ──> loopback interface (ProbeRewritten)
//	NeighborPort  ──> netdev table ──> neighbor, whose rules send it back as in a search ──> prerouting (ProbeReturned)
//	HolderPort    ──> likewise, to the holder of its priority ──> prerouting (ProbeAnswers)
//
// No probe is copied twice by the tables of its IP version. Linux 5.10 would skip the second copy.
const (
	ProbeEntered   = "probes-entered"   // in the table of the IP version
	ProbeReturned  = "probes-returned"  // likewise
	ProbeRewritten = "probes-rewritten" // in the netdev table
)

// ProbeAnswers is the set with the source ports of the probes that holders have sent back within answerTime.
const ProbeAnswers = "probe-answers"

const answerTime = 3 * time.Second

// ProbeTTL is the TTL with which a probe is sent.
const ProbeTTL = askTTL

// Foreign returns an address that no host has: the dummy address of IPv4 (RFC 7600), or one from the dummy prefix of IPv6 (RFC 9780).
func Foreign(v4 bool) netip.Addr {
	if v4 {
		return netip.AddrFrom4([4]byte{192, 0, 0, 8})
	}
	return netip.MustParseAddr("100:0:0:1::1")
}

func (v version) foreign() Value { return Address(Foreign(v == four)) }

// probePorts is how many ports belong to the tables of one name. That is enough for 255 links.
const probePorts = 2048

// LoopPort returns the first port of the probes for the tables of a name.
func LoopPort(name string) uint16 {
	const first, blocks = 1 << 15, 1 << 15 / probePorts
	return uint16(first + firstPriority(name)/priorities%blocks*probePorts)
}

// SelfPort returns the second one.
func SelfPort(name string) uint16 { return LoopPort(name) + 1 }

// NeighborPort returns the port of the probe to one of the nodes in one of steering.Table.Neighbors, by their indices.
func NeighborPort(name string, neighbors, node int) uint16 {
	return SelfPort(name) + uint16(1+neighbors*steering.MaxNeighbors+node)
}

// HolderPort returns the port of the probes on steering.Table.Paths.
func HolderPort(name string) uint16 { return LoopPort(name) + probePorts - 1 }

// Priorities returns the priority that sends a probe on each path of the tables that Steering returns.
func Priorities(name string, t steering.Table, k Kernel) map[steering.Path]uint32 {
	out := map[steering.Path]uint32{}
	t.Amended = false // no address matters
	for _, p := range newNode(name, t, k, time.Time{}).paths() {
		for _, v4 := range []bool{true, false} {
			subnet := steering.Subnet{Interface: p.link.Interface, IPv4: v4}
			out[steering.Path{Subnet: subnet, Node: p.Node}] = p.number
		}
	}
	return out
}

// ownPath leads back to this node, through the loopback interface. Its MAC addresses are arbitrary.
func (n node) ownPath() path {
	return path{
		Peer:   steering.Peer{MAC: network.MAC{2, 5: 1}},
		link:   steering.Link{Interface: Loopback.Name, MAC: network.MAC{2, 5: 2}},
		number: firstPriority(n.name) + priorities - 1,
	}
}

// ownProbes returns the rules that send a probe on ownPath, and count it when it arrives as it should.
func (s steer) ownProbes() []Rule {
	p := s.ownPath()
	send := s.chain("probe-to-self", func() []Rule { return []Rule{s.rewrite(p.link, Raw(p.MAC[:]...), Loopback)} })
	arrive := s.chain("probe-from-self", func() (rules []Rule) {
		for _, v := range versions {
			isOwn := NewRule(Is(v.source, v.foreign()), Is(TCPDestinationPort, Uint16(SelfPort(s.name))))
			rules = append(rules, isOwn.Then(s.counter(ProbeRewritten), Drop))
		}
		return rules
	})
	return []Rule{
		NewRule(Is(Priority, p.priority()), Goto(send)),
		NewRule(hasMACs(p.link.MAC, p.MAC), Goto(arrive)),
	}
}

func hasMACs(from, to network.MAC) Match { return Is(RawMACs, Raw(append(to[:], from[:]...)...)) }

// addProbes adds the chains for probes and pings. They come before connection tracking and before all firewalls. What these do with a
// packet on its way through the loopback interface counts, and what they do with a packet from Foreign does not.
func (s search) addProbes() {
	const beforeOthers = -450
	first := LoopPort(s.node.name)
	ports := Between{Field: TCPDestinationPort, First: Uint16(first), Last: Uint16(first + probePorts - 1)}
	isProbe := NewRule(Is(s.source, s.foreign()), ports)
	s.hook("probes-out", Hook{Type: Filter, At: Output, Priority: beforeOthers}, func() []Rule {
		isOwn := isProbe.Then(Is(s.ttl, Uint8(ProbeTTL))) // those of other nodes pass here on their way back
		return []Rule{isOwn.Then(Goto(s.chain("probe-leaves", s.probeLeaves)))}
	})
	s.hook("probes-in", Hook{Type: Filter, At: Prerouting, Priority: beforeOthers}, func() []Rule {
		rules := []Rule{isProbe.Then(Goto(s.chain("probe-arrives", s.probeArrives)))}
		rules = append(rules, s.ifPreflight(Goto(s.chain("preflight", s.preflight)))...)
		return append(rules, s.pings()...)
	})
}

func (s search) probeLeaves() []Rule {
	paths := s.set(Set{Name: "probed", Key: Concat{TCPDestinationPort}, Data: Priority}, s.probed)
	return []Rule{
		NewRule(Assign{Field: Priority, To: Mapped{Key: TCPDestinationPort, Map: paths}}),
		NewRule(IsNot(OutputInterface, Loopback.Value()), s.toLoopback(s.kernel), Drop),
	}
}

func (s search) probeArrives() []Rule {
	loops := NewRule(Is(InputInterface, Loopback.Value()), Is(TCPDestinationPort, Uint16(LoopPort(s.node.name))))
	return []Rule{
		loops.Then(s.counter(ProbeEntered), s.setTTL(backTTL)),
		NewRule(Is(TCPDestinationPort, Uint16(HolderPort(s.node.name))), Goto(s.chain("probe-of-holder", s.probeOfHolder))),
		s.question().Because("the probe of another node"),
		NewRule(s.ttlBetween(backTTL, unsureTTL), s.counter(ProbeReturned)),
		NewRule(Drop),
	}
}

// probeOfHolder returns the rules for a probe that asks whether a holder can be asked, and for the answer.
func (s search) probeOfHolder() (rules []Rule) {
	for _, name := range s.strict() {
		rules = append(rules, NewRule(Is(InputInterface, s.device(name).Value()), Drop).Because("as rp_filter does with clients"))
	}
	answers := s.memory(ProbeAnswers, Concat{TCPSourcePort}, "probes that holders have sent back")
	answered := Remember{Change: Update, Set: answers, Key: TCPSourcePort, Timeout: answerTime}
	rules = append(rules, NewRule(s.ttlBetween(backTTL, unsureTTL), answered))
	if !s.Withheld {
		rules = append(rules, s.questions()...)
	}
	return append(rules, NewRule(Drop))
}

// probed returns the priority of the path for each port of a probe.
func (s search) probed() []Element {
	out := []Element{{Key: Uint16(SelfPort(s.node.name)), Data: s.ownPath().priority()}}
	for i, n := range s.Neighbors {
		for j, node := range n.Nodes {
			for _, p := range s.paths[node] {
				if p.link.Interface == n.Interface && n.IPv4 == (s.version == four) {
					out = append(out, Element{Key: Uint16(NeighborPort(s.node.name, i, j)), Data: p.priority()})
				}
			}
		}
	}
	return out
}
