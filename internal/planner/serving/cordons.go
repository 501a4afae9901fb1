package serving

import (
	"time"

	"heraldlb.io/herald/internal/steering"
)

// cordons is what this node knows of the cordons of all nodes.
//
// When a cordon begins or ends, packets of UDP flows reach other nodes: sets change, and routers redistribute. The youngest flows are
// in no report yet. So nodes ask each other from the first moment, and sets avoid a cordoned node only after steering.Settling.
type cordons struct {
	byNode  map[string]cordon
	changed time.Time // when one last began or ended; zero if none has since this speaker started
}

type cordon struct {
	active bool
	since  time.Time // zero if it has been so since this speaker has known the node
	isNew  bool      // it is active, and sets do not avoid the node yet
}

// updateCordons reads the cordons of all nodes.
func (s *Planner) updateCordons(now time.Time, soon func(time.Time)) {
	before := s.cordons.byNode
	s.cordons.byNode = make(map[string]cordon, len(s.cluster.Nodes))
	for name, n := range s.cluster.Nodes {
		c, known := before[name]
		if known && c.active != n.Cordoned {
			c.since, s.cordons.changed = now, now
		}
		c.active = n.Cordoned
		if c.isNew = c.active && !steering.Settled(now.Sub(c.since)); c.isNew {
			soon(c.since.Add(steering.Settling))
		}
		s.cordons.byNode[name] = c
	}
}

// isAvoided reports whether sets avoid a node because of its cordon.
func (s *Planner) isAvoided(node string) bool {
	return s.cluster.Nodes[node].Cordoned && !s.cordons.byNode[node].isNew
}
