package serving

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"heraldlb.io/herald/internal/cluster/clustertest"
	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/planner/plannertest"
	"heraldlb.io/herald/internal/steering"
)

// steeringNodes returns the planner of the first of three nodes that steer, and have a router.
func steeringNodes(t *testing.T, advertisement, cordoned string) speaker {
	p, n1, n2, n3 := threeNodes(t)
	n1.Health.Steers, n2.Health.Steers, n3.Health.Steers = true, true, true
	p.SetMembers([]network.Member{n1, n2, n3})
	p.SetConfig(plannertest.ParseConfig(t, "IPAddressPool lan {addresses: [192.0.2.0/24]}", advertisement,
		"BGPPeer router {peerAddress: 192.0.2.1, peerASN: 64513, myASN: 64512}"))
	nodes := []*corev1.Node{readyNode("n1"), readyNode("n2"), readyNode("n3")}
	for _, n := range nodes {
		n.Spec.Unschedulable = n.Name == cordoned
	}
	p.SetNodes(nodeFacts(nodes...))
	return p
}

func TestNodesWithPodsServeTCPAndUDP(t *testing.T) {
	const all = "[{n1 0} {n2 0} {n3 0}]"
	sameNode := corev1.ServiceSpec{TrafficDistribution: new(corev1.ServiceTrafficDistributionPreferSameNode)}
	affinity := corev1.ServiceSpec{SessionAffinity: "ClientIP"}
	for _, c := range []struct {
		story, pods, cordoned, setting string
		spec                           corev1.ServiceSpec
		want                           string
	}{
		{story: "kube-proxy spreads the connections", pods: "a@n1 b@n1 c@n2 d@n3?", want: "[{n1 1} {n2 1}]"},
		{story: "each node keeps them", pods: "a@n1 b@n1 c@n2 d@n3!", spec: sameNode, want: "[{n1 2} {n2 1}]"},
		{story: "the last pod terminates", pods: "a@n3!", want: "[{n3 1}]"},
		{story: "the pod's node has no speaker", pods: "a@n9", want: all},
		{story: "a cordoned node would forward", pods: "a@n1 b@n2", cordoned: "n1", want: "[{n2 1}]"},
		{story: "it has the only pod", pods: "a@n1", cordoned: "n1", want: "[{n1 1}]"},
		{story: "it serves only its own pod", pods: "a@n1 b@n2", cordoned: "n1", spec: sameNode, want: "[{n1 1} {n2 1}]"},
		{story: "pods do not matter", pods: "a@n1", setting: "followPods: false", want: all},
		{story: "clients are bound to pods", pods: "a@n1 b@n2", spec: affinity, want: "[{n1 0} {n2 0}]"},
		{story: "neither a cordon nor readiness unbinds them", pods: "a@n1 b@n1 c@n2?", cordoned: "n1", spec: affinity, want: "[{n1 0} {n2 0}]"},
		{story: "they are bound, and pods do not matter", pods: "a@n1", setting: "followPods: false", spec: affinity, want: all},
	} {
		for _, kind := range []string{"L2Advertisement", "BGPAdvertisement"} {
			p := steeringNodes(t, kind+" all {distribution: AllNodes, "+c.setting+"}", c.cordoned)
			svc := plannertest.Service("shop", "Cluster", vip)
			svc.Spec.Ports = []corev1.ServicePort{{Port: 443}, {Port: 443, Protocol: "UDP"}, {Port: 443, Protocol: "SCTP"}}
			svc.Spec.TrafficDistribution, svc.Spec.SessionAffinity = c.spec.TrafficDistribution, c.spec.SessionAffinity
			p.SetService(shop, clustertest.WithPods(svc, strings.Fields(c.pods)...))
			table, _ := p.Update(epoch)
			set := table.Sets[table.Addresses[vipAddr]]
			if fmt.Sprint(set.ForTCP()) != c.want || !slices.Equal(set.UDP, set.TCP) || fmt.Sprint(set.Nodes) != all {
				t.Errorf("%s, %s: the set is %+v, want %s for TCP and UDP, and all nodes for SCTP", c.story, kind, set, c.want)
			}
		}
	}
}

