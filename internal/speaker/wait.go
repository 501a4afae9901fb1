package speaker

import (
	"context"
	"reflect"
	"time"

	"github.com/go-kit/log/level"
)

// wakeups are the channels on which the loop waits. It receives from them itself, because a goroutine in between
// would delay each takeover.
type wakeups struct {
	cases []reflect.SelectCase
	woken []func() // by case; nil if there is nothing to call
}

// The first cases of wakeups. Those from caseNews on start a step.
const (
	caseDone = iota
	caseDue
	casePulse
	caseNews
)

func (w *wakeups) add(changed <-chan struct{}, woken func()) {
	w.cases = append(w.cases, reflect.SelectCase{Dir: reflect.SelectRecv, Chan: reflect.ValueOf(changed)})
	w.woken = append(w.woken, woken)
}

// receive waits for one of the channels, calls its function, and returns its case.
func (w *wakeups) receive(ctx context.Context) int {
	w.cases[caseDone].Chan = reflect.ValueOf(ctx.Done())
	chosen, _, _ := reflect.Select(w.cases)
	if woken := w.woken[chosen]; woken != nil {
		woken()
	}
	return chosen
}

// receivePending receives from each channel with news that has a value, and calls its function. A select picks only one
// of the ready channels, but a step must know all that has happened.
func (w *wakeups) receivePending() {
	for i := caseNews; i < len(w.cases); i++ {
		if _, pending := w.cases[i].Chan.TryRecv(); pending && w.woken[i] != nil {
			w.woken[i]()
		}
	}
}

// newWakeups returns the channels of the loop and of its parts. The drivers must have been attached.
func (l *Loop) newWakeups() *wakeups {
	w := &wakeups{}
	w.add(nil, nil)            // caseDone
	w.add(l.due, nil)          // caseDue
	w.add(l.pulse.missed, nil) // casePulse
	w.add(l.cluster.Changed(), nil)
	w.add(l.ring.Changed(), func() { l.ringUnread = true })
	w.add(l.ring.SuspectedChanged(), nil)
	for _, p := range l.parts {
		if changed, woken := p.wakeup(); changed != nil {
			w.add(changed, woken)
		}
	}
	return w
}

// wait returns true as soon as there may be something to do, at the latest at a time unless that is zero. It returns
// false when ctx is done.
func (l *Loop) wait(ctx context.Context, at time.Time) bool {
	if l.wakeups == nil {
		l.wakeups = l.newWakeups()
	}
	for {
		if !at.IsZero() {
			l.timer.Set(time.Until(at))
		}
		changed := true
		switch l.wakeups.receive(ctx) {
		case caseDone:
			return false
		case caseDue: // or for an earlier call
			changed = !at.IsZero() && !time.Now().Before(at)
		case casePulse:
			changed = false
		}
		l.timer.Gate.Pass() // also for news from timers that no Gate delays, such as memberlist's
		if slept := l.pulse.slept(); slept > 0 {
			level.Warn(l.logger).Log(
				"msg", "the speaker was suspended: looking for peers and sending ARP probes before claiming addresses",
				"for", slept, "node", l.node)
			l.state.Doubt()
			l.ring.Recheck()
		}
		if changed {
			l.wakeups.receivePending()
			return true
		}
	}
}
