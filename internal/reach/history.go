package reach

import (
	"time"

	"heraldlb.io/herald/api/v1beta1"
)

// Verdict is what repeated attempts have shown about an address.
type Verdict = v1beta1.AttemptResult

// Unknown means that there were too few attempts.
const Unknown Verdict = ""

// stalled is the Verdict for Result.Stalled.
// It is reported as Reached, with a reason: the subnet may have no clients.
const stalled Verdict = "Stalled"

// good reports whether a verdict is no fault.
func good(v Verdict) bool {
	return v == v1beta1.ResultReached || v == v1beta1.ResultFound || v == stalled
}

const (
	// usual is the interval between two attempts while all is well. It is longer if this node tries many addresses, see perSecond.
	usual = 10 * time.Second
	// doubtful is the interval while the last attempt contradicts the verdict, so that a fault is known within seconds.
	doubtful = 2 * time.Second
	// faulty is the interval while an address is not reached, so that users see soon that they have mended it.
	faulty = 4 * time.Second
	// toCondemn is how many attempts in a row must fail. A planned move, or the replacement of a pod, is over by then.
	toCondemn = 3
	// toAcquit is how many attempts in a row must succeed after a fault. If a third of the connections fail, one of this size succeeds once in 130.
	toAcquit = 2

	usualFlows    = 6
	doubtfulFlows = 12
)

// history judges repeated attempts at one address.
type history struct {
	verdict      Verdict
	since        time.Time
	last         Verdict // of the attempts that contradict verdict
	contradicted int     // how many there were in a row
	fruitless    int     // how many attempts in a row have shown nothing
	next         time.Time
}

// flows returns how many connections the next attempt makes.
func (h *history) flows() int {
	if h.contradicted > 0 || h.verdict != Unknown && !good(h.verdict) {
		return doubtfulFlows
	}
	return usualFlows
}

// verdictOf returns what a single attempt shows. It is Unknown if all connections came back to this node.
func verdictOf(r Result) Verdict {
	switch {
	case r == Result{}:
		return Unknown
	case r.Stalled:
		return stalled
	case r.Refused+r.Silent == 0:
		return v1beta1.ResultReached
	case r.Answered > 0:
		return v1beta1.ResultPartly
	case r.Silent > 0:
		return v1beta1.ResultNoAnswer
	}
	return v1beta1.ResultRefused
}

// add adds the verdict of an attempt.
func (h *history) add(v Verdict, now time.Time) {
	if h.fruitless++; v != Unknown {
		h.fruitless = 0
	}
	if h.fruitless >= toCondemn { // the verdict is out of date
		h.verdict, h.since = Unknown, time.Time{}
	}
	if v == h.verdict {
		h.contradicted = 0
	} else if v != Unknown {
		if h.contradicted > 0 && good(h.last) != good(v) {
			h.contradicted = 0
		}
		if h.contradicted > 0 && h.last != v && !good(v) {
			v = v1beta1.ResultPartly // sometimes
		}
		h.last = v
		h.contradicted++
		needed := toCondemn
		if good(v) {
			needed = toAcquit
		}
		if h.contradicted >= needed || h.verdict == Unknown && good(v) {
			h.verdict, h.since, h.contradicted = v, now, 0
		}
	}
	switch {
	case h.contradicted > 0:
		h.next = now.Add(doubtful)
	case h.verdict == Unknown || good(h.verdict):
		h.next = now.Add(usual)
	default:
		h.next = now.Add(faulty)
	}
}
