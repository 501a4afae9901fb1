package gossip

import (
	"encoding/binary"
	"errors"
	"net/netip"

	"heraldlb.io/herald/internal/election"
	"heraldlb.io/herald/internal/network"
)

type (
	Member    = network.Member
	Health    = network.Health
	Interface = network.Interface
	Claim     = election.Claim
)

// meta is everything that a member reports about itself.
type meta struct {
	Health

	// starting: the speaker has started, but has not determined yet what it can announce. The missing interfaces have
	// no meaning.
	starting bool

	version string

	// instance identifies one run of the member's process. It is 0 for earlier versions.
	instance uint32

	// revision counts the changes during one run of the process. It begins at 1, and is 0 for earlier versions.
	revision uint32

	// excerpt: some interfaces or addresses are missing.
	excerpt bool
}

const (
	// maxVersion is the maximum length of a speaker's version. The rest is cut off, so that it does not take the space
	// of an interface.
	maxVersion = 32

	// maxReached limits the reached nodes. Few start at the same time, and each is reported by several members.
	maxReached = 10

	// maxHealth is the maximum size of a member's health in bytes. That is enough for 255 VLANs with a subnet of each
	// family and 3,500 held addresses. More is neither sent nor accepted.
	maxHealth = 16 << 10
)

// metaVersion is the first byte of an encoded meta. A decoder ignores unknown flags and additional bytes, so that new
// fields at the end need no new version.
const metaVersion = 1

const (
	flagDraining        = 1 << 0
	flagRestarting      = 1 << 1
	flagServicePathDown = 1 << 2
	flagStarting        = 1 << 3
	flagExcerpt         = 1 << 4
	flagUnheard         = 1 << 5
	flagSteers          = 1 << 6
	flagDetails         = 1 << 7 // the details of the interfaces follow
)

// The second byte of flags.
const (
	flagServicePathSilent = 1 << 0
	flagLingering         = 1 << 1 // the filter follows
	flagRules             = 1 << 2 // passing or answering ones
	flagAnsweringRules    = 1 << 3
	flagSteppedBack       = 1 << 4
	flagEchoes            = 1 << 5
	flagImpairedIPv4      = 1 << 6
	flagImpairedIPv6      = 1 << 7
)

// The third byte of flags.
const (
	flagOutdated     = 1 << 0
	flagNoReturnPath = 1 << 1
	flagSawRewrite   = 1 << 2
	flagFlushed      = 1 << 3
	flagMisplaced    = 1 << 4 // the addresses follow
	flagWantsTest    = 1 << 5
	flagPassedTest   = 1 << 6
	flagFailedTest   = 1 << 7
)

// The fourth byte of flags.
const (
	flagFlowRules        = 1 << 0
	flagFlows            = 1 << 1 // the filter follows
	flagSeesEarlierRules = 1 << 2
	flagPortsByAddress   = 1 << 3
)

const (
	flagARP       = 1 << 0
	flagNDP       = 1 << 1
	flagSilent    = 1 << 2 // for earlier builds, which ignore the rest of the byte
	flagSecondary = 1 << 3

	linkShift = 4 // the upper bits are the network.LinkState
)

