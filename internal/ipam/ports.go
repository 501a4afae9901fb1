package ipam

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"

	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/service"
)

// portTable records which Service has which ports on which addresses of nodes.
type portTable struct {
	tenants map[types.NamespacedName]*tenant
	byPort  map[service.Port][]*tenant // sorted by name
	count   map[netip.Addr]int         // of the tenants that have an address
}

func newPortTable() portTable {
	return portTable{map[types.NamespacedName]*tenant{}, map[service.Port][]*tenant{}, map[netip.Addr]int{}}
}

// tenant is a Service with addresses of nodes. The service proxy forwards all of its ports on each of them.
type tenant struct {
	req     *service.Request  // the newest one
	listed  service.Addresses // that it is to have
	leaving service.Addresses // no longer wanted, but not yet released
	last    *waiter           // repeats its last call of Allocate; nil after Cancel
}

// has reports whether the Service has an address, even if it has to release it. t may be nil.
func (t *tenant) has(addr netip.Addr) bool {
	return t != nil && (t.listed.Has(addr) || t.leaving.Has(addr))
}

// hasPodsOf reports whether a request is for the same pods. Then no client of a common port reaches a wrong application.
// Charts that merge two Services cause this for a moment.
func (t *tenant) hasPodsOf(req *service.Request) bool {
	return t.req.Key.Namespace == req.Key.Namespace && len(req.Selector) > 0 && maps.Equal(t.req.Selector, req.Selector)
}

// tenantUser keeps other pools from assigning the address of a former node while Services have it.
var tenantUser = User{ID: "tenants", Name: "Services that have it as the address of a node"}

// addTenant returns the tenant of a request, and adds it if it is new.
func (a *assignments) addTenant(req *service.Request) *tenant {
	t := a.ports.tenants[req.Key]
	if t == nil {
		t = &tenant{req: req}
		a.ports.tenants[req.Key] = t
		a.ports.index(t)
	}
	return t
}

func (x *portTable) index(t *tenant) {
	for _, port := range t.req.Ports {
		x.byPort[port] = append(x.byPort[port], t)
		slices.SortFunc(x.byPort[port], func(x, y *tenant) int { return compareKeys(x.req.Key, y.req.Key) })
	}
}

func (x *portTable) unindex(t *tenant) {
	for _, port := range t.req.Ports {
		x.byPort[port] = slices.DeleteFunc(x.byPort[port], func(other *tenant) bool { return other == t })
		if len(x.byPort[port]) == 0 {
			delete(x.byPort, port)
		}
	}
}

// updateTenant applies a new request of a Service, if it is a tenant. The service proxy forwards a new port at once.
// So the Service has to leave each address on which that takes the port away from something else.
func (a *assignments) updateTenant(req *service.Request) {
	t := a.ports.tenants[req.Key]
	if t == nil {
		return
	}
	before := t.req
	a.ports.unindex(t)
	t.req = req
	a.ports.index(t)
	if slices.Equal(before.Ports, req.Ports) && maps.Equal(before.Selector, req.Selector) {
		return
	}
	a.retryPorts(slices.Concat(before.Ports, req.Ports), t)
	isNew := func(port service.Port) bool { return !slices.Contains(before.Ports, port) }
	addsReserved := slices.ContainsFunc(req.Ports, func(port service.Port) bool {
		return config.PortUser(port.Number) != "" && isNew(port)
	})
	cameFirst := func(_ *User, port service.Port) bool { return isNew(port) }
	a.setListed(t, slices.DeleteFunc(slices.Clone(t.listed), func(h service.Held) bool {
		return addsReserved || a.whyInUse(req, h.Addr, cameFirst, rivalsAt(req, h.Addr)) != nil
	}))
}

// setListed replaces the addresses that a tenant is to have. It has to release the others.
func (a *assignments) setListed(t *tenant, listed service.Addresses) {
	if slices.Equal(t.listed, listed) {
		return
	}
	for _, h := range listed {
		if !t.has(h.Addr) {
			a.ports.count[h.Addr]++
			a.use(tenantUser, h.Addr)
		}
	}
	isListed := func(h service.Held) bool { return listed.Has(h.Addr) }
	t.listed, t.leaving = listed, slices.DeleteFunc(slices.Concat(t.leaving, t.listed), isListed)
	a.retryPorts(t.req.Ports, t)
}

// releasePorts releases a tenant's ports on one of its addresses. With the last address, it also loses its claims.
func (a *assignments) releasePorts(t *tenant, addr netip.Addr) {
	is := func(h service.Held) bool { return h.Addr == addr }
	t.listed, t.leaving = slices.DeleteFunc(t.listed, is), slices.DeleteFunc(t.leaving, is)
	if a.ports.count[addr]--; a.ports.count[addr] == 0 {
		delete(a.ports.count, addr)
		a.unuse(tenantUser, addr)
	}
	a.retryPorts(t.req.Ports, t)
	if len(t.listed)+len(t.leaving) == 0 {
		a.dropClaims(t, func(*allocation) bool { return true })
		a.ports.unindex(t)
		delete(a.ports.tenants, t.req.Key)
	}
}

