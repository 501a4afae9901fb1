package reports

import (
	"maps"
	"net/netip"
	"slices"

	"heraldlb.io/herald/api/v1beta1"
)

const (
	// maxSubnets is how many subnets count for a node: one of each family on each of the interfaces that it can report.
	maxSubnets = 512
	// maxSmallSubnets is how many of them can have fewer than smallBits for hosts. The ends of the others are at most 2 of 16
	// addresses of a pool, however many a node reports.
	maxSmallSubnets, smallBits = 8, 4
)

// KnownSubnets are the subnets in which nodes are or were: a speaker does not report an interface that is down, but its network
// still exists. Pools do not assign the ends of subnets, so each node has a limit.
type KnownSubnets struct {
	byNode map[string][]netip.Prefix // the latest first
	all    map[netip.Prefix]bool
}

// Update adds the subnets that speakers report, and returns all that count. The caller must not change the result.
func (k *KnownSubnets) Update(all Speakers) map[netip.Prefix]bool {
	if len(all.objects) == 0 { // Herald may be installed again
		return k.all
	}
	byNode := map[string][]netip.Prefix{}
	for _, s := range all.objects {
		byNode[s.Name] = withinLimits(append(linkSubnets(s), k.byNode[s.Name]...))
	}
	if !maps.EqualFunc(byNode, k.byNode, slices.Equal) {
		k.byNode, k.all = byNode, uncontradicted(byNode)
	}
	return k.all
}

// linkSubnets returns the subnets of a node, except those of single hosts and point-to-point links.
func linkSubnets(s *v1beta1.Speaker) (subnets []netip.Prefix) {
	for _, i := range s.Status.Interfaces {
		subnets = append(subnets, Subnets(i)...)
	}
	return slices.DeleteFunc(subnets, func(p netip.Prefix) bool { return hostBits(p) <= 1 })
}

func hostBits(p netip.Prefix) int { return p.Addr().BitLen() - p.Bits() }

// withinLimits returns the first subnets of a node for which it has room, each once.
func withinLimits(all []netip.Prefix) (kept []netip.Prefix) {
	seen, small := map[netip.Prefix]bool{}, 0
	for _, p := range all {
		if seen[p] || len(kept) == maxSubnets {
			continue
		}
		seen[p] = true
		if hostBits(p) < smallBits {
			if small++; small > maxSmallSubnets {
				continue
			}
		}
		kept = append(kept, p)
	}
	return kept
}

// uncontradicted returns the subnets of all nodes. One that only one node has is left out if it is a part of one that several have.
func uncontradicted(byNode map[string][]netip.Prefix) map[netip.Prefix]bool {
	nodes := map[netip.Prefix]int{}
	for _, subnets := range byNode {
		for _, p := range subnets {
			nodes[p]++
		}
	}
	isInShared := func(p netip.Prefix) bool {
		for bits := range p.Bits() {
			if nodes[netip.PrefixFrom(p.Addr(), bits).Masked()] > 1 {
				return true
			}
		}
		return false
	}
	out := map[netip.Prefix]bool{}
	for p, n := range nodes {
		if n > 1 || !isInShared(p) {
			out[p] = true
		}
	}
	return out
}