// encode encodes m in at most limit bytes; limit must be greater than maxVersion. Interfaces and held addresses that do
// not fit are omitted, and the result is an excerpt. The format is:
//
//   - version, flags, number of interfaces
//   - for each interface: flags, MAC (zeros for none), length of the name, name, number of subnets
//   - for each subnet of an interface: the prefix length, plus 33 for IPv6, and the bytes of the prefix
//   - length of the speaker's version, version, instance (4 bytes), revision (4), number of held addresses (2)
//   - for each held address: number of leading bytes in common with the previous one, plus 16 for IPv6; the other bytes
//   - unless something was omitted, for each interface: length of its details, details
//   - after that, the number of reached nodes, and for each of them: length of its name, name
//   - for its source ports: among which nodes they are divided (4 bytes), number of the kept ranges (2), the ranges (2 each)
//   - more flags
//   - unless it is empty, the filter of the addresses with lingering connections
//   - further flags
//   - unless there are none, the number of misplaced addresses, and these in the format of the held ones
//   - the flags about UDP
//   - unless it is empty, the filter of the addresses with lasting UDP flows
func (m meta) encode(limit int) []byte {
	version := m.version[:min(len(m.version), maxVersion)]
	tail := append([]byte{byte(len(version))}, version...)
	tail = binary.BigEndian.AppendUint32(tail, m.instance)
	tail = binary.BigEndian.AppendUint32(tail, m.revision)
	tail = binary.BigEndian.AppendUint16(tail, 0)
	b := []byte{metaVersion, m.flags(), 0}
	for _, i := range m.Interfaces {
		e := appendInterface(b, i)
		if len(e)+len(tail) > limit || b[2] == 255 || len(i.Name) > 255 || len(i.Subnets) > 255 {
			b[1] |= flagExcerpt
			continue
		}
		b = e
		b[2]++
	}
	b = append(b, tail...)
	count, before := len(b)-2, []byte(nil)
	for n, addr := range m.Held {
		a := addr.AsSlice()
		e := appendAddress(b, before, a)
		if len(e) > limit {
			b[1] |= flagExcerpt
			break
		}
		b, before = e, a
		binary.BigEndian.PutUint16(b[count:], uint16(n+1))
	}
	return m.appendDetails(b, limit)
}

// appendDetails appends the details of the interfaces, unless something was omitted before or not all of them fit.
func (m meta) appendDetails(b []byte, limit int) []byte {
	if b[1]&flagExcerpt != 0 {
		return b
	}
	all := b
	for _, i := range m.Interfaces {
		length := len(all)
		all = i.AppendDetails(append(all, 0))
		all[length] = byte(len(all) - length - 1)
	}
	reached := m.Reached[:min(len(m.Reached), maxReached)]
	all = append(all, byte(len(reached)))
	for _, name := range reached {
		all = append(append(all, byte(len(name))), name...)
	}
	all = binary.BigEndian.AppendUint32(all, m.Ports.Among)
	all = binary.BigEndian.AppendUint16(all, uint16(m.Ports.Kept.Len()))
	for r := range m.Ports.Kept.All() {
		all = binary.BigEndian.AppendUint16(all, uint16(r))
	}
	all = append(all, m.moreFlags())
	if m.Lingering != (network.AddressFilter{}) {
		all = append(all, m.Lingering[:]...)
	}
	all = m.appendMisplaced(append(all, m.furtherFlags()))
	all = append(all, m.udpFlags())
	if m.Flows != (network.AddressFilter{}) {
		all = append(all, m.Flows[:]...)
	}
	if len(all) > limit {
		b[1] |= flagExcerpt
		return b
	}
	all[1] |= flagDetails
	return all
}

func (m meta) appendMisplaced(b []byte) []byte {
	addrs := m.Misplaced[:min(len(m.Misplaced), network.MaxMisplaced)]
	if len(addrs) > 0 {
		b = append(b, byte(len(addrs)))
	}
	var before netip.Addr
	for _, addr := range addrs {
		b, before = appendAddress(b, before.AsSlice(), addr.AsSlice()), addr
	}
	return b
}

// appendAddress appends an address without the bytes that it shares with the previous one. Most addresses are from
// the same pool.
func appendAddress(b, before, a []byte) []byte {
	same := 0
	for len(before) == len(a) && same < len(a)-1 && before[same] == a[same] {
		same++
	}
	first := byte(same)
	if len(a) == 16 {
		first += 16
	}
	return append(append(b, first), a[same:]...)
}

func (m meta) flags() byte {
	return flag(m.Draining, flagDraining) | flag(m.Restarting, flagRestarting) | flag(m.ServicePathDown, flagServicePathDown) |
		flag(m.starting, flagStarting) | flag(m.excerpt, flagExcerpt) | flag(m.Unheard, flagUnheard) | flag(m.Steers, flagSteers)
}

func (m meta) moreFlags() byte {
	return flag(m.ServicePathSilent, flagServicePathSilent) | flag(m.Lingering != network.AddressFilter{}, flagLingering) |
		flag(m.Rules != network.NoRules, flagRules) | flag(m.Rules.Answer(), flagAnsweringRules) |
		flag(m.SteppedBack, flagSteppedBack) | flag(m.Echoes, flagEchoes) |
		flag(m.Impaired.IPv4, flagImpairedIPv4) | flag(m.Impaired.IPv6, flagImpairedIPv6)
}

