package nft

import (
	"fmt"
	"hash/fnv"
	"net/netip"
	"slices"
	"strconv"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"heraldlb.io/herald/internal/steering"
)

// search builds the rules of one IP version that pass packets of unknown connections from node to node.
type search struct {
	*builder
	family
	table *nftables.Table
	hops  map[string][]hop // by node, one for each link
}

// hop is another node on one of this node's links.
type hop struct {
	steering.Peer
	device int    // the index of the link's interface
	way    uint32 // see builder.way
}

// lookup adds the rules that pass packets of unknown connections from node to node.
func (b *builder) lookup(f family) {
	s := search{b, f, b.tables[f.table], map[string][]hop{}}
	for n, l := range b.t.Links {
		for _, p := range l.Peers {
			if i, known := slices.BinarySearch(b.t.Nodes, p.Node); known && (f.name == four.name && p.HasIPv4 || f.name == six.name && p.HasIPv6) {
				s.hops[p.Node] = append(s.hops[p.Node], hop{p, b.devices[l.Interface], b.way(n, i)})
			}
		}
	}
	addresses, connections := b.vmap(s.table, "addresses", f.key, len(b.t.Addresses)), jumpTo(s.connections())
	for addr := range b.t.Addresses {
		if f.has(addr) {
			addresses.elements[string(addr.AsSlice())] = connections
		}
	}
	protocols := b.vmap(s.table, "protocols", nftables.TypeInetProto, 1)
	protocols.elements[string([]byte{unix.IPPROTO_TCP})] = jumpTo(b.chain(s.table, "tcp", "", exprs{f.destination(), vmap(addresses.set)}))
	protocols.set.HasTimeout = true
	b.base(s.table, "prerouting", nftables.ChainTypeFilter, "", nftables.ChainHookPrerouting, -150, "", exprs{meta(expr.MetaKeyL4PROTO), vmap(protocols.set)})
}

// connections adds the chain that decides what happens to a TCP packet for one of the addresses.
func (s search) connections() string {
	const synAck, syn, finRST = 0x12, 0x02, 0x05
	state := func(bits uint32) exprs {
		return exprs{&expr.Ct{Key: expr.CtKeySTATE, Register: r1}, masked(native(bits)...)}
	}
	flags := func(mask, are byte) exprs {
		return exprs{load(expr.PayloadBaseTransportHeader, tcpFlags, 1, r1), masked(mask), equal(are)}
	}
	invalid, unmarked := append(state(expr.CtStateBitINVALID), notEqual(native(0)...)), append(loadMark(), equal(0))
	drop := exprs{verdict(expr.VerdictDrop, "")}
	before, firstLikely, nextLikely := s.byAddress("before"), s.byAddress("first-likely"), s.byAddress("next-likely")
	for addr, node := range s.t.Before {
		s.ask(before, addr, node, sentTTL)
	}
	for addr, l := range s.t.Likely {
		s.ask(firstLikely, addr, l.First, likelyTTL)
		s.ask(nextLikely, addr, l.Next, likelyTTL)
	}

	var rules []exprs
	if s.kernel.picksUp {
		// An invalid packet that does not end a connection is outside the window of a connection that this node knows.
		// It reaches no pod, because the kernel does not translate its address. Another node would take it for a packet
		// of a new connection, and reset that.
		rules = append(rules, slices.Concat(invalid, flags(finRST, 0), drop))
	}
	return s.chain(s.table, "connections", fmt.Sprint(s.kernel.picksUp), append(rules,
		slices.Concat(state(expr.CtStateBitNEW|expr.CtStateBitINVALID), exprs{equal(native(0)...)}, goTo(s.chain(s.table, "known", "", unmark()))),
		append(flags(synAck, syn), verdict(expr.VerdictAccept, "")), // a new connection
		// The last node did not know the connection either, and has routed the packet. Without these rules, it would circulate for ever.
		slices.Concat(s.ttlIs(expr.CmpOpLt, lastTTL), drop),
		slices.Concat(marked(), s.ttlIs(expr.CmpOpLt, sentTTL), drop),
		// The node from which this one has taken over the address searches like an entry node, but only this one has the packet from a client.
		append(s.ttlIs(expr.CmpOpGt, sentTTL), s.destination(), vmap(before.set)),
		slices.Concat(unmarked, s.ttlIs(expr.CmpOpGt, likelyTTL), exprs{s.destination(), vmap(firstLikely.set)}),
		slices.Concat(unmarked, s.ttlIs(expr.CmpOpEq, likelyTTL), exprs{s.destination(), vmap(nextLikely.set)}),
		exprs{verdict(expr.VerdictJump, s.all())},
		// This is the last node. It would route a packet whose address the kernel does not translate: an invalid one, or one for another port than the
		// Service's. Earlier versions recognize such a packet only by its mark.
		slices.Concat(s.ttlIs(expr.CmpOpLte, sentTTL), invalid, drop),
		slices.Concat(s.ttlIs(expr.CmpOpLte, sentTTL), mark(steering.LastHop)),
	)...)
}

