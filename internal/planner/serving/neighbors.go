package serving

import (
	"iter"
	"net/netip"
	"slices"

	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/steering"
)

// Neighbors returns the nodes to which this one sends probes. links are those of Update, and requests arrive on the interfaces
// entries.
func (s *Planner) Neighbors(links []steering.Link, entries []string) (out []steering.Neighbors) {
	for l, i := range s.probed(links, entries) {
		for _, own := range []netip.Addr{i.IPv4, i.IPv6} {
			if n := s.echoing(l, own); len(n.Nodes) > 0 {
				out = append(out, n)
			}
		}
	}
	return out
}

// probed yields the links that searches use, with this node's interfaces: those on which requests arrive, or else the first one.
// A link that is down or silent is not probed, because the cause is known.
func (s *Planner) probed(links []steering.Link, entries []string) iter.Seq2[steering.Link, network.Interface] {
	links = slices.DeleteFunc(slices.Clone(links), func(l steering.Link) bool { return len(l.Peers) == 0 })
	used := slices.DeleteFunc(slices.Clone(links), func(l steering.Link) bool { return !slices.Contains(entries, l.Interface) })
	if len(used) == 0 {
		used = links[:min(len(links), 1)]
	}
	usable := s.cluster.Members[s.cluster.Self].Health.Interfaces
	return func(yield func(steering.Link, network.Interface) bool) {
		for _, l := range used {
			at := slices.IndexFunc(usable, func(i network.Interface) bool { return i.Name == l.Interface })
			if at >= 0 && !usable[at].Link.Failed() && !yield(l, usable[at]) {
				return
			}
		}
	}
}

// echoing returns some nodes on a link that send probes back, for the IP version of this node's address there. Those that steer
// come first, because their way is known to work. Each node begins with the next one by name, so that none gets all probes.
func (s *Planner) echoing(l steering.Link, own netip.Addr) steering.Neighbors {
	next := max(slices.IndexFunc(l.Peers, func(p steering.Peer) bool { return p.Node > s.cluster.Self }), 0)
	var steer, others []string
	for _, p := range slices.Concat(l.Peers[next:], l.Peers[:next]) {
		known := s.peers[p.Node]
		isCutOff := slices.ContainsFunc(known.Interfaces, func(i network.Interface) bool { return i.MAC == p.MAC && i.Link.Failed() })
		switch {
		case !known.echoes || !p.Has(own) || isCutOff:
		case known.SteppedBack:
			others = append(others, p.Node)
		default:
			steer = append(steer, p.Node)
		}
	}
	all := append(steer, others...)
	n := steering.Neighbors{Subnet: steering.Subnet{Interface: l.Interface, IPv4: own.Is4()}}
	n.Nodes = all[:min(len(all), steering.MaxNeighbors)]
	n.SteppedBack = max(len(n.Nodes)-len(steer), 0)
	return n
}