// whyInUse returns who else has a port of a request on an address, or nil. The functions select who counts.
func (a *assignments) whyInUse(
	req *service.Request, addr netip.Addr, users func(*User, service.Port) bool, tenants func(*tenant) bool,
) *service.Refusal {
	for _, port := range req.Ports {
		for _, other := range a.ports.byPort[port] {
			if other.req.Key != req.Key && tenants(other) {
				return refuse(PortInUse, "port %v on the addresses of nodes is held by Service %s: "+
					"use another port for one of them", port, other.req.Key)
			}
		}
		for i := range a.users.of[addr] {
			if u := &a.users.of[addr][i]; u.Service != req.Key && slices.Contains(u.Ports, port) && users(u, port) {
				return refuse(PortInUse, "port %v on %v is used by %s: use another port or another pool", port, addr, u.Name)
			}
		}
	}
	return nil
}

func anyUser(*User, service.Port) bool { return true }

// rivalsAt selects the tenants that would lose clients at an address to a request with one of their ports.
func rivalsAt(req *service.Request, addr netip.Addr) func(*tenant) bool {
	return func(other *tenant) bool { return other.listed.Has(addr) && !other.hasPodsOf(req) }
}

// mustLeave reports whether a Service cannot keep its ports on an address, although it has them.
func (a *assignments) mustLeave(req *service.Request, addr netip.Addr) bool {
	precedes := func(u *User, _ service.Port) bool { return u.Vital || u.precedes(req.Created, req.Key) }
	return a.whyInUse(req, addr, precedes, rivalsAt(req, addr)) != nil
}

// retryPorts lets the next round retry the Services that have or request one of these ports. except may be nil.
func (a *assignments) retryPorts(ports []service.Port, except *tenant) {
	for _, port := range ports {
		for _, t := range a.ports.byPort[port] {
			if t != except {
				a.revisit(t)
			}
		}
	}
	if len(ports) == 0 || len(a.pools.onNodes) == 0 {
		return
	}
	for _, w := range a.waiting.all {
		if slices.ContainsFunc(w.request.Ports, func(port service.Port) bool { return slices.Contains(ports, port) }) {
			w.stale = true
			a.waiting.retry()
		}
	}
}

// revisit lets the next round retry a tenant, even if it lacks nothing.
func (a *assignments) revisit(t *tenant) {
	if t.last == nil {
		return
	}
	if a.waiting.all[t.req.Key] == nil {
		a.waiting.add(t.last)
	}
	a.waiting.all[t.req.Key].stale = true
	a.waiting.retry()
}

// listedByPool returns how many addresses of each family the tenants have from each pool.
func (x *portTable) listedByPool() map[string][families]int {
	seen, counts := map[service.Held]bool{}, map[string][families]int{}
	for _, t := range x.tenants {
		for _, h := range t.listed {
			if n := counts[h.Pool]; !seen[h] {
				n[familyOfAddr(h.Addr)]++
				seen[h], counts[h.Pool] = true, n
			}
		}
	}
	return counts
}

// maxSelector limits the length of a selector in PortsInUse, so that no Service can make the status of a pool too large.
const maxSelector = 400

// PortsInUse returns the ports that are in use on the addresses of nodes that a pool has, in ascending order.
func (a *Allocator) PortsInUse(pool string) (all []v1beta1.PortInUse) {
	p := a.pools.byName[pool]
	if p == nil || !p.OnNodes() {
		return nil
	}
	add := func(key types.NamespacedName, ports []service.Port, one v1beta1.PortInUse) {
		for _, port := range ports {
			one.Port, one.Protocol, one.Service = port.Number, string(port.Protocol), key.String()
			all = append(all, one)
		}
	}
	for key, t := range a.ports.tenants {
		assigned := slices.ContainsFunc(t.listed, func(h service.Held) bool { return h.Pool == pool })
		if assigned || slices.ContainsFunc(t.listed.Addrs(), p.hasNodeAddr) {
			one := v1beta1.PortInUse{Assigned: assigned}
			if len(t.req.Selector.String()) <= maxSelector {
				one.Selector = t.req.Selector
			}
			add(key, t.req.Ports, one)
		}
	}
	for _, addr := range slices.Concat(p.nodeAddrs(ipv4), p.nodeAddrs(ipv6)) {
		for _, u := range a.users.of[addr] {
			add(u.Service, u.Ports, v1beta1.PortInUse{})
		}
	}
	compare := func(x, y v1beta1.PortInUse) int {
		return cmp.Or(cmp.Compare(x.Port, y.Port), cmp.Compare(x.Protocol, y.Protocol), cmp.Compare(x.Service, y.Service))
	}
	slices.SortStableFunc(all, compare) // a tenant stays if it is a user too
	return slices.CompactFunc(all, func(x, y v1beta1.PortInUse) bool { return compare(x, y) == 0 })
}
