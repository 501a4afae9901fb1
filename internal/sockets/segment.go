package sockets

import (
	"encoding/binary"
	"net/netip"

	"golang.org/x/sys/unix"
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
	h := ipHeader{from: s.From.Addr(), to: s.To.Addr(), protocol: unix.IPPROTO_TCP}
	b = h.append(b, s.TTL, length)
	at := len(b)
	b = binary.BigEndian.AppendUint16(b, s.From.Port())
	b = binary.BigEndian.AppendUint16(b, s.To.Port())
	b = binary.BigEndian.AppendUint32(b, s.Seq)
	b = binary.BigEndian.AppendUint32(b, s.Ack)
	b = append(b, byte(length/4)<<4, s.Flags, 0xff, 0xff, 0, 0, 0, 0)
	if s.Flags&SYN != 0 {
		b = append(b, 2, 4, 1220>>8, 1220&0xff) // fits into any path
	}
	binary.BigEndian.PutUint16(b[at+16:], h.checksum(b[at:]))
	return b
}

// ParseSegment returns the TCP segment in an IP packet. It accepts what hosts send without IP options or extension headers.
func ParseSegment(b []byte) (s Segment, ok bool) {
	h, b := parseIP(b)
	if h.protocol != unix.IPPROTO_TCP || len(b) < TCPLen {
		return s, false
	}
	s.From, s.To = h.ends(b)
	s.Seq, s.Ack, s.Flags = binary.BigEndian.Uint32(b[4:]), binary.BigEndian.Uint32(b[8:]), b[13]
	return s, true
}
