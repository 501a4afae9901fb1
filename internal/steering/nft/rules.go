package nft

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/steering"
)

// program is the content of the tables.
type program struct {
	chains  map[string]*chain
	maps    map[string]*verdicts
	counts  map[string]*count
	devices map[string]int // the index of each link's interface when the program was built; 0 if there was none
}

// check returns an error if an interface was removed or replaced, because its chain may have been removed with it.
func (p program) check(devices map[string]int) error {
	for name, index := range p.devices {
		if devices[name] != index {
			return fmt.Errorf("interface %s was removed or made anew", name)
		}
	}
	return nil
}

type chain struct {
	nftables.Chain
	rules []exprs
	text  string // what the rules depend on: chains with the same text have the same rules
	sends bool   // from the netdev table to another node
}

// count is a counter of the packets that one of the tables sends to a node. It has a name in the kernel, because that returns all such counters at once.
type count struct {
	nftables.NamedObj
	node string
}

// verdicts is a map from keys to verdicts.
type verdicts struct {
	set      *nftables.Set
	elements map[string]verdictOf
	text     string // what the elements depend on, if building them takes long: a map with the same text is reused
}

type verdictOf struct {
	kind  expr.VerdictKind
	chain string
	data  string // instead of a verdict, for maps of other types
}

var accept = verdictOf{kind: expr.VerdictAccept}

func jumpTo(chain string) verdictOf { return verdictOf{kind: expr.VerdictGoto, chain: chain} }

// tables are a driver's three tables, by family.
type tables map[nftables.TableFamily]*nftables.Table

func tablesOf(name string) tables {
	out := tables{}
	for _, f := range []nftables.TableFamily{nftables.TableFamilyNetdev, four.table, six.table} {
		out[f] = &nftables.Table{Name: name, Family: f}
	}
	return out
}

// errorsPerSecond limits how many ICMP errors are copied to all nodes.
const errorsPerSecond = 1000

type builder struct {
	program
	t       steering.Table
	tables  tables
	ingress *nftables.Table // the netdev table, which sees packets first
	before  program
	kernel  kernel
	orders  [][]int // see order
}

// build returns the program for a Table. Links without an interface in devices are ignored.
func build(t steering.Table, tables tables, devices map[string]int, before program, kernel kernel) program {
	b := &builder{t: t, tables: tables, ingress: tables[nftables.TableFamilyNetdev], before: before, kernel: kernel,
		program: program{chains: make(map[string]*chain, len(before.chains)), maps: make(map[string]*verdicts, len(before.maps)),
			counts: make(map[string]*count, len(before.counts)), devices: make(map[string]int, len(t.Links))}}
	b.devices[loopback] = devices[loopback]
	for _, l := range t.Links {
		b.devices[l.Interface] = devices[l.Interface]
	}
	b.t.Links = slices.DeleteFunc(slices.Clone(t.Links), func(l steering.Link) bool { return devices[l.Interface] == 0 })
	for _, l := range b.t.Links {
		b.link(l)
	}
	if len(t.Egress.Addresses) > 0 && len(b.t.Links) > 0 {
		b.uplinks(devices)
	}
	for _, f := range families {
		b.lookup(f)
		b.egress(f)
	}
	b.passOn()
	return b.program
}

// count returns an expression that counts the packets that a table sends to a node.
func (b *builder) count(t *nftables.Table, node string) expr.Any {
	c := &count{nftables.NamedObj{Table: t, Name: "to-" + short(node), Type: nftables.ObjTypeCounter, Obj: &expr.Counter{}}, node}
	b.counts[key(t, c.Name)] = c
	return &expr.Objref{Type: int(c.Type), Name: c.Name}
}

func (b *builder) chain(t *nftables.Table, name, text string, rules ...exprs) string {
	b.chains[key(t, name)] = &chain{Chain: nftables.Chain{Name: name, Table: t}, rules: rules, text: text}
	return name
}

func (b *builder) base(t *nftables.Table, name string, kind nftables.ChainType, device string, hook *nftables.ChainHook, priority nftables.ChainPriority, text string, rules ...exprs) {
	policy := nftables.ChainPolicyAccept
	b.chains[key(t, name)] = &chain{rules: rules, text: text, Chain: nftables.Chain{Name: name, Table: t, Type: kind, Hooknum: hook, Priority: &priority,
		Policy: &policy, Device: device}}
}

