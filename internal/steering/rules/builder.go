package rules

import (
	"fmt"
	"hash/fnv"
	"iter"
	"net/netip"
	"slices"
	"strings"
	"time"

	. "heraldlb.io/herald/internal/ruleset"
	"heraldlb.io/herald/internal/steering"
)

// builder collects the parts of a table. Each is added once, when a rule first needs it.
type builder struct {
	Table
	deadline time.Time
	changed  []netip.Addr    // the addresses for which a part of the table is built; nil for the whole table
	has      map[string]bool // by kind and name
}

func newBuilder(family Family, name string, deadline time.Time, changed ...netip.Addr) *builder {
	return &builder{Table: Table{Family: family, Name: name}, deadline: deadline, changed: changed, has: map[string]bool{}}
}

// isNew reports whether the table lacks a part, which the caller then adds.
func (b *builder) isNew(kind, name string) bool {
	had := b.has[kind+name]
	b.has[kind+name] = true
	return !had
}

// chain adds a chain and returns its name. It is listed before the chains to which its rules lead.
func (b *builder) chain(name string, rules func() []Rule) string { return b.hook(name, Hook{}, rules) }

// hook is like chain, for a chain that the kernel runs.
func (b *builder) hook(name string, hook Hook, rules func() []Rule) string {
	if b.isNew("chain", name) {
		at := len(b.Chains)
		b.Chains = append(b.Chains, Chain{Name: name, Hook: hook})
		content := rules()
		b.Chains[at].Rules = content
	}
	return name
}

// set adds a set and returns its name. elements is nil for a dynamic set.
func (b *builder) set(s Set, elements func() []Element) string {
	if b.isNew("set", s.Name) {
		if elements != nil {
			s.Elements = elements()
		}
		b.Sets = append(b.Sets, s)
	}
	return s.Name
}

// addresses adds a set with the addresses of an IP version.
func (b *builder) addresses(name string, v version, all iter.Seq[netip.Addr]) string {
	return b.byAddress(Set{Name: name}, v, all, func(netip.Addr) fmt.Stringer { return nil })
}

// verdicts adds a map with a verdict for each address of an IP version.
func (b *builder) verdicts(name string, v version, all iter.Seq[netip.Addr], verdict func(netip.Addr) Verdict) string {
	return b.byAddress(Set{Name: name, Data: Verdicts}, v, all, func(addr netip.Addr) fmt.Stringer { return verdict(addr) })
}

// byAddress adds a set or map with an element for each address of an IP version.
func (b *builder) byAddress(s Set, v version, all iter.Seq[netip.Addr], data func(netip.Addr) fmt.Stringer) string {
	if !b.isNew("set", s.Name) {
		return s.Name
	}
	s.Key = Concat{v.destination}
	addrs := v.sorted(all)
	for _, addr := range addrs {
		s.Elements = append(s.Elements, Element{Key: Address(addr), Data: data(addr)})
	}
	for _, addr := range b.changed {
		if _, has := slices.BinarySearchFunc(addrs, addr, netip.Addr.Compare); !has && v.has(addr) {
			s.Without = append(s.Without, Address(addr))
		}
	}
	b.Sets = append(b.Sets, s)
	return s.Name
}

// count returns a statement that counts the packets to a node.
func (b *builder) count(node string) Count { return b.counter(Counter(node)) }

// counter adds a counter, and returns the statement that counts with it.
func (b *builder) counter(name string) Count {
	if b.isNew("counter", name) {
		b.Counters = append(b.Counters, name)
	}
	return Count{Counter: name}
}

const deadlineChain, searchDeadlineChain = "deadline", "search-deadline"

// deadlines has for each of these chains how long after the deadline it ends the rules. Searches go on for longer, because the
// node has passed on new connections until then. They would be reset before its addresses have moved.
var deadlines = map[string]time.Duration{deadlineChain: 0, searchDeadlineChain: steering.SearchesLast - steering.Lasting}

// until returns a rule that accepts all packets after one of the deadlines.
func (b *builder) until(chain string) Rule {
	return NewRule(Jump(b.chain(chain, func() []Rule { return deadlineRules(b.deadline.Add(deadlines[chain])) })))
}

func deadlineRules(deadline time.Time) []Rule {
	return []Rule{NewRule(Above(Now, Time(deadline)), Accept).Because("Herald no longer renews these rules")}
}

// identifier joins the parts of a name so that nft can read it. A hash replaces the end of a long name. It also keeps names
// apart in which characters had to be replaced.
func identifier(parts ...string) string {
	const longest = 64
	name := strings.Join(parts, "-")
	readable := strings.Map(func(r rune) rune {
		if 'a' <= r && r <= 'z' || 'A' <= r && r <= 'Z' || '0' <= r && r <= '9' || strings.ContainsRune("-_.", r) {
			return r
		}
		return '_'
	}, name)
	if readable == name && len(name) <= longest {
		return name
	}
	hash := fnv.New64a()
	hash.Write([]byte(name))
	return fmt.Sprintf("%.*s-%x", longest/2, readable, hash.Sum64())
}

// version has the fields of an IP version.
type version struct {
	name                     string
	family                   Family
	protocol, icmp           Value
	source, destination, ttl *Field
	originalDestination      *Field
	loopback                 netip.Addr
}

var (
	four = version{"4", IPv4, ProtocolIPv4, ICMP, IPSource, IPDestination, IPTTL, IPOriginalDestination, netip.AddrFrom4([4]byte{127, 0, 0, 1})}
	six  = version{"6", IPv6, ProtocolIPv6, ICMPv6, IP6Source, IP6Destination, IP6HopLimit, IP6OriginalDestination, netip.IPv6Loopback()}

	versions = []version{four, six}
)

func (v version) has(addr netip.Addr) bool { return addr.Is4() == (v == four) }

// hasAny reports whether one of some addresses has this version.
func (v version) hasAny(all []netip.Addr) bool { return slices.ContainsFunc(all, v.has) }

// sorted returns the addresses of this version, each once.
func (v version) sorted(all iter.Seq[netip.Addr]) (out []netip.Addr) {
	for addr := range all {
		if v.has(addr) {
			out = append(out, addr)
		}
	}
	slices.SortFunc(out, netip.Addr.Compare)
	return slices.Compact(out)
}

func (v version) ttlBetween(first, last uint8) Between {
	return Between{Field: v.ttl, First: Uint8(first), Last: Uint8(last)}
}

func (v version) setTTL(to uint8) Assign { return Assign{Field: v.ttl, To: Uint8(to)} }
