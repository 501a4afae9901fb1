package speaker

import (
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"heraldlb.io/herald/internal/gossip"
	"heraldlb.io/herald/internal/steering"
)

// lastTable keeps the last table that it was given.
type lastTable struct {
	fakeSteering
	table atomic.Pointer[steering.Table]
}

func (s *lastTable) Steer(t steering.Table) { s.table.Store(&t) }

// The removal of an interface without carrier changes nothing in the ring.
func TestSteeringTableNamesAnInterfaceUntilItIsRemoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &lastTable{}
		w := newWorldWith(t, func(l *Loop) { l.SteerBy(s) })
		expect := func(when, want string) {
			t.Helper()
			synctest.Wait()
			table, links := s.table.Load(), []string{}
			for _, l := range table.Links {
				links = append(links, l.Interface)
			}
			if got := fmt.Sprint(links, table.Return.Interfaces); got != want {
				t.Errorf("%s: the links and the return path are %s, want %s", when, got, want)
			}
		}
		theirs := w.driver.Interfaces()
		theirs[0].MAC[5], theirs[0].IPv4 = 2, theirs[0].IPv4.Next()
		w.ring.become(nil, gossip.Member{Node: "n2", Health: gossip.Health{Steers: true, Interfaces: theirs}})
		time.Sleep(time.Minute) // driven time: no timer is left that would update the table
		expect("at first", "[eth0] [eth0]")
		w.driver.carrier(false)
		time.Sleep(time.Minute)
		expect("without carrier", "[eth0] [eth0]")
		w.driver.mu.Lock()
		w.driver.removed = true
		w.driver.mu.Unlock()
		w.driver.changed <- struct{}{}
		time.Sleep(time.Second)
		expect("removed", "[] []")
	})
}
