package reach

import (
	"time"

	"heraldlb.io/herald/api/v1beta1"
)

// subject is an address that is tried.
type subject struct {
	Attempt
	connected, found history
	returned         bool // all connections of the last attempt came back to this node, see Result
}

// connections and questions select a history of a subject.
func connections(s *subject) *history { return &s.connected }
func questions(s *subject) *history   { return &s.found }

// awaited reports whether a user waits for the verdict of one of the subject's histories.
func (s *subject) awaited(h *history) bool { return s.Request != "" && h.verdict == Unknown }

// addConnections adds the result of an attempt to connect.
func (s *subject) addConnections(r Result, now time.Time) {
	s.returned = r == Result{}
	s.connected.add(verdictOf(r), now)
}

// report returns the verdict of both histories. If no host answers ARP or NDP requests for the address, clients cannot
// connect, whatever the TCP connections to its owner show.
func (s *subject) report() Report {
	switch {
	case s.Port == 0 || s.found.verdict == v1beta1.ResultNotFound || s.Ask && s.awaited(&s.found):
		return Report{Verdict: s.found.verdict, Began: s.found.since}
	case s.returned && s.awaited(&s.connected) && s.connected.contradicted == 0:
		// If the router uses only one path, further attempts show no more.
		return Report{Verdict: v1beta1.ResultSkipped, Reason: v1beta1.AttemptReturned}
	}
	return Report{Verdict: s.connected.verdict, Began: s.connected.since}
}
