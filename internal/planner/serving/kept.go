package serving

import (
	"maps"
	"net/netip"
	"slices"

	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/steering"
)

// Keeping says to which addresses this node may have connections that would have ended without steering.
type Keeping struct {
	Lingering network.AddressFilter // of those that it does not serve
	Draining  bool                  // all
}

// Kept returns the pods of an address if this node may keep connections to it, or nil.
func (s *Planner) Kept(addr netip.Addr, served bool, k Keeping) *steering.Pods {
	if k.Draining || !served && k.Lingering.MayHave(addr) {
		return new(s.podsOf(addr))
	}
	return nil
}

func (s *Planner) podsOf(addr netip.Addr) (pods steering.Pods) {
	for _, e := range s.cluster.ListedAt(addr) {
		pods.Listed = append(pods.Listed, e.Addr)
	}
	for _, key := range s.cluster.Holders[addr] {
		pods.OnNode = slices.AppendSeq(pods.OnNode, maps.Keys(s.cluster.Services[key].Pods))
	}
	slices.SortFunc(pods.OnNode, netip.Addr.Compare)
	return pods
}
