package rules

import (
	"slices"
	"time"

	. "heraldlb.io/herald/internal/ruleset"
)

// Nothing splits a packet that is sent by another way than that of its route. If that way has a smaller MTU, answers that do not
// fit follow the routes. The length of a TCP packet says nothing, because the network card splits it. So the client's maximum
// segment size decides.

// fragmentsTime is how long other packets follow one that does not fit, so that all fragments of a datagram take one way.
const fragmentsTime = time.Second

// headerSize returns the size of the IP header.
func (v version) headerSize() int {
	if v == four {
		return 20
	}
	return 40
}

// exceeds matches packets that are larger than an MTU.
func (v version) exceeds(mtu int) Match {
	if v == four {
		return Above(IPLength, Uint16(uint16(mtu)))
	}
	return Above(IP6PayloadLength, Uint16(uint16(mtu-v.headerSize())))
}

// jumbo adds the set of clients that come by a way, and accept larger TCP segments than it can carry.
func (r returnPath) jumbo(w Way) string {
	return r.set(Set{Name: r.nameOf("jumbo", w), Key: Concat{r.source}, Size: maxRemembered}, nil)
}

// learnSegmentSize returns the rules that fill the set jumbo, if another way has a larger MTU.
func (r returnPath) learnSegmentSize(w Way) []Rule {
	if !slices.ContainsFunc(r.ways, func(o Way) bool { return o.MTU > w.MTU }) {
		return nil
	}
	const tcpHeaderSize = 20
	remember := Remember{Change: Update, Set: r.jumbo(w), Key: r.source, Timeout: hopTime}
	return []Rule{
		NewRule(Above(TCPSegmentSize, Uint16(uint16(w.MTU-r.headerSize()-tcpHeaderSize))), remember),
		NewRule(In(r.source, r.jumbo(w)), remember),
	}
}

// tooLarge returns the rules that leave answers on the way w if they do not fit the way of their requests.
func (r returnPath) tooLarge(w Way) (rules []Rule) {
	_, others := r.flows()
	for _, o := range r.ways {
		if o.MTU >= w.MTU {
			continue
		}
		comment := "too large for " + o.Name
		oversized := r.set(Set{Name: "oversized" + r.name, Key: Concat{r.destination}, Size: maxRemembered}, nil)
		remember := Remember{Change: Update, Set: oversized, Key: r.destination, Timeout: fragmentsTime}
		cameByIt := finds(others.response, r.hops(others, o), RawSourceMAC, w)
		rules = append(rules,
			NewRule(Is(Transport, TCP), In(r.destination, r.jumbo(o)), Accept).Because(comment),
			others.only.Then(r.exceeds(o.MTU)).Then(cameByIt...).Then(remember),
			others.only.Then(In(r.destination, oversized), Accept).Because(comment))
	}
	return rules
}
