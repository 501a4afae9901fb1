package gossip

import (
	flags "flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"heraldlb.io/herald/e2etest/long"
)

var large = flags.Bool("large", false, "simulate the rings whose figures are in docs/performance.md, which takes minutes")

const (
	packetLoss = 0.01
	rack       = 20 // nodes
)

// The real detector runs on a network that delays and loses packets. The limits are for each member, and the same for all sizes.
func TestLargeRings(t *testing.T) {
	long.Computes(t)
	type ring struct {
		size   int
		idle   time.Duration
		rounds int
	}
	rings := []ring{{100, time.Minute, 2}}
	if *large {
		rings = []ring{{100, 24 * time.Hour, 40}, {1000, 144 * time.Minute, 10}}
	}
	for _, r := range rings {
		t.Run(fmt.Sprint(r.size, " members"), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				c, random := newSimulation(r.size), rand.New(rand.NewPCG(1, 2))
				c.disturb(random, packetLoss)
				c.run(time.Second)
				c.checkIdle(t, r.idle)
				for _, deaths := range []int{1, rack} {
					c.checkFailures(t, random, deaths, r.rounds)
				}
			})
		})
	}
}

// packets returns how many packets each member has sent on average. A TCP connection counts as one.
func (c *simulation) packets() float64 {
	return float64(c.sent+int(c.probes.Load())) / float64(len(c.rings))
}

// checkIdle lets time pass without a failure.
func (c *simulation) checkIdle(t *testing.T, d time.Duration) {
	c.resetCounts()
	c.run(d)
	rate, days := c.packets()/d.Seconds(), d.Hours()/24
	t.Logf("idle for %v: %.1f packets a second from each member; %d suspicions (%.0f a day), %d false alarms",
		d, rate, c.suspicions, float64(c.suspicions)/days, len(c.losses))
	if heartbeats := watcherCount / profiles[DetectFast].heartbeat.Seconds(); rate > 1.05*heartbeats {
		t.Errorf("want at most a twentieth more than the %.1f heartbeats", heartbeats)
	}
	// All members take part in each suspicion, so that their cost grows with the square of the ring.
	if most := 2 + 0.05*d.Hours()*float64(len(c.rings)); float64(c.suspicions) > most || len(c.losses) > 0 {
		t.Errorf("want at most %.0f suspicions, and no false alarm", most)
	}
}

// checkFailures lets some members die at once, at various times between two heartbeats.
func (c *simulation) checkFailures(t *testing.T, random *rand.Rand, deaths, rounds int) {
	const patience = 10 * time.Second
	var took []time.Duration // for each survivor and each of the dead
	var packets float64
	var busiest int
	heartbeat := profiles[DetectFast].heartbeat
	for round := range rounds {
		c.run(time.Until(time.Now().Truncate(heartbeat).Add(heartbeat)) + heartbeat*time.Duration(2*round+1)/time.Duration(2*rounds))
		c.resetCounts()
		for _, i := range random.Perm(len(c.rings))[:deaths] {
			c.dead[fmt.Sprintf("n%d", i)] = true
		}
		died, want := time.Now(), deaths*(len(c.rings)-deaths)
		c.run(time.Second) // the worst one
		packets, busiest = max(packets, c.packets()), max(busiest, slices.Max(slices.Collect(maps.Values(c.handled))))
		for len(c.losses) < want && time.Since(died) < patience {
			c.run(heartbeat)
		}
		if len(c.losses) != want || !c.detected() {
			t.Fatalf("%d members die: the others have lost a member %d times, want %d", deaths, len(c.losses), want)
		}
		for _, at := range c.losses {
			took = append(took, at.Sub(died).Round(time.Millisecond))
		}
		clear(c.dead)
		c.run(time.Second)
	}
	slices.Sort(took)
	median, most := took[len(took)/2], took[len(took)*99/100]
	t.Logf("%d die, %d times: detected after %v (median), %v (99 %%), %v (all); in the worst second, %.0f packets from each member, "+
		"and %d from and to the busiest one", deaths, rounds, median, most, took[len(took)-1], packets, busiest)
	if limit := float64(15 + 25*deaths); median > 300*time.Millisecond || packets > limit {
		t.Errorf("want a median of at most 300 ms, and at most %.0f packets from each member", limit)
	}
}
