package serving

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"

	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/election"
	"heraldlb.io/herald/internal/steering"
)

// SetOf returns the nodes that serve an address together: of those that could own it or announce it by BGP, the ones that serve it best.
// The set is empty if this node serves the connections that reach it.
func (s *Planner) SetOf(addr netip.Addr, settled map[string]bool) steering.Set {
	return s.setOf(addr, s.cluster.PodsOf(addr), s.servers(addr, settled), s.cluster.Granted(addr))
}

// servers are the nodes that may be in the set of an address, sorted.
type servers struct {
	all        []steering.Node
	uncordoned []steering.Node // see withoutCordon
	instead    []steering.Node // those that serve while this node is cordoned, if only routers distribute the connections
}

// mayBeDistributed reports whether any node may use distribution AllNodes for an address. One with another limit of memory, or with an
// earlier version, can do so although the address exceeds a share here.
func (s *Planner) mayBeDistributed(addr netip.Addr) bool { return s.cluster.Asked(addr).AllNodes }

func (s *Planner) servers(addr netip.Addr, settled map[string]bool) (out servers) {
	may := func(node string) bool { return settled[node] }
	if self := s.cluster.Self; !s.mayBeDistributed(addr) {
		may = func(node string) bool {
			c, _ := s.cluster.Router(addr, node)
			return settled[node] && c.Unfit() == election.Fit
		}
		if !s.isAvoided(self) || !s.cluster.HasPeer(self) || !may(self) {
			return out
		}
	}
	for _, c := range s.best(addr, may) {
		node := steering.Node{Name: c.Node}
		for _, key := range s.cluster.Holders[addr] {
			node.Weight += s.cluster.Services[key].Of(addr).Nodes[c.Node] // 0 if any node can serve the address
		}
		out.all = append(out.all, node)
	}
	out.uncordoned = s.withoutCordon(out.all, out.all)
	others, _ := prefer(out.all, func(node string) bool { return node != s.cluster.Self })
	others, _ = prefer(others, func(node string) bool { return !s.isAvoided(node) })
	out.instead = weighted(others, func(string) int { return 1 })
	return out
}

func (s *Planner) setOf(addr netip.Addr, pods cluster.Pods, servers servers, with cluster.Settings) steering.Set {
	if !with.AllNodes {
		return s.awayFromCordon(addr, pods, servers, with)
	}
	set := steering.Set{Nodes: servers.all, ByClient: pods.Affinity}
	if safest := s.safest(addr, pods, servers, with); !slices.Equal(safest, servers.all) {
		set.TCP = safest
	}
	return s.alsoForUDP(set, pods.Protocols)
}

// forRules returns a set with only what the traffic of its address needs. TCP needs few buckets, and other protocols many.
func (s *Planner) forRules(set steering.Set, pods cluster.Pods) steering.Set {
	isByEndpoints := set.TCP == nil && len(set.Nodes) > 0 && set.Nodes[0].Weight > 0
	if isByEndpoints && !set.ByClient && s.cluster.FindsFlows { // some earlier rules are not asked for their connections
		set.TCP = set.Nodes
	}
	has := pods.Protocols
	needsNodes := set.TCP == nil || has.SCTP || (has.UDP || has.DNS) && set.UDP == nil
	if !needsNodes {
		set.Nodes = nil
	}
	return set
}

// alsoForUDP makes the nodes for TCP serve UDP too, if searches find the flows that have begun elsewhere.
func (s *Planner) alsoForUDP(set steering.Set, has cluster.Protocols) steering.Set {
	if s.cluster.FindsFlows && (has.UDP || has.DNS) {
		set.UDP = set.TCP
	}
	return set
}

