package preflight

import (
	"net"

	"github.com/mdlayher/packet"
	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"

	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/privilege"
	"heraldlb.io/herald/internal/sockets"
	"heraldlb.io/herald/internal/steering"
	"heraldlb.io/herald/internal/steering/rules"
)

// wire sends test packets on a subnet, past the node's packet filter, and receives those that come back.
type wire struct{ conn *packet.Conn }

func openWire(s steering.Subnet) (*wire, error) {
	link, err := net.InterfaceByName(s.Interface)
	if err != nil {
		return nil, err
	}
	protocol, ipLen := unix.ETH_P_IPV6, uint32(sockets.IPv6Len)
	if s.IPv4 {
		protocol, ipLen = unix.ETH_P_IP, sockets.IPv4Len
	}
	const ackOffset = 8 // in the TCP header
	isTest := append([]bpf.Instruction{bpf.LoadAbsolute{Off: ipLen + ackOffset, Size: 4}}, sockets.Require(rules.PreflightAck)...)
	filter, err := bpf.Assemble(append(isTest, bpf.RetConstant{Val: sockets.HeadersLen}))
	if err != nil {
		return nil, err
	}
	w := &wire{}
	return w, privilege.With(privilege.NetRaw, func() (err error) {
		w.conn, err = packet.Listen(link, packet.Datagram, protocol, &packet.Config{Filter: filter})
		return err
	})
}

// send sends a segment to a neighbor. One that cannot be sent is like one that the network drops.
func (w *wire) send(s sockets.Segment, to network.MAC) {
	_, _ = w.conn.WriteTo(s.AppendPacket(nil), &packet.Addr{HardwareAddr: to[:]})
}

// receive passes on the segments that wait, up to a limit.
func (w *wire) receive(limit int, each func(sockets.Segment)) error {
	return sockets.ReceiveSegments(w.conn, limit, func(s sockets.Segment, _ *unix.SockaddrLinklayer) { each(s) })
}

// close does not wait. The kernel needs some 10 ms to close a packet socket, and a move waits for the test.
func (w *wire) close() { go w.conn.Close() }
