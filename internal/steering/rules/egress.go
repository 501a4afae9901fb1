package rules

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"heraldlb.io/herald/internal/network"
	. "heraldlb.io/herald/internal/ruleset"
	"heraldlb.io/herald/internal/steering"
)

// Priorities of the chains for connections of pods. Network plugins replace the source address at priority 100, and the first
// translation counts.
const beforeMasquerading, afterMasquerading = 90, 110

// Guard is the chain that drops what the egress policy Required forbids. It exists only while a pod has this policy.
const Guard = "guard"

// insideKinds are the kinds of interfaces through which network plugins reach pods. An interface of another kind, such as a
// network card, a bond or a VLAN, leads out of the cluster.
var insideKinds = []string{
	"bridge", "dummy", "geneve", "gre", "gretap", "ip6gre", "ip6gretap", "ip6tnl", "ipip", "ipvlan", "macvlan", "openvswitch",
	"sit", "tun", "veth", "vxlan", "wireguard",
}

// linkLocal are destinations that pods always reach with their own address. A cloud's metadata service recognizes the node by
// its address.
var linkLocal = []netip.Prefix{netip.MustParsePrefix("169.254.0.0/16"), netip.MustParsePrefix("fe80::/10")}

// egress builds the rules of one IP version with which connections of this node's pods leave the cluster.
type egress struct {
	node
	*builder
	version
	translated []netip.Addr // pods that use the address of their Service
}

// addEgress adds two chains. One translates new connections. The other one drops what pods with the policy Required send from
// any other address. It depends on nothing but the pod's address and the destination.
func (n node) addEgress(b *builder, v version) {
	e := egress{node: n, builder: b, version: v}
	var required []netip.Addr
	for _, pod := range v.sorted(maps.Keys(n.Egress.Pods)) {
		if !n.Egress.Pods[pod].Closed {
			e.translated = append(e.translated, pod)
		}
		if n.Egress.Pods[pod].Required {
			required = append(required, pod)
		}
	}
	if len(e.translated) > 0 {
		b.hook("postrouting", Hook{Type: NAT, At: Postrouting, Priority: beforeMasquerading}, e.translate)
	}
	if len(required) > 0 {
		b.hook(Guard, Hook{Type: Filter, At: Postrouting, Priority: afterMasquerading}, func() []Rule { return e.guard(required) })
	}
}

func (e egress) translate() []Rule {
	deadline := e.until(deadlineChain)
	pods := e.verdicts("pods", e.version, slices.Values(e.translated), func(pod netip.Addr) Verdict {
		addr := e.Egress.Pods[pod].Address
		return Goto(e.chain(nameWith("exit", addr), func() []Rule { return e.exit(addr) }))
	})
	return []Rule{deadline, NewRule(VerdictMap{Key: e.source, Map: pods})}
}

func (e egress) guard(required []netip.Addr) []Rule {
	pods := e.verdicts("required", e.version, slices.Values(required), func(pod netip.Addr) Verdict {
		addr := e.Egress.Pods[pod].Address
		return Goto(e.chain(nameWith("only", addr), func() []Rule { return e.only(addr) }))
	})
	originalSource := IPOriginalSource
	if e.version == six {
		originalSource = IP6OriginalSource
	}
	return []Rule{
		NewRule(Is(Direction, Reply), Accept),
		NewRule(VerdictMap{Key: originalSource, Map: pods}),
		NewRule(VerdictMap{Key: e.source, Map: pods}).Because("untracked, so nothing translates it"),
	}
}

// nameWith returns the name of a chain for an address, which can be the zero Addr.
func nameWith(kind string, addr netip.Addr) string {
	if !addr.IsValid() {
		return kind + "-none"
	}
	return identifier(kind, strings.ReplaceAll(addr.String(), ":", "_"))
}

// only returns the rules that drop packets for the outside, except those from an address.
func (e egress) only(addr netip.Addr) (rules []Rule) {
	if addr.IsValid() {
		rules = append(rules, NewRule(Is(e.source, Address(addr)), Accept))
	}
	return append(append(rules, e.staying(addr)...), NewRule(Drop).Because("the egress policy is Required"))
}

// staying returns the rules that accept packets which stay in the cluster, or go to a destination that is excepted for an address.
func (e egress) staying(addr netip.Addr) []Rule {
	rules := []Rule{NewRule(Jump(e.chain("inside", e.inside)))}
	for _, except := range slices.Concat(linkLocal, e.Egress.Addresses[addr]) {
		if e.version.has(except.Addr()) {
			rules = append(rules, NewRule(InPrefix{Field: e.destination, Prefix: except}, Accept))
		}
	}
	return rules
}

