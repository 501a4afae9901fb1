package ruleset

import (
	"fmt"
	"slices"
)

// Type is one of nft's data types.
type Type struct {
	Name      string // empty for integers, which a declaration cannot name
	ID        uint32 // enum datatypes in nft's source
	Size      uint32 // in bytes
	HostOrder bool
}

func integer(size uint32) Type { return Type{ID: 4, Size: size} }

var (
	hostInteger   = Type{ID: 4, Size: 4, HostOrder: true}
	ipv4Address   = Type{Name: "ipv4_addr", ID: 7, Size: 4}
	ipv6Address   = Type{Name: "ipv6_addr", ID: 8, Size: 16}
	etherAddress  = Type{Name: "ether_addr", ID: 9, Size: 6}
	protocol      = Type{Name: "inet_proto", ID: 12, Size: 1}
	port          = Type{Name: "inet_service", ID: 13, Size: 2}
	class         = Type{Name: "classid", ID: 23, Size: 4, HostOrder: true}
	interfaceName = Type{Name: "ifname", ID: 41, Size: 16, HostOrder: true}
)

// Source is from where the kernel reads a field.
type Source int

const (
	LinkHeader Source = iota
	NetworkHeader
	TransportHeader
	TCPOption        // the maximum segment size
	FragmentHeader   // of IPv6
	FragmentPresence // whether there is a FragmentHeader
	Meta
	Conntrack
	OriginalTuple // of the connection: the addresses of its first packet
	Route
	FIB
	Declaration // the field only declares the type of a set
)

// Field is something that the kernel knows of a packet.
type Field struct {
	Name   string
	Type   Type
	Source Source
	// Key is the offset in a header, or the kernel's number for what the Source is asked (linux/netfilter/nf_tables.h).
	Key uint32
	// Mask has the bits of the field, if it shares its bytes with others.
	Mask string
	// Checksum is the offset of the checksum that covers the field, or 0.
	Checksum uint32
	// Needs are the conditions under which a packet has the field. As in nft, a rule checks them without printing them.
	Needs []Match
	// Header and Position are nft's numbers for the header and the field, which it needs to print "typeof". They are 0 for a
	// field without a name, and for one that no such declaration uses.
	Header, Position uint32
}

func (f *Field) String() string { return f.Name }

// Fields that only declare sets.
var (
	// Verdicts is the Data of a map for VerdictMap.
	Verdicts = &Field{Name: "verdict", Type: Type{Name: "verdict", ID: 0xffffff00}, Source: Declaration}
	// Numbers is the Key of a map for Hash and Random. nft 1.0.6 crashes when it lists "typeof jhash".
	Numbers = &Field{Name: "numgen inc mod 1024", Type: hostInteger, Source: Declaration, Key: 1024}
)

// What the kernel knows beside the packet's content.
var (
	Protocol        = &Field{Name: "meta protocol", Type: integer(2), Source: Meta, Key: 1}
	Priority        = &Field{Name: "meta priority", Type: class, Source: Meta, Key: 2}
	InputInterface  = &Field{Name: "iif", Type: hostInteger, Source: Meta, Key: 4}
	OutputInterface = &Field{Name: "oif", Type: hostInteger, Source: Meta, Key: 5}
	OutputName      = &Field{Name: "oifname", Type: interfaceName, Source: Meta, Key: 7}
	inputType       = &Field{Name: "meta iiftype", Type: integer(2), Source: Meta, Key: 8}
	Transport       = &Field{Name: "meta l4proto", Type: protocol, Source: Meta, Key: 16}
	PacketType      = &Field{Name: "meta pkttype", Type: integer(1), Source: Meta, Key: 19}
	OutputKind      = &Field{Name: "meta oifkind", Type: interfaceName, Source: Meta, Key: 27}
	Now             = &Field{Name: "meta time", Type: Type{Size: 8, HostOrder: true}, Source: Meta, Key: 30}

	State     = &Field{Name: "ct state", Type: hostInteger, Source: Conntrack, Key: 0}
	Direction = &Field{Name: "ct direction", Type: integer(1), Source: Conntrack, Key: 1}
	Status    = &Field{Name: "ct status", Type: hostInteger, Source: Conntrack, Key: 2}
	// Expiration is how long the kernel keeps the entry of the connection without a further packet.
	Expiration = &Field{Name: "ct expiration", Type: hostInteger, Source: Conntrack, Key: 5}

	// RouteBack is the input interface if it leads to the packet's destination, and else 0.
	RouteBack = &Field{Name: "fib daddr . iif oif", Type: hostInteger, Source: FIB}
)

