package simulation

import (
	"net/netip"
	"slices"
	"time"

	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/reach"
)

// connectTimeout is how long reach.Connect waits for an answer.
const connectTimeout = 1200 * time.Millisecond

// checker is the reach.Network of a speaker. It sends no frames.
type checker struct{ *process }

func (c checker) Connect(_ string, targets []reach.Target) (results []reach.Result, _ error) {
	c.awaitResume()
	defer c.awaitResume()
	var takes time.Duration
	c.w.locked(func() {
		for _, t := range targets {
			result := reach.Result{Answered: t.Flows}
			if n, s := c.w.nodeWith(t.Via), c.w.serviceAt(t.Addr); !c.lan.reaches(n.lan) || !s.isForwardedBy(n) {
				result, takes = reach.Result{Silent: t.Flows}, connectTimeout
			}
			results = append(results, result)
		}
	})
	time.Sleep(takes)
	return results, nil
}

func (c checker) Ask(_ string, addr netip.Addr) (mac network.MAC, _ error) {
	c.w.locked(func() {
		if owner := c.w.serviceAt(addr).owner; owner != nil {
			mac = owner.lan.mac
		}
	})
	return mac, nil
}

func (w *world) serviceAt(addr netip.Addr) *service {
	return w.services[slices.IndexFunc(w.services, func(s *service) bool { return s.addr == addr })]
}
