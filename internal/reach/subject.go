package reach

import (
	"time"

	"heraldlb.io/herald/api/v1beta1"
)

// subject is an address that is tried.
type subject struct {
	Attempt
	connected, found history
	returned         bool   // all connections of the last attempt came back to this node, see Result
	answering        uint16 // the port that has answered last, and is tried first; 0 for none
	port             uint16 // to which the verdict of connected applies

	guarded    bool      // see Attempt.Absent
	unanswered int       // attempts in a row in which no connection was answered, while it was guarded
	round      time.Time // of the first of these, or else of the last answer
}

// connections and questions select a history of a subject.
func connections(s *subject) *history { return &s.connected }
func questions(s *subject) *history   { return &s.found }

// awaited reports whether a user waits for the verdict of one of the subject's histories.
func (s *subject) awaited(h *history) bool { return s.Request != "" && h.verdict == Unknown }

// addConnections adds the result of an attempt to connect to a port.
func (s *subject) addConnections(port uint16, r Result, now time.Time) {
	verdict, before := verdictOf(r), s.connected.verdict
	s.returned = r == Result{}
	s.connected.add(verdict, now)
	if s.connected.verdict == verdict || s.connected.verdict != before {
		s.port = port
	}
	switch {
	case r.Answered > 0:
		s.answering = port
	case verdict == v1beta1.ResultRefused:
		s.answering = 0
	}
}

// inconclusive reports whether connections are refused, while the Service may work at a port that is not tried. A
// refusal shows that packets arrive. Silence does not, so it is a fault whatever other ports there are.
func (s *subject) inconclusive() bool {
	return s.connected.verdict == v1beta1.ResultRefused && s.Ports.Left
}

// report returns the verdict of both histories. If no host answers ARP or NDP requests for the address, clients cannot
// connect, whatever the TCP connections to its owner show.
func (s *subject) report() Report {
	switch {
	case !s.Ports.Any() || s.found.verdict == v1beta1.ResultNotFound || s.Ask && s.awaited(&s.found):
		return Report{Verdict: s.found.verdict, Port: s.Ports.TCP[0], Began: s.found.since}
	case s.returned && s.connected.verdict == Unknown && s.connected.contradicted == 0:
		// If the router uses only one path, further attempts show no more. This replaces an earlier verdict in the API.
		return Report{Verdict: v1beta1.ResultSkipped, Reason: v1beta1.AttemptReturned}
	case s.connected.verdict == stalled:
		return Report{Verdict: v1beta1.ResultReached, Reason: v1beta1.AttemptRouterDrops, Port: s.port, Began: s.connected.since}
	case s.inconclusive():
		return Report{Verdict: v1beta1.ResultFound, Reason: v1beta1.AttemptPortsLeft, Port: s.port, Began: s.connected.since}
	}
	return Report{Verdict: s.connected.verdict, Port: s.port, Began: s.connected.since}
}
