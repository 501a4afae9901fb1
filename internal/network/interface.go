package network

import (
	"bytes"
	"encoding/hex"
	"net/netip"
	"slices"
	"strings"

	"heraldlb.io/herald/internal/config"
)

// MAC is an Ethernet address. The zero MAC means none.
type MAC [6]byte

// MACFrom returns the MAC with these bytes, or the zero MAC if they are not six.
func MACFrom(b []byte) (m MAC) {
	if len(b) == len(m) {
		copy(m[:], b)
	}
	return m
}

// ParseMAC returns the MAC that String has written, or the zero MAC.
func ParseMAC(text string) MAC {
	b, _ := hex.DecodeString(strings.ReplaceAll(text, ":", "")) // a MAC needs all six bytes
	return MACFrom(b)
}

// IsUnicast reports whether the MAC belongs to a single host.
func (m MAC) IsUnicast() bool { return m[0]&1 == 0 && m != MAC{} }

// String returns the MAC in the form "02:00:00:00:00:01", or "" for the zero MAC.
func (m MAC) String() string {
	if m == (MAC{}) {
		return ""
	}
	var parts [len(m)][]byte
	for i := range m {
		parts[i] = hex.AppendEncode(nil, m[i:i+1])
	}
	return string(bytes.Join(parts[:], []byte(":")))
}

// Interface is a network interface on which a node can announce addresses now: it is up, has carrier, and supports ARP,
// NDP or both.
type Interface struct {
	Name string
	MAC  MAC // to which neighbors send packets; zero if it is unknown

	// ARP and NDP report which of the protocols work here, and therefore which IP families can be announced.
	ARP, NDP bool

	// Subnets are the prefixes of the interface's own addresses, masked and sorted, without link-local ones.
	Subnets []netip.Prefix

	// Deprecated are those of Subnets that are not to be used for new connections: the preferred lifetime of the node's addresses
	// is over, or no router advertises them any more. Other members do not learn this.
	Deprecated []netip.Prefix

	// IPv4 and IPv6 are addresses of the node for which its kernel answers on the link; the zero Addr means none.
	IPv4, IPv6 netip.Addr

	// PortMACs are the other MACs that the node's answers on this interface can contain, sorted: those of a bond's
	// ports. In mode balance-alb, the kernel selects a port for each ARP reply and writes the port's MAC into it.
	PortMACs []MAC

	Link LinkState

	// Secondary: the node's routes prefer another interface for each of its subnets. It announces only if a Scope names it.
	Secondary bool
}

// Equal reports whether two interfaces are equal for announcements.
func (i Interface) Equal(o Interface) bool {
	return i.Name == o.Name && i.MAC == o.MAC && i.ARP == o.ARP && i.NDP == o.NDP && i.IPv4 == o.IPv4 && i.IPv6 == o.IPv6 &&
		i.Link == o.Link && i.Secondary == o.Secondary &&
		slices.Equal(i.Subnets, o.Subnets) && slices.Equal(i.Deprecated, o.Deprecated) && slices.Equal(i.PortMACs, o.PortMACs)
}

// Address returns the node's address of a family on the link; the zero Addr means none.
func (i Interface) Address(v4 bool) netip.Addr {
	if v4 {
		return i.IPv4
	}
	return i.IPv6
}

// SubnetOf returns the first subnet of the interface that contains an address, or the zero Prefix.
func (i Interface) SubnetOf(addr netip.Addr) netip.Prefix {
	for _, subnet := range i.Subnets {
		if subnet.Contains(addr) {
			return subnet
		}
	}
	return netip.Prefix{}
}

// HasSubnetOf reports whether a subnet of the interface contains an address.
func (i Interface) HasSubnetOf(addr netip.Addr) bool { return i.SubnetOf(addr).IsValid() }

// MACs returns all MACs that the node's answers on the interface can contain.
func (i Interface) MACs() []MAC {
	if i.MAC == (MAC{}) {
		return i.PortMACs
	}
	return append([]MAC{i.MAC}, i.PortMACs...)
}

