package rules

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"heraldlb.io/herald/e2etest/long"
	"heraldlb.io/herald/internal/netfilter"
	"heraldlb.io/herald/internal/ruleset"
	"heraldlb.io/herald/internal/steering"
)

// dice makes random Tables. They are made of few parts, so that two of them have some in common.
type dice struct{ *rand.Rand }

func (d dice) maybe() bool { return d.IntN(3) > 0 }

func some[T any](d dice, all ...T) []T {
	return slices.DeleteFunc(slices.Clone(all), func(T) bool { return !d.maybe() })
}

// others have names that are keywords of nft, begin with a digit, or are very long.
var others = []string{"1st.example.com", strings.Repeat("long-name.", 24) + "org", "n2", "tcp"}

// table returns a Table of n1.
func (d dice) table() steering.Table {
	t := steering.Table{Self: "n1", NodeLost: !d.maybe(), Flushed: !d.maybe()}
	t.Nodes = slices.Sorted(slices.Values(append(some(d, others...), t.Self)))
	for l, name := range some(d, "eth0", "eth1", "gone0") {
		link := steering.Link{Interface: name, MAC: macOf(l, 1)}
		for _, n := range some(d, others...) {
			mac := macOf(l, 2+slices.Index(others, n))
			peer := steering.Peer{Node: n, MAC: mac, PortMACs: some(d, mac), HasIPv4: d.maybe(), HasIPv6: d.maybe()}
			link.Peers = append(link.Peers, peer)
		}
		t.Links = append(t.Links, link)
	}
	t.Put(d.entries(t, vip4, vip4.Next(), vip6, vip6.Next()))
	if d.maybe() {
		t.Egress = d.egress(len(t.Nodes))
	}
	return t
}

// entries returns what a Table may say about some addresses.
func (d dice) entries(t steering.Table, addrs ...netip.Addr) steering.Entries {
	nodes := func() (out []steering.Node) {
		weight := d.IntN(3)
		for _, n := range some(d, t.Nodes...) {
			out = append(out, steering.Node{Name: n, Weight: weight})
		}
		return out
	}
	out := steering.Entries{}
	for _, addr := range addrs {
		e := &steering.Entry{UDP: d.maybe(), Served: d.maybe(), Pinged: d.maybe(), Routed: !d.maybe()}
		for _, list := range some(d, &e.Set.Nodes, &e.Set.TCP, &e.Set.UDP) {
			*list = nodes()
		}
		if e.Set.ByClient = !d.maybe(); !d.maybe() {
			e.Set = steering.Set{}
		}
		if e.Search.Ask = some(d, others[:3]...); e.UDP {
			e.FlowSearch.Ask = some(d, e.Search.Ask...)
		}
		if kind := d.IntN(4); kind == 0 {
			e.Search.Copy = others[3:]
		} else if kind == 1 {
			e.Search.Last = others[3]
		}
		if out[addr] = e; !d.maybe() {
			out[addr] = nil
		}
	}
	return out
}

func (d dice) egress(nodes int) steering.Egress {
	e := withEgress().Egress
	for _, pod := range []netip.Addr{pod4, pod6} {
		switch exit := e.Pods[pod]; d.IntN(4) {
		case 0:
			delete(e.Pods, pod)
		case 1:
			e.Pods[pod] = steering.Exit{Required: true, Closed: true}
		case 2:
			e.Pods[pod] = steering.Exit{Address: exit.Address}
		}
	}
	if !d.maybe() {
		e.Servers, e.Addresses[vip4] = nil, []netip.Prefix{netip.PrefixFrom(pod4, 32)}
	}
	for r := 16; r < len(e.Holders); r++ {
		if e.Holders[r] = d.IntN(nodes); !d.maybe() {
			e.Open.Add(r)
		}
	}
	return e
}

func (d dice) tables() []ruleset.Table {
	t, k := d.table(), Kernel{Interfaces: kernel.Interfaces, Uplinks: some(d, "eth0", "eth1"), NoRandom: !d.maybe(), NoForward: d.maybe()}
	own := map[netip.Addr]netip.Addr{}
	for _, addr := range some(d, vip4, vip6) {
		own[addr] = addr.Next()
	}
	until := deadline.Add(time.Duration(d.IntN(2)) * time.Hour)
	tables := append(Steering("herald", t, k, until), ReturnPath(t, some(d, ways...), until))
	return append(tables, Redirect("herald-control-plane", own, d.maybe())...)
}

