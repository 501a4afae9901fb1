package config_test

import (
	"fmt"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/labels"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/config"
)

// documents returns the YAML of objects, given as "Kind name age spec" and optional labels after a bar. The age is the length
// of the third word in hours.
func documents(lines ...string) string {
	var b strings.Builder
	for _, line := range lines {
		line, marks, _ := strings.Cut(line, " | ")
		f := strings.SplitN(strings.TrimSpace(line), " ", 4)
		fmt.Fprintf(&b, "---\napiVersion: heraldlb.io/v1beta1\nkind: %s\nmetadata: {name: %s, creationTimestamp: \"2026-01-01T%02s:00:00Z\", labels: {%s}}\nspec: %s\n",
			f[0], f[1], fmt.Sprint(23-len(f[2])), marks, f[3])
	}
	return b.String()
}

// configure returns the result of New for documents.
func configure(t testing.TB, lines ...string) (*config.Config, []string) {
	t.Helper()
	r, problems := config.Parse("cm", map[string]string{"config": documents(lines...)})
	if len(problems) > 0 {
		t.Fatalf("Parse: %v", problems)
	}
	cfg, problems := config.New(r)
	var out []string
	for _, p := range problems {
		out = append(out, fmt.Sprintf("%s/%s %s %s %s", p.Kind, p.Name, p.Field, p.Condition, p.Reason))
	}
	return cfg, out
}

