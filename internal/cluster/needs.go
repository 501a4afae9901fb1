package cluster

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"heraldlb.io/herald/internal/election"
	"heraldlb.io/herald/internal/steering"
)

// This file says what an address needs in the steering rules because its pods are on certain nodes. It counts as if all nodes could
// serve, which needs the most. So the result does not change with a cordon or a node's health, and is the same on all nodes.

// need is what one address needs.
type need struct {
	namespace string
	created   time.Time // of its first Service
	buckets   part
	fallback  fallback // with which it needs no buckets
	searches  part
}

// part is a number of buckets or searches. Addresses whose parts are equal share them.
type part struct {
	name uint64
	size int
}

// fallback is how an address is distributed that exceeds the share of its namespace.
type fallback int

const (
	asIgnoringPods fallback = iota + 1 // like followPods: false. All such addresses have the same buckets
	asEntryNode                        // like distribution EntryNode, because not all nodes can serve it
)

// needOf returns the need of an address, which is zero for most.
func needOf(s *State, addr netip.Addr) (n need) {
	switch allNodes := s.asks(addr, forAllNodes); {
	case s.ReachOf(addr) != ReachAll:
		n = needByEndpoints(s, addr, allNodes)
	case allNodes && !s.asks(addr, toIgnorePods):
		n = need{buckets: bucketsOf(clusterSet(s.PodsOf(addr)), selectionOf(s, addr)), fallback: asIgnoringPods}
	}
	if n != (need{}) {
		first := s.Holders[addr][0]
		n.namespace, n.created = first.Namespace, s.Services[first].CreationTimestamp
	}
	return n
}

// needByEndpoints is needOf for an address that only the nodes with endpoints serve.
func needByEndpoints(s *State, addr netip.Addr, allNodes bool) (n need) {
	if !allNodes && len(s.RoutedBy(addr, s.Holders[addr])) == 0 {
		return n
	}
	endpoints := map[string]int{} // by node
	for _, key := range s.Holders[addr] {
		for node, count := range s.Services[key].Of(addr).Nodes {
			endpoints[node] += count
		}
	}
	if len(endpoints) == 0 {
		return n
	}
	pods := s.PodsOf(addr)
	n.searches = searchesAmong(endpoints, pods.Protocols)
	if allNodes {
		n.buckets, n.fallback = bucketsOf(localSet(s, pods, endpoints), selectionOf(s, addr)), asEntryNode
	}
	return n
}

// selectionOf returns a text with all that can exclude a node with pods from serving an address, apart from the state of the node.
func selectionOf(s *State, addr netip.Addr) string {
	text := fmt.Sprint(s.PoolOf(addr), s.advertisements(addr), s.RoutedBy(addr, s.Holders[addr]))
	for _, key := range s.Holders[addr] {
		b := s.Services[key].Of(addr)
		text += fmt.Sprint(b.Nodes, b.Terminating)
	}
	return text
}

// clusterSet returns the largest set that package serving plans for policy Cluster, without the nodes that all addresses have.
func clusterSet(pods Pods) steering.Set {
	weights := map[string]int{}
	if pods.Affinity {
		for _, node := range slices.Concat(pods.Used, pods.Unready) {
			weights[node] = 0
		}
		return steering.Set{TCP: nodesWith(weights), ByClient: true}
	}
	for _, node := range pods.Used {
		if weights[node] == 0 || pods.SameNode {
			weights[node]++
		}
	}
	set := steering.Set{TCP: nodesWith(weights)}
	if pods.Protocols.UDP || pods.Protocols.DNS {
		set.UDP = set.TCP
	}
	return set
}

// localSet is clusterSet for policy Local.
func localSet(s *State, pods Pods, endpoints map[string]int) steering.Set {
	set := steering.Set{TCP: nodesWith(endpoints), ByClient: pods.Affinity}
	if has := pods.Protocols; has.UDP || has.DNS || has.SCTP || !s.FindsFlows {
		set.Nodes = set.TCP
	}
	return set
}

func nodesWith(weights map[string]int) (out []steering.Node) {
	for _, node := range slices.Sorted(maps.Keys(weights)) {
		out = append(out, steering.Node{Name: node, Weight: weights[node]})
	}
	return out
}

// bucketsOf returns the buckets of a set. Only addresses with the same selection are sure to share them.
func bucketsOf(set steering.Set, selection string) (p part) {
	counted := map[string]bool{}
	for _, g := range set.Groups() {
		if name := g.Name(); !counted[name] {
			counted[name] = true
			p.size += g.Size()
		}
	}
	p.name = election.HashName(set.Name() + selection)
	return p
}

// searchesAmong returns the searches among the nodes with endpoints.
func searchesAmong(endpoints map[string]int, has Protocols) part {
	p := part{name: election.HashName(fmt.Sprint(slices.Sorted(maps.Keys(endpoints)))), size: 1}
	if has.UDP {
		p.size++
	}
	return p
}
