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

// socket is a packet socket of one protocol on one interface. It reads and writes the file descriptor itself, because
// the library would allocate an address for each frame.
type socket struct {
	index int // of the interface
	conn  *packet.Conn
	raw   syscall.RawConn
	inbox *sockets.Inbox

	writing sync.Mutex
	out     int // a socket for writes only; -1 when closed
}

// openSocket opens a socket that receives what the filter accepts.
func openSocket(l netmon.Link, etherType int, filter []bpf.Instruction) (*socket, error) {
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
		s.close()
		return nil, err
	}
	return s, nil
}

func (s *socket) close() {
	s.conn.Close()
	s.writing.Lock()
	defer s.writing.Unlock()
	unix.Close(s.out)
	s.out = -1
}

// setFilter replaces the filter. At no time is the socket without a filter.
func (s *socket) setFilter(filter []bpf.Instruction) error {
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

// allMulticast makes the interface's hardware filter accept all groups.
func (s *socket) allMulticast(index int) error {
	var err error
	ctlErr := s.raw.Control(func(fd uintptr) {
		mreq := unix.PacketMreq{Ifindex: int32(index), Type: unix.PACKET_MR_ALLMULTI}
		err = os.NewSyscallError("setsockopt PACKET_MR_ALLMULTI", unix.SetsockoptPacketMreq(int(fd), unix.SOL_PACKET, unix.PACKET_ADD_MEMBERSHIP, &mreq))
	})
	return errors.Join(ctlErr, err)
}

// counts returns how many frames the filter accepted since the last call, and how many of these were dropped.
func (s *socket) counts() (passed, dropped int) {
	stats, err := s.conn.Stats()
	if err != nil {
		return 0, 0 // it is being closed
	}
	return int(stats.Packets), int(stats.Drops)
}

// write sends a frame. It fails if the link cannot take one now: waiting would delay other links too.
func (s *socket) write(frame []byte) error {
	s.writing.Lock()
	defer s.writing.Unlock()
	_, err := idle.Write(s.out, frame)
	return err
}

// read passes each received frame to handle until the socket fails or is closed. The buffer is reused.
func (s *socket) read(handle func([]byte)) error {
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

// polledSocket is a packet socket that wakes no goroutine when frames arrive. It is read together with other work.
type polledSocket struct {
	proto protocol
	fd    int
	buf   []byte
}

// openPolledSocket opens a socket for packets that are sent to this host alone.
func openPolledSocket(index int, proto protocol) (*polledSocket, error) {
	fd, err := openQuietSocket(index, proto.etherType(), proto.direct())
	if err != nil {
		return nil, err
	}
	if err := unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUF, polledBuffer); err != nil {
		unix.Close(fd)
		return nil, os.NewSyscallError("setsockopt SO_RCVBUF", err)
	}
	return &polledSocket{proto: proto, fd: fd, buf: make([]byte, maxEthernetLen)}, nil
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

func (m *polledSocket) close() { unix.Close(m.fd) }

// read passes the frames that have arrived to handle. The buffer is reused.
func (m *polledSocket) read(handle func([]byte)) {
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
