package owner

import (
	"maps"
	"net/netip"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/election"
	"heraldlb.io/herald/internal/network"
)

// The steps happen in order to the planners of n1 and n2, which see the same. The address is that of n3, where the only
// endpoint of its Service is.
func TestStandInAnswersWhileTheOwnerIsAway(t *testing.T) {
	pools := []*v1beta1.IPAddressPool{pool("lan", "192.0.2.100-192.0.2.199")}
	all := advertisement("all", v1beta1.L2AdvertisementSpec{})
	const addr = "192.0.2.100"
	eth0, eth1 := on("eth0", "192.0.2.0/24"), on("eth1", "192.0.2.0/24")
	other := on("eth2", "198.51.100.0/24")
	away := func(m network.Member) network.Member { m.Away = true; return m }
	draining := func(m network.Member) network.Member { m.Health.Draining = true; return m }
	n1, n2, n3 := alive("n1", eth0), alive("n2", eth0), alive("n3", eth0)

	s := newSpeakers("n1", "n2", "n3")
	s.config(mustConfig(t, pools, all))
	s.nodes(nodeFacts(readyNode("n1"), readyNode("n2"), readyNode("n3")))
	s.service("shop", local("n3", "192.0.2.100"))
	s.members(n1, n2, n3)
	s.agree(t)
	for _, step := range []struct {
		name    string
		members []network.Member
		standIn string
		absent  string // the names of the interfaces of the absent node
	}{
		{"no stand-in while the owner is there", []network.Member{n1, draining(n2), n3}, "", ""},
		{"another one, as soon as it is away", []network.Member{n1, draining(n2), away(n3)}, "n1", "eth0"},
		{"one that is away too is passed over", []network.Member{away(n1), draining(n2), away(n3)}, "n2", "eth0"},
		{"no stand-in when all nodes are away", []network.Member{away(n1), away(n2), away(n3)}, "", ""},
		{"one without an interface there is passed over", []network.Member{alive("n1", other), draining(n2), away(n3)}, "n2", "eth0"},
		{"with all interfaces of the owner on the link, and no other", []network.Member{n1, away(n2), away(alive("n3", eth0, eth1, other))}, "n1", "eth0 eth1"},
		{"no stand-in if the owner's MAC is unknown", []network.Member{n1, n2, away(alive("n3", network.Interface{Name: "eth0", ARP: true, Subnets: eth0.Subnets}))}, "", ""},
		{"no stand-in when the owner is back", []network.Member{n1, draining(n2), n3}, "", ""},
	} {
		s.members(step.members...)
		s.agree(t)
		for _, self := range []string{"n1", "n2"} {
			s.planners[self].Plan(s.now)
			d := s.Decision(self, addr)
			if d.Owner != "n3" || d.StandIn != step.standIn {
				t.Fatalf("%s: to %s %q stands in for %q; want %q for n3", step.name, self, d.StandIn, d.Owner, step.standIn)
			}
			absent := ""
			for i, a := range d.Scope.Absent {
				if i > 0 {
					absent += " "
				}
				absent += a.Name
				if want := on(a.Name).MAC; a.MAC.String() != want.String() {
					t.Errorf("%s: %s has MAC %v, want %v", step.name, a.Name, a.MAC, want)
				}
			}
			want := ""
			if self == step.standIn {
				want = step.absent
			}
			if absent != want || d.Scope.BySubnet != (self == step.standIn) || d.Reason == election.Fit {
				t.Errorf("%s: %s has reason %q and scope %+v, want the MACs of %q", step.name, self, d.Reason, d.Scope, want)
			}
		}
	}
	s.members(n1, draining(n2))
	s.agree(t)
	for _, self := range []string{"n1", "n2"} {
		if d := s.Decision(self, addr); d.Owner != "" || d.StandIn != "" || len(d.Scope.Absent) != 0 {
			t.Errorf("when it is gone: %+v", d)
		}
	}
}

// The speaker of the only worker is upgraded. The other nodes cannot own the address: one has kubeadm's label for control planes, and no
// advertisement selects the other.
func TestStandInOnlyNeedsTheLink(t *testing.T) {
	eth0 := on("eth0", "192.0.2.0/24")
	excluded := readyNode("n2")
	excluded.Labels[corev1.LabelNodeExcludeBalancers] = ""
	worker := alive("n1", eth0)
	worker.Away = true
	for name, spec := range map[string]v1beta1.L2AdvertisementSpec{
		"by subnet":            {},
		"on a named interface": {Interfaces: []string{"eth0"}},
	} {
		spec.NodeSelectors = []metav1.LabelSelector{{MatchExpressions: []metav1.LabelSelectorRequirement{{Key: corev1.LabelHostname, Operator: metav1.LabelSelectorOpIn, Values: []string{"n1", "n2"}}}}}
		s := newSpeakers("n1", "n2", "n3")
		s.config(mustConfig(t, []*v1beta1.IPAddressPool{pool("lan", "192.0.2.0/24")}, advertisement("all", spec)))
		s.nodes(nodeFacts(readyNode("n1"), excluded, readyNode("n3")))
		s.service("shop", anywhere(vip))
		s.members(alive("n1", eth0))
		s.agree(t)
		for _, there := range []struct {
			member  network.Member
			standIn string
		}{
			{alive("n2", eth0), "n2"},
			{alive("n3", eth0), "n3"},
			{alive("n3", on("eth1", "198.51.100.0/24")), ""},
		} {
			s.members(worker, there.member)
			s.agree(t)
			d := s.Decision(there.member.Node, vip)
			if d.Owner != "n1" || d.StandIn != there.standIn {
				t.Errorf("%s: %q stands in for %q, want %q", name, d.StandIn, d.Owner, there.standIn)
			}
			if on := (network.Interface{Name: "eth0", ARP: true, Subnets: eth0.Subnets}); d.StandIn != "" && (len(d.Scope.Absent) != 1 || !d.Scope.Includes(on, vipAddr)) {
				t.Errorf("%s: %s stands in on %+v", name, d.StandIn, d.Scope)
			}
		}
	}
}

