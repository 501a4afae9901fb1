package speaker

import (
	"net/netip"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"heraldlb.io/herald/internal/layer2"
)

// slowCall is longer than an heir waits for the owner's link, and too short to count as a suspension.
const slowCall = 700 * time.Millisecond

// slowDriver is a driver that waits for the kernel once.
type slowDriver struct {
	*fakeDriver
	slow atomic.Value // the name of the method whose next call takes slowCall
}

func (d *slowDriver) delay(method string) {
	if d.slow.CompareAndSwap(method, "") {
		time.Sleep(slowCall)
	}
}

// Attached is called before the step decides.
func (d *slowDriver) Attached() []string {
	d.delay("Attached")
	return d.fakeDriver.Attached()
}

// KernelAddresses is called after the step has decided.
func (d *slowDriver) KernelAddresses(func(netip.Addr) bool, func(layer2.Interface) bool) []layer2.KernelAddress {
	d.delay("KernelAddresses")
	return nil
}

// A switch gets its power back, and this node has its link before the owner does. Then a step takes so long that it is
// this node's turn to claim the address.
func TestNewsThatArrivesDuringASlowStepCountsBeforeADeadline(t *testing.T) {
	linked, unlinked := alive("n2", on("eth0", "192.0.2.0/24")), alive("n2", on("mgmt0", "198.51.100.0/24"))
	ownerReturns := func(w *world) { w.ring.become(nil, linked) }
	for _, c := range []struct {
		name      string
		slow      string
		meanwhile func(*world)
		claimant  string
	}{
		{"the owner's link returns before the step decides", "Attached", ownerReturns, "n2"},
		{"the owner's link returns after the step has decided", "KernelAddresses", ownerReturns, "n2"},
		{"this node loses its link again", "KernelAddresses", func(w *world) { w.driver.carrier(false) }, "n2"},
		{"the owner's link stays down", "KernelAddresses", func(*world) {}, "n1"},
	} {
		story := func(t *testing.T) {
			driver := &slowDriver{}
			w := newWorldWith(t, func(l *Loop) { driver.fakeDriver, l.announcer = l.announcer.(*fakeDriver), driver })
			w.ring.hear("n2", "192.0.2.100")
			w.ring.become(nil, linked)
			w.serve("shop", anywhere("192.0.2.100"))
			w.announces("at first", "")
			w.driver.carrier(false)
			synctest.Wait()
			w.ring.become(nil, unlinked)
			w.announces("while the switch is off", "")
			w.driver.carrier(true)
			synctest.Wait()

			driver.slow.Store(c.slow)
			w.driver.changed <- struct{}{}
			synctest.Wait()
			c.meanwhile(w)
			time.Sleep(2 * slowCall)
			synctest.Wait()

			claimed := w.ring.claims[netip.MustParseAddr("192.0.2.100")].Node
			if announced := w.driver.applied > 0; claimed != c.claimant || announced != (c.claimant == "n1") {
				t.Errorf("%s claims the address, want %s; n1 has announced it: %t", claimed, c.claimant, announced)
			}
		}
		t.Run(c.name, func(t *testing.T) {
			for range 20 { // a select picks one of its ready channels at random
				synctest.Test(t, story)
			}
		})
	}
}
