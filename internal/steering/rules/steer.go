package rules

import (
	"hash/fnv"
	"maps"
	"slices"

	"heraldlb.io/herald/internal/network"
	. "heraldlb.io/herald/internal/ruleset"
	"heraldlb.io/herald/internal/steering"
)

const (
	// beforeTracking is the priority of the netdev table's chains.
	beforeTracking = -500
	// interactive (TC_PRIO_INTERACTIVE) gives a forwarded packet priority over this node's own ones, on interfaces that send
	// important packets first. Otherwise, acknowledgements would wait behind this node's downloads, and slow down those of others.
	interactive = 6
	// usualTTL replaces network.ClientTTL, so that the next node does not steer the packet again.
	usualTTL = 64
)

// path is another node on one of this node's links.
type path struct {
	steering.Peer
	link   steering.Link
	number uint32 // see priority
}

// priority marks the packets that are to take the path. Firewalls change marks, but not priorities.
func (p path) priority() Value { return Class(p.number) }

// chain returns the name of the chain that sends frames on the path. Names of nodes have no underscores.
func (p path) chain() string { return identifier("to", p.Node+"_"+p.link.Interface) }

// paths returns the other nodes of each link. Those that have just been deleted are left out.
func (n node) paths() (out []path) {
	for l, link := range n.Links {
		for _, peer := range link.Peers {
			if i, known := slices.BinarySearch(n.Nodes, peer.Node); known {
				out = append(out, path{peer, link, n.pathNumber(l, i)})
			}
		}
	}
	return out
}

// pathNumber returns the number of a path, by the indices of its link and its node.
func (n node) pathNumber(link, node int) uint32 {
	return firstPriority(n.name) + uint32(link*len(n.Nodes)+node)
}

// priorities is how many priorities belong to the tables of one name.
const priorities = 1 << 16

// firstPriority returns the first of them. Other programs use small numbers, or traffic classes such as 1:1.
func firstPriority(name string) uint32 {
	h := fnv.New32a()
	h.Write([]byte(name))
	return (h.Sum32()>>2 | 1<<30) &^ (priorities - 1)
}

// prioritiesFrom matches a block of them.
func prioritiesFrom(first uint32) Between {
	return Between{Field: Priority, First: Class(first), Last: Class(first + priorities - 1)}
}

// steer builds the netdev table.
type steer struct {
	node
	*builder
	paths  []path
	groups *groups
}

func (n node) netdevTable() Table {
	s := steer{n, newBuilder(Netdev, n.name, n.deadline, n.Changed...), n.paths(), n.newGroups()}
	s.hook("from-searches", Hook{Type: Filter, At: Ingress, Device: Loopback, Priority: beforeTracking}, s.fromSearches)
	egress := n.hasEgress()
	if n.hasIngress() {
		for _, l := range n.Links {
			s.addIngress(l)
		}
	}
	for _, name := range n.kernel.Uplinks { // if each node has an uplink of its own, answers to pods arrive there
		if egress && !slices.ContainsFunc(n.Links, func(l steering.Link) bool { return l.Interface == name }) {
			s.addIngress(steering.Link{Interface: name})
		}
	}
	if n.hasIngress() {
		s.addBuckets()
	}
	return s.builder.Table
}

func (n node) hasEgress() bool { return len(n.Egress.Addresses) > 0 && len(n.Links) > 0 }

// hasIngress reports whether the netdev table sees the packets that arrive on the links.
func (n node) hasIngress() bool { return n.hasEgress() || len(n.whole.Sets) > 0 }

// fromSearches returns the rules that send packets from the loopback interface to other nodes.
func (s steer) fromSearches() []Rule {
	removed := NewRule(prioritiesFrom(firstPriority(s.name)), Drop).Because("its node has just been removed")
	return slices.Concat([]Rule{s.restoreFlags(), s.byPriority()}, s.ownProbes(), []Rule{removed})
}

