package speaker

import (
	"fmt"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/planner/plannertest"
)

func TestSpeakerReportsWhichExternalIPsAreOnAnInterface(t *testing.T) {
	n := plannertest.Node("n1", "192.0.2.11")
	for _, address := range []string{"10.0.0.11", "203.0.113.11"} { // the driver has private addresses
		n.Status.Addresses = append(n.Status.Addresses, corev1.NodeAddress{Type: corev1.NodeExternalIP, Address: address})
	}
	state := cluster.New("n1")
	state.SetNodes(map[string]cluster.Node{"n1": cluster.NodeOf(n)})
	host := hostPart{basePart: basePart{&shared{node: "n1", state: state, announcer: &fakeDriver{}}}}
	var status v1beta1.SpeakerStatus
	host.addStatus(&status)
	if got, want := fmt.Sprint(status.ExternalIPs), "[{10.0.0.11 true} {203.0.113.11 false}]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
