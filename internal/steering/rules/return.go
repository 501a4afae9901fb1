package rules

import (
	"net/netip"
	"slices"
	"time"

	"heraldlb.io/herald/internal/network"
	. "heraldlb.io/herald/internal/ruleset"
	"heraldlb.io/herald/internal/steering"
)

// How long the kernel remembers something after a packet.
const (
	// hopTime is for the hop of a connection. After that, answers go to the last router.
	hopTime = time.Hour
	// newHopTime is the same for other protocols than TCP, and for connections that have just begun, so that short ones do not
	// fill the memory.
	newHopTime = 5 * time.Minute
	freshTime  = 2 * time.Second // that a hop was remembered just before
	aliveTime  = 5 * time.Second // that a neighbor is alive
)

// maxHops limits the connections in memory, for each link, IP version and kind of protocol. Each needs 140 bytes. The answers to
// further ones go to the last router.
const maxHops = 1 << 18

const beforeSteering = -600

const returnTable = "herald-return"

// Way is an interface by which requests come or answers leave.
type Way struct {
	Interface
	MAC network.MAC
	MTU int
	// Addresses are those of this node, with the prefixes of the clients on the link.
	Addresses []netip.Prefix
}

// ReturnPath returns the table that makes answers leave by the way that the requests came. It is absent if there is only one way.
// Like Steering, it returns a part for a Table that is Amended.
//
// The hop of a connection is the MAC address from which its packets come.
//
//	packet to an address ──> learn: remember the hop of its connection
//	packet from an address, about to leave ──> answer: if the request came by another way, send the packet to its hop
//	packet from an address, sent by another node ──> relay: the same. This node has steered the request there
func ReturnPath(t steering.Table, ways []Way, deadline time.Time) Table {
	b := newBuilder(Netdev, returnTable, deadline, t.Changed...)
	if len(ways) < 2 || !t.ReturnsAny() {
		return b.Table
	}
	var addresses []netip.Addr
	if !t.Return.Withheld {
		addresses = slices.Collect(partOf(t).Returned)
	}
	var paths []returnPath
	for _, v := range versions {
		returned := b.addresses("addresses"+v.name, v, slices.Values(addresses))
		paths = append(paths, returnPath{b, v, ways, returned, t.HasEarlierRules(), macsWithoutRules(t)})
	}
	for at, w := range ways {
		b.hook(identifier("in", w.Name), Hook{Type: Filter, At: Ingress, Device: w.Interface, Priority: beforeSteering}, func() []Rule {
			rules := append(untagged(b), NewRule(IsNot(PacketType, ThisHost), Accept).Because("for another host: a switch has flooded it"))
			for _, r := range paths {
				learn := b.chain(r.nameOf("learn", w), func() []Rule { return r.learn(w) })
				rules = append(rules,
					NewRule(In(r.destination, r.returned), Goto(learn)),
					NewRule(In(r.source, r.returned), Goto(b.chain("relay"+r.name, r.relay))))
			}
			return rules
		})
		b.hook(identifier("out", w.Name), Hook{Type: Filter, At: Egress, Device: w.Interface, Priority: beforeSteering}, func() []Rule {
			rules := untagged(b)
			for _, r := range paths {
				rules = append(rules, NewRule(In(r.source, r.returned), Goto(r.answerChain(w))))
			}
			return append(rules, returnProbes(b, paths, ways, at))
		})
	}
	return b.Table
}

// untagged returns the first rules of each interface.
func untagged(b *builder) []Rule {
	return []Rule{
		b.until(deadlineChain),
		NewRule(Is(RawEtherType, Raw(0x81, 0x00)), Accept).Because("802.1Q: it belongs to a VLAN interface"),
		NewRule(Is(RawEtherType, Raw(0x88, 0xa8)), Accept).Because("802.1ad"),
	}
}

// returnPath builds the rules of one IP version.
type returnPath struct {
	*builder
	version
	ways     []Way
	returned string    // the set of addresses
	earlier  bool      // see steering.Table.HasEarlierRules
	unable   []Element // the MAC addresses of nodes that would not relay an answer
}

