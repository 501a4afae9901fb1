package owner

import (
	"maps"
	"net/netip"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"pgregory.net/rapid"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/e2etest/property"
	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/election"
	"heraldlb.io/herald/internal/network"
)

// The planners of n1 and n2 go through the steps in order. The test checks the Decision of n1.
func TestOwnerFollowsTheCluster(t *testing.T) {
	lan := []*v1beta1.IPAddressPool{pool("lan", "192.0.2.100-192.0.2.199", "2001:db8::100/120")}
	all := advertisement("all", v1beta1.L2AdvertisementSpec{})
	eth0 := on("eth0", "192.0.2.0/24", "2001:db8::/64")
	n1, n2 := readyNode("n1"), readyNode("n2")
	excluded, lost := readyNode("n1"), readyNode("n1")
	excluded.Labels[corev1.LabelNodeExcludeBalancers] = ""
	lost.Status.Conditions[0].Status = corev1.ConditionUnknown
	draining := alive("n1", eth0)
	draining.Health.Draining = true

	p := newSpeakers("n1", "n2")
	for _, step := range []struct {
		name   string
		do     func()
		addr   string
		owner  string
		reason election.Reason
		scope  string // interfaces named, or "subnet"
	}{
		{"a Service without configuration has no owner", func() {
			p.nodes(nodeFacts(n1))
			p.members(alive("n1", eth0))
			p.service("shop", anywhere("192.0.2.100", "2001:db8::101"))
		}, "192.0.2.100", "", election.NotSelected, ""},
		{"a pool without advertisement is not announced", func() { p.config(mustConfig(t, lan)) }, "192.0.2.100", "", election.NotSelected, ""},
		{"an advertisement announces it", func() { p.config(mustConfig(t, lan, all)) }, "192.0.2.100", "n1", election.Fit, "subnet"},
		{"and the IPv6 address too", func() {}, "2001:db8::101", "n1", election.Fit, "subnet"},
		{"without a working ARP socket IPv4 goes", func() {
			noARP := eth0
			noARP.ARP = false
			p.members(alive("n1", noARP))
		}, "192.0.2.100", "", election.NoInterface, ""},
		{"and IPv6 stays", func() {}, "2001:db8::101", "n1", election.Fit, "subnet"},
		{"an interface of another subnet does not do", func() {
			p.members(alive("n1", on("eth0", "198.51.100.0/24")))
		}, "192.0.2.100", "", election.NoInterface, ""},
		{"unless the advertisement names it", func() {
			p.config(mustConfig(t, lan, advertisement("eth0", v1beta1.L2AdvertisementSpec{Interfaces: []string{"eth0"}})))
		}, "192.0.2.100", "n1", election.Fit, "eth0"},
		{"an advertisement for other nodes does not select this one", func() {
			p.members(alive("n1", eth0))
			p.config(mustConfig(t, lan, advertisement("others", v1beta1.L2AdvertisementSpec{
				NodeSelectors: []metav1.LabelSelector{{MatchLabels: map[string]string{corev1.LabelHostname: "n2"}}}})))
		}, "192.0.2.100", "", election.NotSelected, ""},
		{"an excluded node announces nothing", func() {
			p.config(mustConfig(t, lan, all))
			p.nodes(nodeFacts(excluded))
		}, "192.0.2.100", "", election.ExcludedByLabel, ""},
		{"a node that is not Ready does, while it is alone", func() { p.nodes(nodeFacts(lost)) }, "192.0.2.100", "n1", election.Fit, "subnet"},
		{"and keeps it when there is a node that is Ready", func() {
			p.nodes(nodeFacts(lost, n2))
			p.members(alive("n1", eth0), alive("n2", eth0))
		}, "192.0.2.100", "n1", election.Fit, "subnet"},
		{"a draining owner is replaced", func() {
			p.nodes(nodeFacts(n1, n2))
			p.members(draining, alive("n2", eth0))
		}, "192.0.2.100", "n2", election.Draining, ""},
		{"a node gets no address back at the end of its drain", func() { p.members(alive("n1", eth0), alive("n2", eth0)) }, "192.0.2.100", "n2", election.Claimed, ""},
		{"a dead owner is replaced", func() { p.members(alive("n1", eth0)) }, "192.0.2.100", "n1", election.Fit, "subnet"},
		{"a member whose Node is gone is not chosen", func() {
			p.nodes(nodeFacts(n1))
			p.members(draining, alive("n2", eth0))
		}, "192.0.2.100", "n1", election.Fit, "subnet"},
		{"no node announces it without an endpoint", func() {
			p.nodes(nodeFacts(n1, n2))
			p.members(alive("n1", eth0), alive("n2", eth0))
			p.service("shop", holds(cluster.Backends{}, "192.0.2.100"))
		}, "192.0.2.100", "", election.NoEndpoint, ""},
		{"the address that the Service released has no owner", func() {}, "2001:db8::101", "", "", ""},
		{"policy Local goes where the endpoint is", func() { p.service("shop", local("n2", "192.0.2.100")) }, "192.0.2.100", "n2", election.NoEndpoint, ""},
		{"another Service shares the address, and no node serves both: it stays", func() { p.service("mail", local("n1", "192.0.2.100")) },
			"192.0.2.100", "n2", election.Claimed, ""},
		{"a node that serves both takes it", func() { p.service("shop", anywhere("192.0.2.100")) }, "192.0.2.100", "n1", election.Fit, "subnet"},
		{"and keeps it when one of them has no endpoint left", func() { p.service("shop", holds(cluster.Backends{}, "192.0.2.100")) },
			"192.0.2.100", "n1", election.Fit, "subnet"},
		{"nothing else moves it", func() { p.service("shop", local("n2", "192.0.2.100")) }, "192.0.2.100", "n1", election.Fit, "subnet"},
		{"it follows the Services that are left", func() {
			p.service("mail", cluster.Service{})
			p.agree(t)
			p.service("mail", local("n1", "192.0.2.100"))
			p.service("shop", cluster.Service{})
		}, "192.0.2.100", "n1", election.Fit, "subnet"},
		{"a pool that shrinks keeps its holders", func() {
			p.config(mustConfig(t, []*v1beta1.IPAddressPool{pool("lan", "192.0.2.150-192.0.2.199")}, all))
		}, "192.0.2.100", "n1", election.Fit, "subnet"},
		{"so does one that an edit puts out of force", func() {
			c, _ := config.New(config.Resources{Pools: []*v1beta1.IPAddressPool{pool("lan", "192.0.2.1")}, L2Advertisements: []*v1beta1.L2Advertisement{all}})
			p.config(c)
		}, "192.0.2.100", "n1", election.Fit, "subnet"},
		{"a pool that is gone does not", func() {
			p.config(mustConfig(t, []*v1beta1.IPAddressPool{pool("other", "192.0.2.150-192.0.2.199")}, all))
		}, "192.0.2.100", "", election.NotSelected, ""},
		{"a Service that is gone leaves nothing", func() { p.service("mail", cluster.Service{}) }, "192.0.2.100", "", "", ""},
	} {
		step.do()
		p.agree(t)
		d := p.Decision("n1", step.addr)
		scope := ""
		switch {
		case d.Scope.BySubnet:
			scope = "subnet"
		case len(d.Scope.Interfaces) == 1:
			scope = d.Scope.Interfaces[0]
		}
		if d.Owner != step.owner || d.Reason != step.reason || scope != step.scope {
			t.Fatalf("%s: %s has owner %q, reason %q, scope %q; want %q, %q, %q", step.name, step.addr, d.Owner, d.Reason, scope, step.owner, step.reason, step.scope)
		}
	}
	p.now = p.now.Add(3 * UnheldTime)
	p.agree(t)
	for _, p := range p.planners {
		if len(p.Services)+len(p.Holders)+len(p.addresses)+len(p.dirty)+len(p.timed)+len(p.answers) != 0 {
			t.Errorf("something is left: %+v", p)
		}
	}
}

