package cluster

import (
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"heraldlb.io/herald/internal/election"
	"heraldlb.io/herald/internal/steering"
)

// This file says what an address needs in the steering rules. It counts as if all usable nodes served, which needs the most.
// So the result does not change with a cordon or a drain, and is the same on all nodes.

// need is what one address needs.
type need struct {
	namespace string
	created   time.Time // of its first Service
	usable    *usable
	own       buckets  // because its pods are on certain nodes
	fallback  fallback // with which it needs none of them
	common    part     // the buckets of all usable nodes, if these serve some of its traffic
	searches  part
}

// buckets has those for TCP without affinity, and those for other traffic.
type buckets [2]part

// part is a number of buckets or searches. Addresses whose parts are equal share them.
type part struct {
	name uint64
	size int
}

// fallback is how an address is distributed that exceeds the share of its namespace.
type fallback int

const (
	asIgnoringPods fallback = iota + 1 // like followPods: false. All such addresses with the same usable nodes have the same buckets
	asEntryNode                        // like distribution EntryNode, because not all nodes can serve it
)

// needOf returns the need of an address, which is zero for most.
func needOf(s *State, addr netip.Addr, cache usableCache) (n need) {
	allNodes, anywhere := s.asks(addr, forAllNodes), s.ReachOf(addr) == ReachAll
	if !allNodes && (anywhere || len(s.RoutedBy(addr, s.Holders[addr])) == 0) {
		return n
	}
	u := cache.of(s, addr)
	switch {
	case anywhere:
		n = needByPods(s, addr, u)
	case allNodes:
		n = needByEndpoints(s, addr, u)
	default:
		n.searches = searchesAmong(endpointsOn(s, addr, u), s.PodsOf(addr).Protocols)
	}
	first := s.Holders[addr][0]
	n.namespace, n.created, n.usable = first.Namespace, s.Services[first].CreationTimestamp, u
	return n
}

// needAfter is needOf after the use of some nodes has changed. A failover waits for it, so it is quick for the
// many addresses that have no pod there, and whose pods are too few to be on all usable nodes.
func needAfter(s *State, addr netip.Addr, n need, nodes []string, cache usableCache) need {
	b := s.Services[s.Holders[addr][0]].Of(addr)
	hasPod := func(node string) bool {
		return b.Nodes[node] > 0 || slices.Contains(b.Used, node) || slices.Contains(b.Unready, node)
	}
	if len(s.Holders[addr]) > 1 || slices.ContainsFunc(nodes, hasPod) || len(b.Used)+len(b.Unready)+len(nodes) >= len(n.usable.nodes) {
		return needOf(s, addr, cache)
	}
	if n.common != (part{}) {
		n.common = n.usable.buckets
	}
	return n
}

// needByPods is the need of an address with distribution AllNodes that all nodes can serve.
func needByPods(s *State, addr netip.Addr, u *usable) (n need) {
	pods := s.PodsOf(addr)
	if !s.asks(addr, toIgnorePods) {
		n.own, n.fallback = bucketsWithPods(pods, u), asIgnoringPods
	}
	if n.own == (buckets{}) || pods.Protocols.SCTP {
		n.common = u.buckets
	}
	return n
}

// bucketsWithPods returns the buckets that package serving plans for policy Cluster, unless all usable nodes serve alike.
func bucketsWithPods(pods Pods, u *usable) buckets {
	const avoidsCordons = 1
	var set steering.Set
	var variant uint64
	weights := map[string]int{}
	switch {
	case pods.Affinity:
		for _, node := range u.among(slices.Concat(pods.Used, pods.Unready)) {
			weights[node] = 0
		}
		set.ByClient = true
	case pods.SameNode:
		for _, node := range u.among(pods.Used) {
			weights[node]++
		}
	default:
		for _, node := range u.among(pods.Used) {
			weights[node] = 1
		}
		variant = avoidsCordons
	}
	if isWeighted := pods.SameNode && !pods.Affinity; !isWeighted && len(weights) == len(u.nodes) {
		return buckets{}
	}
	set.TCP = nodesWith(weights)
	if !pods.Affinity && (pods.Protocols.UDP || pods.Protocols.DNS) {
		set.UDP = set.TCP
	}
	return bucketsOf(set, variant+u.faultsAmong(weights))
}

