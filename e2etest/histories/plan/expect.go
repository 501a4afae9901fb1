package plan

import "slices"

// Outcome is how a connection has passed an event. A greater one is better.
type Outcome int

const (
	Corrupted Outcome = iota // it has delivered other data than was sent
	Hangs                    // the client waits, and learns nothing
	Reset                    // the client has learned that it has ended
	Alive
)

func (o Outcome) String() string { return [...]string{"corrupted", "hanging", "reset", "alive"}[o] }

// Use is what a client does with a connection.
type Use string

const (
	Idle       Use = "idle"         // it sends nothing until the cluster has settled
	Busy       Use = "busy"         // it sends all the time
	HalfClosed Use = "half-closed"  // it has closed its direction, and receives a stream
	Silent     Use = "silent"       // it receives a stream, and sends no keepalives
	Fresh      Use = "newly opened" // it connects during the event
	ReusedPort Use = "reused port"  // it is idle, and its last connection had the same source port
	Outgoing   Use = "outgoing"     // it is a pod, and sends to a server outside all the time
)

// Streams reports whether the server sends all the time, and the client does not.
func (u Use) Streams() bool { return u == HalfClosed || u == Silent }

// Connection is what was observed of a TCP connection.
type Connection struct {
	Service Service
	Use     Use
	// Node is the node that serves it: the one whose kube-proxy chose the pod. PodNode is the node of the pod.
	Node, PodNode string
	// Entries are all nodes to which the network has sent packets of the client. Without the container, a connection
	// survives only while this is one node.
	Entries []string
	// Inside means that the client is a pod on Node. Its packets enter nowhere, because kube-proxy translates them at once.
	Inside bool
	// Forwarded means that the switch rewrites packets of this client.
	Forwarded bool
	// OldPod means that a rollout has replaced its pod.
	OldPod bool
}

// Least returns the worst outcome that a connection may have after the step.
func (s Step) Least(c Connection) Outcome {
	switch {
	case !s.After.Serves():
		return Hangs
	case c.Use == Outgoing:
		return s.leastOutgoing(c)
	case c.Inside:
		return s.leastInside(c)
	case s.survives(c):
		return Alive
	case s.mayHang(c) && !s.Tells(c):
		return Hangs
	}
	return Reset
}

// leastOutgoing is Least for a connection from a pod. Without the container, it depends on no other node.
func (s Step) leastOutgoing(c Connection) Outcome {
	if s.losesPod(c) || s.stopsNode(c.PodNode) || s.forgets(c.PodNode) || s.Kind == RemoveContainer {
		return Hangs
	}
	return Alive
}

// leastInside is Least for a client in a pod. It depends on its two pods and their nodes, and never on Herald.
func (s Step) leastInside(c Connection) Outcome {
	stopsCaller := slices.ContainsFunc(s.events(), func(e Event) bool { return e.on(c.Node) && e.Process == App })
	if stopsCaller || s.losesPod(c) || s.stopsNode(c.Node) || s.stopsNode(c.PodNode) || s.forgets(c.Node) {
		return Hangs
	}
	return Alive
}

// survives reports whether a connection must be alive.
func (s Step) survives(c Connection) bool {
	if s.losesPod(c) || s.stopsNode(c.Node) || s.stopsNode(c.PodNode) {
		return false
	}
	if s.looksDead(c) {
		return slices.Equal(c.Entries, []string{c.Node})
	}
	if s.breaksNothing() && (s.cluster.canPassOn(c) || s.mayStay(c)) {
		return true
	}
	if len(c.Entries) != 1 || s.stopsNode(c.Entries[0]) {
		return false
	}
	switch {
	case s.Kind == RemoveContainer: // nothing passes packets to another node any more
		return c.Node == c.Entries[0]
	case s.forgets(c.Node): // the kernel picks a connection up if the client sends first, and there is one pod to choose
		return c.Use == Idle && c.Service.Local && !c.Service.AllNodes
	}
	return true
}

// looksDead reports whether a brief fault takes from the node of a connection what the connection needs, while the client
// sends. Other nodes cannot tell that from its death, so they reset what reaches them.
func (s Step) looksDead(c Connection) bool {
	sends := c.Use != Idle && c.Use != ReusedPort
	needsPort := s.Kind != BlockManagement || c.PodNode != c.Node
	return s.brief() && s.on(c.Node) && needsPort && sends
}

// mayStay reports whether nothing forces the address of a connection to move. Then Herald must not move it if that breaks the
// connection. It cannot test one that opens during the move, or afterwards with an outdated ARP entry: see docs/steering.md,
// "A network that changes packets".
func (s Step) mayStay(c Connection) bool {
	opensLater := c.Use == Fresh || s.Missed
	return s.is(MovePod, Cordon, Rollout, OldPodsEnd) && !c.Service.Local && !opensLater
}

// breaksNothing reports whether connections survive the step even if addresses move. The steering container promises that
// for planned events, brief faults and other nodes that stop or start, while the running nodes have no fault. It is also so if only
// the container fails, which is no event at all without it.
func (s Step) breaksNothing() bool {
	if !s.Before.Container || !s.After.Container {
		return false
	}
	harmless := s.Planned() || s.brief() || s.stops() || s.Process == Steering && !s.Ends
	return harmless && s.Before.runningNodesAreSound()
}

