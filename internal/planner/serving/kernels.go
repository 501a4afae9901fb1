package serving

import (
	"maps"
	"time"

	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/steering"
)

// restartTime is how long a member continues to serve its share of new connections after it stopped reporting that it steers.
// Mostly its speaker is being restarted. Moving its share for a moment would move SCTP associations, and clients with session affinity.
const restartTime = steering.Lasting / 2

// kernel is the kernel of a member.
type kernel struct {
	steers bool      // as the member reports
	did    bool      // it does not steer, and did before
	since  time.Time // when steers changed; the zero time for always
	// restart is when the member last stopped reporting that it steers, for restartTime; else the zero time.
	restart time.Time
}

// goesOn reports whether a kernel still steers although its speaker no longer reports it.
func (k kernel) goesOn(now time.Time) bool { return k.did && now.Sub(k.since) < restartTime }

// updateKernels updates what the members report. It returns which of them may serve new connections, with an entry for each member.
// It calls soon with the times at which that changes.
func (s *Planner) updateKernels(now time.Time, soon func(time.Time)) (settled map[string]bool) {
	maps.DeleteFunc(s.kernels, func(node string, _ kernel) bool { return s.cluster.Members[node].Node == "" })
	settled = map[string]bool{}
	for name, m := range s.cluster.Members {
		k := s.updateKernel(m, now)
		soon(k.restart.Add(restartTime))
		if !k.steers {
			settled[name] = k.goesOn(now) && m.Health.Rules != network.NoRules
			soon(k.since.Add(restartTime))
			continue
		}
		settled[name] = steering.Settled(now.Sub(k.since))
		soon(k.since.Add(steering.Settling))
	}
	return settled
}

func (s *Planner) updateKernel(m network.Member, now time.Time) kernel {
	before, known := s.kernels[m.Node]
	if now.Sub(before.restart) >= restartTime {
		before.restart = time.Time{}
	}
	if known && before.steers == m.Health.Steers {
		s.kernels[m.Node] = before
		return before
	}
	k := kernel{steers: m.Health.Steers, restart: before.restart}
	switch {
	case !known && s.justStarted(now):
		if !k.steers {
			k.did, k.since = m.Away || m.Node == s.cluster.Self, now
		}
	case known && !k.steers:
		k.did, k.since = steering.Settled(now.Sub(before.since)), now
	case k.steers && !before.goesOn(now):
		k.since = now
	}
	if k.did {
		k.restart = now
	}
	s.kernels[m.Node] = k
	return k
}

// justStarted reports whether nodes that are new to this speaker were there before it. It may itself have been restarted.
func (s *Planner) justStarted(now time.Time) bool { return now.Sub(s.started) < cluster.PartingTime }
