package routes

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/cluster/clustertest"
	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/planner/plannertest"
)

// The objects of tests, by short names.
var (
	readyNode = plannertest.Node
	alive     = plannertest.Alive
	key       = plannertest.Key
	bgpConfig = plannertest.ParseConfig
	shown     = plannertest.Routes
	nodeFacts = clustertest.Nodes
	anywhere  = clustertest.Anywhere
	local     = clustertest.Local
	holds     = clustertest.Holds
)

// epoch is when a test begins.
var epoch = time.Unix(0, 0)

// speaker is the Planner of a node, with what it knows of the cluster.
type speaker struct {
	*cluster.State
	*Planner
}

func of(s *cluster.State) speaker { return speaker{s, New(s)} }

// Update decides on what has changed.
func (s speaker) Update(now time.Time) map[netip.Prefix][]network.Route {
	s.Changed(s.State.Update(now))
	return s.Planner.Update(now)
}

// The planner of n1 with the peers tor1 and tor2 goes through the steps in order.
func TestRoutesFollowTheCluster(t *testing.T) {
	const lan, peers = "IPAddressPool lan {addresses: [192.0.2.0/24, '2001:db8::/64']}", "BGPPeer %s {peerAddress: 198.51.100.%d, myASN: 64512, peerASN: 64513}"
	tor1, tor2 := fmt.Sprintf(peers, "tor1", 1), fmt.Sprintf(peers, "tor2", 2)
	use := func(p speaker, lines ...string) {
		p.SetConfig(bgpConfig(t, append([]string{lan, tor1, tor2}, lines...)...))
	}
	excluded := readyNode("n1")
	excluded.Labels[corev1.LabelNodeExcludeBalancers] = ""
	p := of(cluster.New("n1"))
	p.SetPeers([]string{"tor1", "tor2"})
	for _, step := range []struct {
		name string
		do   func()
		want []string
	}{
		{"a pool alone is not announced", func() {
			use(p)
			p.SetNodes(nodeFacts(readyNode("n1")))
			p.SetService(key("shop"), anywhere("192.0.2.1", "2001:db8::1"))
		}, nil},
		{"an advertisement announces its addresses to every peer", func() { use(p, "BGPAdvertisement all {}") },
			[]string{"192.0.2.1/32: all", "2001:db8::1/128: all"}},
		{"the same again is no change", func() { use(p, "BGPAdvertisement all {}") }, nil},
		{"another Service touches its own prefix", func() { p.SetService(key("blog"), anywhere("192.0.2.2")) }, []string{"192.0.2.2/32: all"}},
		{"policy Local without an endpoint here is not announced", func() { p.SetService(key("blog"), local("n2", "192.0.2.2")) }, []string{"192.0.2.2/32:"}},
		{"and with one it is", func() { p.SetService(key("blog"), local("n1", "192.0.2.2")) }, []string{"192.0.2.2/32: all"}},
		{"endpoints that come and go elsewhere are no change", func() {
			both := local("n2", "192.0.2.2")
			both.IPv4.Nodes["n1"] = 1
			p.SetService(key("blog"), both)
			p.SetService(key("blog"), local("n1", "192.0.2.2"))
			p.SetService(key("blog"), both)
		}, nil},
		{"an advertisement by another name is no change", func() { use(p, "BGPAdvertisement any {}") }, nil},
		{"nor are nodes that come and go", func() {
			p.SetNodes(nodeFacts(readyNode("n1"), readyNode("n2")))
			p.SetNodes(nodeFacts(readyNode("n1")))
		}, nil},
		{"a Service without endpoints is withdrawn", func() { p.SetService(key("blog"), holds(cluster.Backends{}, "192.0.2.2")) }, []string{"192.0.2.2/32:"}},
		{"an older advertisement's attributes prevail, and communities add up", func() {
			use(p, "BGPAdvertisement all {communities: ['1:1']}",
				"BGPAdvertisement some {peers: [tor2], communities: ['1:2']}")
		}, []string{"192.0.2.1/32: tor1 communities=[65537] tor2 communities=[65537 65538]", "2001:db8::1/128: tor1 communities=[65537] tor2 communities=[65537 65538]"}},
		{"an aggregate is announced once for all within", func() {
			use(p, "BGPAdvertisement all {aggregationLength: 25, localPref: 200}")
		}, []string{"192.0.2.0/25: all pref=200", "192.0.2.1/32:", "2001:db8::1/128: all pref=200"}},
		{"more addresses within are no change", func() { p.SetService(key("blog"), anywhere("192.0.2.2")) }, nil},
		{"it stays while one is left", func() { p.SetService(key("shop"), cluster.Service{}) }, []string{"2001:db8::1/128:"}},
		{"an excluded node announces nothing", func() { p.SetNodes(nodeFacts(excluded)) }, []string{"192.0.2.0/25:"}},
		{"nor does one that no advertisement selects", func() {
			p.SetNodes(nodeFacts(readyNode("n1")))
			use(p, "BGPAdvertisement all {nodeSelectors: [{matchLabels: {kubernetes.io/hostname: n2}}]}")
		}, nil},
		{"a peer that no advertisement names receives no route", func() { use(p, "BGPAdvertisement one {peers: [tor1]}") }, []string{"192.0.2.2/32: tor1"}},
		{"without its peer there is nothing to tell", func() { p.SetPeers([]string{"tor2"}) }, []string{"192.0.2.2/32:"}},
	} {
		step.do()
		if got := shown(p.Update(epoch)); !slices.Equal(got, step.want) {
			t.Fatalf("%s: changed %q, want %q", step.name, got, step.want)
		}
	}
}

