package probe

import (
	"errors"
	"maps"
	"net"
	"net/netip"
	"runtime"
	"strings"
	"testing"

	"github.com/mdlayher/arp"
	"github.com/mdlayher/ethernet"
	"github.com/mdlayher/ndp"
	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"

	"heraldlb.io/herald/e2etest/wait"
)

var (
	clientMAC = net.HardwareAddr{0x02, 0, 0, 0, 0, 0x02}
	aliceMAC  = net.HardwareAddr{0x02, 0, 0, 0, 0, 0x0a}
	bobMAC    = net.HardwareAddr{0x02, 0, 0, 0, 0, 0x0b}

	client4, target4 = netip.MustParseAddr("192.0.2.2"), netip.MustParseAddr("192.0.2.100")
	client6, target6 = netip.MustParseAddr("2001:db8:1::2"), netip.MustParseAddr("2001:db8:1::1:64")
)

// lan puts the test's thread into a fresh network namespace in which br0 is a client's interface on a LAN with the given
// stations, each in a namespace of its own and each holding the addresses. All of it goes with the test.
func lan(t *testing.T, stations map[string]net.HardwareAddr, addresses ...string) {
	t.Helper()
	runtime.LockOSThread() // never unlocked: the thread ends with the test's goroutine, and its namespace with it
	here, err := netns.New()
	if errors.Is(err, unix.EPERM) {
		t.Skip("needs root, and in a container all privileges: makes network namespaces")
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { here.Close() })
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	bridge := &netlink.Bridge{LinkAttrs: netlink.LinkAttrs{Name: "br0", HardwareAddr: clientMAC}}
	must(netlink.LinkAdd(bridge))
	up(t, nil, "br0", "192.0.2.2/24", "2001:db8:1::2/64")
	for name, mac := range stations {
		there, err := netns.New() // this enters it
		must(err)
		must(netns.Set(here))
		t.Cleanup(func() { there.Close() })
		veth := &netlink.Veth{LinkAttrs: netlink.LinkAttrs{Name: name, MasterIndex: bridge.Index},
			PeerName: "eth0", PeerHardwareAddr: mac, PeerNamespace: netlink.NsFd(there)}
		must(netlink.LinkAdd(veth))
		must(netlink.LinkSetUp(veth))
		station, err := netlink.NewHandleAt(there)
		must(err)
		t.Cleanup(station.Close)
		up(t, station, "eth0", addresses...)
	}
}

// up adds addresses to an interface, without duplicate address detection, and sets it up.
func up(t *testing.T, h *netlink.Handle, name string, addresses ...string) {
	t.Helper()
	if h == nil {
		here, err := netlink.NewHandle()
		if err != nil {
			t.Fatal(err)
		}
		defer here.Close()
		h = here
	}
	link, err := h.LinkByName(name)
	if err != nil {
		t.Fatal(err)
	}
	for _, a := range addresses {
		parsed, err := netlink.ParseAddr(a)
		if err != nil {
			t.Fatal(err)
		}
		if parsed.IP.To4() == nil {
			parsed.Flags = unix.IFA_F_NODAD
		}
		if err := h.AddrAdd(link, parsed); err != nil {
			t.Fatal(err)
		}
	}
	if err := h.LinkSetUp(link); err != nil {
		t.Fatal(err)
	}
}

// linkIsUsable waits until a station replies: a bridge port takes a moment to come up.
func linkIsUsable(t *testing.T) {
	t.Helper()
	wait.AtMost(t, patience, "the LAN carries packets", func() bool {
		counts, err := ARP(t.Context(), "br0", netip.MustParseAddr("192.0.2.9"), 1)
		if err != nil {
			t.Fatal(err)
		}
		return len(counts) > 0
	})
}

func TestRepliesOfOneStationAreCounted(t *testing.T) {
	lan(t, map[string]net.HardwareAddr{"alice": aliceMAC}, "192.0.2.9/24", "192.0.2.100/24", "2001:db8:1::1:64/64")
	linkIsUsable(t)
	want := map[string]int{aliceMAC.String(): 20}
	if got, err := ARP(t.Context(), "br0", target4, 20); err != nil || !maps.Equal(got, want) {
		t.Errorf("ARP: %v, %v; want %v", got, err, want)
	}
	if got, err := NDP(t.Context(), "br0", target6, 20); err != nil || !maps.Equal(got, want) {
		t.Errorf("NDP: %v, %v; want %v", got, err, want)
	}

	if got, err := ARP(t.Context(), "br0", netip.MustParseAddr("192.0.2.101"), 2); err != nil || len(got) != 0 {
		t.Errorf("ARP for an unused address: %v, %v", got, err)
	}
	if got, err := NDP(t.Context(), "br0", netip.MustParseAddr("2001:db8:1::1:65"), 2); err != nil || len(got) != 0 {
		t.Errorf("NDP for an unused address: %v, %v", got, err)
	}
}

func TestRepliesOfTwoStationsAreCountedSeparately(t *testing.T) {
	lan(t, map[string]net.HardwareAddr{"alice": aliceMAC, "bob": bobMAC}, "192.0.2.9/24", "192.0.2.100/24", "2001:db8:1::1:64/64")
	linkIsUsable(t)
	want := map[string]int{aliceMAC.String(): 10, bobMAC.String(): 10}
	wait.AtMost(t, patience, "both ports carry packets", func() bool {
		counts, err := ARP(t.Context(), "br0", target4, 1)
		return err == nil && len(counts) == 2
	})
	if got, err := ARP(t.Context(), "br0", target4, 10); err != nil || !maps.Equal(got, want) {
		t.Errorf("ARP: %v, %v; want %v", got, err, want)
	}
	if got, err := NDP(t.Context(), "br0", target6, 10); err != nil || !maps.Equal(got, want) {
		t.Errorf("NDP: %v, %v; want %v", got, err, want)
	}
}

