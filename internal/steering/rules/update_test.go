package rules

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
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

// table returns a Table of n1. Some nodes have names that are keywords of nft, begin with a digit, or are very long.
func (d dice) table() steering.Table {
	others := []string{"1st.example.com", strings.Repeat("long-name.", 24) + "org", "n2", "tcp"}
	t := steering.Table{Self: "n1", NodeLost: !d.maybe(), Sets: map[string]steering.Set{}, Addresses: map[netip.Addr]string{}}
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
	for _, addr := range some(d, vip4, vip4.Next(), vip6, vip6.Next()) {
		t.Addresses[addr] = steering.EntryNode
		set, weight := steering.Set{ByClient: !d.maybe()}, d.IntN(3)
		for _, n := range some(d, t.Nodes...) {
			set.Nodes = append(set.Nodes, steering.Node{Name: n, Weight: weight})
		}
		if len(set.Nodes) > 0 && !d.maybe() {
			t.Sets[set.Name()], t.Addresses[addr] = set, set.Name()
		}
		search := steering.Search{Addresses: []netip.Addr{addr}, Ask: some(d, others[:3]...)}
		if kind := d.IntN(4); kind == 0 {
			search.Copy = others[3:]
		} else if kind == 1 {
			search.Last = others[3]
		}
		t.Searches = append(t.Searches, some(d, search)...)
	}
	if d.maybe() {
		t.Egress = d.egress(len(t.Nodes))
	}
	return t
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
	tables := append(Steering("herald", t, k, deadline), ReturnPath(t, some(d, ways...), deadline))
	return Renewed(append(tables, Redirect("herald-control-plane", own, d.maybe())...), deadline.Add(time.Duration(d.IntN(2))*time.Hour))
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
