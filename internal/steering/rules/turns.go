package rules

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	. "heraldlb.io/herald/internal/ruleset"
	"heraldlb.io/herald/internal/steering"
)

// turns asks the nodes of a Search one after the other. With policy Local there is a Search for each Service, so all share their
// rules, and maps say whose turn is next (see Numbering). After the last node, the turn is that of the search's own number.
type turns struct {
	search
	addresses   string    // the map with the number of each address's search
	first, next []Element // by the search; by the search and the node that has sent the packet back
	copying     []Element // the searches with nodes that get a copy
	begun       []steering.Search
}

func (s search) newTurns() *turns {
	t := &turns{search: s}
	numbers := map[netip.Addr]fmt.Stringer{}
	for _, one := range s.Searches {
		if s.canBegin(one) {
			number := fmt.Stringer(t.add(s.reachable(one)))
			for _, addr := range one.Addresses {
				numbers[addr] = number
			}
		}
	}
	all := maps.Keys(s.Addresses)
	if s.transport == udp {
		all = slices.Values(s.UDP)
	}
	t.addresses = s.byAddress(Set{Name: s.named("addresses"), Data: Priority}, s.version, all, func(addr netip.Addr) fmt.Stringer {
		return cmp.Or(numbers[addr], fmt.Stringer(noPriority))
	})
	return t
}

// add adds the turns of a Search, and returns its number.
func (t *turns) add(one steering.Search) Value {
	name := t.endOf(one)
	number := t.kernel.Numbers.of("search", name)
	if !t.isNew("search", name) { // it differs from another one only in nodes that cannot be reached
		return number
	}
	turn := func(i int) Value {
		if i == len(one.Ask) {
			return number
		}
		return t.kernel.Numbers.of("node", one.Ask[i])
	}
	t.begun, t.first = append(t.begun, one), append(t.first, Element{Key: number, Data: turn(0)})
	seen := map[Value]bool{}
	for i, node := range one.Ask {
		for _, mac := range t.macsOf(node) {
			if key := Pair(number, MAC(mac)); !seen[key] {
				t.next, seen[key] = append(t.next, Element{Key: key, Data: turn(i + 1)}), true
			}
		}
	}
	if len(one.Copy) > 0 {
		t.copying = append(t.copying, Element{Key: number})
	}
	return number
}

// searchOfAddress returns the statement that gives a packet the number of its search.
func (t *turns) searchOfAddress() Assign {
	return Assign{Field: Priority, To: Mapped{Key: t.destination, Map: t.addresses}}
}

// rules returns the rules for a packet with the number of its search. The sender of one that comes back shows whose turn is next.
func (t *turns) rules() (rules []Rule) {
	if t.whole.HasEarlierRules() {
		copying := t.set(Set{Name: t.named("copying"), Key: Concat{Priority}}, func() []Element { return t.copying })
		rules = append(rules, NewRule(Below(t.ttl, Uint8(earlierCopyTTL+1)), In(Priority, copying), Drop).Because("a copy begins no search"))
	}
	if t.transport == tcp {
		rules = append(rules, NewRule(Is(t.ttl, Uint8(unsureTTL)), t.remember(Update, t.unsure(), searchTime)))
	}
	turnBy := func(name string, key Concat, elements []Element) Assign {
		turns := t.set(Set{Name: t.named(name), Key: key, Data: Priority}, func() []Element { return elements })
		return Assign{Field: Priority, To: Mapped{Key: key, Map: turns}}
	}
	takeTurn := Goto(t.chain(t.named("turn"), t.takeTurn))
	return append(rules,
		t.checkReturned(),
		NewRule(t.ttlBetween(backTTL, unsureTTL), turnBy("next-turn", Concat{Priority, EtherSource}, t.next), takeTurn),
		NewRule(Assign{Field: Priority, To: noPriority}, Jump(t.chain(t.named("begin"), t.begin))),
		NewRule(t.searchOfAddress(), turnBy("first-turn", Concat{Priority}, t.first), takeTurn),
	)
}

// takeTurn returns the rules that end a search, or ask a node.
func (t *turns) takeTurn() []Rule {
	ends := t.set(Set{Name: t.named("ends"), Key: Concat{Priority}, Data: Verdicts}, func() (out []Element) {
		for _, one := range t.begun {
			end := t.chain(t.endOf(one), func() []Rule { return t.afterAsking(one) })
			out = append(out, Element{Key: t.kernel.Numbers.of("search", end), Data: Goto(end)})
		}
		return out
	})
	nodes := t.set(Set{Name: "nodes", Key: Concat{Priority}, Data: Verdicts}, func() (out []Element) {
		for _, node := range slices.Sorted(maps.Keys(t.paths)) {
			out = append(out, Element{Key: t.kernel.Numbers.of("node", node), Data: t.passTo(node)})
		}
		return out
	})
	return []Rule{NewRule(VerdictMap{Key: Priority, Map: ends}), NewRule(t.sendWith(askTTL), VerdictMap{Key: Priority, Map: nodes})}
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
		Ask:  slices.DeleteFunc(slices.Clone(one.Ask), unreachable),
		Copy: slices.DeleteFunc(slices.Clone(one.Copy), unreachable),
	}
	if len(out.Copy) == 0 && !unreachable(one.Last) {
		out.Last = one.Last
	}
	return out
}

// endOf returns the name of the chain that ends a Search. Names of nodes have no underscores.
func (s search) endOf(one steering.Search) string {
	nodes := strings.Join(one.Ask, "_")
	if len(one.Copy) > 0 {
		nodes += "__copy_" + strings.Join(one.Copy, "_")
	}
	if one.Last != "" {
		nodes += "__last_" + one.Last
	}
	return identifier(s.named("search-ends"), nodes)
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
	searches := max(s.transport.questionsPerSecond/len(one.Ask), 1)
	flood := Remember{Change: Update, Set: s.flooded(), Key: s.destination, Timeout: floodTime}
	return []Rule{
		NewRule(Jump(s.chain(s.named("all-asked"), s.allAsked))),
		NewRule(OverLimit{PerSecond: searches, Burst: searches}, flood),
		NewRule(s.toNotFound()),
	}
}

// allAsked returns the rules for the packets that do not count for a flood.
func (s search) allAsked() []Rule {
	rules := []Rule{NewRule(Assign{Field: Priority, To: noPriority})}
	if s.transport == tcp {
		// Neither of these is "not found". After a change of the timeouts, no packet fits its entry until the rules have followed.
		rules = append(rules,
			NewRule(AnyFlag{Field: State, Flags: EstablishedOrNew}, In(s.flow, s.unsure()), Drop).Because("another node may have it"),
			NewRule(AnyFlag{Field: State, Flags: Established}, Accept).Because("only this node has an entry"),
		)
	}
	if s.NodeLost {
		rules = append(rules, NewRule(s.toNotFound()).Because("a node was just lost"))
	}
	return rules
}

func (s search) toNotFound() Verdict { return Goto(s.chain(s.named("not-found"), s.notFound)) }

func (s search) notFound() []Rule {
	return []Rule{
		NewRule(s.remember(Update, s.recent(), recentTime), s.remember(Delete, s.searched(), 0)),
		NewRule(AnyFlag{Field: State, Flags: Invalid}, Drop).Because("kube-proxy would not translate it"),
		NewRule(Accept).Because("as without steering"),
	}
}