// The Ethernet header. nft prints the names of its fields only after a check of the input interface. Packets fail this check on
// their way out and on the loopback interface, so rules there use the fields without a name.
var (
	EtherSource = &Field{Name: "ether saddr", Type: etherAddress, Source: LinkHeader, Key: 6, Needs: []Match{Is(inputType, ethernet)}}

	RawDestinationMAC = raw(LinkHeader, 0, 6)
	RawSourceMAC      = raw(LinkHeader, 6, 6)
	RawMACs           = raw(LinkHeader, 0, 12) // nft joins comparisons of adjacent fields when it loads them
	RawEtherType      = raw(LinkHeader, 12, 2)
)

// raw returns a field without a name.
func raw(header Source, offset, size uint32, needs ...Match) *Field {
	base := [...]string{LinkHeader: "ll", NetworkHeader: "nh", TransportHeader: "th"}[header]
	name := fmt.Sprintf("@%s,%d,%d", base, 8*offset, 8*size)
	return &Field{Name: name, Type: integer(size), Source: header, Key: offset, Needs: needs}
}

var (
	isIPv4, isIPv6 = []Match{Is(Protocol, ProtocolIPv4)}, []Match{Is(Protocol, ProtocolIPv6)}
	isTCP, isUDP   = []Match{Is(Transport, TCP)}, []Match{Is(Transport, UDP)}
	isSCTP         = []Match{Is(Transport, SCTP)}
	isICMP         = slices.Concat(isIPv4, []Match{Is(Transport, ICMP)})
	isICMPv6       = slices.Concat(isIPv6, []Match{Is(Transport, ICMPv6)})
)

// The IPv4 header (RFC 791, section 3.1).
var (
	IPLength      = &Field{Name: "ip length", Type: integer(2), Source: NetworkHeader, Key: 2, Needs: isIPv4}
	IPID          = &Field{Name: "ip id", Type: integer(2), Source: NetworkHeader, Key: 4, Needs: isIPv4, Header: 12, Position: 6}
	IPFragment    = &Field{Name: "ip frag-off", Type: integer(2), Source: NetworkHeader, Key: 6, Needs: isIPv4, Checksum: 10}
	IPTTL         = &Field{Name: "ip ttl", Type: integer(1), Source: NetworkHeader, Key: 8, Needs: isIPv4, Checksum: 10}
	IPSource      = &Field{Name: "ip saddr", Type: ipv4Address, Source: NetworkHeader, Key: 12, Needs: isIPv4, Header: 12, Position: 11}
	IPDestination = &Field{Name: "ip daddr", Type: ipv4Address, Source: NetworkHeader, Key: 16, Needs: isIPv4, Header: 12, Position: 12}

	IPOriginalSource      = &Field{Name: "ct original ip saddr", Type: ipv4Address, Source: OriginalTuple, Key: 19}
	IPOriginalDestination = &Field{Name: "ct original ip daddr", Type: ipv4Address, Source: OriginalTuple, Key: 20}
	IPNextHop             = &Field{Name: "rt ip nexthop", Type: ipv4Address, Source: Route, Key: 1}
)

