package dhcp

import (
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/insomniacslk/dhcp/dhcpv4"
	"github.com/mdlayher/packet"
	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"

	"heraldlb.io/herald/internal/netmon"
	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/privilege"
	"heraldlb.io/herald/internal/sockets"
)

// socket is a packet socket. It binds no UDP port, so the node's own DHCP client keeps port 68, and the node's firewall
// has no effect on it.
type socket struct {
	*packet.Conn
	ifi *net.Interface
	buf []byte
}

const (
	ethernetLen = 14
	maxFrame    = ethernetLen + 1500
	// sendTimeout limits the wait for an interface whose queue is stuck.
	sendTimeout = time.Second
)

// filter passes UDP datagrams to the clients' port, but no fragments.
var filter = slices.Concat(
	[]bpf.Instruction{bpf.LoadAbsolute{Off: ethernetLen + 9, Size: 1}}, sockets.Require(unix.IPPROTO_UDP),
	[]bpf.Instruction{bpf.LoadExtension{Num: bpf.ExtProto}}, sockets.Require(unix.ETH_P_IP),
	[]bpf.Instruction{bpf.LoadExtension{Num: bpf.ExtType}}, sockets.Require(unix.PACKET_HOST, unix.PACKET_BROADCAST),
	sockets.Untagged(),
	[]bpf.Instruction{bpf.LoadAbsolute{Off: ethernetLen + 6, Size: 2}, bpf.ALUOpConstant{Op: bpf.ALUOpAnd, Val: 0x3fff}},
	sockets.Require(0),
	[]bpf.Instruction{bpf.LoadMemShift{Off: ethernetLen}, bpf.LoadIndirect{Off: ethernetLen + 2, Size: 2}},
	sockets.Require(dhcpv4.ClientPort),
	[]bpf.Instruction{bpf.RetConstant{Val: maxFrame}},
)

func dial(name string) (conn, error) {
	ifi, err := net.InterfaceByName(name)
	if err != nil {
		return nil, err
	}
	s := &socket{ifi: ifi, buf: make([]byte, maxFrame)}
	err = privilege.With(privilege.NetRaw, func() (err error) {
		s.Conn, err = sockets.Incoming(ifi, packet.Raw, filter)
		return err
	})
	if err != nil {
		return nil, err
	}
	return s, nil
}

func (s *socket) receive() ([]byte, error) {
	n, _, err := s.ReadFrom(s.buf)
	return s.buf[:n], err
}

func (s *socket) send(frame []byte) error {
	if err := s.SetWriteDeadline(time.Now().Add(sendTimeout)); err != nil {
		return err
	}
	_, err := s.WriteTo(frame, &packet.Addr{HardwareAddr: frame[:len(network.MAC{})]})
	return err
}

func (s *socket) mac() network.MAC    { return network.MACFrom(s.ifi.HardwareAddr) }
func (s *socket) gateway() netip.Addr { return netmon.Gateway(s.ifi.Index, true) }