// FollowsPods reports whether only nodes with a pod may serve new connections to a Service, soon after the step.
func (s Step) FollowsPods(svc Service) bool {
	inService := func(node string) bool {
		return !slices.ContainsFunc(s.After.Faults, func(f Event) bool { return f.on(node) })
	}
	steers := s.After.Container && len(s.cluster.SecondRack) == 0 && !s.cluster.Forwards
	if svc.Local || !steers || !s.After.runningNodesAreSound() || !slices.ContainsFunc(s.After.Pods, inService) {
		return false
	}
	if svc.AllNodes {
		return !svc.Affinity
	}
	survivesMove := svc.TCPOnly && !svc.Affinity
	replacesOnlyPod := s.Kind == MovePod && len(s.Before.Pods) == 1 && len(s.Before.Faults) == 0
	return !s.cluster.BGP && !s.After.inherited && (survivesMove || replacesOnlyPod)
}

// IsNear reports whether a node with a pod serves a connection. With PreferSameNode, it must be that of its own pod.
func (s Step) IsNear(c Connection) bool {
	return c.Node == c.PodNode || !c.Service.SameNode && slices.Contains(s.After.Pods, c.Node)
}

// canPassOn reports whether the network lets all entry nodes of a connection pass its packets to its node.
func (cl Cluster) canPassOn(c Connection) bool {
	return !slices.ContainsFunc(c.Entries, func(entry string) bool {
		otherRack := slices.Contains(cl.SecondRack, entry) != slices.Contains(cl.SecondRack, c.Node)
		return otherRack || c.Forwarded && entry != c.Node
	})
}

// Tells reports whether a client must learn of the end of its connection without sending anything. The steering container
// promises that for a node that stops in order, with its network last.
func (s Step) Tells(c Connection) bool {
	stopsInOrder := s.is(Shutdown, Halt) && !s.Ends && s.on(c.Node)
	outside := c.Use != Outgoing && !c.Inside
	return stopsInOrder && s.Before.Container && s.Before.runningNodesAreSound() && c.Use != Fresh && outside
}

// StallsSearch reports whether the search for a connection can pass a node that the step takes off the network. Its packets are
// lost until that node is skipped. New connections do not show this, because nobody searches for them.
func (s Step) StallsSearch(c Connection) bool {
	passedOn := slices.ContainsFunc(c.Entries, func(entry string) bool { return entry != c.Node })
	return passedOn && s.Before.Container && s.Disconnects() && !s.Ends
}

// DelaysReset reports whether the node of a connection loses the pods' network, and is asked for some more seconds because it has
// a pod itself.
func (s Step) DelaysReset(c Connection) bool {
	losesPods := s.Kind == LosePods && !s.Ends && s.on(c.Node)
	return losesPods && s.Before.Container && slices.Contains(s.Before.Pods, c.Node)
}

// mayHang reports whether a connection that breaks can also hang without the container.
func (s Step) mayHang(c Connection) bool {
	switch {
	case c.Use == ReusedPort: // a node still has the last connection in its table
		return true
	case s.freezesPod(c.PodNode):
		return true
	case c.Use == Silent && (s.stopsNode(c.Node) || s.forgets(c.Node)): // nothing arrives that it would acknowledge
		return true
	case c.Service.Local:
		return false
	case s.forgets(c.Node): // it picks the connection up with a random source port, which the pod may know of another one
		return true
	case c.Node != c.PodNode && s.stopsNode(c.PodNode): // its node goes on to send packets there
		return true
	}
	// The next node can choose a pod that is gone. It is still an endpoint, or that node has just returned with old endpoints.
	return c.Use != Idle && (slices.ContainsFunc(s.Before.Pods, s.stopsNode) || s.Ends && s.Disconnects())
}

// events returns the event of the step, and the faults that were in force when it happened.
func (s Step) events() []Event { return append([]Event{s.Event}, s.Before.Faults...) }

// stopsNode reports whether a node forwards no traffic of Services at some time during the step.
func (s Step) stopsNode(node string) bool {
	return slices.ContainsFunc(s.events(), func(e Event) bool { return e.on(node) && (e.Disconnects() || e.Kind == FlushRuleset) })
}

// losesPod reports whether the pod of a connection ends or is frozen.
func (s Step) losesPod(c Connection) bool {
	return s.stopsPod(c.PodNode) || s.Kind == OldPodsEnd && c.OldPod
}

// stopsPod reports whether the pod on a node ends or is frozen.
func (s Step) stopsPod(node string) bool {
	return slices.ContainsFunc(s.events(), func(e Event) bool { return e.on(node) && (e.Kind == MovePod || e.Process == App) })
}

func (s Step) freezesPod(node string) bool {
	return slices.ContainsFunc(s.After.Faults, func(f Event) bool { return f.on(node) && f.Process == App })
}

// forgets reports whether a node loses its table of connections.
func (s Step) forgets(node string) bool { return s.Kind == FlushConntrack && s.on(node) }
