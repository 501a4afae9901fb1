package rules

import (
	"time"

	. "heraldlb.io/herald/internal/ruleset"
	"heraldlb.io/herald/internal/steering"
)

// A switch that tracks connections takes a packet between nodes for a new connection. If the switch has translated the client's
// packet, the two collide, and the new one gets another source port. Probes do not show this, because they were not translated.
//
// So a node checks that each packet that comes back belongs to a connection about which it has asked. If one does not, it handles
// that client as without steering, and remembers the connection as evidence for the container. That is too late for this
// connection, so package preflight asks the same question before an address moves by choice.

// That package's test packets have PreflightAck as their acknowledgment number, or begin their UDP data with PreflightData. So the
// same four bytes follow the first eight of both protocols.
const (
	PreflightAck  = 0x68657261
	PreflightData = "hera\xd1\x7e\x57\x00"
)

// ifPreflight returns the rules that give a verdict for these packets. The comparison of the TTL comes first, because it excludes
// nearly all others.
func (v version) ifPreflight(then Verdict) []Rule {
	inSearch := NewRule(v.ttlBetween(backTTL, askTTL)).Because("a test before a move")
	return []Rule{
		inSearch.Then(Is(TCPAck, Uint32(PreflightAck)), then),
		inSearch.Then(Is(Transport, UDP), Is(UDPData, Raw([]byte(PreflightData)...)), then),
	}
}

// preflight returns the rules for such a packet. They also apply on a node that does not steer. Its pod would answer with a reset,
// which a careless firewall could take for the end of the real connection.
func (s search) preflight() []Rule {
	return []Rule{s.question(), NewRule(Drop).Because("it is back at the node that has sent it")}
}

// Changed is the set of these connections, in the table of each IP version, and ChangedClients that of their clients. One client can
// fill the former. The keys of both begin with the client's address.
const Changed, ChangedClients = "changed", "changed-clients"

const (
	// recentTime is how long a packet can come back after another one has ended the search for its connection.
	recentTime = 10 * time.Second
	// rewrittenTime is how long no search begins for a client. Meanwhile, it learns that its connections have ended.
	rewrittenTime = time.Minute
	// evidenceTime is how long a changed packet counts. Nothing authenticates it, and the network can be repaired.
	evidenceTime = time.Hour
	// maxChanged limits these two sets, which the container reads every few seconds.
	maxChanged = 256
)

// checkReturned returns the rule that drops a packet that comes back changed.
func (s search) checkReturned() Rule {
	changed := s.chain(s.named("port-changed"), func() []Rule {
		skipClient := NewRule(Remember{Change: Update, Set: s.rewritten(), Key: s.source, Timeout: rewrittenTime})
		if s.transport == udp {
			return []Rule{skipClient, NewRule(Drop)}
		}
		return append(s.keepEvidence(Rule{}), skipClient, NewRule(notFirst, Drop), s.backToEntry(Rule{}))
	})
	unexpected := s.chain(s.named("unexpected"), func() []Rule {
		return []Rule{
			NewRule(In(s.flow, s.recent()), Return),
			NewRule(In(s.destination, s.overflowed()), Return),
			NewRule(Is(Transport, s.transport.number), s.fromPeer(), Goto(changed)).Because("the network has changed its port"),
		}
	})
	return NewRule(s.ttlBetween(backTTL, unsureTTL), NotIn(s.flow, s.searched()), Jump(unexpected))
}

// skipRewritten returns the rules that begin no search for a client whose packets are changed. Its further TCP connections are
// evidence too. UDP flows do not count, so that a flood of them cannot make nodes stop steering TCP.
func (s search) skipRewritten() (rules []Rule) {
	isRewritten := NewRule(In(s.source, s.rewritten()))
	if s.transport == tcp {
		rules = append(s.keepEvidence(isRewritten), s.backToEntry(isRewritten.Then(s.fromPeer())))
	}
	return append(rules, isRewritten.Then(Accept).Because("as without steering"))
}

