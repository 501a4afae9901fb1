package controller

import (
	"fmt"
	"maps"
	"net/netip"
	"reflect"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/ipam"
	"heraldlb.io/herald/internal/reports"
	"heraldlb.io/herald/internal/service"
)

// This file lets Services use the addresses of nodes: see v1beta1.PoolNodes.

// maxNodes is how many addresses of a family a Service lists. Each is a rule on every node, and a record in DNS.
const maxNodes = 32

// nodePools is what pools with addresses of nodes need to know.
type nodePools struct {
	nodes map[string]poolNode
	dead  map[string]bool // nodes that no speaker reaches
	ports ipam.Ports
	// services use such a pool, or want to.
	services map[types.NamespacedName]bool
	// changed means that nodes have changed or ports were released, so that these Services may get other addresses.
	changed bool
}

// poolNode is a Node as these pools see it.
type poolNode struct {
	labels    labels.Set
	addresses []corev1.NodeAddress
	leaving   bool // it is drained, excluded from load balancers or not Ready
}

func newNodePools() nodePools {
	return nodePools{nodes: map[string]poolNode{}, ports: ipam.Ports{}, services: map[types.NamespacedName]bool{}}
}

// setNode updates a Node. One without addresses is removed.
func (p *nodePools) setNode(n *corev1.Node) {
	is := cluster.NodeOf(n)
	next := poolNode{n.Labels, n.Status.Addresses, is.Cordoned || is.Draining || is.Excluded || is.NotReady}
	p.changed = p.changed || !reflect.DeepEqual(p.nodes[n.Name], next)
	if p.nodes[n.Name] = next; len(next.addresses) == 0 {
		delete(p.nodes, n.Name)
	}
}

// setDead sets the nodes that no speaker reaches.
func (p *nodePools) setDead(unreachable map[string][]string) {
	dead := map[string]bool{}
	for name := range unreachable {
		dead[name] = true
	}
	p.changed, p.dead = p.changed || !maps.Equal(p.dead, dead), dead
}

