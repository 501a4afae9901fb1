package serving

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/cluster/clustertest"
	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/planner/plannertest"
	"heraldlb.io/herald/internal/steering"
)

// The same nodes are asked first with 12 nodes and with 100.
func TestFewNodesAreAskedInAClusterOfAnySize(t *testing.T) {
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
		{"routers send it to all nodes", bgp, anywhere(vip), nil, nil, []string{"n1", "n4", "n5"}},
		{"routers send it to nodes with pods, and one had some", bgp, local, []string{"n5"}, []string{"n4", "n5", "n8"}, []string{"n1", "n4"}},
		{"routers send it to selected nodes", "BGPAdvertisement all {" + selector + "}", anywhere(vip), nil, []string{"n5", "n7"}, []string{"n1", "n5"}},
		{"all nodes serve it, so that the order of its bucket is best", "L2Advertisement all {distribution: AllNodes}", anywhere(vip), []string{"n5"}, nil, []string{"n1", "n4", "n5"}},
		{"nodes with pods serve it together", "L2Advertisement all {distribution: AllNodes}", local, []string{"n2"}, []string{"n2", "n4", "n8"}, []string{"n1", "n4"}},
		{"selected nodes serve it together", "L2Advertisement all {distribution: AllNodes, " + selector + "}", anywhere(vip), nil, []string{"n5", "n7"}, []string{"n1", "n5"}},
	} {
		for _, size := range []int{12, 100} {
			tableOf := func(node string) steering.Table {
				p := largeCluster(node, size, c.lingering)
				p.Owns = func(netip.Addr) bool { return node == "n1" && c.advertisement == arp }
				p.SetConfig(plannertest.ParseConfig(t, "IPAddressPool lan {addresses: [192.0.2.0/24]}", c.advertisement,
					"BGPPeer router {peerAddress: 192.0.2.1, peerASN: 64513, myASN: 64512}"))
				p.SetService(shop, c.service)
				table, _ := p.Update(epoch.Add(time.Minute))
				return table
			}
			var asked []string
			for next := tableOf("n1").Likely[vipAddr].First; next != ""; next = tableOf(next).Likely[vipAddr].Next {
				asked = append(asked, next)
			}
			servers := slices.DeleteFunc([]string{"n1", "n4", "n5"}, func(node string) bool { return tableOf(node).Lingers(vipAddr) })
			if !slices.Equal(asked, c.asked) || !slices.Equal(servers, c.servers) {
				t.Errorf("%s, %d nodes: %v are asked first and %v serve, want %v and %v", c.story, size, asked, servers, c.asked, c.servers)
			}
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
		m.Health.Steers = true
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
