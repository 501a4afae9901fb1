package netmon

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-kit/log/level"
	"github.com/mdlayher/ndp"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"heraldlb.io/herald/internal/privilege"
)

// How often, and at which interval, hosts solicit routers (RFC 4861, section 10).
const (
	solicitations        = 3
	solicitationInterval = 4 * time.Second
)

// advertised finds IPv6 subnets that no router advertises any more, although none has deprecated them: a router that restarts with another
// prefix may not know the earlier one, and nodes would use that for hours (RFC 8978). When a subnet appears, all routers on the link are
// asked for their advertisements. Subnets of which none contains anything are lost.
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

// hear handles an event of the kernel about an address, which an advertisement causes. It reports whether the subnet was lost, and whether
// to ask the routers: the caller then calls conclude.
func (a *advertised) hear(u netlink.AddrUpdate, now time.Time) (found, ask bool) {
	p, ok := prefixOf(&u.LinkAddress)
	if !a.wanted.Load() || !ok || !fromRouter(p, u.Flags) {
		return false, false
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.heard == nil {
		a.heard, a.lost, a.asking = map[subnet]time.Time{}, map[subnet]bool{}, map[int]bool{}
	}
	s := subnet{u.LinkIndex, p.Masked()}
	if !u.NewAddr {
		delete(a.heard, s)
		delete(a.lost, s)
		return false, false
	}
	_, known := a.heard[s]
	a.heard[s], found = now, a.lost[s]
	delete(a.lost, s)
	if ask = !known && !a.asking[s.index]; ask {
		a.asking[s.index] = true
	}
	return found, ask
}

// fromRouter reports whether the kernel can have made an address from a router's advertisement: it has a lifetime, and is in a subnet.
func fromRouter(p netip.Prefix, flags int) bool {
	return flags&unix.IFA_F_PERMANENT == 0 && p.Addr().Is6() && p.Addr().IsGlobalUnicast() && !p.IsSingleIP()
}

// conclude returns the subnets that are lost, if routers on the interface were asked from began on, and answered. Otherwise, their next
// advertisement counts as the first one. all are the subnets of the interface's addresses that can be from routers.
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

// FollowRouters sets whether to find out which IPv6 subnets routers no longer advertise.
func (m *Monitor) FollowRouters(follow bool) { m.advertised.wanted.Store(follow) }

// askRouters asks the routers on an interface for their advertisements, until done is closed.
func (m *Monitor) askRouters(done <-chan struct{}, index int) {
	began := time.Now()
	for range solicitations {
		if err := solicit(index); err != nil {
			level.Warn(m.logger).Log("msg", "cannot ask routers for their IPv6 prefixes, so an old one may stay in use until its preferred lifetime is over", "err", err)
		}
		select {
		case <-done:
			m.advertised.conclude(index, nil, began)
			return
		case <-time.After(solicitationInterval):
		}
	}
	if lost := m.advertised.conclude(index, m.addresses.fromRouters(index), began); len(lost) > 0 {
		level.Info(m.logger).Log("msg", "no router advertises these subnets any more", "subnets", fmt.Sprint(lost))
		m.hooks.LinksChanged()
	}
}

// solicit sends a Router Solicitation (RFC 4861, section 4.1). The kernel handles the answers.
func solicit(index int) error {
	ifi, err := net.InterfaceByIndex(index)
	if err != nil {
		return fmt.Errorf("find interface %d: %w", index, err)
	}
	var c *ndp.Conn
	err = privilege.With(privilege.NetRaw, func() (err error) {
		c, _, err = ndp.Listen(ifi, ndp.LinkLocal)
		return err
	})
	if err != nil {
		return fmt.Errorf("solicit routers on %s: %w", ifi.Name, err)
	}
	err = c.WriteTo(&ndp.RouterSolicitation{}, nil, netip.IPv6LinkLocalAllRouters())
	if err = errors.Join(err, c.Close()); err != nil {
		return fmt.Errorf("solicit routers on %s: %w", ifi.Name, err)
	}
	return nil
}
