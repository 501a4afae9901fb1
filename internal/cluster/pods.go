package cluster

import (
	"net/netip"
	"slices"
)

// Pods describes the pods of all Services that share an address.
type Pods struct {
	Used, Unready []string // see Backends; not sorted
	Identity      uint64

	SameNode, Affinity bool // of any Service
	UDP                bool // a Service has such a port
	// Bound means that clients would lose their pod in a move. Each kube-proxy remembers session affinity for itself.
	Bound bool
}

// PodsOf returns the pods behind an address.
func (s *State) PodsOf(addr netip.Addr) (p Pods) {
	for _, key := range s.Holders[addr] {
		svc := s.Services[key]
		b := svc.Of(addr)
		p.Used = append(p.Used, b.Used...)
		p.Unready = append(p.Unready, b.Unready...)
		p.Identity += b.Identity
		p.SameNode = p.SameNode || svc.SameNode
		p.Affinity = p.Affinity || svc.Affinity
		p.UDP = p.UDP || len(svc.udp) > 0
		onePod := len(b.Used)+len(b.Nodes) == 1
		p.Bound = p.Bound || svc.Affinity && !onePod
	}
	return p
}

// BetterOwners returns the nodes that an address follows: those with pods of most of its Services; sorted.
//
// With PreferSameNode there are none, because such an owner would send all connections to its own pods. Nor are there any if they
// are too few to keep the addresses of one Service apart.
func (s *State) BetterOwners(addr netip.Addr) (nodes []string) {
	services, most := map[string]int{}, 0 // by node
	for _, key := range s.Holders[addr] {
		if s.Services[key].SameNode {
			return nil
		}
		for _, node := range slices.Compact(slices.Clone(s.Services[key].Of(addr).Used)) {
			services[node]++
			most = max(most, services[node])
		}
	}
	for node, n := range services {
		if n == most {
			nodes = append(nodes, node)
		}
	}
	if _, siblings := s.Siblings(addr); len(nodes) < siblings || !s.FollowsPods(addr) {
		return nil
	}
	slices.Sort(nodes)
	return nodes
}

// IsEndpoint reports whether kube-proxy can forward packets for an address to a pod.
func (s *State) IsEndpoint(pod, of netip.Addr) bool {
	for _, key := range s.Holders[of] {
		if slices.Contains(s.Services[key].Serving, pod) {
			return true
		}
	}
	return false
}
