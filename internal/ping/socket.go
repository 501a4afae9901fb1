package ping

import (
	"errors"
	"net"
	"os"
	"syscall"

	"github.com/mdlayher/packet"
	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"

	"heraldlb.io/herald/internal/privilege"
	"heraldlb.io/herald/internal/sockets"
)

// socket is a packet socket on one interface. It receives IP packets without the Ethernet header.
type socket struct {
	*packet.Conn
	raw syscall.RawConn
	buf []byte
}

// open opens a socket that receives no packets until its filter is set.
func open(name string) (*socket, error) {
	ifi, err := net.InterfaceByName(name)
	if err != nil {
		return nil, err
	}
	s := &socket{buf: make([]byte, ifi.MTU)}
	err = privilege.With(privilege.NetRaw, func() (err error) {
		s.Conn, err = sockets.Incoming(ifi, packet.Datagram, []bpf.Instruction{bpf.RetConstant{Val: 0}})
		return err
	})
	if err != nil {
		return nil, err
	}
	if s.raw, err = s.SyscallConn(); err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

// receive waits for a packet, and returns it with the interface and MAC of the neighbor that sent it. The packet is
// valid until the next call.
func (s *socket) receive() (b []byte, neighbor *unix.SockaddrLinklayer, err error) {
	var n int
	var from unix.Sockaddr
	waitErr := s.raw.Read(func(fd uintptr) bool {
		n, from, err = unix.Recvfrom(int(fd), s.buf, 0)
		return err != unix.EAGAIN
	})
	if waitErr != nil {
		return nil, nil, waitErr
	}
	if err != nil {
		return nil, nil, os.NewSyscallError("recvfrom", err)
	}
	return s.buf[:n], from.(*unix.SockaddrLinklayer), nil // packet sockets return this type
}

// send sends a packet to a neighbor. It fails instead of waiting.
func (s *socket) send(b []byte, neighbor *unix.SockaddrLinklayer) error {
	var err error
	failed := s.raw.Control(func(fd uintptr) { err = unix.Sendto(int(fd), b, unix.MSG_DONTWAIT, neighbor) })
	return errors.Join(failed, os.NewSyscallError("sendto", err))
}
