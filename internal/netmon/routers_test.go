package netmon

import (
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/mdlayher/ndp"
	"github.com/vishvananda/netlink"
	"golang.org/x/net/ipv6"
	"golang.org/x/sys/unix"

	"heraldlb.io/herald/e2etest/nettest"
	"heraldlb.io/herald/e2etest/wait"
)

// router advertises prefixes on one link to the node: when they change, and when it is asked.
type router struct {
	t      *testing.T
	ifname string
	slaac  bool
	index  int // of its own interface
	conn   *ipv6.PacketConn
	last   atomic.Pointer[ndp.RouterAdvertisement]
}

func newRouter(t *testing.T, ifname string, slaac bool) *router {
	h, r := nettest.NewHost(t), &router{t: t, ifname: ifname, slaac: slaac}
	h.Connect(nettest.Wire{Name: ifname, There: []string{"fe80::1/64"}})
	there, err := h.NL.LinkByName(ifname)
	check(t, err)
	r.index = there.Attrs().Index
	h.In(func() (err error) {
		if r.conn, err = openICMP(); err != nil {
			return err
		}
		return r.conn.JoinGroup(&net.Interface{Index: r.index}, &net.IPAddr{IP: net.IPv6linklocalallrouters})
	})
	check(t, r.conn.SetControlMessage(ipv6.FlagHopLimit, true))
	var answering sync.WaitGroup
	t.Cleanup(func() { r.conn.Close(); answering.Wait() })
	answering.Go(func() {
		for buf := make([]byte, 1500); ; {
			n, control, _, err := r.conn.ReadFrom(buf)
			if err != nil {
				return
			}
			m, _ := ndp.ParseMessage(buf[:n]) // nil for other messages
			if _, asked := m.(*ndp.RouterSolicitation); asked && control.HopLimit == ndp.HopLimit && r.last.Load() != nil {
				_ = send(r.conn, r.index, r.last.Load(), net.IPv6linklocalallnodes) // the test may be over
			}
		}
	})
	wait.For(t, "the node can solicit routers on "+ifname, func() bool { return solicit(linkOf(t, ifname).Attrs().Index) == nil })
	return r
}

// advertise replaces the prefixes. Each is 2001:db8:name::/64.
func (r *router) advertise(names ...string) {
	m := &ndp.RouterAdvertisement{ManagedConfiguration: !r.slaac}
	for _, name := range names {
		p := prefixOption(name, 4*time.Hour)
		p.AutonomousAddressConfiguration = r.slaac
		m.Options = append(m.Options, p)
	}
	r.last.Store(m)
	check(r.t, send(r.conn, r.index, m, net.IPv6linklocalallnodes))
}

func prefixOption(name string, preferred time.Duration) *ndp.PrefixInformation {
	return &ndp.PrefixInformation{Prefix: prefix(name).Addr(), PrefixLength: 64, OnLink: true,
		ValidLifetime: 24 * time.Hour, PreferredLifetime: preferred}
}

func prefix(name string) netip.Prefix { return netip.MustParsePrefix("2001:db8:" + name + "::/64") }

// lease returns a host address with a lifetime, like those that a DHCPv6 client adds.
func lease(t *testing.T, name string) *netlink.Addr {
	a := nettest.Address(t, "2001:db8:"+name+"::11/128")
	a.ValidLft, a.PreferedLft, a.Flags = 86400, 14400, a.Flags|unix.IFA_F_NOPREFIXROUTE
	return a
}

