package layer2

import (
	"bytes"
	"encoding/binary"
	"net/netip"
	"slices"

	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"

	"heraldlb.io/herald/internal/sockets"
)

var broadcast = MAC{0xff, 0xff, 0xff, 0xff, 0xff, 0xff}

const (
	arpRequest = 1
	arpReply   = 2

	arpOff      = 14 // offset of the ARP packet in its frame
	arpSender   = arpOff + 14
	arpTarget   = arpOff + 24
	arpFrameLen = arpOff + 28 // without padding
)

// arpPrologue drops everything except ARP for IPv4 over Ethernet. It also drops frames for other hosts, which arrive if
// the interface is in promiscuous mode.
var arpPrologue = slices.Concat(
	[]bpf.Instruction{
		bpf.LoadExtension{Num: bpf.ExtType},
		bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: unix.PACKET_OTHERHOST, SkipTrue: 1},
		bpf.RetConstant{Val: 0},
		bpf.LoadAbsolute{Off: arpOff, Size: 4}, // hardware type, protocol type
	}, sockets.Require(0x0001_0800),
	[]bpf.Instruction{bpf.LoadAbsolute{Off: arpOff + 4, Size: 4}}, // address lengths, operation
	sockets.Require(0x0604_0000|arpRequest, 0x0604_0000|arpReply),
)

// arpFields are the offsets of the target and sender protocol addresses.
var arpFields = []uint32{arpTarget, arpSender}

// parseARP parses an Ethernet frame. It repeats the filter's checks, so that it is safe for any input.
func parseARP(frame []byte) (m message, ok bool) {
	if len(frame) < arpFrameLen ||
		binary.BigEndian.Uint16(frame[12:]) != unix.ETH_P_ARP ||
		binary.BigEndian.Uint32(frame[arpOff:]) != 0x0001_0800 ||
		binary.BigEndian.Uint16(frame[arpOff+4:]) != 0x0604 {
		return m, false
	}
	op := binary.BigEndian.Uint16(frame[arpOff+6:])
	sender, target := netip.AddrFrom4([4]byte(frame[arpSender:])), netip.AddrFrom4([4]byte(frame[arpTarget:]))
	m.from = MAC(frame[arpOff+8:])
	if !sender.IsUnspecified() {
		m.claimed, m.unsolicited = sender, sender == target
	}
	// A request whose sender is also its target is an announcement (RFC 5227, section 2.3).
	if op == arpRequest && sender != target {
		m.requested = target
		// A probe is a broadcast. Switches that track hosts, such as Cisco's, send the same packet to single hosts to
		// check their addresses.
		m.probe = sender.IsUnspecified() && frame[0]&1 != 0
		m.bySpeaker = bytes.HasPrefix(frame[arpFrameLen:], speakerMark[:])
	}
	return m, (op == arpRequest || op == arpReply) && m.from.IsUnicast()
}

func appendARP(b []byte, to, source MAC, op uint16, senderMAC MAC, sender netip.Addr, targetMAC MAC, target netip.Addr) []byte {
	b = append(b, to[:]...)
	b = append(b, source[:]...)
	b = binary.BigEndian.AppendUint16(b, unix.ETH_P_ARP)
	b = append(b, 0, 1, 8, 0, 6, 4)
	b = binary.BigEndian.AppendUint16(b, op)
	s, t := sender.As4(), target.As4()
	b = append(b, senderMAC[:]...)
	b = append(b, s[:]...)
	b = append(b, targetMAC[:]...)
	return append(b, t[:]...)
}
