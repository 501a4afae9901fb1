package bgp

import (
	"context"
	"fmt"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-kit/log"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/vishvananda/netlink"

	"heraldlb.io/herald/e2etest/nettest"
	"heraldlb.io/herald/e2etest/wait"
	"heraldlb.io/herald/internal/bgp/bfd"
	"heraldlb.io/herald/internal/config"
)

// run runs a Speaker until the test ends.
func run(t *testing.T, s *Speaker) {
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { s.Run(ctx) })
	t.Cleanup(running.Wait)
	t.Cleanup(cancel)
}

// onlyLinkLocal replaces the link-local addresses of an interface.
func onlyLinkLocal(t testing.TB, nl *netlink.Handle, name, wanted string) {
	t.Helper()
	l, err := nl.LinkByName(name)
	check(t, err)
	wait.For(t, name+" is up", func() bool {
		l, err := nl.LinkByName(name)
		return err == nil && l.Attrs().OperState == netlink.OperUp
	})
	addrs, err := nl.AddrList(l, netlink.FAMILY_V6)
	check(t, err)
	for _, a := range addrs {
		if a.IP.IsLinkLocalUnicast() && a.IPNet.String() != wanted {
			check(t, nl.AddrDel(l, &a))
		}
	}
}

// named is the number of names that linkName has returned.
var named atomic.Int32

// linkName returns a new name for a link. Names cannot be used again in this process, because Go caches the index of an
// interface for a minute.
func linkName() string { return fmt.Sprintf("un%d", named.Add(1)) }

// newLink returns a host on a link with only link-local addresses: fe80::11 at the node, and this one at the router.
// name must be from linkName.
func newLink(t *testing.T, name, router string) *host {
	t.Helper()
	h := unlinkedHost(t)
	h.link(name, router)
	return h
}

// link adds such a link to a host.
func (h *host) link(name, router string) {
	h.T.Helper()
	h.Connect(nettest.Wire{Name: name, Here: []string{"fe80::11/64"}, There: []string{router}})
	here, err := netlink.NewHandle()
	check(h.T, err)
	defer here.Close()
	onlyLinkLocal(h.T, here, name, "fe80::11/64")
	onlyLinkLocal(h.T, h.NL, name, router)
}

func unnumberedFRR(link string) string {
	return strings.ReplaceAll(`
router bgp 64513
 bgp router-id 192.0.2.1
 no bgp ebgp-requires-policy
 neighbor LINK interface remote-as external
 neighbor LINK password secret
 neighbor LINK bfd
 address-family ipv6 unicast
  neighbor LINK activate
 exit-address-family

bfd
`, "LINK", link)
}

func TestUnnumberedFRR(t *testing.T) {
	link := linkName()
	h := newLink(t, link, "fe80::1/64")
	f := newFRR(h, unnumberedFRR(link))
	peers := peersOf(t, "tor {interface: "+link+", myASN: 64512, dynamicASN: external, passwordSecret: {name: s}}")
	peers[0].Password = "secret"
	peers[0].BFD = &config.BFDProfile{ReceiveInterval: 300 * time.Millisecond, TransmitInterval: 300 * time.Millisecond, DetectMultiplier: 3}
	s := newSpeaker(t)
	monitor, err := bfd.New(log.NewNopLogger(), prometheus.NewRegistry(), s.PathChanged)
	check(t, err)
	t.Cleanup(func() { check(t, monitor.Close()) })
	s.Watch(monitor)
	run(t, s)
	s.Set(peers, toAll("203.0.113.1/32", "2001:db8:2::1/128"))
	found := func(f *frr, router string) {
		t.Helper()
		for _, prefix := range []string{"203.0.113.1/32", "2001:db8:2::1/128"} {
			has(t, f.route, prefix, "64512", "fe80::11")
			wait.For(t, "the router's kernel sends "+prefix+" to the node", func() bool { return h.sendsTo(prefix) == "fe80::11" })
		}
		wait.For(t, "BFD is up, with "+router, func() bool {
			got := sessionOf(s, "tor")
			return got.Address == netip.MustParseAddr(router+"%"+link) && got.BFD != nil && got.BFD.State == bfd.Up
		})
	}
	found(f, "fe80::1")

	t.Log("another router replaces it")
	f.stop()
	there, err := h.NL.LinkByName(link)
	check(t, err)
	check(t, h.NL.LinkSetDown(there)) // which takes its addresses
	check(t, h.NL.AddrAdd(there, nettest.Address(t, "fe80::2/64")))
	wait.For(t, "the node's kernel reports it", func() bool { // at most once a second
		here, err := netlink.LinkByName(link)
		return err == nil && here.Attrs().OperState != netlink.OperUp
	})
	check(t, h.NL.LinkSetUp(there))
	onlyLinkLocal(t, h.NL, link, "fe80::2/64")
	found(newFRR(h, unnumberedFRR(link)), "fe80::2")
}