// awayFromCordon returns the set with which this node passes on new connections and flows from routers while it is cordoned. Routers
// still use it for addresses with other traffic, and if they have no other route. Like routers, it ignores where the pods are, so
// that all addresses have the same set.
func (s *Planner) awayFromCordon(addr netip.Addr, pods cluster.Pods, servers servers, with cluster.Settings) steering.Set {
	self := s.cluster.Self
	isSelf := func(n steering.Node) bool { return n.Name == self }
	if pods.Affinity || !slices.ContainsFunc(servers.all, isSelf) || slices.ContainsFunc(s.safest(addr, pods, servers, with), isSelf) {
		return steering.Set{}
	}
	set := steering.Set{Nodes: []steering.Node{{Name: self, Weight: 1}}, TCP: servers.instead}
	return s.alsoForUDP(set, pods.Protocols)
}

// safest returns the servers whose connections are least likely to end before their pod: the nodes with pods, and of
// these the ones without a cordon.
func (s *Planner) safest(addr netip.Addr, pods cluster.Pods, servers servers, with cluster.Settings) []steering.Node {
	switch {
	case s.cluster.ReachOf(addr) != cluster.ReachAll:
		return servers.all
	case pods.Affinity:
		return s.forAffinity(pods, servers.all, with)
	case !with.FollowsPods:
		return servers.uncordoned
	}
	endpoints := map[string]int{}
	for _, node := range pods.Used {
		endpoints[node]++
	}
	nodes, havePods := prefer(servers.all, func(node string) bool { return endpoints[node] > 0 })
	if havePods && pods.SameNode { // each node serves only its own pods, so a cordon adds no risk
		return weighted(nodes, func(node string) int { return endpoints[node] })
	}
	return s.withoutCordon(nodes, servers.all)
}

// withoutCordon returns those of some servers that are not cordoned, or all of them if each one is.
func (s *Planner) withoutCordon(some, all []steering.Node) []steering.Node {
	nodes, _ := prefer(some, func(node string) bool { return !s.isAvoided(node) })
	if len(nodes) == len(all) {
		return all
	}
	return weighted(nodes, func(string) int { return 1 }) // so that they have fewer buckets
}

// forAffinity is safest for clients with session affinity. Each change of the result gives some of them another pod, so neither
// cordons nor the readiness or number of a node's pods count. Earlier rules use all nodes, and all entry nodes must agree.
func (s *Planner) forAffinity(pods cluster.Pods, all []steering.Node, with cluster.Settings) []steering.Node {
	if !with.FollowsPods || !s.cluster.FindsFlows {
		return all
	}
	nodes, _ := prefer(all, func(node string) bool { return slices.Contains(pods.Used, node) || slices.Contains(pods.Unready, node) })
	return nodes
}

// prefer returns the nodes that have a property, or all if none has it.
func prefer(all []steering.Node, has func(node string) bool) (nodes []steering.Node, found bool) {
	for _, n := range all {
		if has(n.Name) {
			nodes = append(nodes, n)
		}
	}
	if len(nodes) == 0 {
		return all, false
	}
	return nodes, true
}

func weighted(nodes []steering.Node, weight func(node string) int) (out []steering.Node) {
	for _, n := range nodes {
		out = append(out, steering.Node{Name: n.Name, Weight: weight(n.Name)})
	}
	return out
}

// best returns the members that serve an address best, of those that may.
func (s *Planner) best(addr netip.Addr, may func(node string) bool) (out []election.Candidate) {
	best := 0
	names := maps.Keys(s.cluster.Members)
	if s.cluster.ReachOf(addr) == cluster.ReachSome {
		names = slices.Values(s.withEndpoints(addr))
	}
	for name := range names {
		if _, isMember := s.cluster.Members[name]; !isMember || !may(name) {
			continue
		}
		c := s.cluster.Server(addr, name)
		if !s.kernels[name].restart.IsZero() { // its new speaker has no BGP session at first
			c.Reachable = c.Reachable || s.cluster.HasPeer(name)
		}
		if c.Unfit() != election.Fit {
			continue
		}
		switch standing := c.Faults(); {
		case len(out) == 0 || standing < best:
			out, best = append(out[:0], c), standing
		case standing == best:
			out = append(out, c)
		}
	}
	slices.SortFunc(out, func(x, y election.Candidate) int { return cmp.Compare(x.Node, y.Node) })
	return out
}
