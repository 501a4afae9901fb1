package sockets

import (
	"cmp"
	"encoding/binary"
	"net/netip"
	"syscall"

	"golang.org/x/sys/unix"
)

// The lengths of headers without options.
const (
	IPv4Len = 20
	IPv6Len = 40
	TCPLen  = 20

	// HeadersLen is how much of a packet ParseSegment needs at most.
	HeadersLen = IPv6Len + TCPLen
)

// The flags of a Segment.
const (
	SYN = 1 << 1
	RST = 1 << 2
	ACK = 1 << 4
)

// Segment is a TCP segment without data (RFC 9293, section 3.1).
type Segment struct {
	From, To netip.AddrPort
	Seq, Ack uint32
	Flags    byte
	TTL      byte // 0 for the usual one; ParseSegment does not read it
}

// AppendPacket appends an IP packet with the segment.
func (s Segment) AppendPacket(b []byte) []byte {
	length := TCPLen
	if s.Flags&SYN != 0 {
		length += 4 // the maximum segment size
	}
	ttl := cmp.Or(s.TTL, 64)
	from, to := s.From.Addr().AsSlice(), s.To.Addr().AsSlice()
	if s.To.Addr().Is4() {
		at := len(b)
		b = append(b, 4<<4|IPv4Len/4, 0)
		b = binary.BigEndian.AppendUint16(b, uint16(IPv4Len+length))
		b = append(b, 0, 0, 0x40, 0, ttl, unix.IPPROTO_TCP, 0, 0) // don't fragment
		b = append(append(b, from...), to...)
		binary.BigEndian.PutUint16(b[at+10:], Checksum(b[at:]))
	} else {
		b = append(b, 6<<4, 0, 0, 0)
		b = binary.BigEndian.AppendUint16(b, uint16(length))
		b = append(b, unix.IPPROTO_TCP, ttl)
		b = append(append(b, from...), to...)
	}
	at := len(b)
	b = binary.BigEndian.AppendUint16(b, s.From.Port())
	b = binary.BigEndian.AppendUint16(b, s.To.Port())
	b = binary.BigEndian.AppendUint32(b, s.Seq)
	b = binary.BigEndian.AppendUint32(b, s.Ack)
	b = append(b, byte(length/4)<<4, s.Flags, 0xff, 0xff, 0, 0, 0, 0)
	if s.Flags&SYN != 0 {
		b = append(b, 2, 4, 1220>>8, 1220&0xff) // fits into any path
	}
	pseudo := []byte{0, unix.IPPROTO_TCP, 0, byte(length)} // with the addresses
	binary.BigEndian.PutUint16(b[at+16:], Checksum(from, to, pseudo, b[at:]))
	return b
}

// ParseSegment returns the TCP segment in an IP packet. It accepts what hosts send without IP options or extension headers.
func ParseSegment(b []byte) (s Segment, ok bool) {
	var from, to netip.Addr
	switch {
	case len(b) >= IPv4Len+TCPLen && b[0] == 4<<4|IPv4Len/4:
		if isFragment := binary.BigEndian.Uint16(b[6:])&0x3fff != 0; isFragment || b[9] != unix.IPPROTO_TCP {
			return s, false
		}
		from, to, b = netip.AddrFrom4([4]byte(b[12:])), netip.AddrFrom4([4]byte(b[16:])), b[IPv4Len:]
	case len(b) >= IPv6Len+TCPLen && b[0]>>4 == 6 && b[6] == unix.IPPROTO_TCP:
		from, to, b = netip.AddrFrom16([16]byte(b[8:])), netip.AddrFrom16([16]byte(b[24:])), b[IPv6Len:]
	default:
		return s, false
	}
	s.From, s.To = netip.AddrPortFrom(from, binary.BigEndian.Uint16(b)), netip.AddrPortFrom(to, binary.BigEndian.Uint16(b[2:]))
	s.Seq, s.Ack, s.Flags = binary.BigEndian.Uint32(b[4:]), binary.BigEndian.Uint32(b[8:]), b[13]
	return s, true
}

// ReceiveSegments passes on the segments that wait in a packet socket without link headers, up to a limit. It does not block, and
// ignores frames for other hosts.
func ReceiveSegments(socket syscall.Conn, limit int, each func(Segment, *unix.SockaddrLinklayer)) error {
	raw, err := socket.SyscallConn()
	if err != nil {
		return err
	}
	return raw.Control(func(fd uintptr) {
		var headers [HeadersLen]byte
		for range limit {
			n, from, err := unix.Recvfrom(int(fd), headers[:], unix.MSG_DONTWAIT)
			link, isFrame := from.(*unix.SockaddrLinklayer)
			if err != nil || !isFrame {
				return
			}
			if s, ok := ParseSegment(headers[:n]); ok && link.Pkttype != unix.PACKET_OTHERHOST {
				each(s, link)
			}
		}
	})
}
