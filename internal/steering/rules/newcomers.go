package rules

import (
	"slices"
	"time"

	. "heraldlb.io/herald/internal/ruleset"
	"heraldlb.io/herald/internal/steering"
)

// A newcomer is a node that has joined or returned since the rules were written. It gets its share of the connections all the same,
// and asks this node for them. If this node's speaker or container hangs, that can go on for long.
//
// The tables of the IP versions have no path for a newcomer. So the netdev table remembers from which MAC address a question came,
// and sends the packet back there. It does so only where it sees all packets anyway. Without distribution AllNodes, a node that
// joins gets connections only if these would break without steering.

// newcomers returns a path for the newcomers on each link. It has the priority that this node would have as a peer.
func (n node) newcomers() (out []path) {
	self, known := slices.BinarySearch(n.Nodes, n.Self)
	if !known || !n.hasIngress() {
		return nil
	}
	for l, link := range n.Links {
		out = append(out, path{link: link, number: n.pathNumber(l, self)})
	}
	return out
}

// askers adds the map with the newcomer that has asked about a client.
func (s steer) askers(l steering.Link, v version) string {
	name := identifier("askers"+v.name, l.Interface)
	return s.set(Set{Name: name, Key: Concat{v.source}, Data: RawSourceMAC, Size: maxRemembered}, nil)
}

// rememberNewcomers returns the rules that remember who has asked a question on a link.
func (s steer) rememberNewcomers(l steering.Link) (rules []Rule) {
	for _, v := range versions {
		remember := func(change Change, timeout time.Duration) Remember {
			return Remember{Change: change, Set: s.askers(l, v), Key: v.source, Timeout: timeout, Data: RawSourceMAC}
		}
		// In a rule with EtherSource, nft would list RawSourceMAC by its name, and then not load it.
		replace := s.chain(identifier("newcomer"+v.name, l.Interface), func() []Rule {
			return []Rule{NewRule(remember(Delete, 0), remember(Add, searchTime))}
		})
		question := NewRule(Is(v.ttl, Uint8(askTTL)), NotIn(EtherSource, s.peers(l)))
		rules = append(rules, question.Then(Jump(replace)).Because("a node that is new to this one asks"))
	}
	return rules
}

// sendToNewcomer returns the verdict that sends a packet back to the newcomer that has asked about it.
func (s steer) sendToNewcomer(l steering.Link) Verdict {
	return Goto(s.chain(identifier("to-newcomer", l.Interface), func() (rules []Rule) {
		for _, v := range versions {
			asker := Mapped{Key: v.source, Map: s.askers(l, v)}
			rules = append(rules, s.rewrite(l, asker, s.device(l.Interface)))
		}
		return append(rules, NewRule(Drop))
	}))
}

// fromNewcomers returns the rules that give a verdict for the questions of newcomers.
func (s search) fromNewcomers(then Verdict) (rules []Rule) {
	for _, p := range s.newcomers() {
		onLink := Is(InputInterface, s.device(p.link.Interface).Value())
		question := NewRule(Is(s.ttl, Uint8(askTTL)), onLink).Because("a node that is new to this one asks")
		rules = append(rules, s.onPath(question, p, then)...)
	}
	return rules
}
