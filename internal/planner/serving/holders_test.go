package serving

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/cluster/clustertest"
	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/planner/plannertest"
	"heraldlb.io/herald/internal/steering"
)

// The same nodes are asked with 12 nodes and with 100.
func TestOnlyHoldersAreAskedInAClusterOfAnySize(t *testing.T) {
	const (
		arp      = "L2Advertisement all {}"
		bgp      = "BGPAdvertisement all {}"
		selector = "nodeSelectors: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [n1, n5, n7]}]}]"
	)
	local := clustertest.Holds(cluster.Backends{Nodes: map[string]int{"n1": 1, "n4": 2, "n8": 1}}, vip)
	for _, c := range []struct {
		story         string
		advertisement string
		service       cluster.Service
		lingering     []string
		asked         []string // by n1, in this order
		servers       []string // of n1, n4 and n5, which do not report their connections
	}{
		{"the address has never moved", arp, anywhere(vip), nil, nil, []string{"n1"}},
		{"three nodes have owned it", arp, anywhere(vip), []string{"n9", "n2", "n5"}, []string{"n2", "n5", "n9"}, []string{"n1"}},
		{"routers send it to nodes with pods, and one had some", bgp, local, []string{"n5"}, []string{"n4", "n5", "n8"}, []string{"n1", "n4"}},
		{"routers send it to selected nodes", "BGPAdvertisement all {" + selector + "}", anywhere(vip), nil, []string{"n5", "n7"}, []string{"n1", "n5"}},
		{"nodes with pods serve it together", "L2Advertisement all {distribution: AllNodes}", local, []string{"n2"}, []string{"n2", "n4", "n8"}, []string{"n1", "n4"}},
		{"selected nodes serve it together", "L2Advertisement all {distribution: AllNodes, " + selector + "}", anywhere(vip), nil, []string{"n5", "n7"}, []string{"n1", "n5"}},
	} {
		for _, size := range []int{12, 100} {
			tableOf := func(node string) steering.Table {
				p := largeCluster(node, size, c.lingering)
				if c.advertisement == arp {
					p.Owner = func(netip.Addr) string { return "n1" }
				}
				p.SetConfig(plannertest.ParseConfig(t, "IPAddressPool lan {addresses: [192.0.2.0/24]}", c.advertisement,
					"BGPPeer router {peerAddress: 192.0.2.1, peerASN: 64513, myASN: 64512}"))
				p.SetService(shop, c.service)
				table, _ := p.Update(epoch.Add(time.Minute))
				return table
			}
			var asked []string
			for _, s := range tableOf("n1").Searches {
				asked = append(asked, s.Ask...)
			}
			servers := slices.DeleteFunc([]string{"n1", "n4", "n5"}, func(node string) bool { return tableOf(node).Lingers(vipAddr) })
			if !slices.Equal(asked, c.asked) || !slices.Equal(servers, c.servers) {
				t.Errorf("%s, %d nodes: %v are asked and %v serve, want %v and %v", c.story, size, asked, servers, c.asked, c.servers)
			}
		}
	}
}

