package rules

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"heraldlb.io/herald/internal/network"
	. "heraldlb.io/herald/internal/ruleset"
	"heraldlb.io/herald/internal/steering"
)

// The TTL tells a packet in a search from a client's. Hosts begin with 64, 128 or 255, so a client's packet arrives with one of
// these values only after more than 100 hops.
//
// A node routes a packet that kube-proxy has no rule for, which lowers its TTL. The values are in this order, and apart, so that
// such a packet neither becomes a question nor passes for one that comes back. Otherwise it would circle for ever.
const (
	// highestTTL would become a question if a node routed the packet. It begins no search.
	highestTTL = askTTL + 1
	// askTTL asks whether the receiver knows the connection.
	askTTL = 148
	// exemptTTL tells an entry node that the network changes the packets of this client.
	exemptTTL = 146
	// unsureTTL is like backTTL, but the packet does not fit an entry of the sender. It may be outside the window
	// of that connection, or belong to a newer connection from the same port.
	unsureTTL = 144
	// backTTL says that the sender does not know the connection.
	backTTL = 143
	// lowestTTL is what is left of backTTL if routers bring the packet back. It begins no search.
	lowestTTL = backTTL - 8
)

// The rules of build 9a0b47c search with TTLs up to earlierSearchTTL. With earlierCopyTTL, they keep a packet if they know its
// connection, and drop it otherwise.
const earlierCopyTTL, earlierSearchTTL = 12, 15

// transport is what differs between the searches for TCP and UDP. Each has its own chains and memories, so that a flood of one
// does not affect the other.
type transport struct {
	number Value
	prefix string // of their names
	// questionsPerSecond limits the questions of a node in searches that find nothing, for each Search. Anybody can cause these
	// at will. Beyond the limit, no search begins for the address during floodTime, except for connections that were found before.
	questionsPerSecond int
}

var (
	tcp = transport{TCP, "", 1000}     // and ICMP errors
	udp = transport{UDP, "udp-", 5000} // each new flow is such a search
)

const (
	floodTime = time.Second
	// foundTime is how long a connection that was found is searched for despite a flood, after its last packet.
	foundTime = 10 * time.Minute
	// searchTime is longer than any search.
	searchTime = time.Second
	// renewedWithin is the time that a packet may need from connection tracking to the rules. A slower one is searched for in vain.
	renewedWithin = 100 * time.Millisecond
	// maxRemembered limits each of these memories. A connection needs about 100 bytes.
	maxRemembered = 1 << 16
)

// afterTracking is the priority of a chain between connection tracking and kube-proxy.
const afterTracking = -150

// search builds the rules of one IP version that find the node that knows a connection.
type search struct {
	node
	*builder
	version
	transport transport
	paths     map[string][]path // by node, one for each link on which it has an address of this version
	flow      Concat            // identifies a connection well enough
}

func (n node) addSearch(b *builder, v version) {
	s := search{n, b, v, tcp, map[string][]path{}, Concat{v.source, SourcePort, v.destination}}
	for _, p := range n.paths() {
		if p.Has(v.loopback) {
			s.paths[p.Node] = append(s.paths[p.Node], p)
		}
	}
	if !n.Withheld {
		s.addEntry()
	}
	s.addProbes()
	s.hideFromIPVS()
	s.dropUntranslated()
	s.noteSkipped()
	s.changed() // it keeps its elements while the node does not search
}

// SkipChain returns the name of an empty chain, which tells the next process that searches skip a node.
func SkipChain(node string) string { return identifier("skip", node) }

func (s search) noteSkipped() {
	for _, p := range s.Skipped {
		if p.IPv4 == (s.version == four) {
			s.chain(SkipChain(p.Node), func() []Rule { return nil })
		}
	}
}

// named returns the name of a chain or a memory for the protocol.
func (s search) named(name string) string { return s.transport.prefix + name }

// entries returns a match for each interface on which the packets of clients arrive.
func (s search) entries() (out []Match) {
	for _, name := range slices.Sorted(maps.Keys(s.kernel.Interfaces)) {
		out = append(out, Is(InputInterface, s.device(name).Value()))
	}
	return out
}

// SearchChain is the chain in which searches begin. A node that serves what reaches it does not have it.
const SearchChain = "prerouting"

