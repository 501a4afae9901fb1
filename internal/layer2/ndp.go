package layer2

import (
	"encoding/binary"
	"net/netip"
	"slices"

	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"

	"heraldlb.io/herald/internal/sockets"
)

const (
	icmpv6                = 58
	ndpHopLimit           = 255 // routers decrement it: this value proves that a packet comes from this link
	neighborSolicitation  = 135
	neighborAdvertisement = 136

	sourceLinkLayerOption = 1
	targetLinkLayerOption = 2
	nonceOption           = 14

	naSolicited = 1 << 30
	naOverride  = 1 << 29

	ipv6Off        = 14 // offset of the IPv6 header in its frame
	ipv6HeaderLen  = 40
	ndpOff         = ipv6Off + ipv6HeaderLen
	ndpBodyLen     = 24 // type, code, checksum, flags, target
	optionLen      = 8
	ndpFrameLen    = ndpOff + ndpBodyLen // without options
	maxEthernetLen = 14 + 1500           // the longest frame on Ethernet
)

var (
	allNodes    = netip.MustParseAddr("ff02::1")
	allNodesMAC = MAC{0x33, 0x33, 0, 0, 0, 1}
)

// ndpPrologue drops everything except neighbor solicitations and advertisements from this link (RFC 4861, section 7.1).
// It also drops frames for other hosts.
var ndpPrologue = slices.Concat(
	[]bpf.Instruction{
		bpf.LoadExtension{Num: bpf.ExtType},
		bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: unix.PACKET_OTHERHOST, SkipTrue: 1},
		bpf.RetConstant{Val: 0},
		bpf.LoadAbsolute{Off: ipv6Off + 6, Size: 2}, // next header and hop limit
	}, sockets.Require(icmpv6<<8|ndpHopLimit),
	[]bpf.Instruction{bpf.LoadAbsolute{Off: ndpOff, Size: 2}}, // type and code
	sockets.Require(neighborSolicitation<<8, neighborAdvertisement<<8),
)

// ndpFields are the offsets of the last 32 bits of the target and of the IPv6 source.
var ndpFields = []uint32{ndpOff + 20, ipv6Off + 20}

// parseNDP parses an Ethernet frame by the rules of RFC 4861, sections 7.1.1 and 7.1.2. It does not verify the
// checksum. Between interfaces of one machine, the kernel leaves it incomplete, and on a wire, Ethernet has its own.
func parseNDP(frame []byte) (m message, ok bool) {
	if len(frame) < ndpFrameLen || binary.BigEndian.Uint16(frame[12:]) != unix.ETH_P_IPV6 {
		return m, false
	}
	header, body := frame[ipv6Off:ndpOff], frame[ndpOff:]
	payload := int(binary.BigEndian.Uint16(header[4:]))
	if header[0]>>4 != 6 || header[6] != icmpv6 || header[7] != ndpHopLimit || payload < ndpBodyLen || payload > len(body) {
		return m, false
	}
	body = body[:payload]
	if body[0] != neighborSolicitation && body[0] != neighborAdvertisement || body[1] != 0 {
		return m, false
	}
	sender, to, target := netip.AddrFrom16([16]byte(header[8:])), netip.AddrFrom16([16]byte(header[24:])), netip.AddrFrom16([16]byte(body[8:]))
	if target.IsMulticast() || sender.IsMulticast() || sender.Is4In6() || target.Is4In6() {
		return m, false
	}
	option := byte(targetLinkLayerOption)
	if body[0] == neighborAdvertisement {
		m.claimed, m.unsolicited = target, binary.BigEndian.Uint32(body[4:])&naSolicited == 0
	} else {
		option = sourceLinkLayerOption
		m.requested, m.probe = target, sender.IsUnspecified()
		if !m.probe {
			m.claimed = sender
		}
		nonce, _ := findOption(body[ndpBodyLen:], nonceOption)
		m.bySpeaker = nonce == speakerMark
	}
	value, ok := findOption(body[ndpBodyLen:], option)
	mac := MAC(value)
	if !ok || m.probe && (to != solicitedNode(target) || mac != MAC{}) {
		return m, false
	}
	if mac == (MAC{}) {
		mac = MAC(frame[6:])
	}
	m.from = mac
	return m, mac.IsUnicast()
}

// findOption looks for an NDP option of the given type. It returns the first six bytes of the option's value, or zeros if
// the option is missing. ok is false if the options are malformed.
func findOption(options []byte, kind byte) (value [6]byte, ok bool) {
	for len(options) > 0 {
		if len(options) < optionLen {
			return value, false
		}
		n := int(options[1]) * 8
		if n == 0 || n > len(options) {
			return value, false
		}
		if options[0] == kind {
			value = [6]byte(options[2:])
		}
		options = options[n:]
	}
	return value, true
}

// unsolicitedNA appends an advertisement to all nodes (RFC 4861, section 7.2.6). Like all of our advertisements, it
// overrides the receivers' entries, because most of them are sent after an address has moved. Its IPv6 source is the
// address itself. This requires no other address on the interface, and switches that check source addresses learn the
// new binding from it.
func unsolicitedNA(b []byte, source, mac MAC, addr netip.Addr) []byte {
	return appendNDP(b, allNodesMAC, source, addr, allNodes, neighborAdvertisement, naOverride, addr, ndpOption{targetLinkLayerOption, mac})
}

// ndpOption is an option of the smallest size.
type ndpOption struct {
	kind  byte
	value [6]byte
}

// appendNDP appends a frame to b.
func appendNDP(b []byte, toMAC, source MAC, from, to netip.Addr,
	kind byte, flags uint32, target netip.Addr, options ...ndpOption,
) []byte {
	length := ndpBodyLen + len(options)*optionLen
	b = append(b, toMAC[:]...)
	b = append(b, source[:]...)
	b = binary.BigEndian.AppendUint16(b, unix.ETH_P_IPV6)
	header := len(b)
	f, t, a := from.As16(), to.As16(), target.As16()
	b = append(b, 6<<4, 0, 0, 0, 0, byte(length), icmpv6, ndpHopLimit)
	b = append(b, f[:]...)
	b = append(b, t[:]...)
	b = append(b, kind, 0, 0, 0)
	b = binary.BigEndian.AppendUint32(b, flags)
	b = append(b, a[:]...)
	for _, o := range options {
		b = append(b, o.kind, optionLen/8)
		b = append(b, o.value[:]...)
	}
	body := b[header+ipv6HeaderLen:]
	// The addresses, the length and the protocol are the pseudo-header (RFC 4443, section 2.3).
	binary.BigEndian.PutUint16(body[2:], sockets.Checksum(b[header+8:], []byte{0, byte(length), 0, icmpv6}))
	return b
}

// solicitedNode returns the solicited-node group of addr (RFC 4291, section 2.7.1).
func solicitedNode(addr netip.Addr) netip.Addr {
	a := addr.As16()
	return netip.AddrFrom16([16]byte{0: 0xff, 1: 0x02, 11: 0x01, 12: 0xff, 13: a[13], 14: a[14], 15: a[15]})
}

// groupMAC returns the Ethernet address of an IPv6 group (RFC 2464, section 7).
func groupMAC(group netip.Addr) MAC {
	g := group.As16()
	return MAC{0x33, 0x33, g[12], g[13], g[14], g[15]}
}
