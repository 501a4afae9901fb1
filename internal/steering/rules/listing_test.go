package rules

import (
	"flag"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"heraldlb.io/herald/e2etest/nettest"
	"heraldlb.io/herald/e2etest/parts"
	"heraldlb.io/herald/internal/netfilter"
	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/ruleset"
	"heraldlb.io/herald/internal/steering"
)

var update = flag.Bool("update", false, "write what nft lists to testdata, and the rules to docs/steering-internals.md")

// listingVersion is the version of nft that has printed the files in testdata. Others word some rules differently.
const listingVersion = "v1.0.6 "

func TestMain(m *testing.M) { nettest.Main(m, func() { parts.InstallForTests(parts.NFT) }) }

var (
	vip4, vip6   = netip.MustParseAddr("192.0.2.100"), netip.MustParseAddr("2001:db8:1::100")
	pod4, pod6   = netip.MustParseAddr("10.244.1.2"), netip.MustParseAddr("fd00:10:244:1::2")
	deadline     = time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)
	kernel       = Kernel{Interfaces: map[string]int{"eth0": 10, "eth1": 11}, Uplinks: []string{"eth0"}, Timeouts: timeouts, FlowTimeouts: flowTimeouts}
	flowTimeouts = steering.FlowTimeouts{Young: 30 * time.Second, Stream: 2 * time.Minute}
	timeouts     = []time.Duration{10 * time.Second, 2 * time.Minute, 24 * time.Hour}
	ways         = []Way{
		{ruleset.Interface{Name: "eth0", Index: 10}, macOf(0, 1), 9000, []netip.Prefix{netip.MustParsePrefix("192.0.2.11/24")}},
		{ruleset.Interface{Name: "eth1", Index: 11}, macOf(1, 1), 1500, []netip.Prefix{netip.MustParsePrefix("2001:db8:2::11/64")}},
	}
)

func macOf(link, node int) network.MAC { return network.MAC{2, 4: byte(link), 5: byte(node)} }

// threeNodes returns the Table of n1. It has taken over two addresses from n2 and n3, and is the only holder of a third one.
func threeNodes() steering.Table {
	link := steering.Link{Interface: "eth0", MAC: macOf(0, 1)}
	for _, n := range []int{2, 3} {
		link.Peers = append(link.Peers, steering.Peer{Node: fmt.Sprint("n", n), MAC: macOf(0, n), HasIPv4: true, HasIPv6: true})
	}
	return steering.Table{
		Self: "n1", Nodes: []string{"n1", "n2", "n3"}, Links: []steering.Link{link},
		Addresses: map[netip.Addr]string{vip4: steering.EntryNode, vip4.Next(): steering.EntryNode, vip6: steering.EntryNode},
		Searches:  []steering.Search{{Addresses: []netip.Addr{vip4, vip6}, Ask: []string{"n2", "n3"}}},
		Neighbors: []steering.Neighbors{{Subnet: steering.Subnet{Interface: "eth0", IPv4: true}, Nodes: []string{"n2", "n3"}}},
	}
}

// withUDP returns a Table in which n2 has lasting flows, and the speaker answers pings.
func withUDP() steering.Table {
	t := threeNodes()
	t.UDP, t.Pinged = []netip.Addr{vip4, vip6}, []netip.Addr{vip4, vip6}
	t.FlowSearches = []steering.Search{{Addresses: t.UDP, Ask: []string{"n2"}}}
	return t
}

func allNodes() steering.Table {
	t, set := threeNodes(), steering.Set{Nodes: []steering.Node{{Name: "n1", Weight: 1}, {Name: "n2", Weight: 2}, {Name: "n3", Weight: 1}}}
	set.TCP, set.UDP = set.Nodes, set.Nodes
	set.Nodes = nil
	t.Sets, t.Addresses[vip4], t.Addresses[vip6] = map[string]steering.Set{set.Name(): set}, set.Name(), set.Name()
	return t
}

// withEgress returns a Table with a few ranges of source ports.
func withEgress() steering.Table {
	t := threeNodes()
	t.Egress = steering.Egress{
		Pods:      map[netip.Addr]steering.Exit{pod4: {Address: vip4, Required: true}, pod6: {Address: vip6, Required: true}},
		Servers:   map[netip.AddrPort]uint16{netip.AddrPortFrom(pod4, 15060): 5060, netip.AddrPortFrom(pod6, 15060): 5060},
		Addresses: map[netip.Addr][]netip.Prefix{vip4: {netip.MustParsePrefix("10.0.0.0/9")}, vip6: nil},
		Ports:     map[netip.Addr][]uint16{vip4: {1100, 5060}, vip6: {5060}},
		Hosts:     []netip.Addr{netip.MustParseAddr("192.0.2.11"), netip.MustParseAddr("2001:db8:1::11")},
		Holders:   append(slices.Repeat([]int{steering.Nobody}, 16), 0, 0, 1, 0, 2),
	}
	for _, r := range []int{16, 17, 19} {
		t.Egress.Open.Add(r)
	}
	return t
}

// examples are the tables of each file in testdata.
func examples() map[string][]ruleset.Table {
	own := map[netip.Addr]netip.Addr{vip4: netip.MustParseAddr("192.0.2.11"), vip6: netip.MustParseAddr("2001:db8:1::11")}
	onlyHolder, withoutRules := threeNodes(), threeNodes()
	onlyHolder.Searches = nil
	withIPVS := kernel
	withIPVS.IPVS = true
	withoutRules.Links[0].Peers[1].NoRelay = true
	return map[string][]ruleset.Table{
		"entry-node":    Steering("herald", threeNodes(), kernel, deadline),
		"only-holder":   Steering("herald", onlyHolder, kernel, deadline),
		"udp":           Steering("herald", withUDP(), withIPVS, deadline),
		"all-nodes":     Steering("herald", allNodes(), kernel, deadline),
		"egress":        Steering("herald", withEgress(), kernel, deadline),
		"return-path":   {ReturnPath(withoutRules, ways, deadline)},
		"control-plane": Redirect("herald-control-plane", own, false),
	}
}