// inside returns the rules that accept packets which stay in the cluster. A virtual interface leads out if other nodes or the
// default route are there, as in a virtual machine or container that is a node.
func (e egress) inside() []Rule {
	nextHop := IPNextHop
	if e.version == six {
		nextHop = IP6NextHop
	}
	outward := slices.Clone(e.kernel.Uplinks)
	for _, l := range e.Links {
		outward = append(outward, l.Interface)
	}
	slices.Sort(outward)
	hosts := e.addresses("hosts", e.version, slices.Values(e.Egress.Hosts))
	return []Rule{
		NewRule(In(nextHop, hosts), Accept).Because("to a node"),
		NewRule(NotIn(OutputName, e.names("outward", slices.Compact(outward))), In(OutputKind, e.names("kinds", insideKinds)), Accept).
			Because("to a pod"),
	}
}

// names adds a set of names or kinds of interfaces.
func (e egress) names(set string, names []string) string {
	return e.set(Set{Name: set, Key: Concat{OutputName}}, func() (out []Element) {
		for _, name := range names {
			out = append(out, Element{Key: Name(name)})
		}
		return out
	})
}

// exit returns the rules that translate new connections of pods to an address.
func (e egress) exit(addr netip.Addr) []Rule {
	rules := e.staying(addr)
	if servers := e.servers(); len(servers) > 0 {
		key := Concat{e.source, UDPSourcePort}
		ports := e.set(Set{Name: "servers", Key: key, Data: UDPSourcePort}, func() []Element { return servers })
		keep := SourceNAT{Address: Address(addr), Port: Mapped{Key: key, Map: ports}}
		rules = append(rules, NewRule(Is(Transport, UDP), keep).Because("from the port of the Service"))
	}
	open := e.Egress.OpenAt(addr)
	ranges := open.Len()
	if ranges == 0 {
		return rules
	}
	var pick Expression = Random{Modulus: ranges}
	if e.kernel.NoRandom {
		pick = Hash{Of: Concat{e.source, SourcePort}, Modulus: ranges, Seed: hashSeed}
	}
	ports := e.set(Set{Name: e.nameOfRanges(open), Key: Concat{Numbers}, Data: Verdicts}, func() []Element { return e.sourcePorts(open) })
	return append(rules, NewRule(VerdictMap{Key: pick, Map: ports}).Because("from one of this node's ranges"))
}

// nameOfRanges returns the name of the map for some of this node's ranges. Addresses that avoid the same ranges share it.
func (e egress) nameOfRanges(open network.PortRanges) string {
	name := []string{"source-ports"}
	for r := range e.Egress.Open.Without(open).All() {
		first, _ := steering.PortsIn(r)
		name = append(name, fmt.Sprint("not-", first))
	}
	return identifier(name...)
}

// servers returns the ports that pods keep.
func (e egress) servers() (out []Element) {
	for _, from := range slices.SortedFunc(maps.Keys(e.Egress.Servers), netip.AddrPort.Compare) {
		if e.version.has(from.Addr()) {
			out = append(out, Element{Key: Pair(Address(from.Addr()), Uint16(from.Port())), Data: Uint16(e.Egress.Servers[from])})
		}
	}
	return out
}

// sourcePorts returns an element for each of some ranges of source ports. Each leads to a chain, because nft
// 1.0.6 cannot list a map from numbers to ranges. Adjacent ranges share a chain.
func (e egress) sourcePorts(ranges network.PortRanges) (out []Element) {
	exits := e.set(Set{Name: "exits", Key: Concat{e.source}, Data: e.source}, func() (out []Element) {
		for _, pod := range e.translated {
			out = append(out, Element{Key: Address(pod), Data: Address(e.Egress.Pods[pod].Address)})
		}
		return out
	})
	hasPorts := OneOf{Field: Transport, Values: []Value{e.icmp, TCP, UDP, SCTP}}
	open := slices.Collect(ranges.All())
	for len(open) > 0 {
		adjacent := 1
		for adjacent < len(open) && open[adjacent] == open[0]+adjacent {
			adjacent++
		}
		first, _ := steering.PortsIn(open[0])
		_, last := steering.PortsIn(open[adjacent-1])
		translate := SourceNAT{Address: Mapped{Key: e.source, Map: exits}, Port: Uint16(first), LastPort: Uint16(last)}
		chain := e.chain(fmt.Sprint("from-", first, "-", last), func() []Rule { return []Rule{NewRule(hasPorts, translate)} })
		for range adjacent {
			out = append(out, Element{Key: bucketNumbers[len(out)], Data: Goto(chain)})
		}
		open = open[adjacent:]
	}
	return out
}