// keepEvidence completes a rule once for each set of evidence, because a full set ends its rule.
func (s search) keepEvidence(r Rule) []Rule {
	client := Remember{Change: Update, Set: s.changedClients(), Key: s.source, Timeout: evidenceTime}
	return []Rule{r.Then(s.remember(Update, s.changed(), evidenceTime)), r.Then(client)}
}

// backToEntry completes a rule for a packet that the network has changed on its way from the entry node.
func (s search) backToEntry(r Rule) Rule {
	return r.Then(s.sendWith(exemptTTL), s.toSender()).Because("the entry node is to serve this client")
}

// exempt returns the statement with which an entry node remembers to serve the TCP connections of a client itself.
func (s steer) exempt(v version) Remember {
	const comment = "clients whose packets the network changes between nodes"
	set := s.set(Set{Name: "exempt" + v.name, Key: Concat{v.source}, Size: maxRemembered, Comment: comment}, nil)
	return Remember{Change: Update, Set: set, Key: v.source, Timeout: evidenceTime}
}

// learnExempt returns the rules for a packet that a serving node sends back because it was changed.
func (s steer) learnExempt(l steering.Link) (rules []Rule) {
	for _, v := range versions {
		sentBack := NewRule(Is(v.ttl, Uint8(exemptTTL)), In(EtherSource, s.peers(l)))
		rules = append(rules, sentBack.Then(s.exempt(v), Drop).Because("the network has changed its port"))
	}
	return rules
}

// serveExempt returns the rule that keeps the TCP packets of such a client on this node, for as long as it sends some.
func (s steer) serveExempt(v version) Rule {
	renew := s.exempt(v)
	return NewRule(In(v.source, renew.Set), Is(Transport, TCP), renew, Accept).Because("as without steering")
}

// firstPackets returns the rules that check the way of new connections with distribution AllNodes. These have no search. But if
// their port was changed, the client ignores the answer and repeats its SYN. That one goes to the entry node and back.
func (s search) firstPackets() []Rule {
	if !s.whole.Distributes(s.version.has) {
		return nil
	}
	isDistributed := In(s.destination, s.addresses("distributed", s.version, s.distributed()))
	repeated := s.chain("repeated-syn", func() []Rule {
		return []Rule{
			NewRule(notFirst, Return),
			s.question(),
			s.checkReturned(),
			NewRule(s.ttlBetween(backTTL, unsureTTL), s.fromPeer(), Accept),
			NewRule(s.ttlBetween(backTTL, highestTTL), Drop).Because("it could pass for one that comes back"),
			NewRule(s.fromPeer(), s.remember(Update, s.recent(), recentTime), s.sendWith(askTTL), s.toSender()),
		}
	})
	syn := s.chain("syn", func() []Rule {
		return []Rule{
			NewRule(s.ttlBetween(backTTL, highestTTL), isDistributed, Goto(repeated)),
			NewRule(AnyFlag{Field: State, Flags: Established}, isDistributed, Goto(repeated)),
		}
	})
	return []Rule{NewRule(AnyFlag{Field: TCPFlags, Flags: SYN}, Jump(syn))}
}

// changed adds both sets of evidence, and returns the name of that for connections.
func (s search) changed() string {
	s.changedClients()
	return s.set(Set{Name: Changed, Key: s.flow, Size: maxChanged, Comment: "connections that the network has changed"}, nil)
}
func (s search) changedClients() string {
	return s.set(Set{Name: ChangedClients, Key: Concat{s.source}, Size: maxChanged, Comment: "clients of changed connections"}, nil)
}
func (s search) recent() string {
	return s.memory("recent", s.flow, "further connections whose packets can come back")
}
func (s search) overflowed() string {
	return s.memory("overflowed", Concat{s.destination}, "addresses with more searches than can be remembered")
}
func (s search) rewritten() string {
	return s.memory("rewritten", Concat{s.source}, "clients whose packets the network changes between nodes")
}
