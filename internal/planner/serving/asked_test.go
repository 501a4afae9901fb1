package serving

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/cluster/clustertest"
	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/planner/plannertest"
)

// withManagement returns the planner of n1, which owns vip, and three members that gossip on a second network. All have
// connections to the address.
func withManagement(t *testing.T) (p speaker, members []network.Member) {
	names := []string{"n1", "n2", "n3"}
	p = largeCluster("n1", len(names), names)
	for i, name := range names {
		m, mgmt0 := p.Members[name], on("mgmt0", "198.18.0.0/24")
		mgmt0.IPv4 = netip.AddrFrom4([4]byte{198, 18, 0, byte(i + 1)})
		m.Addr, m.Health.Interfaces = netip.AddrPortFrom(mgmt0.IPv4, 7947), append(slices.Clone(m.Health.Interfaces), mgmt0)
		members = append(members, m)
	}
	distribute(t, p, v1beta1.DistributionEntryNode)
	p.SetService(shop, anywhere(vip))
	p.SetMembers(members)
	p.Owner = func(netip.Addr) string { return "n1" }
	p.Update(epoch)
	return p, members
}

// n3 answers on the clients' network all the time.
func TestNodeThatIsOutOfTheClusterIsNotAsked(t *testing.T) {
	p, members := withManagement(t)
	now := epoch
	for _, step := range []struct {
		story                string
		after                time.Duration
		inRing               int // the first members
		unattended, notReady bool
		asked                bool
	}{
		{story: "the ring loses it, and may lose the others next", after: time.Hour, inRing: 2, asked: true},
		{story: "it does not", after: cluster.PartingTime, inRing: 2},
		{story: "it returns", after: time.Hour, inRing: 3, asked: true},
		{story: "the ring's switch fails", after: time.Hour, inRing: 1, asked: true},
		{story: "that goes on", after: time.Hour, inRing: 1, asked: true},
		{story: "the first member is back", inRing: 2, asked: true},
		{story: "n3 is not", after: 10 * time.Second, inRing: 2},
		{story: "now it is", inRing: 3, asked: true},
		{story: "only its speaker is missing", inRing: 2, unattended: true, asked: true},
		{story: "that goes on", after: time.Hour, inRing: 2, unattended: true, asked: true},
		{story: "its kubelet is silent too", inRing: 2, unattended: true, notReady: true, asked: true},
		{story: "that goes on, and probes decide", after: time.Hour, inRing: 2, unattended: true, notReady: true, asked: true},
	} {
		nodes := maps.Clone(p.Nodes)
		n3 := nodes["n3"]
		n3.NotReady = step.notReady
		nodes["n3"], now = n3, now.Add(step.after)
		p.SetNodes(nodes)
		p.SetMembers(members[:step.inRing])
		if step.unattended {
			p.Unattended = members[2:]
		}
		if table, _ := p.Update(now); slices.Contains(table.Searches[0].Ask, "n3") != step.asked {
			t.Errorf("%s: the searches are %+v", step.story, table.Searches)
		}
	}
}

// n2 has no speaker, so the ring has no majority without n3.
func TestNodeIsLeftBehindIfMostKernelsStillAnswer(t *testing.T) {
	for _, c := range []struct {
		story      string
		unattended int
		after      time.Duration
		asked      bool
	}{
		{"n2 may be missed next", 1, cluster.PartingTime, true},
		{"it is not", 1, cluster.PassingTime, false},
		{"the network has failed for all", 0, time.Hour, true},
	} {
		p, members := withManagement(t)
		p.SetMembers(members[:1])
		p.Unattended = members[1:][:c.unattended]
		p.Update(epoch.Add(time.Hour))
		if table, _ := p.Update(epoch.Add(time.Hour + c.after)); slices.Contains(table.Searches[0].Ask, "n3") != c.asked {
			t.Errorf("%s: the searches are %+v", c.story, table.Searches)
		}
	}
}

// Nothing can show whether such a node still forwards, and it would send no packet back.
func TestNodeWithoutRulesSpeakerAndKubeletIsNotAsked(t *testing.T) {
	p, members := withManagement(t)
	members[2].Health.Steers, members[2].Health.Rules = false, network.NoRules
	p.SetMembers(members[:2])
	p.Unattended = members[2:]
	for _, notReady := range []bool{false, true, false} {
		nodes := maps.Clone(p.Nodes)
		nodes["n3"] = cluster.Node{Name: "n3", NotReady: notReady}
		p.SetNodes(nodes)
		if table, _ := p.Update(epoch); (table.Searches[0].Last == "n3") == notReady {
			t.Errorf("its kubelet is silent: %t; the searches are %+v", notReady, table.Searches)
		}
	}
}

