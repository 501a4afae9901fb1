package agent

import (
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"heraldlb.io/herald/internal/idle"
	"heraldlb.io/herald/internal/steering"
)

// keeping returns a Table with kept connections to an address that has some pods.
func keeping(pods int) steering.Table {
	t := tableWith("n2")
	t.Kept = map[netip.Addr]steering.Pods{t.ProbeAddresses()[0]: {Listed: make([]netip.Addr, pods)}}
	return t
}

func TestConnectionsAreResetOnlyIfTheNodeShutsDown(t *testing.T) {
	for _, c := range []struct {
		story   string
		ending  steering.Ending
		stopped time.Duration // the container, after the speaker
		resets  bool
	}{
		{"the node shuts down", steering.Shutdown, signalSkew / 2, true},
		{"the pod is replaced", steering.Restart, 0, false},
		{"Herald is deleted", steering.Removal, 0, false},
		{"the kubelet restarts one container after the other", steering.Shutdown, signalSkew + time.Millisecond, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			p, stopping := newPod(t, &kernel{}), make(chan struct{})
			p.server.stopping = stopping
			p.Steer(keeping(1))
			p.after(time.Minute)
			time.AfterFunc(c.stopped, func() { close(stopping) })
			p.Leave(t.Context(), c.ending)
			idle.Notify(p.wake) // a last request
			synctest.Wait()
			p.kill()
			<-stopping
			synctest.Wait()
			if err := p.server.leave(); err != nil || p.kernel.wasReset != c.resets {
				t.Errorf("%s: connections are reset: %t (%v)", c.story, p.kernel.wasReset, err)
			}
		})
	}
}

func TestOrphansAreLookedForOnlyWhilePodsChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := &kernel{}
		p := newPod(t, k)
		for _, step := range []struct {
			story       string
			table       steering.Table
			podEnds     bool
			least, most int // readings in a minute
		}{
			{"no connection is kept", tableWith("n2"), false, 0, 0},
			{"an address has moved", keeping(2), false, 1, 1},
			{"nothing changes", keeping(2), false, 0, 0},
			{"a pod finishes its requests", keeping(1), true, 5, 12},
			{"it is gone", keeping(1), false, 1, 1},
		} {
			k.change(func() { k.orphans, k.podEnds = 0, step.podEnds })
			p.Steer(step.table)
			if p.after(time.Minute); k.orphans < step.least || k.orphans > step.most {
				t.Errorf("%s: the kernel's table is read %d times", step.story, k.orphans)
			}
		}
	})
}

func TestAllKeptConnectionsAreResetOnlyOnRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, table := newPod(t, &kernel{}), keeping(1)
		for _, table.EndsKept = range []bool{false, true} {
			p.Steer(table)
			if p.after(time.Minute); p.kernel.wasReset != table.EndsKept {
				t.Errorf("the request is %t, and connections are reset: %t", table.EndsKept, p.kernel.wasReset)
			}
		}
	})
}