// The third word is an object's age: a longer word means an older object.
func TestProblemsBetweenObjects(t *testing.T) {
	const lan = "IPAddressPool lan o {addresses: [192.0.2.0/24, '2001:db8::/64']} | site: a"
	const peer = "peerASN: 64513, myASN: 64512"
	for _, c := range []struct {
		name    string
		objects []string
		want    []string
	}{
		{"an advertisement of a pool that is missing",
			[]string{lan, "BGPAdvertisement a o {ipAddressPools: [lan, wan]}"},
			[]string{"BGPAdvertisement/a spec.ipAddressPools[1] ResolvedRefs PoolNotFound"}},
		{"a selector that matches no pool",
			[]string{lan, "L2Advertisement a o {ipAddressPoolSelectors: [{matchLabels: {site: b}}]}"},
			[]string{"L2Advertisement/a spec.ipAddressPoolSelectors[0] ResolvedRefs PoolNotFound"}},
		{"a peer that is missing",
			[]string{lan, "BGPAdvertisement a o {peers: [tor]}"},
			[]string{"BGPAdvertisement/a spec.peers[0] ResolvedRefs PeerNotFound"}},
		{"a peer that is refused is missing too",
			[]string{lan, "BGPPeer tor o {peerAddress: 192.0.2.1}", "BGPAdvertisement a o {peers: [tor]}"},
			[]string{"BGPAdvertisement/a spec.peers[0] ResolvedRefs PeerNotFound", "BGPPeer/tor spec Accepted ConflictingFields", "BGPPeer/tor spec Accepted ConflictingFields"}},
		{"a community without a name",
			[]string{"Community c o {communities: [{name: here, value: '1:2'}]}", "BGPAdvertisement a o {communities: [here, there, no-export]}"},
			[]string{"BGPAdvertisement/a spec.communities[1] ResolvedRefs CommunityNotFound"}},
		{"a name that two Communities give",
			[]string{"Community new o {communities: [{name: x, value: '1:2'}]}", "Community old oo {communities: [{name: x, value: '1:3'}]}"},
			[]string{"Community/new spec.communities[0].name Accepted Conflict"}},
		{"a BFDProfile that is missing",
			[]string{"BGPPeer tor o {peerAddress: 192.0.2.1, bfdProfile: fast, " + peer + "}"},
			[]string{"BGPPeer/tor spec.bfdProfile ResolvedRefs BFDProfileNotFound"}},

		{"two peers with one address",
			[]string{"BGPPeer new o {peerAddress: 192.0.2.1, " + peer + "}", "BGPPeer old oo {peerAddress: 192.0.2.1, " + peer + "}"},
			[]string{"BGPPeer/new spec.peerAddress Accepted Conflict"}},
		{"one of them disabled",
			[]string{"BGPPeer new o {peerAddress: 192.0.2.1, " + peer + "}", "BGPPeer old oo {disabled: true, peerAddress: 192.0.2.1, " + peer + "}"}, nil},
		{"two peers with one address, of the same nodes",
			[]string{"BGPPeer new o {peerAddress: 192.0.2.1, nodeSelectors: [{matchLabels: {rack: a}}], " + peer + "}", "BGPPeer old oo {peerAddress: 192.0.2.1, nodeSelectors: [{matchLabels: {rack: a}}], " + peer + "}"},
			[]string{"BGPPeer/new spec.peerAddress Accepted Conflict"}},
		{"two peers with one address, of nodes that may differ",
			[]string{"BGPPeer new o {peerAddress: 192.0.2.1, nodeSelectors: [{matchLabels: {rack: a}}], " + peer + "}", "BGPPeer old oo {peerAddress: 192.0.2.1, nodeSelectors: [{matchLabels: {rack: b}}], " + peer + "}"}, nil},
		{"one link-local address on two interfaces",
			[]string{"BGPPeer a o {peerAddress: 'fe80::1', interface: eth0, " + peer + "}", "BGPPeer b o {peerAddress: 'fe80::1', interface: eth1, " + peer + "}"}, nil},
		{"two unnumbered peers on one interface",
			[]string{"BGPPeer a o {interface: eth0, " + peer + "}", "BGPPeer b o {interface: eth0, " + peer + "}"},
			[]string{"BGPPeer/b spec.interface Accepted Conflict"}},
		{"two peers from one annotation",
			[]string{"BGPPeer a o {peerAddressFrom: {nodeAnnotation: tor}, " + peer + "}", "BGPPeer b o {peerAddressFrom: {nodeAnnotation: tor}, " + peer + "}"},
			[]string{"BGPPeer/b spec.peerAddressFrom Accepted Conflict"}},
		{"two router IDs for a node",
			[]string{"BGPPeer a o {routerID: 10.0.0.1, peerAddress: 192.0.2.1, " + peer + "}", "BGPPeer b o {routerID: 10.0.0.2, peerAddress: 192.0.2.2, " + peer + "}"},
			[]string{"BGPPeer/b spec.routerID Accepted Conflict"}},

		{"one prefix with two local preferences",
			[]string{lan, "BGPAdvertisement new o {localPref: 200}", "BGPAdvertisement old oo {localPref: 100}"},
			[]string{"BGPAdvertisement/new spec Accepted Conflict"}},
		{"one prefix with two MEDs, to one of several peers",
			[]string{lan, "BGPPeer p o {peerAddress: 192.0.2.1, " + peer + "}", "BGPPeer q o {peerAddress: 192.0.2.2, " + peer + "}",
				"BGPAdvertisement new o {med: 1, peers: [p, q]}", "BGPAdvertisement old oo {peers: [q]}"},
			[]string{"BGPAdvertisement/new spec Accepted Conflict"}},
		{"two local preferences to different peers",
			[]string{lan, "BGPPeer p o {peerAddress: 192.0.2.1, " + peer + "}", "BGPPeer q o {peerAddress: 192.0.2.2, " + peer + "}",
				"BGPAdvertisement new o {localPref: 1, peers: [p]}", "BGPAdvertisement old oo {peers: [q]}"}, nil},
		{"two local preferences of different prefixes of one pool",
			[]string{"IPAddressPool v4 o {addresses: [192.0.2.0/24]}", "BGPAdvertisement new o {localPref: 200}", "BGPAdvertisement old oo {localPref: 100, aggregationLength: 24}"}, nil},
		{"only the other family is aggregated",
			[]string{lan, "BGPAdvertisement new o {localPref: 200}", "BGPAdvertisement old oo {localPref: 100, aggregationLength: 24}"},
			[]string{"BGPAdvertisement/new spec Accepted Conflict"}},
		{"two local preferences of different pools",
			[]string{lan, "IPAddressPool wan o {addresses: [203.0.113.0/24]}",
				"BGPAdvertisement new o {localPref: 200, ipAddressPools: [wan]}", "BGPAdvertisement old oo {localPref: 100, ipAddressPoolSelectors: [{matchLabels: {site: a}}]}"}, nil},
		{"two local preferences for nodes that may differ",
			[]string{lan, "BGPAdvertisement new o {localPref: 200, nodeSelectors: [{matchLabels: {a: b}}]}", "BGPAdvertisement old oo {localPref: 100, nodeSelectors: [{matchLabels: {a: c}}]}"}, nil},
		{"two sets of communities are both attached",
			[]string{lan, "BGPAdvertisement new o {communities: ['1:2']}", "BGPAdvertisement old oo {communities: ['1:3']}"}, nil},
		{"an aggregate beyond a pool",
			[]string{lan, "IPAddressPool part o {addresses: [203.0.113.10-203.0.113.20]}", "BGPAdvertisement a o {aggregationLength: 24}"},
			[]string{"BGPAdvertisement/a spec.aggregationLength ResolvedRefs AggregateBeyondPool"}},
		{"an aggregate with excluded addresses in it",
			[]string{"IPAddressPool p o {addresses: [203.0.113.0/25, 203.0.113.128/25], exclude: [203.0.113.1]}", "BGPAdvertisement a o {aggregationLength: 24}"}, nil},
		{"an aggregate that overlaps the end of a range",
			[]string{"IPAddressPool p o {addresses: ['2001:db8::-2001:db8:0:1::']}", "BGPAdvertisement a o {aggregationLengthV6: 64}"},
			[]string{"BGPAdvertisement/a spec.aggregationLengthV6 ResolvedRefs AggregateBeyondPool"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			_, got := configure(t, c.objects...)
			if !slices.Equal(got, c.want) {
				t.Errorf("problems\n\t%s\nwant\n\t%s", strings.Join(got, "\n\t"), strings.Join(c.want, "\n\t"))
			}
		})
	}
}