func (s search) addEntry() {
	s.hook(SearchChain, Hook{Type: Filter, At: Prerouting, Priority: afterTracking}, func() []Rule {
		rules := s.flows()
		if !slices.ContainsFunc(s.whole.Searches, s.canBegin) {
			// This is usual at layer 2. All packets of the node pass this chain, so one comparison is all that it should cost.
			rules = append(rules, NewRule(IsNot(s.ttl, Uint8(askTTL)), Accept).Because("no other node holds an address, or asks"))
		}
		rules = append(rules, s.firstPackets()...)
		unknown := Goto(s.chain("unknown", s.unknown))
		rules = append(rules,
			NewRule(AnyFlag{Field: State, Flags: InvalidOrNew}, notFirst, unknown),
			NewRule(AnyFlag{Field: State, Flags: Invalid}, Is(Transport, s.icmp), unknown).Because("an error about a connection"),
		)
		return append(rules, s.unlessRenewed(unknown)...)
	})
}

// notFirst matches the TCP packets that do not open a connection.
var notFirst = FlagsDiffer{Field: TCPFlags, From: SYN, Among: SYNACK}

// unlessRenewed returns the rules that give a verdict for packets that have an entry, but do not fit it. The entry may be that of
// an earlier connection from the same port. Since Linux 6.1, the kernel takes a quarter of such packets for old duplicates, and
// not for invalid ones. The only sign is that it does not renew the entry, whose expiration then differs from all timeouts.
func (s search) unlessRenewed(then Verdict) []Rule {
	timeouts := s.kernel.Timeouts
	if len(timeouts) == 0 || timeouts[0] <= renewedWithin || slices.Max(timeouts) > MaxDuration {
		return nil
	}
	longest, others := timeouts[len(timeouts)-1], timeouts[:len(timeouts)-1]
	chain := s.chain("unless-renewed", func() (rules []Rule) {
		for _, t := range slices.Backward(others) { // nft would list a range in whole seconds
			after, before := Duration(t-renewedWithin), Duration(t+time.Millisecond)
			rules = append(rules, NewRule(Above(Expiration, after), Below(Expiration, before), Accept))
		}
		return append(rules, NewRule(then).Because("the packet does not fit the entry"))
	})
	expiresEarlier := Below(Expiration, Duration(longest-renewedWithin))
	return []Rule{NewRule(AnyFlag{Field: State, Flags: Established}, expiresEarlier, notFirst, Goto(chain))}
}

// unknown returns the rules for packets of connections that this node does not know.
func (s search) unknown() []Rule {
	asked := s.questions()
	deadline := s.until(searchDeadlineChain)
	var chains []Element
	numbers := map[netip.Addr]fmt.Stringer{}
	for _, one := range s.Searches {
		if !s.canBegin(one) {
			continue
		}
		one = s.reachable(one)
		name := searchName(s.named("search"), one)
		chain := Element{Key: s.kernel.Numbers.of("chain", name), Data: Goto(name)}
		if s.isNew("number", name) {
			s.chain(name, func() []Rule { return s.askInTurn(one) })
			chains = append(chains, chain)
		}
		number := fmt.Stringer(chain.Key)
		for _, addr := range one.Addresses {
			numbers[addr] = number
		}
	}
	all := maps.Keys(s.Addresses)
	if s.transport == udp {
		all = slices.Values(s.UDP)
	}
	addresses := s.byAddress(Set{Name: s.named("addresses"), Data: Priority}, s.version, all, func(addr netip.Addr) fmt.Stringer {
		return cmp.Or(numbers[addr], fmt.Stringer(noPriority))
	})
	searches := s.set(Set{Name: s.named("searches"), Key: Concat{Priority}, Data: Verdicts}, func() []Element { return chains })
	numberOfSearch := Assign{Field: Priority, To: Mapped{Key: s.destination, Map: addresses}}
	return append(asked, deadline, NewRule(numberOfSearch, VerdictMap{Key: Priority, Map: searches}).Because("none: no other node holds it"))
}

// question returns the rule for a packet about which another node asks.
func (s search) question() Rule {
	return NewRule(Is(s.ttl, Uint8(askTTL)), s.fromPeer(), Goto(s.chain("asked", s.asked)))
}

// questions is like question, and includes nodes that are new to this one.
func (s search) questions() []Rule {
	return append([]Rule{s.question()}, s.fromNewcomers(Goto(s.chain("asked", s.asked)))...)
}

