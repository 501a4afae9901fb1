package owner

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/election"
	"heraldlb.io/herald/internal/network"
)

// Decision is what was decided on one address.
type Decision struct {
	Addr     netip.Addr
	Services []types.NamespacedName // that hold the address, sorted; the caller must not change the slice

	// Owner is the node that announces the address: the one that claims it, while it is eligible. Empty if there is none.
	Owner string
	// Last is the node that still claims the address although neither it nor another node can announce it.
	Last string
	// Heir is the node that is to claim the address. Empty if the owner stays, or if no node can.
	Heir string
	// Reason is why this node is not the owner; Fit if it is.
	Reason election.Reason
	// StandIn is the node that answers with the owner's MAC while the owner is away. Empty if the owner is not away, or if no node can.
	StandIn string
	// Scope is where this node announces the address, or answers as the stand-in. The zero Scope if it does neither.
	Scope network.Scope
}

func (d Decision) equal(o Decision) bool {
	return d.Addr == o.Addr && d.Owner == o.Owner && d.Last == o.Last && d.Heir == o.Heir && d.Reason == o.Reason &&
		d.StandIn == o.StandIn && d.Scope.Equal(o.Scope) && slices.Equal(d.Services, o.Services)
}

// AnsweredBy reports whether a node answers for the address, as its owner or as the stand-in.
func (d Decision) AnsweredBy(node string) bool {
	return node != "" && (d.Owner == node || d.StandIn == node)
}

// address is the record of one address that a Service holds or a node claims.
type address struct {
	addr       netip.Addr
	claim      election.Claim
	electorate *cluster.Electorate // nil until candidatesOf finds it
	reach      cluster.Reach
	placement  placement
	result     election.Result
	decision   Decision

	phase  phase
	lapsed bool // it has been unused since it last had an owner, so claim.Checked is outdated
	outbid bool // a claim has arrived since the last Decision that followed the claim
	passed bool // this node has passed it on since a Service last held it

	vacant   *vacancy         // nil if the address needs no new owner
	question network.Question // to be answered by the link before this node claims the address; zero for none
	dispute  *dispute

	taken  time.Time // when it last got an owner, or a claim of another node arrived
	unheld time.Time // since when no Service holds it; zero if one does
	wake   time.Time // when to decide again although nothing happens; zero for never
}

// judge updates who owns an address and who could, from its claim and the candidates. It reports whether the owner changed, or why it is to be
// replaced.
func (p *Planner) judge(a *address, now time.Time) (changed bool) {
	if len(p.cluster.Holders[a.addr]) == 0 {
		p.spread.Delete(a.addr)
		a.placement.forgetPods()
		a.result = election.Result{}
		return true
	}
	if a.electorate == nil { // see mark
		a.placement.readPods(p.cluster, a.addr, now)
	}
	before, f := a.result, p.fieldOf(a)
	if a.claim.Last() {
		a.result = election.Appoint(a.addr, p.cluster.Candidates(a.addr))
	} else {
		a.result = f.Judge(a.claim.Node, a.electorate.Rebalance)
		switch d := a.dispute; {
		case d == nil || d.node != a.claim.Node || !now.Before(d.until):
		case a.result.Why == d.why:
			a.result.Owner, a.result.Why = a.claim.Node, election.Fit
		default: // the reason changed: the dispute is over, and does not continue if the reason changes back
			d.until = now
		}
	}
	if a.lapsed && a.result.Why.Unfit() { // such a node goes on until an heir has claimed the address, but does not begin
		a.result.Owner = ""
	}
	p.readReport(a, now)
	p.spread.Set(a.addr, a.result, a.placement.siblings)
	return a.result.Owner != before.Owner || a.result.Why != before.Why || a.result.Misplaced != before.Misplaced
}

func (p *Planner) fieldOf(a *address) *election.Field {
	return p.candidatesOf(a).WithPods(a.placement.nodes)
}

// candidatesOf returns the Field of an address without regard to its pods. Many addresses have the same one.
func (p *Planner) candidatesOf(a *address) *election.Field {
	if a.electorate == nil {
		a.electorate, a.reach = p.cluster.ElectorateOf(a.addr), p.cluster.ReachOf(a.addr)
	}
	return p.cluster.Field(a.addr, a.electorate, a.reach, a.claim.Node)
}

// updateVacancy updates whether an address needs a new owner. It must be called after judge has been called for all addresses.
func (p *Planner) updateVacancy(a *address, now time.Time) {
	why := a.result.Why
	switch {
	case a.result.Open():
	case p.spread.Heir(a.addr) != "" && a.placement.reporter != "":
		why = election.Rebalanced
	default:
		a.vacant = nil
		return
	}
	if a.vacant == nil || a.vacant.why != why {
		a.vacant = &vacancy{since: now, why: why}
	}
	if first := p.spread.Heir(a.addr); first != a.vacant.first {
		a.vacant.first, a.vacant.firstSince = first, now
	}
}

