package netmon

import (
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"sync"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// Addresses caches the addresses that the kernel has on the node's interfaces. In IPVS mode, every node has one for
// each Service, and listing ten thousand takes 27 ms. Therefore they are listed once and then updated by the kernel's
// events. The zero value is empty. Its methods may be called with any lock held.
type Addresses struct {
	mu     sync.RWMutex
	byLink map[int]map[netip.Prefix]lifetime // by the interface's index
	bound  map[netip.Addr]int                // on how many interfaces each address is
}

// lifetime is what matters of an address's lifetimes (RFC 4862, section 5.5.4).
type lifetime struct {
	deprecated bool // the kernel does not use it for new connections
	permanent  bool // it has no lifetime: it is static
	fromRouter bool // see fromRouter
}

func lifetimeOf(p netip.Prefix, flags int) lifetime {
	return lifetime{flags&unix.IFA_F_DEPRECATED != 0, flags&unix.IFA_F_PERMANENT != 0, fromRouter(p, flags)}
}

// load lists all addresses. Events wait until it is done, because they may be newer than the list.
func (a *Addresses) load() error {
	a.mu.Lock()
	defer a.mu.Unlock()
	all, err := netlink.AddrList(nil, netlink.FAMILY_ALL)
	if err != nil {
		return fmt.Errorf("list addresses: %w", err)
	}
	a.byLink, a.bound = map[int]map[netip.Prefix]lifetime{}, map[netip.Addr]int{}
	for _, addr := range all {
		if p, ok := prefixOf(addr.IPNet); ok {
			a.set(addr.LinkIndex, p, addr.Flags&unix.IFA_F_DADFAILED == 0, lifetimeOf(p, addr.Flags))
		}
	}
	return nil
}

// update applies an event and reports whether it changed anything. Most events only prolong an address's lifetime.
func (a *Addresses) update(u netlink.AddrUpdate) (changed bool) {
	p, ok := prefixOf(&u.LinkAddress)
	if !ok {
		return false
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.set(u.LinkIndex, p, u.NewAddr && u.Flags&unix.IFA_F_DADFAILED == 0, lifetimeOf(p, u.Flags))
}

func (a *Addresses) set(index int, p netip.Prefix, there bool, now lifetime) (changed bool) {
	link := a.byLink[index]
	before, was := link[p]
	if a.byLink == nil || was == there && (!there || before == now) { // events before the first list are ignored
		return false
	}
	if there {
		if link == nil {
			link = map[netip.Prefix]lifetime{}
			a.byLink[index] = link
		}
		if link[p] = now; !was {
			a.bound[p.Addr()]++
		}
		return true
	}
	delete(link, p)
	if len(link) == 0 {
		delete(a.byLink, index)
	}
	if a.bound[p.Addr()]--; a.bound[p.Addr()] == 0 {
		delete(a.bound, p.Addr())
	}
	return true
}

// Loaded reports whether the addresses have been listed.
func (a *Addresses) Loaded() bool {
	a.mu.RLock()
	defer a.mu.RUnlock()
	return a.byLink != nil
}

// Has reports whether this node's kernel has an address.
func (a *Addresses) Has(addr netip.Addr) bool {
	a.mu.RLock()
	defer a.mu.RUnlock()
	return a.bound[addr] > 0
}

// Of returns an interface's addresses with their prefixes, in no particular order.
func (a *Addresses) Of(index int) []netip.Prefix {
	a.mu.RLock()
	defer a.mu.RUnlock()
	return slices.Collect(maps.Keys(a.byLink[index]))
}

// fromRouters returns the subnets of an interface's addresses that can be from routers.
func (a *Addresses) fromRouters(index int) (out []netip.Prefix) {
	a.mu.RLock()
	defer a.mu.RUnlock()
	for p, is := range a.byLink[index] {
		if is.fromRouter && !slices.Contains(out, p.Masked()) {
			out = append(out, p.Masked())
		}
	}
	return out
}

// deprecated returns those subnets of an interface in which all its addresses are deprecated. It also returns those for which lost
// returns true, unless the interface uses a static address in them. The subnet of a route may contain no address.
func (a *Addresses) deprecated(index int, subnets []netip.Prefix, lost func(index int, p netip.Prefix) bool) (out []netip.Prefix) {
	a.mu.RLock()
	defer a.mu.RUnlock()
	for _, s := range subnets {
		isLost := lost(index, s)
		ended := isLost
		for p, is := range a.byLink[index] {
			if s.Contains(p.Addr()) {
				if ended = is.deprecated || isLost && !is.permanent; !ended {
					break
				}
			}
		}
		if ended {
			out = append(out, s)
		}
	}
	return out
}

// hasGlobal reports whether an interface has an address that is not link-local, loopback or multicast.
func (a *Addresses) hasGlobal(index int) bool {
	a.mu.RLock()
	defer a.mu.RUnlock()
	for p := range a.byLink[index] {
		if p.Addr().IsGlobalUnicast() {
			return true
		}
	}
	return false
}

// Count returns the number of addresses by interface index.
func (a *Addresses) Count() map[int]int {
	a.mu.RLock()
	defer a.mu.RUnlock()
	out := make(map[int]int, len(a.byLink))
	for index, link := range a.byLink {
		out[index] = len(link)
	}
	return out
}

// prefixOf converts an address or a destination from the kernel's list.
func prefixOf(n *net.IPNet) (netip.Prefix, bool) {
	if n == nil {
		return netip.Prefix{}, false
	}
	ip, ok := netip.AddrFromSlice(n.IP)
	bits, _ := n.Mask.Size()
	p := netip.PrefixFrom(ip.Unmap(), bits)
	return p, ok && p.IsValid()
}
