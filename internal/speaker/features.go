package speaker

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/planner/serving"
	"heraldlb.io/herald/internal/problem"
	"heraldlb.io/herald/internal/steering"
	"heraldlb.io/herald/internal/text"
)

// This file says in the Speaker's status what the steering container does.

func (s *steeringPart) addStatus(out *v1beta1.SpeakerStatus) {
	left, counted := s.connectionsLeft()
	if s.mayStopSoon() {
		out.Connections = left
	}
	if s.state.Nodes[s.node].Draining && counted { // a client that waits for the end of a drain needs both
		out.Draining = true
	}
	out.Egress, out.ReturnPath, out.Features = s.egressStatus(), s.returnStatus(), s.features()
	impaired := s.impaired()
	if impaired.IPv4 {
		out.Impaired = append(out.Impaired, v1beta1.IPv4)
	}
	if impaired.IPv6 {
		out.Impaired = append(out.Impaired, v1beta1.IPv6)
	}
	addProblems(out, s.problems()...)
}

// features returns the state of each feature of the container.
func (s *steeringPart) features() *v1beta1.Features {
	status := s.status()
	f := v1beta1.Features{
		Steering:    featureOf(status.Steers(), status.SteeringFault()),
		Egress:      s.egressFeature(),
		ReturnPath:  v1beta1.Feature{State: v1beta1.FeatureUnused},
		UDPSessions: status.Steers(),
		Outdated:    status.Outdated,
	}
	if s.serving.Shares.Excess().Addresses > 0 {
		f.DividedMemory = s.serving.Shares.Memory
	}
	if status.Steers() {
		f.Steering = featureOf(true, cmp.Or(s.rewritten(), status.NotAsked))
	}
	if fault := s.returnFault(); fault.Exists() || len(status.Returned.Interfaces) > 0 {
		f.ReturnPath = featureOf(!fault.Exists(), fault)
	}
	return &f
}

// rewritten returns a fault while a node reports that the network changes packets, or the test before a move shows it.
func (s *steeringPart) rewritten() (none steering.Fault) {
	switch {
	case s.state.RewrittenAt != "":
		return steering.Rewritten(s.state.RewrittenAt)
	case s.status().Verdict.SawChanges || s.status().Preflight.SawRewrite():
		return steering.Rewritten(s.node)
	}
	return none
}

// egressFeature returns the state of egress. It is active if at least one pod uses the address of its Service.
func (s *steeringPart) egressFeature() v1beta1.Feature {
	switch status := s.status(); {
	case len(s.egress) == 0:
		return v1beta1.Feature{State: v1beta1.FeatureUnused}
	case status.Phase != steering.Following:
		return featureOf(false, status.Fault)
	case slices.ContainsFunc(s.egress, func(e serving.Egress) bool { return status.Translated(e.Pods) > 0 }):
		return v1beta1.Feature{State: v1beta1.FeatureActive}
	case slices.ContainsFunc(s.egress, func(e serving.Egress) bool { return len(e.Pods) > 0 }):
		return v1beta1.Feature{State: v1beta1.FeatureStarting}
	case status.Verdict.Fault.Exists():
		return featureOf(false, status.Verdict.Fault)
	}
	first := s.egress[0]
	message := fmt.Sprintf("the pods of Service %s cannot use its address: %s", first.Service, first.Problem)
	return featureOf(false, steering.Fault{Reason: v1beta1.ReasonAddressNotUsable, Message: message})
}

// featureOf returns the state of a feature that the node has a use for.
func featureOf(works bool, fault steering.Fault) v1beta1.Feature {
	f := v1beta1.Feature{State: v1beta1.FeatureUnavailable, Reason: fault.Reason, Message: cut(fault.Message)}
	switch {
	case works:
		f.State = v1beta1.FeatureActive
	case !fault.Exists():
		f.State = v1beta1.FeatureStarting
	case fault.IsOff():
		f.State = v1beta1.FeatureOff
	}
	return f
}

// problems returns what is wrong with the container's work.
func (s *steeringPart) problems() []problem.Report {
	notSteering, noReturnPath := s.notSteering(), s.returnPathLost()
	return []problem.Report{
		problem.NotSteering.Because(notSteering.Reason).Report(notSteering.Message),
		problem.ReturnPathLost.Because(noReturnPath.Reason).Report(noReturnPath.Message),
		problem.EgressPortsFull.Report(s.egressFault()),
	}
}