// needByEndpoints is the need of an address with distribution AllNodes that has a Service with policy Local.
func needByEndpoints(s *State, addr netip.Addr, u *usable) need {
	pods, weights := s.PodsOf(addr), endpointsOn(s, addr, u)
	faults, anyServesAll := faultsOf(s, addr, weights)
	if !anyServesAll && s.ReachOf(addr) == ReachMixed { // nodes without endpoints serve it just as well
		if len(weights) == 0 {
			return need{common: u.buckets}
		}
		endpoints := weights
		weights = u.withoutWeights()
		maps.Copy(weights, endpoints)
	}
	if len(weights) == 0 {
		return need{}
	}
	set := steering.Set{Nodes: nodesWith(weights), ByClient: pods.Affinity}
	if !pods.Affinity && set.Nodes[0].Weight > 0 {
		set.TCP = set.Nodes
		if has := pods.Protocols; !has.UDP && !has.DNS && !has.SCTP && s.FindsFlows {
			set.Nodes = nil
		}
	}
	return need{own: bucketsOf(set, faults+u.faultsAmong(weights)), fallback: asEntryNode, searches: searchesAmong(weights, pods.Protocols)}
}

// endpointsOn returns the number of endpoints with policy Local on each usable node that has some.
func endpointsOn(s *State, addr netip.Addr, u *usable) map[string]int {
	endpoints := map[string]int{}
	for _, key := range s.Holders[addr] {
		for node, count := range s.Services[key].Of(addr).Nodes {
			if u.nodes[node] != unusable {
				endpoints[node] += count
			}
		}
	}
	return endpoints
}

// faultsOf returns a hash of the nodes whose endpoints make them serve an address only if no better node can; 0 if there are none.
// It also reports whether one of the nodes serves all its Services.
func faultsOf(s *State, addr netip.Addr, endpoints map[string]int) (hash uint64, anyServesAll bool) {
	for node := range endpoints {
		c := s.withEndpoints(election.Candidate{Node: node}, addr)
		if faults := c.Faults(); faults != 0 {
			hash += election.Mix(election.HashName(node) + uint64(faults))
		}
		anyServesAll = anyServesAll || !c.Partial
	}
	return hash, anyServesAll
}

func nodesWith(weights map[string]int) (out []steering.Node) {
	for _, node := range slices.Sorted(maps.Keys(weights)) {
		out = append(out, steering.Node{Name: node, Weight: weights[node]})
	}
	return out
}

// bucketsOf returns the buckets of a set in which all other traffic than TCP without affinity has the same nodes. Equal sets of
// different variants count separately, because a fault, a cordon or a drain can make them differ.
func bucketsOf(set steering.Set, variant uint64) (b buckets) {
	for _, g := range set.Groups() {
		switch {
		case len(g.Nodes) == 0:
		case g.Even:
			b[0] = partOf(g, variant)
		default:
			b[1] = partOf(g, variant)
		}
	}
	return b
}

func partOf(g steering.Group, variant uint64) part {
	if len(g.Nodes) == 0 {
		return part{}
	}
	return part{name: election.HashName(g.Name()) + variant, size: g.Size()}
}

// searchesAmong returns the searches among the nodes with endpoints.
func searchesAmong(endpoints map[string]int, has Protocols) part {
	if len(endpoints) == 0 {
		return part{}
	}
	p := part{name: election.HashName(strings.Join(slices.Sorted(maps.Keys(endpoints)), " ")), size: 1}
	if has.UDP {
		p.size++
	}
	return p
}
