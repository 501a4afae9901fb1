package controller

import (
	"maps"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/insomniacslk/dhcp/dhcpv4"

	"heraldlb.io/herald/internal/network"
)

// leaseServer is a DHCP server in memory, with the habits that do most harm. Like Kea, it blocks declined addresses. Like
// dnsmasq, it repeats offers, and gives a name to the client that asked last. It frees a lease only on a RELEASE.
type leaseServer struct {
	inbox chan serverMessage

	mu     sync.Mutex
	random *rand.Rand
	subnet netip.Prefix
	serverFaults
	leases  map[string]serverLease // by MAC address
	blocked map[netip.Addr]bool
	most    int // leases that it has had at once
}

type serverFaults struct {
	away     bool
	deafTo   string        // a node
	delay    time.Duration // until it reads a message
	wrong    []netip.Addr  // it offers these to new clients
	hesitant bool          // it ignores renewals of leases that it does not know
}

type serverLease struct {
	addr netip.Addr
	name string
	ends time.Time
}

type serverMessage struct {
	*dhcpv4.DHCPv4
	from *serverConn
	due  time.Time
}

const (
	serverLeaseTime = 2 * time.Minute
	frameHeaders    = 14 + 20 + 8 // Ethernet, IPv4 and UDP
)

func newLeaseServer(t *testing.T, subnet string, seed uint64) *leaseServer {
	s := &leaseServer{
		inbox: make(chan serverMessage, 10000), random: rand.New(rand.NewPCG(seed, 1)), subnet: netip.MustParsePrefix(subnet),
		leases: map[string]serverLease{}, blocked: map[netip.Addr]bool{},
	}
	var serving sync.WaitGroup
	serving.Go(func() {
		for m := range s.inbox {
			time.Sleep(time.Until(m.due))
			s.with(func() { s.handle(m) })
		}
	})
	t.Cleanup(func() {
		close(s.inbox)
		serving.Wait()
	})
	return s
}

// with calls a function that uses the server's fields.
func (s *leaseServer) with(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
}

func (s *leaseServer) setFaults(f serverFaults) { s.with(func() { s.serverFaults = f }) }
func (s *leaseServer) forget()                  { s.with(func() { clear(s.leases) }) }

// replace puts a new router with another subnet in its place.
func (s *leaseServer) replace(subnet string) {
	s.with(func() { s.subnet, s.leases = netip.MustParsePrefix(subnet), map[string]serverLease{} })
}

func (s *leaseServer) leaseOf(mac string) (l serverLease) {
	s.with(func() { l = s.leases[mac] })
	return l
}

// counts returns how many leases it has, how many it has had at once, and how many addresses it blocks.
func (s *leaseServer) counts() (now, most, blocked int) {
	s.with(func() { now, most, blocked = len(s.leases), s.most, len(s.blocked) })
	return now, most, blocked
}

// host returns an address of its subnet. It has 1 itself, nodes have 11 to 13, and its range is 30 to 59.
func (s *leaseServer) host(n int) netip.Addr {
	bytes := s.subnet.Addr().As4()
	bytes[3] = byte(n)
	return netip.AddrFrom4(bytes)
}

func (s *leaseServer) addresses() (all []netip.Addr) {
	for n := 30; n < 60; n++ {
		all = append(all, s.host(n))
	}
	return all
}

func (s *leaseServer) nodeInterface(name string, i int) network.Interface {
	return network.Interface{Name: name, ARP: true, IPv4: s.host(11 + i), Subnets: []netip.Prefix{s.subnet}}
}

// grants reports whether a client can have an address.
func (s *leaseServer) grants(mac string, addr netip.Addr) bool {
	for other, l := range s.leases {
		if other != mac && l.addr == addr {
			return false
		}
	}
	return !s.blocked[addr] && slices.Contains(append(s.addresses(), s.wrong...), addr)
}

