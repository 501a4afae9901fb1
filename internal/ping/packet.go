package ping

import (
	"encoding/binary"
	"net/netip"
	"slices"

	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"

	"heraldlb.io/herald/internal/sockets"
)

const (
	icmpLen  = 8  // length of the header of an echo message
	hopLimit = 64 // of replies
)

// family contains the differences between IPv4 and IPv6. Offsets are those of an IP header without options or
// extensions.
type family struct {
	name           string // name of the ICMP version in metrics
	etherType      uint32
	protocol       uint32 // offset of the protocol or next header, which must be icmp
	icmp           uint32
	hops           int // offset of the TTL or hop limit
	source, target int // offsets of the addresses, the last two fields
	headerLen      int
	request, reply uint16 // type and code
}

var (
	ipv4 = &family{name: "icmp", etherType: unix.ETH_P_IP, protocol: 9, icmp: unix.IPPROTO_ICMP, hops: 8, source: 12, target: 16, headerLen: 20,
		request: 8 << 8, reply: 0}
	ipv6 = &family{name: "icmpv6", etherType: unix.ETH_P_IPV6, protocol: 6, icmp: unix.IPPROTO_ICMPV6, hops: 7, source: 8, target: 24, headerLen: 40,
		request: 128 << 8, reply: 129 << 8}
)

func familyOf(a netip.Addr) *family {
	if a.Is4() {
		return ipv4
	}
	return ipv6
}

// program returns the kernel filter for echo requests to addresses of the family. The filter runs for every packet on
// an interface. Therefore it first checks the protocol, which excludes most packets.
func (f *family) program(c *sockets.AddressFilter) []bpf.Instruction {
	return c.Program(slices.Concat(
		[]bpf.Instruction{bpf.LoadAbsolute{Off: f.protocol, Size: 1}}, sockets.Require(f.icmp),
		[]bpf.Instruction{bpf.LoadExtension{Num: bpf.ExtType}}, sockets.Require(unix.PACKET_HOST),
		sockets.Untagged(),
		[]bpf.Instruction{bpf.LoadAbsolute{Off: uint32(f.headerLen), Size: 2}}, sockets.Require(uint32(f.request)),
	), []uint32{uint32(f.headerLen - 4)}, maxPacket)
}

const maxPacket = 1<<16 - 1

func program(addrs map[*family]*sockets.AddressFilter) []bpf.Instruction {
	four, six := ipv4.program(addrs[ipv4]), ipv6.program(addrs[ipv6])
	return slices.Concat(
		[]bpf.Instruction{
			bpf.LoadExtension{Num: bpf.ExtProto},
			bpf.JumpIf{Cond: bpf.JumpEqual, Val: ipv4.etherType, SkipTrue: 3},
			bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: ipv6.etherType, SkipTrue: 1},
			bpf.Jump{Skip: uint32(1 + len(four))},
			bpf.RetConstant{Val: 0},
		}, four, six)
}

// request is an IP packet with an echo request, without padding.
type request struct {
	*family
	packet []byte
}

// parse parses an echo request. It ignores fragments: a reply to a single one would look like a fragment of a request
// to another responder. It also ignores packets with IP options.
func parse(b []byte) (r request, ok bool) {
	var length int
	switch {
	case len(b) >= ipv4.headerLen+icmpLen && b[0] == 4<<4|5:
		const fragment = 0x3fff // "more fragments", or an offset
		if binary.BigEndian.Uint16(b[6:])&fragment != 0 {
			return r, false
		}
		r.family, length = ipv4, int(binary.BigEndian.Uint16(b[2:]))
	case len(b) >= ipv6.headerLen+icmpLen && b[0]>>4 == 6:
		r.family, length = ipv6, ipv6.headerLen+int(binary.BigEndian.Uint16(b[4:]))
	default:
		return r, false
	}
	if length < r.headerLen+icmpLen || length > len(b) || uint32(b[r.protocol]) != r.icmp || binary.BigEndian.Uint16(b[r.headerLen:]) != r.request {
		return r, false
	}
	r.packet = b[:length]
	return r, true
}

func (r request) from() netip.Addr {
	a, _ := netip.AddrFromSlice(r.packet[r.source:r.target])
	return a
}

func (r request) to() netip.Addr {
	a, _ := netip.AddrFromSlice(r.packet[r.target:r.headerLen])
	return a
}

// answer turns the request into its reply, in place. It updates the checksums instead of computing them again (RFC
// 1624), so that the receiver detects data that were damaged on the way here.
func (r request) answer() []byte {
	p := r.packet
	for i := range r.target - r.source {
		p[r.source+i], p[r.target+i] = p[r.target+i], p[r.source+i]
	}
	if r.family == ipv4 { // IPv6 has no header checksum
		update(p[10:], uint16(p[r.hops])<<8, hopLimit<<8)
	}
	p[r.hops] = hopLimit
	binary.BigEndian.PutUint16(p[r.headerLen:], r.reply)
	update(p[r.headerLen+2:], r.request, r.reply)
	return p
}

func update(checksum []byte, old, now uint16) {
	sum := uint32(^binary.BigEndian.Uint16(checksum)) + uint32(^old) + uint32(now)
	for sum > 0xffff {
		sum = sum>>16 + sum&0xffff
	}
	binary.BigEndian.PutUint16(checksum, ^uint16(sum))
}