// A pool shrinks, and its other half may be used elsewhere.
func TestAnAggregateFollowsItsPool(t *testing.T) {
	p := of(cluster.New("n1"))
	p.SetPeers([]string{"tor1"})
	p.SetNodes(nodeFacts(readyNode("n1")))
	for _, name := range []string{"192.0.2.1", "192.0.2.200"} {
		p.SetService(key(name), anywhere(name))
	}
	for _, step := range []struct {
		pool string
		want []string
	}{
		{"192.0.2.0/24", []string{"192.0.2.0/25: all", "192.0.2.128/25: all"}},
		{"192.0.2.0/25", []string{"192.0.2.128/25:", "192.0.2.200/32: all"}},
		{"192.0.2.0/26", []string{"192.0.2.0/25:", "192.0.2.1/32: all"}},
		{"192.0.2.0/24", []string{"192.0.2.0/25: all", "192.0.2.1/32:", "192.0.2.128/25: all", "192.0.2.200/32:"}},
	} {
		r, problems := config.Parse("cm", map[string]string{"config": "apiVersion: heraldlb.io/v1beta1\nkind: IPAddressPool\nmetadata: {name: lan}\nspec: {addresses: [" + step.pool + "]}\n" +
			"---\napiVersion: heraldlb.io/v1beta1\nkind: BGPAdvertisement\nmetadata: {name: all}\nspec: {aggregationLength: 25}\n" +
			"---\napiVersion: heraldlb.io/v1beta1\nkind: BGPPeer\nmetadata: {name: tor1}\nspec: {peerAddress: 198.51.100.1, myASN: 64512, peerASN: 64513}\n"})
		if len(problems) > 0 {
			t.Fatal(problems)
		}
		c, _ := config.New(r) // with a warning that addresses are announced individually
		p.SetConfig(c)
		if got := shown(p.Update(epoch)); !slices.Equal(got, step.want) {
			t.Errorf("the pool is %s: changed %q, want %q", step.pool, got, step.want)
		}
	}
}

