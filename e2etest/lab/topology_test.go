package lab

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
)

func TestHostAddressesShareANumber(t *testing.T) {
	for _, want := range []struct{ name, mac, v4, v6 string }{
		{Router, "02:00:00:00:01:01", "192.0.2.1", "2001:db8:1::1"},
		{Client, "02:00:00:00:01:02", "192.0.2.2", "2001:db8:1::2"},
		{CP, "02:00:00:00:01:10", "192.0.2.10", "2001:db8:1::10"},
		{Remote, "02:00:00:00:02:02", "198.51.100.2", "2001:db8:2::2"},
		{"n1", "02:00:00:00:01:11", "192.0.2.11", "2001:db8:1::11"},
		{"n9", "02:00:00:00:01:19", "192.0.2.19", "2001:db8:1::19"},
		{"n100", "02:00:00:01:01:10", "192.0.2.110", "2001:db8:1::110"},
	} {
		h, err := findHost(topology(layout{Nodes: MaxNodes}), want.name)
		if err != nil {
			t.Fatal(err)
		}
		if h.MAC.String() != want.mac || h.IPv4.String() != want.v4 || h.IPv6.String() != want.v6 {
			t.Errorf("%s: got %s %s %s, want %s %s %s", want.name, h.MAC, h.IPv4, h.IPv6, want.mac, want.v4, want.v6)
		}
	}
}

func TestHostsHaveDistinctAddresses(t *testing.T) {
	seen := map[string]string{}
	claim := func(what, host string) {
		if other, taken := seen[what]; taken {
			t.Errorf("%s belongs to %s and to %s", what, other, host)
		}
		seen[what] = host
	}
	for _, h := range topology(layout{Nodes: MaxNodes, Management: true, Interfaces: 30}) {
		if h.Name == Switch {
			continue
		}
		claim(h.Name, h.Name)
		claim(h.MAC.String(), h.Name)
		claim(h.IPv4.String(), h.Name)
		claim(h.IPv6.String(), h.Name)
		if h.isNode() {
			p4, p6 := h.podPrefixes()
			claim(p4.String(), h.Name)
			claim(p6.String(), h.Name)
			if !pods4.Contains(p4.Addr()) || !pods6.Contains(p6.Addr()) {
				t.Errorf("%s: pods %s and %s are outside %s and %s", h.Name, p4, p6, pods4, pods6)
			}
		}
	}
}

func TestPodRangesContainTheNodeNumber(t *testing.T) {
	p4, p6 := onLAN("n3", 13).podPrefixes()
	if p4.String() != "10.244.3.0/24" || p6.String() != "fd00:10:244:3::/64" {
		t.Errorf("n3 has pods %s and %s", p4, p6)
	}
}

func TestRoutes(t *testing.T) {
	hosts := topology(layout{Nodes: 2})
	find := func(name, to string) string {
		h, err := findHost(hosts, name)
		if err != nil {
			t.Fatal(err)
		}
		for _, r := range h.routes {
			if r.to == netip.MustParsePrefix(to) {
				return r.via.String()
			}
		}
		return ""
	}
	for _, c := range []struct{ story, host, to, via string }{
		{"a node reaches another node's pods through that node", "n1", "10.244.2.0/24", "192.0.2.12"},
		{"in both families", "n1", "fd00:10:244:2::/64", "2001:db8:1::12"},
		{"its own pods are on a bridge of its own", "n1", "10.244.1.0/24", ""},
		{"Service addresses need a route before they can be translated", "n1", "0.0.0.0/0", "192.0.2.1"},
		{"in both families too", "n1", "::/0", "2001:db8:1::1"},
		{"the control plane reaches pods", CP, "10.244.1.0/24", "192.0.2.11"},
		{"the router forwards packets to pods", Router, "10.244.1.0/24", "192.0.2.11"},
		{"the router has no default route", Router, "0.0.0.0/0", ""},
		{"the client has no route to pods", Client, "10.244.1.0/24", ""},
		{"the remote host uses the router's address on its own network", Remote, "::/0", "2001:db8:2::1"},
		{"the switch has no routes", Switch, "0.0.0.0/0", ""},
	} {
		if got := find(c.host, c.to); got != c.via {
			t.Errorf("%s: route of %s to %s goes via %q, want %q", c.story, c.host, c.to, got, c.via)
		}
	}
}

func TestNetworkPluginReplacesStaticRoutes(t *testing.T) {
	for _, h := range topology(layout{Nodes: 2, Plugin: Flannel}) {
		toPods := slices.ContainsFunc(h.routes, func(r route) bool { return pods4.Overlaps(r.to) && r.to.Bits() > 0 })
		if want := h.Name == CP; toPods != want { // the only host of the cluster without the plugin
			t.Errorf("%s has static routes to pods: %v, want %v", h.Name, toPods, want)
		}
	}
}

