package reach

import (
	"context"
	"maps"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/network"
)

// requested returns a wish in which a user waits for n of the addresses.
func requested(wish map[Key]Attempt, n int) (all map[Key]Attempt, keys []Key) {
	all = maps.Clone(wish)
	for key, a := range wish {
		if len(keys) < n {
			a.Request = "1"
			all[key], keys = a, append(keys, key)
		}
	}
	return all, keys
}

// count returns how many of the addresses have a verdict.
func count(p *Prober, keys []Key, v Verdict) (n int) {
	synctest.Wait()
	reports := p.Reports()
	for _, key := range keys {
		if reports[key].Verdict == v {
			n++
		}
	}
	return n
}

func TestRequestedAddressesAreTriedFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, _, wish := newFake(2000)
		go p.Run(t.Context())
		p.Set(wish, 2*time.Second)
		time.Sleep(time.Minute) // most addresses are overdue
		wish, keys := requested(wish, 30*perSecond)
		for range 2 * 31 { // the speaker's loop is busy
			p.Set(wish, 2*time.Second)
			time.Sleep(time.Second / 2)
		}
		if n := count(p, keys, v1beta1.ResultReached); n != len(keys) {
			t.Errorf("after 31 s, %d of %d addresses are reached", n, len(keys))
		}
	})
}

// heraldctl gives up if no result arrives for 30 s.
func TestResultsArriveSteadilyIfNothingAnswers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, l, wish := newFake(250)
		networkOf(p).connect = func(link string, targets []Target) ([]Result, error) {
			time.Sleep(patience[2])
			return l.connect(link, targets)
		}
		networkOf(p).ask = func(string, netip.Addr) (network.MAC, error) {
			time.Sleep(patience[2])
			return network.MAC{}, nil
		}
		ctx, stop := context.WithCancel(t.Context())
		go p.Run(ctx)
		wish, keys := requested(wish, len(wish))
		p.Set(wish, 2*time.Second)
		for before := 0; before < len(keys) && !t.Failed(); {
			time.Sleep(15 * time.Second)
			n := count(p, keys, v1beta1.ResultNotFound)
			if n == before {
				t.Errorf("no result has followed the first %d for 15 s", n)
			}
			before = n
		}
		stop()
		time.Sleep(time.Minute) // the last round ends
	})
}

func TestRequestIsAnsweredIfTheRouterSendsAllConnectionsBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, _, wish := newFake(1)
		networkOf(p).connect = func(_ string, targets []Target) ([]Result, error) { return make([]Result, len(targets)), nil }
		go p.Run(t.Context())
		wish, keys := requested(wish, 1)
		p.Set(wish, time.Second)
		time.Sleep(2 * time.Second)
		if count(p, keys, v1beta1.ResultSkipped) != 1 {
			t.Errorf("the reports are %v", p.Reports())
		}
	})
}