// n1 looks for connections to an address that n3 has owned.
func TestNodeIsAskedUntilItReportsNoConnections(t *testing.T) {
	type change func(n3 *network.Member)
	var (
		away      change = func(m *network.Member) { m.Away, m.Health.Steers = true, false }
		starting  change = func(m *network.Member) { m.Health.Steers = false }
		lingers   change = func(m *network.Member) { m.Health.Lingering.Add(vipAddr) }
		removed   change = func(m *network.Member) { m.Health.Steers, m.Health.Rules = false, network.NoRules }
		earlier   change = func(m *network.Member) { m.Health.Rules = network.PassingRules }
		returning change = func(m *network.Member) { m.Health.Steers, m.Health.Rules = false, network.PassingRules }
		earliest  change = func(m *network.Member) { m.Health.Rules = network.NoRules }
		stepsBack change = func(m *network.Member) { removed(m); m.Health.SteppedBack = true }
		noProxy   change = func(m *network.Member) { m.Health.ServicePathDown = true }
		flushed   change = func(m *network.Member) { noProxy(m); m.Health.Flushed = true }
		unplugged change = func(m *network.Member) { m.Health.Interfaces = []network.Interface{on("mgmt0", "198.18.0.0/24")} }
		plugged   change = func(m *network.Member) {
			m.Health.Interfaces = append(slices.Clone(m.Health.Interfaces), on("mgmt0", "198.18.0.0/24"))
		}
		dead change = func(m *network.Member) { m.Node = "" }
	)
	const ask, copies, last, nobody = "[n3] [] ", "[] [n3] ", "[] [] n3", ""
	type step struct {
		after time.Duration
		owner string
		n3    change // nil if it steers, and reports no connections
		want  string
	}
	for story, steps := range map[string][]step{
		"it has no connections":         {{0, "n3", nil, ask}, {0, "n1", nil, ask}, {cacheTime, "n1", nil, nobody}},
		"it has some":                   {{0, "n3", nil, ask}, {0, "n1", lingers, ask}, {cacheTime, "n1", lingers, ask}, {0, "n1", nil, nobody}},
		"a third node gets the address": {{0, "n3", nil, ask}, {0, "n2", nil, "[n2 n3] [] "}, {reportTime, "n2", nil, "[n2] [] "}},
		"its speaker is away": {{0, "n1", nil, nobody}, {0, "n1", away, ask}, {time.Hour, "n1", starting, ask},
			{0, "n1", nil, ask}, {returnTime, "n1", nil, nobody}},
		"it dies, and starts without rules": {
			{0, "n3", nil, ask}, {time.Minute, "n1", dead, nobody}, {time.Minute, "n1", starting, nobody}, {0, "n1", lingers, ask}},
		"it gets the container": {
			{0, "n3", removed, last}, {time.Hour, "n1", removed, last}, {time.Hour, "n1", starting, last}, {0, "n1", lingers, ask}},
		"it has never had the address, nor the container": {{0, "n1", removed, nobody}, {time.Minute, "n1", starting, nobody}},
		"it loses the container":                          {{0, "n3", nil, ask}, {0, "n3", removed, last}},
		"its probes are lost":                             {{0, "n3", nil, ask}, {0, "n3", stepsBack, nobody}},
		"it loses kube-proxy, and then its rules":         {{0, "n3", noProxy, ask}, {0, "n1", flushed, nobody}},
		"it loses the clients' network":                   {{0, "n3", plugged, ask}, {0, "n1", unplugged, nobody}, {0, "n1", plugged, ask}},
		"it returns to 9a0b47c":                           {{0, "n1", nil, nobody}, {0, "n1", returning, copies}, {0, "n1", earlier, copies}},
		"it is upgraded from 9a0b47c":                     {{0, "n3", earlier, copies}, {0, "n3", starting, copies}, {0, "n3", nil, ask}},
		"it is upgraded from a build before that":         {{0, "n3", earliest, nobody}, {0, "n3", starting, nobody}, {0, "n3", nil, ask}},
	} {
		p, now := largeCluster("n1", 3, nil), epoch
		distribute(t, p, v1beta1.DistributionEntryNode)
		p.SetService(shop, anywhere(vip))
		n1, n2, n3 := p.Members["n1"], p.Members["n2"], p.Members["n3"]
		p.State.Update(now.Add(-time.Minute))
		for i, step := range steps {
			members := []network.Member{n1, n2, n3}
			if step.n3 != nil {
				step.n3(&members[2])
			}
			p.SetMembers(slices.DeleteFunc(members, func(m network.Member) bool { return m.Node == "" }))
			p.Owner, now = func(netip.Addr) string { return step.owner }, now.Add(step.after)
			got := ""
			if table, _ := p.Update(now); len(table.Searches) > 0 {
				got = fmt.Sprintf("%v %v %s", table.Searches[0].Ask, table.Searches[0].Copy, table.Searches[0].Last)
			}
			if got != step.want {
				t.Errorf("%s, step %d: the search is %q, want %q", story, i+1, got, step.want)
			}
		}
	}
}

// While n1 was cut off, the pod on n2 has moved to n3. n1 learns that only after it has rejoined the ring.
func TestNodeThatWasCutOffDoesNotRelyOnItsEndpoints(t *testing.T) {
	p, now := largeCluster("n1", 3, nil), epoch
	distribute(t, p, v1beta1.DistributionAllNodes)
	p.SetService(shop, clustertest.Holds(cluster.Backends{Nodes: map[string]int{"n1": 1, "n2": 1}}, vip))
	all := []network.Member{p.Members["n1"], p.Members["n2"], p.Members["n3"]}
	p.Update(now)
	p.SetMembers(all[:1])
	now = now.Add(time.Hour)
	p.Update(now)
	p.SetMembers(all)
	for _, step := range []struct {
		after time.Duration
		asked []string
	}{{0, []string{"n2", "n3"}}, {catchUpTime / 2, []string{"n2", "n3"}}, {catchUpTime, []string{"n2"}}} {
		if table, _ := p.Update(now.Add(step.after)); len(table.Searches) != 1 || !slices.Equal(table.Searches[0].Ask, step.asked) {
			t.Errorf("after %v, the searches are %+v, want one that asks %v", step.after, table.Searches, step.asked)
		}
	}
}

