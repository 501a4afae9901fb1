package plan

import "slices"

// controllerNodes are the nodes on which a light lab starts the two controllers.
var controllerNodes = []string{"n1", "n2"}

// State is the state of the cluster between two events.
type State struct {
	Container bool     // the speakers' pods have the steering container
	Pods      []string // the nodes that have a pod of the Services, one each
	Faults    []Event  // that are in force, including drains

	// unseen are the changes of endpoints and nodes that a frozen process does not know of.
	unseen []Event
	// inherited: speakers have started while an address may have been away from its pods. It stays there until these change.
	inherited bool
	// reconnected are the nodes whose network has returned in the last event. Their kube-proxy may still lack what it has missed.
	reconnected []string
}

// after returns the state after an event.
func (s State) after(e Event) State {
	restarts := e.Kind == RollingUpdate || e.Kind == Kill && e.Process == Speaker
	s.inherited = s.inherited && !e.is(MovePod, Rollout) || e.Kind == AddContainer || restarts && len(s.Faults) > 0
	s.reconnected = nil
	if e.Ends && e.Disconnects() && !e.stops() {
		s.reconnected = e.Nodes
	}
	switch {
	case e.Ends:
		s.Faults = slices.DeleteFunc(slices.Clone(s.Faults), func(f Event) bool {
			return f.Kind == e.Kind && f.Process == e.Process && slices.Equal(f.Nodes, e.Nodes)
		})
	case e.lasts():
		s.Faults = append(slices.Clone(s.Faults), e)
	case e.is(MovePod, Rollout) && e.To != "":
		s.Pods = append(slices.DeleteFunc(slices.Clone(s.Pods), e.on), e.To)
	case e.is(AddContainer, RemoveContainer):
		s.Container = e.Kind == AddContainer
	}
	switch {
	case !s.Frozen(Speaker) && !s.Frozen(KubeProxy) && !s.Frozen(APIServer):
		s.unseen = nil
	case e.is(MovePod, FlushRuleset) || e.Disconnects() || e.Process == App || e.Process == Kubelet:
		s.unseen = append(slices.Clone(s.unseen), e)
	}
	return s
}

// Has reports whether a fault of one of these kinds is in force.
func (s State) Has(kinds ...Kind) bool {
	return slices.ContainsFunc(s.Faults, func(f Event) bool { return f.is(kinds...) })
}

// nodesWith returns the nodes on which a fault is in force. Only a freeze has a process.
func (s State) nodesWith(kind Kind, p Process) (nodes []string) {
	for _, f := range s.Faults {
		if f.Kind == kind && f.Process == p {
			nodes = append(nodes, f.Nodes...)
		}
	}
	return nodes
}

// Disturbed reports whether a fault other than a drain is in force.
func (s State) Disturbed() bool {
	return slices.ContainsFunc(s.Faults, func(f Event) bool { return f.Kind != Drain })
}

func (s State) runsWithFault(node string) bool { return !s.faultless(node) && !s.Off(node) }

// Frozen reports whether a process is frozen on any node.
func (s State) Frozen(p Process) bool {
	return slices.ContainsFunc(s.Faults, func(f Event) bool { return f.Process == p })
}

// Flushed returns the nodes that have lost the rules of kube-proxy.
func (s State) Flushed() []string { return s.nodesWith(FlushRuleset, "") }

// Off reports whether a node runs no process.
func (s State) Off(node string) bool {
	return slices.ContainsFunc(s.Faults, func(f Event) bool { return f.stops() && f.on(node) })
}

// disconnected reports whether a node is off a network.
func (s State) disconnected(node string) bool {
	return slices.ContainsFunc(s.Faults, func(f Event) bool { return f.Disconnects() && f.on(node) })
}

// faultless reports whether a node has no fault. It can be drained.
func (s State) faultless(node string) bool {
	return !slices.ContainsFunc(s.Faults, func(f Event) bool { return f.Kind != Drain && f.on(node) })
}

// Sound reports whether a node has no fault that a cluster without the steering container would have.
func (s State) Sound(node string) bool {
	return !slices.ContainsFunc(s.Faults, func(f Event) bool { return f.Kind != Drain && f.Process != Steering && f.on(node) })
}

// Serves reports whether the Services have a pod on a sound node. All new connections must then work, or have an excuse.
func (s State) Serves() bool { return slices.ContainsFunc(s.Pods, s.Sound) }

// Running returns on how many of some nodes a process runs and is connected.
func (s State) Running(p Process, nodes []string) (n int) {
	for _, node := range nodes {
		frozen := slices.ContainsFunc(s.Faults, func(f Event) bool { return f.Process == p && f.on(node) })
		if !frozen && !s.disconnected(node) {
			n++
		}
	}
	return n
}
