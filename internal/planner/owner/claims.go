package owner

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"time"

	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/election"
	"heraldlb.io/herald/internal/network"
)

// vacancy is why and since when an address needs a new owner.
type vacancy struct {
	since time.Time
	why   election.Reason

	first      string    // the first heir
	firstSince time.Time // the turns begin again when that changes
}

// opens returns when the first heir is to claim an address. It is not before the other nodes know the interfaces of this one, because they
// would claim the address back.
func (p *Planner) opens(a *address) time.Time {
	v := a.vacant
	if p.resumes(a) {
		return latest(v.since, p.cluster.Offered.At.Add(cluster.Settling/2))
	}
	at := latest(v.since, p.cluster.Offered.At.Add(cluster.Settling))
	if v.why != election.NotAlive { // what this node knows may be from before a partition
		at = latest(at, p.cluster.LinkSettled(), latest(p.cluster.Reunited, p.cluster.Rejoined).Add(cluster.NewsTime))
	}
	if v.why.Optional() && a.claim.Weak() { // if its node has just returned, the owner in the majority is about to reject it
		at = latest(at, p.cluster.Arrived.At.Add(cluster.NewsTime))
	}
	switch v.why {
	case election.ServicePathDown, election.Impaired:
		return latest(at, v.since.Add(cluster.CommonFault))
	case election.NotAlive:
		if !p.joined {
			return latest(at, p.cluster.LinkSettled())
		}
	case election.NotSelected:
		if _, known := p.cluster.Nodes[a.claim.Node]; !known { // the Node may be read after its member has joined
			return latest(at, p.cluster.Arrived.At.Add(cluster.Gathering))
		}
	case election.Unclaimed:
		return latest(at, earliest(v.since.Add(cluster.Gathering), p.cluster.Gathered()))
	}
	return at
}

// resumes reports whether this node may continue with an address that it announced before its speaker was restarted, although no node
// remembers the claim. It has the connections to the address, so it comes before all heirs.
func (p *Planner) resumes(a *address) bool {
	_, had := p.resumed[a.addr]
	return had && a.vacant.why == election.Unclaimed && p.candidatesOf(a).IsAmongBest(p.self)
}

// turn returns how many heirs have not claimed an address in their time, or -1 if the time of the first one has not begun.
// next is when the turn after it begins. The turns begin again when a member arrives, because it has counted its own.
func (p *Planner) turn(a *address, now time.Time) (turn int, next time.Time) {
	opens := p.opens(a)
	first, others := p.patienceFor(a)
	switch second := latest(opens, a.vacant.firstSince, p.cluster.Arrived.At).Add(first); {
	case now.Before(opens):
		return -1, opens
	case now.Before(second):
		return 0, second
	default:
		turn = 1 + int(now.Sub(second)/others)
		return turn, second.Add(time.Duration(turn) * others)
	}
}

// patienceFor returns how long the first heir of an address has for its claim, and each of the others.
func (p *Planner) patienceFor(a *address) (first, others time.Duration) {
	switch why := a.vacant.why; {
	case why == election.Unclaimed && p.fieldOf(a).HasWorse():
		// The address has no clients yet, and might stay with a worse node only because the first one was busy.
		return cluster.Gathering, patience
	case why == election.NotAlive && p.fateOfOwner(a) != cluster.Dead && !p.Harmless:
		// An owner that still answers keeps the address for PartingTime, and each heir needs time to ask the link.
		return cluster.PartingTime + 2*patience, 2 * patience
	}
	return patience, patience
}

// dispute remembers that this node claimed an address from another one, which it considered unfit or worse. If the other node claims the
// address back, the two have different information, and that of one may be old: without the API server, a node does not receive changes of
// Services and Nodes. So that they do not claim the address in turn for ever, this node then accepts the other's claim for a while, and
// longer each time.
type dispute struct {
	node  string          // the other one
	why   election.Reason // for the claim
	until time.Time       // until when this node accepts the other's claim, if the reason stays the same
	wait  time.Duration   // how long that was from the claim on
}

// SetClaims adds claims of other nodes. It ignores those that do not beat the known ones.
func (p *Planner) SetClaims(claims []election.Claim, now time.Time) {
	for _, c := range claims {
		if !c.Beats(p.claim(c.Addr)) {
			continue
		}
		a := p.address(c.Addr)
		a.lapsed = a.lapsed && c.Node == a.claim.Node
		a.claim, a.outbid, a.taken = c, true, now
		p.cluster.HearOf(c.Node)
		delete(p.resumed, c.Addr)
		p.dirty[c.Addr] = struct{}{}
		if len(p.cluster.Holders[c.Addr]) == 0 {
			a.unheld = now
		}
	}
}

