package simulation

import (
	"heraldlb.io/herald/internal/idle"
	"heraldlb.io/herald/internal/steering"
)

// container is a steering container that works, and finds that all traffic survives a move. Only the loop calls it.
type container struct {
	findings steering.Preflight
	changed  chan struct{}
}

func newContainer() *container { return &container{changed: make(chan struct{}, 1)} }

func (c *container) Steer(steering.Table)     {}
func (c *container) Change(steering.Change)   {}
func (c *container) Count(bool)               {}
func (c *container) Changed() <-chan struct{} { return c.changed }

func (c *container) Preflight(leaving steering.Leaving) {
	before := c.findings
	c.findings = steering.Preflight{}
	for addr, revision := range leaving {
		c.findings[addr] = steering.Finding{Revision: revision}
		if old, tested := before[addr]; !tested || old.Revision != revision {
			idle.Notify(c.changed)
		}
	}
}

func (c *container) Status() steering.Status {
	return steering.Status{Phase: steering.Following, Verdict: steering.Verdict{Works: true, Echoes: true}, Preflight: c.findings}
}
