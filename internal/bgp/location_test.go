package bgp

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"syscall"
	"testing"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"heraldlb.io/herald/e2etest/nettest"
	"heraldlb.io/herald/internal/config"
)

// on returns an address of a node. Interface 1 is the loopback interface, 2 leads to the router.
func on(link int, address string, kind addressKind) ownAddress {
	return ownAddress{Addr: netip.MustParseAddr(address), link: link, kind: kind}
}

func TestNextHopOfTheOtherFamily(t *testing.T) {
	four := on(2, "192.0.2.11", stable)
	local := on(2, "fe80::11", stable)
	var unread error
	at := location{}
	for _, c := range []struct {
		when      string
		addresses []ownAddress
		unread    error
		want      string
	}{
		{"without another address, the link-local one is used", []ownAddress{four, local}, nil, "fe80::11"},
		{"even if the interface has just come up", []ownAddress{four, on(2, "fe80::11", unstable)}, nil, "fe80::11"},
		{"a temporary address is not used", []ownAddress{four, on(2, "2001:db8::99", unstable), local}, nil, "fe80::11"},
		{"nor one that moves between nodes", []ownAddress{four, on(2, "2001:db8::100", virtual), local}, nil, "fe80::11"},
		{"nor one of another interface", []ownAddress{four, on(1, "2001:db8::1", stable), local}, nil, "fe80::11"},
		{"the older of two is used", []ownAddress{four, on(2, "2001:db8::11", stable), on(2, "2001:db8::12", stable), local}, nil, "2001:db8::11"},
		{"it is kept when the order changes", []ownAddress{four, on(2, "2001:db8::12", stable), on(2, "2001:db8::11", unstable), local}, nil, "2001:db8::11"},
		{"and while the addresses cannot be read", nil, syscall.EMFILE, "2001:db8::11"},
		{"until it is gone", []ownAddress{four, on(2, "2001:db8::12", stable), local}, nil, "2001:db8::12"},
	} {
		unread = c.unread
		p := peersOf(t, "tor {peerAddress: 192.0.2.1, myASN: 64512, peerASN: 64513, families: [IPv4, IPv6]}")[0]
		var err error
		at, err = locate(p, nodeNetwork{
			addresses: func() ([]ownAddress, error) { return c.addresses, unread },
			route:     func(netip.Addr) (netip.Addr, error) { return four.Addr, nil },
		}, at)
		if err != nil || at.nextHop.String() != c.want {
			t.Errorf("%s: %v, %v, want %s", c.when, at.nextHop, err, c.want)
		}
	}
}

func TestSessionKeepsItsSourceAddress(t *testing.T) {
	all := []ownAddress{on(1, "198.51.100.1", virtual), on(1, "2001:db8:1::1", virtual), on(2, "2001:db8::11", stable)}
	link := 1
	node := nodeNetwork{
		addresses: func() ([]ownAddress, error) { return all, nil },
		index:     func(string) (int, error) { return link, nil },
	}
	p := Peer{BGPPeer: config.BGPPeer{Address: netip.MustParseAddr("2001:db8:9::1"), SourceInterface: "any"}}
	is := func(when string, was location, want string) location {
		t.Helper()
		at, err := locate(p, node, was)
		if err != nil || at.source.String() != want {
			t.Errorf("%s: %v, %v, want %s", when, at.source, err, want)
		}
		return at
	}
	is("a loopback interface has virtual addresses only", location{}, "2001:db8:1::1")
	link = 2
	at := is("another interface", location{}, "2001:db8::11")
	all = []ownAddress{on(2, "2001:db8::10", stable), on(2, "2001:db8::11", stable)}
	is("another address", at, "2001:db8::11")
	node.index = func(string) (int, error) { return 0, syscall.EMFILE }
	is("the network cannot be read", at, "2001:db8::11")
	node.index = func(string) (int, error) { return 0, nil }
	if at, err := locate(p, node, at); err == nil {
		t.Errorf("the interface is gone: %+v", at)
	}
}

