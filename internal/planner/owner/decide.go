package owner

import (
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

// address is the record of one address that a Service holds or a node claims. The package comment draws its states.
type address struct {
	addr       netip.Addr
	claim      election.Claim
	electorate *cluster.Electorate // nil until candidatesOf finds it
	reach      cluster.Reach
	placement  placement
	result     election.Result
	decision   Decision

	since time.Time // when the owner changed last; zero before there was one
	inUse bool      // the address was announced before that, see announced
	// unheard is set while the owner's link is silent, if it has been so since the owner probed it. That time proves nothing.
	unheard bool

	vacant    *vacancy         // nil if the address needs no new owner
	question  network.Question // to be answered by the link before this node claims the address; zero for none
	listens   bool             // this node claims the address as soon as it hears another host on the link
	dispute   *dispute
	contested bool // another node has claimed the address from this one, which may claim it back at once

	unheld time.Time // since when no Service holds it; zero if one does
	wake   time.Time // when to decide again although nothing happens; zero for never
}

const (
	// UnheldTime is how long the claim for an address is kept that no Service holds. This node may not have received the Service yet, or it
	// is deleted and created again.
	UnheldTime = time.Minute

	// provenTime is how long a node must have owned an address until the others rely on it being announced. The owner probes the link
	// first, and reports a conflict.
	provenTime = 500 * time.Millisecond

	// silenceTime is how long it takes at most until the others know that a node does not hear any host on its link.
	silenceTime = time.Second

	// announcedTime is how long an address still belongs to the cluster after its last announcement: neighbors have it in their caches.
	announcedTime = 10 * time.Second

	// StandInTime is how long a speaker that is being restarted continues to answer after it has reported that. Its peers get the report
	// within about 0.1 s; the rest is for a ring that is busy or loses packets.
	StandInTime = 500 * time.Millisecond

	// HandOver is how long a draining node continues to answer for addresses that no other node has claimed yet. In a planned move, two
	// nodes answer for an address for less than a second.
	HandOver = 900 * time.Millisecond
)

// judge updates who owns an address and who could, from its claim and the candidates. It reports whether the owner changed, or why it is to be
// replaced.
func (p *Planner) judge(a *address, now time.Time) (changed bool) {
	if len(p.cluster.Holders[a.addr]) == 0 {
		p.spread.Delete(a.addr)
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
}

// update makes the Decision on an address. If this node is the heir and may claim the address now, it also makes the claim.
func (p *Planner) update(a *address, now time.Time, out *Plan) {
	c := Change{Old: a.decision}
	c.Old.Addr = a.addr
	claimant, question := a.claim.Node, a.question
	a.question, a.listens = network.Question{}, false
	if len(p.cluster.Holders[a.addr]) > 0 {
		a.unheld = time.Time{}
		p.elect(a, now, &c, out)
	} else {
		c.New = Decision{Addr: a.addr}
		p.release(a, now, out)
	}
	if c.New.AnsweredBy(p.self) && !c.Old.AnsweredBy(p.self) {
		c.New.Scope.Probe = !p.answers[a.addr].Free && !p.announced(a, claimant, c.Taken, now)
	}
	if c.New.Owner != c.Old.Owner {
		a.inUse, a.since, a.unheard = p.announced(a, claimant, c.Taken, now), now, false
	}
	a.decision, a.contested = c.New, false
	if a.isNew(now) {
		a.updateUnheard(p.candidatesOf(a).Candidate(c.New.Owner), now)
	}
	if c.New.AnsweredBy(p.self) {
		p.scopes[a.addr] = c.New.Scope
	} else {
		delete(p.scopes, a.addr)
	}
	if !question.Equal(a.question) {
		p.newQuestions = true
		delete(p.answers, a.addr)
	}
	p.updateMisplaced(a, now)
	p.setWake(a, now)
	if !c.Old.equal(c.New) {
		out.Changes = append(out.Changes, c)
	}
}

// elect decides on an address that Services hold.
func (p *Planner) elect(a *address, now time.Time, c *Change, out *Plan) {
	if back, ok := p.giveBack(a); ok {
		out.Claims = append(out.Claims, back)
		p.judge(a, now)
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
	if heir != p.self && p.moved(a, f, now) {
		heir, why = p.self, election.Requested
	}
	take := a.contested && !a.claim.Last() && p.cluster.OnGreaterSide() && p.stays(a, f) == election.Fit // it claims the address back
	if heir == p.self && p.joined {
		take = p.mayClaim(a, why, now) || take
	}
	if take && p.joined {
		c.Taken, c.From = why, a.claim.Node
		if a.vacant != nil {
			c.Opened = p.opens(a)
		}
		out.Claims = append(out.Claims, p.claimFor(a, why, now))
		p.judge(a, now)
		a.vacant, heir = nil, ""
	}
	c.New = p.decide(a, f, heir)
	if !p.joined && c.New.Owner == p.self && c.Old.Owner != p.self {
		c.New = c.Old // until it has joined
	}
}

// decide returns the Decision on an address for the result of judge.
func (p *Planner) decide(a *address, f *election.Field, heir string) Decision {
	d := Decision{Addr: a.addr, Services: p.cluster.Holders[a.addr], Owner: a.result.Owner, Heir: heir, Reason: f.Verdict(p.self, a.result.Owner)}
	if d.Owner == "" && !a.result.Open() {
		d.Last = a.claim.Node
	}
	d.StandIn, d.Scope = p.standIn(a, d.Owner)
	if d.Owner == p.self && p.self != "" { // a Survey belongs to no node
		d.Scope = a.electorate.Fact(p.self).Scope
	}
	return d
}

// release withdraws an address that no Service holds, and deletes its claim after UnheldTime.
func (p *Planner) release(a *address, now time.Time, out *Plan) {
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

// standIn returns the node that answers for an address while its owner is away. If it is this node, scope is where and with which MACs it
// answers. There is no stand-in for an owner whose MAC is not known.
func (p *Planner) standIn(a *address, owner string) (node string, scope network.Scope) {
	if !p.cluster.Members[owner].Away {
		return "", network.Scope{}
	}
	absent := a.electorate.Absent(owner)
	if len(absent) == 0 {
		return "", network.Scope{}
	}
	current := "" // a node only knows of itself that it is the stand-in
	if a.decision.StandIn == p.self {
		current = p.self
	}
	node, _ = election.StandIn(a.addr, p.cluster.Candidates(a.addr), owner, current)
	if node != "" && node == p.self {
		scope = a.electorate.Fact(p.self).Scope
		scope.Absent = absent
	}
	return node, scope
}

// announced reports whether a node of the cluster announces an address, or did until a moment ago. Then no other host can have the address,
// and this node can take it over without a probe. claimant is the node that had claimed it before, and taken why this node has claimed it
// now.
func (p *Planner) announced(a *address, claimant string, taken election.Reason, now time.Time) bool {
	last, enough := a.decision.Owner, provenTime
	if taken == election.LinkSilent { // the owner may not have received an answer to its probe
		enough += silenceTime
	}
	proven := a.inUse || !a.unheard && now.Sub(a.since) >= enough
	owner, there := p.cluster.Members[last]
	switch {
	case p.heldOff(a.addr, claimant) || p.heldOff(a.addr, last):
		return false
	case there && !owner.Away:
		return proven
	case !p.cluster.SeesMajority(): // another part of the ring may have taken it
		return false
	case last != "":
		return proven
	case taken == election.NotAlive:
		return a.inUse
	case !a.since.IsZero():
		return a.inUse && now.Sub(a.since) < announcedTime
	}
	// This speaker has just started: if another node could stand in for it, that one has answered until now.
	return !p.started && claimant == p.self && p.wasStoodInFor(a)
}

// isNew reports whether an address has an owner that may not yet have found it free.
func (a *address) isNew(now time.Time) bool {
	return a.decision.Owner != "" && !a.inUse && (a.unheard || now.Sub(a.since) < provenTime+silenceTime)
}

// updateUnheard notes whether the owner of a new address can hear an answer to its probe.
func (a *address) updateUnheard(owner *election.Candidate, now time.Time) {
	silent := owner != nil && owner.LinkSilent
	if a.unheard && !silent {
		a.since = now // it probes again
	}
	a.unheard = silent
}

// heldOff reports whether this node, or the last owner of an address, does not use it because of a conflict. If the last owner is this
// node, the others remember what it reported before its speaker was restarted.
func (p *Planner) heldOff(addr netip.Addr, last string) bool {
	if last == p.self {
		_, held := p.cluster.Held[addr]
		return held
	}
	if g := p.cluster.Gone[last]; g != nil && slices.Contains(g.Health.Held, addr) {
		return true
	}
	return slices.Contains(p.cluster.Members[last].Health.Held, addr) || slices.Contains(p.cluster.Members[p.self].Health.Held, addr)
}

// HeldByGone returns the addresses that lost nodes and absent speakers did not use because of a conflict, and that no other node has
// claimed. The others remember them, because a speaker that returns does not.
func (p *Planner) HeldByGone() (out []netip.Addr) {
	for _, g := range p.cluster.Gone {
		out = append(out, g.Health.Held...)
	}
	for addr := range p.cluster.Held {
		if owner := p.cluster.Members[p.claim(addr).Node]; slices.Contains(owner.Health.Held, addr) {
			out = append(out, addr)
		}
	}
	return slices.DeleteFunc(out, func(addr netip.Addr) bool { return p.cluster.Members[p.claim(addr).Node].Offers() })
}

// wasStoodInFor reports whether another node could stand in for this one at an address while its speaker was away.
func (p *Planner) wasStoodInFor(a *address) bool {
	candidates := p.cluster.Candidates(a.addr)
	for i := range candidates {
		candidates[i].Away = candidates[i].Away || candidates[i].Node == p.self
		candidates[i].Alive = candidates[i].Alive && !candidates[i].LinkSilent
	}
	_, ok := election.StandIn(a.addr, candidates, p.self, "")
	return ok
}