func TestOnlyRouterAndNodesForward(t *testing.T) {
	for _, h := range topology(layout{Nodes: 2}) {
		want := h.Name == Router || h.isNode()
		for _, s := range sysctls(h) {
			if strings.HasSuffix(s.name, "forward") || strings.HasSuffix(s.name, "forwarding") {
				if got := s.value == "1"; got != want {
					t.Errorf("%s: %s=%s", h.Name, s.name, s.value)
				}
			}
		}
	}
}

func TestSwitchRules(t *testing.T) {
	rules := switchRules([][]string{{"n1", "n2"}, {"n3"}, {"cp"}}, []string{"n4"})
	var drops []string
	for line := range strings.Lines(rules) {
		if strings.Contains(line, "drop") {
			drops = append(drops, strings.TrimSpace(line))
		}
	}
	want := []string{
		`iifname { "n4" } drop`,
		`oifname { "n4" } drop`,
		`iifname { "n1", "n2" } oifname { "n3" } drop`,
		`iifname { "n1", "n2" } oifname { "cp" } drop`,
		`iifname { "n3" } oifname { "n1", "n2" } drop`,
		`iifname { "n3" } oifname { "cp" } drop`,
		`iifname { "cp" } oifname { "n1", "n2" } drop`,
		`iifname { "cp" } oifname { "n3" } drop`,
	}
	if !slices.Equal(drops, want) {
		t.Errorf("got\n%s\nwant\n%s", strings.Join(drops, "\n"), strings.Join(want, "\n"))
	}
	if heal := switchRules(nil, nil); strings.Contains(heal, "drop") || !strings.Contains(heal, "delete table bridge herald_lab") {
		t.Errorf("with nothing to drop: %s", heal)
	}
}

func TestInvalidPartitionsAreRejected(t *testing.T) {
	hosts := topology(layout{Nodes: 3})
	for _, c := range []struct {
		story  string
		groups [][]string
		says   string // empty: accepted
	}{
		{"two sides", [][]string{{"n1", "n2"}, {"n3"}}, ""},
		{"three sides, with hosts that are not nodes", [][]string{{"n1"}, {Client, Router}, {CP}}, ""},
		{"no side", nil, "at least two"},
		{"one side", [][]string{{"n1"}}, "at least two"},
		{"an empty side", [][]string{{"n1"}, {}}, "empty"},
		{"a host on both sides", [][]string{{"n1"}, {"n1", "n2"}}, "two groups"},
		{"a host that is not there", [][]string{{"n1"}, {"n4"}}, `no host "n4"`},
		{"a host that is not on the LAN", [][]string{{"n1"}, {Remote}}, `no host "remote"`},
	} {
		err := checkGroups(c.groups, hosts)
		if (err == nil) != (c.says == "") || err != nil && !strings.Contains(err.Error(), c.says) {
			t.Errorf("%s: got %v, want %q", c.story, err, c.says)
		}
	}
}

func TestManagementNetworkCarriesClusterTraffic(t *testing.T) {
	hosts := topology(layout{Nodes: 2, Management: true})
	n1, err := findHost(hosts, "n1")
	if err != nil {
		t.Fatal(err)
	}
	if n1.IPv4.String() != "192.0.2.11" || n1.Internal4.String() != "10.0.0.11" || n1.Internal6.String() != "fd00:10::11" {
		t.Errorf("n1 has %s on the LAN, and %s and %s on the management network", n1.IPv4, n1.Internal4, n1.Internal6)
	}
	argv := kubelet(place{"/state", "x"}, n1, programs{}).Argv
	if !slices.Contains(argv, "--node-ip=10.0.0.11,fd00:10::11") {
		t.Errorf("no such --node-ip in %v", argv)
	}
	for _, r := range n1.routes {
		if r.to.String() == "10.244.2.0/24" && r.via.String() != "10.0.0.12" {
			t.Errorf("n1 reaches the pods of n2 via %s", r.via)
		}
	}
}

func TestFindLinks(t *testing.T) {
	hosts := topology(layout{Nodes: 2, Management: true, Interfaces: 1})
	for _, c := range []struct {
		target, ports string // empty: rejected
	}{
		{"n1", "n1 n1-mgmt n1-x1"},
		{"n1/eth0", "n1"},
		{"n1/mgmt0", "n1-mgmt"},
		{"cp", "cp cp-mgmt"},
		{"client", "client"},
		{LAN, "router client cp n1 n2"},
		{Management, "cp-mgmt n1-mgmt n2-mgmt"},
		{Remote, ""},
		{"client/mgmt0", ""},
		{"n3", ""},
		{LAN + "/eth0", ""},
		{"", ""},
	} {
		links, err := findLinks(hosts, c.target)
		var ports []string
		for _, l := range links {
			ports = append(ports, l.port)
		}
		if got := strings.Join(ports, " "); got != c.ports || (err == nil) != (c.ports != "") {
			t.Errorf("%q is %q, %v; want %q", c.target, got, err, c.ports)
		}
	}
	if _, err := findLinks(topology(layout{Nodes: 1}), Management); err == nil || !strings.Contains(err.Error(), "n1/eth0") {
		t.Errorf("a lab with one network has a management network: %v", err)
	}
}
