package agent

import (
	"context"
	"time"

	"github.com/go-kit/log/level"

	"heraldlb.io/herald/internal/steering"
)

// This file decides when the rules end, and when the connections that they have kept do.

// signalSkew is how long after the speaker this container may get its signal when the node shuts down.
const signalSkew = time.Second

// stopsToo reports whether this container is stopped together with its speaker, as in a shutdown. A kubelet that restarts them
// waits for the end of one before it stops the next, and the speaker does not end before it has the answer.
func (s *server) stopsToo() bool {
	select {
	case <-s.stopping:
		return true
	case <-time.After(signalSkew):
		return false
	}
}

// leave does what is left after the speaker has ended.
func (s *server) leave() error {
	s.mu.Lock()
	ending, table, keeps := s.ending, s.table.Clone(), s.keepsConnections()
	s.mu.Unlock()
	switch {
	case ending == steering.Removal:
		return s.removeRules()
	case ending == steering.Shutdown && keeps:
		time.Sleep(steering.Settling) // until short requests have finished, and all nodes send new connections elsewhere
		done, err := s.kernel.ResetBeforeShutdown(table)
		s.logResets("this node shuts down", done, err)
	}
	return nil
}

func (s *server) removeRules() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	level.Info(s.logger).Log("msg", "this container is removed from the node: removing its nftables tables")
	s.table = steering.Table{} // so that probes on their way write no rules again
	return s.kernel.Remove()
}

// keepsConnections is called with the lock held.
func (s *server) keepsConnections() bool { return len(s.table.Kept) > 0 && !s.fault.Exists() }

// resetKept looks for kept connections that are to end after each change of the pods, and goes on while more may follow.
func (s *server) resetKept(ctx context.Context) {
	var next time.Time // no reading before this time
	var again <-chan time.Time
	for waitToRead(ctx, s.podsChanged, again, next) {
		s.mu.Lock()
		table, keeps := s.table.Clone(), s.keepsConnections()
		s.mu.Unlock()
		if !keeps {
			continue
		}
		cost := startMeter()
		done, more := s.resetOnce(table)
		if done == (steering.Resets{}) { // the next pod of a rollout must not wait because this one had many connections
			next = time.Now().Add(pauseAfter(0, cost()))
		}
		if more {
			again = time.After(renewInterval)
		}
	}
}

func (s *server) resetOnce(table steering.Table) (done steering.Resets, more bool) {
	if table.EndsKept {
		done, err := s.kernel.ResetAll(table)
		s.logResets("the drain of this node asks for it", done, err)
		return done, true // a client with an outdated ARP entry can open new ones
	}
	done, more, err := s.kernel.ResetOrphans(table)
	s.logResets("their pods are gone", done, err)
	return done, more
}

func (s *server) logResets(why string, done steering.Resets, err error) {
	if err != nil {
		level.Warn(s.logger).Log("msg", "cannot reset connections: clients that only receive go on waiting", "reason", why, "err", err)
	} else if done != (steering.Resets{}) {
		level.Info(s.logger).Log("msg", "connections were reset", "reason", why, "reset", done.Sent, "unanswered", done.Unanswered)
	}
}
