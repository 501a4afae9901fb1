package netmon

import (
	"maps"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// How often, and at which interval, hosts solicit routers (RFC 4861, section 10).
const (
	solicitations        = 3
	solicitationInterval = 4 * time.Second
)

// advertised finds IPv6 subnets that no router advertises any more, although none has deprecated them: a router that restarts
// with another prefix may not know the earlier one, and nodes would use that for hours (RFC 8978). When a subnet appears, all
// routers on the link are asked for their advertisements. Subnets of which none contains anything are lost.
//
// A subnet has one of two sources. With SLAAC, it is that of an address, and each advertisement causes an event about the
// address. With DHCPv6, it is that of an on-link route. The kernel reports only a new route, so the Monitor reads the
// advertisements itself.
type advertised struct {
	wanted atomic.Bool // whether to ask routers

	mu     sync.Mutex
	heard  map[subnet]time.Time // when each was last advertised
	lost   map[subnet]bool
	asking map[int]bool // by the interface's index
}

// subnet is a subnet on the interface with this index.
type subnet struct {
	index int
	netip.Prefix
}

// hearAddress handles an event of the kernel about an address, which an advertisement causes. Its results are those of hear.
func (a *advertised) hearAddress(u netlink.AddrUpdate, now time.Time) (found, ask bool) {
	p, ok := prefixOf(&u.LinkAddress)
	if !ok || !fromRouter(p, u.Flags) {
		return false, false
	}
	s := subnet{u.LinkIndex, p.Masked()}
	if !u.NewAddr {
		a.forget(s)
		return false, false
	}
	return a.hear(s, now)
}

// hear notes that a subnet was advertised. It reports whether the subnet was lost, and whether to ask the routers: the caller
// then calls conclude.
func (a *advertised) hear(s subnet, now time.Time) (found, ask bool) {
	if !a.wanted.Load() {
		return false, false
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.heard == nil {
		a.heard, a.lost, a.asking = map[subnet]time.Time{}, map[subnet]bool{}, map[int]bool{}
	}
	_, known := a.heard[s]
	a.heard[s], found = now, a.lost[s]
	delete(a.lost, s)
	if ask = !known && !a.asking[s.index]; ask {
		a.asking[s.index] = true
	}
	return found, ask
}

// forget removes a subnet whose source is gone.
func (a *advertised) forget(s subnet) {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.heard, s)
	delete(a.lost, s)
}

// fromRouter reports whether the kernel can have made an address from a router's advertisement: it has a lifetime, and is in a
// subnet.
func fromRouter(p netip.Prefix, flags int) bool {
	return flags&unix.IFA_F_PERMANENT == 0 && p.Addr().Is6() && p.Addr().IsGlobalUnicast() && !p.IsSingleIP()
}

// conclude returns the subnets that are lost, if routers on the interface were asked from began on, and answered. Otherwise,
// their next advertisement counts as the first one. all are the interface's subnets that can be from routers.
func (a *advertised) conclude(index int, all []netip.Prefix, began time.Time) (lost []netip.Prefix) {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.asking, index)
	answered := false
	for s, at := range a.heard {
		answered = answered || s.index == index && at.After(began.Add(solicitationInterval))
	}
	if !answered {
		maps.DeleteFunc(a.heard, func(s subnet, _ time.Time) bool { return s.index == index })
		return nil
	}
	for _, p := range all {
		if s := (subnet{index, p}); a.heard[s].Before(began) && !a.lost[s] {
			a.lost[s] = true
			lost = append(lost, p)
		}
	}
	return lost
}

func (a *advertised) isLost(index int, p netip.Prefix) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.lost[subnet{index, p}]
}
