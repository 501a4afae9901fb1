package reach

import (
	"net/netip"
	"slices"
	"time"
)

// This file finds out whether a node still serves while its speaker is away. See Attempt.Absent.

// toStop is how many attempts without an answer show that it fails a Service. A pod that was replaced is known by then.
const toStop = 2

// guard adds the result of an attempt in the round that began at a time.
func (s *subject) guard(r Result, round, now time.Time) {
	if s.guarded = s.guarded || s.Absent != "" && r.Answered > 0; !s.guarded {
		return
	}
	if s.unanswered++; r.Answered > 0 || s.returned {
		s.unanswered = 0
	}
	if s.unanswered <= 1 {
		s.round = round
	}
	if s.unanswered < toStop {
		s.connected.next = now
	}
}

// Stopped returns the absent owners that fail a Service. Each has the addresses that it has served since that began, sorted:
// the fault may be that of one Service.
func (p *Prober) Stopped() map[string][]netip.Addr {
	p.mu.Lock()
	defer p.mu.Unlock()
	out, began, failing := map[string][]netip.Addr{}, map[string]time.Time{}, map[netip.Addr]bool{}
	for k, s := range p.absent {
		if s.unanswered < toStop {
			continue
		}
		if failing[k.Addr] = true; s.round.After(began[s.Absent]) {
			out[s.Absent], began[s.Absent] = nil, s.round
		}
	}
	for k, s := range p.absent {
		if since, fails := began[s.Absent]; fails && !failing[k.Addr] && s.unanswered == 0 && !s.round.Before(since) {
			out[s.Absent] = append(out[s.Absent], k.Addr)
		}
	}
	for _, served := range out {
		slices.SortFunc(served, netip.Addr.Compare)
	}
	return out
}
