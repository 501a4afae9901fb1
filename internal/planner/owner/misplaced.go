package owner

import (
	"net/netip"
	"slices"
	"time"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/election"
	"heraldlb.io/herald/internal/steering"
)

// This file decides when an address leaves an owner that could keep it: for its pods, because of a cordon, or for an even spread.
// Only the owner knows whether a user has put the address there, and whether traffic would suffer. So it reports the address as
// misplaced, and an heir that finds the same claims it. If their information differs, nothing moves.

const (
	// unreadyTime is how long an owner waits for a pod of its own that is not ready. The readiness of a pod can change each second.
	unreadyTime = time.Minute

	// unevenTime is how long an owner must have more than its share before it reports an address. A node that has just returned may
	// fail again.
	unevenTime = 5 * time.Second

	// spreadTime is how long after a pod was added or removed its address can move for an even spread. Otherwise, the first pod that
	// is ready would keep the addresses of all its Services.
	spreadTime = 2 * time.Minute

	// A misplaced address moves at most mostMoves times within movesTime, whatever its pods do.
	mostMoves = 5
	movesTime = 5 * time.Minute
)

// misplacements are the addresses that this node owns and should not keep, now or soon, and what holds them back.
type misplacements struct {
	state     *cluster.State
	misplaced map[netip.Addr]*address
	preflight steering.Preflight

	// At the last change of nodes:
	schedulable bool   // this node had no cordon
	rewrittenAt string // see cluster.State
}

// placement is what decides whether an address follows its pods.
type placement struct {
	known    bool // pods was set
	pods     cluster.Pods
	served   []servedPod // sorted by address
	revision int         // of served; see steering.Leaving
	follows  bool        // see cluster.State.FollowsPods
	survives bool        // see cluster.State.SurvivesMoves
	nodes    []string    // see cluster.State.BetterOwners
	siblings string      // see cluster.State.Siblings
	allNodes bool        // the distribution. Then the owner does not decide which node serves a client
	changed  time.Time   // when a pod was last added or removed

	// loose is false if a user has moved the address here, or if it was here before this speaker started. It then stays until
	// a pod that has served is deleted, or this node is cordoned.
	loose bool

	reporter string      // the owner, while it reports the address as misplaced
	moves    []time.Time // when it last left a reporter, the earliest first

	why   election.Reason // why this node should not keep the address; Fit if it should, or does not own it
	since time.Time
	hold
}

// hold is what keeps a misplaced address with its owner.
type hold struct {
	reason string    // see v1beta1.Announcement.Stays; empty if the address may move
	until  time.Time // when to decide again although nothing happens; zero for never
	tests  bool      // the decision depends on the preflight test
}

// notYet holds an address that is about to move. Users do not see this reason.
const notYet = "NotYet"

// readPods reads the pods behind an address from the State.
func (pl *placement) readPods(s *cluster.State, addr netip.Addr, now time.Time) {
	pods := s.PodsOf(addr)
	pl.loose = pl.readServed(s.ListedAt(addr), now) || pl.loose
	if pods.Identity != pl.pods.Identity {
		awaitsPod := len(pods.Used) == 0 && len(pods.Unready) > 0 // its owner may have been drained and rebooted meanwhile
		hadNoPod := pl.known && pl.pods.Identity == 0
		pl.loose = pl.loose || awaitsPod || hadNoPod
		if pl.pods.Identity != 0 || len(pods.Unready) > 0 { // otherwise only the Service is new
			pl.changed = now
		}
	}
	pl.known, pl.pods, pl.nodes = true, pods, s.BetterOwners(addr)
	granted := s.Granted(addr)
	pl.allNodes, pl.follows, pl.survives = granted.AllNodes, granted.FollowsPods, s.SurvivesMoves(addr)
	pl.siblings, _ = s.Siblings(addr)
}

// forgetPods is readPods for an address that no Service holds. The pods of the next Service are then no change.
func (pl *placement) forgetPods() {
	pl.pods, pl.changed = cluster.Pods{}, time.Time{}
}

// spreads reports whether the address leaves an owner that has more than its share.
func (pl *placement) spreads(now time.Time) bool {
	if pl.allNodes && len(pl.nodes) == 0 { // any owner is as good as another
		return true
	}
	podsChanged := len(pl.nodes) > 0 && now.Before(pl.changed.Add(spreadTime))
	return pl.loose && (pl.allNodes || pl.siblings != "" || podsChanged)
}

