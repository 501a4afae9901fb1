package agent

import (
	"context"
	"time"

	"github.com/go-kit/log/level"
	"golang.org/x/sys/unix"

	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/steering"
	"heraldlb.io/herald/internal/steering/conntrack"
)

// This file has the server's goroutines that read the kernel's table of connections, which can take long.

const (
	// forgetTime is how long connections without an answer are removed from the kernel's table.
	forgetTime = 10 * time.Second
	// lingeringInterval is the time between two checks for lingering connections. These end, and a client with an outdated ARP
	// cache can open new ones.
	lingeringInterval = 30 * time.Second
)

// forget removes unanswered connections from the kernel's table for some time after a node is gone, or after the rules of
// kube-proxy have returned. kube-proxy itself removes UDP flows only when it starts, and when pods change.
func (s *server) forget(ctx context.Context) {
	tick := time.NewTicker(conntrack.AnswerTime)
	tick.Stop() // until the first signal
	defer tick.Stop()
	for until := (time.Time{}); ; {
		select {
		case <-ctx.Done():
			return
		case <-s.stuck:
			until = time.Now().Add(forgetTime)
			tick.Reset(conntrack.AnswerTime)
		case <-tick.C:
			if time.Now().After(until) {
				tick.Stop()
				continue
			}
			began := time.Now()
			s.mu.Lock()
			err := s.kernel.Unanswered(s.table)
			s.mu.Unlock()
			tick.Reset(max(conntrack.AnswerTime, 3*time.Since(began))) // with many connections, changes would wait
			if err != nil {
				level.Warn(s.logger).Log("msg", "cannot forget connections that reach no pod: some clients wait until they give up", "err", err)
			}
		}
	}
}

// updatePortUse updates the use of source ports while pods use external addresses.
func (s *server) updatePortUse(ctx context.Context) {
	var pause <-chan time.Time // nil while no pod does
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.egress:
			if pause != nil {
				continue
			}
		case <-pause:
		}
		s.mu.Lock()
		table, ranges := s.table.Clone(), s.ranges
		s.mu.Unlock()
		if pause = nil; len(table.Egress.Addresses) == 0 {
			continue
		}
		cost := startMeter()
		use, err := s.kernel.PortUse(table)
		took := cost()
		pause = time.After(pauseAfter(renewInterval, took))
		if err != nil {
			level.Warn(s.logger).Log("msg", "cannot read how many source ports the connections of pods use", "err", err)
			continue
		}
		s.mu.Lock()
		if s.portUse = use; s.ranges != ranges {
			s.portUse.Elsewhere = nil
			pause = time.After(pauseAfter(time.Second, took)) // pods wait for it
		}
		s.mu.Unlock()
	}
}

// updateLingering looks for lingering connections after this node has stopped serving an address, and now and then.
func (s *server) updateLingering(ctx context.Context) {
	var next time.Time // no reading before this time
	for waitToRead(ctx, s.stopped, time.After(lingeringInterval), next) {
		s.mu.Lock()
		table, steers := s.table.Clone(), !s.renewed.IsZero() && !s.fault.Exists()
		s.mu.Unlock()
		if !steers {
			continue
		}
		cost := startMeter()
		lingering, err := s.kernel.Lingering(table)
		next = time.Now().Add(pauseAfter(0, cost()))
		if err != nil {
			level.Warn(s.logger).Log("msg", "cannot read which connections this node still has: others may ask it needlessly", "err", err)
			continue
		}
		s.mu.Lock()
		s.lingering = lingering
		if stoppedAgain := len(s.stopped) > 0; !stoppedAgain {
			s.unread = network.AddressFilter{}
		}
		s.mu.Unlock()
	}
}

// waitToRead waits for a change or a timer, and then until the kernel's table may be read. It returns false if ctx is done.
func waitToRead(ctx context.Context, changed <-chan struct{}, timer <-chan time.Time, notBefore time.Time) bool {
	select {
	case <-ctx.Done():
	case <-changed:
	case <-timer:
	}
	select {
	case <-ctx.Done():
		return false
	case <-time.After(max(time.Until(notBefore), steering.Settling)): // until all nodes send new connections elsewhere
		return true
	}
}

// pauseAfter returns the time until the kernel's table is read again. With many connections, that takes long. All readings of one kind use at most a
// hundredth of a core.
func pauseAfter(least, took time.Duration) time.Duration { return max(least, 100*took) }

// startMeter returns a function that estimates what the caller's work has cost since. Its duration includes the waits for a core,
// and on a busy node would lead to pauses of minutes. The CPU time includes other work of this process. So the smaller one counts.
func startMeter() func() time.Duration {
	began, used := time.Now(), cpuTime()
	return func() time.Duration { return min(time.Since(began), cpuTime()-used) }
}

// cpuTime returns how much this process has used.
func cpuTime() time.Duration {
	var used unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_PROCESS_CPUTIME_ID, &used) // it fails only for an unknown clock
	return time.Duration(used.Nano())
}