// addresses returns the addresses of a family that a pool's nodes have. Nodes that are leaving count only if no other
// is left, and dead ones only if all are: a Service without an address would be worse off.
func (p *nodePools) addresses(pool *config.PoolNodes, f corev1.IPFamily) []netip.Addr {
	var fit, leaving, dead []netip.Addr
	for name, n := range p.nodes {
		switch addr := n.address(pool.AddressTypes, f); {
		case !addr.IsValid() || !pool.Selects(n.labels):
		case p.dead[name]:
			dead = append(dead, addr)
		case n.leaving:
			leaving = append(leaving, addr)
		default:
			fit = append(fit, addr)
		}
	}
	for _, all := range [][]netip.Addr{fit, leaving, dead} {
		slices.SortFunc(all, netip.Addr.Compare)
		if all = slices.Compact(all); len(all) > 0 { // nodes behind one router may have the same ExternalIP
			return all[:min(len(all), maxNodes)]
		}
	}
	return nil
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

// use returns the addresses of a pool for a Service, and claims its ports. Without addresses it returns the reason.
func (p *nodePools) use(e *serviceState, pool *config.Pool) ([]ipam.Lease, *service.Refusal) {
	p.services[e.key] = true
	ports := service.Ports(e.svc)
	p.changed = p.ports.Release(e.key, ports) || p.changed
	leases, refusal := e.leases, (*service.Refusal)(nil) // these stay while the pool is rejected
	if pool.Nodes != nil {
		leases, refusal = p.leasesFor(&e.req, pool)
	}
	if len(leases) == 0 {
		return nil, refusal
	}
	if refusal := p.ports.Claim(e.key, ports, pool); refusal != nil {
		return nil, refusal
	}
	return leases, refusal
}

// leasesFor returns the addresses of a pool for a request, and a refusal if a family is missing.
func (p *nodePools) leasesFor(req *service.Request, pool *config.Pool) (leases []ipam.Lease, refusal *service.Refusal) {
	for _, f := range req.Families {
		addrs := p.addresses(pool.Nodes, f)
		for _, addr := range addrs {
			leases = append(leases, ipam.Lease{Addr: addr, Pool: pool.Name})
		}
		if len(addrs) == 0 && refusal == nil {
			const format = "no node that pool %s selects has an %s address: " +
				"check its spec.nodes, and the addresses in the status of the Nodes"
			refusal = &service.Refusal{Reason: ipam.NoNodes, Message: fmt.Sprintf(format, pool.Name, f)}
		}
	}
	if refusal != nil && req.AllFamilies {
		return nil, refusal
	}
	return leases, refusal
}

// leave releases the ports of a Service that no longer wants addresses of nodes.
func (p *nodePools) leave(e *serviceState) {
	if e.nodePool = ""; p.services[e.key] {
		delete(p.services, e.key)
		p.changed = p.ports.Release(e.key, nil) || p.changed
	}
}

// condition returns the condition Available of a pool.
func (p *nodePools) condition(pool *config.Pool) metav1.Condition {
	c := metav1.Condition{Type: conditionAvailable, Status: metav1.ConditionFalse}
	switch {
	case pool.Drain:
		c.Reason, c.Message = string(ipam.PoolDraining), poolDraining
	case p.addresses(pool.Nodes, corev1.IPv4Protocol) == nil && p.addresses(pool.Nodes, corev1.IPv6Protocol) == nil:
		c.Reason, c.Message = string(ipam.NoNodes), "The pool selects no node that has an address: check its spec.nodes"
	default:
		c.Status, c.Reason = metav1.ConditionTrue, reasonAddressesAvailable
		c.Message = "Services can use the addresses of nodes"
	}
	return c
}

// allocateOwn assigns addresses to a Service that Herald serves: those of nodes, or else its own.
func (b *state) allocateOwn(e *serviceState) {
	pool := b.alloc.NodePool(e.req, e.nodePool)
	if pool == nil {
		b.applyResult(e, b.alloc.Allocate(e.req))
		return
	}
	leases, refusal := b.nodePools.use(e, pool)
	if len(leases) > 0 {
		b.alloc.Vacate(e.key)
		e.setOnNodes(leases, refusal)
		return
	}
	refused := e.req // like an invalid request, it keeps the addresses of other pools, and gets no new ones
	refused.Fault, refused.Pools = refusal, nil
	e.nodePool = ""
	e.setLeases(b.alloc.Allocate(refused).Leases, refusal)
}

// staysOnNodes lets a Service keep the addresses of nodes while it gets no others, and reports whether it does.
func (b *state) staysOnNodes(e *serviceState, r ipam.Result) bool {
	if pool := b.alloc.Pool(e.nodePool); pool != nil && len(r.Leases) == 0 {
		if leases, _ := b.nodePools.use(e, pool); len(leases) > 0 {
			e.setOnNodes(leases, r.Refusal)
			return true
		}
	}
	b.nodePools.leave(e)
	return false
}

// setOnNodes sets the addresses of nodes that a Service uses. Speakers report nothing about them.
func (e *serviceState) setOnNodes(leases []ipam.Lease, refusal *service.Refusal) {
	e.nodePool, e.leases, e.refusal = leases[0].Pool, leases, refusal
	e.reported, e.fresh, e.passed = reported{}, nil, ""
}

// followNodes decides again about the Services of these pools if nodes or ports have changed, the oldest first.
func (b *state) followNodes() {
	for b.nodePools.changed {
		b.nodePools.changed = false
		var all []*serviceState
		for key := range b.nodePools.services {
			all = append(all, b.services[key])
		}
		slices.SortFunc(all, func(x, y *serviceState) int { return older(x.svc, y.svc) })
		for _, e := range all {
			b.allocate(e)
			b.releaseUnwanted(e)
		}
	}
}

// deadNodes returns the nodes that no speaker reaches, with the nodes that report it.
func deadNodes(all []*v1beta1.Speaker) map[string][]string {
	return reports.SpeakersOf(all, func(string) bool { return true }).Unreachable
}

// updateSpeakers evaluates the Speakers, and removes the addresses of dead nodes from Services.
func (c *Controller) updateSpeakers() {
	c.speakers.updateStates()
	c.state.nodePools.setDead(c.speakers.unreachable)
	c.state.allocateWaiting()
}
