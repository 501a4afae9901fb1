package plan

import "slices"

// KeepsAffinity reports whether a client with session affinity must have the same pod after the step, and the same source
// address there. Only the serving node of its connections knows its pod. So it must, unless the step takes this node or the
// pod away, or asks for a move.
func (s Step) KeepsAffinity(c Connection) bool {
	hitsNode := slices.ContainsFunc(s.events(), func(e Event) bool { return e.lasts() && e.on(c.Node) })
	if hitsNode || s.stopsPod(c.PodNode) || s.stopsNode(c.PodNode) {
		return false
	}
	return s.is(Cordon, OldPodsEnd, MovePod, Drain, RollingUpdate) || s.stops()
}

// Rehashes reports whether a hash gives the clients with affinity to the nodes with pods, and these nodes can change in the step.
func (s Step) Rehashes(svc Service) bool {
	changes := s.Kind == MovePod || s.lasts() && slices.ContainsFunc(s.Before.Pods, s.on)
	oneCanLeave := slices.ContainsFunc(s.Before.Pods, s.Before.runsWithFault)
	return svc.AllNodes && s.Before.Container && (changes || oneCanLeave)
}

// EntersAtOtherSide reports whether a node that was split from the cluster before the step is among the entry nodes of an address.
// Both sides then repeat their announcements, and a client that hears both follows the latest.
func (s Step) EntersAtOtherSide(entries []string) bool {
	return s.entersAt(Connection{Entries: entries}, s.Before.nodesWith(Split, ""))
}
