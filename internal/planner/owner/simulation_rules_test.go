package owner

import (
	"fmt"
	"net/netip"
	"slices"
	"time"

	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/election"
)

// The rules, with the bounds that are stated for them (docs/layer2.md).
const (
	// Among speakers that can talk to each other, and have been able to for as long as they may take to meet, no two tell
	// different places of an address for longer than this.
	simDoubleMost = time.Second
	simTogether   = simMeetMost + time.Second

	// An address is not without an answer for longer than this, since the last fault, where a node could serve it that
	// knows so, and whoever should answer can see the API server. Each speaker that could be the heir and cannot see the
	// API server may let its patience pass.
	simGapMost = 1200 * time.Millisecond

	// An owner that only the ring has lost gives its addresses to the majority within this time: it is asked, and others are asked whether
	// they are a majority.
	simKeptMost = 5 * time.Second
)

// simSpan is for how long a rule has been violated.
type simSpan struct {
	since time.Duration
	what  string
}

// check checks the rules after every event.
func (w *simWorld) check() {
	for _, since := range w.together {
		if slices.Contains(since, apart) {
			w.parted = w.now
		}
	}
	for _, s := range w.services {
		w.checkDouble(s.addr)
		if s.addr == w.stranger {
			w.checkStranger()
			continue
		}
		w.checkGap(s)
		w.checkKept(s)
		if want, ok := w.frozen[s.addr]; ok {
			if got := w.answer(s.addr); got != want {
				w.breaks("rule 5: without the API server %s went from %q to %q", s.addr, want, got)
			}
		}
	}
}

// checkDouble looks for two speakers that reach each other and direct clients to different nodes.
func (w *simWorld) checkDouble(addr netip.Addr) {
	what := ""
	for i, n := range w.nodes {
		place := n.place(addr)
		if place == "" {
			continue
		}
		for j, o := range w.nodes[:i] {
			other := o.place(addr)
			if other == "" || other == place || !w.settled(w.linked[i][j]) {
				continue
			}
			// Two that are not with the majority, and cannot hear each other, may take an address at the same moment.
			w.unheard[addr] = w.unheard[addr] || n.driver.minority && o.driver.minority
			if w.settled(w.together[i][j]) || !w.unheard[addr] {
				what = fmt.Sprintf("%s tells %s and %s tells %s", o.name, other, n.name, place)
			}
		}
	}
	span := w.doubles[addr]
	switch {
	case what == "":
		delete(w.doubles, addr)
	case span == nil:
		w.doubles[addr] = &simSpan{w.now, what}
	default:
		w.worstDouble = max(w.worstDouble, w.now-span.since)
		if w.now-span.since >= simDoubleMost {
			w.breaks("rule 4: two answer for %s since %.3fs: %s", addr, span.since.Seconds(), what)
		}
	}
}

// settled reports whether nodes have been connected for long enough for their speakers to meet.
func (w *simWorld) settled(since time.Duration) bool {
	return since != apart && w.now-since >= simTogether
}

// checkGap looks for an address without an answer that a node could serve.
func (w *simWorld) checkGap(s *simService) {
	var could *simNode
	for _, n := range w.nodes {
		if n.speaking() && n.joined && !n.leaving && w.lan.works(n.lan) && !n.driver.silent && n.api && !n.missed && s.servedBy(n.name) && !w.answered(n, s) {
			could = n
			break
		}
	}
	switch {
	case w.answer(s.addr) != "":
		s.served = true
	case could != nil && could.planner.claim(s.addr).Node == "": // nobody remembers
		s.served = false
	}
	span := w.gaps[s.addr]
	switch {
	case could == nil:
		delete(w.gaps, s.addr)
		return
	case span == nil || span.what != could.name:
		span = &simSpan{w.now, could.name}
		w.gaps[s.addr] = span
	}
	// An owner without the API server may have seen that the Service was deleted, but not that it was created again. No other node can know that.
	if d := could.planner.Decision(s.addr); d.Owner != "" && w.node(d.Owner).missed || d.StandIn != "" && w.node(d.StandIn).missed {
		span.since = w.now
	}
	for _, n := range w.nodes { // nobody can know that a node has lost the link whose speaker is away, or never heard anybody there
		looks := n.offers && !n.joined && could.planner.claim(s.addr).Node == n.name // for its peers, before it answers for more than it did
		if o := w.node(n.place(s.addr)); o != nil && !(o.speaking() && o.offers) || n.offers && !n.driver.met || looks {
			span.since = w.now
		}
	}
	calm := max(span.since, could.freshAt, s.changed, w.fault)
	if !s.served { // then it waits for speakers that have just started
		for _, n := range w.nodes {
			switch {
			case n.offers:
				calm = max(calm, n.freshAt)
			case n.running && n.inRing >= 0:
				calm = max(calm, min(w.now, n.inRing+cluster.Gathering))
			}
		}
	}
	most := simGapMost + 4*could.slow
	for _, n := range w.nodes {
		if n.missed {
			most += patience
		}
	}
	if !s.served && slices.ContainsFunc(w.nodes, func(n *simNode) bool { return n.missed }) { // that may be a better node
		most += newPatience - patience
	}
	if w.now-w.parted < simMeetMost+simTogether { // what becomes of an owner that the ring has lost, or had, is found out by asking
		most += simAskAgain
	}
	for _, n := range w.nodes {
		if n.running && n.driver.uses[s.addr] != nil && w.node(n.driver.uses[s.addr].heldBy) != nil { // it left the address to that one, and asks again
			most += simAskAgain
			break
		}
	}
	w.worstGap = max(w.worstGap, w.now-calm)
	if w.now-calm >= most {
		w.breaks("rule 4: nobody answers for %s since %.3fs, and %s could", s.addr, span.since.Seconds(), could.name)
	}
}