// host is a network namespace with the interfaces of kernel.
type host struct {
	testing.TB
	*nettest.Host
}

func newHost(t testing.TB) host {
	h := host{t, nettest.NewHost(t)}
	h.run("", "ip", "link", "add", "eth0", "index", "10", "type", "veth", "peer", "name", "eth1", "index", "11")
	return h
}

func (h host) run(input string, command ...string) (out string) {
	h.Helper()
	h.In(func() error {
		cmd, complaints := exec.Command(command[0], command[1:]...), &strings.Builder{}
		cmd.Stdin, cmd.Stderr, cmd.Env = strings.NewReader(input), complaints, append(os.Environ(), "TZ=UTC")
		printed, err := cmd.Output()
		if out = string(printed); err != nil {
			return fmt.Errorf("%s: %w: %s", command, err, complaints)
		}
		return nil
	})
	return out
}

func (h host) apply(a *netfilter.Applier, tables []ruleset.Table) {
	h.Helper()
	h.In(func() error { return a.Apply(tables...) })
}

func (h host) list() string {
	return h.run("", "nft", "--stateless", "--numeric-priority", "list", "ruleset")
}

// canonical returns the lines of a listing, each after the headings of its blocks. Blocks and elements are sorted, because their
// order means nothing, but the rules of a chain are not.
func canonical(listing string) (lines []string) {
	sorted := regexp.MustCompile(`\{ [^{}]* \}`).ReplaceAllStringFunc(listing, func(list string) string {
		elements := regexp.MustCompile(`,\s+`).Split(list[2:len(list)-2], -1)
		slices.Sort(elements)
		return "{ " + strings.Join(elements, ", ") + " }"
	})
	var headings []string
	position := 0
	for line := range strings.Lines(sorted) {
		switch line = strings.TrimSpace(line); {
		case strings.HasSuffix(line, "{"):
			headings, position = append(headings, line), 0
			lines = append(lines, strings.Join(headings, " "))
		case line == "}":
			headings = headings[:len(headings)-1]
		case line != "":
			position++
			lines = append(lines, fmt.Sprintf("%s %d: %s", strings.Join(headings, " "), position, line))
		}
	}
	slices.Sort(lines)
	return lines
}

// compare fails the test if two listings differ in their meaning.
func compare(t testing.TB, story, got, want string) {
	t.Helper()
	only := func(these, others []string) string {
		return strings.Join(slices.DeleteFunc(slices.Clone(these), func(line string) bool { return slices.Contains(others, line) }), "\n")
	}
	if got, want := canonical(got), canonical(want); !slices.Equal(got, want) {
		t.Errorf("%s has\n%s\ninstead of\n%s", story, only(got, want), only(want, got))
	}
}

func printed(tables []ruleset.Table) (out string) {
	for _, t := range tables {
		if !t.Absent() {
			out += t.String() + "\n"
		}
	}
	return out
}

func golden(t *testing.T, name string) string {
	listing, err := os.ReadFile(filepath.Join("testdata", name+".nft"))
	if err != nil {
		t.Fatal(err)
	}
	return string(listing)
}

func TestNFTListsAndLoadsTheRules(t *testing.T) {
	for name, tables := range examples() {
		t.Run(name, func(t *testing.T) {
			h := newHost(t)
			h.apply(&netfilter.Applier{}, tables)
			listing := h.list()
			if *update {
				if err := os.WriteFile(filepath.Join("testdata", name+".nft"), []byte(listing), 0o644); err != nil {
					t.Fatal(err)
				}
			}
			if strings.Contains(h.run("", "nft", "--version"), listingVersion) && listing != golden(t, name) {
				compare(t, "the listing", listing, golden(t, name))
				t.Error("if the listing is right, run this test with -update")
			}
			h.run("", "nft", "--json", "--echo", "add", "table", "inet", "firewall") // as firewalld does
			h.run("flush ruleset\n"+listing, "nft", "-f", "-")
			compare(t, "the listing that was loaded", h.list(), listing)
		})
	}
}

func TestRulesPrintThemselvesAsNFTDoes(t *testing.T) {
	for name, tables := range examples() {
		compare(t, name, printed(tables), golden(t, name))
	}
}

func TestDocumentationShowsTheRules(t *testing.T) {
	const path = "../../../docs/steering-internals.md"
	var chains []string
	for _, c := range examples()["entry-node"][1].Chains {
		if c.Name != "to-n3" && !strings.HasPrefix(c.Name, "probe") {
			chains = append(chains, strings.ReplaceAll(c.String(), "\t", "  "))
		}
	}
	page, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	want := regexp.MustCompile("(?s)```nft\n.*?```").ReplaceAllLiteral(page, []byte("```nft\n"+strings.Join(chains, "\n")+"\n```"))
	if *update {
		err = os.WriteFile(path, want, 0o644)
	} else if string(page) != string(want) || !strings.Contains(string(page), chains[0]) {
		t.Errorf("%s shows other rules: run this test with -update", path)
	}
	if err != nil {
		t.Fatal(err)
	}
}
