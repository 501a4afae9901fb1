package rules

import (
	"maps"

	. "heraldlb.io/herald/internal/ruleset"
)

// dropUntranslated drops the packets for the addresses that this node still serves, although kube-proxy's rules are gone. The kernel
// would send them to the router, which sends them back until their TTL ends. Other addresses are routed to a node that works.
func (s search) dropUntranslated() {
	if !s.Flushed || len(s.sorted(maps.Keys(s.whole.Served))) == 0 {
		return
	}
	s.hook("untranslated", Hook{Type: Filter, At: Forwarding}, func() []Rule {
		isServed := In(s.destination, s.addresses("served", s.version, maps.Keys(s.Served)))
		rules := []Rule{s.until(searchDeadlineChain)}
		for _, fromOutside := range s.entries() {
			rules = append(rules, NewRule(fromOutside, isServed, Drop).Because("kube-proxy has no rules"))
		}
		return rules
	})
}
