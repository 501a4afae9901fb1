package planner

import (
	"maps"
	"net/netip"
	"slices"
	"strings"

	"heraldlb.io/herald/internal/steering"
)

// Load is the size of the steering rules on each node, as far as it depends on where pods are.
type Load struct {
	Buckets  int // see steering.BucketsOf
	Searches int // an estimate of those that are not among all nodes
	// Namespace is the one whose Services have the most buckets; empty if there are none.
	Namespace string
}

// LoadOf predicts the Load. Unlike Survey, it does not compare each address with each node.
func LoadOf(s Scene) (load Load) {
	p, steers := s.speaker(""), map[string]bool{}
	for name, m := range p.Members {
		steers[name] = m.Health.Steers
	}
	var all []steering.Set
	byNamespace, searches := map[string][]steering.Set{}, map[string]int{} // the latter by the nodes with pods
	for addr, holders := range p.Holders {
		pods := p.PodsOf(addr)
		if set := p.serving.ForRules(p.serving.SetOf(addr, steers), pods); !set.IsEmpty() {
			all = append(all, set)
			byNamespace[holders[0].Namespace] = append(byNamespace[holders[0].Namespace], set)
		}
		nodes := strings.Join(slices.Sorted(maps.Keys(p.Services[holders[0]].Of(addr).Nodes)), " ")
		searches[nodes] = max(searches[nodes], p.searchesFor(addr))
	}
	for _, n := range searches {
		load.Searches += n
	}
	most := 0
	for namespace, sets := range byNamespace {
		if n := steering.BucketsOf(sets); n > most || n == most && namespace < load.Namespace {
			most, load.Namespace = n, namespace
		}
	}
	load.Buckets = steering.BucketsOf(all)
	return load
}

// searchesFor returns how many searches among the nodes with its pods an address needs.
func (p speaker) searchesFor(addr netip.Addr) int {
	switch pods := p.PodsOf(addr); {
	case !pods.PolicyLocal || !p.AllNodes(addr) && len(p.RoutedBy(addr, p.Holders[addr])) == 0:
		return 0
	case pods.Protocols.UDP:
		return 2
	}
	return 1
}