// Two Services share an address, and advertisements select one, the other or both.
func TestAdvertisementsSelectServices(t *testing.T) {
	lan := []*v1beta1.IPAddressPool{pool("lan", "192.0.2.100-192.0.2.199")}
	labelled := func(key, value string) []metav1.LabelSelector {
		return []metav1.LabelSelector{{MatchLabels: map[string]string{key: value}}}
	}
	advertise := func(name, tier, iface string) *v1beta1.L2Advertisement {
		return advertisement(name, v1beta1.L2AdvertisementSpec{ServiceSelectors: labelled("tier", tier), Interfaces: []string{iface}})
	}
	member := []network.Member{alive("n1", on("eth0", "192.0.2.0/24"), on("eth1", "192.0.2.0/24"))}
	addr := netip.MustParseAddr("192.0.2.100")
	tier := func(tier string) cluster.Service {
		c := anywhere(addr.String())
		c.Labels = map[string]string{"tier": tier}
		return c
	}
	p := newNode("n1")
	p.SetJoined(true)
	p.SetNodes(nodeFacts(readyNode("n1")))
	p.SetMembers(member)
	p.Changed(p.Update(epoch.Add(-cluster.Gathering)))
	for _, step := range []struct {
		name       string
		do         func()
		reason     election.Reason
		interfaces []string
	}{
		{"no advertisement selects the Service", func() {
			p.SetConfig(mustConfig(t, lan, advertise("gold", "gold", "eth0"), advertise("iron", "iron", "eth1")))
			p.SetService(key("shop"), tier("tin"))
		}, election.NotSelected, nil},
		{"its labels change", func() { p.SetService(key("shop"), tier("gold")) }, election.Fit, []string{"eth0"}},
		{"another Service shares the address", func() { p.SetService(key("mail"), tier("iron")) }, election.Fit, []string{"eth0", "eth1"}},
		{"the first one goes", func() { p.SetService(key("shop"), cluster.Service{}) }, election.Fit, []string{"eth1"}},
		{"the other's advertisement goes", func() { p.SetConfig(mustConfig(t, lan, advertise("gold", "gold", "eth0"))) }, election.NotSelected, nil},
	} {
		step.do()
		p.Plan(epoch)
		if d := p.Decision(addr); d.Reason != step.reason || !slices.Equal(d.Scope.Interfaces, step.interfaces) || d.Scope.BySubnet {
			t.Fatalf("%s: reason %q, scope %+v; want %q on %v", step.name, d.Reason, d.Scope, step.reason, step.interfaces)
		}
	}
}