// Routers restart with prefix b, and have forgotten prefix a. Each story has a link of its own. They happen at once, because
// routers are asked for twelve seconds.
func TestPrefixThatTheRouterHasForgottenIsDeprecated(t *testing.T) {
	address := func(r *router, a *netlink.Addr) { check(t, netlink.AddrAdd(linkOf(t, r.ifname), a)) }
	onLink := func(r *router, name string, protocol netlink.RouteProtocol) {
		to := route(t, r.ifname, prefix(name).String(), "")
		to.Protocol, to.Priority = protocol, 1000+to.LinkIndex
		check(t, netlink.RouteAdd(to))
	}
	withOldLease := func(r *router) { address(r, lease(t, "a")); r.advertise("a") }
	restart := func(r *router) { r.advertise("b") }
	stories := []struct {
		name          string
		slaac         bool
		before, after func(*router)
		subnets       int // before
	}{
		{"SLAAC", true, func(r *router) { r.advertise("a") }, restart, 1},
		{"SLAAC and DHCPv6 together", true, withOldLease, restart, 1},
		{"DHCPv6, and the node still has its old address", false, withOldLease, restart, 1},
		{"DHCPv6, and the node has only its new address", false, withOldLease, func(r *router) {
			address(r, lease(t, "b"))
			check(t, netlink.AddrDel(linkOf(t, r.ifname), lease(t, "a")))
			restart(r)
		}, 1},
		{"a network manager adds the routes, and not the kernel", false, func(r *router) {
			check(t, os.WriteFile("/proc/sys/net/ipv6/conf/"+r.ifname+"/accept_ra", []byte("0"), 0))
			withOldLease(r)
			onLink(r, "a", unix.RTPROT_RA)
		}, func(r *router) { restart(r); onLink(r, "b", unix.RTPROT_RA) }, 1},
		{"a prefix that is still advertised stays", false,
			func(r *router) { address(r, lease(t, "a")); r.advertise("a", "c") }, func(r *router) { r.advertise("b", "c") }, 2},
		{"static routes and addresses stay", false, func(r *router) {
			r.advertise("a", "1", "2")
			address(r, nettest.Address(t, "2001:db8:1::11/128"))
			onLink(r, "2", unix.RTPROT_STATIC)
			onLink(r, "3", unix.RTPROT_BOOT)
			address(r, lease(t, "3"))
			onLink(r, "4", unix.RTPROT_KERNEL)
		}, restart, 5},
	}
	w := newWatcher(t)
	w.start()
	var routers []*router
	for i, s := range stories {
		r := newRouter(t, fmt.Sprint("lan", i), s.slaac)
		routers = append(routers, r)
		s.before(r)
		wait.For(t, s.name+": the first subnets", func() bool { return len(w.link(r.ifname).Subnets) == s.subnets })
	}
	w.FollowRouters(true)
	for i, s := range stories {
		s.after(routers[i])
	}
	for i, s := range stories {
		r := routers[i]
		wait.For(t, s.name+": a subnet is deprecated", func() bool { return len(w.link(r.ifname).Deprecated) > 0 })
		w.list() // the last list may have been made while further subnets were lost
		if l := w.link(r.ifname); !slices.Equal(l.Deprecated, []netip.Prefix{prefix("a")}) || !slices.Contains(l.Subnets, prefix("b")) {
			t.Errorf("%s: of %v, %v are deprecated; want b among the subnets, and only a deprecated", s.name, l.Subnets, l.Deprecated)
		}
	}
	for i, s := range stories {
		r := routers[i]
		r.advertise("a", "b")
		wait.For(t, s.name+": the old prefix is advertised again", func() bool { return len(w.link(r.ifname).Deprecated) == 0 })
	}
}

func TestPreferredPrefixes(t *testing.T) {
	advertisement := func(options ...ndp.Option) []byte {
		b, err := ndp.MarshalMessage(&ndp.RouterAdvertisement{Options: options})
		check(t, err)
		return b
	}
	a := advertisement(prefixOption("a", time.Hour))
	with := func(at int, value byte) []byte { b := slices.Clone(a); b[at] = value; return b }
	for _, c := range []struct {
		name    string
		message []byte
		want    string
	}{
		{"one is deprecated", advertisement(prefixOption("a", 0), prefixOption("b", time.Hour)), "[2001:db8:b::/64]"},
		{"a list of name servers is empty", append(slices.Clone(a), 25, 1, 0, 0, 0, 0, 0, 0), "[2001:db8:a::/64]"},
		{"it is a solicitation", with(0, 133), "[]"},
		{"an option has no length", with(17, 0), "[]"},
		{"the prefix option is too short", with(17, 1)[:24], "[]"},
		{"the prefix is too long", with(18, 129), "[]"},
		{"it ends within an option", a[:40], "[]"},
		{"it ends within the header", a[:8], "[]"},
	} {
		if got := fmt.Sprint(preferredPrefixes(c.message)); got != c.want {
			t.Errorf("%s: %s, want %s", c.name, got, c.want)
		}
	}
}