// An address stays with a node that is away although others could own it, and moves when that node is dead.
func TestAbsenceMovesNoAddress(t *testing.T) {
	s := newSpeakers("n1", "n2", "n3")
	s.config(mustConfig(t, []*v1beta1.IPAddressPool{pool("lan", "192.0.2.0/24")}, advertisement("all", v1beta1.L2AdvertisementSpec{})))
	s.nodes(nodeFacts(readyNode("n1"), readyNode("n2"), readyNode("n3")))
	n1, n2, n3 := alive("n1", on("eth0", "192.0.2.0/24")), alive("n2", on("eth0", "192.0.2.0/24")), alive("n3", on("eth0", "192.0.2.0/24"))
	s.members(n1, n2, n3)
	a := netip.MustParseAddr("192.0.2.1")
	for range 50 {
		s.service(a.String(), anywhere(a.String()))
		a = a.Next()
	}
	s.agree(t)
	before := s.owners(t)
	if before["n2"] < 10 {
		t.Fatalf("n2 owns %d of the addresses", before["n2"])
	}
	away := n2
	away.Away = true
	s.members(n1, away, n3)
	stoodIn := 0
	for _, c := range s.agree(t)["n1"] {
		if c.New.Owner != c.Old.Owner || c.New.Owner != "n2" || c.New.StandIn == "" || c.New.StandIn == "n2" {
			t.Errorf("when n2 went away %+v became %+v", c.Old, c.New)
		}
		stoodIn++
	}
	if stoodIn != before["n2"] {
		t.Errorf("%d of %d addresses are stood in for", stoodIn, before["n2"])
	}
	s.members(n1, n2, n3)
	s.agree(t)
	if after := s.owners(t); !maps.Equal(before, after) {
		t.Errorf("when n2 is back the owners are %v, before %v", after, before)
	}
	s.members(n1, n3)
	s.agree(t)
	if after := s.owners(t); after["n1"]+after["n3"] != 50 || after["n1"] < before["n1"] || after["n3"] < before["n3"] {
		t.Errorf("when n2 is gone the owners are %v, before %v", after, before)
	}
}

// The owner's speaker is away, and its kernel does not answer on the link. Without the majority, another heir may have been faster.
func TestHeirWithoutMajorityReplacesAbsentOwnerOnceAddressIsFree(t *testing.T) {
	for _, c := range []struct {
		name    string
		members int // that the heir sees, with itself and the owner
		answers network.MAC
	}{
		{name: "the majority does not ask", members: 5},
		{name: "the heir of the other side answers", members: 2, answers: macOf("n5")},
		{name: "the stand-in of the other side answers", members: 2, answers: macOf("n2")},
	} {
		t.Run(c.name, func(t *testing.T) {
			s, members := twoNetworks(t)
			heir, addr := s.planners["n1"], netip.MustParseAddr("192.0.2.101")
			members[1].Away = true
			s.service(addr.String(), holds(cluster.Backends{Nodes: map[string]int{"n1": 1, "n2": 1}}, addr.String()))
			heir.SetMembers(members[:c.members])
			heir.Plan(s.now)
			heir.facts.Silent = map[network.Neighbor]bool{{Interface: "eth0", MAC: macOf("n2")}: true}
			plan := heir.Plan(s.now)

			if c.answers != (network.MAC{}) {
				heir.facts.Answers = map[netip.Addr]network.Answer{addr: {MAC: c.answers}}
				s.now = s.now.Add(2 * patience)
				plan = heir.Plan(s.now)
				if d := heir.Decision(addr); d.Owner != "n2" || d.AnsweredBy("n1") {
					t.Fatalf("a host answers for the address, and the decision is %+v", d)
				}
				heir.facts.Answers = silence(plan.Questions)
				heir.Plan(s.now)
			}
			if d := heir.Decision(addr); d.Owner != "n1" {
				t.Errorf("no host answers, and the decision is %+v", d)
			}
		})
	}
}

func TestAbsentMemberWithoutNodeOwnsNothing(t *testing.T) {
	p := newNode("n1")
	p.SetConfig(mustConfig(t, []*v1beta1.IPAddressPool{pool("lan", "192.0.2.0/24")}, advertisement("all", v1beta1.L2AdvertisementSpec{
		NodeSelectors: []metav1.LabelSelector{{MatchLabels: map[string]string{corev1.LabelHostname: "n2"}}}})))
	p.SetNodes(nodeFacts(readyNode("n1")))
	gone := alive("n2", on("eth0", "192.0.2.0/24"))
	gone.Away = true
	p.SetMembers([]network.Member{alive("n1", on("eth0", "192.0.2.0/24")), gone})
	p.SetService(key("shop"), anywhere("192.0.2.100"))
	p.Plan(epoch)
	if d := p.Decision(netip.MustParseAddr("192.0.2.100")); d.Owner != "" || d.StandIn != "" {
		t.Errorf("%+v", d)
	}
}