// notSteering returns the reason and the message of the condition NotSteering. A node that cannot steer works as it does without
// the container, which is there by default. That calls for action only if an advertisement has distribution AllNodes.
func (s *steeringPart) notSteering() steering.Fault {
	status, cfg := s.status(), s.state.Config
	asked := slices.ContainsFunc(cfg.L2Advertisements, func(a config.L2Advertisement) bool { return a.AllNodes }) ||
		slices.ContainsFunc(cfg.BGPAdvertisements, func(a config.BGPAdvertisement) bool { return a.AllNodes })
	fault := cmp.Or(status.SteeringFault(), s.rewritten())
	switch {
	case s.observes:
		return steering.Fault{}
	case !fault.Exists():
		return s.shareExceeded()
	case status.Phase == steering.Silent:
		fault.Message = "The rules of this node no longer follow changes, and expire after a minute: " + fault.Message
	case asked:
		fault.Message = "An advertisement has distribution AllNodes, but this node only serves the connections that reach it: " +
			fault.Message
	default:
		return steering.Fault{}
	}
	return fault
}

// shareExceeded names the namespaces whose addresses are not all distributed as their advertisements say.
func (s *steeringPart) shareExceeded() steering.Fault {
	e := s.serving.Shares.Excess()
	if e.Addresses == 0 {
		return steering.Fault{}
	}
	const format = "The newest addresses of namespace %s exceed its share of the steering container's memory: %d in all, such as %s. " +
		"With policy Cluster, all nodes serve them wherever their pods are. With policy Local, the entry node does"
	message := fmt.Sprintf(format, text.First(e.Namespaces, 3), e.Addresses, e.Example)
	return steering.Fault{Reason: v1beta1.ReasonShareExceeded, Message: message}
}

// returnPathLost returns the reason and the message of the condition ReturnPathLost. A kernel that has never had a return path
// calls for no action, because the node's routes may be right.
func (s *steeringPart) returnPathLost() steering.Fault {
	fault := s.status().Returned.Fault
	if !s.hasLostReturnPath() && fault.Reason != v1beta1.ReasonKernelSkipsWrites {
		return steering.Fault{}
	}
	fault.Message = "Replies to clients in other networks follow the routes of this node, and firewalls may drop them: " + fault.Message
	return fault
}

// connectionsLeft returns how many connections this node still serves, or nil if it does not steer. known is false until they
// have been counted.
func (s *steeringPart) connectionsLeft() (left *int32, known bool) {
	status := s.status()
	if !status.Steers() {
		return nil, true
	}
	if !status.Counted {
		return nil, false
	}
	few := int32(min(status.Connections, math.MaxInt32))
	return &few, true
}

// egressStatus returns how the pods of this node connect to the outside. A pod counts only when the kernel has its rules.
func (s *steeringPart) egressStatus() (out []v1beta1.EgressStatus) {
	status := s.status()
	for _, e := range s.egress[:min(len(s.egress), v1beta1.MaxEgress)] {
		pods := status.Translated(e.Pods)
		switch {
		case status.Phase != steering.Following:
			now := "they have the address of the node"
			if e.Required { // what forbids other addresses stays in the kernel
				now = "new ones are dropped if the pod has used the address before, and otherwise have the address of the node"
			}
			why := cmp.Or(status.Fault.Message, "the steering container is starting")
			pods, e.Problem = 0, fmt.Sprintf("this node cannot translate their connections, so %s: %s", now, why)
		case pods < len(e.Pods) && e.Problem == "":
			e.Problem = "the steering container is still writing their rules"
		}
		out = append(out, v1beta1.EgressStatus{
			Namespace: e.Service.Namespace, Name: e.Service.Name, Pods: int32(pods), Problem: cut(e.Problem),
		})
	}
	return out
}

// egressFault returns that the source ports of this node are almost used up; "" if they are not.
func (s *steeringPart) egressFault() string {
	destination := s.status().PortsFull
	if destination == "" {
		return ""
	}
	return fmt.Sprintf("Pods of this node can soon open no more connections to %s, because these use most of the source ports "+
		"that this node has for addresses of Services: spread the pods over more nodes, or have them reuse connections", destination)
}
