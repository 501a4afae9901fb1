package report

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/service"
)

// rented returns a cluster whose Service web has both addresses of the node n1, which is behind NAT.
func rented() *Snapshot {
	node, speaker := corev1.Node{}, v1beta1.Speaker{}
	node.Name, speaker.Name = "n1", "n1"
	node.Status.Addresses = []corev1.NodeAddress{
		{Type: corev1.NodeExternalIP, Address: "203.0.113.11"}, {Type: corev1.NodeInternalIP, Address: "192.0.2.11"},
	}
	speaker.Status.ExternalIPs = []v1beta1.ExternalIP{{Address: "203.0.113.11"}}
	svc, pool := loadBalancer("web"), poolOf("nodes")
	svc.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: "203.0.113.11"}, {IP: "192.0.2.11"}}
	svc.Status.Conditions = []metav1.Condition{{
		Type: service.ConditionAllocated, Status: metav1.ConditionTrue,
		Message: "Uses addresses of nodes: 203.0.113.11 and 192.0.2.11 from pool nodes",
	}}
	pool.Spec.Nodes = &v1beta1.PoolNodes{Ports: []string{"80"}}
	s := &Snapshot{Now: now, Nodes: []corev1.Node{node}, Speakers: []v1beta1.Speaker{speaker}, Services: []corev1.Service{svc}}
	s.Resources.Pools = []*v1beta1.IPAddressPool{pool}
	return s
}

func TestExplainSaysWhatNATMeans(t *testing.T) {
	s := rented()
	if got := fmt.Sprint(Explain(s, &s.Services[0])); !strings.Contains(got, "ExternalDNS publishes both") {
		t.Errorf("behind NAT: %s", got)
	}
	s.Speakers[0].Status.ExternalIPs[0].OnInterface = true
	if got := fmt.Sprint(Explain(s, &s.Services[0])); strings.Contains(got, "NAT") {
		t.Errorf("with the address on an interface: %s", got)
	}
	s.Speakers = nil
	if got := fmt.Sprint(Explain(s, &s.Services[0])); !strings.Contains(got, "set addressType: Both") {
		t.Errorf("without a report: %s", got)
	}
}

func TestAddressesOfNodesAreListedButDoNotMove(t *testing.T) {
	s := rented()
	if got := WithNodes(s, Filter{IP: netip.MustParseAddr("192.0.2.11")}); len(got) != 1 || got[0].Node != "n1" {
		t.Errorf("the list has %+v", got)
	}
	if got := Announcements(s, Filter{Node: "n1"}); len(got) > 0 {
		t.Errorf("a drain would wait for %+v, which cannot move", got)
	}
	if got := Relocations(s, []netip.Addr{netip.MustParseAddr("192.0.2.11")}, "n2"); !strings.Contains(got[0].Obstacle, "cannot move") {
		t.Errorf("a move has the result %+v", got)
	}
}

func TestPoolOfNodesWithCiliumIsReported(t *testing.T) {
	for proxy, want := range map[v1beta1.ServiceProxy]bool{v1beta1.ProxyCilium: true, v1beta1.ProxyOther: false} {
		s := rented()
		s.Speakers[0].Status.ServiceProxy = proxy
		if got := fmt.Sprint(Diagnose(s)); strings.Contains(got, "that includes SSH") != want {
			t.Errorf("with the proxy %s: %s", proxy, got)
		}
	}
}
