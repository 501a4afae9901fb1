package gossip

import (
	"encoding/binary"
	"errors"
	"net/netip"
	"slices"
	"time"

	"heraldlb.io/herald/internal/network"
)

// All messages between members, in packets and in exchanges of full states, have one format: a version byte, followed
// by sections. A section consists of its kind (1 byte), its length (4 bytes, big endian) and its content. Members skip
// sections of an unknown kind, so that new kinds need no new version.
const messageVersion = 1

const (
	// sectionClaims contains claims. Each consists of a byte of flags; with flagNode, the length of the node's name and
	// the name, otherwise the node of the previous claim; the address, with 16 bytes for flagIPv6 and otherwise 4; and
	// the epoch as a varint.
	sectionClaims = 1

	// sectionSuspect contains the name of a member, alive or away, whose node did not answer the sender.
	sectionSuspect = 2

	// sectionAbsence contains a member that is away: length of its name and name, length of its address and address,
	// port (2 bytes), remaining time in milliseconds (4 bytes), and metadata. Numbers are big endian, here and below.
	sectionAbsence = 3

	// sectionHealth contains a member's health, or a part of it if it does not fit into one packet: length of the name
	// and name, instance (4 bytes), revision (4), number of this part, from 0 (1), number of parts (1), and the bytes
	// of the part. All parts together have the format of the metadata.
	sectionHealth = 4

	// sectionHeartbeat contains a heartbeat: length of the member's name and name, instance (4 bytes), count (4),
	// digest of the sender's state (8), flags (1), and the lengths and names of suspected members that answered the
	// sender.
	sectionHeartbeat = 5

	// sectionLost contains a member that does not answer the sender, although memberlist may still consider it alive:
	// instance (4 bytes) and name.
	sectionLost = 6

	// sectionMACs contains the MACs that a missing node reported last: length of its name and name, and 6 bytes for each MAC.
	sectionMACs = 7
)

const (
	flagNode    = 1 << 0
	flagIPv6    = 1 << 1
	flagChecked = 1 << 2 // earlier builds ignore it, and pass the claim on without it
)

const (
	// messageOverhead is the number of bytes that a message with one section needs for its headers.
	messageOverhead = 1 + sectionOverhead
	sectionOverhead = 1 + 4

	// maxName is the maximum length of a Node's name.
	maxName = 253

	// maxParts is more than the number of packets for the largest health and the longest name.
	maxParts = 32
)

var (
	errMessage = errors.New("malformed message")
	errVersion = errors.New("message of an unknown version")
)

type section struct {
	kind byte
	b    []byte
}

func message(sections ...section) []byte {
	size := 1
	for _, s := range sections {
		size += sectionOverhead + len(s.b)
	}
	out := append(make([]byte, 0, size), messageVersion)
	for _, s := range sections {
		out = binary.BigEndian.AppendUint32(append(out, s.kind), uint32(len(s.b)))
		out = append(out, s.b...)
	}
	return out
}

// sections decodes the result of message. It accepts any bytes. The sections refer to b.
func sections(b []byte) ([]section, error) {
	r := reader{b: b}
	if version := r.byte(); !r.short && version != messageVersion {
		return nil, errVersion
	}
	var out []section
	for len(r.b) > 0 {
		s := section{kind: r.byte()}
		s.b = r.bytes(int(r.uint(4)))
		out = append(out, s)
	}
	if r.short {
		return nil, errMessage
	}
	return out, nil
}

// claimWriter encodes the content of sectionClaims.
type claimWriter struct {
	b    []byte
	node string
}

// append adds a claim, and reports whether it fits into limit bytes.
func (w *claimWriter) append(c Claim, limit int) bool {
	b := w.b
	flags := flag(c.Checked, flagChecked)
	if !c.Addr.Is4() {
		flags |= flagIPv6
	}
	if c.Node != w.node {
		flags |= flagNode
	}
	b = append(b, flags)
	if c.Node != w.node {
		b = append(b, byte(len(c.Node)))
		b = append(b, c.Node...)
	}
	if c.Addr.Is4() {
		a := c.Addr.As4()
		b = append(b, a[:]...)
	} else {
		a := c.Addr.As16()
		b = append(b, a[:]...)
	}
	b = binary.AppendUvarint(b, c.Epoch)
	if len(b) > limit {
		return false // w.b is unchanged: the new bytes are behind its end
	}
	w.b, w.node = b, c.Node
	return true
}