// checkStranger looks for a speaker that answers for an address that a host on its link had before.
func (w *simWorld) checkStranger() {
	for _, n := range w.nodes {
		// A speaker that has never heard anybody takes its link for an empty one, and the address for free.
		if n.speaking() && !n.driver.met && n.planner.Decision(w.stranger).AnsweredBy(n.name) {
			w.forgot = true
		}
		if n.place(w.stranger) != "" && w.lan.works(n.lan) && n.lan.island == 0 && !w.forgot {
			w.breaks("%s answers for %s, which is a stranger's", n.name, w.stranger)
		}
	}
}

// checkMove checks a claim against another node: no address may move without need.
func (w *simWorld) checkMove(n *simNode, c Change) {
	o, addr := w.node(c.From), c.New.Addr
	if c.Taken == "" || o == nil || o == n || addr == w.stranger {
		return
	}
	// The claim is how the owner learns of a move. When the ring has parted since it was heard last it does not, and both answer. When both
	// networks part, the link may be whole again before the ring.
	w.unheard[addr] = w.unheard[addr] || !n.talks(o) && (c.Taken != election.NotAlive || !n.reaches(o))

	if c.Taken == election.NotAlive && w.lan.off && w.lan.whole && o.offering() && o.woke < w.lan.since && o.freshAt < w.lan.since {
		w.breaks("%s takes %s from %s, and all are cut off", n.name, addr, o.name)
	}
	linked := w.settled(w.linked[slices.Index(w.nodes, n)][slices.Index(w.nodes, o)])
	u := o.driver.uses[addr]
	if c.New.Scope.Probe || u == nil || n.missed || n.slow > 0 || !linked {
		return
	}
	switch {
	case c.Taken == election.NotAlive && o.place(addr) == o.name:
		w.breaks("%s takes %s from %s, which answers for it", n.name, addr, o.name)
	case c.Taken == election.NotAlive && u.heldBy == n.name && w.ring.off && w.now-w.ring.since >= simDoubleMost:
		w.breaks("%s takes %s from %s, and all speakers hear nobody", n.name, addr, o.name)
	case c.Taken == election.LinkSilent && o.lan.carrier && !o.lan.cut && w.now-o.lan.since >= simDoubleMost:
		w.breaks("%s takes %s from %s, whose link is as good as any", n.name, addr, o.name)
	}
}

// checkKept looks for an address that stays with a node which the others have lost: what arrives there does not reach their pods.
func (w *simWorld) checkKept(s *simService) {
	what := ""
	for i, o := range w.nodes {
		for j, n := range w.nodes {
			if o.place(s.addr) == o.name && n.speaking() && n.joined && !n.leaving && n.api && !n.missed && s.servedBy(n.name) &&
				n.planner.SeesMajority() && w.together[i][j] == apart && w.settled(w.linked[i][j]) {
				what = o.name
			}
		}
	}
	span := w.kept[s.addr]
	switch {
	case what == "":
		delete(w.kept, s.addr)
	case span == nil || span.what != what || span.since < w.fault:
		w.kept[s.addr] = &simSpan{w.now, what}
	case w.now-span.since >= simKeptMost:
		w.breaks("%s has kept %s since %.3fs, and the majority has lost it", what, s.addr, span.since.Seconds())
	}
}

