package report

import (
	"fmt"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/service"
)

// Each step follows the advice of the one before, or undoes its effect.
func TestExplainSaysOnWhichNodesConnectionsDepend(t *testing.T) {
	const onlyPod = "only the node of a connection's pod"
	s := routed("Established", "Established", "Established")
	svc, lan := &s.Services[0], &v1beta1.L2Advertisement{ObjectMeta: metav1.ObjectMeta{Name: "lan"}}
	svc.Status.Conditions = []metav1.Condition{{Type: service.ConditionAllocated, Status: metav1.ConditionTrue}}
	s.Resources.BGPAdvertisements, s.Resources.L2Advertisements = nil, []*v1beta1.L2Advertisement{lan}
	features := &v1beta1.Features{Steering: v1beta1.Feature{State: v1beta1.FeatureActive}}
	for i := range s.Speakers {
		s.Speakers[i].Status.Features = features
		s.Speakers[i].Status.Interfaces = []v1beta1.SpeakerInterface{{Name: "eth0", ARP: true, Subnets: []string{"192.0.2.0/24"}}}
	}
	s.EndpointSlices[0].Endpoints = nil
	addPod := func(node string) {
		s.EndpointSlices[0].Endpoints = append(s.EndpointSlices[0].Endpoints, discoveryv1.Endpoint{NodeName: &node})
	}
	addHints := func() {
		for i, e := range s.EndpointSlices[0].Endpoints {
			s.EndpointSlices[0].Endpoints[i].Hints = &discoveryv1.EndpointHints{ForNodes: []discoveryv1.ForNode{{Name: *e.NodeName}}}
		}
	}
	moveTo := func(node string) {
		s.AnnouncementSlices = []v1beta1.AnnouncementSlice{slice(node, "0s 192.0.2.1 Owner L2")}
	}
	for _, step := range []struct {
		do   func()
		want string
	}{
		{func() { addPod("n2"); moveTo("n1") }, "forwards it there: n1 [to leave only the pod's node, run heraldctl move 192.0.2.1 --to n2]"},
		{func() { s.AnnouncementSlices[0].Announcements[0].Stays = v1beta1.StaysFlows }, "stays on node n1: a move would break SCTP"},
		{func() {}, "[to leave only the pod's node, set distribution: AllNodes in the advertisement]"},
		{func() { s.AnnouncementSlices[0].Announcements[0].Stays = v1beta1.StaysUntested }, "node, set externalTrafficPolicy: Local"},
		{func() { features.Steering.Reason = v1beta1.ReasonPacketsRewritten }, "can break when they move: "},
		{func() { features.Steering.Reason = ""; moveTo("n2") }, onlyPod},
		{func() { addPod("n3") }, "set distribution: AllNodes in the advertisement and trafficDistribution: PreferSameNode in the Service]"},
		{func() { lan.Spec.Distribution = v1beta1.DistributionAllNodes }, "n2, n3 [to leave only the pod's node, set trafficDistribution"},
		{func() { svc.Annotations[corev1.AnnotationTopologyMode] = "Auto" }, "PreferSameNode in the Service, and remove the Service's annotation"},
		{func() { svc.Spec.TrafficDistribution = new("PreferSameNode") }, "node, remove the Service's annotation service.kubernetes.io/topology-mode"},
		{func() { delete(svc.Annotations, corev1.AnnotationTopologyMode); addHints() }, onlyPod},
		{func() { lan.Spec.FollowPods = new(false) }, "n1 [to leave only the pod's node, set followPods: true in the advertisement]"},
		{func() { features.Steering.State = v1beta1.FeatureOff; moveTo("n1") }, "set externalTrafficPolicy: Local"},
		{func() { svc.Spec.ExternalTrafficPolicy = "Local" }, onlyPod},
	} {
		step.do()
		copied := *s // a Snapshot remembers what it has computed
		if got := fmt.Sprint(Explain(&copied, svc).Steps); !strings.Contains(got, step.want) {
			t.Errorf("want %q in %s", step.want, got)
		}
	}
}

func TestExplainSaysWhichServicesExceedAShare(t *testing.T) {
	s := spread("TCP affinity AllNodes")
	oldest, newer := &s.Services[0], &s.Services[200]
	const exceeds = "namespace default exceeds its share"
	for _, c := range []struct {
		memory int64
		svc    *corev1.Service
		want   string
	}{
		{0, newer, "distributed to 3 nodes"},
		{64 << 20, oldest, "distributed to 1 node"},
		{64 << 20, newer, "distributed to 20 nodes"},
	} {
		s.Speakers[0].Status.Features.DividedMemory = c.memory
		got := fmt.Sprint(Explain(s, c.svc).Steps)
		if !strings.Contains(got, c.want) || strings.Contains(got, exceeds) != (c.memory > 0 && c.svc == newer) {
			t.Errorf("with %d bytes, explain shows %s for %s, want %q", c.memory, got, c.svc.Name, c.want)
		}
	}
}

func TestNodeThatRoutersAvoidIsNamedOnlyAfterItsCordon(t *testing.T) {
	s := routed("Established", "Established")
	s.Services[0].Status.Conditions = []metav1.Condition{{Type: service.ConditionAllocated, Status: metav1.ConditionTrue}}
	s.AnnouncementSlices = []v1beta1.AnnouncementSlice{slice("n2", "0s 192.0.2.1 Owner BGP")}
	s.AnnouncementSlices[0].Announcements[0].Stays = v1beta1.StaysAvoided
	for _, isCordoned := range []bool{true, false} {
		s.Nodes[1].Spec.Unschedulable = isCordoned
		for command, got := range map[string]any{"explain": Explain(s, &s.Services[0]).Steps, "status": state(s).Summary()} {
			if strings.Contains(fmt.Sprint(got), "avoid node n2 after its cordon") == isCordoned {
				t.Errorf("n2 is cordoned: %t, and %s shows %v", isCordoned, command, got)
			}
		}
	}
}

func TestConnectionsOfACordonedNodeAreShown(t *testing.T) {
	s := routed("Established", "Established")
	s.Nodes[0].Spec.Unschedulable, s.Speakers[0].Status.Connections = true, new(int32(50))
	for command, got := range map[string]any{
		"status":   state(s).Summary(),
		"speakers": SpeakerTable(Speakers(s)).Rows,
		"simulate": Simulate(s, Change{Drain: []string{"n1"}}).Serving,
	} {
		if !strings.Contains(fmt.Sprint(got), "50 connections") {
			t.Errorf("%s shows %v", command, got)
		}
	}
	if got := Simulate(s, Change{Drain: []string{"n2"}}).Serving; len(got) > 0 {
		t.Errorf("another node is drained, and simulate shows %v", got)
	}
}