func TestInvalidQueriesReturnErrors(t *testing.T) {
	for name, c := range map[string]struct {
		err  error
		want string
	}{
		"ARP for an IPv6 address": {second(ARP(t.Context(), "lo", target6, 1)), "use NDP"},
		"NDP for an IPv4 address": {second(NDP(t.Context(), "lo", target4, 1)), "use ARP"},
		"an unknown interface":    {second(ARP(t.Context(), "nosuch0", target4, 1)), "interface nosuch0"},
	} {
		if c.err == nil || !strings.Contains(c.err.Error(), c.want) {
			t.Errorf("%s: error %v, want one with %q", name, c.err, c.want)
		}
	}
}

func second(_ map[string]int, err error) error { return err }

func TestSourceAddressIsThatOfAHost(t *testing.T) {
	prefixes := []netip.Prefix{
		netip.MustParsePrefix("fe80::2/64"), netip.MustParsePrefix("198.51.100.2/24"), netip.MustParsePrefix("192.0.2.2/24"),
		netip.MustParsePrefix("2001:db8:9::2/64"), netip.MustParsePrefix("2001:db8:1::2/64"),
	}
	for _, c := range []struct{ name, target, want string }{
		{"its own subnet's address", "192.0.2.100", "192.0.2.2"},
		{"any address for one on no subnet", "203.0.113.1", "198.51.100.2"},
		{"its own IPv6 subnet's address", "2001:db8:1::1:64", "2001:db8:1::2"},
		{"a global address rather than link-local", "2001:db8:7::1", "2001:db8:9::2"},
		{"link-local for link-local", "fe80::9", "fe80::2"},
	} {
		if got, ok := source(prefixes, netip.MustParseAddr(c.target)); !ok || got.String() != c.want {
			t.Errorf("%s: queries for %s come from %s", c.name, c.target, got)
		}
	}
	if got, ok := source(prefixes[:1], target4); ok {
		t.Errorf("without an IPv4 address, queries for IPv4 come from %s", got)
	}
}

func TestOnlyRepliesToTheQueryCount(t *testing.T) {
	reply := func(op arp.Operation, sender, to netip.Addr) []byte {
		p, err := arp.NewPacket(op, aliceMAC, sender, clientMAC, to)
		if err != nil {
			t.Fatal(err)
		}
		payload, err1 := p.MarshalBinary()
		frame, err2 := (&ethernet.Frame{Destination: clientMAC, Source: bobMAC, EtherType: ethernet.EtherTypeARP, Payload: payload}).MarshalBinary()
		if err := errors.Join(err1, err2); err != nil {
			t.Fatal(err)
		}
		return frame
	}
	advertise := func(na ndp.NeighborAdvertisement, to netip.Addr, hopLimit byte) []byte {
		message, err1 := ndp.MarshalMessageChecksum(&na, target6, to)
		packet := ipv6Packet(target6, to, message)
		packet[7] = hopLimit
		frame, err2 := (&ethernet.Frame{Destination: clientMAC, Source: bobMAC, EtherType: ethernet.EtherTypeIPv6, Payload: packet}).MarshalBinary()
		if err := errors.Join(err1, err2); err != nil {
			t.Fatal(err)
		}
		return frame
	}
	withMAC := []ndp.Option{&ndp.LinkLayerAddress{Direction: ndp.Target, Addr: aliceMAC}}
	good := advertise(ndp.NeighborAdvertisement{Solicited: true, TargetAddress: target6, Options: withMAC}, client6, 255)
	for _, c := range []struct {
		name  string
		frame []byte
		want  string // empty: no reply about the target
	}{
		{"a reply", reply(arp.OperationReply, target4, client4), aliceMAC.String()},
		{"a request", reply(arp.OperationRequest, target4, client4), ""},
		{"a reply about another address", reply(arp.OperationReply, client4, client4), ""},
		{"a gratuitous reply", reply(arp.OperationReply, target4, target4), ""},
		{"invalid ARP", []byte{1, 2, 3}, ""},
		{"an advertisement", good, aliceMAC.String()},
		{"one without a link-layer option", advertise(ndp.NeighborAdvertisement{Solicited: true, TargetAddress: target6}, client6, 255), bobMAC.String()},
		{"an unsolicited one", advertise(ndp.NeighborAdvertisement{TargetAddress: target6, Options: withMAC}, client6, 255), ""},
		{"one about another address", advertise(ndp.NeighborAdvertisement{Solicited: true, TargetAddress: client6, Options: withMAC}, client6, 255), ""},
		{"one to another host", advertise(ndp.NeighborAdvertisement{Solicited: true, TargetAddress: target6, Options: withMAC}, target6, 255), ""},
		{"one that a router forwarded", advertise(ndp.NeighborAdvertisement{Solicited: true, TargetAddress: target6, Options: withMAC}, client6, 254), ""},
		{"a truncated one", good[:len(good)-1], ""},
		{"invalid NDP", []byte{1, 2, 3}, ""},
	} {
		got := ""
		if target, mac, ok := parseARPReply(c.frame, client4); ok && target == target4 {
			got = mac
		}
		if target, mac, ok := parseAdvertisement(c.frame, client6); ok && target == target6 {
			got += mac
		}
		if got != c.want {
			t.Errorf("%s gives %q, want %q", c.name, got, c.want)
		}
	}
}
