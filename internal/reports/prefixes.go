package reports

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/service"
)

// PrefixSettles is the usual value of settles in Prefixes.Update: how long most nodes must have another prefix before Services get addresses with it.
// A router must wait 3 s between two advertisements (RFC 4861, MIN_DELAY_BETWEEN_RAS), so it can correct a wrong one before.
const PrefixSettles = 5 * time.Second

// Prefixes decides which IPv6 prefix the host parts of each pool have: see config.Pool.Prefix. A pool keeps its prefix while most nodes use
// it. It gets another one when most nodes have that and no longer use the former, but never a unique local one for a global one.
//
// Unknown is not changed: a node that reports no prefix counts with the last ones that it reported.
type Prefixes struct {
	nodes   map[string]NodePrefixes
	current map[string]netip.Prefix // by pool
	next    map[string]proposal     // by pool
}

// proposal is a prefix that a pool gets if it settles.
type proposal struct {
	netip.Prefix
	since time.Time
}

// NodePrefixes are the IPv6 prefixes of a node.
type NodePrefixes struct {
	Labels   labels.Set
	Prefixes []NodePrefix
}

// NodePrefix is a prefix on an interface of a node.
type NodePrefix struct {
	netip.Prefix
	Interface  string
	Deprecated bool // the node does not use it for new connections
}

// Prefixes returns the prefixes that the speakers of these nodes report. A node that is off does not count: it would
// vote for an old prefix for as long as its Node exists.
func (all Speakers) Prefixes(nodes []*corev1.Node) map[string]NodePrefixes {
	speakers := map[string]*v1beta1.Speaker{}
	for _, s := range all.present() {
		speakers[s.Name] = s
	}
	out := map[string]NodePrefixes{}
	for _, n := range nodes {
		if s := speakers[n.Name]; s != nil {
			out[n.Name] = PrefixesOf(s, n)
		}
	}
	return out
}

// PrefixesOf returns the prefixes that the speaker of a node reports, except those of the node's pods.
func PrefixesOf(s *v1beta1.Speaker, node *corev1.Node) NodePrefixes {
	out := NodePrefixes{Labels: node.Labels}
	for _, i := range s.Status.Interfaces {
		for _, text := range i.Subnets {
			p, err := netip.ParsePrefix(text)
			if err != nil || p != config.PrefixOfHost(p.Addr()) || slices.Contains(node.Spec.PodCIDRs, text) {
				continue // also if it is IPv4, or not the network of a link (RFC 4291, 2.5.4)
			}
			out.Prefixes = append(out.Prefixes, NodePrefix{p, i.Name, slices.Contains(i.Deprecated, text)})
		}
	}
	return out
}

// PrefixesOfNode returns the prefixes of a Node's addresses, where speakers cannot report them.
func PrefixesOfNode(n *corev1.Node) NodePrefixes {
	out := NodePrefixes{Labels: n.Labels}
	for _, a := range n.Status.Addresses {
		if addr, err := netip.ParseAddr(a.Address); err == nil && addr.Unmap().Is6() {
			out.Prefixes = append(out.Prefixes, NodePrefix{Prefix: config.PrefixOfHost(addr)})
		}
	}
	return out
}

// Current returns the prefixes by the names of the pools.
func (p *Prefixes) Current() map[string]netip.Prefix { return p.current }

// Recall takes the prefixes from the addresses that Services hold, for pools without one: those that an earlier controller decided on. Of
// two addresses of a Service, the first has the newer prefix.
func (p *Prefixes) Recall(cfg *config.Config, services []*corev1.Service) {
	if !slices.ContainsFunc(cfg.Pools, func(pool config.Pool) bool { return pool.FollowsNodes() && !p.current[pool.Name].IsValid() }) {
		return
	}
	newest, earlier := map[string]map[netip.Prefix]int{}, map[netip.Prefix]bool{}
	for _, svc := range services {
		first := true
		for _, h := range service.AddressesOf(svc).From(service.Virtual) {
			pool, _ := cfg.PoolOf(h.Addr)
			if !pool.HasHostPart(h.Addr) || p.current[pool.Name].IsValid() || h.Pool != pool.Name && cfg.HasPool(h.Pool) {
				continue
			}
			if prefix := config.PrefixOfHost(h.Addr); !first {
				earlier[prefix] = true
			} else if newest[pool.Name] == nil {
				newest[pool.Name] = map[netip.Prefix]int{prefix: 1}
			} else {
				newest[pool.Name][prefix]++
			}
			first = false
		}
	}
	for name, all := range newest {
		best := netip.Prefix{}
		for prefix, n := range all {
			if !earlier[prefix] && (!best.IsValid() || n > all[best] || n == all[best] && config.ComparePrefixes(prefix, best, netip.Prefix{}) < 0) {
				best = prefix
			}
		}
		p.set(name, best)
	}
}