func TestNodeIsSkippedOnlyIfItsConnectionsNeedWhatItHasLost(t *testing.T) {
	for _, c := range []struct {
		policy       corev1.ServiceExternalTrafficPolicy
		pods, exit   string
		first, later bool // n3 is asked
	}{
		{"Local", "a@n1 b@n3?", "eth0", true, true},
		{"Local", "a@n1 b@n3?", "mgmt0", true, false},
		{"Cluster", "b@n3?", "eth0", true, true},
		{"Cluster", "a@n1 b@n3?", "eth0", true, false},
		{"Cluster", "a@n1", "eth0", false, false},
	} {
		p, members := withManagement(t)
		members[2].Health.NoReturnPath = true
		p.SetMembers(members)
		p.SetExits([]string{c.exit})
		p.SetService(shop, clustertest.WithPods(plannertest.Service("shop", c.policy, vip), strings.Fields(c.pods)...))
		p.SetMembers(members[:2])
		asked := func(after time.Duration) bool {
			table, _ := p.Update(epoch.Add(time.Hour + after))
			return slices.Contains(table.Searches[0].Ask, "n3")
		}
		asked(0)
		if first, later := asked(10*time.Second), asked(cluster.PassingTime); first != c.first || later != c.later {
			t.Errorf("%+v: n3 is asked at first: %t, and later: %t", c, first, later)
		}
	}
}

func TestFormerOwnerIsAskedWhileClientsMayHaveItsMAC(t *testing.T) {
	p, members := withManagement(t)
	for i := range members {
		members[i].Health.Lingering = network.AddressFilter{}
	}
	p.SetMembers(members)
	for _, owner := range []string{"n2", "n1"} {
		p.Owner = func(netip.Addr) string { return owner }
		p.Update(epoch)
	}
	table, wake := p.Update(epoch.Add(time.Hour))
	if len(table.Searches) != 1 || !slices.Equal(table.Searches[0].Ask, []string{"n2"}) {
		t.Errorf("the former owner reports no connections, and the searches are %+v", table.Searches)
	}
	if table, _ = p.Update(wake); len(table.Searches) > 0 {
		t.Errorf("all ARP entries have expired, and the searches are %+v", table.Searches)
	}
}

func TestPodsOfKeptConnectionsAreListedInAnyCondition(t *testing.T) {
	p, _ := withManagement(t)
	p.SetService(shop, clustertest.WithPods(plannertest.Service("shop", "Cluster", vip), "a@n1", "b@n2?", "c@n3!"))
	if got := p.Kept(vipAddr, true, Keeping{Draining: true}).Listed; len(got) != 3 {
		t.Errorf("the pods are %v, want all three", got)
	}
}

func TestPathsAreThoseThatSearchesTake(t *testing.T) {
	p, members := withManagement(t)
	expect := func(story, want string) {
		t.Helper()
		p.SetMembers(members)
		table, _ := p.Update(epoch)
		if got := fmt.Sprint(p.Paths(table, []string{"eth0"})); got != want {
			t.Errorf("%s: the paths are %s, want %s", story, got, want)
		}
	}
	expect("all share the clients' network", "[{{eth0 true} n2} {{eth0 true} n3}]")
	members[2].Health.Interfaces = []network.Interface{on("eth0", "10.0.0.0/24"), members[2].Health.Interfaces[1]}
	expect("n3 is in another rack", "[{{eth0 true} n2} {{mgmt0 true} n3}]")
	p.Owner = func(netip.Addr) string { return "n2" }
	expect("no requests arrive here", "[]")
	members[2].Away = true
	expect("the speaker of n3 is away, so its rules may not know this node", "[{{mgmt0 true} n3}]")
	if table, _ := p.Update(epoch); !slices.Equal(table.Away, []string{"n3"}) || len(table.Unattended) > 0 {
		t.Errorf("the container is told that %v are away, and %v unattended", table.Away, table.Unattended)
	}
	p.Unattended = members[2:]
	members = members[:2]
	expect("n3 has no speaker, and may have lost its rules", "[{{mgmt0 true} n3}]")
}

func TestNodeThatHasSeenRewrittenPacketsIsStillAsked(t *testing.T) {
	p, members := withManagement(t)
	members[2].Health.SawRewrite = true
	p.SetMembers(members)
	if table, _ := p.Update(epoch); table.RewrittenAt != "n3" || !slices.Contains(table.Searches[0].Ask, "n3") {
		t.Errorf("the witness is %q, and the searches are %+v", table.RewrittenAt, table.Searches)
	}
}

func TestConnectionsAreKeptOnlyWhileOtherNodesGetTheNewOnes(t *testing.T) {
	p, members := withManagement(t)
	some, none := members[0].Health.Lingering, network.AddressFilter{}
	for _, c := range []struct {
		story, owner   string
		lingering      network.AddressFilter
		draining, kept bool
	}{
		{"the address has moved", "n2", some, false, true},
		{"the connections have ended", "n2", none, false, false},
		{"the address is back", "n1", some, false, false},
		{"the node is drained", "n1", none, true, true},
	} {
		p.Owner = func(netip.Addr) string { return c.owner }
		table, _ := p.Update(epoch)
		if kept := p.Kept(vipAddr, table.Served[vipAddr], Keeping{c.lingering, c.draining}) != nil; kept != c.kept {
			t.Errorf("%s: connections are kept: %t", c.story, kept)
		}
	}
}

// The rules answer the questions of a node that returns only on the links of their Table.
func TestLinkStaysInTheTableAfterItsLastPeer(t *testing.T) {
	p, members := withManagement(t)
	for i := range members[1:] {
		members[1+i].Health.Interfaces = members[1+i].Health.Interfaces[1:]
	}
	p.SetMembers(members)
	if table, _ := p.Update(epoch); len(table.Links) != 2 || len(table.Links[0].Peers) > 0 {
		t.Errorf("the links are %+v, want eth0 without peers, and mgmt0", table.Links)
	}
}
