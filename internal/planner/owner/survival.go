package owner

import (
	"cmp"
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
// The test must have begun after the last change of pods, unless no traffic could begin before that change. When a pod replaces the
// only one, its clients are waiting, and those that connect before the move would depend on the old owner. So the owner tests as
// soon as the old pod has stopped serving, and not at all if it is gone.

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
	if slices.ContainsFunc(before, hasChanged) && !allHaveStopped(before) {
		pl.revision++
	}
	return slices.ContainsFunc(before, func(old servedPod) bool {
		pod, stays := find(pl.served, old.Addr)
		return !old.Deleted && (!stays || pod.Deleted)
	})
}

// oldPods returns the pods that have served for so long that clients can depend on the owner, and when the next one will have.
func (pl *placement) oldPods(now time.Time) (old []servedPod, next time.Time) {
	for _, pod := range pl.served {
		if now.Before(pod.newUntil) {
			next = earliest(cmp.Or(next, pod.newUntil), pod.newUntil)
		} else {
			old = append(old, pod)
		}
	}
	return old, next
}

// awaitsSuccessor reports whether all pods that have served have stopped, and the address will follow the next one.
func (pl *placement) awaitsSuccessor() bool {
	return pl.follows && !pl.pods.PolicyLocal && len(pl.served) > 0 && allHaveStopped(pl.served)
}

// allHaveStopped reports whether pods only finish their work. kube-proxy gives them no new clients.
func allHaveStopped(pods []servedPod) bool {
	return !slices.ContainsFunc(pods, func(pod servedPod) bool { return !pod.Deleted || pod.Serves })
}

func find(sorted []servedPod, addr netip.Addr) (servedPod, bool) {
	at, found := slices.BinarySearchFunc(sorted, addr, func(p servedPod, addr netip.Addr) int { return p.Addr.Compare(addr) })
	if !found {
		return servedPod{}, false
	}
	return sorted[at], true
}

// WantsPreflight returns the addresses whose move depends on a test of their traffic.
func (m *misplacements) WantsPreflight() steering.Leaving {
	leaving := steering.Leaving{}
	for addr, a := range m.misplaced {
		if a.placement.tests {
			leaving[addr] = a.placement.revision
		}
	}
	return leaving
}

// SetPreflight sets what these tests have shown.
func (p *Planner) SetPreflight(findings steering.Preflight) {
	for addr, a := range p.misplaced {
		before, wasTested := p.preflight[addr]
		found, isTested := findings[addr]
		if a.placement.tests && (wasTested != isTested || !before.Equal(found)) {
			p.dirty[addr] = struct{}{}
		}
	}
	p.preflight = findings
}

// suffering returns what would suffer from a move now.
func (m *misplacements) suffering(a *address, now time.Time) hold {
	pl := &a.placement
	old, next := pl.oldPods(now)
	isUnlisted := len(pl.served) == 0                                // what serves the address is not in the API
	keepsClients := func(pod servedPod) bool { return !pod.Deleted } // kube-proxy gives the clients of a deleted pod another one
	switch {
	case len(old) == 0 && !isUnlisted:
		return hold{until: next}
	case pl.survives:
	case pl.pods.Affinity && (isUnlisted || slices.ContainsFunc(old, keepsClients)):
		return hold{reason: v1beta1.StaysSessionAffinity}
	case isUnlisted:
		return hold{reason: v1beta1.StaysFlows}
	}
	found, isTested := m.preflight[a.addr]
	hasFlows := func(pod servedPod) bool { return slices.Contains(found.Flows, pod.Addr) }
	h := hold{reason: found.Stays, until: next, tests: true}
	switch {
	case !isTested || found.Revision != pl.revision:
		h.reason = notYet
	case !pl.survives && slices.ContainsFunc(old, hasFlows):
		h.reason = v1beta1.StaysFlows
	}
	return h
}
