package speaker

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"testing/synctest"

	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/cluster/clustertest"
)

// fakePings records its calls.
type fakePings struct {
	mu         sync.Mutex
	interfaces []string
	answered   map[netip.Addr]struct{}
}

func (f *fakePings) Set(interfaces []string, addrs map[netip.Addr]struct{}) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.interfaces, f.answered = interfaces, addrs
}

func (f *fakePings) Change(interfaces []string, addrs map[netip.Addr]bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.interfaces = interfaces
	for addr, answered := range addrs {
		if f.answered[addr] = struct{}{}; !answered {
			delete(f.answered, addr)
		}
	}
}

func (*fakePings) SetHidden(bool) {}

func (f *fakePings) String() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return fmt.Sprint(f.interfaces, slices.SortedFunc(maps.Keys(f.answered), netip.Addr.Compare))
}

func TestPingsFollowTheAnnouncements(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pings := &fakePings{}
		w := newWorldWith(t, func(l *Loop) { l.AnswerPings(pings) })
		answers := func(when, want string) {
			t.Helper()
			if got := pings.String(); got != want {
				t.Errorf("%s: answers %s, want %s", when, got, want)
			}
		}
		w.ring.become(nil)
		w.serve("shop", local("n1", "192.0.2.100"))
		w.announces("at first", "192.0.2.100")
		answers("at first", "[eth0] [192.0.2.100]")
		w.serve("shop", clustertest.Holds(cluster.Backends{}, "192.0.2.100"))
		w.announces("without endpoints", "")
		answers("without endpoints", "[eth0] []")
		w.driver.carrier(false)
		w.announces("without an interface", "")
		answers("without an interface", "[] []")
	})
}
