package speaker

import (
	"maps"
	"slices"
	"time"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/bgp"
	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/planner/serving"
	"heraldlb.io/herald/internal/steering"
)

// Steering is the driver that makes the kernel steer connections; *agent.Client is one.
type Steering interface {
	// Steer replaces the table.
	Steer(steering.Table)
	// Change changes some of its addresses.
	Change(steering.Change)
	// Count starts or stops counting the connections that this node serves.
	Count(connections bool)
	// Preflight sets the addresses whose traffic is to be tested, because they would leave this node by choice.
	Preflight(steering.Leaving)
	Status() steering.Status
	Changed() <-chan struct{} // for Status
}

// steeringPart distributes connections to the nodes that serve them.
type steeringPart struct {
	basePart
	driver   Steering       // nil if there is none
	wake     time.Time      // when to update the table although nothing happens; zero for never
	table    steering.Table // the last one
	kept     keptBy         // what table.Kept follows from
	drained  bool           // this node was being drained at the last updateCount
	egress   []serving.Egress
	pings    bool // the speaker answers them
	relays   bool // this node may have to pass on answers to pods of other nodes
	returned bool // answers have left by the way of their requests since this speaker was started
}

// keptBy says to which addresses this node may have kept connections.
type keptBy struct {
	serving.Keeping
	ends bool // see steering.Table.EndsKept
}

// SteerBy makes the loop steer connections to the nodes that serve them. It must be called right before Run.
func (l *Loop) SteerBy(driver Steering) {
	s := partOf[*steeringPart](l)
	s.driver, s.wake = driver, time.Now()
	l.holdBack = s.wake.Add(steeringPatience)
}

func (s *steeringPart) wakeup() (<-chan struct{}, func()) {
	if s.driver == nil {
		return nil, nil
	}
	return s.driver.Changed(), nil
}

func (s *steeringPart) read(c *changes) {
	status := s.status()
	if status.Memory != s.serving.Shares.Memory {
		s.serving.Shares.Memory, c.steering = status.Memory, true
	}
	s.published.steering = status
	s.owner.SetPreflight(status.Preflight)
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

// update updates the steering table if something changed or its time has come.
func (s *steeringPart) update(c *changes) time.Time {
	if !c.joined {
		return time.Time{}
	}
	if s.driver == nil {
		if c.Config != nil || s.changesEgress(c) {
			_, s.egress = s.serving.Egress(nil, c.now)
		}
		return time.Time{}
	}
	s.updateCount()
	leaving := s.routes.WantsPreflight()
	maps.Copy(leaving, s.owner.WantsPreflight())
	s.driver.Preflight(leaving)
	status := s.status()
	s.returned = s.returned || len(status.Returned.Interfaces) > 0
	portsChanged := status.PortsElsewhere != nil && s.serving.SetPortsElsewhere(*status.PortsElsewhere)
	s.updateTable(c, portsChanged)
	s.updateKept()
	s.published.steering = s.status()
	return s.wake
}

// changesEgress reports whether a Service has changed whose pods use its address, or did so on this node.
func (s *steeringPart) changesEgress(c *changes) bool {
	for key, svc := range c.Services {
		did := slices.ContainsFunc(s.egress, func(e serving.Egress) bool { return e.Service == key })
		if did || s.serving.EgressPolicy(svc) != v1beta1.EgressNone {
			return true
		}
	}
	return false
}

// updateCount has the container count the connections of this node while a user may wait for that.
func (s *steeringPart) updateCount() {
	if draining := s.keptBy().Draining; draining != s.drained {
		s.drained = draining
		s.driver.Count(false) // an earlier count must not end a drain
	}
	s.driver.Count(s.mayStopSoon())
}

// mayStopSoon reports whether this node is drained or cordoned.
func (s *steeringPart) mayStopSoon() bool {
	return s.keptBy().Draining || s.state.Nodes[s.node].Cordoned
}

// leave tells the container which connections to reset if the node shuts down.
func (s *steeringPart) leave(bgp.Departure) { s.updateKept() }

func (s *steeringPart) keptBy() keptBy {
	n := s.state.Nodes[s.node]
	ends := n.Annotations[cluster.AnnotationDrain] == cluster.DrainAndReset && !s.attracts()
	return keptBy{serving.Keeping{Lingering: s.status().Lingering, Draining: s.draining || n.Draining}, ends}
}

// attracts reports whether this node announces any address for itself.
func (s *steeringPart) attracts() bool {
	for _, scope := range s.owner.Announced() {
		if !scope.IsStandIn() {
			return true
		}
	}
	return len(s.routes.Routes()) > 0
}

func (s *steeringPart) renewHealth(h *network.Health) {
	h.ServicePathDown = h.ServicePathDown || s.status().Flushed
}

// addHealth adds what other nodes have to know for steering.
func (s *steeringPart) addHealth(h *network.Health) {
	if s.driver == nil {
		return
	}
	status := s.status()
	h.Ports, h.Lingering, h.Outdated = s.serving.SourcePorts(), status.AlsoHeld(), status.Outdated
	h.Flows, h.SeesEarlierRules = status.Flows, s.serving.SeesEarlierRules()
	h.Steers, h.Misplaced = status.Steers() && !s.rulesEnd, nil
	if status.Steers() {
		h.Misplaced = s.owner.Misplaced()
	}
	h.Echoes = status.Phase == steering.Following && status.Verdict.Echoes && !s.rulesEnd
	h.SteppedBack, h.NoReturnPath = status.Verdict.Fault.Exists(), status.Returned.Off
	h.Impaired, h.Flushed, h.SawRewrite = s.impaired(), status.Flushed, status.Verdict.SawRewrite
	h.Rules = network.NoRules
	if status.Verdict.Works && !s.rulesEnd { // the rules stay in the kernel while the container restarts or hangs
		h.Rules = network.FlowRules
	}
}

// impaired returns the families for which other nodes are to get the new connections. What the kernel drops counts only
// while this node steers. Otherwise, a move would break the connections that still work.
func (s *steeringPart) impaired() (f network.Families) {
	status := s.status()
	returns := len(s.published.ways) > 1 && !status.Returned.Off && !status.Returned.Fault.Exists()
	needsRules := s.relays || returns
	switch {
	case status.Outdated && needsRules || s.hasLostReturnPath():
		return network.Families{IPv4: true, IPv6: true}
	case status.Verdict.Works:
		return s.published.dropped
	}
	return f
}
