package ipam

import (
	"cmp"
	"net/netip"
	"slices"

	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/internal/service"
)

// This file turns claims into the addresses of nodes that their Services list. A claim is an allocation with onlyPorts.

// addClaim puts a claim into a slot, in place of what is there.
func (a *assignments) addClaim(h *holder, s slot, p *pool) {
	unspecified := [families]netip.Addr{netip.IPv4Unspecified(), netip.IPv6Unspecified()}
	a.startRelease(h, h.at(s))
	h.put(s, &allocation{addr: unspecified[s.family], pool: p, owner: p, onlyPorts: true})
	a.memory.forget(lastKey{h.key, s})
}

// claimsOf returns the claims of a tenant, in the order of its slots.
func (a *assignments) claimsOf(t *tenant) []*allocation {
	return slices.DeleteFunc(a.holders[t.req.Key].wanted(ipv4, ipv6), func(c *allocation) bool { return !c.onlyPorts })
}

// claims reports whether a tenant may list an address later.
func (a *assignments) claims(t *tenant, addr netip.Addr) bool {
	return slices.ContainsFunc(a.claimsOf(t), func(c *allocation) bool {
		return c.family() == familyOfAddr(addr) && c.pool.hasNodeAddr(addr) && t.shows(c)
	})
}

// gave reports whether a Service has an address because of this claim.
func (t *allocation) gave(h service.Held) bool {
	return h.Pool == t.pool.Name && familyOfAddr(h.Addr) == t.family()
}

// shows reports whether the status of a Service shows a claim. It does not if another pool has given the same addresses. The
// next controller cannot know of such a claim, so it reserves no port, and ends when something is wrong with it.
func (t *tenant) shows(c *allocation) bool { return slices.ContainsFunc(t.listed, c.gave) }

// dropClaims empties the slots of some claims of a tenant.
func (a *assignments) dropClaims(t *tenant, drop func(*allocation) bool) {
	h := a.holders[t.req.Key]
	for _, c := range a.claimsOf(t) {
		if drop(c) {
			a.startRelease(h, c)
		}
	}
	if len(h.allocations()) == 0 {
		delete(a.holders, t.req.Key)
	}
}

// dropEmptyClaims drops the claims of a Service that no longer give it an address, so that another pool can.
func (a *assignments) dropEmptyClaims(key types.NamespacedName) {
	if t := a.ports.tenants[key]; t != nil {
		a.dropClaims(t, func(c *allocation) bool {
			addrs, why := a.expand(t, c)
			hidden := len(t.listed) > 0 && !t.shows(c)
			return len(addrs) == 0 || hidden && why != nil
		})
	}
}

// expandClaims updates the addresses that a Service lists for its claims. It returns what is wrong with them, or nil.
func (a *assignments) expandClaims(w *waiter) (refusal *service.Refusal) {
	t := a.ports.tenants[w.request.Key]
	if t == nil {
		return nil
	}
	var listed service.Addresses
	for _, c := range a.claimsOf(t) {
		addrs, why := a.expand(t, c)
		for _, addr := range addrs {
			if !listed.Has(addr) { // pools can overlap
				listed = append(listed, service.Held{Addr: addr, Pool: c.pool.Name, Origin: service.OnNode})
			}
		}
		refusal = join(refusal, why)
	}
	a.setListed(t, listed)
	t.last = &waiter{request: w.request, parts: w.parts, asked: w.asked}
	return refusal
}

// expand returns the addresses for a claim, and what is wrong with it, or nil. A Service gets no further address on
// which one of its ports is in use. It keeps one that it had first.
func (a *assignments) expand(t *tenant, c *allocation) (addrs []netip.Addr, why *service.Refusal) {
	hazard, certain := a.nodes.Hazard()
	if certain || whyNotAllowed(t.req, c.pool) != nil {
		return nil, nil // the selection names the reason
	}
	if hazard != nil && !Pending(hazard.Reason) {
		why = hazard
	}
	all := c.pool.nodeAddrs(c.family())
	if len(all) == 0 {
		if c.pool.OnNodes() {
			why = cmp.Or(why, noNodes(c.pool, c.family()))
		}
		return a.remaining(t, c), why
	}
	choice := NodeChoice{Service: t.req.Key, Pool: c.pool.Nodes, Family: familyNames[c.family()], Listed: t.listed}
	for _, addr := range all {
		listed := t.listed.Has(addr)
		blocks := func(other *tenant) bool { return other.listed.Has(addr) || !listed && other.has(addr) }
		conflict := a.whyInUse(t.req, addr, anyUser, blocks)
		if conflict == nil || listed && !a.mustLeave(t.req, addr) {
			choice.Usable = append(choice.Usable, addr)
		}
		why = cmp.Or(why, conflict)
	}
	if addrs = a.nodes.Select(choice); len(addrs) == 0 {
		addrs = a.remaining(t, c)
	}
	return addrs, why
}

