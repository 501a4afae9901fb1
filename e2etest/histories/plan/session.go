package plan

import "slices"

// Session is a UDP flow, or the affinity of a client. Only its node knows it, and no other node passes its packets on.
type Session struct {
	Service Service
	// Node is the node whose kube-proxy chose the pod. PodNode is the node of the pod.
	Node, PodNode string
}

// Keeps reports whether a session must have the same pod after the step, and the same source address there. That is so
// unless the step takes its pod or its node away, or asks for a move.
func (s Step) Keeps(session Session) bool {
	hitsNode := slices.ContainsFunc(s.events(), func(e Event) bool { return e.lasts() && e.on(session.Node) })
	if hitsNode || s.stopsPod(session.PodNode) || s.stopsNode(session.PodNode) {
		return false
	}
	// A hash chooses anew when the set of nodes changes. With policy Local, these are the nodes with pods.
	hashed := s.cluster.BGP || session.Service.AllNodes && s.Before.Container
	switch {
	case hashed && slices.ContainsFunc(s.cluster.Nodes, s.Before.runsWithFault): // it can leave the set at any time
		return false
	case s.is(Cordon, OldPodsEnd):
		return true
	case s.Kind == MovePod:
		return !hashed || !session.Service.Local
	}
	return !hashed && (s.is(Drain, RollingUpdate) || s.stops())
}