// byPriority returns a rule that sends a packet on the path of its priority.
func (s steer) byPriority() Rule {
	paths := s.set(Set{Name: "paths", Key: Concat{Priority}, Data: Verdicts}, func() (out []Element) {
		for _, p := range s.paths {
			out = append(out, Element{Key: p.priority(), Data: s.send(p)})
		}
		for _, p := range s.newcomers() {
			out = append(out, Element{Key: p.priority(), Data: s.sendToNewcomer(p.link)})
		}
		return out
	})
	return NewRule(VerdictMap{Key: Priority, Map: paths})
}

// send returns the verdict that sends a frame on a path.
func (s steer) send(p path) Verdict {
	return Goto(s.chain(p.chain(), func() []Rule {
		count := NewRule(IsNot(InputInterface, Loopback.Value()), s.count(p.Node))
		return []Rule{count, s.rewrite(p.link, Raw(p.MAC[:]...), s.device(p.link.Interface))}
	}))
}

// rewrite returns the rule that sends a frame through an interface, from this node's MAC address on a link to another one.
func (s steer) rewrite(l steering.Link, to Expression, device Interface) Rule {
	send := []Statement{Forward{Device: device}}
	if s.kernel.NoForward {
		send = []Statement{Copy{Device: device}, Drop}
	}
	return NewRule(
		Assign{Field: RawSourceMAC, To: Raw(l.MAC[:]...)}, Assign{Field: RawDestinationMAC, To: to},
		Assign{Field: Priority, To: Class(interactive)},
	).Then(send...).Because("with other MAC addresses")
}

// addIngress adds the rules that forward packets from an interface to the node that serves them.
func (s steer) addIngress(l steering.Link) {
	hook := Hook{Type: Filter, At: Ingress, Device: s.device(l.Interface), Priority: beforeTracking}
	s.hook(identifier("ingress", l.Interface), hook, func() []Rule {
		rules := []Rule{NewRule(IsNot(PacketType, ThisHost), Accept).Because("for another host: a switch has flooded it")}
		if isLink := l.MAC != (network.MAC{}); isLink { // and not only an uplink
			rules = append(rules, s.rememberNewcomers(l)...)
			rules = append(rules, s.learnExempt(l)...)
		}
		rules = append(rules, s.until(deadlineChain))
		steer := func(v version) Verdict {
			return Goto(s.chain(identifier("steer"+v.name, l.Interface), func() []Rule { return s.steered(l, v) }))
		}
		for _, v := range versions {
			asClient := NewRule(Is(v.ttl, Uint8(network.ClientTTL)), v.setTTL(usualTTL), steer(v))
			rules = append(rules, asClient.Because("another node tries the address as a client"))
		}
		rules = append(rules, NewRule(In(EtherSource, s.peers(l)), Accept).Because("another node has steered it"))
		for _, v := range versions {
			rules = append(rules, NewRule(Is(Protocol, v.protocol), steer(v)))
		}
		return rules
	})
}

// peers adds the set with the MAC addresses of the other nodes on a link.
func (s steer) peers(l steering.Link) string {
	return s.set(Set{Name: identifier("peers", l.Interface), Key: Concat{EtherSource}}, func() (out []Element) {
		all := map[string]Value{}
		for _, p := range l.Peers {
			for _, mac := range append(slices.Clip(p.PortMACs), p.MAC) {
				all[string(mac[:])] = MAC(mac)
			}
		}
		for _, key := range slices.Sorted(maps.Keys(all)) {
			out = append(out, Element{Key: all[key]})
		}
		return out
	})
}

// steered returns the rules for the packets of one IP version that come from a client.
func (s steer) steered(l steering.Link, v version) []Rule {
	rules := []Rule{NewRule(v.ttlBetween(backTTL, askTTL), Accept).Because("in the search of a node that is new to this one")}
	rules = append(rules, s.answers(l, v)...)
	if len(l.Peers) == 0 {
		return rules
	}
	return append(rules, s.serveExempt(v), s.distribute(l, v))
}
