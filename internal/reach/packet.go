package reach

import (
	"cmp"
	"encoding/binary"
	"net/netip"

	"golang.org/x/sys/unix"

	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/sockets"
)

const (
	ethernetLen = 14
	ipv4Len     = 20
	ipv6Len     = 40
	tcpLen      = 20

	flagSYN = 1 << 1
	flagRST = 1 << 2
	flagACK = 1 << 4
)

// segment is a TCP segment without data (RFC 9293, section 3.1).
type segment struct {
	from, to         netip.AddrPort
	sequence, answer uint32
	flags            byte
	ttl              byte // 0 for the usual one; parse does not read it
}

// appendFrame appends an Ethernet frame with the segment.
func (s segment) appendFrame(b []byte, source, target network.MAC) []byte {
	b = append(append(b, target[:]...), source[:]...)
	length := tcpLen
	if s.flags&flagSYN != 0 {
		length += 4 // the maximum segment size
	}
	ttl := cmp.Or(s.ttl, 64)
	from, to := s.from.Addr().AsSlice(), s.to.Addr().AsSlice()
	if s.to.Addr().Is4() {
		b = binary.BigEndian.AppendUint16(b, unix.ETH_P_IP)
		at := len(b)
		b = append(b, 4<<4|ipv4Len/4, 0)
		b = binary.BigEndian.AppendUint16(b, uint16(ipv4Len+length))
		b = append(b, 0, 0, 0x40, 0, ttl, unix.IPPROTO_TCP, 0, 0) // don't fragment
		b = append(append(b, from...), to...)
		binary.BigEndian.PutUint16(b[at+10:], sockets.Checksum(b[at:]))
	} else {
		b = binary.BigEndian.AppendUint16(b, unix.ETH_P_IPV6)
		b = append(b, 6<<4, 0, 0, 0)
		b = binary.BigEndian.AppendUint16(b, uint16(length))
		b = append(b, unix.IPPROTO_TCP, ttl)
		b = append(append(b, from...), to...)
	}
	at := len(b)
	b = binary.BigEndian.AppendUint16(b, s.from.Port())
	b = binary.BigEndian.AppendUint16(b, s.to.Port())
	b = binary.BigEndian.AppendUint32(b, s.sequence)
	b = binary.BigEndian.AppendUint32(b, s.answer)
	b = append(b, byte(length/4)<<4, s.flags, 0xff, 0xff, 0, 0, 0, 0)
	if s.flags&flagSYN != 0 {
		b = append(b, 2, 4, 1220>>8, 1220&0xff) // fits into any path
	}
	pseudo := []byte{0, unix.IPPROTO_TCP, 0, byte(length)} // with the addresses
	binary.BigEndian.PutUint16(b[at+16:], sockets.Checksum(from, to, pseudo, b[at:]))
	return b
}

// parse returns the TCP segment in an Ethernet frame. It accepts what hosts send without IP options or extension headers.
func parse(frame []byte) (s segment, ok bool) {
	if len(frame) < ethernetLen {
		return s, false
	}
	b := frame[ethernetLen:]
	switch binary.BigEndian.Uint16(frame[12:]) {
	case unix.ETH_P_IP:
		if len(b) < ipv4Len+tcpLen || b[0] != 4<<4|ipv4Len/4 || b[9] != unix.IPPROTO_TCP || binary.BigEndian.Uint16(b[6:])&0x3fff != 0 {
			return s, false
		}
		s.from, s.to = netip.AddrPortFrom(netip.AddrFrom4([4]byte(b[12:])), 0), netip.AddrPortFrom(netip.AddrFrom4([4]byte(b[16:])), 0)
		b = b[ipv4Len:]
	case unix.ETH_P_IPV6:
		if len(b) < ipv6Len+tcpLen || b[6] != unix.IPPROTO_TCP {
			return s, false
		}
		s.from, s.to = netip.AddrPortFrom(netip.AddrFrom16([16]byte(b[8:])), 0), netip.AddrPortFrom(netip.AddrFrom16([16]byte(b[24:])), 0)
		b = b[ipv6Len:]
	default:
		return s, false
	}
	s.from = netip.AddrPortFrom(s.from.Addr(), binary.BigEndian.Uint16(b))
	s.to = netip.AddrPortFrom(s.to.Addr(), binary.BigEndian.Uint16(b[2:]))
	s.sequence, s.answer, s.flags = binary.BigEndian.Uint32(b[4:]), binary.BigEndian.Uint32(b[8:]), b[13]
	return s, true
}

// sender returns the source of an Ethernet frame.
func sender(frame []byte) network.MAC { return network.MAC(frame[6:]) }