// vmap adds an empty map with this type of keys. room is the expected number of elements.
func (b *builder) vmap(t *nftables.Table, name string, keys nftables.SetDatatype, room int) *verdicts {
	v := &verdicts{set: &nftables.Set{Table: t, Name: name, IsMap: true, KeyType: keys, DataType: nftables.TypeVerdict}, elements: make(map[string]verdictOf, room)}
	b.maps[key(t, name)] = v
	return v
}

// large adds a map with many elements, or reuses the previous one if that has the same text.
func (b *builder) large(t *nftables.Table, name, text string, fill func(elements map[string]verdictOf)) *verdicts {
	if was := b.before.maps[key(t, name)]; was != nil && was.text == text {
		b.maps[key(t, name)] = was
		return was
	}
	if is := b.maps[key(t, name)]; is != nil { // added by the other IP version
		return is
	}
	v := b.vmap(t, name, nftables.TypeInteger, steering.Buckets)
	v.text = text
	fill(v.elements)
	return v
}

func key(t *nftables.Table, name string) string { return string([]byte{byte(t.Family)}) + name }

// short returns a node's name, shortened if it does not fit into the name of a chain.
func short(node string) string {
	const most = 80
	if len(node) <= most {
		return node
	}
	return node[:most-14] + "-" + steering.Set{Nodes: []steering.Node{{Name: node}}}.Name()
}

// sendingName returns the name of the chain that sends packets to a node through an interface.
func sendingName(node, device string) string { return "to-" + short(node) + "-" + device }

// link adds the rules that forward packets from an interface to the node that serves them.
func (b *builder) link(l steering.Link) {
	to := map[string]verdictOf{b.t.Self: accept}
	for _, p := range l.Peers {
		name := sendingName(p.Node, l.Interface)
		var rules []exprs
		for _, f := range families { // packets that are passed on have been counted, and have their TTL
			rules = append(rules, slices.Concat(exprs{meta(expr.MetaKeyIIF), notEqual(native(uint32(b.devices[loopback]))...),
				meta(expr.MetaKeyPROTOCOL), equal(port(f.etherType)...)}, f.setTTL(sentTTL), exprs{b.count(b.ingress, p.Node)}))
		}
		rules = append(rules, slices.Concat(setMACs(l.MAC, p.MAC), ahead(), b.sendOut(l), exprs{verdict(expr.VerdictDrop, "")}))
		b.chain(b.ingress, name, fmt.Sprint(l.MAC, p.MAC), rules...)
		b.chains[key(b.ingress, name)].sends = true
		to[p.Node] = verdictOf{kind: expr.VerdictJump, chain: name} // it returns if the chain is empty: see Driver.bypassGone
	}
	destinations := fmt.Sprint(to)
	versions := b.vmap(b.ingress, "versions-"+l.Interface, nftables.TypeEtherType, len(families))
	for _, f := range families {
		failures := b.toAll(l, f)
		// If the entry node serves an address, other nodes may still have connections from before the address moved.
		sets := map[string]verdictOf{steering.EntryNode: jumpTo(b.chain(b.ingress, "entry"+f.name+"-"+l.Interface, "", f.failures(failures)...))}
		for id, set := range b.t.Sets {
			buckets := b.large(b.ingress, "buckets-"+id+"-"+l.Interface, destinations, func(elements map[string]verdictOf) {
				for bucket, n := range steering.Serving(set.Nodes) {
					if v, ok := to[set.Nodes[n].Name]; ok { // otherwise, the node is not on this link, and this node serves in its place
						elements[string(native(uint32(bucket)))] = v
					}
				}
			})
			sets[id] = jumpTo(b.set("set-"+id+"-"+f.name+"-"+l.Interface, set, f, buckets, failures))
		}
		addresses := b.vmap(b.ingress, "addresses"+f.name+"-"+l.Interface, f.key, len(b.t.Addresses))
		for addr, set := range b.t.Addresses {
			if f.has(addr) {
				addresses.elements[string(addr.AsSlice())] = sets[set]
			}
		}
		answers := b.answers(l, f, to)
		versions.elements[string(port(f.etherType))] = jumpTo(b.chain(b.ingress, "steer"+f.name+"-"+l.Interface, fmt.Sprint(len(answers)), slices.Concat(
			[]exprs{append(f.ttlIs(expr.CmpOpLte, sentTTL), verdict(expr.VerdictAccept, ""))},
			answers,
			[]exprs{{f.destination(), vmap(addresses.set)}})...))
	}
	versions.set.HasTimeout = true

	peers := &nftables.Set{Table: b.ingress, Name: "peers-" + l.Interface, KeyType: nftables.TypeEtherAddr, IsMap: true, DataType: nftables.TypeVerdict}
	steered := &verdicts{set: peers, elements: map[string]verdictOf{}}
	for _, p := range l.Peers {
		steered.elements[string(p.MAC[:])] = accept
	}
	b.maps[key(b.ingress, peers.Name)] = steered
	b.base(b.ingress, "ingress-"+l.Interface, nftables.ChainTypeFilter, l.Interface, nftables.ChainHookIngress, -500, l.Interface,
		exprs{load(expr.PayloadBaseLLHeader, etherSource, uint32(len(network.MAC{})), r1), vmap(peers)}, // from another node, which has steered it already
		exprs{meta(expr.MetaKeyPROTOCOL), vmap(versions.set)},
	)
}