// holdOf returns what keeps a misplaced address on this node.
func (m *misplacements) holdOf(a *address, now time.Time) hold {
	pl, heirs := &a.placement, a.result.Heirs
	isApart := func(heir string) bool {
		return heir != m.state.Self && !m.state.Members[m.state.Self].SharesLinkWith(m.state.Members[heir])
	}
	isReplaced := func(heir string) bool { return slices.Contains(pl.pods.Replaced, heir) }
	awaitsOwnPod := pl.why == election.PodElsewhere && slices.Contains(pl.pods.Unready, m.state.Self)
	switch {
	case m.state.RewrittenAt != "":
		return hold{reason: v1beta1.StaysPacketsRewritten}
	case slices.ContainsFunc(heirs, isApart):
		return hold{reason: v1beta1.StaysNoSharedSubnet}
	case !pl.loose && pl.why != election.Rebalanced:
		return hold{reason: v1beta1.StaysPinned}
	case slices.ContainsFunc(heirs, isReplaced):
		return hold{reason: v1beta1.StaysPodReplaced}
	case pl.why == election.Rebalanced && now.Sub(pl.since) < unevenTime:
		return hold{reason: notYet, until: pl.since.Add(unevenTime)}
	case awaitsOwnPod && now.Sub(pl.since) < unreadyTime:
		return hold{reason: v1beta1.StaysPodNotReady, until: pl.since.Add(unreadyTime)}
	case len(pl.moves) == mostMoves && now.Sub(pl.moves[0]) < movesTime:
		return hold{reason: v1beta1.StaysMovedOften, until: pl.moves[0].Add(movesTime)}
	}
	return m.suffering(a, now)
}

// readReport adds to the result of an election whether the owner reports the address as misplaced.
func (p *Planner) readReport(a *address, now time.Time) {
	pl, r, claimant := &a.placement, &a.result, a.claim.Node
	if pl.reporter != "" && pl.reporter != claimant {
		pl.moves = append(pl.moves[max(0, len(pl.moves)+1-mostMoves):], now)
	}
	pl.reporter = ""
	if slices.Contains(p.cluster.Members[claimant].Health.Misplaced, a.addr) {
		pl.reporter = claimant
	}
	switch {
	case p.cluster.RewrittenAt != "":
		r.Movable = false
	case pl.reporter != "" && r.Misplaced != election.Fit:
		r.Why, r.Movable = r.Misplaced, false
	case pl.reporter == "": // the owner finds out which of its addresses are too many
		r.Movable = r.Movable && claimant == p.self && pl.spreads(now)
	}
}

// updateMisplaced updates whether this node is to report an address.
func (p *Planner) updateMisplaced(a *address, now time.Time) {
	pl := &a.placement
	if why := p.whyMisplaced(a, now); why != pl.why {
		pl.why, pl.since = why, now
	}
	var h hold
	switch {
	case pl.why != election.Fit:
		h = p.holdOf(a, now)
	case a.claim.Node == p.self && pl.awaitsSuccessor(): // it gathers the evidence in advance
		h = hold{reason: notYet, tests: true}
	default:
		pl.hold = hold{}
		delete(p.misplaced, a.addr)
		return
	}
	pl.hold, p.misplaced[a.addr] = h, a
}

// whyMisplaced returns why this node should not keep an address, or Fit.
func (p *Planner) whyMisplaced(a *address, now time.Time) election.Reason {
	pl := &a.placement
	if a.decision.Owner != p.self || len(a.result.Heirs) == 0 {
		return election.Fit
	}
	if a.result.Movable && p.spread.Heir(a.addr) != "" && pl.spreads(now) {
		return election.Rebalanced
	}
	return a.result.Misplaced
}

// markMisplaced marks the addresses for the next Plan whose placement a change of these nodes can affect.
func (p *Planner) markMisplaced(nodes map[string]struct{}) {
	for _, a := range p.misplaced {
		p.dirty[a.addr] = struct{}{}
	}
	for node := range nodes {
		for _, addr := range p.cluster.Members[node].Health.Misplaced {
			if p.addresses[addr] != nil {
				p.dirty[addr] = struct{}{}
			}
		}
	}
	if p.rewrittenAt != p.cluster.RewrittenAt {
		p.rewrittenAt = p.cluster.RewrittenAt
		p.markAll()
	}
	wasSchedulable := p.schedulable
	if p.schedulable = !p.cluster.Nodes[p.self].Cordoned; wasSchedulable && !p.schedulable {
		for _, a := range p.addresses { // a change of this node marks them all
			a.placement.loose = true
		}
	}
}

// Misplaced returns the addresses that this node is to report if it steers; sorted.
func (m *misplacements) Misplaced() (out []netip.Addr) {
	for _, a := range m.misplaced {
		if a.placement.reason == "" {
			out = append(out, a.addr)
		}
	}
	slices.SortFunc(out, netip.Addr.Compare)
	return out
}

// WhyKept returns why this node keeps an address although another one would be better; see v1beta1.Announcement.Stays.
func (m *misplacements) WhyKept(addr netip.Addr) string {
	if a := m.misplaced[addr]; a != nil && a.placement.reason != notYet {
		return a.placement.reason
	}
	return ""
}
