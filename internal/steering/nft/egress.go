package nft

import (
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"reflect"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/steering"
)

// Priorities of the chains for connections of pods. Network plugins replace the source address at priority 100, and the first translation counts.
const (
	beforeMasquerading = 90
	afterMasquerading  = 110
	afterTracking      = -150
)

// requiredPods is the name of the map with the pods that have the policy Required.
const requiredPods = "required"

// Types of echo replies.
const (
	echoReply4 = 0   // RFC 792
	echoReply6 = 129 // RFC 4443
)

// metaOIFKind is the kind of the interface through which a packet leaves (NFT_META_OIFKIND).
const metaOIFKind expr.MetaKey = 27

// insideKinds are the kinds of interfaces through which network plugins reach pods. An interface of another kind, such as a network card, a bond
// or a VLAN, leads out of the cluster.
var insideKinds = []string{"bridge", "dummy", "geneve", "gre", "gretap", "ip6gre", "ip6gretap", "ip6tnl", "ipip", "ipvlan", "macvlan", "openvswitch", "sit",
	"tun", "veth", "vxlan", "wireguard"}

// egress adds the rules with which connections of this node's pods leave the cluster with the address of their Service. One chain translates new
// connections. The other one drops what pods with the policy Required send from any other address. It does not expire, and depends on nothing
// but the pod's address and the destination.
func (b *builder) egress(f family) {
	table, e := b.tables[f.table], b.t.Egress
	pods, required := map[string]verdictOf{}, map[string]verdictOf{}
	for pod, exit := range e.Pods {
		if !f.has(pod) {
			continue
		}
		if !exit.Closed {
			pods[string(pod.AsSlice())] = jumpTo(b.exit(f, exit.Address))
		}
		if exit.Required {
			required[string(pod.AsSlice())] = jumpTo(b.only(f, exit.Address))
		}
	}
	if len(pods)+len(required) == 0 {
		return
	}
	b.inside(f)
	if len(pods) > 0 {
		by := b.vmap(table, "pods", f.key, 0)
		by.elements = pods
		protocols, translate := b.vmap(table, "translated", nftables.TypeInetProto, 4), jumpTo(b.chain(table, "translate", "", exprs{f.loadSource(), vmap(by.set)}))
		for _, protocol := range []byte{unix.IPPROTO_TCP, unix.IPPROTO_UDP, unix.IPPROTO_SCTP, f.icmp} {
			protocols.elements[string([]byte{protocol})] = translate
		}
		protocols.set.HasTimeout = true
		b.base(table, "postrouting", nftables.ChainTypeNAT, "", nftables.ChainHookPostrouting, beforeMasquerading, "", exprs{meta(expr.MetaKeyL4PROTO), vmap(protocols.set)})
		if b.t.Egress.Older {
			b.base(table, "challenges", nftables.ChainTypeFilter, "", nftables.ChainHookPrerouting, afterTracking, "", b.challenged(f))
		}
	}
	if len(required) > 0 {
		by := b.vmap(table, requiredPods, f.key, 0)
		by.elements = required
		const answer = 1 // IP_CT_DIR_REPLY
		b.base(table, "guard", nftables.ChainTypeFilter, "", nftables.ChainHookPostrouting, afterMasquerading, "",
			exprs{&expr.Ct{Key: expr.CtKeyDIRECTION, Register: r1}, equal(answer), verdict(expr.VerdictAccept, "")},
			exprs{&expr.Ct{Key: expr.CtKeySRC, Register: r1}, vmap(by.set)},
			exprs{f.loadSource(), vmap(by.set)}) // connection tracking does not know the packet, and nothing translates it
	}
}

