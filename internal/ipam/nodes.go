package ipam

import (
	"maps"
	"slices"

	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/service"
	"heraldlb.io/herald/internal/text"
)

// This file contains the pools whose Services use the addresses of nodes. All these Services have the same addresses,
// so such a pool assigns ports. The caller knows the nodes.

// NodePool returns the pool with addresses of nodes that a Service is to use, or nil if Allocate is to serve it. current
// is the name of such a pool that it uses now, or empty. A Service that requests nothing keeps the kind of addresses
// that it has. If it has none, it uses such a pool if that is the first of its pools.
func (a *Allocator) NodePool(req service.Request, current string) *config.Pool {
	if !a.pools.withNodes || req.Fault != nil || len(req.Addresses) > 0 || len(req.Pools) > 1 {
		return nil
	}
	if p := a.pools.byName[current]; p != nil && p.Nodes != nil && (req.Pool() == "" || req.Pool() == current) {
		return &p.Pool
	}
	if a.whyClosed(&req) != nil || req.Pool() == "" && len(a.holders[req.Key].wanted(ipv4, ipv6)) > 0 {
		return nil
	}
	s := selection{choice: a.pools.choiceOf(&req, a.namespaces[req.Key.Namespace].labels), assignments: &a.assignments}
	for _, p := range s.inOrder() {
		switch {
		case !s.choice.has(p) || p.Drain:
		case p.Nodes != nil:
			return &p.Pool
		case p.inForce:
			return nil
		}
	}
	return nil
}

// Pool returns the pool with a name, or nil.
func (a *Allocator) Pool(name string) *config.Pool {
	if p := a.pools.byName[name]; p != nil {
		return &p.Pool
	}
	return nil
}

// Vacate makes all addresses of a Service unwanted, because it uses those of nodes now. The Service no longer waits.
func (a *Allocator) Vacate(key types.NamespacedName) {
	a.Cancel(key)
	h := a.holders[key]
	for _, t := range h.wanted(ipv4, ipv6) {
		a.startRelease(h, t)
	}
}

// Ports records which Service has which port on the addresses of nodes.
type Ports map[service.Port]types.NamespacedName

// Claim gives a Service these ports of a pool, or returns why it cannot have them all. Then it gets no new ones.
func (all Ports) Claim(key types.NamespacedName, ports []service.Port, pool *config.Pool) *service.Refusal {
	for _, p := range ports {
		holder, taken := all[p]
		switch user, _ := config.PortUser(p.Number); {
		case user != "":
			return refuse(PortNotAllowed, "port %v on the addresses of nodes belongs to %s: "+
				"use another port, or request another pool than %s", p, user, pool.Name)
		case pool.Nodes != nil && !pool.Nodes.Allows(p.Number):
			return refuse(PortNotAllowed, "port %v is not in spec.nodes.ports of pool %s (%s): "+
				"use one of these, or add it there", p, pool.Name, text.First(pool.Nodes.Ports, maxPoolsListed))
		case taken && holder != key:
			return refuse(PortInUse, "port %v on the addresses of nodes is held by Service %s: "+
				"use another port for one of them", p, holder)
		}
	}
	for _, p := range ports {
		all[p] = key
	}
	return nil
}

// Release releases the ports of a Service, except some, and reports whether there were any.
func (all Ports) Release(key types.NamespacedName, except []service.Port) bool {
	before := len(all)
	maps.DeleteFunc(all, func(p service.Port, holder types.NamespacedName) bool {
		return holder == key && !slices.Contains(except, p)
	})
	return len(all) < before
}
