package agent

import (
	"context"
	"maps"
	"time"

	"github.com/go-kit/log/level"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/idle"
	"heraldlb.io/herald/internal/steering"
)

// This file tests the traffic of the addresses that would leave this node by choice.

// cpuBudget limits the tests to a quarter of a core. It allows a burst, because a drain replaces many pods within a moment.
type cpuBudget struct {
	refilled time.Time // when it will be full again
}

// spend returns the pause after a test that has used some CPU time.
func (b *cpuBudget) spend(took time.Duration) time.Duration {
	const refillFactor, burst = 4, time.Second
	refill := max(0, time.Until(b.refilled)) + refillFactor*took
	b.refilled = time.Now().Add(refill)
	return max(0, refill-refillFactor*burst)
}

// setLeaving replaces the addresses that are to be tested. It is called with the lock held.
func (s *server) setLeaving(leaving steering.Leaving) {
	if !s.judge.Works || s.fault.Exists() { // no rule would drop the test packets
		leaving = nil
	}
	if maps.Equal(s.leaving, leaving) {
		return
	}
	s.leaving = leaving
	s.keepValid(s.preflight)
	if len(s.preflight) < len(leaving) {
		idle.Notify(s.untested)
	}
}

// keepValid sets the findings for the current revisions. An address that wants to leave later needs a new test.
func (s *server) keepValid(findings steering.Preflight) {
	s.preflight = steering.Preflight{}
	for addr, f := range findings {
		if revision, leaves := s.leaving[addr]; leaves && revision == f.Revision {
			s.preflight[addr] = f
		}
	}
}

// testLeaving tests at once if a finding is missing. It repeats the tests, because connections come and go.
func (s *server) testLeaving(ctx context.Context) {
	var again <-chan time.Time
	var failed bool
	var budget cpuBudget
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.untested:
		case <-again:
		}
		s.mu.Lock()
		table, due := s.table.Clone(), s.leaving
		s.mu.Unlock()
		if len(due) == 0 {
			continue
		}
		cost := startMeter()
		findings, err := s.kernel.Preflight(table, due)
		took := cost()
		if err != nil && !failed {
			level.Warn(s.logger).Log("msg", "cannot test whether connections would survive a move: no address leaves by choice", "err", err)
		}
		failed = err != nil
		s.concludePreflight(due, findings, failed)
		again = time.After(pauseAfter(renewInterval, took))
		select {
		case <-ctx.Done():
		case <-time.After(budget.spend(took)):
		}
	}
}

func (s *server) concludePreflight(tested steering.Leaving, findings steering.Preflight, failed bool) {
	all := steering.Preflight{}
	for addr, revision := range tested {
		f := findings[addr]
		if f.Revision = revision; failed && f.Stays == "" {
			f.Stays = v1beta1.StaysUntested
		}
		all[addr] = f
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	before := s.preflight
	s.keepValid(all)
	if s.preflight.SawRewrite() && !before.SawRewrite() {
		level.Warn(s.logger).Log("msg", "a move would break connections: their addresses do not leave by choice", "err", steering.Rewritten(s.table.Self))
	}
	if !maps.EqualFunc(before, s.preflight, steering.Finding.Equal) {
		s.notifySpeakers()
	}
}