// isContested reports whether a node that could not know better has claimed an address from its owner since the last Decision: it
// is in a minority, or took the address for a new one. If it has found it free, only a steady majority knows better.
func (a *address) isContested(s *cluster.State, now time.Time) bool {
	isOfMinority := a.claim.Weak() || wasInMinority(s, a.claim.Node, now)
	takesItForNew := a.phase == owning && a.claim.First() && (!a.claim.Checked || s.Steady)
	return (isOfMinority || takesItForNew) && !a.claim.Last() && a.decision.Owner != "" && a.decision.Owner != a.claim.Node
}

// wasInMinority reports whether a node is missing or has just returned, while this one has had the majority since it lost it. Such a
// node may have believed in a majority of its own, and have stopped before it knew better.
func wasInMinority(s *cluster.State, node string, now time.Time) bool {
	g := cmp.Or(s.Gone[node], s.Back[node])
	return g != nil && s.Steady && s.Reunited.Before(g.Lost.At) && !now.Before(g.Lost.At.Add(cluster.PartingTime))
}

// keeper returns the owner of a contested address if it has served all along and can keep the address, and else "". Claims are
// not forwarded, so the first node of the majority that learns of the minority's claim must reject it.
func (p *Planner) keeper(a *address, now time.Time) string {
	owner := a.decision.Owner
	if !a.isContested(p.cluster, now) || !p.cluster.OnGreaterSide() || now.Before(p.cluster.LinkSettled()) {
		return ""
	}
	hasGivenWay := func(c network.Conflict) bool { return c.Addr == a.addr && c.Held }
	hasServed := a.phase == owning && !slices.ContainsFunc(p.conflicts, hasGivenWay)
	if owner != p.self {
		hasServed = !now.Before(p.cluster.Rejoined.Add(cluster.PartingTime)) && p.cluster.Fate(owner) != cluster.Lost
	}
	// If a third node is preferred, it takes the address from the owner afterwards.
	rebalance := a.electorate.Rebalance && slices.Contains(a.result.Heirs, a.claim.Node)
	if !hasServed || p.fieldOf(a).Judge(owner, rebalance).Why != election.Fit {
		return ""
	}
	return owner
}

// Stays returns why an address would not stay with this node if it claimed it; Fit if it would.
func (p *Planner) Stays(addr netip.Addr) election.Reason {
	a := p.address(addr)
	return p.fieldOf(a).Judge(p.self, a.electorate.Rebalance).Why
}

// heir returns the node that is to claim an address, or "" if the owner stays or may stay. If an heir does not claim the address in its
// time, the next one is to.
func (p *Planner) heir(a *address, now time.Time) string {
	if a.vacant == nil {
		return ""
	}
	if p.resumes(a) {
		return p.self
	}
	turn, _ := p.turn(a, now)
	first := p.spread.Heir(a.addr)
	switch {
	case turn < 0 && a.vacant.why != election.Unclaimed: // all nodes may have the same fault, or it may be short
		return ""
	case turn <= 0, a.vacant.why == election.Rebalanced: // there is no need for another one
		return first
	}
	planned := a.result.Owner != "" && !a.result.Why.Unfit() // the owner can stay, so only heirs that are better may take the address
	isBetter := p.candidatesOf(a).IsAmongBest                // nodes can disagree about pods, and that must not delay a move for a fault
	if a.vacant.why.Optional() {
		isBetter = func(n string) bool { return slices.Contains(a.result.Heirs, n) }
	}
	order := slices.DeleteFunc(election.Order(a.addr, p.cluster.Candidates(a.addr)), func(n string) bool {
		return n == first || planned && !isBetter(n)
	})
	return append([]string{first}, order...)[turn%(len(order)+1)]
}

// mayAct reports whether this node takes its turn. While it looks for its peers again, it replaces no owner that is
// present. In all other cases, the link decides.
func (p *Planner) mayAct(a *address) bool {
	return p.joined || p.started && p.cluster.Fate(a.claim.Node) != cluster.Present
}

// mayClaim reports whether this node, whose turn it is, may claim an address now.
func (p *Planner) mayClaim(a *address, why election.Reason, now time.Time) bool {
	switch {
	case why == election.Unclaimed:
		return !now.Before(p.opens(a))
	case needsEvidence(why):
		return p.isProven(a, now)
	case a.isSilentOn(p.self) && a.result.Owner != "" && (why.Optional() || !a.isSilentOn(a.result.Owner)):
		return false // it could not serve either, and what it knows of the owner may be old
	}
	return !why.Optional() || p.cluster.OnGreaterSide()
}

// isSilentOn reports whether all links have failed on which a node would announce an address.
func (a *address) isSilentOn(node string) bool {
	fact := a.electorate.Fact(node)
	return fact != nil && fact.Candidate.LinkSilent
}