// challenged finds packets of a server that answer the first one of a connection, but neither accept nor refuse it. They belong to an older
// connection from the same port, of a node that does not say which ports it uses: earlier versions do not. They are passed on to that node. If the pod
// received them, its reset would end the older connection (RFC 5961, section 4.2).
func (b *builder) challenged(f family) exprs {
	const answer, assured = 1, 1 << 2 // IP_CT_DIR_REPLY, IPS_ASSURED
	const ack, synRSTAck = 0x10, 0x16
	table := b.tables[f.table]
	older := jumpTo(b.chain(table, "older", "", exprs{verdict(expr.VerdictJump, askAll)},
		append(f.ttlIs(expr.CmpOpLte, sentTTL), verdict(expr.VerdictDrop, "")))) // this node is the last one, and not the only one
	addresses := b.vmap(table, "external", f.key, len(b.t.Egress.Addresses))
	for addr := range b.t.Egress.Addresses {
		if f.has(addr) {
			addresses.elements[string(addr.AsSlice())] = older
		}
	}
	return exprs{meta(expr.MetaKeyL4PROTO), equal(unix.IPPROTO_TCP), load(expr.PayloadBaseTransportHeader, tcpFlags, 1, r1), masked(synRSTAck), equal(ack),
		&expr.Ct{Key: expr.CtKeyDIRECTION, Register: r1}, equal(answer), &expr.Ct{Key: expr.CtKeySTATUS, Register: r1}, masked(native(assured)...), equal(native(0)...),
		f.destination(), vmap(addresses.set)}
}

// inside adds a chain that accepts packets which stay in the cluster, and returns for the others.
func (b *builder) inside(f family) {
	table := b.tables[f.table]
	hosts := b.vmap(table, "hosts", f.key, len(b.t.Egress.Hosts))
	for _, host := range b.t.Egress.Hosts {
		if f.has(host) {
			hosts.elements[string(host.AsSlice())] = accept
		}
	}
	nextHop := expr.RtNexthop4
	if f.name == six.name {
		nextHop = expr.RtNexthop6
	}
	toNode := exprs{&expr.Rt{Register: r1, Key: nextHop}, vmap(hosts.set)}
	// A virtual interface leads out if other nodes or the default route are there, as in a virtual machine or container that is a node.
	uplinks, byHop := b.vmap(table, "uplinks", nftables.TypeInteger, len(b.t.Links)), jumpTo(b.chain(table, "next-hop", "", toNode))
	for _, l := range b.t.Links {
		uplinks.elements[string(native(uint32(b.devices[l.Interface])))] = byHop
	}
	for _, index := range b.kernel.uplinks {
		uplinks.elements[string(native(uint32(index)))] = byHop
	}
	kinds := b.vmap(table, "kinds", nftables.TypeIFName, len(insideKinds))
	for _, kind := range insideKinds {
		kinds.elements[string(append([]byte(kind), make([]byte, unix.IFNAMSIZ-len(kind))...))] = accept
	}
	b.chain(table, "inside", "", exprs{meta(expr.MetaKeyOIF), vmap(uplinks.set)}, exprs{meta(metaOIFKind), vmap(kinds.set)}, toNode)
}

