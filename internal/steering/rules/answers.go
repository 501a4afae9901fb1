package rules

import (
	"maps"
	"time"

	. "heraldlb.io/herald/internal/ruleset"
	"heraldlb.io/herald/internal/steering"
)

const (
	// datagramTime is the maximum time between two fragments of a datagram. In a network, they follow each other immediately.
	datagramTime = 2 * time.Second
	// maxDatagrams limits how many fragmented datagrams a node remembers, so that a flood needs no more memory.
	maxDatagrams = 1 << 16
)

// answers returns the rule that sends answers to connections of pods to the node of each pod, if there are such connections.
func (s steer) answers(l steering.Link, v version) []Rule {
	if len(v.sorted(maps.Keys(s.Egress.Addresses))) == 0 {
		return nil
	}
	addresses := s.addresses("egress"+v.name, v, maps.Keys(s.Egress.Addresses))
	byPort := s.chain(identifier("answers"+v.name, l.Interface), func() []Rule { return s.byPort(l, v) })
	return []Rule{NewRule(In(v.destination, addresses), Jump(byPort))}
}

// byPort returns the rules that give an answer the priority of the path to the node that has its port. Other packets return.
func (s steer) byPort(l steering.Link, v version) []Rule {
	datagram, echoReply, echoID := Concat{IPID, IPSource}, Is(ICMPType, EchoReply), ICMPID
	if v == six {
		datagram, echoReply, echoID = Concat{IP6FragmentID, IP6Source}, Is(ICMPv6Type, EchoReplyV6), ICMPv6ID
	}
	datagrams := s.set(Set{Name: "fragmented" + v.name, Key: datagram, Data: Priority, Size: maxDatagrams}, nil)
	deliver := Goto(s.chain("deliver"+v.name, func() []Rule {
		remember := Remember{Change: Update, Set: datagrams, Key: datagram, Timeout: datagramTime, Data: Priority}
		return []Rule{v.firstFragment().Then(remember), s.byPriority(), NewRule(Accept).Because("for a pod of this node")}
	}))
	likeFirst := Assign{Field: Priority, To: Mapped{Key: datagram, Map: datagrams}}
	rules := []Rule{
		NewRule(v.laterFragment(), likeFirst, deliver).Because("follows the first fragment"),
		NewRule(v.laterFragment(), Return),
	}
	rules = append(rules, s.skipServicePorts(v)...)
	byRange := func(name string, key, port *Field) Assign {
		set := Set{Name: identifier(name, l.Interface), Key: Concat{key}, Ranges: true, Data: Priority}
		ranges := s.set(set, func() []Element { return s.ranges(l) })
		return Assign{Field: Priority, To: Mapped{Key: port, Map: ranges}}
	}
	for _, port := range destinationPorts {
		rules = append(rules, NewRule(byRange("ports", TCPDestinationPort, port), deliver))
	}
	return append(rules, NewRule(echoReply, byRange("pings", ICMPID, echoID), deliver))
}

var destinationPorts = []*Field{TCPDestinationPort, UDPDestinationPort, SCTPDestinationPort}

// skipServicePorts returns the rules that return the packets of clients, although their port is in the range of a node.
func (s steer) skipServicePorts(v version) (rules []Rule) {
	addresses := v.sorted(maps.Keys(s.Egress.Ports))
	if len(addresses) == 0 {
		return nil
	}
	ports := s.set(Set{Name: "service-ports" + v.name, Key: Concat{v.destination, TCPDestinationPort}}, func() (out []Element) {
		for _, addr := range addresses {
			for _, port := range s.Egress.Ports[addr] {
				out = append(out, Element{Key: Pair(Address(addr), Uint16(port))})
			}
		}
		return out
	})
	for _, port := range destinationPorts {
		rules = append(rules, NewRule(In(Concat{v.destination, port}, ports), Return).Because("from a client"))
	}
	return rules
}

// ranges returns the priority for each range of source ports. A node that is not on this link gets its answers through another.
func (s steer) ranges(l steering.Link) (out []Element) {
	priorities := map[string]Value{s.Self: Class(0)}
	for _, p := range s.paths {
		if _, known := priorities[p.Node]; !known || p.link.Interface == l.Interface {
			priorities[p.Node] = p.priority()
		}
	}
	for r, holder := range s.Egress.Holders {
		if holder == steering.Nobody {
			continue
		}
		if priority, reached := priorities[s.Nodes[holder]]; reached {
			out = append(out, Element{Key: Range(steering.PortsIn(r)), Data: priority})
		}
	}
	return out
}

// The bits of IPFragment (RFC 791, section 3.1).
const dontFragment, moreFragments, fragmentOffset = 0x4000, 0x2000, 0x1fff

func fragmentBits(mask uint16) Masked { return Masked{Field: IPFragment, Mask: Uint16(mask)} }

func (v version) unfragmented() Match {
	if v == four {
		return Is(fragmentBits(moreFragments|fragmentOffset), Uint16(0))
	}
	return Is(IP6Fragment, Missing)
}

func (v version) firstFragment() Rule {
	if v == four {
		return NewRule(Is(fragmentBits(moreFragments|fragmentOffset), Uint16(moreFragments)))
	}
	return NewRule(Is(IP6MoreFragments, Uint8(1)), Is(IP6FragmentOffset, Uint16(0)))
}

// laterFragment matches the fragments that have no ports.
func (v version) laterFragment() Match {
	if v == four {
		return IsNot(fragmentBits(fragmentOffset), Uint16(0))
	}
	return IsNot(IP6FragmentOffset, Uint16(0))
}
