package speaker

import (
	"net/netip"
	"time"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/planner/serving"
	"heraldlb.io/herald/internal/steering"
)

// Steering is the driver that makes the kernel steer connections; *agent.Client is one.
type Steering interface {
	// Steer replaces the table.
	Steer(steering.Table)
	// Count starts or stops counting the connections that this node serves.
	Count(connections bool)
	Status() steering.Status
	Changed() <-chan struct{} // for Status
}

// steeringPatience is how long a speaker that starts announces nothing by BGP because its node does not steer yet.
const steeringPatience = 5 * time.Second

// steeringPart distributes connections to the nodes that serve them.
type steeringPart struct {
	*shared
	driver   Steering  // nil if there is none
	wake     time.Time // when to update the table although nothing happens; zero for never
	egress   []serving.Egress
	served   map[netip.Addr]bool // see steering.Table
	relays   bool                // this node may have to pass on answers to pods of other nodes
	returned bool                // answers have left by the way of their requests since this speaker was started
	steers   bool                // the kernel has steered connections since this speaker was started
	holdBack time.Time           // until when this node announces nothing by BGP; zero if it may, see updateHold
	ends     func() bool         // see SteerUntil; nil for never
	ended    bool                // the rules are about to be removed
}

// SteerBy makes the loop steer connections to the nodes that serve them. It must be called right before Run.
func (l *Loop) SteerBy(driver Steering) {
	l.steering.driver, l.steering.wake = driver, time.Now()
	l.steering.holdBack = l.steering.wake.Add(steeringPatience)
}

// SteerUntil sets how a loop that stops finds out whether the rules are removed after it. It must be called before Run.
func (l *Loop) SteerUntil(ends func() bool) { l.steering.ends = ends }

// reportEndOfSteering tells the other nodes if the rules are about to be removed. Otherwise, they would go on to send packets to
// this node, and it would reset the connections that it does not know.
func (l *Loop) reportEndOfSteering() {
	if l.steering.ends != nil && l.steering.ends() {
		l.steering.ended = true
		l.setHealth(l.health)
		time.Sleep(steering.Settling) // until they have changed their rules
	}
}

func (s *steeringPart) changed() <-chan struct{} {
	if s.driver == nil {
		return nil
	}
	return s.driver.Changed()
}

// status returns what the container does.
func (s *steeringPart) status() steering.Status {
	if s.driver == nil {
		none := steering.Fault{Reason: v1beta1.ReasonNoContainer, Message: "the speaker's pod has no steering container"}
		return steering.Status{Phase: steering.Refusing, Fault: none}
	}
	return s.driver.Status()
}

// hasLostReturnPath reports whether answers follow the routes, and did not before.
func (s *steeringPart) hasLostReturnPath() bool {
	return s.returned && s.status().Returned.Fault.Exists()
}

// updateHold updates until when this node announces nothing by BGP. Routers send a new node packets of connections that other nodes serve. It
// would reset these connections if it did not know all other nodes yet. A node that serves Services and cannot steer has nothing to wait for.
func (s *steeringPart) updateHold(now time.Time, joined, proven bool) {
	status := s.status()
	if !s.steers && joined && status.Steers() {
		s.steers = true
		if knows := now.Add(steering.Settling); knows.Before(s.holdBack) {
			s.holdBack = knows
		}
	}
	if !s.holdBack.IsZero() && (!now.Before(s.holdBack) || proven && status.SteeringFault().Exists()) {
		s.holdBack = time.Time{}
	}
}

// update updates the steering table if something changed or its time has come.
func (s *steeringPart) update(c *changes) time.Time {
	if !c.joined {
		return time.Time{}
	}
	if s.driver == nil {
		if c.Config != nil || len(c.Services) > 0 {
			_, s.egress = s.serving.Egress(nil, c.now)
		}
		return time.Time{}
	}
	s.driver.Count(s.draining || s.state.Nodes[s.node].Draining)
	due := !s.wake.IsZero() && !c.now.Before(s.wake)
	status := s.status()
	s.returned = s.returned || len(status.Returned.Interfaces) > 0
	if status.PortsElsewhere != nil && s.serving.SetPortsElsewhere(*status.PortsElsewhere) {
		due = true
	}
	if due || c.steering || c.ring || c.moved || c.Nodes != nil || c.Config != nil || len(c.Services) > 0 {
		t, wake := s.serving.Update(c.now)
		s.wake, s.served = wake, t.Served
		t.Egress, s.egress = s.serving.Egress(t.Links, c.now)
		s.relays = len(t.Egress.Addresses) > 0
		t.Return = s.returnPath(t.Addresses)
		t.Neighbors = s.serving.Neighbors(t.Links, t.Return.Interfaces)
		s.driver.Steer(t)
	}
	return s.wake
}

// describe adds to this node's health what other nodes have to know for steering.
func (s *steeringPart) describe(h *network.Health) {
	if s.driver == nil {
		return
	}
	status := s.status()
	h.Ports, h.Lingering, h.Outdated = s.serving.SourcePorts(), status.AlsoHeld(), status.Outdated
	h.Steers = status.Steers() && !s.ended
	h.Echoes = status.Phase == steering.Following && status.Verdict.Echoes && !s.ended
	h.SteppedBack, h.NoReturnPath = status.Verdict.Fault.Exists(), status.Returned.Off
	h.Rules = network.NoRules
	if status.Verdict.Works && !s.ended { // the rules stay in the kernel while the container restarts or hangs
		h.Rules = network.AnsweringRules
	}
}