// remaining returns the addresses that a Service keeps for a claim whose pool has no others for it. The pool may be
// rejected, have another kind now, or select other nodes.
func (a *assignments) remaining(t *tenant, c *allocation) (addrs []netip.Addr) {
	for _, h := range t.listed {
		if c.gave(h) && a.nodes.Has(h.Addr) && !a.mustLeave(t.req, h.Addr) {
			addrs = append(addrs, h.Addr)
		}
	}
	return addrs
}

// isOfNode reports whether Herald has assigned an address as that of a node. Annotations do not tell its origin.
func (a *assignments) isOfNode(key types.NamespacedName, h service.Held) bool {
	if h.Origin != service.Virtual {
		return h.Origin == service.OnNode
	}
	p := a.pools.byName[h.Pool]
	return a.ports.tenants[key].has(h.Addr) || p != nil && p.hasNodeAddr(h.Addr)
}

// seatOnNode is seat for the address of a node. If the Service cannot keep it, its ports stay in use until the release.
func (a *assignments) seatOnNode(req *service.Request, held service.Held) (u Unseated) {
	t := a.addTenant(req)
	if t.has(held.Addr) {
		return u
	}
	before := t.listed
	held.Origin = service.OnNode
	switch {
	case a.mustLeave(req, held.Addr):
		u = Unseated{Held: held, Reason: PortInUse}
	case !a.restoreClaim(t, &held):
		u = Unseated{Held: held, Reason: PoolGone}
	}
	a.setListed(t, append(slices.Clone(before), held))
	if u.Reason != "" {
		a.setListed(t, before)
	}
	return u
}

// restoreClaim gives a tenant the claim for an address that it has, and reports whether there is a pool for it. It
// updates the pool of the address.
func (a *assignments) restoreClaim(t *tenant, held *service.Held) bool {
	p := a.homeOnNodes(t.req, *held)
	if p == nil {
		return false
	}
	held.Pool = p.Name
	if !slices.ContainsFunc(a.claimsOf(t), func(c *allocation) bool { return c.gave(*held) }) {
		h := a.holderFor(t.req)
		a.addClaim(h, h.emptySlot(familyOfAddr(held.Addr)), p)
	}
	return true
}

// homeOnNodes returns the pool of a node's address, or if that is gone another one that has it, or nil.
func (a *assignments) homeOnNodes(req *service.Request, held service.Held) *pool {
	if p := a.pools.byName[held.Pool]; p != nil {
		return p
	}
	for _, n := range a.pools.onNodes {
		requested := slices.Contains(req.Pools, n.Name) || len(req.Pools) == 0 && n.AutoAssign
		permitted := n.serves(req, a.namespaces[req.Key.Namespace].labels) && whyNotAllowed(req, n.pool) == nil
		if requested && permitted && n.hasNodeAddr(held.Addr) {
			return n.pool
		}
	}
	return nil
}

// moveClaims moves all claims to the new pools, and adds the addresses without a pool to withdrawn.
func (a *assignments) moveClaims(withdrawn map[types.NamespacedName]service.Addresses) {
	a.readNodes()
	for key, t := range a.ports.tenants {
		a.dropClaims(t, func(c *allocation) bool { return a.pools.byName[c.pool.Name] == nil })
		for _, c := range a.claimsOf(t) {
			c.pool = a.pools.byName[c.pool.Name]
			c.owner = c.pool
		}
		var kept service.Addresses
		for _, held := range t.listed {
			if a.restoreClaim(t, &held) {
				kept = append(kept, held)
			} else {
				withdrawn[key] = append(withdrawn[key], held)
			}
		}
		a.setListed(t, kept)
	}
}