// fromPeer matches the packets that come from another node.
func (s search) fromPeer() InSet {
	return In(EtherSource, s.set(Set{Name: "peers", Key: Concat{EtherSource}}, func() []Element { return s.byMAC(nil) }))
}

// toSender sends a packet to the node from which it has come.
func (s search) toSender() VerdictMap {
	senders := s.set(Set{Name: "senders", Key: Concat{EtherSource}, Data: Verdicts}, func() []Element { return s.byMAC(s.passTo) })
	return VerdictMap{Key: EtherSource, Map: senders}
}

// asked returns the rules that send a packet back to the node that has asked.
func (s search) asked() []Rule {
	rules := []Rule{
		NewRule(s.sendWith(backTTL)),
		NewRule(AnyFlag{Field: State, Flags: InvalidOrEstablished}, s.sendWith(unsureTTL)).Because("perhaps outside a window"),
		NewRule(s.toSender()).Because("back to the node that asks"),
	}
	if len(s.newcomers()) > 0 {
		rules = append(rules, NewRule(s.toLoopback(s.kernel), Drop).Because("back to a node that is new to this one"))
	}
	return rules
}

// byMAC returns an element for each MAC address of the other nodes. verdict is nil for a set.
func (s search) byMAC(verdict func(node string) Verdict) (out []Element) {
	seen := map[network.MAC]bool{}
	for _, node := range slices.Sorted(maps.Keys(s.paths)) {
		for _, mac := range s.macsOf(node) {
			element := Element{Key: MAC(mac)}
			if verdict != nil {
				element.Data = verdict(node)
			}
			if !seen[mac] {
				out, seen[mac] = append(out, element), true
			}
		}
	}
	return out
}

// macsOf returns the addresses from which frames of a node come, each once.
func (s search) macsOf(node string) (out []network.MAC) {
	for _, p := range s.paths[node] {
		for _, mac := range append([]network.MAC{p.MAC}, p.PortMACs...) {
			if !slices.Contains(out, mac) {
				out = append(out, mac)
			}
		}
	}
	return out
}

// canBegin reports whether a Search has an address and a node of this IP version.
func (s search) canBegin(one steering.Search) bool {
	return s.hasAny(one.Addresses) && !s.reachable(one).IsEmpty()
}

// reachable returns a Search with only the nodes that this IP version reaches.
func (s search) reachable(one steering.Search) steering.Search {
	unreachable := func(node string) bool {
		leadsThere := func(p steering.Path) bool { return p.Node == node && p.IPv4 == (s.version == four) }
		return len(s.unfiltered(node)) == 0 || slices.ContainsFunc(s.Skipped, leadsThere)
	}
	out := steering.Search{
		Addresses: one.Addresses,
		Ask:       slices.DeleteFunc(slices.Clone(one.Ask), unreachable),
		Copy:      slices.DeleteFunc(slices.Clone(one.Copy), unreachable),
	}
	if len(out.Copy) == 0 && !unreachable(one.Last) {
		out.Last = one.Last
	}
	return out
}

// unfiltered returns the paths to a node on which this one accepts the packets of clients that come back.
func (s search) unfiltered(node string) []path {
	return slices.DeleteFunc(slices.Clone(s.paths[node]), func(p path) bool { return slices.Contains(s.strict(), p.link.Interface) })
}

// strict returns Kernel.Strict. IPv6 has no such filter.
func (s search) strict() []string {
	if s.version == six {
		return nil
	}
	return s.kernel.Strict
}

// searchName returns the name of a chain for a Search. Names of nodes have no underscores.
func searchName(kind string, one steering.Search) string {
	nodes := strings.Join(one.Ask, "_")
	if len(one.Copy) > 0 {
		nodes += "__copy_" + strings.Join(one.Copy, "_")
	}
	if one.Last != "" {
		nodes += "__last_" + one.Last
	}
	return identifier(kind, nodes)
}

