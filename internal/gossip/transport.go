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
)

// labelHeader is the first byte of a packet with a cluster label. The length of the label and the label follow.
const labelHeader = 244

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
}

func newTransport(ring *Ring, port Port) *transport {
	return &transport{
		ring: ring, port: port,
		packets: make(chan *memberlist.Packet), streams: make(chan net.Conn), done: make(chan struct{}),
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
		select {
		case t.streams <- conn:
		case <-t.done:
			conn.Close()
			return
		}
	}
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