func TestAggregateDoesNotExceedPool(t *testing.T) {
	cfg, _ := configure(t, "IPAddressPool whole o {addresses: [192.0.2.0/24, '2001:db8::/64'], exclude: [192.0.2.7]}",
		"IPAddressPool part o {addresses: [203.0.113.0/24, 203.0.114.10-203.0.114.20]}", "IPAddressPool refused o {addresses: [198.51.100.0/24, 198.51.100.300]}",
		"BGPAdvertisement a o {aggregationLength: 24}")
	for _, c := range []struct{ pool, address, want string }{
		{"whole", "192.0.2.77", "192.0.2.0/24"},
		{"whole", "192.0.2.7", "192.0.2.0/24"},
		{"whole", "2001:db8::1", "2001:db8::1/128"},
		{"part", "203.0.113.1", "203.0.113.0/24"},
		{"part", "203.0.114.10", "203.0.114.10/32"},
		{"part", "203.0.115.1", "203.0.115.1/32"}, // was in the pool when it was assigned
		{"refused", "198.51.100.1", "198.51.100.1/32"},
	} {
		if got := cfg.PrefixOf(cfg.BGPAdvertisements[0], c.pool, netip.MustParseAddr(c.address)); got.String() != c.want {
			t.Errorf("%s of pool %s is announced as %v, want %s", c.address, c.pool, got, c.want)
		}
	}
}

func TestBGPAdvertisementAttributes(t *testing.T) {
	cfg, problems := configure(t,
		"Community names o {communities: [{name: rack, value: '64512:7'}, {name: site, value: 'large:1:2:3'}]}",
		"BGPAdvertisement a o {localPref: 0, med: 4294967295, asPathPrepend: 2, communities: [site, no-export, '64512:7', rack, 'large:1:2:2', '0:1', "+
			"'soo:4200000000:65535', 'rt:192.0.2.1:7', 'rt:65535:4294967295', 'rt:64512:7', 'rt:64512:7', 'lb:64512:4294967295']}")
	if len(problems) > 0 {
		t.Fatal(problems)
	}
	a := cfg.BGPAdvertisements[0]
	if want := (config.Attributes{LocalPref: config.Optional{Set: true}, MED: config.Optional{Value: 4294967295, Set: true}, Prepend: 2}); a.Attributes != want {
		t.Errorf("attributes %+v", a.Attributes)
	}
	want := config.Communities{
		Standard: []uint32{1, 64512<<16 | 7, 0xffffff01},
		Large:    []config.LargeCommunity{{1, 2, 2}, {1, 2, 3}},
		Extended: []config.ExtendedCommunity{
			{Type: config.LinkBandwidth, ASN: 64512, Number: 4294967295},
			{Type: config.RouteTarget, ASN: 64512, Number: 7}, {Type: config.RouteTarget, ASN: 65535, Number: 4294967295},
			{Type: config.RouteTarget, Address: netip.MustParseAddr("192.0.2.1"), Number: 7}, {Type: config.RouteOrigin, ASN: 4200000000, Number: 65535},
		},
	}
	if !a.Communities.Equal(want) {
		t.Errorf("communities\n%v, want\n%v", a.Communities, want)
	}
}

