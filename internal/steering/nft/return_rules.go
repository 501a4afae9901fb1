package nft

import (
	"net/netip"
	"slices"
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"heraldlb.io/herald/internal/network"
)

// How long the kernel remembers something after a packet.
const (
	hopFor   = time.Hour       // from where the packets of a connection come. After that, answers go to the last router
	newFor   = 5 * time.Minute // the same for connections that have just begun, so that short ones do not fill the memory, and for other protocols than TCP
	freshFor = 2 * time.Second // that this was remembered just before
	aliveFor = 5 * time.Second // that a neighbor is alive
)

// maxHops limits the connections in memory, for each link and IP version. Each needs 140 bytes. The answers to further ones go to the last router.
const maxHops = 1 << 18

// way is an interface by which requests come or answers leave.
type way struct {
	name    string
	index   int
	mac     network.MAC
	subnets []netip.Prefix // of clients on the link
}

// hops are the rules and the memory for an IP version on a link. A *hop* is the MAC address from which packets come.
//
//	packet to an address ──> learn: remember the hop of its connection
//	packet from an address, about to leave by an interface ──> answer: if the request came by another one, send the packet to its hop
//	packet from an address, sent by another node ──> relay: the same. This node has steered the request there
type hops struct {
	family
	way
	known *nftables.Set // the hop of each connection: client, address, and for TCP the client's port
	fresh *nftables.Set // connections with their hop
	last  *nftables.Set // the last hop of clients beyond the link, by address
}

func newHops(f family, w way) hops {
	memory := func(name string, size uint32, keys ...nftables.SetDatatype) *nftables.Set {
		s := &nftables.Set{Table: returnTable, Name: name + f.name + "-" + w.name, Dynamic: true, HasTimeout: true, Size: size, KeyType: keys[0]}
		if len(keys) > 1 {
			s.KeyType = nftables.MustConcatSetType(keys...)
		}
		return s
	}
	h := hops{f, w, memory("known", maxHops, f.key, f.key, nftables.TypeInetService), memory("fresh", maxHops, f.key, f.key, nftables.TypeInetService, nftables.TypeEtherAddr),
		memory("last", 1<<16, f.key)}
	for _, s := range []*nftables.Set{h.known, h.last} {
		s.IsMap, s.DataType = true, nftables.TypeEtherAddr
	}
	return h
}

// alive has the hops from which a packet came lately.
var alive = &nftables.Set{Table: returnTable, Name: "alive", Dynamic: true, HasTimeout: true, Size: 1 << 16, KeyType: nftables.TypeEtherAddr}

// at is the register of a hop, after the key of its connection.
func (f family) at() uint32 { return r1 + f.address/2 + 1 }

// connection continues a rule for TCP, or for all other protocols, and sets r1 to the key of a packet's connection. clientPort is an offset.
func (f family) connection(isTCP bool, client, address, clientPort uint32) exprs {
	port := r1 + f.address/2
	out, last := exprs{meta(expr.MetaKeyL4PROTO), equal(unix.IPPROTO_TCP)}, load(expr.PayloadBaseTransportHeader, clientPort, 2, port)
	if !isTCP { // later fragments have no port, and some protocols have none at all
		out[1], last = notEqual(unix.IPPROTO_TCP), &expr.Immediate{Register: port, Data: []byte{0, 0}}
	}
	return append(out, load(expr.PayloadBaseNetworkHeader, client, f.address, r1), load(expr.PayloadBaseNetworkHeader, address, f.address, r1+f.address/4), last)
}

// request continues a rule with the connection of a packet to an address, and its hop.
func (f family) request(isTCP bool) exprs {
	return append(f.connection(isTCP, f.source, f.dest, 0), load(expr.PayloadBaseLLHeader, etherSource, 6, f.at()))
}

// response continues a rule with the connection of a packet from an address.
func (f family) response(isTCP bool) exprs { return f.connection(isTCP, f.dest, f.source, 2) }

