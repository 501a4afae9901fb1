package nft

import (
	"github.com/google/nftables"
	"github.com/google/nftables/binaryutil"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/sockets"
)

// The registers that rules use. r2 follows r1.
const (
	r1 = unix.NFT_REG32_00
	r2 = r1 + 4
)

// Offsets of fields in their headers.
const (
	etherDestination, etherSource = 0, 6
	ip4ID                         = 4
	ip4Fragment                   = 6 // flags and offset (RFC 791, section 3.1)
	ip4Checksum                   = 10
	tcpReserved, tcpFlags         = 12, 13
	tcpChecksum                   = 16
)

const ip6Fragment = 44 // the type of the extension header (RFC 8200, section 4.5)

type exprs = []expr.Any

func load(base expr.PayloadBase, offset, length, register uint32) expr.Any {
	return &expr.Payload{Base: base, Offset: offset, Len: length, DestRegister: register}
}

func meta(key expr.MetaKey) expr.Any { return &expr.Meta{Key: key, Register: r1} }

func equal(data ...byte) expr.Any    { return &expr.Cmp{Op: expr.CmpOpEq, Register: r1, Data: data} }
func notEqual(data ...byte) expr.Any { return &expr.Cmp{Op: expr.CmpOpNeq, Register: r1, Data: data} }

func masked(mask ...byte) expr.Any {
	return &expr.Bitwise{SourceRegister: r1, DestRegister: r1, Len: uint32(len(mask)), Mask: mask, Xor: make([]byte, len(mask))}
}

func verdict(kind expr.VerdictKind, chain string) expr.Any {
	return &expr.Verdict{Kind: kind, Chain: chain}
}

// vmap ends a rule with the verdict that a map has for r1. If it has none, the next rule follows.
func vmap(s *nftables.Set) expr.Any {
	return &expr.Lookup{SourceRegister: r1, DestRegister: unix.NFT_REG_VERDICT, IsDestRegSet: true, SetName: s.Name, SetID: s.ID}
}

// family describes the packets of an IP version.
type family struct {
	name                  string
	etherType             uint16
	table                 nftables.TableFamily
	key                   nftables.SetDatatype
	icmp                  byte
	source, dest, address uint32 // offsets of the two addresses, and their length
	ttl                   uint32 // offset of the TTL, or hop limit
}

var (
	four     = family{"4", unix.ETH_P_IP, nftables.TableFamilyIPv4, nftables.TypeIPAddr, unix.IPPROTO_ICMP, 12, 16, 4, 8}
	six      = family{"6", unix.ETH_P_IPV6, nftables.TableFamilyIPv6, nftables.TypeIP6Addr, unix.IPPROTO_ICMPV6, 8, 24, 16, 7}
	families = []family{four, six}
)

func (f family) destination() expr.Any {
	return load(expr.PayloadBaseNetworkHeader, f.dest, f.address, r1)
}

func (f family) loadSource() expr.Any {
	return load(expr.PayloadBaseNetworkHeader, f.source, f.address, r1)
}

// sentTTL is the TTL of packets that a node has forwarded. Nodes do not forward packets with this TTL or less, which
// prevents loops. The source MAC address does not prove that a node has forwarded a packet, because bonds in mode
// balance-alb change it. The TTL is large enough to reach a pod, and clients' packets arrive with a larger one.
const sentTTL = 16

// The TTL of a packet of an unknown connection says how far the search is. A node that routes such a packet lowers the TTL, and so cannot prolong
// the search.
const (
	likelyTTL = sentTTL - 1 - iota // its receiver is a likely node (see [steering.Likely])
	turnTTL                        // all nodes are asked, and it is its receiver's turn
	lastTTL                        // its receiver must not pass it on
)

func (f family) loadTTL(register uint32) expr.Any {
	return load(expr.PayloadBaseNetworkHeader, f.ttl, 1, register)
}

func (f family) writeTTL(register uint32) expr.Any {
	write := &expr.Payload{OperationType: expr.PayloadWrite, SourceRegister: register, Base: expr.PayloadBaseNetworkHeader, Offset: f.ttl, Len: 1}
	if f.name == four.name {
		write.CsumType, write.CsumOffset = expr.CsumTypeInet, ip4Checksum
	}
	return write
}