// Two Services share an address: tcp is delivered on the nodes of its own pods, which are on n1, and udp everywhere. The
// planners of n1 and n2 go through the steps in order. The test checks which of them announce the address.
func TestSharedAddressIsRoutedToNodesThatServeAllServices(t *testing.T) {
	const addr = "192.0.2.1"
	const lan, tor = "IPAddressPool lan {addresses: [192.0.2.0/24]}", "BGPPeer tor {peerAddress: 198.51.100.1, myASN: 64512, peerASN: 64513}"
	selecting := func(kind, name, node string) string {
		return fmt.Sprintf("%s %s {nodeSelectors: [{matchLabels: {kubernetes.io/hostname: %s}}]", kind, name, node)
	}
	n1, n2 := alive("n1"), alive("n2")
	broken, excluded, lost := n1, readyNode("n1"), readyNode("n1")
	broken.Health.ServicePathDown = true
	excluded.Labels[corev1.LabelNodeExcludeBalancers] = ""
	lost.Status.Conditions[0].Status = corev1.ConditionUnknown
	s := clustertest.NewStates("n1", "n2")
	planners := map[string]speaker{"n1": of(s["n1"]), "n2": of(s["n2"])}
	for _, step := range []struct {
		name string
		do   func()
		want string
	}{
		{"before the ring is joined every node that is Ready counts", func() {
			s.SetConfig(bgpConfig(t, lan, tor, "BGPAdvertisement all {}"))
			s.SetNodes(nodeFacts(readyNode("n1"), readyNode("n2")))
			s.SetService("tcp", local("n1", addr))
			s.SetService("udp", anywhere(addr))
		}, "n1"},
		{"one that is not Ready may be dead", func() { s.SetNodes(nodeFacts(lost, readyNode("n2"))) }, "n1 n2"},
		{"n2 leaves the address to n1, which serves both", func() {
			s.SetNodes(nodeFacts(readyNode("n1"), readyNode("n2")))
			s.SetMembers(n1, n2)
		}, "n1"},
		{"the speaker of n1 is gone: n2 serves one of them", func() { s.SetMembers(n2) }, "n1 n2"}, // n1 does not know that
		{"and no more when it is back", func() { s.SetMembers(n1, n2) }, "n1"},
		{"n1 brings no traffic to pods", func() { s.SetMembers(broken, n2) }, "n1 n2"},
		{"n1 is excluded", func() { s.SetMembers(n1, n2); s.SetNodes(nodeFacts(excluded, readyNode("n2"))) }, "n2"},
		{"no advertisement selects n1", func() {
			s.SetNodes(nodeFacts(readyNode("n1"), readyNode("n2")))
			s.SetConfig(bgpConfig(t, lan, tor, selecting("BGPAdvertisement", "some", "n2")+"}"))
		}, "n2"},
		{"n1 has no peer", func() {
			s.SetConfig(bgpConfig(t, lan, "BGPAdvertisement all {}", selecting("BGPPeer", "tor", "n2")+", peerAddress: 198.51.100.1, myASN: 64512, peerASN: 64513}"))
		}, "n2"},
		{"tcp has a pod on each node", func() {
			s.SetConfig(bgpConfig(t, lan, tor, "BGPAdvertisement all {}"))
			both := local("n1", addr)
			both.IPv4.Nodes["n2"] = 1
			s.SetService("tcp", both)
		}, "n1 n2"},
		{"and on n2 alone", func() { s.SetService("tcp", local("n2", addr)) }, "n2"},
		{"one without endpoints keeps no node from serving the other", func() { s.SetService("tcp", holds(cluster.Backends{}, addr)) }, "n1 n2"},
	} {
		step.do()
		var got []string
		for _, name := range []string{"n1", "n2"} {
			p := planners[name]
			p.Update(epoch)
			if p.Announces(netip.MustParseAddr(addr)) {
				got = append(got, name)
			}
		}
		if text := strings.Join(got, " "); text != step.want {
			t.Fatalf("%s: %q announce the address, want %q", step.name, text, step.want)
		}
	}
}