// SharesLink reports whether an interface of another node is on the same link: it has a subnet in common. Private bridges
// such as docker0 have the same subnet on each node, but also the same address, which no two hosts on a link have.
func (i Interface) SharesLink(o Interface) bool {
	private := o.IPv4.IsValid() && o.IPv4 == i.IPv4 || o.IPv6.IsValid() && o.IPv6 == i.IPv6
	isCommon := func(s netip.Prefix) bool { return slices.Contains(i.Subnets, s) }
	return !private && o.MAC != (MAC{}) && slices.ContainsFunc(o.Subnets, isCommon)
}

// SameLink returns the interface of another node that is on the same link, or nil. Of several, it is the one that the
// routes of that node prefer.
func (i Interface) SameLink(others []Interface) (same *Interface) {
	for at, o := range others {
		if (same == nil || same.Secondary && !o.Secondary) && i.SharesLink(o) {
			same = &others[at]
		}
	}
	return same
}

// mostPortMACs is the maximum number of ports that other members learn. Bonds usually have two ports, rarely more than
// four.
const mostPortMACs = 8

// AppendDetails encodes the fields other than name, protocols and subnets for other members, in at most 255 bytes. New
// fields must be appended at the end, where earlier versions ignore them.
func (i Interface) AppendDetails(b []byte) []byte {
	for _, a := range [][]byte{i.IPv4.AsSlice(), i.IPv6.AsSlice()} {
		b = append(append(b, byte(len(a))), a...)
	}
	if ports := i.PortMACs[:min(len(i.PortMACs), mostPortMACs)]; len(ports) > 0 {
		b = append(b, byte(len(ports)*len(MAC{})))
		for _, mac := range ports {
			b = append(b, mac[:]...)
		}
	}
	return b
}

// ReadDetails decodes the result of AppendDetails. It accepts any bytes, and ignores invalid fields.
func (i *Interface) ReadDetails(b []byte) {
	next := func() (field []byte) {
		if len(b) > 0 && int(b[0]) < len(b) {
			end := 1 + int(b[0])
			field, b = b[1:end], b[end:]
		}
		return field
	}
	if a, _ := netip.AddrFromSlice(next()); a.Is4() {
		i.IPv4 = a
	}
	if a, _ := netip.AddrFromSlice(next()); a.Is6() {
		i.IPv6 = a
	}
	for mac := range slices.Chunk(next(), len(MAC{})) {
		if m := MACFrom(mac); m.IsUnicast() && len(i.PortMACs) < mostPortMACs {
			i.PortMACs = append(i.PortMACs, m)
		}
	}
}

// Scope says on which interfaces an address is announced, and how. The zero Scope means on none.
type Scope struct {
	// BySubnet: on each interface with a subnet that contains the address, except for secondary ones.
	BySubnet bool
	// Interfaces are additional interfaces, regardless of their subnets: names or patterns (see config.MatchInterface).
	Interfaces []string

	// Absent makes this node a stand-in if it is not empty. The node then answers with the MAC of an absent node, and
	// sends no announcements. The values are that node's interfaces on which the address is announced.
	Absent []Absent

	// Probe: the address is new to the cluster, so the node first checks whether another host uses it. Without Probe,
	// for example when another node had the address, this node announces and answers for it immediately. Probe matters
	// only when the address arrives here, so Equal ignores it.
	Probe bool
}

// Absent is an interface of an absent node.
type Absent struct {
	Name    string
	MAC     MAC            // unicast
	Subnets []netip.Prefix // as in Interface
}

// Includes reports whether the address is announced on the interface, which must support the protocol of its IP family.
func (s Scope) Includes(i Interface, addr netip.Addr) bool {
	if addr.Is4() && !i.ARP || addr.Is6() && !i.NDP {
		return false
	}
	if slices.ContainsFunc(s.Interfaces, func(pattern string) bool { return config.MatchInterface(pattern, i.Name) }) {
		return true
	}
	return s.BySubnet && !i.Secondary && i.HasSubnetOf(addr)
}

// IsStandIn reports whether this node answers for an absent one.
func (s Scope) IsStandIn() bool { return len(s.Absent) > 0 }

// Equal reports whether an address is announced or answered for in the same way.
func (s Scope) Equal(o Scope) bool {
	return s.BySubnet == o.BySubnet && slices.Equal(s.Interfaces, o.Interfaces) &&
		slices.EqualFunc(s.Absent, o.Absent, func(x, y Absent) bool {
			return x.Name == y.Name && x.MAC == y.MAC && slices.Equal(x.Subnets, y.Subnets)
		})
}
