package controller

import (
	"maps"
	"net/netip"
	"reflect"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/reports"
	"heraldlb.io/herald/internal/service"
)

// This file selects the nodes whose addresses a Service lists.

// maxNodes is how many addresses of a family a Service lists. Each is a rule on every node, and a record in DNS.
const maxNodes = 32

// poolNode is a Node as pools with addresses of nodes see it.
type poolNode struct {
	labels    labels.Set
	addresses []corev1.NodeAddress
	leaving   bool // it is cordoned, drained or excluded from load balancers
	notReady  bool
}

// nodeReports is what speakers report about nodes.
type nodeReports struct {
	states map[string]reports.State
	dead   []string // nodes that no speaker reaches, sorted
	ipvs   []string // nodes whose kube-proxy uses IPVS, sorted
}

// setNode updates a Node. One without addresses is removed.
func (p *nodePools) setNode(n *corev1.Node) {
	is := cluster.NodeOf(n)
	next := poolNode{
		labels: n.Labels, addresses: n.Status.Addresses,
		leaving: is.Cordoned || is.Draining || is.Excluded, notReady: is.NotReady,
	}
	p.changed = p.changed || !reflect.DeepEqual(p.nodes[n.Name], next)
	if p.nodes[n.Name] = next; len(next.addresses) == 0 {
		delete(p.nodes, n.Name)
	}
}

// setSpeakers sets the reports of all speakers, and what they say together.
func (p *nodePools) setSpeakers(all []*v1beta1.Speaker, together reports.Speakers) {
	next := nodeReports{states: together.States, dead: slices.Sorted(maps.Keys(together.Unreachable))}
	for _, s := range all {
		if s.Status.IPVS {
			next.ipvs = append(next.ipvs, s.Name)
		}
	}
	slices.Sort(next.ipvs)
	p.changed = p.changed || !reflect.DeepEqual(p.reported, next)
	p.reported = next
}

// selected returns the address of a family that each node of a pool has, by node.
func (p *nodePools) selected(pool *config.PoolNodes, f corev1.IPFamily) map[string]netip.Addr {
	out := map[string]netip.Addr{}
	for name, n := range p.nodes {
		if addr := n.address(pool.AddressTypes, f); addr.IsValid() && pool.Selects(n.labels) {
			out[name] = addr
		}
	}
	return out
}

// address returns the node's first address of a family with the first possible type, or the zero Addr.
func (n poolNode) address(kinds []corev1.NodeAddressType, f corev1.IPFamily) netip.Addr {
	for _, kind := range kinds {
		for _, a := range n.addresses {
			addr, err := netip.ParseAddr(a.Address)
			if err == nil && a.Type == kind && addr.IsGlobalUnicast() && service.FamilyOf(addr) == f {
				return addr.Unmap().WithZone("")
			}
		}
	}
	return netip.Addr{}
}

// drawbacks is a set of reasons not to list a node. Each outweighs all lower ones together.
type drawbacks int

const (
	nodeLeaving drawbacks = 1 << iota
	nodeLacksEndpoint
	nodeNotReady
	nodeDead
)

// addresses returns the addresses of a family that a Service is to list: those of the nodes with the least drawbacks.
// So the last node stays whatever happens to it, because a Service without an address would be worse off.
func (p *nodePools) addresses(e *serviceState, pool *config.PoolNodes, f corev1.IPFamily) []netip.Addr {
	served, _ := p.withEndpoints(e)
	listed := addrsOf(e.leases)
	groups := map[drawbacks][]netip.Addr{}
	for name, addr := range p.selected(pool, f) {
		d := p.drawbacksOf(name, e.svc, served.Of(addr), slices.Contains(listed, addr))
		groups[d] = append(groups[d], addr)
	}
	if len(groups) == 0 {
		return nil
	}
	least := slices.Min(slices.Collect(maps.Keys(groups)))
	best := distinct(groups[least]) // nodes behind one router may have the same ExternalIP
	return best[:min(len(best), maxNodes)]
}

// drawbacksOf returns the drawbacks of a node for a Service. listed is whether the Service has its address now.
func (p *nodePools) drawbacksOf(name string, svc *corev1.Service, pods cluster.Backends, listed bool) (d drawbacks) {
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

// distinct sorts addresses, and removes duplicates.
func distinct(addrs []netip.Addr) []netip.Addr {
	slices.SortFunc(addrs, netip.Addr.Compare)
	return slices.Compact(addrs)
}
