package rules

import (
	"time"

	. "heraldlb.io/herald/internal/ruleset"
)

// A probe of the return path is a UDP packet to Foreign with the priority ReturnProbePriority. When it is about to leave by the
// default route, it is taken for the answer to a request that came by the next way. It is dropped there.
const (
	ReturnProbeSent    = "probes-sent"
	ReturnProbeArrived = "probes-arrived" // on the other way, with the right MAC addresses
)

// ReturnProbePriority identifies the probes of the return path.
var ReturnProbePriority = firstPriority(returnTable)

// returnProbes returns the rule for probes that are about to leave by one of the ways, which is given by its index.
func returnProbes(b *builder, paths []returnPath, ways []Way, at int) Rule {
	w, next, previous := ways[at], ways[(at+1)%len(ways)], ways[(at+len(ways)-1)%len(ways)]
	chain := b.chain(identifier("probe", w.Name), func() []Rule {
		rules := []Rule{NewRule(hasMACs(w.MAC, previous.MAC), b.counter(ReturnProbeArrived), Drop)}
		for _, r := range paths {
			_, others := r.flows()
			pretend := Remember{Change: Update, Set: r.hops(others, next), Key: others.response, Timeout: time.Second, Data: RawSourceMAC}
			send := NewRule(Is(r.destination, r.foreign()), b.counter(ReturnProbeSent), pretend, Jump(r.answerChain(w)))
			rules = append(rules, send.Because("its hop is the MAC address of this way"))
		}
		return append(rules, NewRule(Drop))
	})
	return NewRule(Is(Priority, Class(ReturnProbePriority)), Goto(chain))
}
