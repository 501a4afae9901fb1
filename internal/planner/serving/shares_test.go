package serving

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/cluster/clustertest"
	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/planner/plannertest"
	"heraldlb.io/herald/internal/steering"
)

// traffic has a Service's spec for each kind of traffic.
var traffic = []corev1.ServiceSpec{
	{Ports: []corev1.ServicePort{{Port: 443}}},
	{Ports: []corev1.ServicePort{{Port: 443, Protocol: "UDP"}}},
	{Ports: []corev1.ServicePort{{Port: 53, Protocol: "UDP"}}},
	{Ports: []corev1.ServicePort{{Port: 443, Protocol: "SCTP"}}},
	{Ports: []corev1.ServicePort{{Port: 443}}, SessionAffinity: "ClientIP"},
	{Ports: []corev1.ServicePort{{Port: 443, Protocol: "UDP"}}, SessionAffinity: "ClientIP"},
	{Ports: []corev1.ServicePort{{Port: 443}}, TrafficDistribution: new(corev1.ServiceTrafficDistributionPreferSameNode)},
}

func serviceWith(spec corev1.ServiceSpec, policy corev1.ServiceExternalTrafficPolicy, addr netip.Addr, pods ...string) cluster.Service {
	svc := plannertest.Service(addr.String(), policy, addr.String())
	svc.Spec.Ports, svc.Spec.SessionAffinity, svc.Spec.TrafficDistribution = spec.Ports, spec.SessionAffinity, spec.TrafficDistribution
	return clustertest.WithPods(svc, pods...)
}

// useUpShare gives the namespace of all Services more buckets than fit. They are older than any other.
func useUpShare(p speaker) {
	p.Shares.Memory = 1
	for i := range 20 {
		addr := addressOf(1 + i)
		svc := serviceWith(corev1.ServiceSpec{SessionAffinity: "ClientIP"}, "Cluster", addr, fmt.Sprint("a@other", i))
		svc.CreationTimestamp = time.Time{}.Add(-time.Second)
		p.SetService(plannertest.Key(addr.String()), svc)
	}
}

// planShop plans a Service with pods on the owner n1, and on n2.
func planShop(p speaker, spec corev1.ServiceSpec, policy corev1.ServiceExternalTrafficPolicy, now time.Time) *steering.Entry {
	p.Owner = func(netip.Addr) string { return "n1" }
	p.SetService(shop, serviceWith(spec, policy, vipAddr, "a@n1", "b@n2"))
	table, _ := p.Update(now)
	return table.Entry(vipAddr)
}

// Nodes with another limit still distribute it, so the same nodes must be asked for its connections.
func TestAddressBeyondAShareIsPlannedAsWithAnotherAdvertisement(t *testing.T) {
	const asked = "{distribution: AllNodes}"
	for policy, like := range map[corev1.ServiceExternalTrafficPolicy]string{
		"Cluster": "{distribution: AllNodes, followPods: false}",
		"Local":   "{distribution: EntryNode}",
	} {
		for _, kind := range []string{"L2Advertisement a ", "BGPAdvertisement a "} {
			for _, cordoned := range []string{"", "n1", "n2"} {
				for _, spec := range traffic {
					beyond, other := steeringNodes(t, kind+asked, cordoned), steeringNodes(t, kind+like, cordoned)
					useUpShare(beyond)
					got, want := planShop(beyond, spec, policy, epoch), planShop(other, spec, policy, epoch)
					within := planShop(steeringNodes(t, kind+asked, cordoned), spec, policy, epoch)
					want.Search, want.Served = within.Search, within.Served
					got.FlowSearch, want.FlowSearch = steering.Search{}, steering.Search{} // see the next test
					if !got.Equal(want) || beyond.SurvivesMoves(vipAddr) != other.SurvivesMoves(vipAddr) {
						t.Errorf("%s, %s, cordoned %q, %v, affinity %q: it has %+v and survives moves: %t, want %+v",
							policy, kind, cordoned, spec.Ports, spec.SessionAffinity, got, beyond.SurvivesMoves(vipAddr), want)
					}
				}
			}
		}
	}
}

// The youngest flows are in no report yet. Later, a question for each new flow would use the limit that all tenants share.
func TestFormerServingNodeIsAskedForFlowsUntilItHasReported(t *testing.T) {
	p, udp := steeringNodes(t, "L2Advertisement a {distribution: AllNodes}", ""), traffic[1]
	now := epoch
	asked := func(after time.Duration) string {
		now = now.Add(after)
		return fmt.Sprint(planShop(p, udp, "Local", now).FlowSearch.Ask)
	}
	asked(0)
	if got := asked(time.Minute); got != "[]" {
		t.Errorf("while the address has buckets, %s are asked", got)
	}
	useUpShare(p)
	if got := asked(time.Second); got != "[n2]" {
		t.Errorf("when it exceeds the share, %s are asked, want n2", got)
	}
	if got := asked(2 * steering.Settling); got != "[]" {
		t.Errorf("after its report, %s are asked", got)
	}
}

// manyNodes returns a planner among some nodes. Some are cordoned, and some do not steer.
func manyNodes(t *testing.T, random *rand.Rand, count int, rules network.Rules) speaker {
	p := steeringNodes(t, "L2Advertisement all {distribution: AllNodes}", "")
	var members []network.Member
	var nodes []*corev1.Node
	for i := range count {
		m, n := p.Members["n1"], readyNode(fmt.Sprint("n", i+1))
		m.Node, m.Health.Rules, m.Health.Steers, n.Spec.Unschedulable = n.Name, rules, random.IntN(8) > 0, random.IntN(8) == 0
		members, nodes = append(members, m), append(nodes, n)
	}
	p.SetNodes(nodeFacts(nodes...))
	p.SetMembers(members)
	return p
}

// The shares rest on a count that does not look at the nodes.
func TestTableHasNoMoreBucketsThanTheSharesCount(t *testing.T) {
	for seed := range uint64(4 * len(traffic) * 6) {
		random := rand.New(rand.NewPCG(seed, 3))
		policy := []corev1.ServiceExternalTrafficPolicy{"Cluster", "Local"}[seed%2]
		rules := []network.Rules{network.FlowRules, network.AnsweringRules}[seed/2%2]
		spec, nodes := traffic[int(seed/4)%len(traffic)], []int{4, 8, 30}[random.IntN(3)]
		p := manyNodes(t, random, nodes, rules)
		for i := range 100 {
			var pods []string
			for pod := range 1 + random.IntN(nodes) {
				pods = append(pods, fmt.Sprintf("%c@n%d%s", 'A'+pod, 1+random.IntN(nodes), []string{"", "", "", "?", "!"}[random.IntN(5)]))
			}
			p.SetService(plannertest.Key(fmt.Sprint(i)), serviceWith(spec, policy, addressOf(i), pods...))
		}
		table, _ := p.Update(epoch)
		sizes := map[string]int{}
		for _, set := range table.Sets {
			for _, g := range set.Groups() {
				sizes[g.Name()] = g.Size()
			}
		}
		buckets := 0
		for _, size := range sizes {
			buckets += size
		}
		const common = 2 * steering.Buckets // for all nodes, and for those without a cordon
		if counted := p.Shares.Load().Buckets; buckets == 0 || buckets > counted+common {
			t.Errorf("seed %d: the table has %d buckets, and the shares count %d", seed, buckets, counted)
		}
	}
}
