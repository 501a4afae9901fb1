package plan

import "slices"

// Session is a UDP flow, or the affinity of a client. Only its node knows it, and no other node passes its packets on.
type Session struct {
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
	return s.is(Cordon, OldPodsEnd, MovePod, Drain, RollingUpdate) || s.stops()
}

// Rehashes reports whether a hash chooses the nodes for the sessions of a Service, and the set of these nodes can change in the
// step. With policy Local, they are the nodes with pods.
func (s Step) Rehashes(svc Service) bool {
	hashed := s.cluster.BGP || svc.AllNodes && s.Before.Container
	keepsNodes := s.is(Cordon, OldPodsEnd) || s.Kind == MovePod && !svc.Local
	oneCanLeave := slices.ContainsFunc(s.cluster.Nodes, s.Before.runsWithFault)
	return hashed && (!keepsNodes || oneCanLeave)
}

// EntersAtOtherSide reports whether a node that was split from the cluster before the step is among the entry nodes of an address.
// Both sides then repeat their announcements, and a client that hears both follows the latest.
func (s Step) EntersAtOtherSide(entries []string) bool {
	return s.entersAt(Connection{Entries: entries}, s.Before.nodesWith(Split, ""))
}
