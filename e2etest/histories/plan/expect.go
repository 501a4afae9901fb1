package plan

import (
	"slices"
	"time"
)

// Outcome is how a connection has passed an event. A greater one is better.
type Outcome int

const (
	Corrupted Outcome = iota // it has delivered other data than was sent
	Hangs                    // the client waits, and learns nothing
	Reset                    // the client has learned that it has ended; a UDP session has another pod or source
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

// Connection is what was observed of a TCP connection or a UDP session.
type Connection struct {
	Service Service
	Use     Use
	UDP     bool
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
	// ServedAfter is how long after the event new connections to its Service worked.
	ServedAfter time.Duration
}

// Promised returns the worst outcome that a connection may have after the step, unless it has an excuse.
func (s Step) Promised(c Connection) Outcome {
	switch {
	case !s.After.Serves():
		return Hangs
	case c.Use == Outgoing:
		return s.promisedOutgoing(c)
	case c.Inside:
		return s.promisedInside(c)
	case !s.ends(c) && (s.breaksNothing() || s.keepsEntry(c)):
		return Alive
	}
	return Reset
}

// promisedOutgoing is Promised for a connection from a pod. Without the container, it depends on no other node.
func (s Step) promisedOutgoing(c Connection) Outcome {
	if s.losesPod(c) || s.stopsNode(c.PodNode) || s.forgets(c.PodNode) || s.Kind == RemoveContainer {
		return Hangs
	}
	return Alive
}

// promisedInside is Promised for a client in a pod. It depends on its two pods and their nodes, and never on Herald.
func (s Step) promisedInside(c Connection) Outcome {
	stopsCaller := slices.ContainsFunc(s.events(), func(e Event) bool { return e.on(c.Node) && e.Process == App })
	if stopsCaller || s.losesPod(c) || s.stopsNode(c.Node) || s.stopsNode(c.PodNode) || s.forgets(c.Node) {
		return Hangs
	}
	return Alive
}

// ends reports whether the step takes the pod of a connection away, or one of its two nodes.
func (s Step) ends(c Connection) bool {
	return s.losesPod(c) || s.stopsNode(c.Node) || s.stopsNode(c.PodNode)
}

// keepsEntry reports whether all packets of a connection take the same way, so that it survives without a search.
func (s Step) keepsEntry(c Connection) bool {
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

// breaksNothing reports whether connections survive the step even if addresses move. The steering container promises that
// for planned events, brief faults and other nodes that stop or start. It is also so if only the container fails,
// which is no event at all without it.
func (s Step) breaksNothing() bool {
	if !s.Before.Container || !s.After.Container {
		return false
	}
	return s.Planned() || s.Brief() || s.stops() || s.Process == Steering && !s.Ends
}

// FollowsPods reports whether only nodes with a pod may serve new connections to a Service, soon after the step.
func (s Step) FollowsPods(svc Service) bool {
	inService := func(node string) bool {
		return !slices.ContainsFunc(s.After.Faults, func(f Event) bool { return f.on(node) })
	}
	steers := s.After.Container && len(s.cluster.SecondRack) == 0 && !s.cluster.Forwards
	if svc.Local || !steers || !slices.ContainsFunc(s.After.Pods, inService) {
		return false
	}
	replacesOnlyPod := s.Kind == MovePod && len(s.Before.Pods) == 1 && len(s.Before.Faults) == 0
	return svc.AllNodes || !s.cluster.BGP && (!svc.Affinity || replacesOnlyPod)
}

// IsNear reports whether a node with a pod serves a connection. With PreferSameNode, it must be that of its own pod.
func (s Step) IsNear(c Connection) bool {
	return c.Node == c.PodNode || !c.Service.SameNode && slices.Contains(s.After.Pods, c.Node)
}

// Tells reports whether a client must learn of the end of its connection without sending anything. The steering container
// promises that for a node that stops in order, with its network last.
func (s Step) Tells(c Connection) bool {
	stopsInOrder := s.is(Shutdown, Halt) && !s.Ends && s.on(c.Node)
	outside := c.Use != Outgoing && !c.Inside
	way := append([]string{c.Node, c.PodNode}, c.Entries...)
	hindered := s.Before.Frozen(APIServer) || slices.ContainsFunc(way, s.Before.runsWithFault)
	return stopsInOrder && s.Before.Container && !hindered && c.Use != Fresh && !c.UDP && outside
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

// forgets reports whether a node loses its table of connections.
func (s Step) forgets(node string) bool { return s.Kind == FlushConntrack && s.on(node) }
