package reports

import (
	"net/netip"
	"slices"

	"heraldlb.io/herald/api/v1beta1"
)

// Host is what a speaker has last reported about the setup of its node. That outlasts the speaker, so it counts in
// each State.
type Host struct {
	// Proxy is empty if the speaker does not know it, or is of an earlier version.
	Proxy v1beta1.ServiceProxy
	// Translated has the node's ExternalIPs that the speaker knows, and whether each is on no interface.
	Translated map[netip.Addr]bool
}

// HostOf returns what a Speaker says about the setup of its node.
func HostOf(s *v1beta1.Speaker) Host {
	h := Host{Proxy: s.Status.ServiceProxy}
	if s.Status.IPVS && !h.Proxy.UsesIPVS() {
		h.Proxy = v1beta1.ProxyIPVS
	}
	for _, e := range s.Status.ExternalIPs {
		if addr, err := netip.ParseAddr(e.Address); err == nil {
			if h.Translated == nil {
				h.Translated = map[netip.Addr]bool{}
			}
			h.Translated[addr] = !e.OnInterface
		}
	}
	return h
}

// Hosts returns the Host of each node that has a Speaker.
func (all Speakers) Hosts() map[string]Host {
	out := map[string]Host{}
	for _, s := range all.objects {
		out[s.Name] = HostOf(s)
	}
	return out
}

// Reported reports whether any speaker has written its status.
func (all Speakers) Reported() bool {
	return slices.ContainsFunc(all.objects, func(s *v1beta1.Speaker) bool {
		return len(s.Status.Interfaces)+len(s.Status.Conditions)+len(s.Status.Sessions) > 0
	})
}
