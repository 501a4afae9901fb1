package ipam

import (
	"net/netip"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/internal/service"
)

// User uses addresses that this allocator did not assign: a node, a network, or a Service that another controller serves.
type User struct {
	// ID identifies the user.
	ID string
	// Name appears in messages, for example "Node n1".
	Name string
	// Service is set if a Service uses the addresses. The Service itself can request them.
	Service types.NamespacedName
	// Sharing is set if Herald would serve the Service if a pool contained its addresses. Other Services may share them
	// according to these rules.
	Sharing *service.Sharing
	// Ports are those that it uses on the addresses, as far as they are known. They matter on the addresses of nodes.
	Ports []service.Port
	// Vital means that a Service has to give these ports up even if it had them first.
	Vital bool
	// OnRequest means that a Service can get the addresses if it requests them, or if its status shows them.
	OnRequest bool
	// Rival means that another Herald serves the Service, which was created at Created. Both may assign the same address at the
	// same moment. Then the older Service keeps it.
	Rival   bool
	Created time.Time
}

// precedes reports whether a user keeps an address that a Service also holds.
func (u *User) precedes(created time.Time, key types.NamespacedName) bool {
	return u.Rival && older(u.Created, u.Service, created, key) < 0
}

// users contains the addresses that are used elsewhere.
type users struct {
	addresses map[string][]netip.Addr // by User.ID
	of        map[netip.Addr][]User   // sorted by ID
}

// takenBy returns the user that prevents a Service from getting a requested address, or nil. It prefers a rival. If sharing is not
// nil, users that would share the address are ignored.
func (u *users) takenBy(addr netip.Addr, key types.NamespacedName, sharing *service.Sharing) (by *User) {
	all := u.of[addr]
	for i := range all {
		x := &all[i]
		if x.Rival || by == nil && !x.OnRequest && x.Service != key && (sharing == nil || x.Sharing == nil || !x.Sharing.With(sharing)) {
			by = x
		}
	}
	return by
}

// precede reports whether an older Service of another Herald has an address of h, so that h has to release it.
func (u *users) precede(h *holder, addr netip.Addr) bool {
	return slices.ContainsFunc(u.of[addr], func(x User) bool { return x.precedes(h.created, h.key) })
}

// Use replaces the addresses of a user. An address with a user is not assigned, except according to User.OnRequest. A Service
// that already holds it keeps it. Use returns the Services that need another address because an older Service of another Herald
// holds theirs. The caller must call Allocate for them.
func (a *Allocator) Use(user User, addrs []netip.Addr) (again []types.NamespacedName) {
	addrs = slices.Clone(addrs)
	slices.SortFunc(addrs, netip.Addr.Compare)
	addrs = slices.Compact(addrs)
	for _, addr := range a.users.addresses[user.ID] {
		if _, still := slices.BinarySearchFunc(addrs, addr, netip.Addr.Compare); !still {
			a.unuse(user, addr)
		}
	}
	if len(addrs) == 0 {
		delete(a.users.addresses, user.ID)
		return nil
	}
	a.users.addresses[user.ID] = addrs
	for _, addr := range addrs {
		a.use(user, addr)
		if t := a.allocations[addr]; t != nil {
			for _, h := range t.holders {
				if h.wants(t) && user.precedes(h.created, h.key) && !slices.Contains(again, h.key) {
					again = append(again, h.key)
				}
			}
		}
	}
	return again
}

func (a *assignments) use(user User, addr netip.Addr) {
	all := a.users.of[addr]
	i, known := slices.BinarySearchFunc(all, user, func(x, y User) int { return strings.Compare(x.ID, y.ID) })
	if known {
		if had := all[i]; had.Rival != user.Rival || had.Name != user.Name || !slices.Equal(had.Ports, user.Ports) {
			a.retryPorts(slices.Concat(had.Ports, user.Ports), nil)
		}
		all[i] = user
		return
	}
	a.retryPorts(user.Ports, nil)
	if owner := a.pools.of(addr); len(all) == 0 && a.allocations[addr] == nil {
		a.occupy(addr, owner)
		if owner != nil {
			owner.reserved[familyOfAddr(addr)]++
		}
	}
	a.users.of[addr] = slices.Insert(all, i, user)
}

func (a *assignments) unuse(user User, addr netip.Addr) {
	i := slices.IndexFunc(a.users.of[addr], func(x User) bool { return x.ID == user.ID })
	a.retryPorts(a.users.of[addr][i].Ports, nil)
	a.users.of[addr] = slices.Delete(a.users.of[addr], i, i+1)
	a.retryAt(addr) // if only one Service uses the address, it may be waiting for it
	if len(a.users.of[addr]) > 0 {
		return
	}
	delete(a.users.of, addr)
	if a.allocations[addr] == nil {
		owner := a.pools.of(addr)
		if owner != nil {
			owner.reserved[familyOfAddr(addr)]--
		}
		a.freeAddress(addr, owner)
	}
}

// Reserved is an address of a pool that others use.
type Reserved struct {
	Addr netip.Addr
	User string
}

// Reserved returns for each pool the addresses that it does not assign because others use them, in ascending order.
func (a *Allocator) Reserved() map[string][]Reserved {
	out := map[string][]Reserved{}
	for addr, all := range a.users.of {
		if p := a.pools.of(addr); p != nil && a.allocations[addr] == nil {
			out[p.Name] = append(out[p.Name], Reserved{addr, all[0].Name})
		}
	}
	for _, all := range out {
		slices.SortFunc(all, func(x, y Reserved) int { return x.Addr.Compare(y.Addr) })
	}
	return out
}
