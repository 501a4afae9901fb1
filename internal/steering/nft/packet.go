package nft

import (
	"errors"
	"fmt"
	"net/netip"

	"golang.org/x/sys/unix"

	"heraldlb.io/herald/internal/sockets"
)

// errNoRoute means that no probe can be sent to an address, so that nothing is known.
var errNoRoute = errors.New("this node has no route to the address")

// packet is a UDP packet, or the first one of a TCP connection.
type packet struct {
	kind     int        // of its socket
	from     netip.Addr // need not be an address of this node; the zero Addr for the one that the kernel chooses
	to       netip.AddrPort
	ttl      int
	priority uint32
}

// send sends the packet, and returns its socket, which the caller closes. It is no error if a rule drops the packet.
func (p packet) send() (socket int, err error) {
	domain := unix.AF_INET
	if p.to.Addr().Is6() {
		domain = unix.AF_INET6
	}
	socket, err = unix.Socket(domain, p.kind|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
	if errors.Is(err, unix.EAFNOSUPPORT) {
		return 0, errNoRoute
	}
	if err != nil {
		return 0, fmt.Errorf("open a socket for a self-test: %w", err)
	}
	if err := p.sendBy(socket); err != nil {
		unix.Close(socket)
		return 0, err
	}
	return socket, nil
}

func (p packet) sendBy(socket int) error {
	level, ttl, transparent := unix.SOL_IP, unix.IP_TTL, unix.IP_TRANSPARENT
	if p.to.Addr().Is6() {
		level, ttl, transparent = unix.SOL_IPV6, unix.IPV6_UNICAST_HOPS, unix.IPV6_TRANSPARENT
	}
	err := errors.Join(
		unix.SetsockoptInt(socket, level, ttl, p.ttl),
		unix.SetsockoptInt(socket, unix.SOL_SOCKET, unix.SO_PRIORITY, int(p.priority)))
	if p.from.IsValid() {
		err = errors.Join(err, unix.SetsockoptInt(socket, level, transparent, 1))
		err = errors.Join(err, unix.Bind(socket, socketAddress(netip.AddrPortFrom(p.from, 0))))
	}
	if err != nil {
		return fmt.Errorf("prepare a test packet to %s: %w", p.to, err)
	}
	if err := unix.Connect(socket, socketAddress(p.to)); err != nil && !errors.Is(err, unix.EINPROGRESS) {
		return errNoRoute
	}
	if p.kind == unix.SOCK_DGRAM {
		_, _ = unix.Write(socket, []byte("herald")) // the counters say what has become of it
	}
	return nil
}

func socketAddress(a netip.AddrPort) unix.Sockaddr {
	_, addr := sockets.Address(a)
	return addr
}

func sourcePort(socket int) (uint16, error) {
	addr, err := unix.Getsockname(socket)
	switch a := addr.(type) {
	case *unix.SockaddrInet4:
		return uint16(a.Port), nil
	case *unix.SockaddrInet6:
		return uint16(a.Port), nil
	}
	return 0, fmt.Errorf("read the port of a test packet: %w", err)
}