func (p *Prefixes) set(pool string, prefix netip.Prefix) {
	if p.current == nil {
		p.current = map[string]netip.Prefix{}
	}
	if delete(p.next, pool); prefix.IsValid() {
		p.current[pool] = prefix
	}
}

// Update decides again with the newest reports of all nodes whose speaker runs. settles is how long a new prefix must stay. Update returns whether a
// pool has another prefix, and after how long to call it again even if nothing is reported; 0 means never.
func (p *Prefixes) Update(cfg *config.Config, reported map[string]NodePrefixes, settles time.Duration, now time.Time) (changed bool, again time.Duration) {
	nodes := map[string]NodePrefixes{}
	for name, n := range reported {
		if len(n.Prefixes) == 0 {
			n.Prefixes = p.nodes[name].Prefixes
		}
		nodes[name] = n
	}
	p.nodes = nodes
	maps.DeleteFunc(p.current, func(name string, _ netip.Prefix) bool {
		pool, _ := cfg.Pool(name)
		return !pool.FollowsNodes()
	})
	for _, pool := range cfg.Pools {
		if !pool.FollowsNodes() {
			continue
		}
		current := p.current[pool.Name]
		best := p.choose(cfg, pool)
		switch wait := settles - now.Sub(p.next[pool.Name].since); {
		case !best.IsValid() || best == current:
			delete(p.next, pool.Name)
		case !current.IsValid() || best == p.next[pool.Name].Prefix && wait <= 0:
			p.set(pool.Name, best)
			changed = true
		default:
			if best != p.next[pool.Name].Prefix {
				if p.next == nil {
					p.next = map[string]proposal{}
				}
				p.next[pool.Name], wait = proposal{best, now}, settles
			}
			if again == 0 || wait < again {
				again = wait
			}
		}
	}
	return changed, again
}

// choose returns the prefix that a pool should have, or the zero Prefix if that is unknown.
func (p *Prefixes) choose(cfg *config.Config, pool config.Pool) (best netip.Prefix) {
	current, votes, voters := p.current[pool.Name], map[netip.Prefix]int{}, 0
	for _, node := range p.nodes {
		has := map[netip.Prefix]bool{} // whether the node uses it
		for _, n := range node.Prefixes {
			if pool.Admits(n.Prefix) && cfg.AnnouncesOn(pool.Name, node.Labels, n.Interface) {
				has[n.Prefix] = has[n.Prefix] || !n.Deprecated
			}
		}
		if len(has) > 0 {
			voters++
		}
		for prefix, used := range has {
			if used {
				votes[prefix]++
			}
		}
	}
	for prefix, n := range votes {
		if 2*n > voters && (!best.IsValid() || config.ComparePrefixes(prefix, best, current) < 0) {
			best = prefix
		}
	}
	if !best.IsValid() || !current.IsValid() || !pool.Admits(current) {
		return best
	}
	if lost := config.RankPrefix(best) - config.RankPrefix(current); lost > 0 || lost == 0 && 2*votes[current] > voters {
		return current
	}
	return best
}

// OnNodes reports whether a node has a prefix, or whether that is unknown.
func (p *Prefixes) OnNodes(prefix netip.Prefix) bool {
	known := false
	for _, node := range p.nodes {
		known = known || len(node.Prefixes) > 0
		if slices.ContainsFunc(node.Prefixes, func(n NodePrefix) bool { return n.Prefix == prefix }) {
			return true
		}
	}
	return !known
}