func TestDefaultsOfBGPPeer(t *testing.T) {
	cfg, problems := configure(t, "BGPPeer tor o {peerAddress: 192.0.2.1, peerASN: 64513, myASN: 64512, ttlSecurity: {}, gracefulRestart: {}, bfdProfile: b}", "BFDProfile b o {}")
	if len(problems) > 0 {
		t.Fatal(problems)
	}
	want := config.BGPPeer{
		Name: "tor", Address: netip.MustParseAddr("192.0.2.1"), Port: 179, ASN: 64513, MyASN: 64512, HoldTime: 90 * time.Second,
		KeepaliveTime: 30 * time.Second, ConnectTime: 10 * time.Second, MinimumTTL: 255, GracefulRestart: &config.GracefulRestart{RestartTime: 120 * time.Second},
		BFD: &config.BFDProfile{Name: "b", ReceiveInterval: 300 * time.Millisecond, TransmitInterval: 300 * time.Millisecond, DetectMultiplier: 3, MinimumTTL: 254},
	}
	if got := cfg.BGPPeers[0]; !reflect.DeepEqual(got, want) {
		t.Errorf("got  %+v\nwant %+v", got, want)
	}
}

func TestPeersOn(t *testing.T) {
	cfg, problems := configure(t,
		"BGPPeer rack oo {peerAddressFrom: {nodeAnnotation: example.com/tor}, peerASN: 64513, myASNFrom: {nodeLabel: asn}}",
		"BGPPeer fixed o {peerAddress: 192.0.2.1, dynamicASN: external, myASN: 64512, nodeSelectors: [{matchLabels: {edge: router}}]}",
		"BGPPeer link ooo {interface: eth1, dynamicASN: external, myASN: 64512, nodeSelectors: [{matchExpressions: [{key: unnumbered, operator: Exists}]}]}",
		"BGPPeer idle ooo {disabled: true, peerAddress: 192.0.2.9, peerASN: 1, myASN: 2}")
	if len(problems) > 0 {
		t.Fatal(problems)
	}
	for _, c := range []struct {
		name        string
		labels      labels.Set
		annotations map[string]string
		want        string
		problem     string
	}{
		{"a node with both values", labels.Set{"asn": "64600"}, map[string]string{"example.com/tor": "10.0.0.1"}, "rack 10.0.0.1 64600 [IPv4]", ""},
		{"a node of another rack", labels.Set{"asn": "4200000000"}, map[string]string{"example.com/tor": "2001:db8::1"}, "rack 2001:db8::1 4200000000 [IPv6]", ""},
		{"a node without the annotation", labels.Set{"asn": "64600"}, nil, "", "node n: the Node has no annotation example.com/tor"},
		{"a node with junk in it", labels.Set{"asn": "64600"}, map[string]string{"example.com/tor": "tor1"}, "", `"tor1" is not an IP address`},
		{"a node with a link-local address in it", labels.Set{"asn": "64600"}, map[string]string{"example.com/tor": "fe80::1"}, "", "needs an interface"},
		{"a node with ASN 0", labels.Set{"asn": "0"}, map[string]string{"example.com/tor": "10.0.0.1"}, "", `"0" is not an AS number`},
		{"two peers turn out to be one router", labels.Set{"asn": "1", "edge": "router"}, map[string]string{"example.com/tor": "192.0.2.1"}, "rack 192.0.2.1 1 [IPv4]", "BGPPeer rack also has the address 192.0.2.1"},
		{"an unnumbered peer is told both families", labels.Set{"unnumbered": "", "asn": "1"}, map[string]string{"example.com/tor": "192.0.2.1"}, "link invalid IP 64512 [IPv4 IPv6], rack 192.0.2.1 1 [IPv4]", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			peers, problems := cfg.PeersOn(config.Node{Name: "n", Labels: c.labels, Annotations: c.annotations})
			var got []string
			for _, p := range peers {
				got = append(got, fmt.Sprintf("%s %v %d %v", p.Name, p.Address, p.MyASN, p.Families))
			}
			if s := strings.Join(got, ", "); s != c.want {
				t.Errorf("peers %q, want %q", s, c.want)
			}
			if c.problem == "" && len(problems) > 0 || c.problem != "" && (len(problems) != 1 || !strings.Contains(problems[0].Message, c.problem)) {
				t.Errorf("problems %v, want %q", problems, c.problem)
			}
		})
	}
}

