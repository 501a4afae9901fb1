package speaker

import (
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"heraldlb.io/herald/internal/layer2"
	"heraldlb.io/herald/internal/watchdog"
)

// stuckDriver is a driver that does not return before it is released.
type stuckDriver struct {
	*fakeDriver
	released chan struct{}
}

func (d stuckDriver) KernelAddresses(func(netip.Addr) bool, func(layer2.Interface) bool) []layer2.KernelAddress {
	<-d.released
	return nil
}

func TestSpeakerIsNotReadyIfItsLoopHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		released := make(chan struct{})
		w := newWorldWith(t, func(l *Loop) { l.announcer = stuckDriver{l.announcer.(*fakeDriver), released} })
		w.ring.become(nil)
		synctest.Wait()
		if err := w.loop.Ready(); err != nil {
			t.Errorf("during a step: %v", err)
		}
		time.Sleep(watchdog.Limit + time.Second)
		if w.loop.Ready() == nil {
			t.Error("ready, though a step does not end")
		}
		close(released)
		synctest.Wait()
		if err := w.loop.Ready(); err != nil {
			t.Errorf("when the step has ended: %v", err)
		}
	})
}
