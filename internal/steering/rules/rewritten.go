package rules

import (
	"time"

	. "heraldlb.io/herald/internal/ruleset"
)

// A switch that tracks connections takes a packet between nodes for a new connection. If the switch has translated the client's
// packet, the two collide, and the new one gets another source port. Probes do not show this, because they were not translated.
//
// So a node checks that each packet that comes back belongs to a connection about which it has asked. If one does not, it handles
// that client as without steering. The container reads the counter, and the nodes step back.

// Rewritten is the counter of these packets, in the table of each IP version.
const Rewritten = "rewritten"

const (
	// recentTime is how long a packet can come back after another one has ended the search for its connection.
	recentTime = 10 * time.Second
	// rewrittenTime is longer than the container needs to read the counter.
	rewrittenTime = time.Minute
)

// checkReturned returns the rule that drops a packet that comes back changed.
func (s search) checkReturned() Rule {
	unexpected := s.chain("unexpected", func() []Rule {
		client := Remember{Change: Update, Set: s.rewritten(), Key: s.source, Timeout: rewrittenTime}
		return []Rule{
			NewRule(In(s.flow, s.recent()), Return),
			NewRule(In(s.destination, s.overflowed()), Return),
			NewRule(Is(Transport, TCP), s.fromPeer(), s.counter(Rewritten), client, Drop).Because("the network has changed its port"),
		}
	})
	return NewRule(s.ttlBetween(backTTL, unsureTTL), NotIn(s.flow, s.searched()), Jump(unexpected))
}

// firstPackets returns the rules that check the way of new connections with distribution AllNodes. These have no search. But if
// their port was changed, the client ignores the answer and repeats its SYN. That one goes to the entry node and back.
func (s search) firstPackets() []Rule {
	if len(s.sorted(s.distributed)) == 0 {
		return nil
	}
	isDistributed := In(s.destination, s.addresses("distributed", s.version, s.distributed))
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

func (s search) recent() string {
	return s.memory("recent", s.flow, "further connections whose packets can come back")
}
func (s search) overflowed() string {
	return s.memory("overflowed", Concat{s.destination}, "addresses with more searches than can be remembered")
}
func (s search) rewritten() string {
	return s.memory("rewritten", Concat{s.source}, "clients whose packets the network changes between nodes")
}
