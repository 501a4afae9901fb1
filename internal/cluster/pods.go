package cluster

import (
	"net/netip"
	"slices"
)

// Pods describes the pods of all Services that share an address.
type Pods struct {
	Used, Unready, Replaced []string // see Backends; not sorted
	Identity                uint64

	SameNode, Affinity bool // of any Service
	PolicyLocal        bool // a Service has externalTrafficPolicy Local
	Protocols          Protocols
}

// PodsOf returns the pods behind an address.
func (s *State) PodsOf(addr netip.Addr) (p Pods) {
	for _, key := range s.Holders[addr] {
		svc := s.Services[key]
		b := svc.Of(addr)
		p.Used = append(p.Used, b.Used...)
		p.Unready = append(p.Unready, b.Unready...)
		p.Replaced = append(p.Replaced, b.Replaced...)
		p.Identity += b.Identity
		p.SameNode = p.SameNode || svc.SameNode
		p.Affinity = p.Affinity || svc.Affinity
		p.PolicyLocal = p.PolicyLocal || svc.local
		p.Protocols = p.Protocols.or(svc.Protocols)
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
		for _, node := range s.Services[key].Of(addr).followed() {
			services[node]++
			most = max(most, services[node])
		}
	}
	for node, n := range services {
		if n == most {
			nodes = append(nodes, node)
		}
	}
	if _, siblings := s.Siblings(addr); len(nodes) < siblings || !s.Granted(addr).FollowsPods {
		return nil
	}
	slices.Sort(nodes)
	return nodes
}

// followed returns the nodes with pods, each once. Those whose pods are being replaced count only if there are no others.
func (b Backends) followed() []string {
	if len(b.Replaced) == len(b.Used) {
		return slices.Compact(slices.Clone(b.Used))
	}
	return slices.Compact(without(b.Used, b.Replaced))
}

// ListedAt returns the endpoints of all Services that share an address, sorted by address.
func (s *State) ListedAt(addr netip.Addr) (out []Listed) {
	for _, key := range s.Holders[addr] {
		for _, e := range s.Services[key].Listed {
			if e.Addr.Is4() == addr.Is4() {
				out = append(out, e)
			}
		}
	}
	slices.SortFunc(out, byAddr)
	return out
}

// Forwards reports whether the connections that a node serves at an address can lead to its own pods, and to those of others.
func (s *State) Forwards(node string, addr netip.Addr) (toOwn, toOthers bool) {
	isOwn := func(e Listed) bool { return e.Node == node }
	isOther := func(e Listed) bool { return e.Node != node }
	for _, key := range s.Holders[addr] {
		svc := s.Services[key]
		hasPods := slices.ContainsFunc(svc.Listed, isOwn)
		onlyOwn := svc.local || hasPods && !slices.ContainsFunc(svc.Listed, isOther)
		toOwn, toOthers = toOwn || hasPods, toOthers || !onlyOwn
	}
	return toOwn, toOthers
}
