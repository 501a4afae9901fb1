package light

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/internal/kube/kubetest/apiserver"
)

// Otherwise all pods stop being ready for a moment, and kube-proxy ends their UDP sessions.
func TestOutageOfTheAPIServerDoesNotCountAgainstNodes(t *testing.T) {
	c := controllers{apiserver.New()}
	defer c.Close()
	if err := c.Create("nodes", &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "n1"}}); err != nil {
		t.Fatal(err)
	}
	edit(c.Server, apiserver.Ref{Resource: "nodes", Name: "n1", Subresource: "status"}, func(n *corev1.Node) {
		n.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}}
	})
	var monitor nodeMonitor
	now := time.Now()
	monitor.watch(c, now)
	now = now.Add(time.Minute)
	for silent := time.Duration(0); silent <= monitorGrace; silent += time.Second {
		monitor.watch(c, now.Add(silent))
		if got, want := nodeReady(list[corev1.Node](c.Server, "nodes")[0]), silent < monitorGrace; got != want {
			t.Fatalf("%v after the outage, a node without heartbeats is ready: %v, want %v", silent, got, want)
		}
	}
}
