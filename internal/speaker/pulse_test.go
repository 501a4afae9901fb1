package speaker

import (
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"heraldlb.io/herald/internal/cluster"
)

// steps counts the steps of a loop.
type steps struct {
	basePart
	atomic.Int32
}

func (s *steps) update(*changes) time.Time { s.Add(1); return time.Time{} }

func TestIdleLoopOnlyChecksForDrops(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var taken steps
		w := newWorldWith(t, func(l *Loop) { l.parts = append(l.parts, &taken) })
		w.ring.become(nil, alive("n2", on("eth0", "192.0.2.0/24")))
		w.serve("shop", local("n1", "192.0.2.100"))
		time.Sleep(time.Minute)
		w.announces("after a minute", "192.0.2.100")
		taken.Store(0)
		time.Sleep(time.Minute)
		if got, most := taken.Load(), int32(time.Minute/dropsInterval); got > most {
			t.Errorf("%d steps in a minute, want at most %d", got, most)
		}
	})
}

func TestSuspendedSpeakerLooksForItsPeers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.ring.become(nil)
		w.ring.mu.Lock()
		w.ring.recheck = errors.New("looking for peers")
		w.ring.mu.Unlock()
		time.Sleep(time.Minute)
		if err := w.ring.Ready(); err != nil {
			t.Fatalf("without a reason: %v", err)
		}
		w.loop.pulse.mu.Lock()
		w.loop.pulse.last = w.loop.pulse.last.Add(-time.Minute) // as if it had not run since
		w.loop.pulse.mu.Unlock()
		time.Sleep(cluster.Pulse)
		if w.ring.Ready() == nil {
			t.Error("a speaker that was suspended for a minute relies on what it knew")
		}
	})
}
