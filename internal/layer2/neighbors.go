package layer2

import (
	"cmp"
	"net/netip"
	"slices"
	"time"
)

const (
	maxNeighbors = 8 // that a port remembers, so that the number of requests does not depend on the number of hosts
	enoughPeers  = 3 // number of known peers at which the search for neighbors ends

	// maxSeekWait is the longest time between two searches for neighbors.
	maxSeekWait = time.Minute

	// staleAfter is the time after which a neighbor's last sign of life no longer counts.
	staleAfter = 10 * time.Second
)

// neighbors are hosts on a port's link that are asked for signs of life. It has no timer and no lock: callers pass the
// time.
type neighbors struct {
	known  []host
	turn   int       // index of the neighbor that was asked last
	heard  time.Time // when any host was last heard, known or not; zero if never
	asked  time.Time // the last request that no host has answered yet, or zero
	missed int       // consecutive requests that no host answered in time

	heardOutsider time.Time // like heard, for the gateway and other hosts outside the cluster
	nodeAnswered  time.Time // when the kernel of a peer last answered a request

	prompted time.Time // when all were last asked on behalf of a caller
	seekAt   time.Time
	seekWait time.Duration
}

// host is a neighbor with an address of its own. Its kernel answers for that address, whatever else runs there.
type host struct {
	addr   netip.Addr
	mac    MAC
	kind   hostKind
	heard  time.Time
	asked  time.Time // the last request that it has not answered yet, or zero
	missed int       // consecutive requests that it did not answer while others were heard
}

func (h host) isGone() bool { return h.missed >= unanswered }

// hostKind says how useful a neighbor is as proof that the link works. Higher is better.
type hostKind int

const (
	// A clientHost sent a request for one of our addresses. Clients come and go, so their silence proves nothing.
	clientHost hostKind = iota
	// The router leads to other networks. It is the same for all nodes, so it is asked only if no peer is known.
	router
	nodeHost // another node of the cluster
)

// recordHeard records a sign of life and reports whether it ends a silence.
func (n *neighbors) recordHeard(mac MAC, now time.Time) (ended bool) {
	ended = n.isSilent()
	n.heard, n.asked, n.missed = now, time.Time{}, 0
	for i := range n.known {
		if k := &n.known[i]; k.mac == mac {
			k.heard, k.asked, k.missed = now, time.Time{}, 0
		}
	}
	return ended
}

// add adds a host that has an address of its own, if it is more useful than those that are known.
func (n *neighbors) add(addr netip.Addr, mac MAC, kind hostKind, now time.Time) {
	met := host{addr: addr, mac: mac, kind: kind, heard: now}
	for i, k := range n.known {
		if k.mac == mac {
			if k.missed > 0 || k.kind < kind {
				n.known[i] = met
			}
			return
		}
	}
	if len(n.known) < maxNeighbors {
		n.known = append(n.known, met)
		return
	}
	worst := slices.MinFunc(n.known, func(x, y host) int { return cmp.Or(cmp.Compare(x.kind, y.kind), x.heard.Compare(y.heard)) })
	if worst.kind < kind || worst.kind == kind && now.Sub(worst.heard) > staleAfter {
		n.known[slices.Index(n.known, worst)] = met
	}
}

// next returns the hosts to ask for a sign of life now: usually one neighbor, and all if that one did not answer. Before the link
// counts as silent, some of the peers that gossip still has are asked too, because all neighbors may have failed together.
// It must be called again after askEvery, or after answerTime if hurry is set.
func (n *neighbors) next(now time.Time, peers []host) (ask []host, hurry bool) {
	n.removeGone(now)
	best := clientHost
	for _, k := range n.known {
		best = max(best, k.kind)
	}
	if best == clientHost {
		n.reset()
		return nil, false
	}
	if !n.asked.IsZero() && now.Sub(n.asked) <= askEvery+maxLateness {
		n.missed++
		if n.missed == 1 {
			n.seekAt, n.seekWait = now, 0
		}
	}
	n.asked = now
	for range n.known {
		n.turn = (n.turn + 1) % len(n.known)
		if n.known[n.turn].kind == best {
			break
		}
	}
	for i := range n.known {
		if n.missed > 0 || i == n.turn || n.heard.IsZero() {
			n.known[i].asked = now
			ask = append(ask, n.known[i])
		}
	}
	if n.missed == unanswered-1 {
		others := slices.DeleteFunc(slices.Clone(peers), n.knows)
		ask = append(ask, others[:min(len(others), maxNeighbors)]...)
	}
	return ask, n.missed > 0 || n.heard.IsZero()
}

func (n *neighbors) knows(h host) bool {
	return slices.ContainsFunc(n.known, func(k host) bool { return k.mac == h.mac })
}

// isSilent reports whether no neighbor answers. A link that has never worked is silent after the first request.
func (n *neighbors) isSilent() bool {
	return n.missed >= unanswered || n.missed > 0 && n.heard.IsZero()
}

// canAsk reports whether a neighbor is known whose silence would mean something.
func (n *neighbors) canAsk() bool {
	return slices.ContainsFunc(n.known, func(k host) bool { return k.kind != clientHost })
}

// missesPeer reports whether a peer has not answered the last request.
func (n *neighbors) missesPeer() bool {
	return slices.ContainsFunc(n.known, func(k host) bool { return k.kind == nodeHost && !k.asked.IsZero() })
}

// expect adds peers that gossip has on the link, if no host was ever heard there. The port may be dead.
func (n *neighbors) expect(peers []host) {
	if n.heard.IsZero() && len(peers) > 0 {
		n.known = slices.Clone(peers[:min(len(peers), maxNeighbors)])
	}
}

// reset forgets unanswered requests. It is called if no answer can arrive or none is needed, which is not a silence.
func (n *neighbors) reset() { n.asked, n.missed = time.Time{}, 0 }

// removeGone removes neighbors that do not answer while others are heard.
func (n *neighbors) removeGone(now time.Time) {
	for i := range n.known {
		if k := &n.known[i]; !k.asked.IsZero() && now.Sub(k.asked) >= answerTime {
			if n.heard.After(k.asked) {
				k.missed++
			}
			k.asked = time.Time{}
		}
	}
	n.known = slices.DeleteFunc(n.known, host.isGone)
}

// prompt returns all neighbors, so that the caller can check the link, or none if they were asked just before.
func (n *neighbors) prompt(now time.Time) []host {
	if now.Sub(n.prompted) < minPromptInterval {
		return nil
	}
	n.prompted = now
	return slices.Clone(n.known)
}

// shouldSeek reports whether to search for neighbors now: once, and then ever less often while few are known or none answers.
func (n *neighbors) shouldSeek(now time.Time) bool {
	peers := 0
	for _, k := range n.known {
		if k.kind == nodeHost {
			peers++
		}
	}
	if peers >= enoughPeers && n.missed == 0 && !n.seekAt.IsZero() || now.Before(n.seekAt) {
		return false
	}
	n.seekWait = min(max(askEvery, 2*n.seekWait), maxSeekWait)
	if n.isSilent() { // the gateway may be the only host that answers when the port works again
		n.seekWait = min(n.seekWait, settleInterval)
	}
	n.seekAt = now.Add(n.seekWait)
	return true
}

// remembered returns what the next port of the same interface starts with.
func (n *neighbors) remembered() neighbors {
	return neighbors{known: slices.Clone(n.known), heard: n.heard, nodeAnswered: n.nodeAnswered}
}