// claimFor claims an address for this node, and returns the claim.
func (p *Planner) claimFor(a *address, why election.Reason, now time.Time) election.Claim {
	known := a.claim
	a.claim = p.nextClaim(a, p.self, now)
	if _, resumed := p.resumed[a.addr]; !resumed && a.decision.Owner != p.self {
		a.placement.loose = why != election.Requested
	}
	delete(p.moves, a.addr)
	delete(p.resumed, a.addr)
	switch before := a.dispute; {
	case !why.Blames():
		a.dispute = nil
	case known.Node != "" && known.Node != p.self:
		a.dispute = &dispute{node: known.Node, why: why, wait: disputeFirst}
		// The wait does not grow if the reason is a dead node: gossip soon informs both sides, and a longer wait would leave its
		// addresses without an owner.
		if why != election.NotAlive && before != nil && before.node == known.Node && before.why == why && now.Before(before.until.Add(disputeMemory)) {
			a.dispute.wait = min(2*before.wait, disputeMost)
		}
		a.dispute.until = now.Add(a.dispute.wait)
	}
	return a.claim
}

// nextClaim returns the claim that gives an address to a node.
func (p *Planner) nextClaim(a *address, node string, now time.Time) election.Claim {
	unheard := p.unheard // a node that is cut off loses others one by one
	if a.isContested(p.cluster, now) && node == a.decision.Owner {
		unheard = nil // the other side has just passed on its own suspicions, and would contest a weak claim in turn
	}
	next := a.claim.Next(node, p.cluster.OnGreaterSide(unheard...))
	next.Checked = a.isChecked()
	return next
}

// returnsTo returns the other side of a dispute once this node learns from the API server that it may not have the address, and
// else "". The other node was right, but still accepts the claim of this one.
func (a *address) returnsTo(self string) string {
	d := a.dispute
	if d == nil || a.claim.Node != self || a.claim.Last() || !a.result.Why.Unfit() || !slices.Contains(a.result.Heirs, d.node) {
		return ""
	}
	if needsEvidence(d.why) || needsEvidence(a.result.Why) { // these reasons are not from the API server
		return ""
	}
	return d.node
}

// isToBePassedOn reports whether this node was given an address whose Service it does not know. The next speaker gets it; if that one
// is not eligible, the heirs take their turns. Each node passes an address on only once, because the Service may be gone.
func (a *address) isToBePassedOn(self string) bool {
	wasGiven := a.claim.Node == self && a.outbid && len(a.decision.Services) == 0
	return wasGiven && !a.passed && !a.claim.Last()
}

// nextSpeaker returns the speaker that follows this one by name, or "" if no other one is present. It also returns "" while the claims
// of a new member may be on their way: another node may have taken the address while this one was cut off.
func nextSpeaker(s *cluster.State, now time.Time) string {
	cannotTake := func(node string) bool { return node == s.Self || s.Fate(node) != cluster.Present }
	others := slices.DeleteFunc(slices.Sorted(maps.Keys(s.Members)), cannotTake)
	if len(others) == 0 || now.Before(s.Informed()) {
		return ""
	}
	next, _ := slices.BinarySearch(others, s.Self)
	return others[next%len(others)]
}

// hasMisjudgedMajority reports whether this node has just taken an address for a fault of its owner, and now finds itself in a minority.
// The members of a partition lose each other one by one, so its claim must become weak.
func (a *address) hasMisjudgedMajority(s *cluster.State, now time.Time) bool {
	d := a.dispute
	hasJustTaken := a.claim.Node == s.Self && d != nil && now.Before(d.until)
	return hasJustTaken && !a.claim.Weak() && !s.OnGreaterSide()
}

// setWake updates when to decide on an address again although nothing happens.
func (p *Planner) setWake(a *address, now time.Time) {
	a.wake = time.Time{}
	sooner := func(t time.Time) {
		if a.wake.IsZero() || t.Before(a.wake) {
			a.wake = t
		}
	}
	if !a.unheld.IsZero() {
		sooner(a.unheld.Add(UnheldTime))
	}
	if a.isToBePassedOn(p.self) && p.cluster.Informed().After(now) {
		sooner(p.cluster.Informed())
	}
	if a.vacant != nil {
		_, next := p.turn(a, now)
		sooner(next)
		if parted := p.cluster.Lost.At.Add(cluster.PartingTime); a.phase == asking && parted.After(now) {
			sooner(parted)
		}
	}
	_, isRequested := p.moves[a.addr]
	if _, doubts := p.doubting[a]; (doubts || isRequested) && p.cluster.LinkSettled().After(now) {
		sooner(p.cluster.LinkSettled())
	}
	if until := a.placement.hold.until; !until.IsZero() {
		sooner(until)
	}
	if d := a.dispute; d != nil {
		over := d.until.Add(disputeMemory)
		if !now.Before(over) {
			a.dispute = nil
		} else if d.until.After(now) {
			sooner(d.until)
		} else {
			sooner(over)
		}
	}
	if a.wake.IsZero() || p.addresses[a.addr] != a {
		delete(p.timed, a)
	} else {
		p.timed[a] = struct{}{}
	}
}

func earliest(times ...time.Time) time.Time { return slices.MinFunc(times, time.Time.Compare) }
func latest(times ...time.Time) time.Time   { return slices.MaxFunc(times, time.Time.Compare) }