// checkAbsences looks at a speaker that does not know who is away, although all others that it can talk to have known for a
// while: those that have known are whom it exchanges tables with.
func (w *simWorld) checkAbsences(n *simNode) {
	together := func(o *simNode) bool {
		since := w.together[slices.Index(w.nodes, n)][slices.Index(w.nodes, o)]
		return since != apart && since+simTogether <= w.now
	}
	if !n.joined || w.now < max(n.freshAt, n.woke)+simTogether {
		return
	}
	for _, p := range w.nodes {
		if _, sees := n.sees[p.name]; sees || p == n || !together(p) || p.offering() {
			continue
		}
		if w.now < n.knew[p.name]+2*simSync { // it has not completed an exchange since it lost the member
			continue
		}
		others, know := 0, 0
		for _, o := range w.nodes {
			if o == n || o == p || !o.speaking() || !n.talks(o) {
				continue
			}
			others++
			if o.joined && together(o) && o.sees[p.name].Away && o.knew[p.name]+simTogether <= w.now && o.absent[p.name] > w.now+simTogether {
				know++
			}
		}
		if others > 0 && know == others {
			w.breaks("%s does not know that %s is away, and all others do", n.name, p.name)
		}
	}
}

// checkUnclaimed checks a claim for an unclaimed address: no node that the speaker could know of may own it.
func (w *simWorld) checkUnclaimed(n *simNode, addr netip.Addr) {
	if w.now < n.woke+simDoubleMost {
		return // it may have slept while others claimed it, and asks first
	}
	for _, o := range w.nodes {
		if o == n || o.place(addr) != o.name || o.missed || !n.talks(o) {
			continue
		}
		together := w.together[slices.Index(w.nodes, n)][slices.Index(w.nodes, o)]
		if max(together+simTogether, o.since[addr]+simDoubleMost) <= w.now {
			w.breaks("rule 4: %s takes %s for unclaimed, and %s has had it since %.3fs", n.name, addr, o.name, o.since[addr].Seconds())
		}
	}
}

// simTaken is an address that a speaker took because of a Move.
type simTaken struct {
	asked string
	addr  netip.Addr
}

// checkTaken checks a claim because of a Move: there must be one, it must not have expired, and it is carried out once.
func (w *simWorld) checkTaken(n *simNode, addr netip.Addr) {
	what := simTaken{n.planner.lastMove, addr}
	m, err := ParseMove(what.asked)
	if err != nil || !slices.Contains(m.Addrs, addr) || !w.clock().Before(m.Until) || n.took[what] {
		w.breaks("%s takes %s because it is asked to %q (%v), once before: %t", n.name, addr, what.asked, err, n.took[what])
	}
	n.took[what] = true
}

// answered reports whether a speaker that a node reaches directs clients to a reachable node that serves the Service.
func (w *simWorld) answered(n *simNode, s *simService) bool {
	for _, o := range w.nodes {
		if place := o.place(s.addr); place != "" && n.reaches(o) && n.reaches(w.node(place)) && s.servedBy(place) {
			return true
		}
	}
	return false
}

// answer returns the nodes to which clients of an address are directed.
func (w *simWorld) answer(addr netip.Addr) (places string) {
	for _, n := range w.nodes {
		if place := n.place(addr); place != "" {
			places += place + " "
		}
	}
	return places
}

// checkEnd looks at the world after a time of calm: one answer for each address that can be served, and everybody
// agrees whose it is.
func (w *simWorld) checkEnd() {
	for _, s := range w.services {
		if _, out := w.frozen[s.addr]; out || s.addr == w.stranger {
			continue
		}
		var places, serve int
		owner := w.nodes[0].planner.Decision(s.addr).Owner
		for _, n := range w.nodes {
			if n.place(s.addr) != "" {
				places++
			}
			if s.servedBy(n.name) {
				serve++
			}
			if got := n.planner.Decision(s.addr).Owner; got != owner {
				w.breaks("at the end %s holds %q for the owner of %s, and %s %q", w.nodes[0].name, owner, s.addr, n.name, got)
			}
		}
		if places != min(serve, 1) {
			w.breaks("at the end %d answer for %s, and %d could", places, s.addr, serve)
		}
	}
	if wish := w.wished; wish != nil && w.frozen == nil {
		if got := w.nodes[0].planner.Decision(wish.addr).Owner; got != wish.node {
			w.breaks("at the end %s has %s, which was asked for at %s", got, wish.addr, wish.node)
		}
	}
	if w.now-w.claimed < simCalm/3 {
		w.breaks("at the end there is no end of claims: one at %.3fs", w.claimed.Seconds())
	}
}