// readClaims calls f for each claim in a section up to the first malformed one. The claims may be invalid.
func readClaims(b []byte, f func(Claim)) error {
	r := reader{b: b}
	node := ""
	for len(r.b) > 0 {
		flags := r.byte()
		if flags&flagNode != 0 {
			node = string(r.bytes(int(r.byte())))
		}
		c := Claim{Node: node, Checked: flags&flagChecked != 0}
		if flags&flagIPv6 != 0 {
			c.Addr, _ = netip.AddrFromSlice(r.bytes(16))
		} else {
			c.Addr, _ = netip.AddrFromSlice(r.bytes(4))
		}
		c.Epoch = r.uvarint()
		if r.short {
			return errMessage
		}
		f(c)
	}
	return nil
}

func writeAbsence(m record, left time.Duration) []byte {
	b := append([]byte{byte(len(m.Node))}, m.Node...)
	addr := m.Addr.Addr().AsSlice()
	b = append(append(b, byte(len(addr))), addr...)
	b = binary.BigEndian.AppendUint16(b, m.Addr.Port())
	b = binary.BigEndian.AppendUint32(b, uint32(max(0, left.Milliseconds())))
	return append(b, m.meta().encode(maxHealth)...)
}

func readAbsence(b []byte) (m record, left time.Duration, err error) {
	r := reader{b: b}
	m.Node = string(r.bytes(int(r.byte())))
	addr, ok := netip.AddrFromSlice(r.bytes(int(r.byte())))
	m.Addr = netip.AddrPortFrom(addr.Unmap(), uint16(r.uint(2)))
	left = time.Duration(r.uint(4)) * time.Millisecond
	if r.short || !ok || m.Node == "" {
		return record{}, 0, errMessage
	}
	reported, err := decode(r.b)
	m.apply(reported)
	return m, left, err
}

func writeMACs(node string, macs []network.MAC) []byte {
	b := append([]byte{byte(len(node))}, node...)
	for _, mac := range macs {
		b = append(b, mac[:]...)
	}
	return b
}

func readMACs(b []byte) (node string, macs []network.MAC, err error) {
	r := reader{b: b}
	node = string(r.bytes(int(r.byte())))
	for !r.short && len(r.b) > 0 {
		macs = append(macs, network.MACFrom(r.bytes(len(network.MAC{}))))
	}
	if r.short || node == "" {
		return "", nil, errMessage
	}
	return node, macs, nil
}

// healthPart is the content of sectionHealth.
type healthPart struct {
	node               string
	instance, revision uint32
	number, of         int
	b                  []byte
}

// writeHealth returns sections with a member's complete health. A message with one of them has at most limit bytes.
func writeHealth(m record, limit int) (out []section) {
	encoded := m.meta().encode(maxHealth)
	size := limit - messageOverhead - (1 + len(m.Node) + 4 + 4 + 1 + 1)
	of := (len(encoded) + size - 1) / size
	for part := range slices.Chunk(encoded, size) {
		b := append([]byte{byte(len(m.Node))}, m.Node...)
		b = binary.BigEndian.AppendUint32(b, m.instance)
		b = binary.BigEndian.AppendUint32(b, m.revision)
		b = append(b, byte(len(out)), byte(of))
		out = append(out, section{sectionHealth, append(b, part...)})
	}
	return out
}

func readHealth(b []byte) (p healthPart, err error) {
	r := reader{b: b}
	p.node = string(r.bytes(int(r.byte())))
	p.instance, p.revision = uint32(r.uint(4)), uint32(r.uint(4))
	p.number, p.of = int(r.byte()), int(r.byte())
	p.b = r.b
	if r.short || p.number >= p.of || p.of > maxParts || len(p.b) > maxHealth {
		return healthPart{}, errMessage
	}
	return p, nil
}

func (r *reader) uvarint() uint64 {
	v, n := binary.Uvarint(r.b)
	if n <= 0 {
		r.short = true
		return 0
	}
	r.b = r.b[n:]
	return v
}