// Other nodes do not know its pods. They stop asking it unless it reports its connections.
func TestFormerOwnerWhosePodsCallOutReportsItsConnections(t *testing.T) {
	p := largeCluster("n2", 3, nil)
	distribute(t, p, v1beta1.DistributionEntryNode)
	p.Owner = func(netip.Addr) string { return "n1" }
	svc := anywhere(vip)
	svc.Egress, svc.Pods = v1beta1.EgressPreferred, map[netip.Addr]string{netip.MustParseAddr("10.244.2.2"): "n2"}
	p.SetService(shop, svc)
	if table, _ := p.Update(epoch); !table.Lingers(vipAddr) {
		t.Error("the node does not look for its connections")
	}
}

// The container is removed from n2, and then from the owner n3. For another second, n3 sends packets to n1.
func TestNodeThatHasLostItsRulesLastIsAsked(t *testing.T) {
	p, now := largeCluster("n1", 3, nil), epoch
	distribute(t, p, v1beta1.DistributionAllNodes)
	p.SetService(shop, anywhere(vip))
	p.Owner = func(netip.Addr) string { return "n3" }
	members := []network.Member{p.Members["n1"], p.Members["n2"], p.Members["n3"]}
	p.Update(now)
	for i := 1; i < len(members); i++ {
		members[i].Health.Steers, members[i].Health.Rules = false, network.NoRules
		p.SetMembers(members)
		now = now.Add(4 * time.Second)
		if table, _ := p.Update(now); len(table.Searches) != 1 || table.Searches[0].Last != members[i].Node {
			t.Errorf("%s has lost its rules, and the searches are %+v", members[i].Node, table.Searches)
		}
	}
}

// It would drop the packet, and the client would hang.
func TestNodeWithoutRulesAndEndpointsIsNotAsked(t *testing.T) {
	p := largeCluster("n1", 3, nil)
	distribute(t, p, v1beta1.DistributionEntryNode)
	n3 := p.Members["n3"]
	n3.Health.Steers, n3.Health.Rules = false, network.NoRules
	p.SetMembers([]network.Member{p.Members["n1"], p.Members["n2"], n3})
	for _, step := range []struct {
		owner, endpoint string
		asked           bool
	}{{"n3", "n3", true}, {"n1", "n3", true}, {"n1", "n1", false}} {
		p.Owner = func(netip.Addr) string { return step.owner }
		p.SetService(shop, clustertest.Holds(cluster.Backends{Nodes: map[string]int{step.endpoint: 1}}, vip))
		if table, _ := p.Update(epoch); len(table.Searches) > 0 != step.asked {
			t.Errorf("%s owns the address and %s has the endpoint: the searches are %+v", step.owner, step.endpoint, table.Searches)
		}
	}
}

// largeCluster returns the planner of one of many nodes. Some of them have lingering connections to vip, and n3 has some to another address.
func largeCluster(self string, size int, lingering []string) speaker {
	p, nodes := newSpeaker(self), map[string]cluster.Node{}
	var members []network.Member
	for i := range size {
		eth0 := on("eth0", "192.0.2.0/24")
		eth0.IPv4 = netip.AddrFrom4([4]byte{192, 0, 2, byte(101 + i)})
		m := alive(fmt.Sprint("n", i+1), eth0)
		m.Addr = netip.AddrPortFrom(eth0.IPv4, 7947)
		m.Health.Steers, m.Health.Rules = true, network.FlowRules
		if slices.Contains(lingering, m.Node) {
			m.Health.Lingering.Add(vipAddr)
		}
		if m.Node == "n3" {
			m.Health.Lingering.Add(vipAddr.Prev())
		}
		members, nodes[m.Node] = append(members, m), cluster.NodeOf(readyNode(m.Node))
	}
	p.SetNodes(nodes)
	p.SetMembers(members)
	return p
}
