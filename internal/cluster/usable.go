package cluster

import (
	"fmt"
	"iter"
	"maps"
	"net/netip"
	"slices"

	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/election"
	"heraldlb.io/herald/internal/steering"
)

// usable has the nodes that serve some addresses if they are healthy and have an endpoint: an advertisement selects them, and they
// have an interface or a BGP peer for it.
type usable struct {
	electorate *Electorate
	routedBy   []int
	nodes      map[string]use // without the unusable ones
	buckets    part           // with which all of them serve
}

// use says whether a node is usable, and which of its faults concern only some networks or families.
type use uint64

const (
	isUsable use = 1 << iota
	linkSilent
	unheard // no router has its routes
	impaired

	unusable use = 0
)

// with adds a fault, if the node has it.
func (u use) with(fault use, has bool) use {
	if has {
		return u | fault
	}
	return u
}

// usableCache has the usable nodes of the addresses that share their advertisements, family and subnets.
type usableCache map[usableKey]*usable

type usableKey struct {
	electorate *Electorate
	routedBy   string
}

// of returns the usable nodes of an address.
func (c usableCache) of(s *State, addr netip.Addr) *usable {
	electorate, routedBy := s.ElectorateOf(addr), s.RoutedBy(addr, s.Holders[addr])
	key := usableKey{electorate, fmt.Sprint(routedBy)}
	if u, known := c[key]; known {
		return u
	}
	u := &usable{electorate: electorate, routedBy: routedBy, nodes: map[string]use{}}
	u.update(s, maps.Keys(s.Nodes))
	c[key] = u
	return u
}

// update evaluates some nodes again. It returns those whose use has changed for any address.
func (c usableCache) update(s *State, changed map[string]struct{}) (differ []string) {
	for _, u := range c {
		differ = append(differ, u.update(s, maps.Keys(changed))...)
	}
	slices.Sort(differ)
	return slices.Compact(differ)
}

func (u *usable) update(s *State, changed iter.Seq[string]) (differ []string) {
	for name := range changed {
		now := u.useOf(s, name)
		if now == u.nodes[name] {
			continue
		}
		differ = append(differ, name)
		if u.nodes[name] = now; now == unusable {
			delete(u.nodes, name)
		}
	}
	if len(differ) > 0 {
		u.buckets = partOf(steering.Group{Nodes: nodesWith(u.withoutWeights())}, 0)
	}
	return differ
}

// useOf evaluates a node. One that reports no interfaces may have any, so that a death or a restart of its speaker does not take
// it away.
func (u *usable) useOf(s *State, name string) use {
	n, known := s.Nodes[name]
	member, alive := s.Members[name]
	if !known || n.Excluded || n.Speakerless && !alive {
		return unusable
	}
	c := u.electorate.Fact(name).Candidate
	out := isUsable.with(impaired, member.Health.Impaired.Has(u.electorate.addr))
	if c.Selected && (c.Reachable || len(member.Health.Interfaces) == 0) {
		return out.with(linkSilent, c.LinkSilent)
	}
	selects := func(i int) bool { return s.Config.BGPAdvertisements[i].SelectsNode(n.Labels) }
	if slices.ContainsFunc(u.routedBy, selects) && s.HasPeerWith(name, func(config.BGPPeer) bool { return true }) {
		return out.with(unheard, member.Health.Unheard || !s.HasPeer(name))
	}
	return unusable
}

// faultsAmong returns a hash of the faults of some usable nodes; 0 if they have none.
func (u *usable) faultsAmong(nodes map[string]int) (hash uint64) {
	for name := range nodes {
		if use := u.nodes[name]; use != isUsable {
			hash += election.Mix(election.HashName(name) ^ uint64(use))
		}
	}
	return hash
}

// withoutWeights returns the weight 0 for each node.
func (u *usable) withoutWeights() map[string]int {
	weights := make(map[string]int, len(u.nodes))
	for name := range u.nodes {
		weights[name] = 0
	}
	return weights
}

// among returns those of some nodes that are usable.
func (u *usable) among(nodes []string) []string {
	return slices.DeleteFunc(slices.Clone(nodes), func(name string) bool { return u.nodes[name] == unusable })
}
