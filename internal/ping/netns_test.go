package ping

import (
	"encoding/binary"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-kit/log"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/vishvananda/netlink"
	"golang.org/x/net/icmp"
	netipv4 "golang.org/x/net/ipv4"
	netipv6 "golang.org/x/net/ipv6"
	"golang.org/x/sys/unix"

	"heraldlb.io/herald/e2etest/nettest"
	"heraldlb.io/herald/e2etest/parts"
	"heraldlb.io/herald/e2etest/wait"
)

func TestMain(m *testing.M) {
	nettest.Main(m, func() { parts.InstallForTests(parts.NFT) })
}

// nodeMAC is the node's MAC, to which neighbors send packets for Service addresses.
var nodeMAC = net.HardwareAddr{2, 0, 0, 0, 0, 0x11}

// The Services have addresses in the link's subnets, and others that routers would learn by BGP.
const (
	near4, near6 = "192.0.2.100", "2001:db8:1::100"
	far4, far6   = "203.0.113.7", "2001:db8:9::7"
)

type host struct{ *nettest.Host }

func newHost(t testing.TB) *host { return &host{nettest.NewHost(t)} }

// neighbor returns a host on the node's link that knows the MAC for the near addresses.
func neighbor(t testing.TB) *host {
	t.Helper()
	h := newHost(t)
	h.Connect(nettest.Wire{Name: "lan0", MAC: nodeMAC, Here: []string{"192.0.2.11/24", "2001:db8:1::11/64"}, There: []string{"192.0.2.1/24", "2001:db8:1::1/64"}})
	l, err := h.NL.LinkByName("lan0")
	check(t, err)
	for _, a := range []string{near4, near6, fences[near4], fences[near6]} {
		check(t, h.NL.NeighSet(&netlink.Neigh{LinkIndex: l.Attrs().Index, IP: net.ParseIP(a), HardwareAddr: nodeMAC, State: netlink.NUD_PERMANENT}))
	}
	h.Reaches("192.0.2.11", "2001:db8:1::11")
	return h
}

func (h *host) mac(name string) net.HardwareAddr {
	h.T.Helper()
	l, err := h.NL.LinkByName(name)
	check(h.T, err)
	return l.Attrs().HardwareAddr
}

// frames returns a function that sends an IP packet to the node through a wire, from a MAC.
func (h *host) frames(name string, from net.HardwareAddr, packet []byte) (send func()) {
	h.T.Helper()
	var fd int
	h.In(func() (err error) {
		fd, err = unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_CLOEXEC, 0)
		return err
	})
	h.T.Cleanup(func() { unix.Close(fd) })
	l, err := h.NL.LinkByName(name)
	check(h.T, err)
	check(h.T, unix.Bind(fd, &unix.SockaddrLinklayer{Ifindex: l.Attrs().Index}))
	frame := slices.Concat[[]byte](nodeMAC, from, []byte{8, 0}, packet)
	return func() {
		if _, err := unix.Write(fd, frame); err != nil {
			h.T.Fatal(err)
		}
	}
}

// start answers pings of some addresses until the test ends.
func start(t testing.TB, addrs ...string) *Responder {
	t.Helper()
	r := New(log.NewNopLogger(), prometheus.NewRegistry())
	t.Cleanup(r.Close)
	r.Set([]string{"lan0"}, parsed(addrs...))
	listens(t, r, "lan0", true)
	return r
}

// listens waits until an interface has a socket, or has none.
func listens(t testing.TB, r *Responder, name string, want bool) {
	t.Helper()
	wait.For(t, fmt.Sprintf("a socket on %s: %t", name, want), func() bool {
		r.mu.Lock()
		defer r.mu.Unlock()
		l := r.listeners[name]
		return (l != nil && l.socket != nil) == want
	})
}

// patience limits each wait. It is long, for busy machines.
const patience = time.Minute

func parsed(addrs ...string) map[netip.Addr]struct{} {
	out := map[netip.Addr]struct{}{}
	for _, a := range addrs {
		out[netip.MustParseAddr(a)] = struct{}{}
	}
	return out
}

// pinger sends pings from a host, and receives replies and errors.
type pinger struct {
	t     testing.TB
	conns map[bool]*icmp.PacketConn // true for IPv4
}

// asked counts requests of all pingers, because each pinger on a host receives the replies to all of them.
var asked atomic.Uint32

func (h *host) pinger() *pinger {
	h.T.Helper()
	p := &pinger{t: h.T, conns: map[bool]*icmp.PacketConn{}}
	h.In(func() (err error) {
		if p.conns[true], err = icmp.ListenPacket("ip4:icmp", "0.0.0.0"); err == nil {
			p.conns[false], err = icmp.ListenPacket("ip6:ipv6-icmp", "::")
		}
		return err
	})
	h.T.Cleanup(func() {
		for _, c := range p.conns {
			c.Close()
		}
	})
	return p
}

// ask sends an echo request, and returns its sequence number.
func (p *pinger) ask(to string, size int) int {
	p.t.Helper()
	seq := int(asked.Add(1) & 0xffff)
	a := netip.MustParseAddr(to)
	m := icmp.Message{Type: netipv4.ICMPTypeEcho, Body: &icmp.Echo{ID: 7, Seq: seq, Data: make([]byte, size)}}
	if a.Is6() {
		m.Type = netipv6.ICMPTypeEchoRequest
	}
	b, err := m.Marshal(nil)
	check(p.t, err)
	_, err = p.conns[a.Is4()].WriteTo(b, &net.IPAddr{IP: a.AsSlice()})
	check(p.t, err)
	return seq
}

// response is a reply to a request, or an error about one.
type response struct {
	seq  int // of the request
	from string
	kind icmp.Type
	size int // of a reply's data
}

func (h response) replies() bool {
	return h.kind == netipv4.ICMPTypeEchoReply || h.kind == netipv6.ICMPTypeEchoReply
}

// next waits for the next response to any request of the address's family.
func (p *pinger) next(to string) response {
	p.t.Helper()
	conn, proto := p.conns[netip.MustParseAddr(to).Is4()], familyOf(netip.MustParseAddr(to)).icmp
	check(p.t, conn.SetReadDeadline(time.Now().Add(patience)))
	buf := make([]byte, maxPacket)
	for {
		n, from, err := conn.ReadFrom(buf)
		if err != nil {
			p.t.Fatalf("no response to a ping of %s: %v", to, err)
		}
		m, err := icmp.ParseMessage(int(proto), buf[:n])
		check(p.t, err)
		h := response{from: from.String(), kind: m.Type}
		if h.replies() {
			echo := m.Body.(*icmp.Echo)
			h.seq, h.size = echo.Seq, len(echo.Data)
			return h
		}
		if about, ok := parse(buf[icmpLen:n]); ok { // an error contains the request
			h.seq = int(binary.BigEndian.Uint16(about.packet[about.headerLen+6:]))
			return h
		}
	}
}

// answered asks, and waits for the reply. It returns what came before it.
func (p *pinger) answered(to string, size int) (before []response) {
	p.t.Helper()
	seq := p.ask(to, size)
	for {
		h := p.next(to)
		if h.seq != seq || !h.replies() {
			before = append(before, h)
			continue
		}
		if h.from != to || h.size != size {
			p.t.Errorf("the reply to a ping of %s with %d bytes is %+v", to, size, h)
		}
		return before
	}
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