func (m meta) furtherFlags() byte {
	return flag(m.Outdated, flagOutdated) | flag(m.NoReturnPath, flagNoReturnPath) |
		flag(m.SawRewrite, flagSawRewrite) | flag(m.Flushed, flagFlushed) |
		flag(len(m.Misplaced) > 0, flagMisplaced) | flag(m.WantsTest, flagWantsTest) |
		flag(m.Test == network.Passed, flagPassedTest) | flag(m.Test == network.Failed, flagFailedTest)
}

func (m meta) udpFlags() byte {
	return flag(m.Rules == network.FlowRules, flagFlowRules) | flag(m.Flows != network.AddressFilter{}, flagFlows) |
		flag(m.SeesEarlierRules, flagSeesEarlierRules) | flag(m.Ports.ByAddress, flagPortsByAddress)
}

// readUDP reads these flags, and what follows them.
func (m *meta) readUDP(r *reader) {
	flags := r.byte()
	m.SeesEarlierRules, m.Ports.ByAddress = flags&flagSeesEarlierRules != 0, flags&flagPortsByAddress != 0
	if flags&flagFlowRules != 0 {
		m.Rules = network.FlowRules
	}
	if flags&flagFlows != 0 {
		copy(m.Flows[:], r.bytes(len(m.Flows)))
	}
}

func flag(set bool, bit byte) byte {
	if set {
		return bit
	}
	return 0
}

func appendInterface(b []byte, i Interface) []byte {
	link := byte(i.Link)<<linkShift | flag(i.Link == network.LinkSilent, flagSilent)
	b = append(b, flag(i.ARP, flagARP)|flag(i.NDP, flagNDP)|flag(i.Secondary, flagSecondary)|link)
	b = append(b, i.MAC[:]...)
	b = append(b, byte(len(i.Name)))
	b = append(b, i.Name...)
	b = append(b, byte(len(i.Subnets)))
	for _, p := range i.Subnets {
		bits := p.Bits()
		if p.Addr().Is4() {
			b = append(b, byte(bits))
		} else {
			b = append(b, byte(33+bits))
		}
		b = append(b, p.Addr().AsSlice()[:(bits+7)/8]...)
	}
	return b
}

var errHealth = errors.New("malformed health")

