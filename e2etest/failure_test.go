package e2etest

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/e2etest/install"
)

// restartGrace is the restart grace in these tests, instead of the default of 30 s. It is longer than a restart takes on a
// busy machine.
const restartGrace = 8 * time.Second

// The addresses of a node stay there while its speaker is absent for less than the restart grace: new and established
// connections work, and the node answers ARP requests and Neighbor Solicitations. After the grace, the addresses move, and
// no new connection fails.
func TestRestartGrace(t *testing.T) {
	belongsTo(t, lightPart)
	const node = "n1"
	addrs := serviceOn(t, "away", 61, node)

	t.Run("a rolling update with a new gossip key moves nothing", func(t *testing.T) {
		tr := startTraffic(t, addrs, 20)
		addGossipKey(t)
		for _, n := range cluster.Nodes() {
			waitForMetrics(t, n, "herald_gossip_keys 2")
		}
		restartSpeakers(t, restartGrace)
		waitForGossip(t)
		tr.waitForConnections(t, 50)
		checkStayed(t, tr.stopAndCheck(t), node)
	})
	// The next subtests need the short grace too, so this is no cleanup of the first one.
	t.Cleanup(func() { restartSpeakers(t, 0); waitForGossip(t) })

	t.Run("a killed speaker that restarts moves nothing", func(t *testing.T) {
		tr := startTraffic(t, addrs, 20)
		if err := cluster.Kill(t.Context(), node+"/speaker"); err != nil {
			t.Fatal(err)
		}
		within(t, time.Minute, func(ctx context.Context) error {
			pod, err := speakerPod(ctx, node)
			if err == nil && pod.Status.ContainerStatuses[0].RestartCount != 1 {
				err = fmt.Errorf("speaker %s was restarted %d times, want once", pod.Name, pod.Status.ContainerStatuses[0].RestartCount)
			}
			return err
		})
		waitForGossip(t)
		tr.waitForConnections(t, 50)
		checkStayed(t, tr.stopAndCheck(t), node)
	})

	t.Run("a speaker that hangs longer than the grace loses its addresses", func(t *testing.T) {
		tr := startTraffic(t, addrs, 0)
		freeze(t, node+"/speaker")
		tr.waitForMove(t, node)
		tr.waitForConnections(t, 50)
		tr.resumed = time.Now()
		thaw(t, node+"/speaker")
		waitForGossip(t)
		tr.waitForConnections(t, 50)
		// A speaker that resumes answers the queued requests first, and then learns that it has lost the addresses.
		at := owners(t, addrs)
		for i, nodes := range tr.stopAndCheck(t) {
			if nodes[0] != node || at[i] == node || len(nodes) > 3 || nodes[1] != at[i] {
				t.Errorf("%v answered for %s, which %s announces now; want %s and then one other", nodes, addrs[i], at[i], node)
			}
		}
		checkMoveEvents(t, "away", addrs, node, at, "NotAlive")
	})
}

// addGossipKey adds a new key before the one that the speakers use. It is never removed, because speakers may use it.
func addGossipKey(t *testing.T) {
	t.Helper()
	secrets := kube.CoreV1().Secrets(install.Namespace)
	secret, err := secrets.Get(t.Context(), "herald-gossip", metav1.GetOptions{})
	if err != nil {
		t.Fatal(err)
	}
	secret.Data["key"] = slices.Concat([]byte(rand.Text()+"\n"), secret.Data["key"])
	if _, err := secrets.Update(t.Context(), secret, metav1.UpdateOptions{}); err != nil {
		t.Fatal(err)
	}
}

// restartSpeakers restarts all speakers with a rolling update that sets their restart grace; 0 is the default.
func restartSpeakers(t *testing.T, grace time.Duration) {
	t.Helper()
	env := `{"name":"HERALD_RESTART_GRACE","$patch":"delete"}`
	if grace > 0 {
		env = fmt.Sprintf(`{"name":"HERALD_RESTART_GRACE","value":%q}`, grace)
	}
	_, err := kube.AppsV1().DaemonSets(install.Namespace).Patch(context.Background(), install.Speaker, types.StrategicMergePatchType,
		fmt.Appendf(nil, `{"spec":{"template":{"spec":{"containers":[{"name":"speaker","env":[%s]}]}}}}`, env), metav1.PatchOptions{})
	if err != nil {
		t.Fatal(err)
	}
	within(t, time.Minute, func(ctx context.Context) error { return install.Ready(ctx, kube, nodes) })
}

// restartSpeaker deletes the pod of a node's speaker and waits until a new one is ready.
func restartSpeaker(t *testing.T, node string) {
	t.Helper()
	old, err := speakerPod(t.Context(), node)
	if err == nil {
		err = kube.CoreV1().Pods(install.Namespace).Delete(t.Context(), old.Name, metav1.DeleteOptions{})
	}
	if err != nil {
		t.Fatal(err)
	}
	within(t, time.Minute, func(ctx context.Context) error {
		pod, err := speakerPod(ctx, node)
		if err == nil && pod.UID == old.UID {
			err = fmt.Errorf("pod %s still exists", old.Name)
		}
		return err
	})
}

// freeze stops a process until thaw or the end of the test, as if it hung.
func freeze(t *testing.T, process string) {
	t.Helper()
	t.Cleanup(func() {
		if err := cluster.Thaw(context.Background(), process); err != nil {
			t.Error(err)
		}
	})
	if err := cluster.Freeze(t.Context(), process); err != nil {
		t.Fatal(err)
	}
}

// thaw resumes a process that freeze stopped.
func thaw(t *testing.T, process string) {
	t.Helper()
	if err := cluster.Thaw(t.Context(), process); err != nil {
		t.Fatal(err)
	}
}
