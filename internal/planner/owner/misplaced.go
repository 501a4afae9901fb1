package owner

import (
	"net/netip"
	"slices"
	"time"

	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/election"
)

// This file decides when an address leaves an owner that could keep it: for its pods, because of a cordon, or for an even spread.
// Only the owner knows whether a user has put the address there, and whether it has UDP flows. So it reports the address as
// misplaced, and an heir that finds the same claims it. If their information differs, nothing moves.

const (
	// unreadyTime is how long an owner waits for a pod of its own that is not ready. The readiness of a pod can change each second.
	unreadyTime = time.Minute

	// spreadTime is how long after a pod was added or removed its address can move for an even spread. Otherwise, the first pod that
	// is ready would keep the addresses of all its Services.
	spreadTime = 2 * time.Minute

	// A misplaced address moves at most mostMoves times within movesTime, whatever its pods do.
	mostMoves = 5
	movesTime = 5 * time.Minute
)

// placement is what decides whether an address follows its pods.
type placement struct {
	known    bool // pods was set
	pods     cluster.Pods
	nodes    []string  // see cluster.State.BetterOwners
	siblings string    // see cluster.State.Siblings
	allNodes bool      // the distribution. Then the owner does not decide which node serves a client
	changed  time.Time // when a pod was last added or removed

	// loose is false if a user has moved the address here, or if it was here before this speaker started. It then stays until
	// a pod is added or removed, or this node is cordoned.
	loose bool

	reporter string      // the owner, while it reports the address as misplaced
	moves    []time.Time // when it last left a reporter, the earliest first

	why   election.Reason // why this node should not keep the address; Fit if it should, or does not own it
	since time.Time
	due   bool // it has waited long enough
}

// readPods reads the pods behind an address from the State.
func (pl *placement) readPods(s *cluster.State, addr netip.Addr, now time.Time) {
	pods := s.PodsOf(addr)
	if pods.Identity != pl.pods.Identity {
		awaitsPod := len(pods.Used) == 0 && len(pods.Unready) > 0 // its owner may have been drained and rebooted meanwhile
		pl.loose = pl.loose || pl.known || awaitsPod
		if pl.pods.Identity != 0 || len(pods.Unready) > 0 { // otherwise only the Service is new
			pl.changed = now
		}
	}
	pl.known, pl.pods, pl.nodes = true, pods, s.BetterOwners(addr)
	pl.allNodes = s.AllNodes(addr)
	pl.siblings, _ = s.Siblings(addr)
}

// spreads reports whether the address leaves an owner that has more than its share.
func (pl *placement) spreads(now time.Time) bool {
	podsChanged := len(pl.nodes) > 0 && now.Before(pl.changed.Add(spreadTime))
	return pl.loose && (pl.allNodes || pl.siblings != "" || podsChanged)
}

// needsReport reports whether an heir waits for the report of an owner that has more than its share.
func (pl *placement) needsReport() bool { return !pl.allNodes || len(pl.nodes) > 0 }

// mayBeRebalanced reports whether an heir may take the address from such an owner now.
func (pl *placement) mayBeRebalanced() bool { return !pl.needsReport() || pl.reporter != "" }

// dueAt returns when the owner reports the address as misplaced.
func (pl *placement) dueAt(owner string) time.Time {
	at := pl.since
	switch {
	case pl.why == election.Rebalanced:
		at = at.Add(unevenTime)
	case pl.why == election.PodElsewhere && slices.Contains(pl.pods.Unready, owner):
		at = at.Add(unreadyTime)
	}
	if len(pl.moves) == mostMoves {
		return latest(at, pl.moves[0].Add(movesTime))
	}
	return at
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
	case pl.reporter != "" && r.Misplaced != election.Fit:
		r.Why, r.Movable = r.Misplaced, false
	case !pl.mayBeRebalanced(): // the owner finds out which of its addresses are too many
		r.Movable = r.Movable && claimant == p.self && pl.spreads(now)
	}
}

// updateMisplaced updates whether this node is to report an address.
func (p *Planner) updateMisplaced(a *address, now time.Time) {
	pl := &a.placement
	if why := p.whyMisplaced(a, now); why != pl.why {
		pl.why, pl.since = why, now
	}
	if pl.why == election.Fit {
		delete(p.misplaced, a)
		return
	}
	pl.due, p.misplaced[a] = !now.Before(pl.dueAt(p.self)), struct{}{}
}

// whyMisplaced returns why this node should not keep an address, or Fit.
func (p *Planner) whyMisplaced(a *address, now time.Time) election.Reason {
	pl, why := &a.placement, a.result.Misplaced
	if a.decision.Owner != p.self || len(a.result.Heirs) == 0 || !pl.loose {
		return election.Fit
	}
	if pl.needsReport() && a.result.Movable && p.spread.Heir(a.addr) != "" && pl.spreads(now) {
		why = election.Rebalanced
	}
	apart := func(heir string) bool {
		return heir != p.self && !p.cluster.Members[p.self].SharesLinkWith(p.cluster.Members[heir])
	}
	if why == election.Fit || pl.pods.Bound && !pl.allNodes || slices.ContainsFunc(a.result.Heirs, apart) {
		return election.Fit
	}
	return why
}

// markMisplaced marks the addresses for the next Plan whose placement a change of these nodes can affect.
func (p *Planner) markMisplaced(nodes map[string]struct{}) {
	for a := range p.misplaced {
		p.dirty[a.addr] = struct{}{}
	}
	for node := range nodes {
		for _, addr := range p.cluster.Members[node].Health.Misplaced {
			if p.addresses[addr] != nil {
				p.dirty[addr] = struct{}{}
			}
		}
	}
	wasSchedulable := p.schedulable
	if p.schedulable = !p.cluster.Nodes[p.self].Cordoned; wasSchedulable && !p.schedulable {
		for _, a := range p.addresses { // a change of this node marks them all
			a.placement.loose = true
		}
	}
}

// Misplaced returns the addresses that this node is to report if it steers; sorted. hasFlows is called for those whose UDP flows
// would suffer from a move, and reports whether there may be any.
func (p *Planner) Misplaced(hasFlows func(netip.Addr) bool) (out []netip.Addr) {
	for a := range p.misplaced {
		movesFlows := a.placement.pods.UDP && !a.placement.allNodes
		if a.placement.due && !(movesFlows && hasFlows(a.addr)) {
			out = append(out, a.addr)
		}
	}
	slices.SortFunc(out, netip.Addr.Compare)
	return out
}
