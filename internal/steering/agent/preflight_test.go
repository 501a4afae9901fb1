package agent

import (
	"maps"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"heraldlb.io/herald/internal/steering"
)

func TestAddressIsTestedEachTimeThatItWouldLeave(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		direct, forwarded := netip.MustParseAddr("192.0.2.100"), netip.MustParseAddr("192.0.2.101")
		k := &kernel{inherits: true, rewritten: []netip.Addr{forwarded}}
		p := newPod(t, k)
		expect := func(story string, wait time.Duration, want steering.Preflight) {
			t.Helper()
			if got := p.after(wait).Preflight; !maps.Equal(got, want) {
				t.Errorf("%s: the results are %v, want %v", story, got, want)
			}
		}
		p.Steer(tableWith("n2"))
		expect("no address would leave", time.Minute, nil)
		p.Preflight([]netip.Addr{direct, forwarded})
		expect("two would", 0, steering.Preflight{direct: true, forwarded: false})

		k.change(func() { k.rewritten = []netip.Addr{direct} })
		expect("the tests are repeated", time.Minute, steering.Preflight{direct: false, forwarded: true})
		p.Preflight(nil)
		expect("both are to stay", 0, nil)
		k.change(func() { k.rewritten = []netip.Addr{forwarded} })
		p.Preflight([]netip.Addr{forwarded})
		expect("one would leave later", time.Second, steering.Preflight{forwarded: false})

		k.change(func() { k.outcome.Fault = steering.Fault{Reason: "LoopbackBlocked"} })
		expect("the node no longer steers", time.Minute, nil)
	})
}
