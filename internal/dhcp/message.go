package dhcp

import (
	"encoding/binary"
	"net"
	"net/netip"
	"strings"
	"time"

	"github.com/insomniacslk/dhcp/dhcpv4"
	"github.com/insomniacslk/dhcp/iana"
	"github.com/mdlayher/ethernet"
	"golang.org/x/sys/unix"
	"k8s.io/apimachinery/pkg/util/validation"

	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/sockets"
)

// newMessage returns a message without a transaction ID. Without the broadcast flag, dnsmasq would add the client's MAC
// address to its ARP table, and no interface would receive the answer.
func newMessage(kind dhcpv4.MessageType, client network.MAC) *dhcpv4.DHCPv4 {
	m := &dhcpv4.DHCPv4{
		OpCode: dhcpv4.OpcodeBootRequest, HWType: iana.HWTypeEthernet, ClientHWAddr: client[:], Options: dhcpv4.Options{},
	}
	m.SetBroadcast()
	m.UpdateOption(dhcpv4.OptMessageType(kind))
	return m
}

// message returns a message about the lease. Some servers know clients by their identifier and others by their MAC
// address, so the identifier is the MAC address (RFC 2132, 9.14).
func (l *lease) message(kind dhcpv4.MessageType, options ...dhcpv4.Modifier) *dhcpv4.DHCPv4 {
	m := newMessage(kind, l.mac)
	m.UpdateOption(dhcpv4.OptClientIdentifier(append([]byte{byte(iana.HWTypeEthernet)}, l.mac[:]...)))
	if kind == dhcpv4.MessageTypeDiscover || kind == dhcpv4.MessageTypeRequest {
		m.UpdateOption(dhcpv4.OptParameterRequestList(
			dhcpv4.OptionSubnetMask, dhcpv4.OptionRouter, dhcpv4.OptionDomainName))
		if l.Hostname != "" {
			m.UpdateOption(dhcpv4.OptHostName(l.Hostname))
		}
	}
	for _, add := range options {
		add(m)
	}
	return m
}

// inform returns a message that servers answer at the node's address without changing any lease (RFC 2131, 4.3.5).
func inform(client network.MAC, node netip.Addr) *dhcpv4.DHCPv4 {
	m := newMessage(dhcpv4.MessageTypeInform, client)
	m.ClientIPAddr = node.AsSlice()
	return m
}

func withAddress(addr netip.Addr) dhcpv4.Modifier {
	return dhcpv4.WithOption(dhcpv4.OptRequestedIPAddress(addr.AsSlice()))
}

func withServer(addr netip.Addr) dhcpv4.Modifier {
	return dhcpv4.WithOption(dhcpv4.OptServerIdentifier(addr.AsSlice()))
}

const (
	ipv4Len = 20 // without options
	udpLen  = 8
)

// frameOf returns the Ethernet frame with a message. It has no UDP checksum, which is optional (RFC 768).
func frameOf(m *dhcpv4.DHCPv4, source, target network.MAC, to netip.Addr) ([]byte, error) {
	const ttl = 64
	data := m.ToBytes()
	packet := make([]byte, ipv4Len+udpLen)
	packet[0], packet[8], packet[9] = 4<<4|ipv4Len/4, ttl, unix.IPPROTO_UDP
	binary.BigEndian.PutUint16(packet[2:], uint16(len(packet)+len(data)))
	copy(packet[12:], m.ClientIPAddr.To4())
	copy(packet[16:], to.AsSlice())
	binary.BigEndian.PutUint16(packet[10:], sockets.Checksum(packet[:ipv4Len]))
	udp := packet[ipv4Len:]
	binary.BigEndian.PutUint16(udp[0:], dhcpv4.ClientPort)
	binary.BigEndian.PutUint16(udp[2:], dhcpv4.ServerPort)
	binary.BigEndian.PutUint16(udp[4:], uint16(udpLen+len(data)))
	f := ethernet.Frame{
		Destination: target[:], Source: source[:], EtherType: ethernet.EtherTypeIPv4, Payload: append(packet, data...),
	}
	return f.MarshalBinary()
}

// reply is what this package uses of a server's message.
type reply struct {
	id             dhcpv4.TransactionID
	kind           dhcpv4.MessageType
	client, sender network.MAC
	addr, server   netip.Addr // both are IPv4 addresses
	routers        []netip.Addr
	domain         string // a valid DNS name, or empty

	duration time.Duration // of the lease
	renewal  time.Duration // at most half of it
}

// defaultDuration is that of a lease if the server names none.
const defaultDuration = 2 * maxRenewal

// parseReply parses an Ethernet frame that has passed the filter of the socket. It returns nil for anything but a
// message of a server that identifies itself.
func parseReply(frame []byte) *reply {
	var f ethernet.Frame
	if f.UnmarshalBinary(frame) != nil || len(f.Payload) < ipv4Len {
		return nil
	}
	headers := int(f.Payload[0]&0xf)*4 + udpLen
	if len(f.Payload) < headers {
		return nil
	}
	m, err := dhcpv4.FromBytes(f.Payload[headers:])
	if err != nil || m.OpCode != dhcpv4.OpcodeBootReply {
		return nil
	}
	r := &reply{
		id: m.TransactionID, kind: m.MessageType(),
		client: network.MACFrom(m.ClientHWAddr), sender: network.MACFrom(f.Source),
		addr: addrOf(m.YourIPAddr), server: addrOf(m.ServerIdentifier()),
		duration: m.IPAddressLeaseTime(defaultDuration),
	}
	if !r.addr.Is4() || !r.server.Is4() {
		return nil
	}
	r.renewal = min(r.duration/2, m.IPAddressRenewalTime(r.duration))
	for _, router := range m.Router() {
		r.routers = append(r.routers, addrOf(router))
	}
	domain := strings.ToLower(strings.TrimRight(m.DomainName(), ".\x00"))
	if len(validation.IsDNS1123Subdomain(domain)) == 0 {
		r.domain = domain
	}
	return r
}

func addrOf(ip net.IP) netip.Addr {
	addr, _ := netip.AddrFromSlice(ip) // nil becomes the zero Addr
	return addr.Unmap()
}
