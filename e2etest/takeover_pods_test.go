package e2etest

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/e2etest/probe"
	herald "heraldlb.io/herald/internal/kube"
)

// podFailoverLimit is how long new connections may fail after the death of a node that runs pods of a Service and does not
// announce its address. Without Herald, Kubernetes takes half a minute.
const podFailoverLimit = 2 * time.Second

// watchAfterDeath is how long the client opens connections after the death of a node.
const watchAfterDeath = 7 * time.Second

// Herald marks the pods of a dead node as not ready, so that Services stop using them. It does not do so while only the
// speaker of a node hangs, or while a firewall separates it from the others.
func TestPodsOfDeadNodeLeaveServices(t *testing.T) {
	belongsTo(t, containersPart)
	t.Run("not while only the speaker fails", func(t *testing.T) {
		checkPods := expectNoPodsMarked(t)
		freeze(t, "n3/speaker")
		time.Sleep(5 * time.Second)
		thaw(t, "n3/speaker")
		waitForGossip(t)
		nft(t, "n3", "add table inet closed; add chain inet closed in { type filter hook input priority 0; }; "+
			"add rule inet closed in tcp dport { 7947, 10250 } drop; add rule inet closed in udp dport 7947 drop; "+
			"add chain inet closed out { type filter hook output priority 0; }; "+ // otherwise the speaker reaches the others over connections that it opens
			"add rule inet closed out tcp dport 7947 drop; add rule inet closed out udp dport 7947 drop")
		openPorts := sync.OnceFunc(func() { nft(t, "n3", "delete table inet closed") })
		defer openPorts() // later tests need the node, even if this one fails
		within(t, 20*time.Second, func(ctx context.Context) error {
			for _, other := range []string{"n1", "n2"} {
				if s, err := speaker(ctx, client(t, ""), other); err != nil || len(s.Status.Unreachable) == 0 {
					return fmt.Errorf("the speaker of %s reports no unreachable node, %v", other, err)
				}
			}
			return nil
		})
		time.Sleep(3 * time.Second)
		openPorts()
		waitForGossip(t)
		checkPods()
	})
	for i, node := range []string{"n2", "n1"} {
		// Each round has a new address, because connection tracking still has entries for the pods of the last dead node.
		addr := serviceOn(t, "left-by-"+node, 73+i, "n3")[0]
		_, leaderPod, err := leader(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		last, pause := killAndMeasure(t, addr, node)
		t.Logf("%s died, with the leader on %s: new connections failed for %v", node, leaderPod.Spec.NodeName, last)
		if last > watchAfterDeath-2*time.Second {
			t.Errorf("new connections still fail %v after the death of %s", last, node)
		}
		checkSpeed(t, "the failover from "+node, last, podFailoverLimit+10*pause) // a busy machine delays the speakers too
		if t.Failed() {
			logHerald(t, "controller")
		}
		restore(t, cluster.Start, node)
		waitForNode(t, node)
		waitForGossip(t)
	}
}

// Pods are marked as not ready while their node is disconnected, and as ready afterwards.
func TestPodsAreReadyAfterReconnect(t *testing.T) {
	belongsTo(t, timersPart)
	const node = "n3"
	t.Cleanup(func() { restore(t, cluster.Heal, node) })
	if err := cluster.Cut(t.Context(), node); err != nil {
		t.Fatal(err)
	}
	cut := time.Now()
	// Herald waits for 10 s if an earlier test has killed this node within the last minute.
	within(t, 20*time.Second, func(ctx context.Context) error { return checkPodsMarked(ctx, node, true) })
	t.Logf("the pods of %s were marked as not ready %v after it was disconnected: %s", node, time.Since(cut), waitForEvent(t, "Node", node, "PodsMarkedNotReady"))
	time.Sleep(5 * time.Second) // until it is no longer a gossip member
	restore(t, cluster.Heal, node)
	healed := time.Now()
	within(t, 20*time.Second, func(ctx context.Context) error { return checkPodsMarked(ctx, node, false) })
	t.Logf("they were ready again %v after it was reconnected: %s", time.Since(healed), waitForEvent(t, "Node", node, "PodsMarkedReady"))
	waitForNode(t, node)
	waitForGossip(t)
}

// checkPodsMarked returns an error unless Herald has marked the test application's pods on a node as not ready, or unless
// they are ready if want is false.
func checkPodsMarked(ctx context.Context, node string, want bool) error {
	found, err := kube.CoreV1().Pods(metav1.NamespaceDefault).List(ctx, metav1.ListOptions{LabelSelector: "app=testapp", FieldSelector: "spec.nodeName=" + node})
	if err != nil {
		return err
	}
	for i := range found.Items {
		if p := &found.Items[i]; want != herald.MarkedNotReady(p) || want == herald.PodReady(p) {
			return fmt.Errorf("conditions of pod %s on %s: %v", p.Name, node, p.Status.Conditions)
		}
	}
	return nil
}

// killAndMeasure kills a node. It returns how long new connections to an address failed, and the longest time in which the
// busy machine opened none.
func killAndMeasure(t *testing.T, addr netip.Addr, node string) (last, pause time.Duration) {
	t.Helper()
	waitUntilStable(t, node)
	reachable(t, "client", addr)
	c := probe.Connect(t.Context(), probe.ConnectConfig{Dial: cluster.Dialer("client"), Address: hostPort(addr, 80), Interval: 10 * time.Millisecond})
	defer c.Stop()
	time.Sleep(time.Second)
	died := time.Now()
	if err := cluster.Kill(t.Context(), node); err != nil {
		t.Fatal(err)
	}
	time.Sleep(watchAfterDeath)
	r := c.Stop()
	t.Logf("%v", r)
	return r.FailureWindow().To.Sub(died), r.Pause
}

// waitUntilStable waits until a node has been back for a minute. Before that, Herald reacts later to its death.
func waitUntilStable(t *testing.T, node string) {
	t.Helper()
	within(t, 90*time.Second, func(ctx context.Context) error {
		events, err := kube.EventsV1().Events(metav1.NamespaceDefault).List(ctx, metav1.ListOptions{FieldSelector: "reason=PodsMarkedReady"})
		if err != nil {
			return err
		}
		for _, e := range events.Items {
			last := e.EventTime.Time
			if e.Series != nil {
				last = e.Series.LastObservedTime.Time
			}
			if ago := time.Since(last); e.Regarding.Name == node && ago < time.Minute {
				return fmt.Errorf("node %s has been back for only %v", node, ago)
			}
		}
		return nil
	})
}

// expectNoPodsMarked returns a function that fails the test if Herald has marked a pod as not ready since this call.
func expectNoPodsMarked(t *testing.T) (check func()) {
	t.Helper()
	marked := func(ctx context.Context) (found []string, err error) {
		events, err := kube.EventsV1().Events(metav1.NamespaceDefault).List(ctx, metav1.ListOptions{FieldSelector: "reason=PodsMarkedNotReady"})
		if err == nil {
			for _, e := range events.Items {
				found = append(found, fmt.Sprint(e.ResourceVersion, " ", e.Note))
			}
		}
		return found, err
	}
	before, err := marked(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return func() {
		t.Helper()
		time.Sleep(2 * time.Second) // until events have been written
		now, err := marked(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		for _, e := range now {
			if !slices.Contains(before, e) {
				t.Error(e)
			}
		}
	}
}

// Services keep using the pods of a node that only seems dead. TestPodsOfDeadNodeLeaveServices has the short failures, and
// TestBusyNodesKeepTheirRoutes busy cores.
func TestPodsOfLiveNodeStayReady(t *testing.T) {
	belongsTo(t, longPart)
	if *busy == 0 {
		t.Skip("takes long: run it with -busy, as make test-long does")
	}
	const node = "n3"
	for name, fault := range map[string]func(t *testing.T){
		"speaker killed": func(t *testing.T) {
			pod, err := speakerPod(t.Context(), node)
			if err != nil {
				t.Fatal(err)
			}
			pid, err := processOf(pod)
			if err == nil {
				err = unix.Kill(pid, unix.SIGKILL)
			}
			if err != nil {
				t.Fatal(err)
			}
			time.Sleep(5 * time.Second)
		},
		"speaker hangs": func(t *testing.T) {
			freeze(t, node+"/speaker")
			time.Sleep(time.Minute)
			thaw(t, node+"/speaker")
		},
		"kubelet down": func(t *testing.T) {
			if err := cluster.Kill(t.Context(), node+"/kubelet"); err != nil {
				t.Fatal(err)
			}
			time.Sleep(30 * time.Second)
			restore(t, cluster.Start, node+"/kubelet")
		},
		"API server hangs": func(t *testing.T) {
			t.Cleanup(allowDenials(allGroups))
			freeze(t, "apiserver")
			time.Sleep(2 * time.Minute)
			thaw(t, "apiserver")
			time.Sleep(20 * time.Second) // until it has handled the queued requests
		},
		"partition from the other nodes, not from the API server": func(t *testing.T) {
			if err := cluster.Partition(t.Context(), []string{node}, []string{"n1", "n2"}); err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { cluster.HealPartition(context.Background()) })
			time.Sleep(30 * time.Second)
			if err := cluster.HealPartition(t.Context()); err != nil {
				t.Fatal(err)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			checkPods := expectNoPodsMarked(t)
			fault(t)
			waitForNode(t, node)
			waitForGossip(t)
			checkPods()
		})
	}
}

// nft runs commands of nftables on a node, separated by "; ".
func nft(t *testing.T, node, commands string) {
	t.Helper()
	cmd := cluster.Command(context.Background(), node, "nft", "-f", "-")
	cmd.Stdin = strings.NewReader(strings.ReplaceAll(commands, "; add", "\nadd"))
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v: %v: %s", cmd, err, out)
	}
}
