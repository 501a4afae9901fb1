package controller

import (
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/ipam"
	"heraldlb.io/herald/internal/reports"
	"heraldlb.io/herald/internal/service"
)

// This file lets Services use the addresses of nodes: see v1beta1.PoolNodes.

// nodePools is what pools with addresses of nodes need to know.
type nodePools struct {
	nodes    map[string]poolNode
	reported nodeReports
	// endpoints returns those of a Service. It is nil until they have been read.
	endpoints func(types.NamespacedName) []cluster.Endpoints
	ports     ipam.Ports
	// services use such a pool, or want to.
	services map[types.NamespacedName]bool
	// changed means that nodes have changed or ports were released, so that these Services may get other addresses.
	changed bool
}

func newNodePools() nodePools {
	return nodePools{nodes: map[string]poolNode{}, ports: ipam.Ports{}, services: map[types.NamespacedName]bool{}}
}

// use gives a Service the addresses of a pool and its ports there, and reports whether it could. The refusal says why
// not, or why a family is missing.
func (p *nodePools) use(e *serviceState, pool *config.Pool) (ok bool, refusal *service.Refusal) {
	p.services[e.key] = true
	ports := service.Ports(e.svc)
	p.changed = p.ports.Release(e.key, ports) || p.changed
	isNew := e.nodePool == ""
	if unsafe := p.whyUnsafe(); unsafe != nil && isNew { // the report of one node must not take all Services down
		return false, unsafe
	}
	leases := e.leases // these stay while the pool is rejected
	if pool.Nodes != nil {
		leases, refusal = p.leasesFor(e, pool)
	}
	if len(leases) == 0 {
		return false, refusal
	}
	if refusal := p.ports.Claim(e.key, ports, pool); refusal != nil {
		return false, refusal
	}
	if isNew {
		e.reported, e.fresh, e.passed = reported{}, nil, ""
	}
	e.nodePool, e.leases = pool.Name, leases
	e.announced = p.announced(e, pool)
	return true, refusal
}

// whyUnsafe returns why the addresses of nodes in a Service would harm the cluster, or nil.
func (p *nodePools) whyUnsafe() *service.Refusal {
	if len(p.reported.ipvs) == 0 {
		return nil
	}
	const format = "the service proxy of %s uses IPVS, which would take the addresses of other nodes for its own and " +
		"cut the node off from them: use another mode of kube-proxy and delete the interface kube-ipvs0, or use another pool"
	return &service.Refusal{Reason: ipam.ProxyUsesIPVS, Message: fmt.Sprintf(format, reports.Nodes(p.reported.ipvs))}
}

// leasesFor returns the addresses of a pool for a Service, and a refusal if a family is missing.
func (p *nodePools) leasesFor(e *serviceState, pool *config.Pool) (leases []ipam.Lease, refusal *service.Refusal) {
	for _, f := range e.req.Families {
		addrs := p.addresses(e, pool.Nodes, f)
		for _, addr := range addrs {
			leases = append(leases, ipam.Lease{Addr: addr, Pool: pool.Name})
		}
		if len(addrs) == 0 && refusal == nil {
			const format = "no node that pool %s selects has an %s address: " +
				"check its spec.nodes, and the addresses in the status of the Nodes"
			refusal = &service.Refusal{Reason: ipam.NoNodes, Message: fmt.Sprintf(format, pool.Name, f)}
		}
	}
	// A Service does not lose the family that it has because it requires another one.
	if refusal != nil && e.req.AllFamilies && e.nodePool != pool.Name {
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

// allocateOwn assigns addresses to a Service that Herald serves: those of nodes, or else its own.
func (b *state) allocateOwn(e *serviceState) {
	pool := b.alloc.NodePool(e.req, e.nodePool)
	if pool == nil {
		b.applyResult(e, b.alloc.Allocate(e.req))
		return
	}
	ok, refusal := b.nodePools.use(e, pool)
	if ok || b.stayOnNodes(e) {
		b.alloc.Vacate(e.key)
		e.refusal = refusal
		return
	}
	refused := e.req // like an invalid request, it keeps the addresses of other pools, and gets no new ones
	refused.Fault, refused.Pools = refusal, nil
	e.nodePool = ""
	e.setLeases(b.alloc.Allocate(refused).Leases, refusal)
}

// stayOnNodes lets a Service that does not get what it requests keep its addresses of nodes, and reports whether it can.
func (b *state) stayOnNodes(e *serviceState) (ok bool) {
	if pool := b.alloc.Pool(e.nodePool); pool != nil {
		ok, _ = b.nodePools.use(e, pool)
	}
	return ok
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

// updateSpeakers evaluates the Speakers, and removes the addresses of dead nodes from Services.
func (c *Controller) updateSpeakers() {
	together := c.speakers.evaluate()
	c.speakers.setStates(together.States)
	c.state.nodePools.setSpeakers(c.speakers.all(), together)
	c.state.allocateWaiting()
}
