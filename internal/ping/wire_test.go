package ping

import (
	"encoding/binary"
	"errors"
	"net"
	"net/netip"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/go-kit/log"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/vishvananda/netlink"
	"golang.org/x/net/icmp"
	netipv4 "golang.org/x/net/ipv4"
	netipv6 "golang.org/x/net/ipv6"
	"golang.org/x/sys/unix"

	"heraldlb.io/herald/e2etest/docs/page"
	"heraldlb.io/herald/e2etest/nettest"
	"heraldlb.io/herald/e2etest/wait"
)

func TestPing(t *testing.T) {
	n := neighbor(t)
	start(t, near4, near6)
	p := n.pinger()
	for _, a := range []string{near4, near6} {
		for _, size := range []int{0, 56, 1400} {
			p.answered(a, size)
		}
	}
}

// fences are addresses that are always served. When a ping of one is answered, earlier pings of the other addresses
// were processed.
var fences = map[string]string{near4: "192.0.2.101", near6: "2001:db8:1::101"}

// replies sends a request with ask, and returns the number of replies.
func (p *pinger) replies(to string, ask func() (seq int)) (count int) {
	p.t.Helper()
	seq := ask()
	for _, h := range p.answered(fences[to], 0) {
		if h.seq == seq && h.replies() {
			count++
		}
	}
	return count
}

func TestOnlyServedAddressesAreAnswered(t *testing.T) {
	n := neighbor(t)
	r := start(t, fences[near4], fences[near6])
	p := n.pinger()
	expect := func(when string, want int) {
		t.Helper()
		for a := range fences {
			if got := p.replies(a, func() int { return p.ask(a, 0) }); got != want {
				t.Errorf("%s, a ping of %s has %d replies, want %d", when, a, got, want)
			}
		}
	}
	expect("before it is served", 0)
	r.Set([]string{"lan0"}, parsed(near4, near6, fences[near4], fences[near6]))
	expect("while it is served", 1)

	// As kube-proxy does in IPVS mode.
	l, err := netlink.LinkByName("lan0")
	check(t, err)
	for _, a := range []string{near4 + "/32", near6 + "/128"} {
		bound, err := netlink.ParseAddr(a)
		check(t, err)
		bound.Flags = unix.IFA_F_NODAD
		check(t, netlink.AddrAdd(l, bound))
		defer func() { _ = netlink.AddrDel(l, bound) }() // already deleted if the test succeeds
		wait.For(t, a+" is a local address", func() bool { return routeType(bound.IP) == unix.RTN_LOCAL })
	}
	expect("while the kernel answers because an interface has it", 1)
	r.SetHidden(true)
	check(t, nft("table inet hide { chain in { type filter hook prerouting priority 0; icmp type echo-request drop; icmpv6 type echo-request drop; }; }"))
	expect("while rules hide the requests from the kernel", 1)
	check(t, nft("delete table inet hide"))
	r.SetHidden(false)
	for _, a := range []string{near4 + "/32", near6 + "/128"} {
		bound, err := netlink.ParseAddr(a)
		check(t, err)
		check(t, netlink.AddrDel(l, bound))
		wait.For(t, a+" is not a local address", func() bool { return routeType(bound.IP) != unix.RTN_LOCAL })
	}
	expect("after its removal from the interface", 1)

	r.Set([]string{"lan0"}, parsed(fences[near4], fences[near6]))
	expect("when it is no longer served", 0)
}

func TestForgedPingsAreNotAnsweredToGroups(t *testing.T) {
	n := neighbor(t)
	start(t, near4, fences[near4])
	p := n.pinger()
	for _, tc := range []struct {
		name, from string
		mac        net.HardwareAddr
		want       int
	}{
		{"a host", "192.0.2.1", n.mac("lan0"), 1},
		{"all hosts of the subnet", "192.0.2.255", n.mac("lan0"), 0},
		{"all hosts", "255.255.255.255", n.mac("lan0"), 0},
		{"a group", "224.0.0.1", n.mac("lan0"), 0},
		{"a group's hardware address", "192.0.2.1", net.HardwareAddr{3, 0, 0, 0, 0, 1}, 0},
	} {
		got := p.replies(near4, func() int {
			seq := asked.Add(1)
			request := message(ipv4, tc.from, near4, ipv4.request, 64, "", func(m []byte) { binary.BigEndian.PutUint16(m[26:], uint16(seq)) })
			n.frames("lan0", tc.mac, request)()
			return int(seq)
		})
		if got != tc.want {
			t.Errorf("a ping from %s has %d replies, want %d", tc.name, got, tc.want)
		}
	}
}

