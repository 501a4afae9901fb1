package dhcp

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-kit/log"
	"github.com/insomniacslk/dhcp/dhcpv4"
	"github.com/prometheus/client_golang/prometheus"

	"heraldlb.io/herald/internal/network"
)

var (
	addr     = netip.MustParseAddr
	leaseMAC = network.ParseMAC("06:00:00:00:00:01")
	eth0     = network.Interface{
		Name: "eth0", MAC: network.ParseMAC("02:00:00:00:00:11"), ARP: true, IPv4: addr("192.0.2.11"),
		Subnets: []netip.Prefix{netip.MustParsePrefix("192.0.2.0/24")},
	}
)

// lan is a Client on a network in memory. It must be used in a bubble of synctest.
type lan struct {
	*Client
	t    *testing.T
	open atomic.Int32 // sockets

	mu     sync.Mutex
	server func(m *dhcpv4.DHCPv4) [][]byte // the frames that answer a message; nil for no server
	sent   []string                        // see spell
}

func newLAN(t *testing.T) *lan {
	n := &lan{t: t}
	n.Client = New(log.NewNopLogger(), prometheus.NewRegistry(), func(name string) (Conn, error) {
		if name != eth0.Name {
			return nil, errors.New("no such network interface")
		}
		n.open.Add(1)
		return &wire{lan: n, frames: make(chan []byte, 1000), closed: make(chan struct{})}, nil
	})
	t.Cleanup(n.Close)
	return n
}

// ask sets one request. Node n2 uses an address.
func (n *lan) ask(r Request) {
	if r.On.Name == "" {
		r.On = eth0
	}
	n.Set(map[network.MAC]Request{leaseMAC: r}, func(a netip.Addr) string {
		return map[netip.Addr]string{addr("192.0.2.12"): "Node n2"}[a]
	})
}

// serve replaces the servers.
func (n *lan) serve(servers ...*server) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.server = func(m *dhcpv4.DHCPv4) (frames [][]byte) {
		for _, s := range servers {
			if r := s.answer(m, n.Reclaims); r != nil {
				frames = append(frames, frameFrom(r))
			}
		}
		return frames
	}
}

// after lets time pass, and returns the messages that were sent meanwhile.
func (n *lan) after(d time.Duration) []string {
	time.Sleep(d)
	synctest.Wait()
	n.mu.Lock()
	defer n.mu.Unlock()
	sent := n.sent
	n.sent = nil
	return sent
}

// sends lets time pass, and checks the messages.
func (n *lan) sends(d time.Duration, want ...string) {
	n.t.Helper()
	if got := n.after(d); !slices.Equal(got, want) {
		n.t.Fatalf("sent %q, want %q", got, want)
	}
}

// reports checks that the result, as its state followed by the address or the message, contains a part.
func (n *lan) reports(part string) Result {
	n.t.Helper()
	r := n.Results()[leaseMAC]
	got := fmt.Sprint(r.State, " ", r.Message)
	if r.Message == "" {
		got = fmt.Sprint(r.State, " ", r.Addr)
	}
	if !strings.Contains(got, part) {
		n.t.Fatalf("the result is %q, want %q", got, part)
	}
	return r
}

// spell returns the type of a message, and the address that it is about.
func spell(m *dhcpv4.DHCPv4) string {
	switch {
	case m.RequestedIPAddress() != nil:
		return fmt.Sprint(m.MessageType(), " ", m.RequestedIPAddress())
	case m.MessageType() == dhcpv4.MessageTypeRelease:
		return fmt.Sprint(m.MessageType(), " ", m.ClientIPAddr)
	}
	return m.MessageType().String()
}

// wire is a socket of a lan.
type wire struct {
	*lan
	frames chan []byte
	closed chan struct{}
}

func (w *wire) MAC() network.MAC    { return eth0.MAC }
func (w *wire) Gateway() netip.Addr { return addr("192.0.2.1") }

func (w *wire) Close() error {
	w.open.Add(-1)
	close(w.closed)
	return nil
}

func (w *wire) Receive() ([]byte, error) {
	select {
	case frame := <-w.frames:
		return frame, nil
	case <-w.closed:
		return nil, net.ErrClosed
	}
}

func (w *wire) Send(frame []byte) error {
	m, err := dhcpv4.FromBytes(frame[ethernetLen+ipv4Len+udpLen:])
	if err != nil || network.MACFrom(frame[6:12]) != eth0.MAC || !m.IsBroadcast() {
		w.t.Errorf("an invalid frame was sent: %x: %v", frame, err)
		return nil
	}
	if network.MACFrom(m.ClientHWAddr) == eth0.MAC && m.MessageType() != dhcpv4.MessageTypeInform {
		w.t.Errorf("a %v concerns the lease of the node", m.MessageType())
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.sent = append(w.sent, spell(m))
	if w.server != nil {
		for _, answer := range w.server(m) {
			w.frames <- answer
		}
	}
	return nil
}

func frameFrom(m *dhcpv4.DHCPv4) []byte {
	sender := network.ParseMAC("02:00:00:00:00:02")
	frame, _ := frameOf(m, sender, broadcastMAC, broadcast) // it has no VLAN that could be invalid
	return frame
}

// server behaves like dnsmasq for one client.
type server struct {
	self          string   // the default is 192.0.2.2
	free          []string // it offers the first of these, and removes one that is declined
	leased        string
	authoritative bool // it refuses the renewal of an unknown lease, instead of ignoring it
	pings         bool // it offers a requested address only if pings of it are not answered
	refusals      int  // how many requests it refuses
	onlyNodes     bool // messages with other MAC addresses do not reach it
	options       []dhcpv4.Option
}

func (s *server) answer(m *dhcpv4.DHCPv4, silent func(netip.Addr) bool) *dhcpv4.DHCPv4 {
	if s.self == "" {
		s.self = "192.0.2.2"
	}
	reply := func(kind dhcpv4.MessageType, address string) *dhcpv4.DHCPv4 {
		r, _ := dhcpv4.NewReplyFromRequest(m, dhcpv4.WithMessageType(kind), dhcpv4.WithYourIP(net.ParseIP(address)),
			withServer(addr(s.self)), dhcpv4.WithLeaseTime(120)) // it fails only without random numbers
		for _, o := range s.options {
			r.UpdateOption(o)
		}
		return r
	}
	named, selected := m.RequestedIPAddress().String(), m.ServerIdentifier()
	switch kind := m.MessageType(); {
	case s.onlyNodes && network.MACFrom(m.ClientHWAddr) != eth0.MAC:
	case kind == dhcpv4.MessageTypeInform:
		return reply(dhcpv4.MessageTypeAck, "0.0.0.0")
	case kind == dhcpv4.MessageTypeDecline:
		s.free = slices.DeleteFunc(s.free, func(a string) bool { return a == named })
	case kind == dhcpv4.MessageTypeDiscover && slices.Contains(s.free, named) && (!s.pings || silent(addr(named))):
		return reply(dhcpv4.MessageTypeOffer, named)
	case kind == dhcpv4.MessageTypeDiscover && len(s.free) > 0:
		return reply(dhcpv4.MessageTypeOffer, s.free[0])
	case kind != dhcpv4.MessageTypeRequest:
	case selected.String() == s.self && s.refusals > 0:
		s.refusals--
		return reply(dhcpv4.MessageTypeNak, "0.0.0.0")
	case selected.String() == s.self || selected == nil && named == s.leased:
		s.leased = named
		return reply(dhcpv4.MessageTypeAck, named)
	case s.authoritative:
		return reply(dhcpv4.MessageTypeNak, "0.0.0.0")
	}
	return nil
}
