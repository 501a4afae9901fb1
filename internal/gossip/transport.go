package gossip

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"sync"
	"syscall"
	"time"

	"github.com/hashicorp/memberlist"
	"golang.org/x/sys/unix"

	"heraldlb.io/herald/internal/idle"
	"heraldlb.io/herald/internal/sockets"
)

const (
	// readBuffer is the size of the socket's receive buffer. It has room for a few thousand packets, so that a burst of
	// claims does not displace probes.
	readBuffer = 2 << 20

	// bindTries is the number of attempts to find a port that is free for both TCP and UDP.
	bindTries = 10

	// labelHeader is the first byte of a packet with a cluster label. The length of the label and the label follow.
	labelHeader = 244
)

// listener is the gossip port.
type listener interface {
	memberlist.NodeAwareTransport
	port() int
	// receive begins to receive. What has arrived before waits until then.
	receive()
	// unread reports whether a packet has arrived that was not handled yet.
	unread() bool
}

// transport is a listener with sockets: UDP for packets and TCP for streams, on one address. It replaces memberlist's own
// transport, which allocates 64 KiB for each received packet.
type transport struct {
	ring    *Ring
	udp     *net.UDPConn
	inbox   *sockets.Inbox // of udp
	out     int            // socket for sending, which Go's scheduler does not poll
	sending sync.RWMutex   // read-locked while out is in use, and locked to close it
	tcp     *net.TCPListener
	packets chan *memberlist.Packet
	streams chan net.Conn
	done    chan struct{}
	stop    sync.Once
	running sync.WaitGroup
}

func newTransport(ring *Ring) *transport {
	return &transport{
		ring: ring, packets: make(chan *memberlist.Packet), streams: make(chan net.Conn), done: make(chan struct{}),
	}
}

func listen(bind netip.AddrPort, ring *Ring) (listener, error) {
	tcp, udp, err := bindBoth(bind)
	for try := 1; err != nil && bind.Port() == 0 && try < bindTries; try++ {
		tcp, udp, err = bindBoth(bind)
	}
	if err != nil {
		return nil, err
	}
	_ = udp.SetReadBuffer(readBuffer) // a smaller buffer is acceptable
	raw, err := udp.SyscallConn()
	if err != nil {
		return nil, errors.Join(err, tcp.Close(), udp.Close())
	}
	out, err := openSender(bind.Addr())
	if err != nil {
		return nil, errors.Join(err, tcp.Close(), udp.Close())
	}
	t := newTransport(ring)
	t.udp, t.inbox, t.out, t.tcp = udp, sockets.NewInbox(raw), out, tcp
	return t, nil
}

func (t *transport) receive() {
	t.running.Go(t.readPackets)
	t.running.Go(t.accept)
}

func bindBoth(bind netip.AddrPort) (*net.TCPListener, *net.UDPConn, error) {
	listen := net.ListenConfig{Control: sockets.Control}
	tcp, err := listen.Listen(context.Background(), "tcp", bind.String())
	if err != nil {
		return nil, nil, err
	}
	port := uint16(tcp.Addr().(*net.TCPAddr).Port)
	udp, err := listen.ListenPacket(context.Background(), "udp", netip.AddrPortFrom(bind.Addr(), port).String())
	if err != nil {
		tcp.Close()
		return nil, nil, err
	}
	return tcp.(*net.TCPListener), udp.(*net.UDPConn), nil
}

func openSender(from netip.Addr) (fd int, err error) {
	family, addr := sockets.Address(netip.AddrPortFrom(from, 0))
	fd, err = unix.Socket(family, unix.SOCK_DGRAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return -1, os.NewSyscallError("socket", err)
	}
	if err = errors.Join(os.NewSyscallError("bind", unix.Bind(fd, addr)), sockets.Prioritize(fd)); err != nil {
		unix.Close(fd)
	}
	return fd, err
}

func (t *transport) port() int    { return t.tcp.Addr().(*net.TCPAddr).Port }
func (t *transport) unread() bool { return t.inbox.Unread() }

func (t *transport) readPackets() {
	buf := make([]byte, 1<<16)
	var n int
	var from netip.AddrPort
	next := t.inbox.Receiver(func(fd int) (err error) {
		n, from, err = idle.ReceiveFrom(fd, buf)
		return err
	})
	for {
		if err := next(); err == nil {
			t.handlePacket(buf[:n], from)
		} else if !t.pause(err) {
			return
		}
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
		conn, err := t.tcp.Accept()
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

func (t *transport) FinalAdvertiseAddr(ip string, port int) (net.IP, int, error) {
	addr, err := netip.ParseAddr(ip)
	if err != nil {
		return nil, 0, err
	}
	return addr.Unmap().AsSlice(), port, nil
}

func (t *transport) WriteToAddress(b []byte, a memberlist.Address) (time.Time, error) {
	to, err := netip.ParseAddrPort(a.Addr)
	if err != nil {
		return time.Time{}, fmt.Errorf("address of %s: %w", a.Name, err)
	}
	t.sending.RLock()
	defer t.sending.RUnlock()
	return time.Now(), os.NewSyscallError("sendto", idle.SendTo(t.out, b, to))
}

func (t *transport) DialAddressTimeout(a memberlist.Address, timeout time.Duration) (net.Conn, error) {
	return (&net.Dialer{Timeout: timeout, Control: sockets.Control}).Dial("tcp", a.Addr)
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
		t.tcp.Close()
		t.udp.Close()
		t.sending.Lock()
		defer t.sending.Unlock()
		unix.Close(t.out)
		t.out = -1
	})
	t.running.Wait()
	return nil
}

// dialObserver reports the results of memberlist's TCP connections to the ring.
type dialObserver struct {
	memberlist.NodeAwareTransport
	ring *Ring
}

func (w dialObserver) DialAddressTimeout(a memberlist.Address, timeout time.Duration) (net.Conn, error) {
	conn, err := w.NodeAwareTransport.DialAddressTimeout(a, timeout)
	w.ring.joiner.handleDial(a.Name, errors.Is(err, syscall.ECONNREFUSED))
	if to, invalid := netip.ParseAddrPort(a.Addr); err == nil && invalid == nil {
		w.ring.udp.connected(to.Addr(), time.Now())
	}
	return conn, err
}
