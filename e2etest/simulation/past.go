package simulation

import (
	"slices"
	"time"

	"heraldlb.io/herald/e2etest/simulation/script"
	"heraldlb.io/herald/internal/gossip"
)

// past is what the judges remember of a node.
type past struct {
	attended  time.Duration    // when its speaker last took part
	abandoned bool             // see updateAbandoned
	drained   bool             // it was cordoned or drained when its speaker last took part
	hit       time.Time        // when a step for it last began or ended
	returned  time.Time        // when it last began to reach more nodes
	joined    time.Time        // when its last speaker finished its start
	offline   time.Time        // when clients last could not reach it
	strayed   time.Time        // when they last could, but it had no majority
	doubtful  time.Time        // when it last saw no majority of speakers
	apartFrom map[*node]period // when it last could not gossip with each node; with itself if it was suspended or cut off
}

// period is a series of looks.
type period struct{ first, last time.Time }

func (p period) beganBy(t time.Time) bool { return !t.Before(p.first) }

// updatePast is called with each look.
func (n *node) updatePast() {
	now := time.Now()
	n.updateAbandoned()
	if n.takesPart() {
		n.drained = n.has(script.Cordon, script.Drain)
	}
	if n.speaks() && !n.takesPart() {
		n.joined = now
	}
	if !n.seesMajority() || n.has(script.Hang) {
		n.doubtful = now
	}
	if !n.lan.reachesCore() {
		n.offline = now
	} else if !n.hasMajority() {
		n.strayed = now
	}
	for _, o := range n.w.nodes {
		if n.internal.reaches(o.internal) && !n.has(script.Hang) && !o.has(script.Hang) {
			continue
		}
		gap := n.apartFrom[o]
		if now.Sub(gap.last) > aftermath {
			gap.first = now
		}
		n.apartFrom[o] = period{gap.first, now}
	}
}

// updateAbandoned notes whether a node's speaker is away, and no other one has been able or allowed to stand in all the time.
func (n *node) updateAbandoned() {
	if n.takesPart() {
		n.attended, n.abandoned = n.w.now(), false
		return
	}
	canStandIn := func(o *node) bool { return o.takesPart() && o.internal.reaches(n.internal) && o.lan.reachesCore() }
	graceIsOver := n.w.now()-n.attended >= gossip.DefaultRestartGrace
	n.abandoned = n.attended > 0 && (n.abandoned || graceIsOver || !slices.ContainsFunc(n.w.nodes, canStandIn))
}
