package speaker

import (
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"

	"heraldlb.io/herald/internal/steering"
)

// The API server's news and the signal take different ways, so either can be first.
func TestConnectionsAreResetAlsoIfTheNodeChangesAfterTheSignal(t *testing.T) {
	cordon := func(n *corev1.Node) { n.Spec.Unschedulable = true }
	reportShutdown := func(n *corev1.Node) {
		n.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionFalse, Message: "node is shutting down"}}
	}
	for _, c := range []struct {
		story  string
		change func(*corev1.Node)
		ending steering.Ending
		resets bool
	}{
		{"a cordon, and the node shuts down", cordon, steering.Shutdown, true},
		{"the kubelet reports the shutdown", reportShutdown, steering.Shutdown, true},
		{"a cordon, and the speaker restarts", cordon, steering.Restart, false},
		{"only the kubelet is silent", func(*corev1.Node) {}, steering.Shutdown, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			container, signal := &fakeSteering{status: steers}, make(chan struct{})
			w := newWorldWith(t, func(l *Loop) {
				l.SteerBy(container)
				l.EndsBy(func() steering.Ending { <-signal; return c.ending })
			})
			w.serve("web", anywhere("192.0.2.100"))
			w.ring.become(nil, alive("n2"))
			time.Sleep(steeringPatience)
			w.announces("before the signal", "192.0.2.100")

			w.stop()
			synctest.Wait()
			n1 := readyNode("n1", "192.0.2.11")
			c.change(n1)
			w.node(n1)
			close(signal)
			w.announces("after the signal", "")
			if _, resets := container.table.Kept[netip.MustParseAddr("192.0.2.100")]; resets != c.resets {
				t.Errorf("%s: the container is to reset the connections: %t, want %t", c.story, resets, c.resets)
			}
		})
	}
}
