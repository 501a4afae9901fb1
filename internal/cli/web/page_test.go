package web

import (
	"net/netip"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	eventsv1 "k8s.io/api/events/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/internal/cli/report"
	"heraldlb.io/herald/internal/service"
)

// Whoever can write events in one namespace cannot add them to the history of an address in another.
func TestHistoryOmitsEventsOfOtherServices(t *testing.T) {
	event := func(namespace, name string) eventsv1.Event {
		return eventsv1.Event{ObjectMeta: metav1.ObjectMeta{Namespace: namespace}, ReportingController: "heraldlb.io/speaker", Note: "192.0.2.10 moved from node n1 to n2",
			Regarding: corev1.ObjectReference{Kind: "Service", Namespace: namespace, Name: name}}
	}
	svc := corev1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "front"}}
	svc.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: "192.0.2.10"}}
	s := &report.Snapshot{Services: []corev1.Service{svc}, Events: []eventsv1.Event{event("shop", "front"), event("tenant", "other")}}
	for _, v := range []View{{Address: "192.0.2.10"}, {Service: "shop/front"}} {
		c := contentOf(s, v)
		if len(c.History) != 1 || c.History[0].Name != "shop/front" {
			t.Errorf("%+v: %+v, want the event of its own Service", v, c.History)
		}
	}
}

func TestPageListsTheAddressesOfNodes(t *testing.T) {
	node := corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "n1"}}
	node.Status.Addresses = []corev1.NodeAddress{{Address: "192.0.2.11"}}
	svc := corev1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "front"}}
	held := []service.Held{{Addr: netip.MustParseAddr("192.0.2.11"), Pool: "nodes", Origin: service.OnNode}}
	svc.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: "192.0.2.11"}}
	svc.Status.Conditions = []metav1.Condition{{
		Type: service.ConditionAllocated, Status: metav1.ConditionTrue, Message: service.AllocationMessage(true, held, nil, nil),
	}}
	s := &report.Snapshot{Services: []corev1.Service{svc}, Nodes: []corev1.Node{node}}
	parts, err := contentOf(s, View{}).render()
	const want = "<td>192.0.2.11</td><td>shop/front</td><td>n1</td><td>the node itself"
	if err != nil || !strings.Contains(parts["addresses"], want) {
		t.Errorf("%s, %v; want a row with %s", parts["addresses"], err, want)
	}
}
