package controller

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"

	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/ipam"
	"heraldlb.io/herald/internal/reports"
	"heraldlb.io/herald/internal/service"
)

// This file selects the nodes whose addresses a Service lists.

// maxNodes is how many nodes a Service lists for a family. Each address is a rule on every node, and a record in DNS.
const maxNodes = 32

// poolNode is a Node as pools with addresses of nodes see it.
type poolNode struct {
	labels    labels.Set
	addresses []nodeAddress
	leaving   bool // it is drained or excluded from load balancers. A cordon does not count: these addresses cannot move
	notReady  bool
}

type nodeAddress struct {
	kind corev1.NodeAddressType
	addr netip.Addr
}

func poolNodeOf(n *corev1.Node) poolNode {
	is := cluster.NodeOf(n)
	out := poolNode{labels: n.Labels, leaving: is.Draining || is.Excluded, notReady: is.NotReady}
	for _, a := range n.Status.Addresses {
		if addr, err := netip.ParseAddr(a.Address); err == nil && addr.IsGlobalUnicast() {
			out.addresses = append(out.addresses, nodeAddress{a.Type, addr.Unmap().WithZone("")})
		}
	}
	return out
}

func (n poolNode) has(addr netip.Addr) bool {
	return slices.ContainsFunc(n.addresses, func(a nodeAddress) bool { return a.addr == addr })
}

// address returns the node's first address of a family with the first possible type, or the zero Addr.
func (n poolNode) address(f corev1.IPFamily, kinds ...corev1.NodeAddressType) netip.Addr {
	for _, kind := range kinds {
		for _, a := range n.addresses {
			if a.kind == kind && service.FamilyOf(a.addr) == f {
				return a.addr
			}
		}
	}
	return netip.Addr{}
}

// Has implements ipam.Nodes.
func (p *nodePart) Has(addr netip.Addr) bool {
	for _, n := range p.nodes {
		if n.has(addr) {
			return true
		}
	}
	return false
}

// offer is what one node adds to a pool in one family.
type offer struct {
	node   string
	first  netip.Addr // of the preferred type
	second netip.Addr // the InternalIP beside an ExternalIP, or the zero Addr
	unsure bool       // second is needed only if a router translates first, and no speaker has reported on that
}

// offers returns what the nodes of a pool have in a family, sorted by address.
func (p *nodePart) offers(pool *config.PoolNodes, f corev1.IPFamily) (all []offer) {
	for name, n := range p.nodes {
		o := offer{node: name, first: n.address(f, pool.AddressTypes...)}
		if !o.first.IsValid() || !pool.Selects(n.labels) {
			continue
		}
		translated, known := p.reported.hosts[name].Translated[o.first]
		switch internal := n.address(f, corev1.NodeInternalIP); {
		case internal == o.first:
		case pool.AllTypes || translated: // behind NAT, packets arrive for the InternalIP
			o.second = internal
		case !known && p.state.hasSpeakers:
			o.second, o.unsure = internal, true
		}
		all = append(all, o)
	}
	slices.SortFunc(all, func(x, y offer) int {
		return cmp.Or(x.first.Compare(y.first), x.second.Compare(y.second), cmp.Compare(x.node, y.node))
	})
	return all
}

// Addresses implements ipam.Nodes.
func (p *nodePart) Addresses(pool *config.PoolNodes, f corev1.IPFamily) (all []netip.Addr) {
	for _, o := range p.offers(pool, f) {
		all = append(all, o.first, o.second)
	}
	return distinct(all)
}

// Select implements ipam.Nodes. It selects the nodes with the least drawbacks. So the last node stays whatever happens
// to it, because a Service without an address would be worse off. The preferred type of address comes first.
func (p *nodePart) Select(c ipam.NodeChoice) []netip.Addr {
	e := p.state.services[c.Service]
	served, _ := p.state.withEndpoints(e)
	groups := map[drawbacks][]offer{}
	for _, o := range p.offers(c.Pool, c.Family) {
		listed := c.Listed.Has(o.first) || c.Listed.Has(o.second)
		d := p.drawbacksOf(o.node, e.svc, served.Of(o.first), listed)
		if o = p.narrow(o, c); o.first.IsValid() || o.second.IsValid() {
			groups[d] = append(groups[d], o)
		}
	}
	if len(groups) == 0 {
		return nil
	}
	best := groups[slices.Min(slices.Collect(maps.Keys(groups)))]
	var first, second []netip.Addr
	for _, o := range best[:min(len(best), maxNodes)] {
		first, second = append(first, o.first), append(second, o.second)
	}
	return append(distinct(first), distinct(second)...) // nodes behind one router may have the same ExternalIP
}

// narrow removes the addresses from an offer that a Service cannot have, or does not need.
func (p *nodePart) narrow(o offer, c ipam.NodeChoice) offer {
	usable := func(addr netip.Addr) bool {
		_, found := slices.BinarySearchFunc(c.Usable, addr, netip.Addr.Compare)
		return found
	}
	// Without a report, a Service stays as it is. A new one gets both addresses if no speaker is there to report.
	_, hasSpeaker := p.reported.hosts[o.node]
	needed := !o.unsure || c.Listed.Has(o.second) || !hasSpeaker && !c.Listed.Has(o.first)
	if !needed || !usable(o.second) {
		o.second = netip.Addr{}
	}
	if !usable(o.first) {
		o.first = netip.Addr{}
	}
	return o
}

// drawbacks is a set of reasons not to list a node. Each outweighs all lower ones together.
type drawbacks int

const (
	nodeLeaving drawbacks = 1 << iota
	nodeLacksEndpoint
	nodeNotReady
	nodeDead
)

// drawbacksOf returns the drawbacks of a node for a Service. listed is whether the Service has its address now.
func (p *nodePart) drawbacksOf(name string, svc *corev1.Service, pods cluster.Backends, listed bool) (d drawbacks) {
	n := p.nodes[name]
	if n.leaving {
		d |= nodeLeaving
	}
	// While no endpoint is known, the list stays as it is. Otherwise each restart of a single pod would change DNS.
	serves := pods.ServedBy(name) || listed && !pods.HasEndpoint()
	if svc.Spec.ExternalTrafficPolicy == corev1.ServiceExternalTrafficPolicyLocal && !serves {
		d |= nodeLacksEndpoint
	}
	// A node still forwards traffic if only its kubelet has failed.
	forwards := listed && p.reported.states[name] != reports.Gone
	if n.notReady && !forwards {
		d |= nodeNotReady
	}
	if slices.Contains(p.reported.dead, name) {
		d |= nodeDead
	}
	return d
}

// distinct sorts addresses, and removes duplicates and the zero Addr.
func distinct(addrs []netip.Addr) []netip.Addr {
	slices.SortFunc(addrs, netip.Addr.Compare)
	return slices.DeleteFunc(slices.Compact(addrs), func(addr netip.Addr) bool { return !addr.IsValid() })
}