func TestL2AdvertisementInterfacesAndWeights(t *testing.T) {
	cfg, problems := configure(t, "IPAddressPool a o {addresses: [192.0.2.0/24]} | site: a", "IPAddressPool b o {addresses: [198.51.100.0/24]}", "IPAddressPool c o {addresses: [203.0.113.0/24]}",
		"L2Advertisement x o {ipAddressPools: [c], ipAddressPoolSelectors: [{matchLabels: {site: a}}], interfaces: ['eth*', 'bond[0-1]', 'wan?', 'br-lan'], serviceSelectors: [{matchLabels: {app: web}}], "+
			"preferredNodeSelectors: [{weight: 10, preference: {matchLabels: {disk: ssd}}}, {weight: 5, preference: {matchLabels: {rack: a}}}]}")
	if len(problems) > 0 {
		t.Fatal(problems)
	}
	x := cfg.L2Advertisements[0]
	for name, want := range map[string]bool{"eth0": true, "eth": true, "bond0": true, "bond2": false, "wan1": true, "wan": false, "wan12": false, "br-lan": true, "br-lan2": false, "lo": false} {
		if got := x.NamesInterface(name); got != want {
			t.Errorf("interface %s: %v", name, got)
		}
	}
	for name, want := range map[string]bool{"a": true, "b": false, "c": true} {
		if got := x.SelectsPool(name); got != want {
			t.Errorf("pool %s: %v", name, got)
		}
	}
	if x.Rebalance != v1beta1.RebalanceNever {
		t.Errorf("it rebalances %q", x.Rebalance)
	}
	for node, want := range map[string]int{"": 0, "disk=ssd": 10, "rack=a": 5, "disk=ssd,rack=a": 15} {
		set, _ := labels.ConvertSelectorToLabelsMap(node)
		if got := x.Weight(set); got != want {
			t.Errorf("node %q: weight %d, want %d", node, got, want)
		}
	}
	if !x.SelectsService(labels.Set{"app": "web"}) || x.SelectsService(nil) {
		t.Error("only Services with app=web are announced")
	}
}

func TestMatchInterfaceFollowsShellPatterns(t *testing.T) {
	for pattern, want := range map[string]string{
		"eth0":           "eth0",
		"eth*":           "eth0 eth1 eth2 eth10",
		"eth?":           "eth0 eth1 eth2",
		"eth[0-1]":       "eth0 eth1",
		"eth[!0]":        "eth1 eth2",
		"eth[^0]":        "eth1 eth2",
		"eth[!0-1]":      "eth2",
		"[!e]*":          "bond0 wan!",
		"wan[0!]":        "wan!",
		"[!b]*[!0-9]":    "wan!",
		"[!x]*[!0-9][0]": "eth0 bond0",
	} {
		var got []string
		for _, name := range []string{"eth0", "eth1", "eth2", "eth10", "bond0", "wan!"} {
			if config.MatchInterface(pattern, name) {
				got = append(got, name)
			}
		}
		if got := strings.Join(got, " "); got != want {
			t.Errorf("%s matches %q, want %q", pattern, got, want)
		}
	}
}

func TestPeersThatANodeFindsForItself(t *testing.T) {
	const rest = "peerASN: 64513, myASN: 64512}"
	cfg, problems := configure(t,
		"BGPPeer daemon oo {peerAddressFrom: {nodeAddress: IPv6}, "+rest,
		"BGPPeer left oo {peerAddressFrom: {defaultGateway: IPv4}, sourceInterface: eth0, "+rest,
		"BGPPeer right oo {peerAddressFrom: {defaultGateway: IPv4}, sourceInterface: eth1, "+rest,
		"BGPPeer twice o {peerAddressFrom: {defaultGateway: IPv4}, sourceInterface: eth1, "+rest,
		"BGPPeer wrong o {peerAddressFrom: {defaultGateway: IPv6}, sourceAddress: 192.0.2.11, "+rest)
	if len(problems) != 2 || len(cfg.BGPPeers) != 3 {
		t.Fatalf("problems %v, want that twice and wrong are rejected", problems)
	}
	four, six := netip.MustParseAddr("192.0.2.11"), netip.MustParseAddr("2001:db8:1::11")
	peers, _ := cfg.PeersOn(config.Node{Name: "n", Addresses: []netip.Addr{four, six}})
	if p := peers[0]; p.Address != six || !p.SourceAddress.IsLoopback() || !p.OnNode {
		t.Errorf("the daemon of a dual-stack node is %+v", p)
	}
	if p := peers[1]; p.Unnumbered() || p.OnNode || fmt.Sprint(p.Families) != "[IPv4]" {
		t.Errorf("its gateway is %+v", p)
	}
	peers, lacks := cfg.PeersOn(config.Node{Name: "n", Addresses: []netip.Addr{four}})
	if len(peers) != 2 || len(lacks) != 1 || !strings.Contains(lacks[0].Message, "no IPv6 address") {
		t.Errorf("a node without IPv6 has the peers %v and the problems %v", peers, lacks)
	}
}
