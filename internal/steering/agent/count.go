package agent

import (
	"context"
	"time"

	"github.com/go-kit/log/level"

	"heraldlb.io/herald/internal/idle"
)

// count is the number of connections that this node serves.
type count struct {
	wanted      bool
	round       int // only a reading that began in this round counts
	known       bool
	connections int
}

// recount discards the count, also that of a reading that is under way. It is called with the lock held.
func (s *server) recount(wanted bool) {
	s.count = count{wanted: wanted, round: s.count.round + 1}
	idle.Notify(s.uncounted)
}

// updateCount counts at once if there is no count, and then again and again while a speaker wants that.
func (s *server) updateCount(ctx context.Context) {
	var again <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.uncounted:
		case <-again:
		}
		s.mu.Lock()
		wanted := s.count.wanted
		s.mu.Unlock()
		if wanted {
			cost := startMeter()
			s.countOnce()
			again = time.After(pauseAfter(renewInterval, cost()))
		}
	}
}

// countOnce reads the kernel's table without the lock, so that no change waits for it.
func (s *server) countOnce() {
	s.mu.Lock()
	table, round, flows := s.table.Clone(), s.count.round, s.kernel.Flows()
	s.mu.Unlock()
	connections, err := s.kernel.Count(table, flows)
	if err != nil {
		level.Warn(s.logger).Log("msg", "cannot count the connections of this node: a drain waits until that works", "err", err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	before := s.count
	if round == s.count.round {
		s.count.known, s.count.connections = err == nil, connections
	}
	if s.count != before || s.kernel.Flows() != flows {
		s.notifySpeakers()
	}
}
