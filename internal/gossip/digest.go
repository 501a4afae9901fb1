package gossip

import (
	"encoding/binary"
	"hash/fnv"
	"time"
)

// Gossip reaches all members with high probability, but not for certain. In a ring of seven, each member informs only
// some of the others, and packets can be lost. A member that misses a message would otherwise receive its content
// seconds later, with the next exchange of full states. Therefore each heartbeat contains a
// digest of the sender's state: live members, their health, and claims. If the digests of two
// members differ for some time, these exchange their full states.
//
// A digest is the exclusive or of a hash of each fact, so each change costs one operation.

// settleBeats is the number of heartbeat intervals for which a difference must last. Messages on their way take less.
const settleBeats = 2

func hashMember(node string, content []byte) uint64 {
	h := fnv.New64a()
	h.Write([]byte{byte(len(node))})
	h.Write([]byte(node))
	h.Write(content)
	return h.Sum64()
}

// digestsChecks is the first version of memberlist's delegate protocol whose digest shows which claims are Checked. While the
// ring has a member of an earlier version, all members leave that out.
const digestsChecks = 2

// hashClaim leaves out Checked.
func hashClaim(c Claim) uint64 {
	h := fnv.New64a()
	a := c.Addr.As16()
	h.Write(a[:])
	h.Write(binary.BigEndian.AppendUint64(nil, c.Epoch))
	h.Write([]byte(c.Node))
	return h.Sum64()
}

// comparison decides when different digests lead to an exchange of full states.
type comparison struct {
	settle   time.Duration // how long a difference must last
	maxPause time.Duration // maximum time between two exchanges
	own      uint64        // this member's digest when it last differed
	since    time.Time     // when own first differed; zero if there is no difference
	from     string        // the member whose digest differed then
	next     time.Time     // no exchange before this time
	pause    time.Duration // time between the next two exchanges
}

// isDue compares two digests, and reports whether to exchange full states with the sender. If exchanges do not help,
// the time between them doubles up to maxPause. This happens when some members have deleted claims that others still
// hold.
func (c *comparison) isDue(now time.Time, own, theirs uint64, from string) bool {
	if own == theirs {
		if from != c.from {
			return false // others may still differ
		}
		*c = comparison{settle: c.settle, maxPause: c.maxPause, next: c.next}
		return false
	}
	if own != c.own || c.since.IsZero() {
		c.own, c.since, c.from = own, now, from
		return false
	}
	if now.Sub(c.since) < c.settle || now.Before(c.next) {
		return false
	}
	c.pause = min(max(2*c.pause, c.settle), c.maxPause)
	c.next = now.Add(c.pause)
	return true
}