func TestOtherPacketsDoNotPassTheFilter(t *testing.T) {
	n := neighbor(t)
	r := start(t, near4)
	p := n.pinger()
	passed := func() int {
		r.mu.Lock()
		defer r.mu.Unlock()
		stats, err := r.listeners["lan0"].socket.Stats()
		check(t, err)
		return int(stats.Packets)
	}
	for range 100 {
		p.answered("192.0.2.11", 56) // by the kernel
		p.answered("2001:db8:1::11", 56)
	}
	if got := passed(); got != 0 {
		t.Errorf("%d packets passed the filter, want 0", got)
	}
	p.answered(near4, 56)
	if got := passed(); got != 1 {
		t.Errorf("%d packets passed the filter, want 1", got)
	}
}

func TestInterfaceIsCreatedAgain(t *testing.T) {
	old := neighbor(t)
	start(t, near4, near6)
	old.pinger().answered(near4, 0)
	l, err := netlink.LinkByName("lan0")
	check(t, err)
	check(t, netlink.LinkDel(l))
	neighbor(t).Reaches(near4, near6)
}

// beyondARouter routes the far addresses to this node, and returns a pinger on its link and one behind a router. The
// node and the router forward packets for other hosts, so a request for a far address loops between them until its hop
// limit is reached.
func beyondARouter(t *testing.T) (onLink, remote *pinger) {
	t.Helper()
	router, far := neighbor(t), newHost(t)
	far.Connect(nettest.Wire{Name: "wan0", From: router.Host, Here: []string{"198.51.100.1/24", "2001:db8:2::1/64"}, There: []string{"198.51.100.2/24", "2001:db8:2::2/64"}})
	node := &netlink.Handle{}
	for _, r := range []struct {
		at      *netlink.Handle
		to, via string
	}{
		{router.NL, "203.0.113.0/24", "192.0.2.11"}, {router.NL, "2001:db8:9::/64", "2001:db8:1::11"},
		{node, "0.0.0.0/0", "192.0.2.1"}, {node, "::/0", "2001:db8:1::1"},
		{far.NL, "0.0.0.0/0", "198.51.100.1"}, {far.NL, "::/0", "2001:db8:2::1"},
	} {
		_, dst, err := net.ParseCIDR(r.to)
		check(t, err)
		check(t, r.at.RouteAdd(&netlink.Route{Dst: dst, Gw: net.ParseIP(r.via)}))
	}
	forward := func() error {
		return errors.Join(os.WriteFile("/proc/sys/net/ipv4/ip_forward", []byte("1"), 0), os.WriteFile("/proc/sys/net/ipv6/conf/all/forwarding", []byte("1"), 0))
	}
	check(t, forward())
	router.In(forward)
	far.Reaches("192.0.2.11", "2001:db8:1::11")
	return router.pinger(), far.pinger()
}

func TestPingInARoutingLoopHasOneReply(t *testing.T) {
	_, p := beyondARouter(t)
	start(t, far4, far6)
	for a, exceeded := range map[string]icmp.Type{far4: netipv4.ICMPTypeTimeExceeded, far6: netipv6.ICMPTypeTimeExceeded} {
		seq, replies, over := p.ask(a, 56), 0, false
		note := func(h response) {
			if h.seq == seq && h.replies() {
				replies++
			}
			over = over || h.seq == seq && h.kind == exceeded
		}
		for !over || replies == 0 {
			note(p.next(a))
		}
		for _, h := range p.answered(a, 56) { // its reply arrives after all responses to the first one
			note(h)
		}
		if replies != 1 {
			t.Errorf("a ping of %s has %d replies, want 1", a, replies)
		}
	}
}

func TestDocumentedRuleSuppressesTheKernelsErrors(t *testing.T) {
	onLink, remote := beyondARouter(t)
	start(t, near4, near6, far4, far6)
	const name = "../../docs/layer2.md"
	text, err := os.ReadFile(name)
	check(t, err)
	doc, err := page.Parse(name, string(text))
	check(t, err)
	for _, b := range doc.Blocks {
		if b.Language == "nft" {
			check(t, nft(strings.ReplaceAll(b.Text, "eth0", "lan0")))
			defer func() { check(t, nft("delete table inet ping")) }()
		}
	}
	for _, p := range []*pinger{onLink, remote} {
		for _, a := range []string{near4, near6, far4, far6, near4, near6, far4, far6} {
			for _, h := range p.answered(a, 56) {
				if !h.replies() { // a late reply of the node itself is accepted
					t.Errorf("beside the reply of %s, there is an error: %+v", a, h)
				}
			}
		}
	}
}

func TestAddressCanBeIgnoredForAMoment(t *testing.T) {
	n := neighbor(t)
	var ignored atomic.Bool
	r := New(log.NewNopLogger(), prometheus.NewRegistry())
	t.Cleanup(r.Close)
	r.Except(func(a netip.Addr) bool { return ignored.Load() && a.String() == near4 })
	r.Set([]string{"lan0"}, parsed(near4, fences[near4]))
	listens(t, r, "lan0", true)
	p := n.pinger()
	for _, want := range []int{1, 0, 1} {
		ignored.Store(want == 0)
		if got := p.replies(near4, func() int { return p.ask(near4, 0) }); got != want {
			t.Errorf("a ping has %d replies, want %d", got, want)
		}
	}
}