// update makes the Decision on an address. If this node is the heir and may claim the address now, it also makes the claim.
func (p *Planner) update(a *address, now time.Time, out *Plan) {
	c := Change{Old: a.decision}
	c.Old.Addr = a.addr
	question, hasTurn := a.question, false
	a.question = network.Question{}
	delete(p.doubting, a)
	if len(p.cluster.Holders[a.addr]) > 0 {
		a.unheld, a.passed = time.Time{}, false
		hasTurn = p.elect(a, now, &c, out)
	} else {
		c.New = Decision{Addr: a.addr}
		p.release(a, now, out)
	}
	if c.New.Owner != c.Old.Owner {
		a.taken = now
	}
	next := p.nextPhase(a, c.New, hasTurn)
	if a.claim.Node == c.New.Owner {
		if a.needsAnnouncement(next, now) {
			out.Announce = append(out.Announce, a.addr)
		}
		a.outbid = false
	}
	a.phase = next
	a.lapsed = a.phase == unused && p.joined || a.lapsed && (c.New.Owner == "" || a.phase == probing)
	c.New.Scope.Probe = a.phase == probing || a.phase == yielded
	a.decision = c.New
	p.updateChecked(a, now, out)
	if a.phase == asking {
		p.doubting[a] = struct{}{}
	}
	if c.New.AnsweredBy(p.self) {
		p.scopes[a.addr] = c.New.Scope
	} else {
		delete(p.scopes, a.addr)
	}
	if !question.Equal(a.question) {
		delete(p.answers, a.addr)
	}
	p.updateMisplaced(a, now)
	p.setWake(a, now)
	if !c.Old.equal(c.New) {
		out.Changes = append(out.Changes, c)
	}
}

// elect decides on an address that Services hold. It reports whether this node waits for evidence in its turn.
func (p *Planner) elect(a *address, now time.Time, c *Change, out *Plan) (hasTurn bool) {
	keeper := p.keeper(a, now)
	if slices.Contains(p.unheard, keeper) { // perhaps only by the minority. In a moment, it answers or is lost
		c.New, p.dirty[a.addr] = c.Old, struct{}{}
		return false
	}
	successor, fault := p.successor(a)
	to := cmp.Or(keeper, a.returnsTo(p.self))
	if fault != election.Fit && keeper == "" {
		to = successor // it may be no witness itself
	}
	if to != "" && to != p.self && p.joined {
		a.claim, a.dispute = p.nextClaim(a, to, now), nil
		out.Claims = append(out.Claims, a.claim)
		p.judge(a, now)
		p.updateVacancy(a, now)
	}
	if a.hasMisjudgedMajority(p.cluster, now) {
		a.claim = p.nextClaim(a, p.self, now)
		out.Claims = append(out.Claims, a.claim)
	}
	f := p.fieldOf(a)
	heir, why := p.heir(a, now), a.result.Why
	if a.vacant != nil {
		why = a.vacant.why
	}
	if until, asked := p.moves[a.addr]; asked && a.claim.Node == p.self {
		a.placement.loose = a.placement.loose && !now.Before(until)
		delete(p.moves, a.addr) // the request is fulfilled, whatever happens to the address later
	}
	knowsItsLink := !now.Before(p.cluster.LinkSettled())
	if heir != p.self && knowsItsLink && p.moved(a, now) {
		heir, why = p.self, election.Requested
	}
	take := keeper == p.self && p.joined
	if heir == p.self && p.mayAct(a) {
		take, hasTurn = p.mayClaim(a, why, now) || take, needsEvidence(why)
	}
	if successor == p.self && p.mayAct(a) && !take {
		hasFailed := fault != election.Fit && knowsItsLink
		if take = hasFailed && (fault != election.LinkSilent || a.isUntaken(p.cluster, p.answers[a.addr])); take {
			why = fault
		} else {
			p.doubting[a] = struct{}{}
		}
	}
	if take {
		c.Taken, c.From = why, a.claim.Node
		if a.vacant != nil {
			c.Opened = p.opens(a)
		}
		out.Claims = append(out.Claims, p.claimFor(a, why, now))
		p.judge(a, now)
		a.vacant, heir = nil, ""
	}
	c.New = p.decide(a, f, heir)
	if c.New.Scope.IsStandIn() {
		p.doubting[a] = struct{}{}
		// Answers in the owner's name would keep a node outside of gossip from taking the address. Without such a node, a failed
		// check is no reason to stop: the owner may still serve other ports.
		if p.isSilent(a) || successor == "" && a.failsOnOwner(p.stopped) && (len(p.cluster.Gone) > 0 || p.cluster.MissesUnmetNode()) {
			c.New.StandIn, c.New.Scope = "", network.Scope{}
		}
	}
	if !p.joined && !p.started && c.New.Owner == p.self && c.Old.Owner != p.self {
		c.New = c.Old // until it has joined
	}
	return hasTurn
}

// decide returns the Decision on an address for the result of judge.
func (p *Planner) decide(a *address, f *election.Field, heir string) Decision {
	d := Decision{Addr: a.addr, Services: p.cluster.Holders[a.addr], Owner: a.result.Owner, Heir: heir, Reason: f.Verdict(p.self, a.result.Owner)}
	if d.Owner == "" && !a.result.Open() {
		d.Last = a.claim.Node
	}
	d.StandIn, d.Scope = a.standIn(p.cluster, d.Owner)
	if d.Owner == p.self && p.self != "" { // a Survey belongs to no node
		d.Scope = a.electorate.Fact(p.self).Scope
	}
	return d
}

// release withdraws an address that no Service holds, and deletes its claim after UnheldTime.
func (p *Planner) release(a *address, now time.Time, out *Plan) {
	if !p.started || !a.isToBePassedOn(p.self) {
		a.outbid = false
	} else if next := nextSpeaker(p.cluster, now); next != "" { // else later
		a.claim, a.passed, a.outbid = p.nextClaim(a, next, now), true, false
		out.Claims = append(out.Claims, a.claim)
	}
	a.dispute = nil
	if a.unheld.IsZero() {
		a.unheld = now
	}
	claimed := a.claim.Node != ""
	if claimed && now.Sub(a.unheld) < UnheldTime {
		return
	}
	if claimed {
		out.Forget = append(out.Forget, a.addr)
	}
	delete(p.addresses, a.addr)
}
