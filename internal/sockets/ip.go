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
	UDPLen  = 8

	// HeadersLen is how much of a packet ParseSegment needs at most.
	HeadersLen = IPv6Len + TCPLen
)

// ipHeader is the header of an unfragmented IP packet of either version.
type ipHeader struct {
	from, to netip.Addr
	protocol byte
}

// append appends the header for a payload of some length. A ttl of 0 stands for the usual one.
func (h ipHeader) append(b []byte, ttl byte, length int) []byte {
	ttl = cmp.Or(ttl, 64)
	from, to := h.from.AsSlice(), h.to.AsSlice()
	if !h.to.Is4() {
		b = append(b, 6<<4, 0, 0, 0)
		b = binary.BigEndian.AppendUint16(b, uint16(length))
		b = append(b, h.protocol, ttl)
		return append(append(b, from...), to...)
	}
	at := len(b)
	b = append(b, 4<<4|IPv4Len/4, 0)
	b = binary.BigEndian.AppendUint16(b, uint16(IPv4Len+length))
	b = append(b, 0, 0, 0x40, 0, ttl, h.protocol, 0, 0) // don't fragment
	b = append(append(b, from...), to...)
	binary.BigEndian.PutUint16(b[at+10:], Checksum(b[at:]))
	return b
}

// checksum returns that of TCP and UDP, which also covers the addresses, the protocol and the length.
func (h ipHeader) checksum(payload []byte) uint16 {
	pseudo := binary.BigEndian.AppendUint16([]byte{0, h.protocol}, uint16(len(payload)))
	return Checksum(h.from.AsSlice(), h.to.AsSlice(), pseudo, payload)
}

// ends returns the addresses with the ports at the start of a payload.
func (h ipHeader) ends(payload []byte) (from, to netip.AddrPort) {
	return netip.AddrPortFrom(h.from, binary.BigEndian.Uint16(payload)), netip.AddrPortFrom(h.to, binary.BigEndian.Uint16(payload[2:]))
}

// parseIP splits a packet. The payload is empty for a fragment, a packet with IP options, and what is no IP packet.
func parseIP(b []byte) (h ipHeader, payload []byte) {
	switch {
	case len(b) >= IPv4Len && b[0] == 4<<4|IPv4Len/4:
		if isFragment := binary.BigEndian.Uint16(b[6:])&0x3fff != 0; !isFragment {
			return ipHeader{netip.AddrFrom4([4]byte(b[12:])), netip.AddrFrom4([4]byte(b[16:])), b[9]}, b[IPv4Len:]
		}
	case len(b) >= IPv6Len && b[0]>>4 == 6:
		return ipHeader{netip.AddrFrom16([16]byte(b[8:])), netip.AddrFrom16([16]byte(b[24:])), b[6]}, b[IPv6Len:]
	}
	return h, nil
}

// ReceiveHeaders passes on the first HeadersLen bytes of the packets that wait in a packet socket without link headers, up to a
// limit. They are only valid during the call. It does not block, and ignores frames for other hosts.
func ReceiveHeaders(socket syscall.Conn, limit int, each func([]byte, *unix.SockaddrLinklayer)) error {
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
			if link.Pkttype != unix.PACKET_OTHERHOST {
				each(headers[:n], link)
			}
		}
	})
}
