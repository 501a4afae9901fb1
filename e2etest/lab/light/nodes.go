package light

import (
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/internal/kube/kubetest/apiserver"
)

// monitorGrace is how long a node may send no heartbeat before it is NotReady.
const monitorGrace = 20 * time.Second

// monitorGap is the time between two rounds that shows that the API server was stopped or frozen.
const monitorGap = 5 * time.Second

// nodeMonitor knows for how long nodes have been able to send heartbeats. Kubernetes' node controller restarts after an outage of the
// API server, and then gives each node the whole grace again.
type nodeMonitor struct{ began, lastRound time.Time }

// watch sets nodes without recent heartbeats, and their pods, to not ready.
func (m *nodeMonitor) watch(c controllers, now time.Time) {
	if now.Sub(m.lastRound) > monitorGap {
		m.began = now
	}
	m.lastRound = now
	if now.Sub(m.began) < monitorGrace {
		return
	}
	nodes := list[corev1.Node](c.Server, "nodes") // before the Leases, so that a node that has just become Ready has one
	renewed := map[string]time.Time{}
	for _, l := range list[coordinationv1.Lease](c.Server, "leases") {
		if l.Namespace == corev1.NamespaceNodeLease && l.Spec.RenewTime != nil {
			renewed[l.Name] = l.Spec.RenewTime.Time
		}
	}
	for _, n := range nodes {
		if !nodeReady(n) || now.Sub(renewed[n.Name]) < monitorGrace {
			continue
		}
		silent := corev1.NodeCondition{Type: corev1.NodeReady, Status: corev1.ConditionUnknown, Reason: "NodeStatusUnknown", Message: "Kubelet stopped posting node status.", LastTransitionTime: metav1.Time{Time: now}}
		edit(c.Server, apiserver.Ref{Resource: "nodes", Name: n.Name, Subresource: "status"}, func(n *corev1.Node) {
			n.Status.Conditions = []corev1.NodeCondition{silent}
		})
		for _, p := range list[corev1.Pod](c.Server, "pods") {
			if p.Spec.NodeName == n.Name && podReady(p) {
				edit(c.Server, podStatus(p), func(p *corev1.Pod) { setReady(p, corev1.ConditionFalse, now) })
			}
		}
	}
}

func nodeReady(n *corev1.Node) bool {
	for _, c := range n.Status.Conditions {
		if c.Type == corev1.NodeReady {
			return c.Status == corev1.ConditionTrue
		}
	}
	return false
}

func podReady(p *corev1.Pod) bool {
	for _, c := range p.Status.Conditions {
		if c.Type == corev1.PodReady {
			return c.Status == corev1.ConditionTrue
		}
	}
	return false
}

func podStatus(p *corev1.Pod) apiserver.Ref {
	return apiserver.Ref{Resource: "pods", Namespace: p.Namespace, Name: p.Name, Subresource: "status"}
}

// setReady sets the condition Ready. If its status is the same, the condition stays unchanged.
func setReady(p *corev1.Pod, to corev1.ConditionStatus, now time.Time) {
	for i, c := range p.Status.Conditions {
		if c.Type == corev1.PodReady {
			if c.Status != to {
				p.Status.Conditions[i] = corev1.PodCondition{Type: corev1.PodReady, Status: to, LastTransitionTime: metav1.Time{Time: now}}
			}
			return
		}
	}
	p.Status.Conditions = append(p.Status.Conditions, corev1.PodCondition{Type: corev1.PodReady, Status: to, LastTransitionTime: metav1.Time{Time: now}})
}
