package serving

import (
	"net/netip"
	"slices"

	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/steering"
)

// isAsked reports whether a holder of an address is asked for connections: it can serve them, and the path to it works. Otherwise
// their clients get a reset, as without steering. The container probes the paths of those that remain (see Paths).
func (f search) isAsked(node string, addr netip.Addr) bool {
	p, alive := f.peers[node]
	pathWorks := alive && !p.SteppedBack && !p.unknownRules && !p.untested
	return pathWorks && f.reachesPods(node, addr) && f.reachesClients(node, addr)
}

// reachesPods reports whether a node forwards the packets for an address to pods. The kernel does that for established connections
// without kube-proxy. But a node without rules also has to forward those that it does not know, so that a pod resets them.
func (f search) reachesPods(node string, addr netip.Addr) bool {
	p := f.peers[node]
	if p.Flushed || p.cutOff && f.needsCluster(node, addr) {
		return false
	}
	if p.rules != network.NoRules {
		return true
	}
	return !p.ServicePathDown && (f.cluster.ReachOf(addr) != cluster.ReachSome || slices.Contains(f.withEndpoints(addr), node))
}

// needsCluster reports whether the connections of a node that is cut off need the cluster's network. A search cannot tell them
// apart. If only some do, these wait while the fault may still pass.
func (f search) needsCluster(node string, addr netip.Addr) bool {
	toOwn, toOthers := f.cluster.Forwards(node, addr)
	all, some := toOthers && !toOwn, toOthers || f.repliesByCluster(node, addr)
	return all || some && f.peers[node].staysCutOff
}

// repliesByCluster reports whether the replies of a node to routed clients leave by the cluster's network. Nodes do not report
// their routes, so those of this one stand for them.
func (f search) repliesByCluster(node string, addr netip.Addr) bool {
	byRoutes := f.peers[node].NoReturnPath || f.cluster.Asked(addr).Routed
	return byRoutes && slices.ContainsFunc(f.cluster.Links, func(i network.Interface) bool {
		return slices.Contains(f.exits, i.Name) && f.cluster.Members[f.cluster.Self].GossipsOn(i)
	})
}

// reachesClients reports whether a node still has the network on which the clients of an address are.
func (f search) reachesClients(node string, addr netip.Addr) bool {
	p := f.peers[node]
	if !p.reports || !p.hasLostLink() {
		return true
	}
	e := f.cluster.ElectorateOf(addr)
	fact := e.Fact(node)
	onLink := len(e.Advertisements) > 0 && fact != nil && fact.Candidate.Reachable && !fact.Candidate.LinkSilent
	routed := len(f.cluster.RoutedBy(addr, f.cluster.Holders[addr])) > 0 && !p.Unheard
	return onLink || routed
}

// Paths returns the paths on which a Table asks holders for the addresses that this node serves. Requests arrive on the interfaces
// entries. Like Neighbors, it leaves out links that are known not to work.
//
// It also returns those to holders of all other addresses that have no speaker. Such a node may have lost its rules, or not know this
// one, and an address can arrive here at any time. All its connections would stall until the first probes had shown that.
func (s *Planner) Paths(t steering.Table, entries []string) (out []steering.Path) {
	for _, family := range []netip.Addr{netip.IPv4Unspecified(), netip.IPv6Unspecified()} {
		isOfFamily := func(a netip.Addr) bool { return a.Is4() == family.Is4() }
		var asked []string
		for _, one := range t.Searches {
			hasFamily := slices.ContainsFunc(one.Addresses, isOfFamily)
			serves := hasFamily && slices.ContainsFunc(one.Addresses, func(a netip.Addr) bool { return isOfFamily(a) && t.Served[a] })
			for _, node := range one.Ask {
				if serves || hasFamily && t.LacksSpeaker(node) {
					asked = append(asked, node)
				}
			}
		}
		slices.Sort(asked)
		for _, node := range slices.Compact(asked) {
			shared := slices.DeleteFunc(slices.Clone(t.Links), func(l steering.Link) bool {
				return !slices.ContainsFunc(l.Peers, func(p steering.Peer) bool { return p.Node == node && p.Has(family) })
			})
			for l := range s.probed(shared, entries) {
				out = append(out, steering.Path{Subnet: steering.Subnet{Interface: l.Interface, IPv4: family.Is4()}, Node: node})
			}
		}
	}
	return out
}
