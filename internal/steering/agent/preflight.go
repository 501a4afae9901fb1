package agent

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/go-kit/log/level"

	"heraldlb.io/herald/internal/idle"
	"heraldlb.io/herald/internal/steering"
)

// This file tests the connections of the addresses that would leave this node by choice.

// preflightPause limits the tests to a quarter of a core: the pause after one is this multiple of what it took. A longer pause
// would delay the addresses whose pods move next.
const preflightPause = 3

// setLeaving replaces the addresses that are to be tested. It is called with the lock held.
func (s *server) setLeaving(addrs []netip.Addr) {
	if !s.judge.Works || s.fault.Exists() { // no rule would drop the test packets
		addrs = nil
	}
	if slices.Equal(s.leaving, addrs) {
		return
	}
	s.leaving = addrs
	s.keepResults(s.preflight)
	if len(s.preflight) < len(addrs) {
		idle.Notify(s.untested)
	}
}

// keepResults sets the results of the addresses that are leaving. One that wants to leave later needs a new test.
func (s *server) keepResults(results steering.Preflight) {
	s.preflight = steering.Preflight{}
	for _, addr := range s.leaving {
		if passed, isTested := results[addr]; isTested {
			s.preflight[addr] = passed
		}
	}
}

// testLeaving tests a further address at once. It repeats the tests, because connections come and go.
func (s *server) testLeaving(ctx context.Context) {
	var again <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.untested:
		case <-again:
		}
		s.mu.Lock()
		table, due := s.table, s.leaving
		s.mu.Unlock()
		if len(due) == 0 {
			continue
		}
		began := cpuTime()
		rewritten, err := s.kernel.Rewritten(table, due)
		took := cpuTime() - began
		if err != nil {
			level.Warn(s.logger).Log("msg", "cannot test whether the network changes packets: addresses move without this test", "err", err)
		}
		s.concludePreflight(due, rewritten)
		again = time.After(pauseAfter(renewInterval, took))
		time.Sleep(preflightPause * took)
	}
}

func (s *server) concludePreflight(tested, rewritten []netip.Addr) {
	s.mu.Lock()
	defer s.mu.Unlock()
	before, results := s.preflight, steering.Preflight{}
	for _, addr := range tested {
		results[addr] = !slices.Contains(rewritten, addr)
	}
	s.keepResults(results)
	if s.preflight.HasFailures() && !before.HasFailures() {
		level.Warn(s.logger).Log("msg", "addresses stay: a move would break connections", "err", steering.Rewritten(s.table.Self))
	}
	if !maps.Equal(before, s.preflight) {
		s.notifySpeakers()
	}
}
