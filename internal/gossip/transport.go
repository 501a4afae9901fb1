package gossip

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"syscall"
	"time"

	"github.com/hashicorp/memberlist"

	"heraldlb.io/herald/internal/clients"
)

// labelHeader is the first byte of a packet with a cluster label. The length of the label and the label follow.
const labelHeader = 244

// Memberlist reads a whole message of a TCP connection before it can authenticate it. These are the limits for all such
// connections together. Addresses of nodes have limits of their own, so that no other host can displace them. The bytes are
// just below a power of two, because memberlist doubles its buffer.
const (
	// nodeStreams has room for all members that contact this one at once, and nodeBytes for 25 full states of 10,000 claims.
	nodeStreams, nodeBytes = 512, 15 << 20
	// Other addresses can be those of members too: of a Node that is still unknown here, or of its second network.
	otherStreams, otherBytes = 256, 3 << 20
)

// transport connects memberlist and the ring to the gossip port. It replaces memberlist's own transport, which allocates
// 64 KiB for each received packet.
type transport struct {
	ring    *Ring
	port    Port
	packets chan *memberlist.Packet
	streams chan net.Conn
	done    chan struct{}
	stop    sync.Once
	running sync.WaitGroup

	nodes, others clients.Budget // of received streams
}

func newTransport(ring *Ring, port Port) *transport {
	return &transport{
		ring: ring, port: port,
		packets: make(chan *memberlist.Packet), streams: make(chan net.Conn), done: make(chan struct{}),
		nodes:  clients.Budget{Places: nodeStreams, Bytes: nodeBytes},
		others: clients.Budget{Places: otherStreams, Bytes: otherBytes},
	}
}

// receive begins to receive. What has arrived before waits until then.
func (t *transport) receive() {
	t.running.Go(t.readPackets)
	t.running.Go(t.accept)
}

func (t *transport) readPackets() {
	for t.pause(t.port.Read(t.handlePacket)) {
	}
}

// handlePacket passes a packet to the ring or to memberlist. The caller can use b again afterwards.
func (t *transport) handlePacket(b []byte, from netip.AddrPort) {
	if label := t.ring.sealed.label; len(b) <= len(label) || !bytes.HasPrefix(b, label) { // memberlist authenticates it later
		t.ring.metrics.rejected.WithLabelValues("label").Inc()
		return
	}
	t.ring.udp.received(from.Addr())
	if message, ok := t.ring.sealed.open(b); ok {
		t.ring.handleMessage(message)
		return
	}
	select {
	case t.packets <- &memberlist.Packet{Buf: bytes.Clone(b), From: net.UDPAddrFromAddrPort(from), Timestamp: time.Now()}:
	case <-t.done:
	}
}

func (t *transport) accept() {
	for {
		conn, err := t.port.Accept()
		if err != nil {
			if t.pause(err) {
				continue
			}
			return
		}
		conn = t.admit(conn)
		select {
		case t.streams <- conn:
		case <-t.done:
			conn.Close()
			return
		}
	}
}

// admit puts a connection under the limits for its address.
func (t *transport) admit(conn net.Conn) net.Conn {
	if t.ring.expects(clients.Host(conn.RemoteAddr().String())) {
		return t.nodes.Admit(conn)
	}
	return t.others.Admit(conn)
}

// pause waits briefly after an error, for example when there are too many open files. It returns false if the transport
// is closed.
func (t *transport) pause(err error) bool {
	if errors.Is(err, net.ErrClosed) {
		return false
	}
	select {
	case <-t.done:
		return false
	case <-time.After(10 * time.Millisecond):
		return true
	}
}

func (t *transport) FinalAdvertiseAddr(string, int) (net.IP, int, error) {
	addr := t.port.Addr()
	return addr.Addr().Unmap().AsSlice(), int(addr.Port()), nil
}

func (t *transport) WriteToAddress(b []byte, a memberlist.Address) (time.Time, error) {
	to, err := netip.ParseAddrPort(a.Addr)
	if err != nil {
		return time.Time{}, fmt.Errorf("address of %s: %w", a.Name, err)
	}
	return time.Now(), t.port.Write(b, to)
}

// DialAddressTimeout also reports its result to the ring.
func (t *transport) DialAddressTimeout(a memberlist.Address, timeout time.Duration) (net.Conn, error) {
	to, err := netip.ParseAddrPort(a.Addr)
	if err != nil {
		return nil, fmt.Errorf("address of %s: %w", a.Name, err)
	}
	conn, err := t.port.Dial(to, timeout)
	t.ring.joiner.handleDial(a.Name, errors.Is(err, syscall.ECONNREFUSED))
	if err == nil {
		t.ring.udp.connected(to.Addr(), time.Now())
	}
	return conn, err
}

func (t *transport) WriteTo(b []byte, addr string) (time.Time, error) {
	return t.WriteToAddress(b, memberlist.Address{Addr: addr})
}

func (t *transport) DialTimeout(addr string, timeout time.Duration) (net.Conn, error) {
	return t.DialAddressTimeout(memberlist.Address{Addr: addr}, timeout)
}

func (t *transport) PacketCh() <-chan *memberlist.Packet { return t.packets }
func (t *transport) StreamCh() <-chan net.Conn           { return t.streams }

func (t *transport) Shutdown() error {
	t.stop.Do(func() {
		close(t.done)
		t.port.Close()
	})
	t.running.Wait()
	return nil
}