// The IPv6 header and its fragment header (RFC 8200, sections 3 and 4.5).
var (
	IP6PayloadLength = &Field{Name: "ip6 length", Type: integer(2), Source: NetworkHeader, Key: 4, Needs: isIPv6}
	IP6HopLimit      = &Field{Name: "ip6 hoplimit", Type: integer(1), Source: NetworkHeader, Key: 7, Needs: isIPv6}
	IP6Source        = &Field{Name: "ip6 saddr", Type: ipv6Address, Source: NetworkHeader, Key: 8, Needs: isIPv6, Header: 13, Position: 8}
	IP6Destination   = &Field{Name: "ip6 daddr", Type: ipv6Address, Source: NetworkHeader, Key: 24, Needs: isIPv6, Header: 13, Position: 9}

	// The second halves of the addresses, for keys that must be short (see Remember).
	IP6SourceSuffix, IP6DestinationSuffix = raw(NetworkHeader, 16, 8, isIPv6...), raw(NetworkHeader, 32, 8, isIPv6...)

	IP6Fragment       = &Field{Name: "exthdr frag", Type: integer(1), Source: FragmentPresence, Needs: isIPv6}
	IP6FragmentOffset = &Field{Name: "frag frag-off", Type: integer(2), Source: FragmentHeader, Key: 2, Mask: "\xff\xf8", Needs: isIPv6}
	IP6MoreFragments  = &Field{Name: "frag more-fragments", Type: integer(1), Source: FragmentHeader, Key: 3, Mask: "\x01", Needs: isIPv6}
	// IP6FragmentID is the identification if the fragment header is the first one. nft cannot read "frag id" in Assign.
	IP6FragmentID = raw(NetworkHeader, 44, 4, isIPv6...)

	IP6OriginalSource      = &Field{Name: "ct original ip6 saddr", Type: ipv6Address, Source: OriginalTuple, Key: 21}
	IP6OriginalDestination = &Field{Name: "ct original ip6 daddr", Type: ipv6Address, Source: OriginalTuple, Key: 22}
	IP6NextHop             = &Field{Name: "rt ip6 nexthop", Type: ipv6Address, Source: Route, Key: 2}
)

// Transport headers.
var (
	SourcePort          = &Field{Name: "th sport", Type: port, Source: TransportHeader, Key: 0}
	TCPSourcePort       = &Field{Name: "tcp sport", Type: port, Source: TransportHeader, Key: 0, Needs: isTCP, Header: 8, Position: 1}
	TCPDestinationPort  = &Field{Name: "tcp dport", Type: port, Source: TransportHeader, Key: 2, Needs: isTCP}
	TCPAck              = &Field{Name: "tcp ackseq", Type: integer(4), Source: TransportHeader, Key: 8, Needs: isTCP}
	TCPFlags            = &Field{Name: "tcp flags", Type: integer(1), Source: TransportHeader, Key: 13, Needs: isTCP}
	TCPSegmentSize      = &Field{Name: "tcp option maxseg size", Type: integer(2), Source: TCPOption, Key: 2}
	UDPSourcePort       = &Field{Name: "udp sport", Type: port, Source: TransportHeader, Key: 0, Needs: isUDP}
	UDPDestinationPort  = &Field{Name: "udp dport", Type: port, Source: TransportHeader, Key: 2, Needs: isUDP}
	SCTPDestinationPort = &Field{Name: "sctp dport", Type: port, Source: TransportHeader, Key: 2, Needs: isSCTP}
	// UDPData is the first eight bytes of a datagram's data. nft prints the protocol, so a rule must match that itself.
	UDPData = raw(TransportHeader, 8, 8)

	ICMPType   = &Field{Name: "icmp type", Type: integer(1), Source: TransportHeader, Key: 0, Needs: isICMP}
	ICMPID     = &Field{Name: "icmp id", Type: integer(2), Source: TransportHeader, Key: 4, Needs: isICMP, Header: 4, Position: 4}
	ICMPv6Type = &Field{Name: "icmpv6 type", Type: integer(1), Source: TransportHeader, Key: 0, Needs: isICMPv6}
	ICMPv6ID   = &Field{Name: "icmpv6 id", Type: integer(2), Source: TransportHeader, Key: 4, Needs: isICMPv6}
)
