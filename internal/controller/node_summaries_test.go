package controller

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/e2etest/virtual"
	"heraldlb.io/herald/e2etest/wait"
)

func TestEachNodeHasSummary(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.node("n1")
		stop := w.start("")
		w.node("n2")
		says := func(when, node string, what func(*v1beta1.NodeSummary) bool) {
			t.Helper()
			wait.For(t, when, func() bool {
				s := w.NodeSummary(node)
				return s != nil && what(s)
			})
		}
		there := func(s *v1beta1.NodeSummary) bool { return len(s.OwnerReferences) == 1 && !s.Unschedulable }
		says("a Node that was there has a summary", "n1", there)
		says("a new Node has a summary", "n2", there)

		ready := func(n *corev1.Node) {
			n.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue, LastHeartbeatTime: metav1.Now()}}
		}
		w.EditNode("n1", ready)
		says("a Node becomes Ready", "n1", func(s *v1beta1.NodeSummary) bool { return s.Ready })
		before := w.NodeSummary("n1").ResourceVersion
		for range 5 {
			w.EditNode("n1", ready)
		}
		w.EditNode("n2", func(n *corev1.Node) { n.Labels = map[string]string{"rack": "r2"} })
		says("a Node has another label", "n2", func(s *v1beta1.NodeSummary) bool { return s.Labels["rack"] == "r2" })
		if w.NodeSummary("n1").ResourceVersion != before {
			t.Error("heartbeats change the summary")
		}

		w.Delete("nodesummaries", "", "n1")
		says("a deleted summary is restored", "n1", func(s *v1beta1.NodeSummary) bool { return s.Ready })

		stop()
		w.EditNode("n1", func(n *corev1.Node) { n.Labels = map[string]string{"rack": "r1"} })
		time.Sleep(50 * time.Millisecond)
		if w.NodeSummary("n1").Labels["rack"] != "" {
			t.Error("a controller that does not lead writes")
		}
		w.start("")
		says("the next leader catches up", "n1", func(s *v1beta1.NodeSummary) bool { return s.Labels["rack"] == "r1" })
	})
}

// Another client writes summaries too, for example a second Herald of another version.
func TestRevertedSummaryIsRewrittenWithIncreasingDelays(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.node("n1")
		w.start("")
		wait.For(t, "the Node has a summary", func() bool { return w.NodeSummary("n1") != nil })
		rival, undone := w.Client(), 0
		for end := time.Now().Add(time.Second); time.Now().Before(end); time.Sleep(time.Millisecond) {
			if s := w.NodeSummary("n1"); !s.Unschedulable {
				if s.Unschedulable = true; rival.WriteNodeSummary(t.Context(), s) == nil {
					undone++
				}
			}
		}
		if undone < 2 || undone > 6 {
			t.Errorf("rewritten %d times in a second, want 2 to 6", undone)
		}
	})
}