// askAll is the chain that passes a packet to the next node of its bucket's order. It returns if this node is the last one.
const askAll = "ask-all"

// all adds the chain askAll.
func (s search) all() string {
	first, next := s.chain(s.table, "ask-first", "", s.inTurn("first", false)), s.chain(s.table, "ask-next", "", unmark(), s.inTurn("next", true))
	return s.chain(s.table, askAll, "",
		append(loadMark(), equal(steering.LastHop<<1), verdict(expr.VerdictReturn, "")),
		slices.Concat(marked(), goTo(next)),
		slices.Concat(s.ttlIs(expr.CmpOpGt, turnTTL), goTo(first)),
		slices.Concat(s.ttlIs(expr.CmpOpEq, turnTTL), goTo(next)))
}

// byAddress adds an empty map from addresses to verdicts.
func (s search) byAddress(name string) *verdicts { return s.vmap(s.table, name, s.key, 0) }

// ask makes a map pass the packets for an address to a node, unless this one cannot, or that one would keep all of them.
func (s search) ask(in *verdicts, addr netip.Addr, node string, ttl byte) {
	if s.has(addr) && s.turn(node)&steering.InTurn != 0 {
		in.elements[string(addr.AsSlice())] = jumpTo(s.pass(node, ttl, 0))
	}
}

func (s search) turn(node string) steering.Turn {
	if hops := s.hops[node]; len(hops) > 0 {
		return hops[0].Turn
	}
	return 0
}

// inTurn returns a rule that passes a packet to the first node of its bucket's order, or to the one after this node.
func (s search) inTurn(name string, passed bool) exprs {
	self, known := slices.BinarySearch(s.t.Nodes, s.t.Self)
	turns, chains := make([]steering.Turn, len(s.t.Nodes)), make([][steering.LastHop + 1]string, len(s.t.Nodes))
	for i, node := range s.t.Nodes {
		if passed && !known { // this node has just been deleted, and has no position
			break
		}
		turns[i] = s.turn(node)
		if turns[i]&steering.Last != 0 {
			chains[i][steering.LastHop] = s.inTurnTo(node, steering.LastHop)
		}
		for position := 1; turns[i]&steering.InTurn != 0 && position <= min(len(s.t.Nodes), steering.LastHop-1); position++ {
			chains[i][position] = s.inTurnTo(node, byte(position))
		}
	}
	buckets := s.large(s.table, name, fmt.Sprint(s.t.Nodes, chains), func(elements map[string]verdictOf) {
		for bucket := range steering.Buckets {
			if position, node, ok := steering.Next(s.order(bucket), self, passed, func(node int) steering.Turn { return turns[node] }); ok {
				elements[string(native(uint32(bucket)))] = jumpTo(chains[node][position])
			}
		}
	})
	return append(s.bucket(true, steering.Buckets), vmap(buckets.set))
}

