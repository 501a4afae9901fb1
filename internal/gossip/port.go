package gossip

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"os"
	"sync"
	"time"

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
)

// Port is the gossip port: UDP for packets and TCP for streams, on one address.
type Port interface {
	Addr() netip.AddrPort
	// Read passes each received packet to handle until there is an error. The buffer is reused.
	Read(handle func(packet []byte, from netip.AddrPort)) error
	// Unread reports whether a packet has arrived that was not handled yet.
	Unread() bool
	// Write sends a packet without waiting.
	Write(packet []byte, to netip.AddrPort) error
	Accept() (net.Conn, error)
	// Dial returns ECONNREFUSED if the node is up, but nothing listens there.
	Dial(to netip.AddrPort, timeout time.Duration) (net.Conn, error)
	// Close makes Read and Accept return [net.ErrClosed].
	Close()
}

// socketPort is a Port with the kernel's sockets.
type socketPort struct {
	udp     *net.UDPConn
	inbox   *sockets.Inbox // of udp
	out     int            // socket for sending, which Go's scheduler does not poll
	sending sync.RWMutex   // read-locked while out is in use, and locked to close it
	tcp     *net.TCPListener
}

func listen(bind netip.AddrPort) (Port, error) {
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
	return &socketPort{udp: udp, inbox: sockets.NewInbox(raw), out: out, tcp: tcp}, nil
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

func (p *socketPort) Addr() netip.AddrPort      { return p.tcp.Addr().(*net.TCPAddr).AddrPort() }
func (p *socketPort) Unread() bool              { return p.inbox.Unread() }
func (p *socketPort) Accept() (net.Conn, error) { return p.tcp.Accept() }

func (p *socketPort) Read(handle func([]byte, netip.AddrPort)) error {
	buf := make([]byte, 1<<16)
	var n int
	var from netip.AddrPort
	next := p.inbox.Receiver(func(fd int) (err error) {
		n, from, err = idle.ReceiveFrom(fd, buf)
		return err
	})
	for {
		if err := next(); err != nil {
			return err
		}
		handle(buf[:n], from)
	}
}

func (p *socketPort) Write(packet []byte, to netip.AddrPort) error {
	p.sending.RLock()
	defer p.sending.RUnlock()
	return os.NewSyscallError("sendto", idle.SendTo(p.out, packet, to))
}

func (p *socketPort) Dial(to netip.AddrPort, timeout time.Duration) (net.Conn, error) {
	return (&net.Dialer{Timeout: timeout, Control: sockets.Control}).Dial("tcp", to.String())
}

func (p *socketPort) Close() {
	p.tcp.Close()
	p.udp.Close()
	p.sending.Lock()
	defer p.sending.Unlock()
	unix.Close(p.out)
	p.out = -1
}