// defaultRoutes returns the interfaces of the default routes, sorted.
func defaultRoutes() (out []int) {
	// Only a default route leads to these reserved addresses. Looking up one route is cheap, however many there are.
	for _, beyond := range []string{"240.0.0.1", "3fff::1"} {
		found, err := netlink.RouteGetWithOptions(netip.MustParseAddr(beyond).AsSlice(), &netlink.RouteGetOptions{FIBMatch: true})
		if err != nil {
			continue // this family has no default route
		}
		for _, r := range found {
			out = append(out, r.LinkIndex)
			for _, hop := range r.MultiPath {
				out = append(out, hop.LinkIndex)
			}
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// linkLocal are destinations that pods always reach with their own address. A cloud's metadata service recognizes the node by its address.
var linkLocal = []netip.Prefix{netip.MustParsePrefix("169.254.0.0/16"), netip.MustParsePrefix("fe80::/10")}

// leaving returns the rules that end a chain for packets which stay in the cluster, or go to a destination that is excepted for an address.
func (b *builder) leaving(f family, addr netip.Addr) []exprs {
	rules := []exprs{{verdict(expr.VerdictJump, "inside")}}
	for _, except := range slices.Concat(linkLocal, b.t.Egress.Addresses[addr]) {
		if f.has(except.Addr()) {
			rules = append(rules, exprs{f.destination(), masked(maskOf(except)...), equal(except.Masked().Addr().AsSlice()...), verdict(expr.VerdictAccept, "")})
		}
	}
	return rules
}

// exit adds a chain that translates new connections of pods to an address.
func (b *builder) exit(f family, addr netip.Addr) string {
	table, text := b.tables[f.table], ""
	rules := b.leaving(f, addr)
	if servers := b.servers(f); servers != nil {
		text = "servers "
		rules = append(rules, exprs{meta(expr.MetaKeyL4PROTO), equal(unix.IPPROTO_UDP),
			f.loadSource(), load(expr.PayloadBaseTransportHeader, 0, 2, r1+f.address/4),
			&expr.Lookup{SourceRegister: r1, DestRegister: rPort, IsDestRegSet: true, SetName: servers.set.Name, SetID: servers.set.ID},
			&expr.Immediate{Register: r1, Data: addr.AsSlice()},
			&expr.NAT{Type: expr.NATTypeSourceNAT, Family: uint32(f.table), RegAddrMin: r1, RegProtoMin: rPort}})
	}
	if ports := b.sourcePorts(table); len(ports.elements) > 0 {
		text += fmt.Sprint(len(ports.elements))
		pick, picked := random(len(ports.elements)), uint32(r2)
		if !b.kernel.random {
			pick, picked = f.bucket(true, len(ports.elements)), r1
		}
		rules = append(rules, append(pick,
			&expr.Lookup{SourceRegister: picked, DestRegister: r2, IsDestRegSet: true, SetName: ports.set.Name, SetID: ports.set.ID},
			&expr.Immediate{Register: r1, Data: addr.AsSlice()},
			&expr.NAT{Type: expr.NATTypeSourceNAT, Family: uint32(f.table), RegAddrMin: r1, RegProtoMin: r2, RegProtoMax: r2 + 1},
		))
	}
	return b.chain(table, "exit-"+addr.String(), fmt.Sprint(text, b.t.Egress.Addresses[addr]), rules...)
}

// servers adds the map with the ports that pods keep; nil if there are none.
func (b *builder) servers(f family) *verdicts {
	const name = "servers"
	table, elements := b.tables[f.table], map[string]verdictOf{}
	if is := b.maps[key(table, name)]; is != nil {
		return is
	}
	for from, as := range b.t.Egress.Servers {
		if f.has(from.Addr()) {
			elements[string(slices.Concat(from.Addr().AsSlice(), port(from.Port()), []byte{0, 0}))] = verdictOf{data: string(port(as))}
		}
	}
	if len(elements) == 0 {
		return nil
	}
	v := b.vmap(table, name, nftables.MustConcatSetType(f.key, nftables.TypeInetService), 0)
	v.set.DataType, v.elements = nftables.TypeInetService, elements
	return v
}

// only adds a chain that drops packets for the outside, except those from an address.
func (b *builder) only(f family, addr netip.Addr) string {
	name, rules := "only-none", []exprs{}
	if addr.IsValid() {
		name, rules = "only-"+addr.String(), []exprs{{f.loadSource(), equal(addr.AsSlice()...), verdict(expr.VerdictAccept, "")}}
	}
	rules = append(append(rules, b.leaving(f, addr)...), exprs{verdict(expr.VerdictDrop, "")})
	return b.chain(b.tables[f.table], name, fmt.Sprint(b.t.Egress.Addresses[addr]), rules...)
}

func maskOf(p netip.Prefix) []byte {
	mask := slices.Repeat([]byte{0xff}, p.Addr().BitLen()/8)
	ones, _ := netip.AddrFromSlice(mask)
	masked, _ := ones.Prefix(p.Bits())
	return masked.Addr().AsSlice()
}

// sourcePorts adds the map with the ranges of source ports that belong to this node.
func (b *builder) sourcePorts(table *nftables.Table) *verdicts {
	const name = "source-ports"
	if is := b.maps[key(table, name)]; is != nil {
		return is
	}
	ports := b.vmap(table, name, nftables.TypeInteger, steering.Buckets)
	ports.set.DataType = nftables.MustConcatSetType(nftables.TypeInetService, nftables.TypeInetService)
	for r := range b.t.Egress.Open.All() {
		first, last := steering.PortsIn(r)
		data := slices.Concat(port(first), []byte{0, 0}, port(last), []byte{0, 0})
		ports.elements[string(native(uint32(len(ports.elements))))] = verdictOf{data: string(data)}
	}
	return ports
}

// translateAgain removes entries of the kernel's table for packets of pods that have another source than new ones would have. The next packet
// then gets the right one. TCP connections keep their source, because a change would break them. before is the Table before the applied one; the
// zero Table if this process has just started.
func (d *Driver) translateAgain(before steering.Table) error {
	now := d.applied
	if !changesSources(before.Egress, now.Egress) {
		return nil
	}
	external := func(addr netip.Addr) bool {
		_, was := before.Egress.Addresses[addr]
		_, is := now.Egress.Addresses[addr]
		return was || is
	}
	var wrong [][]byte
	err := entries(false, func(e entry, raw []byte) {
		pod, source := e.from.Addr(), e.source.Addr()
		exit, leaves := now.Egress.Pods[pod]
		was, did := before.Egress.Pods[pod]
		if e.protocol == unix.IPPROTO_TCP || !leaves && !did || e.server != e.to.Addr() { // the latter is a connection to a Service of the cluster
			return
		}
		right := leaves && source == exit.Address && (e.source.Port() == 0 || now.Holds(e.source.Port()))
		if port, keeps := now.Egress.Servers[e.from]; keeps && e.protocol == unix.IPPROTO_UDP {
			right = e.source == netip.AddrPortFrom(exit.Address, port)
		}
		excepted := did && !slices.Equal(before.Egress.Addresses[exit.Address], now.Egress.Addresses[exit.Address])
		if excepted || !right && (external(source) || leaves != did || exit != was) {
			wrong = append(wrong, slices.Clone(raw))
		}
	})
	return errors.Join(err, forget(wrong))
}

// changesSources reports whether packets of this node's pods can have another source than before. To find out which ones do, the kernel's whole table is
// read. What changes for other nodes must not cause that, because in a large cluster there is always something.
func changesSources(before, now steering.Egress) bool {
	return len(before.Pods)+len(now.Pods) > 0 &&
		(!maps.Equal(before.Pods, now.Pods) || !maps.Equal(before.Servers, now.Servers) || !reflect.DeepEqual(before.Addresses, now.Addresses))
}

// PortUse returns how connections of this node's pods use its source ports. It reads the kernel's whole table, which takes time if that is large.
func PortUse(t steering.Table) (out steering.PortUse, err error) {
	first, last := steering.PortsIn(0)
	out.Ports, out.Elsewhere = t.Egress.Open.Len()*int(last-first+1), &network.PortRanges{}
	type use struct {
		from     netip.Addr
		to       netip.AddrPort
		protocol uint8
	}
	used := map[use]int{}
	err = entries(false, func(e entry, _ []byte) {
		_, external := t.Egress.Addresses[e.source.Addr()]
		if external && e.from.Addr() != e.source.Addr() && e.source.Port() != 0 {
			used[use{e.source.Addr(), e.to, e.protocol}]++
			if r := steering.RangeOf(e.source.Port()); !t.Egress.Open.Has(r) {
				out.Elsewhere.Add(r)
			}
		}
	})
	for u, n := range used {
		if n > out.Used {
			out.Used, out.Destination = n, u.to.String()
		}
	}
	return out, err
}
