package serving

import (
	"maps"
	"net/netip"
	"slices"

	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/steering"
)

// Kept returns the addresses of a Table whose connections on this node would have ended without steering, with their pods. These
// are the lingering ones, and all on a node that is drained.
func (s *Planner) Kept(t steering.Table, lingering network.AddressFilter, draining bool) map[netip.Addr]steering.Pods {
	if !draining && lingering == (network.AddressFilter{}) {
		return nil
	}
	kept := map[netip.Addr]steering.Pods{}
	for addr := range t.Addresses {
		if draining || t.Lingers(addr) && lingering.MayHave(addr) {
			kept[addr] = s.podsOf(addr)
		}
	}
	return kept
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
