package scale

import (
	"context"
	"math/rand/v2"
	"net/netip"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"heraldlb.io/herald/e2etest/probe"
	"heraldlb.io/herald/internal/idle"
)

// movePause is the time between two moves of pods, as in a drain or a rollout of many Deployments.
const movePause = 50 * time.Millisecond

// failover is the median time from a node's death until the real node announces the first of its addresses.
type failover struct {
	setting
	idle, busy time.Duration
}

// measureFailover kills nodes in turn in an idle cluster, and while pods move.
func (c *cluster) measureFailover() failover {
	defer c.profile("failover")()
	var quiet, busy []time.Duration
	for round := range *rounds {
		// Heartbeats are sent at ticks, so the time of a death since the last tick is part of the result.
		phase := idle.Tick * time.Duration(2*round+1) / time.Duration(2**rounds)
		quiet = append(quiet, c.timeFailover(2*round, phase, false))
		busy = append(busy, c.timeFailover(2*round+1, phase, true))
	}
	c.checkLosses(2 * *rounds)
	c.Logf("idle: %v, while pods move: %v", quiet, busy)
	return failover{c.setting, probe.Median(quiet), probe.Median(busy)}
}

func (c *cluster) timeFailover(death int, phase time.Duration, podsMove bool) time.Duration {
	victim := observer + 1 + node(death%(c.nodes-2))
	// The real node is the only heir of some addresses.
	const heirlooms = 10
	var addrs []netip.Addr
	for _, a := range c.apps[:heirlooms] {
		a.pods = []node{victim, realNode}
		check(c.B, c.update(a))
		addrs = append(addrs, a.addr)
	}
	for _, a := range c.apps[heirlooms:] {
		if a.pods[0] == victim { // it has lost these in an earlier round
			addrs = append(addrs, a.addr)
		}
	}
	c.played.give(victim, addrs)
	c.awaitQuiet(2*time.Second, 0) // speakers are careful for a while after a node has returned

	moving, stop := context.WithCancel(c.Context())
	defer stop()
	var mover errgroup.Group
	if podsMove {
		mover.Go(func() error { return c.movePods(moving, c.apps[heirlooms:], victim, death) })
	}
	time.Sleep(time.Second)
	time.Sleep(time.Until(time.Now().Truncate(idle.Tick).Add(idle.Tick + phase)))
	c.wire.forgetAnnouncements()
	died := c.played.kill(c.B, victim)
	var moved time.Time
	c.await("the real node announces an address of the dead one", func() error {
		moved = c.wire.firstAnnouncement(addrs[:heirlooms])
		return expect(!moved.IsZero(), "it has announced none")
	})
	stop()
	check(c.B, mover.Wait())

	c.await("gossip has lost the node", func() error { return expect(c.played.hasLost(victim), "it is a member") })
	c.played.revive(c.B, victim)
	c.await("the node is a member again", func() error { return c.played.see(c.nodes) })
	return moved.Sub(died).Round(time.Millisecond)
}

// movePods moves pods of some apps to any node but one, until ctx is done.
func (c *cluster) movePods(ctx context.Context, apps []app, except node, seed int) error {
	random := rand.New(rand.NewPCG(2, uint64(seed)))
	for pause := time.Tick(movePause); ; {
		a, to := apps[random.IntN(len(apps))], node(random.IntN(c.nodes))
		if to == except || slices.Contains(a.pods, to) {
			continue
		}
		if err := c.update(a.withFirstPodOn(to)); err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return nil
		case <-pause:
		}
	}
}
