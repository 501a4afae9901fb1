package rules

import (
	"maps"
	"slices"
	"time"

	"heraldlb.io/herald/internal/network"
	. "heraldlb.io/herald/internal/ruleset"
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
	rules := append(s.questions(), s.until(searchDeadlineChain))
	turns := s.newTurns()
	if slices.ContainsFunc(s.whole.Searches, s.canBegin) {
		inTurn := Goto(s.chain(s.named("search"), turns.rules))
		rules = append(rules, NewRule(turns.searchOfAddress(), IsNot(Priority, noPriority), inTurn).Because("none: no other node holds it"))
	}
	return rules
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