func macsWithoutRules(t steering.Table) (out []Element) {
	seen := map[network.MAC]bool{}
	for _, l := range t.Links {
		for _, p := range l.Peers {
			if p.NoRelay && !seen[p.MAC] {
				out, seen[p.MAC] = append(out, Element{Key: Raw(p.MAC[:]...)}), true
			}
		}
	}
	return out
}

func (r returnPath) nameOf(kind string, w Way) string { return identifier(kind+r.name, w.Name) }

// flows is how the connections of some protocols are told apart.
type flows struct {
	name              string
	only              Rule   // matches their packets
	request, response Concat // the key of a packet to an address, and of one from an address
	timeout           time.Duration
}

// flows returns those of TCP, and those of other protocols. Later fragments have no port, and some protocols have none at all.
func (r returnPath) flows() (tcp, others flows) {
	to, from := r.destination, r.source
	if r.version == six {
		to, from = IP6DestinationSuffix, IP6SourceSuffix
	}
	tcp = flows{"tcp", Rule{}, Concat{TCPSourcePort, to, r.source}, Concat{TCPDestinationPort, from, r.destination}, hopTime}
	others = flows{"others", NewRule(IsNot(Transport, TCP)), Concat{to, r.source}, Concat{from, r.destination}, newHopTime}
	return tcp, others
}

// hops adds the map with the hop of each connection that comes by a way.
func (r returnPath) hops(f flows, w Way) string {
	return r.set(Set{Name: r.nameOf("hops-"+f.name, w), Key: f.request, Data: RawSourceMAC, Size: maxHops}, nil)
}

// router adds the map with the last hop of clients beyond the link, for each address.
func (r returnPath) router(w Way) string {
	s := Set{Name: r.nameOf("router", w), Key: Concat{r.destination}, Data: RawSourceMAC, Size: maxRemembered}
	s.Formerly = "last" + r.name + "-" + w.Name // in build 9a0b47c
	return r.set(s, nil)
}

// alive adds the set of hops from which a packet came lately.
func (r returnPath) alive() string {
	return r.set(Set{Name: "alive-hops", Key: Concat{RawSourceMAC}, Size: maxRemembered}, nil)
}

// learn returns the rules for requests.
func (r returnPath) learn(w Way) []Rule {
	tcp, others := r.flows()
	searching := []Statement{r.ttlBetween(backTTL, askTTL)}
	if r.earlier {
		searching = append(searching, r.ttlBetween(earlierCopyTTL, earlierSearchTTL))
	}
	rules := []Rule{NewRule(NotIn(RawSourceMAC, r.alive()), Remember{Change: Add, Set: r.alive(), Key: RawSourceMAC, Timeout: aliveTime})}
	rules = append(rules, r.ifPreflight(Accept)...)
	rules = append(rules, r.learnSegmentSize(w)...)
	for _, inSearch := range searching {
		rules = append(rules, r.keepHop(NewRule(inSearch), w)...)
	}
	withHop := func(f flows) Concat { return append(slices.Clone(f.request), RawSourceMAC) }
	fresh := func(f flows) string {
		return r.set(Set{Name: r.nameOf("fresh-"+f.name, w), Key: withHop(f), Size: maxHops}, nil)
	}
	remember := func(f flows, timeout time.Duration) []Statement {
		replace := r.replace(f.request, func(w Way) string { return r.hops(f, w) }, w, timeout)
		return append(replace, Remember{Change: Add, Set: fresh(f), Key: withHop(f), Timeout: freshTime})
	}
	for _, f := range []flows{tcp, others} {
		rules = append(rules, f.only.Then(In(withHop(f), fresh(f)), Accept), f.only.Then(remember(f, f.timeout)...))
	}
	rules = append(rules, NewRule(AnyFlag{Field: TCPFlags, Flags: SYN}).Then(remember(tcp, newHopTime)...))
	for _, inSearch := range searching {
		rules = append(rules, NewRule(inSearch, Accept).Because("from a node, and not from a router"))
	}
	for _, subnet := range r.subnets(w) {
		rules = append(rules, NewRule(InPrefix{Field: r.source, Prefix: subnet}, Accept).Because("from a client on the link"))
	}
	return append(rules, NewRule(r.replace(r.destination, r.router, w, hopTime)...))
}

