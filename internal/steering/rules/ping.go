package rules

import (
	"slices"

	. "heraldlb.io/herald/internal/ruleset"
)

// pings returns the rules that drop the pings that the speaker answers. It gets them before these rules. The kernel would route
// them on, and send errors to the client. In mode IPVS, kube-proxy would reject them.
func (s search) pings() []Rule {
	if !s.hasAny(s.whole.Pinged) {
		return nil
	}
	request := Is(ICMPType, EchoRequest)
	if s.version == six {
		request = Is(ICMPv6Type, EchoRequestV6)
	}
	answered := s.chain("ping", func() []Rule {
		rules := []Rule{s.until(deadlineChain)}
		for _, fromOutside := range s.entries() {
			rules = append(rules, NewRule(fromOutside, Drop).Because("the speaker answers"))
		}
		return rules
	})
	return []Rule{NewRule(request, In(s.destination, s.addresses("pinged", s.version, slices.Values(s.Pinged))), Goto(answered))}
}
