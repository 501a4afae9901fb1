package serving

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/cluster/clustertest"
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
	for i := range 70 {
		addr := addressOf(1 + i)
		svc := clustertest.Holds(cluster.Backends{Nodes: map[string]int{"n3": 1 + i}}, addr.String())
		svc.Affinity, svc.CreationTimestamp = true, time.Time{}.Add(-time.Second)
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