// toAll adds a chain that sends ICMP errors to all nodes on a link. For example, if an answer is too large for a
// router, the router informs the entry node, but only the serving node knows the connection.
func (b *builder) toAll(l steering.Link, f family) (chain string) {
	rules := []exprs{{&expr.Limit{Type: expr.LimitTypePkts, Rate: errorsPerSecond, Unit: expr.LimitTimeSecond, Over: true}, verdict(expr.VerdictAccept, "")}}
	for _, p := range l.Peers {
		// This node's own packet keeps its TTL: a checksum of the network card may cover it (CHECKSUM_COMPLETE).
		rules = append(rules, slices.Concat(exprs{f.loadTTL(r2)}, f.setTTL(sentTTL), setMACs(l.MAC, p.MAC), b.sendOut(l), exprs{f.writeTTL(r2)}))
	}
	return b.chain(b.ingress, "errors"+f.name+"-"+l.Interface, fmt.Sprint(l), append(rules, setMACs(l.MAC, l.MAC))...)
}

func (f family) has(addr netip.Addr) bool { return addr.Is4() == (f.name == four.name) }

// set adds a chain that distributes packets to the nodes of a set, by bucket.
func (b *builder) set(name string, set steering.Set, f family, buckets *verdicts, failures string) string {
	among := steering.BucketsOf(set.Nodes)
	text := fmt.Sprint(set.ByClient, among)
	if was := b.before.chains[key(b.ingress, name)]; was != nil && was.text == text { // reused, because there are many
		b.chains[key(b.ingress, name)] = was
		return name
	}
	l4 := meta(expr.MetaKeyL4PROTO)
	// This node accepts a packet that another node has passed on, even if it does not know that node yet.
	rules := []exprs{slices.Concat(exprs{l4, equal(unix.IPPROTO_TCP)}, f.whole(), marked(), exprs{verdict(expr.VerdictAccept, "")})}
	if !set.ByClient {
		rules = append(rules, slices.Concat(exprs{l4, equal(unix.IPPROTO_TCP)}, f.whole(), f.bucket(true, among), exprs{vmap(buckets.set)}))
	}
	rules = append(rules, f.failures(failures)...)
	// Whether a UDP flow is new cannot be determined, so that its bucket must not depend on the port. Fragments have no
	// port. The entry node answers pings itself.
	rules = append(rules, slices.Concat(exprs{l4, notEqual(f.icmp)}, f.bucket(false, among), exprs{vmap(buckets.set)}))
	return b.chain(b.ingress, name, text, rules...)
}

// failures returns rules that send ICMP errors about connections to a chain.
func (f family) failures(chain string) (out []exprs) {
	types := []byte{3, 11, 12} // RFC 792
	if f.name == six.name {
		types = []byte{1, 2, 3, 4} // RFC 4443
	}
	for _, t := range types {
		out = append(out, exprs{meta(expr.MetaKeyL4PROTO), equal(f.icmp), load(expr.PayloadBaseTransportHeader, 0, 1, r1), equal(t), verdict(expr.VerdictGoto, chain)})
	}
	return out
}

// sendOut returns the expressions that send a copy of the frame to a link.
func (b *builder) sendOut(l steering.Link) exprs {
	return exprs{&expr.Immediate{Register: r1, Data: native(uint32(b.devices[l.Interface]))}, &expr.Dup{RegDev: r1, IsRegDevSet: true}}
}

// expiring returns the maps whose elements expire. Without them, the rules have no effect.
func (p program) expiring() (out []*verdicts) {
	for _, name := range slices.Sorted(maps.Keys(p.maps)) {
		if v := p.maps[name]; v.set.HasTimeout && !v.set.Dynamic {
			out = append(out, v)
		}
	}
	return out
}