// decode decodes the result of encode. It accepts any bytes.
func decode(b []byte) (meta, error) {
	if len(b) > maxHealth {
		return meta{}, errHealth
	}
	var m meta
	r := reader{b: b}
	version, flags, n := r.byte(), r.byte(), int(r.byte())
	if r.short || version != metaVersion {
		return meta{}, errHealth
	}
	m.Draining, m.Restarting = flags&flagDraining != 0, flags&flagRestarting != 0
	m.ServicePathDown, m.starting = flags&flagServicePathDown != 0, flags&flagStarting != 0
	m.excerpt, m.Unheard, m.Steers = flags&flagExcerpt != 0, flags&flagUnheard != 0, flags&flagSteers != 0
	for range n {
		flags := r.byte()
		i := Interface{ARP: flags&flagARP != 0, NDP: flags&flagNDP != 0, MAC: r.mac(), Name: string(r.bytes(int(r.byte())))}
		i.Link, i.Secondary = network.LinkState(flags>>linkShift), flags&flagSecondary != 0
		if flags&flagSilent != 0 {
			i.Link = network.LinkSilent
		}
		for range r.byte() {
			p, ok := r.prefix()
			if !ok {
				return meta{}, errHealth
			}
			i.Subnets = append(i.Subnets, p)
		}
		if r.short {
			return meta{}, errHealth
		}
		m.Interfaces = append(m.Interfaces, i)
	}
	if len(r.b) > 0 { // version 1 of the speaker ends here
		m.version = string(r.bytes(int(r.byte())))
	}
	if len(r.b) > 0 { // version 2 ends here
		m.instance = uint32(r.uint(4))
	}
	if len(r.b) > 0 { // version 3 ends here
		m.revision = uint32(r.uint(4))
		m.Held = r.addresses(int(r.uint(2)))
	}
	if flags&flagDetails != 0 && !m.excerpt { // an excerpt has no details
		for i := range m.Interfaces {
			m.Interfaces[i].ReadDetails(r.bytes(int(r.byte())))
		}
		if len(r.b) > 0 { // version 4 ends here
			for range r.byte() {
				m.Reached = append(m.Reached, string(r.bytes(int(r.byte()))))
			}
		}
		if len(r.b) > 0 { // version 5 ends here
			m.Ports.Among = uint32(r.uint(4))
			for range r.uint(2) {
				m.Ports.Kept.Add(int(r.uint(2)))
			}
		}
		if len(r.b) > 0 { // version 6 ends here
			more := r.byte()
			m.ServicePathSilent = more&flagServicePathSilent != 0
			m.SteppedBack, m.Echoes = more&flagSteppedBack != 0, more&flagEchoes != 0
			m.Impaired = network.Families{IPv4: more&flagImpairedIPv4 != 0, IPv6: more&flagImpairedIPv6 != 0}
			switch {
			case more&flagAnsweringRules != 0:
				m.Rules = network.AnsweringRules
			case more&flagRules != 0:
				m.Rules = network.PassingRules
			}
			if more&flagLingering != 0 {
				copy(m.Lingering[:], r.bytes(len(m.Lingering)))
			}
		}
		if len(r.b) > 0 { // version 7 ends here
			flags := r.byte()
			m.Outdated, m.NoReturnPath = flags&flagOutdated != 0, flags&flagNoReturnPath != 0
			m.SawRewrite, m.Flushed = flags&flagSawRewrite != 0, flags&flagFlushed != 0
			m.WantsTest = flags&flagWantsTest != 0
			switch {
			case flags&flagFailedTest != 0:
				m.Test = network.Failed
			case flags&flagPassedTest != 0:
				m.Test = network.Passed
			}
			if flags&flagMisplaced != 0 {
				addrs := r.addresses(int(r.byte()))
				m.Misplaced = addrs[:min(len(addrs), network.MaxMisplaced)]
			}
		}
		if len(r.b) > 0 { // version 8 ends here
			m.readUDP(&r)
		}
	}
	if r.short || len(m.version) > maxVersion {
		return meta{}, errHealth
	}
	return m, nil
}

// reader reads from the front of b. short is set if there were too few bytes.
type reader struct {
	b     []byte
	short bool
}

func (r *reader) bytes(n int) []byte {
	if n > len(r.b) {
		r.short = true
		return nil
	}
	out := r.b[:n]
	r.b = r.b[n:]
	return out
}

// uint reads a big-endian number of n bytes.
func (r *reader) uint(n int) (v uint64) {
	for _, b := range r.bytes(n) {
		v = v<<8 | uint64(b)
	}
	return v
}

func (r *reader) byte() byte { return byte(r.uint(1)) }

func (r *reader) addresses(n int) (out []netip.Addr) {
	var a [16]byte
	for size := 0; n > 0 && !r.short; n-- {
		same, now := int(r.byte()), 4
		if same >= 16 {
			same, now = same-16, 16
		}
		if same >= now || same > 0 && now != size {
			r.short = true
			break
		}
		size = now
		copy(a[same:size], r.bytes(size-same))
		addr, _ := netip.AddrFromSlice(a[:size])
		out = append(out, addr)
	}
	return out
}

// mac reads a MAC. It returns the zero MAC for a group address, which must never be sent to neighbors.
func (r *reader) mac() network.MAC {
	mac := network.MACFrom(r.bytes(len(network.MAC{})))
	if mac[0]&1 != 0 {
		return network.MAC{}
	}
	return mac
}

func (r *reader) prefix() (netip.Prefix, bool) {
	bits := int(r.byte())
	var a [16]byte
	if bits <= 32 {
		copy(a[:4], r.bytes((bits+7)/8))
		return netip.PrefixFrom(netip.AddrFrom4([4]byte(a[:4])), bits).Masked(), !r.short
	}
	bits -= 33
	if bits > 128 {
		return netip.Prefix{}, false
	}
	copy(a[:], r.bytes((bits+7)/8))
	return netip.PrefixFrom(netip.AddrFrom16(a), bits).Masked(), !r.short
}
