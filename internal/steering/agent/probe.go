package agent

import (
	"context"
	"reflect"
	"slices"
	"time"

	"github.com/go-kit/log/level"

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
		table, hasRules := s.table.Only(s.table.ProbeAddresses()), len(s.table.Addresses) > 0 && !s.fault.Exists()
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
	if s.judge.SawRewrite && !before.SawRewrite {
		level.Warn(s.logger).Log("msg", "steering does not work for some clients: optional moves stop", "err", steering.Rewritten(s.table.Self))
	}
	if s.judge.Works != before.Works {
		s.unknown, s.paths = true, steering.Paths{}.Of(s.table, s.kernel.Asks)
		_ = s.applyTable() // after an error, the next request applies it again
	}
	s.notifySpeakers()
}

func (s *server) notifySpeakers() {
	for news := range s.speakers {
		idle.Notify(news)
	}
}

// overdue is the age of the last renewal at which the speaker counts as away.
const overdue = renewInterval + time.Second

// probePaths probes the paths to holders that are due after each request, and goes on while some are doubtful. While the speaker is
// away, all are: nothing else would take a dead node out of the searches, where it would swallow each new UDP flow.
func (s *server) probePaths(ctx context.Context) {
	var again <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.pathsDue:
		case <-again:
		}
		undecided := s.probeDuePaths()
		s.mu.Lock()
		hasPaths, age := len(s.paths) > 0, time.Since(s.renewed)
		s.mu.Unlock()
		switch {
		case undecided:
			again = time.After(retryInterval)
		case hasPaths && age < overdue:
			again = time.After(overdue - age)
		default:
			again = nil
		}
	}
}

// probeDuePaths sends one round of probes, and reports whether another must follow soon.
func (s *server) probeDuePaths() (undecided bool) {
	s.mu.Lock()
	due, steers := s.paths.Due(time.Now()), s.judge.Works && !s.fault.Exists()
	if s.isAlone() && len(s.table.Paths) > 0 {
		due = slices.Concat(s.table.Paths, s.table.PathsToNeighbors()) // the neighbors show whether this node's own link works
	}
	if !steers || len(due) == 0 {
		s.mu.Unlock()
		return false
	}
	table := s.table.Only(s.table.ProbeAddresses())
	s.mu.Unlock()
	lost, err := s.kernel.ProbePaths(table, due)
	if err != nil { // a firewall's reload has removed the tables
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.concludePaths(due, lost)
	return s.isAlone() || s.paths.Undecided()
}

// isAlone reports whether the rules go on searching without a speaker. It is called with the lock held.
func (s *server) isAlone() bool {
	age := time.Since(s.renewed)
	return age >= overdue && age < steering.SearchesLast
}

// concludePaths adds the outcome of a round. If other paths are skipped then, it changes the rules. It is called with the lock held.
func (s *server) concludePaths(probed, lost []steering.Path) {
	skipped, wasSilent := s.paths.Skipped(), s.paths.Silent()
	if s.isAlone() { // after a pause of the whole node, its speaker is back by now
		s.paths.AddAlone(probed, lost, time.Now())
	} else {
		s.paths.Add(probed, lost, time.Now())
	}
	if !slices.Equal(skipped, s.paths.Skipped()) {
		_ = s.applyTable() // after an error, the next request applies it again
	}
	switch silent := s.paths.Silent(); {
	case slices.Equal(wasSilent, silent):
		return
	case len(silent) > 0:
		level.Warn(s.logger).Log("msg", "some nodes are not asked for their connections", "err", steering.NotAsked(silent))
	default:
		level.Info(s.logger).Log("msg", "all nodes are asked for their connections again")
	}
	s.notifySpeakers()
}

// becomingKnown is how long other nodes may need to learn that this one has begun to steer. Until then, they may not ask it for
// its own connections, so it distributes no packets to them.
const becomingKnown = 2 * steering.Settling

// verdict returns the verdict for the speaker. Without addresses, there are no rules that could be probed.
func (s *server) verdict() steering.Verdict {
	if len(s.table.Addresses) == 0 {
		return steering.Verdict{Works: true}
	}
	return s.judge.Verdict
}
