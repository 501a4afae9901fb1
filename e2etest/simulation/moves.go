package simulation

import (
	"slices"
	"time"

	"heraldlb.io/herald/e2etest/simulation/script"
)

// aftermath is how long a move can follow a cause that has passed. The sides of a partition take that long to find each other.
const aftermath = 5 * time.Second

// updateCauses notes which nodes the address may leave now, and to which it may go.
func (s *service) updateCauses() {
	for _, n := range s.w.nodes {
		if s.mayLeave(n) {
			s.leaves[n] = time.Now()
		}
		if s.mayGoTo(n) {
			s.draws[n] = time.Now()
		}
	}
}

// movesWithoutCause updates the owner, and reports whether it has just changed for no reason that the manual gives.
func (s *service) movesWithoutCause() bool {
	if s.deleted() {
		s.isNew = true
	}
	if len(s.named) == 0 {
		s.metClaim = s.metClaim || s.meetsClaim(s.tenure)
	}
	if s.deleted() || len(s.named) != 1 {
		return false
	}
	from, to, last, since := s.owner, s.named[0], s.seen, s.seen.Add(-aftermath)
	wasNew := s.isNew
	hadItToo := to == s.former.owner && s.leaves[to].After(since) || s.apart[to].After(since)
	isLeftOver := hadItToo && from != nil && !from.speaks() // of a hand-over or a split, because the owner's speaker has stopped
	if wasNew || from != to {
		s.former, s.tenure = s.tenure, tenure{owner: to, since: time.Now()}
	}
	s.seen, s.metClaim, s.isNew = time.Now(), false, false
	if wasNew || from == to {
		return false
	}
	s.w.result.Moves++
	lostItBetweenLooks := func(n *node) bool {
		hadIt := !s.announced[n].Before(last) || !s.apart[n].Before(last) && s.draws[n].After(since)
		return n != to && hadIt && s.leaves[n].After(since)
	}
	return !isLeftOver && s.leaves[from].Before(since) && s.draws[to].Before(since) && !slices.ContainsFunc(s.w.nodes, lostItBetweenLooks)
}

// mayMove reports whether the address has no owner yet, or has just had a cause to move.
func (s *service) mayMove() bool {
	since := s.seen.Add(-aftermath)
	draws := func(n *node) bool { return s.draws[n].After(since) }
	return s.isNew || s.leaves[s.owner].After(since) || slices.ContainsFunc(s.w.nodes, draws)
}

// mayLeave reports whether a node is a worse owner than others can be. A fault that all nodes have makes none of them worse.
func (s *service) mayLeave(n *node) bool {
	isConnectedBetter := func(o *node) bool {
		isGreaterHalf := o == s.w.nodes[0] && 2*(o.companions+1) == len(s.w.nodes) && o != n && !o.internal.reaches(n.internal)
		findsItSilent := !n.lan.reachesCore() && o.lan.hearsAny() && !o.lan.reaches(n.lan)
		return findsItSilent || o.companions > n.companions || isGreaterHalf && o.lan.works()
	}
	// A node that gossip has lost asks for that long. Other rules judge the gap.
	lacksStandIn := n == s.owner && s.needsStandIn() && (time.Since(s.seen) >= 400*time.Millisecond || !s.isForwardedBy(n))
	// A speaker that has missed the deletion of the Service may have taken the address, and then stopped.
	failsChecks := s.deleted() && n.attended > 0 && !n.takesPart()
	// Gossip probes the node of a speaker that has just stopped only once.
	hasJustStopped := !n.takesPart() && n.attended > 0 && s.w.now()-n.attended <= 200*time.Millisecond
	missesItsKernel := func(o *node) bool {
		return hasJustStopped && !o.has(script.PowerOff) && !o.internal.reaches(n.internal)
	}
	followsPods := s.local || s.w.script.Option != script.NoSteering
	return slices.ContainsFunc(s.w.nodes, isConnectedBetter) ||
		n.has(script.PowerOff, script.Pause, script.Halt, script.Cordon, script.Drain) ||
		n.seemsDrained() || n.abandoned || lacksStandIn || failsChecks || slices.ContainsFunc(s.w.nodes, missesItsKernel) ||
		followsPods && !s.hasPodOn(n) || !slices.ContainsFunc(s.pods, pod.runs)
}

// mayGoTo reports whether a node has a claim to the address although the owner is fine.
func (s *service) mayGoTo(n *node) bool {
	move := s.w.stepOn(n.name, "", script.Move)
	return move != nil && move.Service == s.name ||
		s.w.script.Option == script.Rebalance && (n.has(script.Prefer) || n.seemsPreferred()) ||
		s.wouldBalance(n)
}

// wouldBalance reports whether the owner has several addresses that a node could have too, and that node has fewer with the same
// choice of nodes.
func (s *service) wouldBalance(n *node) bool {
	if s.owner == nil || s.w.script.Option == script.NoSteering || !s.hasPodOn(n) {
		return false
	}
	shares := map[*node]int{}
	for _, o := range s.w.services {
		switch {
		case o.hasPodOn(s.owner) != o.hasPodOn(n):
		case o.name == s.w.script.Stranger: // the wire does not show which node waits for this address
			shares[s.owner]++
		case o.holder() == n && slices.ContainsFunc(s.w.nodes, func(at *node) bool { return o.hasPodOn(at) != s.hasPodOn(at) }):
		case !o.isNew, o.holder() != o.owner: // no client may have heard its first owner yet
			shares[o.holder()]++
		}
	}
	return shares[s.owner] > max(1, shares[n])
}

// holder returns the owner, or the node that answers in its place where clients do not hear it.
func (s *service) holder() *node {
	answersApart := func(n *node) bool { return time.Since(s.apart[n]) < lookInterval }
	at := slices.IndexFunc(s.w.nodes, answersApart)
	if at < 0 || len(s.named) > 0 || answersApart(s.owner) {
		return s.owner
	}
	return s.w.nodes[at]
}
