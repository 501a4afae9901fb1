// Package reporttest has a cluster with problems, for tests of heraldctl's answers.
package reporttest

import (
	"fmt"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/cli/report"
	"heraldlb.io/herald/internal/service"
)

// LargeCluster returns a cluster with 300 nodes and 5,000 Services. The node node-137 is dead, the router core-2 is down, and no advertisement
// selects two of the Services.
func LargeCluster(now time.Time) *report.Snapshot {
	const nodes, dead = 300, 137
	at := func(before time.Duration) metav1.Time { return metav1.NewTime(now.Add(-before)) }
	s := &report.Snapshot{Now: now, Cluster: "prod-eu", Namespace: "herald-system", Deployment: &appsv1.Deployment{Status: appsv1.DeploymentStatus{ReadyReplicas: 1}}}
	for i := range nodes {
		name := fmt.Sprintf("node-%03d", i)
		ready := corev1.NodeCondition{Type: corev1.NodeReady, Status: corev1.ConditionTrue, LastTransitionTime: at(48 * time.Hour)}
		sp := v1beta1.Speaker{ObjectMeta: metav1.ObjectMeta{Name: name}, Status: v1beta1.SpeakerStatus{
			Conditions: []metav1.Condition{{Type: v1beta1.SpeakerReady, Status: metav1.ConditionTrue}},
			Gossip:     v1beta1.GossipStatus{Majority: true},
			Features:   &v1beta1.Features{Steering: v1beta1.Feature{State: v1beta1.FeatureActive}},
			Interfaces: []v1beta1.SpeakerInterface{{Name: "eth0", Subnets: []string{"10.16.0.0/12"}}},
			Sessions: []v1beta1.BGPSession{
				{Peer: "core-1", State: "Established", Since: at(24 * time.Hour)},
				{Peer: "core-2", State: "Idle", Since: at(10 * time.Minute), LastError: "connection refused"},
			},
		}}
		switch i {
		case dead:
			ready.Status, ready.LastTransitionTime = corev1.ConditionUnknown, at(31*time.Minute)
		case dead + 1, dead + 2, dead + 3: // its witnesses
			sp.Status.Gossip.Missing = []string{fmt.Sprintf("node-%03d", dead)}
		}
		s.Speakers = append(s.Speakers, sp)
		s.Nodes = append(s.Nodes, corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: name}, Status: corev1.NodeStatus{Conditions: []corev1.NodeCondition{ready}}})
		s.AnnouncementSlices = append(s.AnnouncementSlices, v1beta1.AnnouncementSlice{ObjectMeta: metav1.ObjectMeta{Name: name}, NodeName: name})
	}
	for i := range 5000 {
		addr := fmt.Sprintf("10.20.%d.%d", i/256, i%256)
		svc := corev1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: fmt.Sprintf("team-%02d", i%50), Name: fmt.Sprintf("svc-%04d", i), Annotations: map[string]string{service.AnnotationPool: "lan"}}}
		svc.Spec.Type = corev1.ServiceTypeLoadBalancer
		svc.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: addr}}
		svc.Status.Conditions = []metav1.Condition{{Type: service.ConditionAllocated, Status: metav1.ConditionTrue, Message: "Holds " + addr + " from pool lan"}}
		s.Services = append(s.Services, svc)
		a := v1beta1.Announcement{Namespace: svc.Namespace, Name: svc.Name, Address: addr, Role: v1beta1.RoleOwner, Protocol: v1beta1.ProtocolL2, Since: metav1.NewMicroTime(now.Add(-time.Hour))}
		if i == 4321 || i == 4322 {
			a.Role, a.Protocol, a.Reason, a.Since = v1beta1.RoleNone, "", v1beta1.ReasonNoAdvertisement, metav1.NewMicroTime(now.Add(-20*time.Minute))
			a.Message = fmt.Sprintf("no accepted L2Advertisement or BGPAdvertisement selects pool lan and Service %s/%s: create one", svc.Namespace, svc.Name)
		}
		slice := &s.AnnouncementSlices[(i%nodes+1)%dead]
		slice.Announcements = append(slice.Announcements, a)
	}
	lan := &v1beta1.IPAddressPool{ObjectMeta: metav1.ObjectMeta{Name: "lan"}}
	lan.Spec.Addresses = []string{"10.20.0.0/16"}
	lan.Status.Conditions = []metav1.Condition{{Type: "Available", Status: metav1.ConditionTrue}}
	s.Resources.Pools = append(s.Resources.Pools, lan)
	return s
}
