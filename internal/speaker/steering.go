package speaker

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/planner/serving"
	"heraldlb.io/herald/internal/steering"
)

// Steering is the driver that makes the kernel steer connections; *agent.Client is one.
type Steering interface {
	// Steer replaces the table.
	Steer(steering.Table)
	// Ready returns why the kernel does not follow the table; nil if it does. The error is an [errors.ErrUnsupported] if the kernel has
	// been asked.
	Ready() error
	// Flushed reports whether the kernel has lost the rules by which it forwards Services' traffic to pods.
	Flushed() bool
	// Count starts or stops counting the connections that this node serves. Connections returns their number, and whether it is known.
	Count(connections bool)
	Connections() (n int, ok bool)
	// Lingering returns the addresses to which this node has connections although it serves no new ones.
	Lingering() network.AddressFilter
	// PortsFull returns the destination to which pods of this node can soon open no more connections, or an empty text.
	PortsFull() string
	// PortsElsewhere returns from which source ports of other nodes the pods of this one have connections; nil if that is not known since the last
	// table.
	PortsElsewhere() *network.PortRanges
	// Blocked returns an address to which a firewall on this node lets no packets pass to other nodes, or an empty text.
	Blocked() string
	// Returned returns by which way answers leave, or nil if that is unknown.
	Returned() *steering.Returned
	Changed() <-chan struct{} // for all of these
}

// steeringPatience is how long a speaker that starts announces nothing by BGP because its node does not steer yet.
const steeringPatience = 5 * time.Second

// steeringPart distributes connections to the nodes that serve them.
type steeringPart struct {
	*shared
	driver   Steering  // nil if there is none
	wake     time.Time // when to update the table although nothing happens; zero for never
	egress   []serving.Egress
	steers   bool        // the kernel has steered connections since this speaker was started
	holdBack time.Time   // until when this node announces nothing by BGP; zero if it may, see updateHold
	ends     func() bool // see SteerUntil; nil for never
	ended    bool        // the rules are about to be removed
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
	}
}

func (s *steeringPart) changed() <-chan struct{} {
	if s.driver == nil {
		return nil
	}
	return s.driver.Changed()
}

// ready returns why this node does not steer; nil if it does.
func (s *steeringPart) ready() error {
	if s.driver == nil {
		return errors.New("the speaker's pod has no container for it")
	}
	return s.driver.Ready()
}

// returned returns by which way answers leave, or nil if that is unknown.
func (s *steeringPart) returned() *steering.Returned {
	if s.driver == nil {
		return nil
	}
	return s.driver.Returned()
}

// updateHold updates until when this node announces nothing by BGP. Routers send a new node packets of connections that other nodes serve. It
// would reset these connections if it did not know all other nodes yet. A node that serves Services and cannot steer has nothing to wait for.
func (s *steeringPart) updateHold(now time.Time, joined, proven bool) {
	if !s.steers && joined && s.ready() == nil {
		s.steers = true
		if knows := now.Add(steering.Settling); knows.Before(s.holdBack) {
			s.holdBack = knows
		}
	}
	if !s.holdBack.IsZero() && (!now.Before(s.holdBack) || proven && errors.Is(s.ready(), errors.ErrUnsupported)) {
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
	if elsewhere := s.driver.PortsElsewhere(); elsewhere != nil && s.serving.SetPortsElsewhere(*elsewhere) {
		due = true
	}
	if due || c.steering || c.ring || c.moved || c.Nodes != nil || c.Config != nil || len(c.Services) > 0 {
		t, wake := s.serving.Update(c.now)
		s.wake = wake
		t.Egress, s.egress = s.serving.Egress(t.Links, c.now)
		t.Return = s.returnPath(t.Addresses)
		s.driver.Steer(t)
	}
	return s.wake
}

// describe adds to this node's health what other nodes have to know for steering.
func (s *steeringPart) describe(h *network.Health) {
	if s.driver == nil {
		return
	}
	notReady := s.driver.Ready()
	h.Steers, h.Ports, h.Lingering = notReady == nil, s.serving.SourcePorts(), s.driver.Lingering()
	h.Rules = network.AnsweringRules
	if s.ended || errors.Is(notReady, errors.ErrUnsupported) {
		h.Steers, h.Rules = false, network.NoRules
	}
}

// connectionsLeft returns how many connections this node still serves, or nil if it does not steer. known is false until they have been counted.
func (s *steeringPart) connectionsLeft() (left *int32, known bool) {
	if s.ready() != nil {
		return nil, true
	}
	n, known := s.driver.Connections()
	if !known {
		return nil, false
	}
	few := int32(min(n, math.MaxInt32))
	return &few, true
}

// egressStatus returns how the pods of this node connect to the outside.
func (s *steeringPart) egressStatus() (out []v1beta1.EgressStatus) {
	for _, e := range s.egress[:min(len(s.egress), v1beta1.MaxEgress)] {
		if why := s.ready(); why != nil {
			now := "they have the address of the node"
			if e.Required { // what forbids other addresses stays in the kernel
				now = "new ones are dropped if the pod has used the address before, and otherwise have the address of the node"
			}
			e.Pods, e.Problem = 0, fmt.Sprintf("this node cannot translate their connections, so %s: %v", now, why)
		}
		out = append(out, v1beta1.EgressStatus{Namespace: e.Service.Namespace, Name: e.Service.Name, Pods: int32(e.Pods), Problem: cut(e.Problem)})
	}
	return out
}

// egressFault returns that the source ports of this node are almost used up; "" if they are not.
func (s *steeringPart) egressFault() string {
	if s.driver == nil || s.driver.PortsFull() == "" {
		return ""
	}
	return fmt.Sprintf("Pods of this node can soon open no more connections to %s, because these use most of the source ports that this node has "+
		"for addresses of Services: spread the pods over more nodes, or have them reuse connections", s.driver.PortsFull())
}

// fault returns that a firewall prevents steering, or that this node does not steer although an advertisement has distribution AllNodes; "" if
// that is not so.
func (s *steeringPart) fault() string {
	cfg := s.state.Config
	asked := slices.ContainsFunc(cfg.L2Advertisements, func(a config.L2Advertisement) bool { return a.AllNodes }) ||
		slices.ContainsFunc(cfg.BGPAdvertisements, func(a config.BGPAdvertisement) bool { return a.AllNodes })
	why := s.ready()
	if why == nil && s.driver.Blocked() != "" {
		return fmt.Sprintf("A firewall on this node drops packets to %s on the loopback interface, through which Herald passes them to the node that "+
			"serves their connection: allow them, or connections break when an address moves or a node is drained", s.driver.Blocked())
	}
	if r := s.returned(); r != nil && r.Problem != "" {
		return fmt.Sprintf("Answers to clients behind the routers of other networks follow the routes of this node, and firewalls may drop them: %s", r.Problem)
	}
	if !asked || s.observes || why == nil {
		return ""
	}
	return fmt.Sprintf("An advertisement has distribution AllNodes, but this node only serves the connections that reach it: %v", why)
}