func (f family) setTTL(to byte) exprs {
	return exprs{&expr.Immediate{Register: r1, Data: []byte{to}}, f.writeTTL(r1)}
}

// ttlIs continues a rule only if the packet's TTL compares to a value in this way.
func (f family) ttlIs(op expr.CmpOp, value byte) exprs {
	return exprs{f.loadTTL(r1), &expr.Cmp{Op: op, Register: r1, Data: []byte{value}}}
}

// whole continues a rule only for packets that are not fragments. Only the first fragment has ports.
func (f family) whole() exprs {
	if f.name == four.name {
		return exprs{load(expr.PayloadBaseNetworkHeader, ip4Fragment, 2, r1), masked(0x3f, 0xff), equal(0, 0)}
	}
	const present = 1 // NFT_EXTHDR_F_PRESENT
	return exprs{&expr.Exthdr{DestRegister: r1, Type: ip6Fragment, Len: 1, Flags: present, Op: expr.ExthdrOpIpv6}, equal(0)}
}

// bucket sets r1 to the client's bucket, from 0 to among-1. It depends on the client's address, and on its port if byPort is set.
func (f family) bucket(byPort bool, among int) exprs {
	out, length := exprs{load(expr.PayloadBaseNetworkHeader, f.source, f.address, r1)}, f.address
	if byPort {
		out, length = append(out, load(expr.PayloadBaseTransportHeader, 0, 2, r1+f.address/4)), length+4
	}
	return append(out, &expr.Hash{SourceRegister: r1, DestRegister: r1, Length: length, Modulus: uint32(among), Seed: hashSeed, Type: expr.HashTypeJenkins})
}

// hashSeed is the same on all nodes. It must differ from the seeds with which routers and switches distribute packets.
const hashSeed = 0x68657261

func setMACs(source, destination network.MAC) exprs {
	write := func(mac network.MAC, offset uint32) exprs {
		return exprs{&expr.Immediate{Register: r1, Data: mac[:]},
			&expr.Payload{OperationType: expr.PayloadWrite, SourceRegister: r1, Base: expr.PayloadBaseLLHeader, Offset: offset, Len: uint32(len(mac))}}
	}
	return append(write(source, etherSource), write(destination, etherDestination)...)
}

// ahead gives a packet priority over this node's own ones, on interfaces that send important packets first (pfifo_fast,
// prio). Otherwise, acknowledgements would wait behind this node's downloads, and slow down those of other nodes.
func ahead() exprs { return setPriority(uint32(sockets.Priority)) }

func setPriority(to uint32) exprs {
	return exprs{&expr.Immediate{Register: r1, Data: native(to)}, &expr.Meta{Key: expr.MetaKeyPRIORITY, SourceRegister: true, Register: r1}}
}

// mark writes the three free reserved bits of the TCP header (see [steering.Peer.Marks]). Since Linux 7.3, the kernel refuses that, because the byte
// also contains the length of the header: the rule then ends, and the next one follows.
func mark(passed byte) exprs {
	return exprs{
		load(expr.PayloadBaseTransportHeader, tcpReserved, 1, r1),
		&expr.Bitwise{SourceRegister: r1, DestRegister: r1, Len: 1, Mask: []byte{^byte(markMask)}, Xor: []byte{passed << 1}},
		&expr.Payload{OperationType: expr.PayloadWrite, SourceRegister: r1, Base: expr.PayloadBaseTransportHeader, Offset: tcpReserved, Len: 1,
			CsumType: expr.CsumTypeInet, CsumOffset: tcpChecksum},
	}
}

const markMask = 0x0e

// loadMark sets r1 to a packet's mark, shifted to the left by one bit.
func loadMark() exprs {
	return exprs{load(expr.PayloadBaseTransportHeader, tcpReserved, 1, r1), masked(markMask)}
}

// marked continues a rule only for packets with a mark. unmark removes it.
func marked() exprs { return append(loadMark(), notEqual(0)) }
func unmark() exprs { return append(marked(), mark(0)...) }

func goTo(chain string) exprs { return exprs{verdict(expr.VerdictGoto, chain)} }

func native(n uint32) []byte { return binaryutil.NativeEndian.PutUint32(n) }
func port(n uint16) []byte   { return binaryutil.BigEndian.PutUint16(n) }