func TestUpdateEqualsAFreshStart(t *testing.T) {
	d := dice{rand.New(rand.NewPCG(1, 2))}
	updated, restarted, fresh := newHost(t), newHost(t), newHost(t)
	var applier netfilter.Applier
	for round := range long.Choose(20, 400) {
		tables := d.tables()
		updated.apply(&applier, tables)
		restarted.apply(&netfilter.Applier{}, tables)
		fresh.run("", "nft", "flush", "ruleset")
		fresh.apply(&netfilter.Applier{}, tables)
		want := fresh.list()
		compare(t, fmt.Sprint("update ", round), updated.list(), want)
		compare(t, fmt.Sprint("restart ", round), restarted.list(), want)
		fresh.run("flush ruleset\n"+want, "nft", "-f", "-")
		if t.Failed() {
			return
		}
	}
}

func TestPartsAddUpToTheWhole(t *testing.T) {
	d := dice{rand.New(rand.NewPCG(3, 4))}
	amended, fresh := newHost(t), newHost(t)
	addrs := []netip.Addr{vip4, vip6}
	for range 8 {
		addrs = append(addrs, addrs[len(addrs)-2].Next())
	}
	var applier netfilter.Applier
	k, extended := Kernel{Interfaces: kernel.Interfaces, Numbers: &Numbering{}}, 0
	build := func(t steering.Table) []ruleset.Table {
		return append(Steering("herald", t, k, deadline), ReturnPath(t, ways, deadline))
	}
	rounds := long.Choose(8, 100)
	for round := range rounds {
		table := d.table()
		table.Put(d.entries(table, addrs...))
		amended.apply(&applier, build(table))
		for range 5 {
			changed := d.entries(table, addrs[d.IntN(len(addrs))], addrs[d.IntN(len(addrs))])
			table.Put(changed)
			part := table
			part.Amended, part.Changed = true, changed.Addresses()
			if parts := build(part); applier.Extends(parts...) {
				amended.In(func() error { return applier.Amend(parts...) })
				extended++
			} else {
				amended.apply(&applier, build(table))
			}
		}
		fresh.run("", "nft", "flush", "ruleset")
		fresh.apply(&netfilter.Applier{}, build(table))
		got := withElementsApart(amended.list())
		for _, line := range withElementsApart(fresh.list()) {
			if !slices.Contains(got, line) { // what only got has are unused chains and buckets
				t.Fatalf("after the changes of round %d, the rules lack %s", round, line)
			}
		}
	}
	if extended < 3*rounds {
		t.Errorf("only %d of %d changes were written as parts", extended, 5*rounds)
	}
}

// byNumber matches the sets whose elements stay when no address uses them any more.
var byNumber = regexp.MustCompile(`(map|set) (udp-)?(buckets-\d+|first-turn|next-turn|ends|copying) `)

// withElementsApart is like canonical, with a line for each element of these sets.
func withElementsApart(listing string) (out []string) {
	for _, line := range canonical(listing) {
		if heading, buckets, has := strings.Cut(line, "elements = { "); has && byNumber.MatchString(heading) {
			for bucket := range strings.SplitSeq(strings.TrimSuffix(buckets, " }"), ", ") {
				out = append(out, heading+bucket)
			}
		} else {
			out = append(out, line)
		}
	}
	return out
}

func TestServiceWithFewNodesHasOnlyAFewElements(t *testing.T) {
	table := allNodes()
	size := func() (chains, sets, elements int) {
		netdev := Steering("herald", table, kernel, deadline)[0]
		for _, s := range netdev.Sets {
			elements += len(s.Elements)
		}
		return len(netdev.Chains), len(netdev.Sets), elements
	}
	chains, sets, elements := size()
	set := steering.Set{TCP: []steering.Node{{Name: "n1", Weight: 1}, {Name: "n2", Weight: 1}, {Name: "n3", Weight: 1}}}
	table.Put(steering.Entries{vip4.Next(): {Set: set}})
	if c, s, e := size(); c != chains || s != sets || e-elements > 16 {
		t.Errorf("it adds %d chains, %d sets and %d elements", c-chains, s-sets, e-elements)
	}
}