// toHop continues a rule if a map has a hop for the key in r1, and makes it the receiver of the packet.
func (f family) toHop(s *nftables.Set) exprs {
	return exprs{find(s, r1, f.at()), writeMAC(f.at(), etherDestination)}
}

func writeMAC(register, offset uint32) expr.Any {
	return &expr.Payload{OperationType: expr.PayloadWrite, SourceRegister: register, Base: expr.PayloadBaseLLHeader, Offset: offset, Len: 6}
}

// find continues a rule if a set has the key in a register. Of a map, it loads the value.
func find(s *nftables.Set, key, into uint32) expr.Any {
	return &expr.Lookup{SourceRegister: key, DestRegister: into, IsDestRegSet: s.IsMap, SetName: s.Name, SetID: s.ID}
}

// lacks continues a rule if a set does not have the key in a register.
func lacks(s *nftables.Set, key uint32) expr.Any {
	return &expr.Lookup{SourceRegister: key, Invert: true, SetName: s.Name, SetID: s.ID}
}

// change adds the key in r1 to a set, or deletes it. value is the register with the value for a map.
func change(operation uint32, s *nftables.Set, value uint32, timeout time.Duration) expr.Any {
	return &expr.Dynset{Operation: operation, SetName: s.Name, SetID: s.ID, SrcRegKey: r1, SrcRegData: value, Timeout: timeout}
}

const opAdd, opDelete = unix.NFT_DYNSET_OP_ADD, 2 // NFT_DYNSET_OP_DELETE

// passedOn returns rules that continue only for packets of a connection for which the nodes search, see lookup. Earlier versions mark them.
func (f family) passedOn(then ...exprs) []exprs {
	isTCP := exprs{meta(expr.MetaKeyL4PROTO), equal(unix.IPPROTO_TCP)}
	return []exprs{slices.Concat(isTCP, f.ttlIs(expr.CmpOpLt, sentTTL), slices.Concat(then...)), slices.Concat(isTCP, marked(), slices.Concat(then...))}
}

func withFlag(flag byte) exprs {
	return exprs{meta(expr.MetaKeyL4PROTO), equal(unix.IPPROTO_TCP), load(expr.PayloadBaseTransportHeader, tcpFlags, 1, r1), masked(flag), notEqual(0)}
}

const flagSYN, flagACK = 0x02, 0x10

// done ends the rules for a packet.
var done = verdict(expr.VerdictAccept, "")

// learn returns the rules for requests. all has the hops of each link.
func (h hops) learn(all []hops) []exprs {
	replace := func(in func(hops) *nftables.Set, timeout time.Duration) (out exprs) {
		for _, other := range all {
			out = append(out, change(opDelete, in(other), h.at(), 0))
		}
		return append(out, change(opAdd, in(h), h.at(), timeout))
	}
	remember := func(isTCP bool, timeout time.Duration) exprs {
		return slices.Concat(h.request(isTCP), replace(func(o hops) *nftables.Set { return o.known }, timeout), exprs{change(opAdd, h.fresh, 0, freshFor)})
	}
	rules := []exprs{{load(expr.PayloadBaseLLHeader, etherSource, 6, r1), lacks(alive, r1), change(opAdd, alive, 0, aliveFor)}}
	for _, other := range all {
		// This node may have received the packet from a client before. If other nodes then replaced the hop, answers would go in a circle.
		rules = append(rules, h.passedOn(h.request(true), exprs{find(other.known, r1, h.at()), done})...)
	}
	rules = append(rules,
		append(h.request(true), find(h.fresh, r1, 0), done),
		append(h.request(false), find(h.fresh, r1, 0), done),
		remember(true, hopFor),
		remember(false, newFor),
		append(withFlag(flagSYN), remember(true, newFor)...))
	rules = append(rules, h.passedOn(exprs{done})...)
	for _, subnet := range h.subnets { // these clients are no routers
		if h.has(subnet.Addr()) {
			rules = append(rules, exprs{h.loadSource(), masked(maskOf(subnet)...), equal(subnet.Masked().Addr().AsSlice()...), done})
		}
	}
	return append(rules, slices.Concat(exprs{h.destination(), load(expr.PayloadBaseLLHeader, etherSource, 6, h.at())}, replace(func(o hops) *nftables.Set { return o.last }, hopFor)))
}

