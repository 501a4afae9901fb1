package serving

import (
	"time"

	"heraldlb.io/herald/internal/steering"
)

// cordon is what this node knows of the cordon of a node.
//
// Sets avoid a cordoned node, so the packets of its UDP flows reach other nodes. Its youngest flows are in no report yet. Therefore
// all nodes first begin to ask it, and change their sets after steering.Settling.
type cordon struct {
	active  bool
	changed time.Time // when it began or ended; zero if that was before this speaker knew the node
	isNew   bool      // it is active, and sets do not avoid the node yet
}

// updateCordons reads the cordons of all nodes.
func (s *Planner) updateCordons(now time.Time, soon func(time.Time)) {
	before := s.cordons
	s.cordons = make(map[string]cordon, len(s.cluster.Nodes))
	for name, n := range s.cluster.Nodes {
		c, known := before[name]
		if known && c.active != n.Cordoned {
			c.changed = now
		}
		c.active = n.Cordoned
		if c.isNew = c.active && now.Before(c.avoidedFrom()); c.isNew {
			soon(c.avoidedFrom())
		}
		s.cordons[name] = c
	}
}

// avoidedFrom returns when sets begin to avoid a cordoned node.
func (c cordon) avoidedFrom() time.Time { return c.changed.Add(steering.Settling) }

// isAvoided reports whether sets avoid a node because of its cordon.
func (s *Planner) isAvoided(node string) bool {
	return s.cluster.Nodes[node].Cordoned && !s.cordons[node].isNew
}
