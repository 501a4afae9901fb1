package ipam

import (
	"fmt"
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/service"
	"heraldlb.io/herald/internal/text"
)

// This file contains the pools whose Services use the addresses of nodes. Such a pool fills a slot with a claim: the
// Service's ports on all addresses of a family that the pool has now or later. claims.go turns claims into addresses,
// and ports.go records who has which port.

// Nodes is what the caller knows about the nodes. Its methods must not call the Allocator.
type Nodes interface {
	// Has reports whether a node has an address.
	Has(netip.Addr) bool
	// Addresses returns all addresses of a family that a pool has, sorted.
	Addresses(*config.PoolNodes, corev1.IPFamily) []netip.Addr
	// Select returns those of the usable addresses that a Service is to list, in this order. It returns at least one
	// if all addresses of the pool are usable.
	Select(NodeChoice) []netip.Addr
	// Hazard returns why addresses of nodes in a Service can harm the cluster, or nil. If its reason is Pending, that
	// is not known yet. certain means that Services must also give up those that they have.
	Hazard() (why *service.Refusal, certain bool)
}

// NodeChoice is the question which addresses of a family a Service is to list.
type NodeChoice struct {
	Service types.NamespacedName
	Pool    *config.PoolNodes
	Family  corev1.IPFamily
	// Usable are the addresses of the pool on which the Service may have its ports, sorted.
	Usable []netip.Addr
	// Listed are the addresses of nodes that it has now.
	Listed service.Addresses
}

// SetNodes must be called before there is a pool with addresses of nodes, and again when an answer of nodes may have
// changed. After it, Serve retries the Services that have such addresses, and the waiting ones.
func (a *Allocator) SetNodes(nodes Nodes) {
	a.nodes = nodes
	a.readNodes()
}

// readNodes updates the addresses of the pools, and retries all Services that they concern.
func (a *assignments) readNodes() {
	for _, p := range a.pools.onNodes {
		for f := range families {
			p.addrs[f] = slices.DeleteFunc(a.nodes.Addresses(p.Nodes, familyNames[f]), func(addr netip.Addr) bool {
				return a.allocations[addr] != nil // a node has taken the address of a Service
			})
			p.total[f].SetInt64(int64(len(p.addrs[f])))
			a.updatePool(p.pool, f)
		}
	}
	for _, t := range a.ports.tenants {
		a.revisit(t)
	}
	if len(a.pools.onNodes) > 0 {
		a.waiting.retryAll("")
	}
}

// checkNodes calls readNodes if an address that has been allocated or released is that of a node.
func (a *assignments) checkNodes(addr netip.Addr) {
	if len(a.pools.onNodes) > 0 && len(a.users.of[addr]) > 0 && a.nodes.Has(addr) {
		a.readNodes()
	}
}

// nodeSupply is the supply of such a pool.
type nodeSupply struct {
	*pool
	addrs [families][]netip.Addr // sorted
}

func newNodeSupply(x *poolIndex, p *pool) supply {
	n := &nodeSupply{pool: p}
	p.inForce, x.particular = true, true
	x.onNodes = append(x.onNodes, n)
	return n
}

// nodeAddrs returns the addresses of nodes that a pool of any kind has in a family, sorted.
func (p *pool) nodeAddrs(f family) []netip.Addr {
	if n, ok := p.supply.(*nodeSupply); ok {
		return n.addrs[f]
	}
	return nil
}

// hasNodeAddr reports whether an address is one of nodeAddrs.
func (p *pool) hasNodeAddr(addr netip.Addr) bool {
	_, found := slices.BinarySearchFunc(p.nodeAddrs(familyOfAddr(addr)), addr, netip.Addr.Compare)
	return found
}

func (p *nodeSupply) hasRoom(f family) bool { return len(p.addrs[f]) > 0 }

// refuses requires that the ports are free on all addresses, also on those that another Service may list later.
func (p *nodeSupply) refuses(d demand, f family) *service.Refusal {
	if hazard, _ := d.nodes.Hazard(); hazard != nil && !Pending(hazard.Reason) {
		return hazard
	}
	isOfPool := func(c *allocation) bool { return c.onlyPorts && c.pool == p.pool }
	if slices.ContainsFunc(d.holder.wanted(f), isOfPool) {
		return refuse(PoolNotAllowed, "the Service already has the addresses of nodes from pool %s: name it once", p.Name)
	}
	if !p.hasRoom(f) {
		return noNodes(p.pool, f)
	}
	if why := whyNotAllowed(d.req, p.pool); why != nil {
		return why
	}
	for _, addr := range p.addrs[f] {
		covers := func(other *tenant) bool { return other.has(addr) || d.claims(other, addr) }
		if why := d.whyInUse(d.req, addr, anyUser, covers); why != nil {
			return why
		}
	}
	return nil
}

func (*nodeSupply) prepare(d demand, one pick) (pick, *service.Refusal) {
	if hazard, _ := d.nodes.Hazard(); hazard != nil {
		return pick{}, hazard
	}
	return one, nil
}

// take makes the former content of the slot a surplus, which stays until the request is met. The claim may add no
// address, because pools can overlap.
func (p *nodeSupply) take(d demand, one pick) {
	h, at := d.holder, slot{one.family, d.part}
	if had := h.at(at); had != nil && len(d.whole.Pools) > 1 && !h.hasToMove(had) {
		h.put(at, nil)
		h.put(slot{at.family, max(len(h.slots[at.family]), len(d.whole.Pools))}, had)
	}
	d.addTenant(d.whole)
	d.addClaim(h, at, p.pool)
}

// suits lets a Service keep an address from before the pool had this kind, unless it requests the pool.
func (*nodeSupply) suits(t *allocation, req *service.Request) bool {
	return t.onlyPorts || req.Pool() == ""
}

func (*nodeSupply) offer(f family) string {
	return fmt.Sprintf("has the Service's ports on the %s addresses of nodes", familyNames[f])
}

func (p *nodeSupply) count(a *assignments, n *Count) {
	n.OnlyPorts = true
	if n.Refusal, _ = a.nodes.Hazard(); !p.hasRoom(ipv4) && !p.hasRoom(ipv6) {
		n.Refusal = refuse(NoNodes, "the pool selects no node that has an address: check its spec.nodes")
	}
}

func noNodes(p *pool, f family) *service.Refusal {
	return refuse(NoNodes, "no node that pool %s selects has an %s address: "+
		"check its spec.nodes, and the addresses in the status of the Nodes", p.Name, familyNames[f])
}

// whyNotAllowed returns why a Service may not have its ports in a pool even if they are free, or nil.
func whyNotAllowed(req *service.Request, p *pool) *service.Refusal {
	for _, port := range req.Ports {
		switch user := config.PortUser(port.Number); {
		case user != "":
			return refuse(PortNotAllowed, "port %v on the addresses of nodes belongs to %s: "+
				"use another port, or request another pool than %s", port, user, p.Name)
		case p.OnNodes() && !p.Nodes.Allows(port.Number):
			return refuse(PortNotAllowed, "port %v is not in spec.nodes.ports of pool %s (%s): "+
				"use one of these, or add it there", port, p.Name, text.First(p.Nodes.Ports, maxPoolsListed))
		}
	}
	return nil
}
