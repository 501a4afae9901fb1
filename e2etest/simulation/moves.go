package simulation

import (
	"slices"
	"time"

	"heraldlb.io/herald/e2etest/simulation/script"
	"heraldlb.io/herald/internal/gossip"
)

// aftermath is how long a move can follow a cause that has passed. The sides of a partition take that long to find each other.
const aftermath = 5 * time.Second

// movesWithoutCause updates the owner, and reports whether it has just changed for no reason that the manual gives.
func (s *service) movesWithoutCause() bool {
	for _, n := range s.w.nodes {
		if s.mayLeave(n) {
			s.leaves[n] = time.Now()
		}
		if s.mayGoTo(n) {
			s.draws[n] = time.Now()
		}
	}
	if s.deleted() {
		s.isNew = true
	}
	if s.deleted() || len(s.named) != 1 {
		return false
	}
	from, to, since := s.owner, s.named[0], s.seen.Add(-aftermath)
	wasNew := s.isNew
	s.owner, s.seen, s.isNew = to, time.Now(), false
	if wasNew || from == to {
		return false
	}
	s.w.result.Moves++
	wasOwnerToo := s.apart[to].After(since) // on its side of a partition
	return s.leaves[from].Before(since) && s.draws[to].Before(since) && !wasOwnerToo
}

// mayLeave reports whether a node is a worse owner than others can be. A fault that all nodes have makes none of them worse.
func (s *service) mayLeave(n *node) bool {
	isConnectedBetter := func(o *node) bool {
		return o.lan.reachesCore() && !n.lan.reachesCore() || o.companions > n.companions
	}
	followsPods := s.local || s.w.script.Option != script.NoSteering
	return slices.ContainsFunc(s.w.nodes, isConnectedBetter) ||
		n.has(script.PowerOff, script.Pause, script.Halt, script.Cordon, script.Drain) ||
		n.isAbandoned() ||
		followsPods && !s.hasPodOn(n)
}

// mayGoTo reports whether a node has a claim to the address although the owner is fine.
func (s *service) mayGoTo(n *node) bool {
	move := s.w.stepOn(n.name, "", script.Move)
	return move != nil && move.Service == s.name ||
		s.w.script.Option == script.Rebalance && n.has(script.Prefer) ||
		s.wouldBalance(n)
}

// isAbandoned reports whether a node's speaker is away, and no other one can stand in for it, or may do so any longer.
func (n *node) isAbandoned() bool {
	canStandIn := func(o *node) bool { return o.speaks() && o.internal.reaches(n.internal) && o.lan.reachesCore() }
	graceIsOver := n.w.now()-n.attended >= gossip.DefaultRestartGrace
	return !n.speaks() && (graceIsOver || !slices.ContainsFunc(n.w.nodes, canStandIn))
}

// wouldBalance reports whether the owner has several addresses, and could give this one to a node with fewer.
func (s *service) wouldBalance(n *node) bool {
	if s.owner == nil || s.w.script.Option == script.NoSteering || !s.hasPodOn(n) {
		return false
	}
	share := s.w.shareOf(s.owner)
	if s.w.script.Stranger != "" {
		share++ // the wire does not show which node waits for that address
	}
	return share > max(1, s.w.shareOf(n))
}

// shareOf returns how many addresses a node owns.
func (w *world) shareOf(n *node) (count int) {
	for _, s := range w.services {
		if s.owner == n && !s.isNew {
			count++
		}
	}
	return count
}
