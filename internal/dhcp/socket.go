package dhcp

import (
	"bytes"
	"fmt"
	"net"
	"net/netip"
	"os"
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
	ifi   *net.Interface
	buf   []byte
	local *net.UDPConn // to a server on this node, which does not receive the frames that the node sends; nil without one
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
	[]bpf.Instruction{bpf.LoadExtension{Num: bpf.ExtType}},
	sockets.Require(unix.PACKET_HOST, unix.PACKET_BROADCAST, unix.PACKET_OUTGOING),
	sockets.Untagged(),
	[]bpf.Instruction{bpf.LoadAbsolute{Off: ethernetLen + 6, Size: 2}, bpf.ALUOpConstant{Op: bpf.ALUOpAnd, Val: 0x3fff}},
	sockets.Require(0),
	[]bpf.Instruction{bpf.LoadMemShift{Off: ethernetLen}, bpf.LoadIndirect{Off: ethernetLen + 2, Size: 2}},
	sockets.Require(dhcpv4.ClientPort),
	[]bpf.Instruction{bpf.RetConstant{Val: maxFrame}},
)

// Dial opens a Conn on an interface.
func Dial(name string) (Conn, error) {
	ifi, err := net.InterfaceByName(name)
	if err != nil {
		return nil, err
	}
	s := &socket{ifi: ifi, buf: make([]byte, maxFrame), local: dialLocalServer(ifi)}
	open := sockets.Incoming
	if s.local != nil {
		open = sockets.Passing // its answers leave the interface
	}
	err = privilege.With(privilege.NetRaw, func() (err error) {
		s.Conn, err = open(ifi, packet.Raw, filter)
		return err
	})
	if err != nil {
		s.closeLocal()
		return nil, err
	}
	return s, nil
}

// dialLocalServer returns a socket to the servers' port at the address of an interface, or nil if no program on this
// node has that port.
func dialLocalServer(ifi *net.Interface) *net.UDPConn {
	table, _ := os.ReadFile("/proc/net/udp") // after any error, other nodes still reach the server
	if !bytes.Contains(table, fmt.Appendf(nil, ":%04X 00000000:0000", dhcpv4.ServerPort)) {
		return nil
	}
	addrs, _ := ifi.Addrs()
	for _, a := range addrs {
		if own, ok := a.(*net.IPNet); ok && own.IP.To4() != nil {
			c, _ := net.DialUDP("udp4", nil, &net.UDPAddr{IP: own.IP, Port: dhcpv4.ServerPort})
			return c
		}
	}
	return nil
}

func (s *socket) closeLocal() {
	if s.local != nil {
		s.local.Close()
	}
}

func (s *socket) Close() error {
	s.closeLocal()
	return s.Conn.Close()
}

func (s *socket) Receive() ([]byte, error) {
	n, _, err := s.ReadFrom(s.buf)
	return s.buf[:n], err
}

func (s *socket) Send(frame []byte) error {
	if s.local != nil {
		_, _ = s.local.Write(frame[ethernetLen+ipv4Len+udpLen:]) // it fails if the server is for another interface
	}
	if err := s.SetWriteDeadline(time.Now().Add(sendTimeout)); err != nil {
		return err
	}
	_, err := s.WriteTo(frame, &packet.Addr{HardwareAddr: frame[:len(network.MAC{})]})
	return err
}

func (s *socket) MAC() network.MAC    { return network.MACFrom(s.ifi.HardwareAddr) }
func (s *socket) Gateway() netip.Addr { return netmon.Gateway(s.ifi.Index, true) }
