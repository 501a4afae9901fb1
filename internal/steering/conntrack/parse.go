package conntrack

import (
	"encoding/binary"
	"net/netip"
	"time"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

// This file parses the kernel's messages without allocating. A move waits for a reading of the whole table, and the decoder of
// mdlayher/netlink, which copies each attribute, would take over a third of that time.

// Positions of the kernel's information about a connection: the types of the nested attributes, with a byte for each.
const (
	original       = nl.CTA_TUPLE_ORIG
	reply          = nl.CTA_TUPLE_REPLY
	addresses      = original<<8 | nl.CTA_TUPLE_IP
	ports          = original<<8 | nl.CTA_TUPLE_PROTO
	replyAddresses = reply<<8 | nl.CTA_TUPLE_IP
	replyPorts     = reply<<8 | nl.CTA_TUPLE_PROTO
	protocol       = nl.CTA_PROTOINFO
	tcp            = protocol<<8 | nl.CTA_PROTOINFO_TCP
)

// parse parses the kernel's message about an entry.
func parse(msg []byte) (e entry, ok bool) {
	ok = len(msg) >= nl.SizeofNfgenmsg && e.read(0, msg[nl.SizeofNfgenmsg:])
	return e, ok
}

// read reads the attributes within a position, and reports whether they are complete.
func (e *entry) read(within int, attributes []byte) bool {
	for len(attributes) >= unix.NLA_HDRLEN {
		length, kind := int(binary.NativeEndian.Uint16(attributes)), binary.NativeEndian.Uint16(attributes[2:])&nl.NLA_TYPE_MASK
		if length < unix.NLA_HDRLEN || length > len(attributes) || !e.set(within<<8|int(kind), attributes[unix.NLA_HDRLEN:length]) {
			return false
		}
		padded := (length + unix.NLA_ALIGNTO - 1) &^ (unix.NLA_ALIGNTO - 1)
		attributes = attributes[min(padded, len(attributes)):]
	}
	return len(attributes) == 0
}

// set reads the value at a position, and reports whether it is complete.
func (e *entry) set(at int, value []byte) bool {
	switch at {
	case original, reply, addresses, ports, replyAddresses, replyPorts, protocol, tcp:
		return e.read(at, value)
	case addresses<<8 | nl.CTA_IP_V4_SRC, addresses<<8 | nl.CTA_IP_V6_SRC:
		setAddr(&e.from, value)
	case addresses<<8 | nl.CTA_IP_V4_DST, addresses<<8 | nl.CTA_IP_V6_DST:
		setAddr(&e.to, value)
	case replyAddresses<<8 | nl.CTA_IP_V4_DST, replyAddresses<<8 | nl.CTA_IP_V6_DST:
		setAddr(&e.source, value)
	case replyAddresses<<8 | nl.CTA_IP_V4_SRC, replyAddresses<<8 | nl.CTA_IP_V6_SRC:
		setAddr(&e.server, value)
	case ports<<8 | nl.CTA_PROTO_NUM:
		e.protocol = uint8(number(value))
	case ports<<8 | nl.CTA_PROTO_SRC_PORT:
		setPort(&e.from, value)
	case ports<<8 | nl.CTA_PROTO_DST_PORT:
		setPort(&e.to, value)
	case replyPorts<<8 | nl.CTA_PROTO_DST_PORT:
		setPort(&e.source, value)
	case replyPorts<<8 | nl.CTA_PROTO_SRC_PORT:
		setPort(&e.server, value)
	case nl.CTA_STATUS:
		e.answered, e.assured = number(value)&seenReply != 0, number(value)&assured != 0
	case nl.CTA_TIMEOUT:
		e.expires = time.Duration(number(value)) * time.Second
	case tcp<<8 | nl.CTA_PROTOINFO_TCP_FLAGS_REPLY:
		e.serverFlags = uint8(number(value) >> 8) // a mask follows
	case tcp<<8 | nl.CTA_PROTOINFO_TCP_STATE:
		e.state = uint8(number(value))
	}
	return true
}

func setAddr(of *netip.AddrPort, value []byte) {
	addr, _ := netip.AddrFromSlice(value)
	*of = netip.AddrPortFrom(addr, of.Port())
}

func setPort(of *netip.AddrPort, value []byte) {
	*of = netip.AddrPortFrom(of.Addr(), uint16(number(value)))
}

// number reads a value in network byte order.
func number(value []byte) (n uint32) {
	for _, b := range value {
		n = n<<8 | uint32(b)
	}
	return n
}