func TestPreferredNodeIsTheHeir(t *testing.T) {
	lan := []*v1beta1.IPAddressPool{pool("lan", "192.0.2.0/24")}
	prefer := func(node string, weight int32) v1beta1.PreferredNodeSelector {
		return v1beta1.PreferredNodeSelector{Weight: weight, Preference: metav1.LabelSelector{MatchLabels: map[string]string{corev1.LabelHostname: node}}}
	}
	p := newNode("n1")
	p.SetNodes(nodeFacts(readyNode("n1"), readyNode("n2"), readyNode("n3")))
	p.SetMembers([]network.Member{alive("n1", on("eth0", "192.0.2.0/24")), alive("n2", on("eth0", "192.0.2.0/24")), alive("n3", on("eth0", "192.0.2.0/24"))})
	// n2 has the greatest sum over the advertisements that announce the address; n3's weight is of another pool's.
	p.SetConfig(mustConfig(t, append(lan, pool("other", "198.51.100.0/24")),
		advertisement("a", v1beta1.L2AdvertisementSpec{PreferredNodeSelectors: []v1beta1.PreferredNodeSelector{prefer("n1", 50), prefer("n2", 30)}}),
		advertisement("b", v1beta1.L2AdvertisementSpec{PreferredNodeSelectors: []v1beta1.PreferredNodeSelector{prefer("n2", 30)}}),
		advertisement("c", v1beta1.L2AdvertisementSpec{IPAddressPools: []string{"other"}, PreferredNodeSelectors: []v1beta1.PreferredNodeSelector{prefer("n3", 100)}})))
	a := netip.MustParseAddr("192.0.2.1")
	for range 20 {
		p.SetService(key(a.String()), anywhere(a.String()))
		a = a.Next()
	}
	for _, c := range p.Plan(epoch).Changes {
		if c.New.Heir != "n2" {
			t.Errorf("%s is to be claimed by %q", c.New.Addr, c.New.Heir)
		}
	}
}

