package reset

import (
	"errors"
	"net"
	"net/netip"

	"github.com/mdlayher/packet"
	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"

	"heraldlb.io/herald/internal/privilege"
	"heraldlb.io/herald/internal/sockets"
)

// bufferSize is enough for the segments of about 10,000 connections, if they wait for this process or for ARP.
const bufferSize = 8 << 20

// wire sends segments through the node's packet filter, and sees those of some addresses on all interfaces, in both directions.
type wire struct {
	in  *packet.Conn
	out map[int]int // raw sockets, by address family
}

func openWire(addresses *sockets.AddressFilter) (*wire, error) {
	w := &wire{out: map[int]int{}}
	err := privilege.With(privilege.NetRaw, func() error {
		return errors.Join(w.listen(addresses), w.openRaw(unix.AF_INET), w.openRaw(unix.AF_INET6))
	})
	if err != nil {
		w.close()
		return nil, err
	}
	return w, nil
}

func (w *wire) listen(addresses *sockets.AddressFilter) error {
	const source4, destination4, source6, destination6 = 12, 16, 20, 36 // of IPv6, the last four bytes
	isIP := append([]bpf.Instruction{bpf.LoadExtension{Num: bpf.ExtProto}}, sockets.Require(unix.ETH_P_IP, unix.ETH_P_IPV6)...)
	filter, err := bpf.Assemble(addresses.Program(isIP, []uint32{source4, destination4, source6, destination6}, sockets.HeadersLen))
	if err != nil {
		return err
	}
	if w.in, err = packet.Listen(&net.Interface{}, packet.Datagram, unix.ETH_P_ALL, &packet.Config{Filter: filter}); err != nil {
		return err
	}
	raw, err := w.in.SyscallConn()
	if err != nil {
		return err
	}
	return raw.Control(func(fd uintptr) { enlarge(int(fd), unix.SO_RCVBUFFORCE) })
}

func (w *wire) openRaw(family int) error {
	socket, err := unix.Socket(family, unix.SOCK_RAW|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, unix.IPPROTO_RAW)
	if errors.Is(err, unix.EAFNOSUPPORT) {
		return nil
	}
	if err == nil {
		w.out[family] = socket
		enlarge(socket, unix.SO_SNDBUFFORCE)
	}
	return err
}

// enlarge enlarges a buffer of a socket. In a user namespace that fails, and later rounds make up for what is lost.
func enlarge(socket, buffer int) { _ = unix.SetsockoptInt(socket, unix.SOL_SOCKET, buffer, bufferSize) }

// send sends a segment. One that cannot be sent is like one that the network drops.
func (w *wire) send(s sockets.Segment) {
	family, to := sockets.Address(netip.AddrPortFrom(s.To.Addr(), 0))
	if socket, exists := w.out[family]; exists {
		_ = unix.Sendto(socket, s.AppendPacket(nil), 0, to)
	}
}

// receive passes on the segments that wait, up to a limit. Those on the loopback interface are on their way to another node.
func (w *wire) receive(limit int, each func(s sockets.Segment, leaves bool)) error {
	return sockets.ReceiveHeaders(w.in, limit, func(headers []byte, link *unix.SockaddrLinklayer) {
		if s, isTCP := sockets.ParseSegment(headers); isTCP {
			each(s, link.Pkttype == unix.PACKET_OUTGOING || link.Hatype == unix.ARPHRD_LOOPBACK)
		}
	})
}

func (w *wire) close() {
	if w.in != nil {
		w.in.Close()
	}
	for _, socket := range w.out {
		unix.Close(socket)
	}
}