func (s *leaseServer) offerFor(mac string, requested netip.Addr) netip.Addr {
	all := []netip.Addr{s.leases[mac].addr}
	for _, i := range s.random.Perm(len(s.wrong)) {
		all = append(all, s.wrong[i])
	}
	all = append(append(all, requested), s.addresses()...)
	if i := slices.IndexFunc(all, func(a netip.Addr) bool { return s.grants(mac, a) }); i >= 0 {
		return all[i]
	}
	return netip.Addr{}
}

func (s *leaseServer) handle(m serverMessage) {
	mac, named := m.ClientHWAddr.String(), addrOf(m.RequestedIPAddress().String())
	has, known := s.leases[mac]
	switch m.MessageType() {
	case dhcpv4.MessageTypeInform:
		s.reply(m, dhcpv4.MessageTypeAck, netip.IPv4Unspecified())
	case dhcpv4.MessageTypeDiscover:
		if offer := s.offerFor(mac, named); offer.IsValid() {
			s.reply(m, dhcpv4.MessageTypeOffer, offer)
		}
	case dhcpv4.MessageTypeDecline:
		s.blocked[named] = true
		maps.DeleteFunc(s.leases, func(of string, l serverLease) bool { return of == mac && l.addr == named })
	case dhcpv4.MessageTypeRelease:
		outsideRange := !s.grants(mac, has.addr) // it no longer offers such an address, so no client can find it
		if has.addr.String() == m.ClientIPAddr.String() || outsideRange {
			delete(s.leases, mac)
		}
	case dhcpv4.MessageTypeRequest:
		switch renews := m.ServerIdentifier() == nil; {
		case renews && !known && s.hesitant:
		case renews && known && has.addr != named, !s.grants(mac, named):
			s.reply(m, dhcpv4.MessageTypeNak, netip.IPv4Unspecified())
		default:
			s.bind(mac, serverLease{named, m.HostName(), time.Now().Add(serverLeaseTime)})
			s.reply(m, dhcpv4.MessageTypeAck, named)
		}
	}
}

func (s *leaseServer) bind(mac string, l serverLease) {
	for other, theirs := range s.leases {
		if theirs.name == l.name {
			theirs.name = ""
			s.leases[other] = theirs
		}
	}
	s.leases[mac] = l
	s.most = max(s.most, len(s.leases))
}

func (s *leaseServer) reply(m serverMessage, kind dhcpv4.MessageType, addr netip.Addr) {
	r, _ := dhcpv4.NewReplyFromRequest(m.DHCPv4, dhcpv4.WithMessageType(kind), dhcpv4.WithYourIP(addr.AsSlice()),
		dhcpv4.WithOption(dhcpv4.OptServerIdentifier(s.host(1).AsSlice())),
		dhcpv4.WithOption(dhcpv4.OptIPAddressLeaseTime(serverLeaseTime))) // it fails only without random numbers
	headers := [frameHeaders]byte{14: 0x45} // the client reads only the length of the IPv4 header
	select {
	case m.from.frames <- append(headers[:], r.ToBytes()...):
	default: // it is closed
	}
}

// serverConn is a dhcp.Conn to a leaseServer.
type serverConn struct {
	server *leaseServer
	node   string
	frames chan []byte
	closed chan struct{}
}

func (s *leaseServer) dial(node string) *serverConn {
	return &serverConn{s, node, make(chan []byte, 100), make(chan struct{})}
}

func (c *serverConn) MAC() network.MAC    { return network.MAC{2} }
func (c *serverConn) Gateway() netip.Addr { return netip.Addr{} }

func (c *serverConn) Close() error {
	close(c.closed)
	return nil
}

func (c *serverConn) Receive() ([]byte, error) {
	select {
	case frame := <-c.frames:
		return frame, nil
	case <-c.closed:
		return nil, net.ErrClosed
	}
}

func (c *serverConn) Send(frame []byte) error {
	m, err := dhcpv4.FromBytes(frame[frameHeaders:])
	s := c.server
	s.with(func() {
		// A RELEASE follows an offer at once, and has no answer that would show its loss.
		if err == nil && (!s.away && s.deafTo != c.node || m.MessageType() == dhcpv4.MessageTypeRelease) {
			s.inbox <- serverMessage{m, c, time.Now().Add(s.delay)}
		}
	})
	return err
}