// keepHop returns the rules that leave the hop of a packet in a search as it is. This node may have received the packet from a client
// before. If other nodes then replaced the hop, answers would go in a circle. Only TCP has another way if its hop is dead.
func (r returnPath) keepHop(inSearch Rule, w Way) (rules []Rule) {
	tcp, others := r.flows()
	restore := Assign{Field: RawDestinationMAC, To: Raw(w.MAC[:]...)}
	for _, each := range r.ways {
		known := inSearch.Then(finds(tcp.request, r.hops(tcp, each), RawDestinationMAC, w)...)
		loadHop := addressTo(others.request, r.hops(others, each))
		alive := inSearch.Then(others.only.Statements...).Then(loadHop, In(RawDestinationMAC, r.alive()))
		rules = append(rules,
			known.Then(Accept).Because("in a search, and its hop is known"),
			alive.Then(restore, Accept).Because("in a search, and its hop is alive"))
	}
	return append(rules, inSearch.Then(restore))
}

// subnets returns those of a way, each once.
func (r returnPath) subnets(w Way) (out []netip.Prefix) {
	for _, a := range w.Addresses {
		if r.version.has(a.Addr()) && !slices.Contains(out, a.Masked()) {
			out = append(out, a.Masked())
		}
	}
	return out
}

// replace returns the statements that make the packet's sender the hop for a key, in the map of only one way.
func (r returnPath) replace(key Expression, hops func(Way) string, w Way, timeout time.Duration) (out []Statement) {
	for _, other := range r.ways {
		out = append(out, Remember{Change: Delete, Set: hops(other), Key: key, Data: RawSourceMAC})
	}
	return append(out, Remember{Change: Add, Set: hops(w), Key: key, Timeout: timeout, Data: RawSourceMAC})
}

// finds returns statements that match if a map has a key. A rule must use the value that it finds (see InSet). These write it
// into the field with the MAC address of this node, and then restore that.
func finds(key Expression, hops string, own *Field, w Way) []Statement {
	return []Statement{Assign{Field: own, To: Mapped{Key: key, Map: hops}}, Assign{Field: own, To: Raw(w.MAC[:]...)}}
}

func (r returnPath) answerChain(w Way) string {
	return r.chain(r.nameOf("answer", w), func() []Rule { return r.answer(w) })
}

// answer returns the rules for packets that are about to leave by a way.
func (r returnPath) answer(w Way) (rules []Rule) {
	const sameWay = "the request came by this way"
	tcp, others := r.flows()
	for _, f := range []flows{tcp, others} {
		rules = append(rules, f.only.Then(finds(f.response, r.hops(f, w), RawSourceMAC, w)...).Then(Accept).Because(sameWay))
	}
	otherWays := slices.DeleteFunc(slices.Clone(r.ways), func(o Way) bool { return o.Index == w.Index })
	rules = slices.Concat(rules, r.tooLarge(w), r.notRelayed(w, otherWays), r.copyToRouter(otherWays), r.toHop(otherWays))
	rules = append(rules, isAnswer.Then(finds(r.source, r.router(w), RawSourceMAC, w)...).Then(Accept).Because("the last request did"))
	return append(rules, r.toRouter(otherWays)...)
}

// isAnswer excludes the first packet of a connection from a pod to the outside.
var isAnswer = NewRule(AnyFlag{Field: TCPFlags, Flags: ACK})

func addressTo(key Expression, hops string) Assign {
	return Assign{Field: RawDestinationMAC, To: Mapped{Key: key, Map: hops}}
}