func TestCordonedNextHopPassesOnNewConnections(t *testing.T) {
	for _, c := range []struct {
		story, pods, cordoned string
		policy                corev1.ServiceExternalTrafficPolicy
		want                  string // the nodes for SCTP and for TCP
	}{
		{"the pod is elsewhere", "a@n3", "n1", "Cluster", "[{n1 1}] [{n2 1} {n3 1}]"},
		{"the pod is here", "a@n1", "n1", "Cluster", "[] []"},
		{"connections stay with its own pod", "a@n1 b@n3", "n1", "Local", "[] []"},
		{"another node is cordoned", "a@n3", "n2", "Cluster", "[] []"},
	} {
		p := steeringNodes(t, "BGPAdvertisement all {}", c.cordoned)
		svc := plannertest.Service("shop", c.policy, vip)
		svc.Spec.Ports = []corev1.ServicePort{{Port: 443}, {Port: 443, Protocol: "SCTP"}}
		p.SetService(shop, clustertest.WithPods(svc, strings.Fields(c.pods)...))
		table, _ := p.Update(epoch)
		if set := table.Sets[table.Addresses[vipAddr]]; fmt.Sprint(set.Nodes, set.TCP) != c.want {
			t.Errorf("%s: n1 has the set %v, want %s", c.story, set, c.want)
		}
	}
}

func TestCordonNeedsOneSet(t *testing.T) {
	p := steeringNodes(t, "BGPAdvertisement all {}", "n1")
	for i, pods := range []string{"a@n2", "a@n3", "a@n2 b@n3", "a@n1 b@n2"} {
		svc := plannertest.Service(fmt.Sprint("s", i), "Cluster", fmt.Sprint("192.0.2.", 100+i))
		p.SetService(plannertest.Key(svc.Name), clustertest.WithPods(svc, strings.Fields(pods)...))
	}
	if table, _ := p.Update(epoch); len(table.Sets) != 1 || slices.Contains(slices.Collect(maps.Values(table.Addresses)), steering.EntryNode) {
		t.Errorf("the addresses %v have the sets %v", table.Addresses, table.Sets)
	}
}

// Earlier builds divide the buckets of Set.Nodes in the same way, so an upgrade moves none of this traffic.
func TestOnlyTCPHasFewBuckets(t *testing.T) {
	const local, all, withPods = "[{n1 1} {n2 2}]", "[{n1 0} {n2 0} {n3 0}]", "[{n1 1} {n2 1}]"
	for _, c := range []struct {
		policy       corev1.ServiceExternalTrafficPolicy
		protocol     corev1.Protocol
		earlierRules bool
		tcp, udp     string
		others       string
	}{
		{policy: "Cluster", protocol: "TCP", tcp: withPods, udp: "[]", others: "[]"},
		{policy: "Cluster", protocol: "UDP", tcp: withPods, udp: withPods, others: "[]"},
		{policy: "Cluster", protocol: "UDP", earlierRules: true, tcp: withPods, udp: "[]", others: all},
		{policy: "Cluster", protocol: "SCTP", tcp: withPods, udp: "[]", others: all},
		{policy: "Local", protocol: "TCP", tcp: local, udp: "[]", others: "[]"},
		{policy: "Local", protocol: "TCP", earlierRules: true, tcp: "[]", udp: "[]", others: local},
		{policy: "Local", protocol: "UDP", tcp: local, udp: "[]", others: local},
	} {
		p := steeringNodes(t, "L2Advertisement all {distribution: AllNodes}", "")
		members := slices.Collect(maps.Values(p.Members))
		members[0].Health.SeesEarlierRules = c.earlierRules
		p.SetMembers(members)
		svc := plannertest.Service("shop", c.policy, vip)
		svc.Spec.Ports = []corev1.ServicePort{{Port: 443, Protocol: c.protocol}}
		p.SetService(shop, clustertest.WithPods(svc, "a@n1", "b@n2", "c@n2"))
		table, _ := p.Update(epoch)
		if set := table.Entry(vipAddr).Set; fmt.Sprint(set.TCP, set.UDP, set.Nodes) != fmt.Sprint(c.tcp, " ", c.udp, " ", c.others) {
			t.Errorf("%+v: the set is %+v", c, set)
		}
	}
}