// GoBGP ends all sessions of a node if it does not find the interface.
func TestLinkLocalPeerWaitsForItsInterface(t *testing.T) {
	p := Peer{BGPPeer: config.BGPPeer{Address: netip.MustParseAddr("fe80::1"), Interface: "eth1"}}
	link, all := 0, []ownAddress{on(1, "fe80::11", stable), on(1, "fe80::12", stable)}
	node := nodeNetwork{
		addresses: func() ([]ownAddress, error) { return all, nil },
		index:     func(string) (int, error) { return link, nil },
		route:     func(netip.Addr) (netip.Addr, error) { return netip.MustParseAddr("fe80::12"), nil },
	}
	if at, err := locate(p, node, location{}); err == nil || !strings.Contains(err.Error(), "the node has no interface eth1: correct interface") {
		t.Errorf("without the interface: %v, %v", at.source, err)
	}
	link = 1
	at, err := locate(p, node, location{})
	if err != nil || at.source.String() != "fe80::12%eth1" {
		t.Errorf("with it: %v, %v, want the address that the kernel would choose", at.source, err)
	}
	all = nil
	if again, err := locate(p, node, at); err != nil || again.source != at.source {
		t.Errorf("while it is down: %v, %v, want that the session continues", again.source, err)
	}
}

func TestListenerOfAPassivePeerRemainsWithoutARoute(t *testing.T) {
	own := netip.MustParseAddr("192.0.2.11")
	p := Peer{BGPPeer: config.BGPPeer{Address: netip.MustParseAddr("192.0.2.1"), Passive: true}}
	node := nodeNetwork{route: func(netip.Addr) (netip.Addr, error) { return own, nil }}
	at, err := locate(p, node, location{})
	check(t, err)
	node.route = func(netip.Addr) (netip.Addr, error) { return netip.Addr{}, syscall.ENETUNREACH }
	if again, err := locate(p, node, at); err != nil || again.listen.Addr != own {
		t.Errorf("%v, %v, want that the session continues", again.listen, err)
	}
	if _, err := locate(p, node, location{}); !errors.Is(err, syscall.ENETUNREACH) {
		t.Errorf("a new peer: %v, want that it waits", err)
	}
}

func TestKindOf(t *testing.T) {
	for _, c := range []struct {
		what, address string
		flags         int
		want          addressKind
	}{
		{"static", "192.0.2.11/24", unix.IFA_F_PERMANENT, stable},
		{"by DHCP, alone in its prefix", "192.0.2.11/32", 0, stable},
		{"by DHCPv6", "2001:db8::11/128", 0, stable},
		{"by SLAAC", "2001:db8::11/64", unix.IFA_F_MANAGETEMPADDR, stable},
		{"keepalived's, without a length", "192.0.2.100/32", unix.IFA_F_PERMANENT, virtual},
		{"keepalived's, IPv6", "2001:db8::100/128", unix.IFA_F_PERMANENT | unix.IFA_F_NODAD, virtual},
		{"keepalived's, with the length of the subnet", "192.0.2.100/24", unix.IFA_F_PERMANENT | unix.IFA_F_SECONDARY, virtual},
		{"temporary", "2001:db8::99/64", unix.IFA_F_TEMPORARY, unstable},
		{"deprecated", "2001:db8::11/64", unix.IFA_F_DEPRECATED, unstable},
		{"a duplicate", "2001:db8::11/64", unix.IFA_F_PERMANENT | unix.IFA_F_DADFAILED, unstable},
	} {
		a, err := netlink.ParseAddr(c.address)
		check(t, err)
		a.Flags = c.flags
		if got := kindOf(*a); got != c.want {
			t.Errorf("%s: %v, want %v", c.what, got, c.want)
		}
	}
}

// The addresses of an interface change while the session is established.
func TestChangedNextHopIsSent(t *testing.T) {
	h := newHost(t, "up0", nodeAddresses, routerAddresses)
	b := newBIRD(h, `protocol bgp four { local 192.0.2.1 as 64513; neighbor 192.0.2.11 as 64512; passive; ipv4 { import all; export none; }; ipv6 { import all; export none; }; }`)
	s := newSpeaker(t)
	run(t, s)
	peers := peersOf(t, "four {peerAddress: 192.0.2.1, myASN: 64512, peerASN: 64513, families: [IPv4, IPv6]}")
	s.Set(peers, toAll("203.0.113.1/32", "2001:db8:2::1/128"))
	has(t, b.route, "2001:db8:2::1/128", "BGP.next_hop: 2001:db8:1::11")
	since := upSince(t, s, "four")
	l, err := netlink.LinkByName("up0")
	check(t, err)
	check(t, netlink.AddrAdd(l, nettest.Address(t, "2001:db8:1::99/64"))) // which the kernel lists first
	if index, err := interfaceIndex("none"); index != 0 || err != nil {
		t.Errorf("a missing interface: %d, %v", index, err)
	}
	all, err := listAddresses()
	check(t, err)
	if got := pick(all, l.Attrs().Index, false, false, stable, netip.Addr{}); got != netip.MustParseAddr("2001:db8:1::11") {
		t.Errorf("a speaker that starts now uses %v, want the older address", got)
	}
	s.change(peers, toAll("2001:db8:2::2/128"))
	has(t, b.route, "2001:db8:2::2/128", "BGP.next_hop: 2001:db8:1::11")
	check(t, netlink.AddrDel(l, nettest.Address(t, "2001:db8:1::11/64")))
	has(t, b.route, "2001:db8:2::1/128", "BGP.next_hop: 2001:db8:1::99")
	has(t, b.route, "2001:db8:2::2/128", "BGP.next_hop: 2001:db8:1::99")
	if got := sessionOf(s, "four"); got.Since != since {
		t.Errorf("the session was ended: %+v", got)
	}
}