func TestServiceChangeAffectsOnlyItsAddresses(t *testing.T) {
	p := newNode("n1")
	p.SetJoined(true)
	p.SetConfig(mustConfig(t, []*v1beta1.IPAddressPool{pool("lan", "192.0.2.0/24")}, advertisement("all", v1beta1.L2AdvertisementSpec{})))
	p.SetNodes(nodeFacts(readyNode("n1")))
	p.SetMembers([]network.Member{alive("n1", on("eth0", "192.0.2.0/24"))})
	p.Changed(p.Update(epoch.Add(-cluster.Gathering)))
	a := netip.MustParseAddr("192.0.2.0")
	for range 200 {
		p.SetService(key(a.String()), anywhere(a.String()))
		a = a.Next()
	}
	if n := len(p.Plan(epoch).Changes); n != 200 {
		t.Fatalf("%d changes, want 200", n)
	}
	p.SetService(key("192.0.2.7"), holds(cluster.Backends{}, "192.0.2.7"))
	p.SetService(key("192.0.2.8"), anywhere("192.0.2.8"))
	if p.Changed(p.Update(epoch)); len(p.dirty) != 1 {
		t.Errorf("%d addresses are looked at again, want 1", len(p.dirty))
	}
	if got := p.Plan(epoch).Changes; len(got) != 1 || got[0].Old.Owner != "n1" || got[0].New.Owner != "" {
		t.Errorf("changes: %+v", got)
	}
	p.SetNodes(nodeFacts(readyNode("n1")))
	p.SetMembers([]network.Member{alive("n1", on("eth0", "192.0.2.0/24"))})
	if got := p.Plan(epoch).Changes; len(got) != 0 {
		t.Errorf("news that is none made changes: %+v", got)
	}
}

// The controller writes a pool's counts up to once a second while Services come and go.
func TestPoolStatusAffectsNoAddress(t *testing.T) {
	p := newNode("n1")
	p.SetNodes(nodeFacts(readyNode("n1")))
	lan := pool("lan", "192.0.2.0/24")
	all := advertisement("all", v1beta1.L2AdvertisementSpec{NodeSelectors: []metav1.LabelSelector{{MatchLabels: map[string]string{corev1.LabelHostname: "n1"}}}})
	p.SetConfig(mustConfig(t, []*v1beta1.IPAddressPool{lan}, all))
	p.SetService(key("shop"), anywhere("192.0.2.1"))
	p.Plan(epoch)

	lan = lan.DeepCopy()
	lan.Status.IPv4 = &v1beta1.AddressCounts{Total: "256", Assigned: 1, Available: "255"}
	p.SetConfig(mustConfig(t, []*v1beta1.IPAddressPool{lan}, all.DeepCopy()))
	if c := p.Update(epoch); c.Config || len(c.Addresses)+len(c.Nodes) > 0 {
		t.Errorf("it is taken for a change: %+v", c)
	}
	p.SetConfig(mustConfig(t, []*v1beta1.IPAddressPool{lan}))
	if p.Changed(p.Update(epoch)); len(p.dirty) != 1 {
		t.Errorf("without the advertisement %d addresses are looked at again, want 1", len(p.dirty))
	}
}

func TestReleasedAddressDecidesForNoOther(t *testing.T) {
	p := newNode("n1")
	p.SetJoined(true)
	p.SetConfig(mustConfig(t, []*v1beta1.IPAddressPool{pool("lan", "192.0.2.0/25"), pool("wan", "198.51.100.0/24")}, advertisement("all", v1beta1.L2AdvertisementSpec{})))
	p.SetNodes(map[string]cluster.Node{"n1": cluster.NodeOf(readyNode("n1"))})
	p.SetService(key("a"), anywhere("192.0.2.1"))
	p.Plan(epoch)
	p.SetService(key("a"), anywhere("198.51.100.1"))
	p.Plan(epoch)
	p.SetMembers([]network.Member{alive("n1", on("eth0", "192.0.2.0/24"))})
	p.Plan(epoch)
	if d := p.decisions()[netip.MustParseAddr("198.51.100.1")]; d.Reason != election.NoInterface {
		t.Errorf("%+v, want no heir: its subnet is on no interface", d)
	}
}

