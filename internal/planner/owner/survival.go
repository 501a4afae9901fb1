package owner

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"time"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/steering"
)

// This file decides whether the traffic of an address would survive a move. If steering does not keep all of it, there must be
// nothing to lose: the pods are new, or the owner's kernel has no flow to them. What steering keeps must pass a test.
//
// When a pod replaces the only one, its clients are waiting. Those that connect before the move would depend on the old owner. So the
// owner counts and tests while the old pod terminates, and not at all if it is gone.

// newPodTime is how long a pod that has begun to serve counts as new. Kubernetes deletes its predecessor meanwhile.
const newPodTime = 2 * time.Second

// servedPod is a pod to which kube-proxy may have given clients.
type servedPod struct {
	cluster.Listed
	newUntil time.Time // zero if it served before this speaker knew the address
}

// readServed updates the pods that have served, and reports whether one of them was deleted or removed.
func (pl *placement) readServed(listed []cluster.Listed, now time.Time) (oneLeft bool) {
	before := pl.served
	pl.served = nil
	for _, e := range listed {
		pod, hasServed := find(before, e.Addr)
		if !hasServed && pl.known {
			pod.newUntil = now.Add(newPodTime)
		}
		if pod.Listed = e; hasServed || e.Serves {
			pl.served = append(pl.served, pod)
		}
	}
	hasChanged := func(old servedPod) bool {
		pod, _ := find(pl.served, old.Addr)
		return pod != old
	}
	if slices.ContainsFunc(before, hasChanged) && !allTerminate(before) {
		pl.counts = false // flows may have gone to the other pods since the last count
	}
	return slices.ContainsFunc(before, func(old servedPod) bool {
		pod, stays := find(pl.served, old.Addr)
		return !old.Deleted && (!stays || pod.Deleted)
	})
}

// hasOnlyNewPods reports whether all pods that have served are new. Then no client has had time to depend on the owner.
func (pl *placement) hasOnlyNewPods(now time.Time) bool {
	isOld := func(pod servedPod) bool { return !now.Before(pod.newUntil) }
	return len(pl.served) > 0 && !slices.ContainsFunc(pl.served, isOld)
}

// awaitsSuccessor reports whether all pods that have served are terminating, and the address will follow the next one.
func (pl *placement) awaitsSuccessor() bool {
	return pl.follows && !pl.pods.PolicyLocal && len(pl.served) > 0 && allTerminate(pl.served)
}

func allTerminate(pods []servedPod) bool {
	return !slices.ContainsFunc(pods, func(pod servedPod) bool { return !pod.Deleted })
}

func find(sorted []servedPod, addr netip.Addr) (servedPod, bool) {
	at, found := slices.BinarySearchFunc(sorted, addr, func(p servedPod, addr netip.Addr) int { return p.Addr.Compare(addr) })
	if !found {
		return servedPod{}, false
	}
	return sorted[at], true
}

// flowCount is what the kernel of this node shows of other protocols than TCP.
type flowCount struct {
	known    bool
	pods     map[netip.Addr][]netip.Addr // that have flows, by the address of their Service
	outdated bool                        // since the last call of WantsFlows
}

// SetTraffic sets what the steering container has found out about the traffic through this node: the flows, and the preflight test.
func (p *Planner) SetTraffic(s steering.Status) {
	sameFlows := p.flows.known == s.Counted && maps.EqualFunc(p.flows.pods, s.Flows, slices.Equal)
	if sameFlows && maps.Equal(p.preflight, s.Preflight) {
		return
	}
	p.flows.known, p.flows.pods, p.preflight = s.Counted, s.Flows, s.Preflight
	for _, a := range p.misplaced {
		if a.placement.counts || a.placement.tests {
			p.dirty[a.addr] = struct{}{}
		}
	}
}

// WantsFlows reports whether a move depends on the flows, and whether the next count must begin after this call.
func (m *misplacements) WantsFlows() (wanted, anew bool) {
	for _, a := range m.misplaced {
		wanted = wanted || a.placement.counts
	}
	anew, m.flows.outdated = m.flows.outdated, false
	return wanted, anew
}

// suffering returns what would suffer from a move now.
func (m *misplacements) suffering(a *address, now time.Time) (h hold) {
	pl := &a.placement
	if pl.survives {
		return h
	}
	if len(pl.served) == 0 && pl.pods.Affinity { // what serves the address is not in the API
		return hold{reason: v1beta1.StaysSessionAffinity}
	}
	if len(pl.served) == 0 {
		return hold{reason: v1beta1.StaysFlows}
	}
	for _, pod := range pl.served {
		switch {
		case now.Before(pod.newUntil):
			h.until = earliest(cmp.Or(h.until, pod.newUntil), pod.newUntil)
		case pl.pods.Affinity && !pod.Deleted: // kube-proxy gives the clients of a deleted pod another one
			return hold{reason: v1beta1.StaysSessionAffinity}
		case pl.pods.NotTCP:
			h.counts = true
			if !pl.counts || !m.flows.known || slices.Contains(m.flows.pods[a.addr], pod.Addr) {
				h.reason = v1beta1.StaysFlows
			}
		}
	}
	return h
}

// WantsPreflight returns the addresses whose move depends on the preflight test of their TCP connections; sorted.
func (m *misplacements) WantsPreflight() []netip.Addr {
	return m.addressesWith(func(h hold) bool { return h.tests })
}

// preflightReason returns why that test keeps an address here; empty if it has passed.
func (m *misplacements) preflightReason(addr netip.Addr) string {
	switch passed, isTested := m.preflight[addr]; {
	case !isTested:
		return notYet
	case !passed:
		return v1beta1.StaysPacketsRewritten
	}
	return ""
}
