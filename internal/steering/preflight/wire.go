package preflight

import (
	"encoding/binary"
	"net"
	"net/netip"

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
	const ackOffset = 8 // in the TCP header. The data of UDP begins there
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

// testPacket returns a test packet for a connection, with a sequence number by which it is recognized.
func (c connection) testPacket(from netip.AddrPort, seq uint32) []byte {
	if c.isUDP {
		data := binary.BigEndian.AppendUint32([]byte(rules.PreflightData), seq)
		return sockets.Datagram{From: from, To: c.service, Data: data, TTL: rules.ProbeTTL}.AppendPacket(nil)
	}
	s := sockets.Segment{From: from, To: c.service, Seq: seq, Ack: rules.PreflightAck, Flags: sockets.ACK, TTL: rules.ProbeTTL}
	return s.AppendPacket(nil)
}

// send sends a test packet to a neighbor. One that cannot be sent is like one that the network drops.
func (w *wire) send(test []byte, to network.MAC) {
	_, _ = w.conn.WriteTo(test, &packet.Addr{HardwareAddr: to[:]})
}

// receive passes on the source and the sequence number of the test packets that wait, up to a limit.
func (w *wire) receive(limit int, each func(from netip.AddrPort, seq uint32)) error {
	const seqOffset = len(rules.PreflightData)
	return sockets.ReceiveHeaders(w.conn, limit, func(headers []byte, _ *unix.SockaddrLinklayer) {
		if s, isTCP := sockets.ParseSegment(headers); isTCP {
			each(s.From, s.Seq)
		} else if d, _ := sockets.ParseDatagram(headers); len(d.Data) >= seqOffset+4 {
			each(d.From, binary.BigEndian.Uint32(d.Data[seqOffset:]))
		}
	})
}

// close does not wait. The kernel needs some 10 ms to close a packet socket, and a move waits for the test.
func (w *wire) close() { go w.conn.Close() }