// notRelayed returns the rules that leave an answer on the way w if its hop is a node without a return path. That node would take it for
// the first packet of a connection from the address, and then not translate the client's packets.
func (r returnPath) notRelayed(w Way, others []Way) (rules []Rule) {
	if len(r.unable) == 0 {
		return nil
	}
	unable := r.set(Set{Name: "without-rules", Key: Concat{RawSourceMAC}}, func() []Element { return r.unable })
	tcp, _ := r.flows()
	for _, o := range others {
		hop := Assign{Field: RawSourceMAC, To: Mapped{Key: tcp.response, Map: r.hops(tcp, o)}}
		rules = append(rules, NewRule(hop, In(RawSourceMAC, unable), w.sender(), Accept).Because("its hop would not relay it"))
	}
	return append(rules, NewRule(w.sender()))
}

// copyToRouter returns the rules for answers whose hop may be dead. Only the node that answers copies, so that nothing multiplies.
func (r returnPath) copyToRouter(ways []Way) (rules []Rule) {
	tcp, _ := r.flows()
	for _, w := range ways {
		rules = append(rules, isAnswer.Then(
			addressTo(tcp.response, r.hops(tcp, w)), NotIn(RawDestinationMAC, r.alive()),
			addressTo(r.source, r.router(w)), In(RawDestinationMAC, r.alive()),
			w.sender(), Copy{Device: w.Interface},
		).Because("the hop may be dead while the client is silent: a router that is alive gets a copy"))
	}
	return rules
}

// toHop returns the rules that send answers to the hops of their connections.
func (r returnPath) toHop(ways []Way) (rules []Rule) {
	tcp, others := r.flows()
	for _, w := range ways {
		rules = append(rules,
			isAnswer.Then(addressTo(tcp.response, r.hops(tcp, w)), r.leaveBy(w)),
			others.only.Then(addressTo(others.response, r.hops(others, w)), r.leaveBy(w)))
	}
	return rules
}

// toRouter returns the rules for answers whose hop is unknown.
func (r returnPath) toRouter(ways []Way) (rules []Rule) {
	for _, w := range ways {
		rules = append(rules, isAnswer.Then(addressTo(r.source, r.router(w)), r.leaveBy(w)))
	}
	return rules
}

func (w Way) sender() Assign { return Assign{Field: RawSourceMAC, To: Raw(w.MAC[:]...)} }

func (r returnPath) leaveBy(w Way) Verdict {
	return Goto(r.chain(identifier("to", w.Name), func() []Rule { return []Rule{NewRule(w.sender(), Forward{Device: w.Interface})} }))
}

// relay returns the rules for answers of other nodes.
func (r returnPath) relay() []Rule {
	lower := NewRule(Jump(r.chain("lower-ttl"+r.name, r.lowerTTL))).Because("ends a circle of nodes with different memories")
	own := NewRule(In(r.destination, r.addresses("own"+r.name, r.version, r.ownAddresses)), Accept).Because("for this node")
	rules := []Rule{own, lower}
	for _, w := range r.ways {
		circles := NewRule(Below(r.ttl, Uint8(circlingTTL+1)), addressTo(r.source, r.router(w)), r.leaveBy(w))
		rules = append(rules, circles.Because("the hops lead in a circle"))
	}
	return slices.Concat(rules, r.toHop(r.ways), r.toRouter(r.ways))
}

func (r returnPath) ownAddresses(yield func(netip.Addr) bool) {
	for _, w := range r.ways {
		for _, a := range w.Addresses {
			if !yield(a.Addr()) {
				return
			}
		}
	}
}

// circlingTTL is that of an answer that is relayed for the third time. Two nodes are each other's hop if one has routed a request
// back to the other.
const circlingTTL = 40

// lowerTTL returns rules that lower the TTL in steps, because nft cannot subtract. An answer is relayed once or twice.
func (r returnPath) lowerTTL() (rules []Rule) {
	for _, step := range []uint8{56, 48, circlingTTL, 32, 16, 8, 4, 2, 1} {
		rules = append(rules, NewRule(Above(r.ttl, Uint8(step)), r.setTTL(step), Return))
	}
	return append(rules, NewRule(Drop))
}
