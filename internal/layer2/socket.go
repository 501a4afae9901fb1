package layer2

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"sync"
	"syscall"

	"github.com/mdlayher/packet"
	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"

	"heraldlb.io/herald/internal/idle"
	"heraldlb.io/herald/internal/netmon"
	"heraldlb.io/herald/internal/privilege"
	"heraldlb.io/herald/internal/sockets"
)

// receiveBuffer is the requested size; net.core.rmem_max limits it. The default holds some 280 requests. A host repeats
// a request that was dropped only after a second.
const receiveBuffer = 4 << 20

// socket is a Socket of Linux. It reads and writes the file descriptor itself, because the library would
// allocate an address for each frame.
type socket struct {
	index int // of the interface
	conn  *packet.Conn
	raw   syscall.RawConn
	inbox *sockets.Inbox

	writing sync.Mutex
	out     int // a socket for writes only; -1 when closed
}

func (linux) Open(l netmon.Link, etherType int, filter []bpf.Instruction) (Socket, error) {
	program, err := assemble(l.Index, filter)
	if err != nil {
		return nil, err
	}
	s := &socket{index: l.Index}
	if s.out, err = openQuietSocket(l.Index, etherType, []bpf.Instruction{bpf.RetConstant{}}); err != nil {
		return nil, err
	}
	ifi := &net.Interface{Index: l.Index, Name: l.Name, HardwareAddr: l.MAC[:]}
	err = privilege.With(privilege.NetRaw, func() (err error) {
		s.conn, err = packet.Listen(ifi, packet.Raw, etherType, &packet.Config{Filter: program})
		return err
	})
	if err != nil {
		unix.Close(s.out)
		return nil, err
	}
	s.raw, err = s.conn.SyscallConn()
	if err == nil {
		s.inbox = sockets.NewInbox(s.raw)
		failed := s.raw.Control(func(fd uintptr) {
			// The socket also works with a smaller buffer.
			_ = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_RCVBUF, receiveBuffer)
		})
		err = errors.Join(failed, sockets.Prioritize(s.out))
	}
	if err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

func (s *socket) Close() {
	s.conn.Close()
	s.writing.Lock()
	defer s.writing.Unlock()
	unix.Close(s.out)
	s.out = -1
}

func (s *socket) SetFilter(filter []bpf.Instruction) error {
	program, err := assemble(s.index, filter)
	if err != nil {
		return err
	}
	return s.conn.SetBPF(program)
}

// assemble compiles a filter that also drops frames for VLANs on the interface, which a socket receives too.
func assemble(index int, filter []bpf.Instruction) ([]bpf.RawInstruction, error) {
	program, err := bpf.Assemble(slices.Concat([]bpf.Instruction{bpf.LoadExtension{Num: bpf.ExtInterfaceIndex}}, sockets.Require(uint32(index)), filter))
	if err != nil {
		return nil, fmt.Errorf("assemble the kernel filter: %w", err)
	}
	return program, nil
}

func (s *socket) AllMulticast() error {
	var err error
	ctlErr := s.raw.Control(func(fd uintptr) {
		mreq := unix.PacketMreq{Ifindex: int32(s.index), Type: unix.PACKET_MR_ALLMULTI}
		err = os.NewSyscallError("setsockopt PACKET_MR_ALLMULTI", unix.SetsockoptPacketMreq(int(fd), unix.SOL_PACKET, unix.PACKET_ADD_MEMBERSHIP, &mreq))
	})
	return errors.Join(ctlErr, err)
}

func (s *socket) Counts() (passed, dropped int) {
	stats, err := s.conn.Stats()
	if err != nil {
		return 0, 0 // it is being closed
	}
	return int(stats.Packets), int(stats.Drops)
}

func (s *socket) Write(frame []byte) error {
	s.writing.Lock()
	defer s.writing.Unlock()
	_, err := idle.Write(s.out, frame)
	return err
}

func (s *socket) Unread() bool { return s.inbox.Unread() }

func (s *socket) Read(handle func([]byte)) error {
	buf := make([]byte, maxEthernetLen)
	var n int
	next := s.inbox.Receiver(func(fd int) (err error) {
		n, err = unix.Read(fd, buf)
		return err
	})
	for {
		err := next()
		if errors.Is(err, unix.ENETDOWN) {
			continue // reported once when the interface goes down; the socket works again when it is up
		}
		if err != nil {
			return err
		}
		handle(buf[:n])
	}
}

// polledBuffer is the receive buffer of a polledSocket. It holds some forty frames, which limits the cost of a flood.
const polledBuffer = 16 << 10

// polledSocket is a PolledSocket of Linux.
type polledSocket struct {
	fd  int
	buf []byte
}

func (linux) OpenPolled(index, etherType int, filter []bpf.Instruction) (PolledSocket, error) {
	fd, err := openQuietSocket(index, etherType, filter)
	if err != nil {
		return nil, err
	}
	if err := unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUF, polledBuffer); err != nil {
		unix.Close(fd)
		return nil, os.NewSyscallError("setsockopt SO_RCVBUF", err)
	}
	return &polledSocket{fd: fd, buf: make([]byte, maxEthernetLen)}, nil
}

// openQuietSocket opens a packet socket whose events wake no goroutine. It receives what pass accepts.
func openQuietSocket(index, etherType int, pass []bpf.Instruction) (fd int, err error) {
	program, err := assemble(index, pass)
	if err != nil {
		return -1, err
	}
	filter := make([]unix.SockFilter, len(program))
	for i, p := range program {
		filter[i] = unix.SockFilter{Code: p.Op, Jt: p.Jt, Jf: p.Jf, K: p.K}
	}
	err = privilege.With(privilege.NetRaw, func() (err error) {
		fd, err = unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0) // it receives nothing before it is bound
		return os.NewSyscallError("socket AF_PACKET", err)
	})
	if err != nil {
		return -1, err
	}
	err = errors.Join(
		os.NewSyscallError("setsockopt SO_ATTACH_FILTER", unix.SetsockoptSockFprog(fd, unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]})),
		os.NewSyscallError("bind", unix.Bind(fd, &unix.SockaddrLinklayer{Ifindex: index, Protocol: networkOrder(etherType)})),
	)
	if err != nil {
		unix.Close(fd)
	}
	return fd, err
}

func networkOrder(v int) uint16 {
	return binary.NativeEndian.Uint16(binary.BigEndian.AppendUint16(nil, uint16(v)))
}

func (m *polledSocket) Close() { unix.Close(m.fd) }

func (m *polledSocket) Poll(handle func([]byte)) {
	for range 2 * polledBuffer / arpFrameLen { // a limit, because more frames may arrive meanwhile
		n, err := idle.Read(m.fd, m.buf)
		switch err {
		case nil:
			handle(m.buf[:n])
		case unix.EINTR, unix.ENETDOWN: // reported once when the interface goes down
		default:
			return
		}
	}
}
