package serving

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"

	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/steering"
)

// search finds the nodes that are likely to know the connections to each address of one table (see [steering.Likely]).
type search struct {
	*Planner
	peers     map[string]steering.Peer // those that pass on packets of connections that they do not know
	lingering []network.Member         // those of them that have lingering connections
	routed    map[string][]string      // see selected, by the indices of the advertisements
}

// addLikely adds to a table which addresses this node serves, and which nodes it asks first for their connections.
func (s *Planner) addLikely(t *steering.Table) {
	f := search{Planner: s, peers: map[string]steering.Peer{}, routed: map[string][]string{}}
	for _, l := range t.Links {
		for _, p := range l.Peers {
			if p.Turn&steering.InTurn != 0 {
				f.peers[p.Node] = p
			}
		}
	}
	for name := range f.peers {
		if m := s.cluster.Members[name]; m.Health.Lingering != (network.AddressFilter{}) {
			f.lingering = append(f.lingering, m)
		}
	}
	t.Served, t.Likely = map[netip.Addr]bool{}, map[netip.Addr]steering.Likely{}
	for addr, name := range t.Addresses {
		set := t.Sets[name]
		servers := f.servers(addr, set)
		if _, serves := slices.BinarySearch(servers, t.Self); serves || name == steering.EntryNode && s.Owns(addr) {
			t.Served[addr] = true
		}
		if !steering.AsksLikely(len(servers), len(t.Nodes), set) {
			continue
		}
		likely := f.likely(addr, servers)
		if l := steering.LikelyOf(t.Self, slices.Values(likely)); l.First != "" && steering.AsksLikely(len(likely), len(t.Nodes), set) {
			t.Likely[addr] = l
		}
	}
}

// likely returns the peers that can be asked for the connections to an address, and that serve it or have lingering connections to it.
func (f search) likely(addr netip.Addr, servers []string) []string {
	out := slices.Clone(servers)
	for i := range f.lingering {
		if m := &f.lingering[i]; m.Health.Lingering.MayHave(addr) && !slices.Contains(servers, m.Node) {
			out = append(out, m.Node)
		}
	}
	return slices.DeleteFunc(out, func(node string) bool { return !f.peers[node].Has(addr) })
}

// servers returns the nodes that serve an address together, or else those to which routers may send its packets; sorted. Its owner is not among
// them, because it is the first to see each packet.
func (f search) servers(addr netip.Addr, set steering.Set) (out []string) {
	for _, n := range set.Nodes {
		out = append(out, n.Name)
	}
	if len(out) > 0 {
		return out
	}
	services := f.cluster.Holders[addr]
	selected := f.selected(f.cluster.RoutedBy(addr, services))
	if len(selected) == 0 || f.cluster.ReachOf(addr) != cluster.ReachSome {
		return selected
	}
	for _, key := range services {
		out = slices.AppendSeq(out, maps.Keys(f.cluster.Services[key].Of(addr).Nodes))
	}
	slices.Sort(out)
	return slices.DeleteFunc(slices.Compact(out), func(node string) bool {
		_, is := slices.BinarySearch(selected, node)
		return !is
	})
}

// selected returns the nodes that have a BGP peer, and that one of these BGPAdvertisements selects; sorted.
func (f search) selected(advertisements []int) []string {
	if len(advertisements) == 0 {
		return nil
	}
	key := fmt.Sprint(advertisements)
	out, known := f.routed[key]
	if known {
		return out
	}
	for name, n := range f.cluster.Nodes {
		selects := func(i int) bool { return f.cluster.Config.BGPAdvertisements[i].SelectsNode(n.Labels) }
		if !n.Excluded && f.cluster.HasPeer(name) && slices.ContainsFunc(advertisements, selects) {
			out = append(out, name)
		}
	}
	slices.Sort(out)
	f.routed[key] = out
	return out
}