// askInTurn returns the rules of a Search. The sender of a packet that comes back shows whose turn is next.
func (s search) askInTurn(one steering.Search) (rules []Rule) {
	begin := Jump(s.chain(s.named("begin"), s.begin))
	end := Goto(s.chain(searchName(s.named("after"), one), func() []Rule { return s.afterAsking(one) }))
	turn := func(i int) []Statement {
		if i == len(one.Ask) {
			return []Statement{end}
		}
		return []Statement{s.sendWith(askTTL), s.passTo(one.Ask[i])}
	}
	rules = append(rules, NewRule(Assign{Field: Priority, To: noPriority}))
	if len(one.Copy) > 0 {
		rules = append(rules, NewRule(Below(s.ttl, Uint8(earlierCopyTTL+1)), Drop).Because("a copy begins no search"))
	} else if one.Last == "" && s.transport == tcp {
		rules = append(rules, NewRule(Is(s.ttl, Uint8(unsureTTL)), s.remember(Update, s.unsure(), searchTime)))
	}
	rules = append(rules, s.checkReturned())
	for i, node := range one.Ask {
		for _, mac := range s.macsOf(node) {
			back := NewRule(s.ttlBetween(backTTL, unsureTTL), Is(EtherSource, MAC(mac)))
			rules = append(rules, back.Then(turn(i+1)...).Because("back from "+identifier(node)))
		}
	}
	return append(rules, NewRule(begin), NewRule(turn(0)...))
}

// begin returns the rules that decide whether a packet begins a search.
func (s search) begin() []Rule {
	rules := []Rule{
		NewRule(s.ttlBetween(lowestTTL, highestTTL), Drop).Because("left over from a search"),
		NewRule(In(s.destination, s.flooded()), NotIn(s.flow, s.searched()), Accept).Because("as without steering"),
	}
	rules = append(rules, s.skipRewritten()...)
	return append(rules,
		NewRule(s.remember(Update, s.searched(), foundTime), Return),
		NewRule(Remember{Change: Update, Set: s.overflowed(), Key: s.destination, Timeout: recentTime}),
	)
}

// afterAsking returns the rules for a packet that all nodes have sent back.
func (s search) afterAsking(one steering.Search) (rules []Rule) {
	switch {
	case len(one.Copy) > 0:
		rules = append(rules, NewRule(s.sendWith(earlierCopyTTL)).Because("for the rules of an earlier version"))
		for _, node := range one.Copy {
			rules = append(rules, NewRule(Jump(s.chain(identifier("copy-to", node), func() []Rule { return s.copyTo(node, Return) }))))
		}
		return append(rules, NewRule(Drop))
	case one.Last != "":
		return []Rule{NewRule(s.sendWith(askTTL), s.passTo(one.Last)).Because("it has no rules, and sends nothing back")}
	}
	if s.transport == tcp {
		// Neither of these is "not found". After a change of the timeouts, no packet fits its entry until the rules have followed.
		rules = append(rules,
			NewRule(AnyFlag{Field: State, Flags: EstablishedOrNew}, In(s.flow, s.unsure()), Drop).Because("another node may have it"),
			NewRule(AnyFlag{Field: State, Flags: Established}, Accept).Because("only this node has an entry"),
		)
	}
	if !s.NodeLost {
		searches := max(s.transport.questionsPerSecond/len(one.Ask), 1)
		flood := Remember{Change: Update, Set: s.flooded(), Key: s.destination, Timeout: floodTime}
		rules = append(rules, NewRule(OverLimit{PerSecond: searches, Burst: searches}, flood))
	}
	return append(rules, NewRule(Goto(s.chain(s.named("not-found"), s.notFound))))
}

func (s search) notFound() []Rule {
	return []Rule{
		NewRule(s.remember(Update, s.recent(), recentTime), s.remember(Delete, s.searched(), 0)),
		NewRule(AnyFlag{Field: State, Flags: Invalid}, Drop).Because("kube-proxy would not translate it"),
		NewRule(Accept).Because("as without steering"),
	}
}

func (s search) searched() string {
	return s.memory("searched", s.flow, "connections that other nodes know")
}
func (s search) unsure() string {
	return s.memory("unsure", s.flow, "connections whose packet was invalid for another node")
}
func (s search) flooded() string {
	return s.memory("flooded", Concat{s.destination}, "addresses for which too many searches find nothing")
}

func (s search) memory(name string, key Concat, comment string) string {
	return s.set(Set{Name: s.named(name), Key: key, Size: maxRemembered, Comment: comment}, nil)
}

func (s search) remember(change Change, set string, timeout time.Duration) Remember {
	return Remember{Change: change, Set: set, Key: s.flow, Timeout: timeout}
}

// sendWith sets the TTL so that a copy of the packet has this one. The kernel lowers the TTL of a copy.
func (s search) sendWith(ttl uint8) Assign { return s.setTTL(ttl + 1) }