func TestListAddressesCostsOneRequest(t *testing.T) {
	// For most peers, nothing is read.
	plain := peersOf(t, "tor {peerAddress: 192.0.2.1, myASN: 64512, peerASN: 64513}")[0]
	if _, err := locate(plain, nodeNetwork{}, location{}); err != nil {
		t.Error(err)
	}
	h := unlinkedHost(t)
	const pods = 250
	for i := range pods {
		l := &netlink.Veth{LinkAttrs: netlink.LinkAttrs{Name: fmt.Sprintf("pod%d", i)}, PeerName: "eth0", PeerNamespace: h.FD()}
		check(t, netlink.LinkAdd(l))
		there, err := h.NL.LinkByName("eth0")
		check(t, err)
		check(t, h.NL.LinkSetName(there, l.Name))
		check(t, netlink.AddrAdd(l, nettest.Address(t, fmt.Sprintf("10.0.%d.1/32", i))))
	}
	// Each request allocates its whole answer. Unlike time, that does not depend on what else the machine does.
	once := testing.AllocsPerRun(5, func() { _, err := netlink.AddrList(nil, netlink.FAMILY_ALL); check(t, err) })
	ours := testing.AllocsPerRun(5, func() { _, err := listAddresses(); check(t, err) })
	if ours > 1.5*once {
		t.Errorf("for %d interfaces, listAddresses makes %v allocations, and one request to the kernel %v", pods, ours, once)
	}
}

func TestSessionsRemainWhileTheNodesNetworkCannotBeRead(t *testing.T) {
	h := newHost(t, "up0", nodeAddresses, routerAddresses)
	b := newBIRD(h, `protocol bgp four { local 192.0.2.1 as 64513; neighbor 192.0.2.11 as 64512; passive; ipv4 { import all; export none; }; ipv6 { import all; export none; }; }`)
	s := newSpeaker(t)
	peers := peersOf(t, "four {peerAddress: 192.0.2.1, sourceInterface: up0, myASN: 64512, peerASN: 64513, families: [IPv4, IPv6]}")
	s.Set(peers, toAll("203.0.113.1/32"))
	has(t, b.route, "203.0.113.1/32")
	since := upSince(t, s, "four")
	var was syscall.Rlimit
	check(t, syscall.Getrlimit(syscall.RLIMIT_NOFILE, &was))
	none := was
	none.Cur = 3
	check(t, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &none))
	s.change(peers, prefixes(map[string][]Route{"203.0.113.1/32": nil, "203.0.113.2/32": {{}}, "2001:db8:2::1/128": {{}}}))
	check(t, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &was))
	has(t, b.route, "203.0.113.2/32")
	has(t, b.route, "2001:db8:2::1/128", "BGP.next_hop: 2001:db8:1::11")
	hasNot(t, b.route, "203.0.113.1/32")
	if got := sessionOf(s, "four"); got.Since != since {
		t.Errorf("the session was ended: %+v", got)
	}
}

func TestGatewayRemainsThePeerUntilAnotherReplacesIt(t *testing.T) {
	p := peersOf(t, "tor {peerAddressFrom: {defaultGateway: IPv4}, myASN: 64512, peerASN: 64513}")[0]
	one, two := netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("192.0.2.2")
	var got netip.Addr
	for _, c := range []struct {
		when     string
		gateways []netip.Addr
		want     netip.Addr
	}{
		{"no default route", nil, netip.Addr{}},
		{"one appears", []netip.Addr{two}, two},
		{"it gets a second next hop", []netip.Addr{one, two}, two},
		{"it is gone", nil, two},
		{"it is back with another gateway", []netip.Addr{one}, one},
	} {
		var missing string
		got, missing = gatewayFor(p, nodeNetwork{gateways: func(bool, string) []netip.Addr { return c.gateways }}, got)
		if got != c.want || (missing != "") != (c.gateways == nil) {
			t.Errorf("%s: %v, %q, want %v", c.when, got, missing, c.want)
		}
	}
}