// answer returns the rules for packets that are about to leave by an interface. Those whose requests came by the same one are left alone.
func (h hops) answer(all []hops) []exprs {
	unknown := append(withFlag(flagACK), h.loadSource(), find(h.last, r1, h.at()), done)
	others := slices.DeleteFunc(slices.Clone(all), func(o hops) bool { return o.index == h.index })
	return slices.Concat([]exprs{append(h.response(true), find(h.known, r1, h.at()), done), append(h.response(false), find(h.known, r1, h.at()), done)},
		h.toKnown(others), []exprs{unknown}, h.toLast(others))
}

// toKnown returns the rules that send answers to the hops of their connections.
func (f family) toKnown(links []hops) (out []exprs) {
	receiver := load(expr.PayloadBaseLLHeader, etherDestination, 6, r1)
	for _, h := range links {
		// The hop may be dead while the client is silent. If another one is alive, it gets a copy.
		out = append(out, slices.Concat(f.response(true), f.toHop(h.known), exprs{receiver, lacks(alive, r1), f.loadSource()}, f.toHop(h.last), exprs{receiver, find(alive, r1, 0)}, h.from(),
			exprs{&expr.Immediate{Register: r1, Data: native(uint32(h.index))}, &expr.Dup{RegDev: r1, IsRegDevSet: true}}))
		for _, isTCP := range []bool{true, false} {
			out = append(out, slices.Concat(f.response(isTCP), f.toHop(h.known), exprs{verdict(expr.VerdictGoto, h.sending())}))
		}
	}
	return out
}

// toLast returns the rules for answers whose hop is unknown. The first packet of a connection from a pod to the outside is not an answer.
func (f family) toLast(links []hops) (out []exprs) {
	for _, h := range links {
		out = append(out, slices.Concat(withFlag(flagACK), exprs{f.loadSource()}, f.toHop(h.last), exprs{verdict(expr.VerdictGoto, h.sending())}))
	}
	return out
}

// sending is the name of the chain that sends packets out of the interface.
func (w way) sending() string { return "to-" + w.name }

// from makes the interface the sender of a packet.
func (w way) from() exprs {
	return exprs{&expr.Immediate{Register: r1, Data: w.mac[:]}, writeMAC(r1, etherSource)}
}

// relay returns the rules for answers of other nodes. The TTL ends circles, which nodes with different memories could form.
func (f family) relay(all []hops) []exprs {
	return slices.Concat([]exprs{
		{f.loadTTL(r1), &expr.Cmp{Op: expr.CmpOpLte, Register: r1, Data: []byte{1}}, verdict(expr.VerdictDrop, "")},
		{f.loadTTL(r1), find(lower, r1, r1), f.writeTTL(r1)},
	}, f.toKnown(all), f.toLast(all))
}

// lower has the next lower TTL for each.
var lower = &nftables.Set{Table: returnTable, Name: "lower", IsMap: true, KeyType: oneByte, DataType: oneByte}

var oneByte = func() nftables.SetDatatype {
	t := nftables.TypeInteger
	t.Bytes = 1
	return t
}()

// lowerTTLs are the elements of lower.
func lowerTTLs() (out []nftables.SetElement) {
	for ttl := 2; ttl < 1<<8; ttl++ {
		out = append(out, nftables.SetElement{Key: []byte{byte(ttl)}, Val: []byte{byte(ttl - 1)}})
	}
	return out
}
