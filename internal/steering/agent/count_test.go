package agent

import (
	"errors"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"heraldlb.io/herald/internal/steering"
)

// countingPod returns a pod whose node serves its addresses, and has begun to count.
func countingPod(t *testing.T, k *kernel) *pod {
	p := newPod(t, k)
	table := tableWith("n2")
	table.Served = map[netip.Addr]bool{}
	for addr := range table.Addresses {
		table.Served[addr] = true
	}
	p.Steer(table)
	p.after(time.Second)
	p.Count(true)
	synctest.Wait()
	t.Cleanup(func() {
		k.change(func() { k.countTakes = 0 })
		time.Sleep(time.Hour) // the reading that is under way ends
	})
	return p
}

func expectCount(t *testing.T, story string, got steering.Status, connections int) {
	t.Helper()
	if !got.Counted || got.Connections != connections {
		t.Errorf("%s: counted: %t, %d connections; want %d", story, got.Counted, got.Connections, connections)
	}
}

func TestChangesDoNotWaitForACount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := &kernel{connections: 5, countTakes: time.Minute}
		p := countingPod(t, k)
		p.Steer(tableWith("n2", "n3"))
		synctest.Wait()
		if applied, _ := k.last(); len(applied.Links[0].Peers) != 2 {
			t.Error("the kernel lacks a change while connections are counted")
		}
		if s := p.after(30 * time.Second); s.Phase != steering.Following || s.Counted {
			t.Errorf("during the count: phase %v, counted: %t", s.Phase, s.Counted)
		}
	})
}

func TestCountIsRepeatedSoonOnABusyNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := &kernel{connections: 5, countTakes: time.Second}
		p := countingPod(t, k)
		expectCount(t, "after the first reading", p.after(k.countTakes), 5)
		k.change(func() { k.connections = 0 })
		expectCount(t, "after the second reading", p.after(renewInterval+k.countTakes), 0)
	})
}

// Otherwise a drain would end although a client has connected just before the last address left.
func TestCountFromBeforeAnAddressLeftIsDiscarded(t *testing.T) {
	for story, moveAfter := range map[string]time.Duration{"during a reading": time.Second, "between two readings": 3 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			k := &kernel{countTakes: 2 * time.Second}
			p := countingPod(t, k)
			p.after(moveAfter)
			k.change(func() { k.connections = 1 })
			p.Steer(tableWith("n2"))
			if s := p.after(1500 * time.Millisecond); s.Counted {
				t.Errorf("%s: the count of %d connections stands", story, s.Connections)
			}
			expectCount(t, story, p.after(k.countTakes), 1)
		})
	}
}

func TestNodeGoesOnSteeringIfACountFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := &kernel{connections: 5, uncountable: errors.New("no buffer space")}
		p := countingPod(t, k)
		if s := p.after(time.Minute); s.Phase != steering.Following || s.Counted {
			t.Errorf("while the count fails: phase %v, counted: %t", s.Phase, s.Counted)
		}
		k.change(func() { k.uncountable = nil })
		expectCount(t, "when it works again", p.after(renewInterval), 5)
	})
}

func TestCountBeginsWhenTheKernelAcceptsTheRules(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := &kernel{connections: 5, fails: errors.New("no such module")}
		p := countingPod(t, k)
		k.change(func() { k.connections, k.fails = 3, nil })
		expectCount(t, "after the next attempt", p.after(retryInterval), 3)
	})
}
