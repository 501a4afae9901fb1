package agent

import (
	"context"
	"reflect"
	"time"

	"github.com/go-kit/log/level"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/idle"
	"heraldlb.io/herald/internal/steering"
)

// probe sends a round of probes when the rules are renewed or the neighbors change, and more while the verdict is open. A round
// takes a second if a neighbor has died, when changes must not wait.
func (s *server) probe(ctx context.Context) {
	var again, known <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.unprobed:
		case <-again:
		case <-known:
			s.mu.Lock()
			s.unknown = false
			if len(s.table.Sets) > 0 {
				_ = s.applyTable() // after an error, the next request applies it again
			}
			s.mu.Unlock()
			continue
		}
		again = nil
		s.mu.Lock()
		table, hasRules := s.table, len(s.table.Addresses) > 0 && !s.fault.Exists()
		s.mu.Unlock()
		if !hasRules {
			continue
		}
		outcome, err := s.kernel.Probe(table)
		s.mu.Lock()
		worked := s.judge.Works
		if err == nil && probedAlike(table, s.table) {
			s.conclude(outcome)
		} else if err != nil && !s.judge.Works && !s.judge.Fault.Exists() { // otherwise, a firewall's reload has removed the tables
			s.conclude(steering.Outcome{Fault: faultOf(err)})
		}
		if s.judge.Works != worked {
			known = time.After(becomingKnown)
		}
		if s.judge.Undecided() {
			again = time.After(retryInterval)
		}
		s.mu.Unlock()
	}
}

// probedAlike reports whether the same probes are sent for two Tables.
func probedAlike(x, y steering.Table) bool {
	return reflect.DeepEqual(x.Neighbors, y.Neighbors) && (len(x.Addresses) == 0) == (len(y.Addresses) == 0)
}

// conclude adds an outcome to the verdict. If that changes, so do the rules. It is called with the lock held.
func (s *server) conclude(o steering.Outcome) {
	before := s.judge.Verdict
	if s.judge.Add(o, time.Now()); s.judge.Verdict == before {
		return
	}
	if fault := s.judge.Fault; fault.Exists() && fault.Reason != before.Fault.Reason {
		level.Warn(s.logger).Log("msg", "steering does not work: this node serves what reaches it", "reason", fault.Reason, "err", fault)
	} else if s.judge.Works && before.Fault.Exists() {
		level.Info(s.logger).Log("msg", "steering works now")
	}
	if s.judge.Works != before.Works {
		s.unknown = true
		_ = s.applyTable() // after an error, the next request applies it again
	}
	for news := range s.speakers {
		idle.Notify(news)
	}
}

// becomingKnown is how long other nodes may need to learn that this one has begun to steer. Until then, they may not ask it for
// its own connections, so it distributes no packets to them.
const becomingKnown = 2 * steering.Settling

// optionPause is the time between two attempts on a kernel that lacks an option. Each one makes the node run modprobe.
const optionPause = time.Minute

// applyTable gives the Table to the kernel. It steers only with rules that are known to work.
func (s *server) applyTable() error {
	if time.Now().Before(s.lacksUntil) {
		return s.lacks
	}
	table := s.table
	if !s.judge.Works {
		table = table.Withhold()
	} else if s.unknown {
		table = table.Undistributed()
	}
	err := s.kernel.Apply(table)
	if faultOf(err).Reason == v1beta1.ReasonKernelOptionMissing {
		s.lacks, s.lacksUntil = err, time.Now().Add(optionPause)
	}
	return err
}

// verdict returns the verdict for the speaker. Without addresses, there are no rules that could be probed.
func (s *server) verdict() steering.Verdict {
	if len(s.table.Addresses) == 0 {
		return steering.Verdict{Works: true}
	}
	return s.judge.Verdict
}
