package sockets

import (
	"cmp"
	"encoding/binary"
	"net/netip"

	"golang.org/x/sys/unix"
)

// Datagram is a UDP datagram (RFC 768).
type Datagram struct {
	From, To netip.AddrPort
	Data     []byte
	TTL      byte // 0 for the usual one; ParseDatagram does not read it
}

// AppendPacket appends an IP packet with the datagram.
func (d Datagram) AppendPacket(b []byte) []byte {
	h := ipHeader{from: d.From.Addr(), to: d.To.Addr(), protocol: unix.IPPROTO_UDP}
	length := UDPLen + len(d.Data)
	b = h.append(b, d.TTL, length)
	at := len(b)
	b = binary.BigEndian.AppendUint16(b, d.From.Port())
	b = binary.BigEndian.AppendUint16(b, d.To.Port())
	b = binary.BigEndian.AppendUint16(b, uint16(length))
	b = append(append(b, 0, 0), d.Data...)
	binary.BigEndian.PutUint16(b[at+6:], cmp.Or(h.checksum(b[at:]), 0xffff)) // zero would mean "no checksum"
	return b
}

// ParseDatagram is like ParseSegment for UDP. The Data of the result is a part of b, and ends with it.
func ParseDatagram(b []byte) (d Datagram, ok bool) {
	h, b := parseIP(b)
	if h.protocol != unix.IPPROTO_UDP || len(b) < UDPLen {
		return d, false
	}
	d.From, d.To = h.ends(b)
	d.Data = b[UDPLen:]
	return d, true
}