// The same rules apply to a node as to the owner of an address. The test checks which of three nodes announce an address, right after each
// step and later.
func TestRoutersSendNothingToANodeThatServesWorse(t *testing.T) {
	const lan, all = "IPAddressPool lan {addresses: [192.0.2.0/24]}", "BGPAdvertisement all {}"
	const tor = "BGPPeer tor {peerAddress: 198.51.100.1, myASN: 64512, peerASN: 64513%s}"
	node := func(name string, change func(*corev1.Node)) *corev1.Node {
		n := readyNode(name)
		change(n)
		return n
	}
	drained := func(n *corev1.Node) { n.Annotations = map[string]string{cluster.AnnotationDrain: "true"} }
	deleted := func(n *corev1.Node) { n.Spec.Taints = []corev1.Taint{{Key: "ToBeDeletedByClusterAutoscaler"}} }
	cordoned := func(n *corev1.Node) { n.Spec.Unschedulable = true }
	notReady := func(n *corev1.Node) { n.Status.Conditions[0].Status = corev1.ConditionFalse }
	down := func(m network.Member) network.Member { m.Health.ServicePathDown = true; return m }
	gone := func(m network.Member) network.Member { m.Away = true; return m }
	unheard := func(m network.Member) network.Member { m.Health.Unheard = true; return m }
	n1, n2, n3 := alive("n1"), alive("n2"), alive("n3")

	s := clustertest.NewStates("n1", "n2", "n3")
	planners := map[string]speaker{"n1": of(s["n1"]), "n2": of(s["n2"]), "n3": of(s["n3"])}
	for _, p := range planners {
		p.SetDrainDelay(3 * time.Second)
	}
	now := epoch
	s.SetConfig(bgpConfig(t, lan, all, fmt.Sprintf(tor, "")))
	nodes := func(changed ...*corev1.Node) {
		facts := nodeFacts(readyNode("n1"), readyNode("n2"), readyNode("n3"))
		maps.Copy(facts, nodeFacts(changed...))
		s.SetNodes(facts)
	}
	nodes()
	s.SetMembers(n1, n2, n3)
	routes := map[string]map[netip.Prefix][]network.Route{"n1": {}, "n2": {}, "n3": {}}
	tell := func(addr string) string {
		var out []string
		for _, name := range []string{"n1", "n2", "n3"} {
			maps.Copy(routes[name], planners[name].Update(now))
			told := shown(map[netip.Prefix][]network.Route{{}: routes[name][netip.MustParsePrefix(addr+"/32")]})[0]
			switch {
			case strings.Contains(told, "pref=0 communities=[4294901760]"):
				out = append(out, name+"-leaving")
			case strings.Contains(told, "all"):
				out = append(out, name)
			}
		}
		return strings.Join(out, " ")
	}
	for _, step := range []struct {
		name         string
		do           func()
		atOnce, at1s string
		after        string
		addr         string
	}{
		{name: "all serve", do: func() { s.SetService("shop", anywhere("192.0.2.1")) }, after: "n1 n2 n3"},
		{name: "the service path of n1 is down", do: func() { s.SetMembers(down(n1), n2, n3) }, at1s: "n1 n2 n3", after: "n2 n3"},
		{name: "now it is of all", do: func() { s.SetMembers(down(n1), down(n2), down(n3)) }, after: "n1 n2 n3"},
		{name: "n3 finds out first that this is over", do: func() { s.SetMembers(down(n1), down(n2), n3) }, at1s: "n1 n2 n3", after: "n3"},
		{name: "and the others", do: func() { s.SetMembers(n1, n2, n3) }, after: "n1 n2 n3"},
		{name: "n1 is drained", do: func() { nodes(node("n1", drained)) }, atOnce: "n1-leaving n2 n3", at1s: "n1-leaving n2 n3", after: "n2 n3"},
		{name: "the others are gone", do: func() { s.SetMembers(n1) }, after: "n1-leaving n2 n3"}, // only n1 has lost the others
		{name: "they are back, and the autoscaler is about to delete n2", do: func() { s.SetMembers(n1, n2, n3); nodes(node("n1", drained), node("n2", deleted)) },
			atOnce: "n1-leaving n2-leaving n3", after: "n3"},
		{name: "now all are to go", do: func() { nodes(node("n1", drained), node("n2", deleted), node("n3", drained)) }, after: "n1 n2 n3"},
		{name: "none is", do: func() { nodes() }, after: "n1 n2 n3"},
		{name: "n1 is cordoned, and the kubelet of n2 restarts", do: func() { nodes(node("n1", cordoned), node("n2", notReady)) }, after: "n1 n2 n3"},
		{name: "they do not begin to announce another address", do: func() { s.SetService("blog", anywhere("192.0.2.2")) }, addr: "192.0.2.2", after: "n3"},
		{name: "unless no other node can announce it", do: func() { s.SetMembers(n1, n2); nodes(node("n1", cordoned), node("n2", notReady), node("n3", drained)) }, addr: "192.0.2.2", after: "n1-leaving"},
		{name: "they are as good as any again", do: func() { s.SetMembers(n1, n2, n3); nodes() }, addr: "192.0.2.2", after: "n1 n2 n3"},
		{name: "policy Local: the pod on n1 terminates and serves, its successor is on n2", do: func() {
			c := local("n1", "192.0.2.1")
			c.IPv4.Nodes["n2"], c.IPv4.Terminating = 1, map[string]struct{}{"n1": {}}
			s.SetService("shop", c)
		}, atOnce: "n2", after: "n2"},
		{name: "it has ended", do: func() { s.SetService("shop", local("n2", "192.0.2.1")) }, atOnce: "n2", after: "n2"},
		{name: "n1 is drained while the speakers of the others are upgraded, whose routes no router keeps", do: func() {
			s.SetService("shop", anywhere("192.0.2.1"))
			tell("192.0.2.1")
			s.SetMembers(n1, gone(n2), gone(n3))
			nodes(node("n1", drained))
		}, after: "n1"},
		{name: "with a graceful restart they do", do: func() { s.SetConfig(bgpConfig(t, lan, all, fmt.Sprintf(tor, ", gracefulRestart: {}"))) }, after: "n2 n3"},
		{name: "with BFD too, that is not certain", do: func() {
			s.SetConfig(bgpConfig(t, lan, all, "BFDProfile fast {}", fmt.Sprintf(tor, ", gracefulRestart: {}, bfdProfile: fast")))
		}, atOnce: "n1 n2 n3", after: "n1 n2 n3"},
		{name: "without BFD again", do: func() { s.SetConfig(bgpConfig(t, lan, all, fmt.Sprintf(tor, ", gracefulRestart: {}"))) }, after: "n2 n3"},
		{name: "the others are back, and have no session with a router", do: func() { s.SetMembers(n1, unheard(n2), unheard(n3)) }, after: "n1 n2 n3"},
		{name: "now n3 has one", do: func() { s.SetMembers(n1, unheard(n2), n3) }, after: "n2 n3"},
	} {
		step.do()
		addr := cmp.Or(step.addr, "192.0.2.1")
		for _, look := range []struct {
			after time.Duration
			want  string
		}{{0, step.atOnce}, {time.Second, step.at1s}, {9 * time.Second, step.after}} {
			now = now.Add(look.after)
			if got := tell(addr); look.want != "" && got != look.want {
				t.Fatalf("%s, %v later: %s announce %s, want %s", step.name, look.after, got, addr, look.want)
			}
		}
	}
}