// sendsTo returns the next hop of a prefix in the host's kernel, or an empty string.
func (h *host) sendsTo(prefix string) string {
	family := netlink.FAMILY_V4
	if strings.Contains(prefix, ":") {
		family = netlink.FAMILY_V6
	}
	routes, err := h.NL.RouteList(nil, family)
	check(h.T, err)
	for _, r := range routes {
		if r.Dst == nil || r.Dst.String() != prefix {
			continue
		}
		if via, is := r.Via.(*netlink.Via); is {
			return via.Addr.String()
		}
		return r.Gw.String()
	}
	return ""
}

func TestUnnumberedBIRD(t *testing.T) {
	link := linkName()
	b := newBIRD(newLink(t, link, "fe80::1/64"), unnumberedBIRD(link))
	s := newSpeaker(t)
	run(t, s)
	s.Set(peersOf(t, "tor {interface: "+link+", myASN: 64512, peerASN: 64513}"), toAll("203.0.113.1/32", "2001:db8:2::1/128"))
	has(t, b.route, "203.0.113.1/32", "BGP.as_path: 64512", "BGP.next_hop: :: fe80::11", "via fe80::11 on "+link)
	has(t, b.route, "2001:db8:2::1/128", "BGP.as_path: 64512", "via fe80::11 on "+link)
}

func unnumberedBIRD(link string) string {
	return `
protocol radv { interface "` + link + `" { max ra interval 10; default lifetime 0; }; }
protocol bgp nodes {
  local as 64513; neighbor range fe80::/10 as 64512; interface "` + link + `";
  ipv4 { import all; export none; extended next hop; };
  ipv6 { import all; export none; };
}
`
}

func TestRoutersWithTheSameLinkLocalAddressReceiveTheirOwnRoutes(t *testing.T) {
	first, second := linkName(), linkName()
	b := newBIRD(newLink(t, first, "fe80::1/64"), unnumberedBIRD(first))
	c := newBIRD(newLink(t, second, "fe80::1/64"), unnumberedBIRD(second))
	s := newSpeaker(t)
	run(t, s)
	peers := peersOf(t,
		"first {interface: "+first+", myASN: 64512, peerASN: 64513}",
		"second {interface: "+second+", myASN: 64512, peerASN: 64513}",
	)
	s.Set(peers, prefixes(map[string][]Route{
		"203.0.113.1/32": {{Peers: []string{"first"}}},
		"203.0.113.2/32": {{Peers: []string{"second"}}},
		"203.0.113.3/32": {{Peers: []string{"first"}, Communities: config.Communities{Standard: []uint32{1<<16 | 1}}}, {Peers: []string{"second"}, Communities: config.Communities{Standard: []uint32{1<<16 | 2}}}},
	}))
	has(t, b.route, "203.0.113.3/32", "(1,1)")
	has(t, c.route, "203.0.113.3/32", "(1,2)")
	has(t, b.route, "203.0.113.1/32")
	has(t, c.route, "203.0.113.2/32")
	if b.route("203.0.113.2/32") != "" || c.route("203.0.113.1/32") != "" {
		t.Error("a router received the other's routes")
	}
	since := upSince(t, s, "second")
	s.change(peers[1:], nil)
	hasNot(t, b.route, "203.0.113.3/32")
	if got := sessionOf(s, "second"); got.State != Established || got.Since != since {
		t.Errorf("the other session was affected: %+v", got)
	}
}