// inTurnTo returns the chain that passes packets to a node at a position of their order, or to the last one.
func (s search) inTurnTo(node string, position byte) string {
	ttl := byte(turnTTL)
	if position == steering.LastHop {
		ttl = lastTTL
	}
	if !s.hops[node][0].Marks {
		position = 0
	}
	return s.pass(node, ttl, position)
}

// pass returns the chain that passes packets to a node, and adds it if necessary. They are marked with a position, or if that is 0, have the TTL.
func (s search) pass(node string, ttl, position byte) string {
	name := "ask-" + strconv.Itoa(int(ttl)) + "." + strconv.Itoa(int(position)) + "-" + short(node)
	if s.chains[key(s.table, name)] != nil {
		return name
	}
	var rules []exprs
	var text []byte
	for i, h := range slices.Backward(s.hops[node]) {
		var cameBy exprs
		if i > 0 { // a packet stays on the link on which it arrived, because the node may drop it on another one (rp_filter)
			cameBy = exprs{meta(expr.MetaKeyIIF), equal(native(uint32(h.device))...)}
		}
		send := func(ttl byte) exprs { // the kernel lowers the TTL of the copy
			return slices.Concat(exprs{s.count(s.table, node)}, s.setTTL(ttl+1), setPriority(h.way), s.kernel.copies.toLoopback(s.family, s.devices[loopback]),
				exprs{verdict(expr.VerdictDrop, "")})
		}
		if position != 0 {
			rules = append(rules, slices.Concat(cameBy, mark(position), send(sentTTL)))
		}
		// If the kernel writes no marks, a node that reads them would begin the search again. The last one usually has no rules at all.
		if position == 0 || position == steering.LastHop {
			rules = append(rules, slices.Concat(cameBy, send(ttl)))
		}
		text = slices.Concat(text, native(h.way), native(uint32(h.device)))
	}
	return s.chain(s.table, name, string(text), rules...)
}

// order returns the order in which nodes receive the packets of a bucket's unknown connections.
func (b *builder) order(bucket int) []int {
	if b.orders == nil {
		b.orders = make([][]int, steering.Buckets)
		for i := range b.orders {
			b.orders[i] = steering.Order(b.t.Nodes, i)
		}
	}
	return b.orders[bucket]
}

// loopback is the interface through which the tables of the IP versions pass packets to the netdev table, which sends
// them to the next node. Copies that they send through other interfaces themselves would be lost: the queueing
// discipline fq drops them while a program on the node requests timestamps, and firewalls drop them as untracked.
const loopback = "lo"

// wayMask covers the bits of a packet's priority that identify the table from which it comes. Other programs use small
// numbers, or traffic classes such as 0x10001.
const wayMask = 0xfff00000

// way returns the priority on the loopback interface of packets for a node on a link, both counted from 0. The priority
// is used because firewalls change marks, but not priorities.
func (b *builder) way(link, node int) uint32 {
	h := fnv.New32a()
	h.Write([]byte(b.ingress.Name))
	return h.Sum32()&wayMask | uint32(link*len(b.t.Nodes)+node)&^wayMask
}

// passOn adds the rules of the netdev table that send packets from the loopback interface to the next node.
func (b *builder) passOn() {
	ways := b.vmap(b.ingress, "ways", nftables.TypeInteger, len(b.t.Nodes))
	for n, l := range b.t.Links {
		for _, p := range l.Peers {
			if i, known := slices.BinarySearch(b.t.Nodes, p.Node); known {
				ways.elements[string(native(b.way(n, i)))] = verdictOf{kind: expr.VerdictJump, chain: sendingName(p.Node, l.Interface)}
			}
		}
	}
	ours := native(b.way(0, 0) & wayMask)
	b.base(b.ingress, "passed-on", nftables.ChainTypeFilter, loopback, nftables.ChainHookIngress, -500, "",
		exprs{meta(expr.MetaKeyPRIORITY), masked(native(wayMask)...), notEqual(ours...), verdict(expr.VerdictAccept, "")},
		exprs{meta(expr.MetaKeyPRIORITY), vmap(ways.set)},
		exprs{verdict(expr.VerdictDrop, "")}) // the node has just been removed
}
