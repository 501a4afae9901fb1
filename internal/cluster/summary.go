package cluster

import (
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/api/v1beta1"
)

// AnnotationDrain on a Node asks its speaker to hand over its addresses, unless the value is "false". It is for taking a node out of
// service without cordoning it.
const AnnotationDrain = "heraldlb.io/drain"

// DrainAndReset is the value of AnnotationDrain that also resets the node's connections, once it announces no address.
const DrainAndReset = "reset-connections"

// drainTaints are the taints of a node that is about to be removed.
var drainTaints = []string{
	"ToBeDeletedByClusterAutoscaler",
	"node.cloudprovider.kubernetes.io/shutdown",
	corev1.TaintNodeOutOfService,
}

// shutdownMessage is in the message of the condition Ready while a node shuts down. The kubelet sets no reason for it.
const shutdownMessage = "node is shutting down"

// Summarize returns the NodeSummary of a Node, which the controller writes for the speakers of other nodes.
func Summarize(n *corev1.Node) *v1beta1.NodeSummary {
	s := &v1beta1.NodeSummary{
		ObjectMeta: metav1.ObjectMeta{
			Name: n.Name, Labels: n.Labels,
			OwnerReferences: []metav1.OwnerReference{{APIVersion: "v1", Kind: "Node", Name: n.Name, UID: n.UID}},
		},
		KubeletPort:   n.Status.DaemonEndpoints.KubeletEndpoint.Port,
		Unschedulable: n.Spec.Unschedulable, Draining: n.DeletionTimestamp != nil,
		Taints: lastingTaints(n),
	}
	if v, ok := n.Annotations[AnnotationDrain]; ok && v != "false" {
		s.Draining = true
	}
	for _, t := range n.Spec.Taints {
		s.Draining = s.Draining || slices.Contains(drainTaints, t.Key)
	}
	for _, c := range n.Status.Conditions {
		switch c.Type {
		case corev1.NodeReady:
			s.Ready = c.Status == corev1.ConditionTrue
			s.Draining = s.Draining || !s.Ready && strings.Contains(c.Message, shutdownMessage)
		case corev1.NodeNetworkUnavailable:
			s.NetworkUnavailable = c.Status == corev1.ConditionTrue
		}
	}
	for _, a := range n.Status.Addresses {
		if a.Type == corev1.NodeInternalIP && len(s.Addresses) < v1beta1.MaxNodeAddresses {
			s.Addresses = append(s.Addresses, a.Address)
		}
	}
	return s
}

// lastingTaints returns the taints that can keep the pods of a DaemonSet away. These pods tolerate all taints that Kubernetes sets for the
// conditions of a node.
func lastingTaints(n *corev1.Node) (out []corev1.Taint) {
	for _, t := range n.Spec.Taints {
		if t.Effect != corev1.TaintEffectPreferNoSchedule && !strings.HasPrefix(t.Key, "node.kubernetes.io/") {
			out = append(out, corev1.Taint{Key: t.Key, Value: t.Value, Effect: t.Effect})
		}
	}
	return out
}
