package rules

import (
	"fmt"
	"iter"
	"net/netip"

	. "heraldlb.io/herald/internal/ruleset"
	"heraldlb.io/herald/internal/steering"
)

// Three lookups find the node that serves a packet. Each leaves a number in the packet's priority (see Numbering):
//
//	address ──> its group of nodes;  group and bucket ──> a node;  node ──> the chain that sends the packet
//
// So a Service has no chain or map of its own.

// hashSeed is the same on all nodes, and in all versions. It must differ from the seeds with which routers and switches
// distribute packets.
const hashSeed = 0x68657261

// groups collects the buckets of the groups in a table.
type groups struct {
	numbering *Numbering
	nodes     map[string]fmt.Stringer // their numbers, by name
	numbers   map[string]fmt.Stringer // of the groups, by name
	buckets   map[int][]Element       // by how many a group has
}

func (n node) newGroups() *groups {
	return &groups{n.kernel.Numbers, map[string]fmt.Stringer{}, map[string]fmt.Stringer{}, map[int][]Element{}}
}

// node returns the number of a node. All of its buckets share the value.
func (g *groups) node(name string) fmt.Stringer {
	if g.nodes[name] == nil {
		g.nodes[name] = g.numbering.of("node", name)
	}
	return g.nodes[name]
}

// add adds a group with its buckets, and returns its number.
func (g *groups) add(group steering.Group) fmt.Stringer {
	name := group.Name()
	if g.numbers[name] == nil {
		number, serving := g.numbering.of("group", name), group.Serving()
		all := g.buckets[len(serving)]
		for bucket, i := range serving {
			all = append(all, Element{Key: Pair(number, bucketNumbers[bucket]), Data: g.node(group.Nodes[i].Name)})
		}
		g.numbers[name], g.buckets[len(serving)] = number, all
	}
	return g.numbers[name]
}

var bucketNumbers = func() (out [steering.Buckets]Value) {
	for i := range out {
		out[i] = Number(i)
	}
	return out
}()

// distribute returns the rule that sends the packets from a link to the nodes that serve them.
func (s steer) distribute(l steering.Link, v version) Rule {
	addresses := s.addresses("distributed"+v.name, v, s.distributed())
	return NewRule(In(v.destination, addresses), Goto(s.chain(identifier("distribute"+v.name, l.Interface), func() []Rule {
		return []Rule{
			NewRule(Jump(s.chain("group"+v.name, func() []Rule { return s.findGroup(v) }))),
			NewRule(VerdictMap{Key: Priority, Map: s.nodesOn(l)}),
			NewRule(Assign{Field: Priority, To: noPriority}).Because("this node serves it, also in place of one that is not on the link"),
		}
	})))
}

// distributed yields the addresses that several nodes serve together.
func (n node) distributed() iter.Seq[netip.Addr] {
	return n.having(func(set steering.Set) bool { return !set.IsEmpty() })
}

// having yields the addresses whose set has a property.
func (n node) having(property func(steering.Set) bool) iter.Seq[netip.Addr] {
	return func(yield func(netip.Addr) bool) {
		for addr, name := range n.Addresses {
			if property(n.Sets[name]) && !yield(addr) {
				return
			}
		}
	}
}

// findGroup returns the rules that find the group of a packet, and go on to its bucket. Fragments have no port, so the bucket of
// other protocols than TCP does not depend on it. The entry node answers pings itself, and searches for the connection of an ICMP error.
func (s steer) findGroup(v version) (rules []Rule) {
	byClient := s.findNode("by-client"+v.name, v.source)
	affinity := NewRule(Is(Transport, TCP), s.groupOf("affinity", v, steering.Set.WithAffinity), byClient)
	if s.RewrittenAt == "" {
		byPort := s.findNode("by-port"+v.name, v.source, TCPSourcePort)
		rules = []Rule{NewRule(v.unfragmented(), Is(Transport, TCP), s.groupOf("tcp", v, steering.Set.ByPort), byPort), affinity}
	} else {
		rules = []Rule{affinity, NewRule(Is(Transport, TCP), Accept).Because("the network changes some packets between nodes")}
	}
	return append(rules,
		NewRule(Is(Transport, UDP), s.groupOf("udp", v, steering.Set.Datagrams), byClient),
		NewRule(IsNot(Transport, v.icmp), s.groupOf("other", v, steering.Set.Rest), byClient),
	)
}

// groupOf returns the statement that finds the group for a kind of traffic. Its rule ends if the address has none.
func (s steer) groupOf(kind string, v version, group func(steering.Set) steering.Group) Assign {
	hasGroup := func(set steering.Set) bool { return len(group(set).Nodes) > 0 }
	number := func(addr netip.Addr) fmt.Stringer { return s.groups.add(group(s.node.Sets[s.Addresses[addr]])) }
	groups := s.byAddress(Set{Name: "groups" + v.name + "-" + kind, Data: Priority}, v, s.having(hasGroup), number)
	return Assign{Field: Priority, To: Mapped{Key: v.destination, Map: groups}}
}

// findNode returns the verdict that finds the node of a packet's bucket. Only one of the maps has its group.
func (s steer) findNode(name string, hashed ...*Field) Verdict {
	return Goto(s.chain(name, func() (rules []Rule) {
		for _, count := range steering.BucketCounts {
			bucket := Both{First: Priority, Second: Hash{Of: hashed, Modulus: count, Seed: hashSeed}}
			rules = append(rules, NewRule(Assign{Field: Priority, To: Mapped{Key: bucket, Map: bucketMap(count)}}, Return))
		}
		return rules
	}))
}

func bucketMap(count int) string { return fmt.Sprint("buckets-", count) }

// addBuckets adds the maps of findNode, after all groups are known.
func (s steer) addBuckets() {
	for _, count := range steering.BucketCounts {
		s.set(Set{Name: bucketMap(count), Key: Concat{Priority, Numbers}, Data: Priority}, func() []Element { return s.groups.buckets[count] })
	}
}

// nodesOn adds the map that sends a packet to the node of its number.
func (s steer) nodesOn(l steering.Link) string {
	return s.set(Set{Name: identifier("nodes", l.Interface), Key: Concat{Priority}, Data: Verdicts}, func() (out []Element) {
		for _, p := range s.paths {
			if p.link.Interface == l.Interface {
				out = append(out, Element{Key: s.kernel.Numbers.of("node", p.Node), Data: s.send(p)})
			}
		}
		return out
	})
}
