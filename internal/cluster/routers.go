package cluster

import (
	"net/netip"
	"slices"

	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/election"
)

// Router returns the eligibility of a node to announce an address by BGP, and as which prefixes it could, each with the indices of its
// BGPAdvertisements.
func (s *State) Router(addr netip.Addr, name string) (c election.Candidate, as map[netip.Prefix][]int) {
	c = s.candidate(name, addr, s.Members[name].Health.Outdated && s.Asked(addr).AllNodes)
	n, known := s.Nodes[name]
	if len(s.Members) == 0 { // before this node joins the ring, it only knows the Nodes
		c.Alive = !c.NotReady
	}
	c.Alive = known && (c.Alive || name == s.Self)
	c.Reachable, c.Away = s.HasPeer(name) && (name == s.Self || !s.Members[name].Health.Unheard), false
	holders, pool := s.Holders[addr], s.PoolOf(addr)
	served, _ := s.Divide(name, addr, holders)
	as = map[netip.Prefix][]int{}
	for _, i := range s.RoutedBy(addr, served) {
		if a := s.Config.BGPAdvertisements[i]; a.SelectsNode(n.Labels) {
			prefix := s.Config.PrefixOf(a, pool, addr)
			as[prefix] = append(as[prefix], i)
		}
	}
	c.Endpoint = len(as) > 0
	c.Selected = c.Endpoint || slices.ContainsFunc(s.RoutedBy(addr, holders), func(i int) bool { return s.Config.BGPAdvertisements[i].SelectsNode(n.Labels) })
	_, c.Partial = s.Serves(name, addr)
	c.Terminating = s.endsOn(name, addr)
	return c, as
}

// RoutedBy returns the indices of the BGPAdvertisements that announce an address for at least one of these Services, from any node.
func (s *State) RoutedBy(addr netip.Addr, services []types.NamespacedName) (out []int) {
	if len(services) == 0 {
		return nil
	}
	pool := s.PoolOf(addr)
	for i, a := range s.Config.BGPAdvertisements {
		if s.selects(a.Selection, pool, services) {
			out = append(out, i)
		}
	}
	return out
}

// HasPeer reports whether a node has a BGP peer. If its speaker is away, only a peer with graceful restart counts, because it keeps the routes.
func (s *State) HasPeer(name string) bool {
	away := s.Members[name].Away
	return s.HasPeerWith(name, func(peer config.BGPPeer) bool { return !away || peer.GracefulRestart != nil })
}

// MayHaveLostRoutes reports whether a node's speaker is away, and no router is sure to keep its routes. Many routers drop them
// despite graceful restart when BFD fails. HasPeer ignores that, so that a restart changes no set of serving nodes.
func (s *State) MayHaveLostRoutes(name string) bool {
	keepsRoutes := func(peer config.BGPPeer) bool { return peer.GracefulRestart != nil && peer.BFD == nil }
	return s.Members[name].Away && !s.HasPeerWith(name, keepsRoutes)
}

// HasPeerWith reports whether a node has an enabled BGP peer with a property.
func (s *State) HasPeerWith(name string, property func(config.BGPPeer) bool) bool {
	labels := s.Nodes[name].Labels
	return slices.ContainsFunc(s.Config.BGPPeers, func(peer config.BGPPeer) bool {
		return !peer.Disabled && peer.SelectsNode(labels) && property(peer)
	})
}

// Server returns the eligibility of a node to serve an address, by ARP and NDP or else by BGP.
func (s *State) Server(addr netip.Addr, name string) (c election.Candidate) {
	if f := s.ElectorateOf(addr).Fact(name); f != nil {
		c = s.withEndpoints(f.Candidate, addr)
	}
	if c.Unfit() != election.Fit {
		c, _ = s.Router(addr, name)
	}
	return c
}