// After any history, the decisions equal those of a planner that starts with the last state and the claims. Time stands still, so that
// there are no disputes and no heir runs out of time. The current stand-in is not compared.
func TestPlanDependsOnlyOnTheLastState(t *testing.T) {
	pools := []*v1beta1.IPAddressPool{pool("lan", "192.0.2.0/25"), pool("wan", "198.51.100.0/24")}
	configs := []*config.Config{
		mustConfig(t, pools),
		mustConfig(t, pools, advertisement("all", v1beta1.L2AdvertisementSpec{})),
		mustConfig(t, pools, advertisement("lan", v1beta1.L2AdvertisementSpec{IPAddressPools: []string{"lan"}, Interfaces: []string{"eth1"}})),
		mustConfig(t, pools[:1], advertisement("n2", v1beta1.L2AdvertisementSpec{
			NodeSelectors: []metav1.LabelSelector{{MatchLabels: map[string]string{corev1.LabelHostname: "n2"}}}})),
	}
	addrs := []string{"192.0.2.1", "192.0.2.2", "198.51.100.1", "203.0.113.1"}
	names := []string{"n1", "n2", "n3"}
	property.Check(t, 100, func(t *rapid.T) {
		p := newNode("n1")
		var c *config.Config
		var nodes map[string]cluster.Node
		var members []network.Member
		services := map[types.NamespacedName]cluster.Service{}
		for range rapid.IntRange(1, 30).Draw(t, "steps") {
			switch rapid.IntRange(0, 7).Draw(t, "kind") {
			case 6:
				p.SetClaims([]election.Claim{{
					Addr: netip.MustParseAddr(rapid.SampledFrom(addrs).Draw(t, "addr")), Node: rapid.SampledFrom(names[1:]).Draw(t, "by"),
					Epoch: rapid.Uint64Range(1, 9).Draw(t, "epoch"),
				}}, epoch)
			case 7:
				p.SetJoined(rapid.Bool().Draw(t, "joined"))
			case 0:
				c = rapid.SampledFrom(configs).Draw(t, "config")
				p.SetConfig(c)
			case 1:
				nodes = map[string]cluster.Node{}
				for _, n := range names {
					if rapid.Bool().Draw(t, n) {
						nodes[n] = cluster.NodeOf(readyNode(n))
					}
				}
				p.SetNodes(nodes)
			case 2:
				members = nil
				for _, n := range names {
					if rapid.Bool().Draw(t, n) {
						m := alive(n, on(rapid.SampledFrom([]string{"eth0", "eth1"}).Draw(t, "if"), "192.0.2.0/24"))
						m.Health.Draining = rapid.Bool().Draw(t, "draining")
						m.Away = rapid.Bool().Draw(t, "away")
						members = append(members, m)
					}
				}
				p.SetMembers(members)
			default:
				k := key(rapid.SampledFrom([]string{"a", "b", "c"}).Draw(t, "service"))
				held := rapid.SliceOfN(rapid.SampledFrom(addrs), 0, 2).Draw(t, "held")
				con := anywhere(held...)
				if rapid.Bool().Draw(t, "local") {
					con = local(rapid.SampledFrom(names).Draw(t, "node"), held...)
				}
				services[k] = con
				p.SetService(k, con)
			}
			if rapid.Bool().Draw(t, "plan now") {
				p.Plan(epoch)
			}
		}
		p.SetJoined(true)
		p.Plan(epoch)
		for _, a := range p.addresses {
			a.dispute, a.decision.StandIn = nil, ""
		}
		p.markAll()
		p.Plan(epoch)

		fresh := newNode("n1")
		fresh.SetJoined(true)
		if c != nil {
			fresh.SetConfig(c)
		}
		fresh.SetNodes(nodes)
		fresh.SetMembers(members)
		for _, k := range slices.SortedFunc(maps.Keys(services), func(x, y types.NamespacedName) int { return strings.Compare(x.Name, y.Name) }) {
			fresh.SetService(k, services[k])
		}
		for _, a := range p.addresses {
			fresh.SetClaims([]election.Claim{a.claim}, epoch)
		}
		// How long this node waits depends on the times of the last events.
		fresh.Moments = p.Moments
		fresh.Plan(epoch)
		if !maps.EqualFunc(p.decisions(), fresh.decisions(), Decision.equal) {
			t.Fatalf("the Plan is\n%+v, and from scratch\n%+v", p.decisions(), fresh.decisions())
		}
	})
}
