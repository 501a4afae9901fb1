package e2etest

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	corev1 "k8s.io/api/core/v1"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/e2etest/install"
	"heraldlb.io/herald/e2etest/probe"
)

// In a larger cluster, planned changes break no connection, whichever nodes have served the addresses before. With
// -steering-rounds, the addresses move as often, and more nodes are drained and restarted.
func TestSteeringInALargerCluster(t *testing.T) {
	if nodes <= install.SuiteNodes {
		t.Skip("needs more nodes: set their number with -nodes")
	}
	scale(t, "default", "testapp", min(2*install.SuiteNodes, nodes))
	within(t, time.Minute, func(ctx context.Context) error { return install.DeploymentReady(ctx, kube, "default", "testapp") })
	installSteering(t)
	t.Run("few nodes are asked", fewNodesAreAsked)
	for _, policy := range []corev1.ServiceExternalTrafficPolicy{corev1.ServiceExternalTrafficPolicyCluster, local} {
		for _, d := range []v1beta1.Distribution{v1beta1.DistributionEntryNode, v1beta1.DistributionAllNodes} {
			t.Run(fmt.Sprint(policy, " ", d), func(t *testing.T) { nothingPlannedBreaksConnections(t, d, policy) })
		}
	}
}

func nothingPlannedBreaksConnections(t *testing.T, d v1beta1.Distribution, policy corev1.ServiceExternalTrafficPolicy) {
	moves, drained := max(*steeringRounds, 2), 1
	if *steeringRounds > 0 {
		drained = 3
	}
	each := 100 / moves // connections to each of four addresses, before each move
	s, able := newSteeringSetup(t, d, policy), cluster.Nodes()
	if policy == local {
		able = nodesWithPods(t)
	}
	var held []*probe.Holder
	before, began := 0, time.Now()
	check := func(change string) {
		t.Helper()
		waitForData(t, held)
		broken := brokenConnections(held)
		t.Logf("%s: %d of %d connections are broken after %v", change, len(broken), each*len(held), time.Since(began).Round(time.Second))
		if len(broken) > before {
			t.Errorf("the last one broke on %s: %v", broken[len(broken)-1].Node, broken[len(broken)-1].Err)
			logHerald(t, "speaker")
		}
		before, began = len(broken), time.Now()
	}
	for i := range moves {
		held = append(held, s.hold(t, each)...)
		s.move(t, able[(i+1)%len(able)])
		check("the addresses are moved")
	}
	for _, n := range able[:drained] {
		s.ctl.expect(t, 0, "drain "+n)
		time.Sleep(drainTime)
		check(n + " is drained")
	}
	for _, n := range able[:drained] {
		s.ctl.expect(t, 0, "drain --undo "+n)
	}
	check("they serve again")
	if *steeringRounds > 0 {
		if out, err := cluster.Kubectl(t.Context(), "-n", install.Namespace, "rollout", "restart", "daemonset/"+install.Speaker); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		within(t, 10*time.Minute, func(ctx context.Context) error { return install.Ready(ctx, kube, nodes) })
		waitForGossip(t)
		check("all speakers are restarted, one by one")
	}
}

// move moves the addresses on the LAN to a node, and waits until it answers for them.
func (s steeringSetup) move(t *testing.T, to string) {
	t.Helper()
	s.ctl.expect(t, 0, fmt.Sprintf("move %s %s --to %s", s.lan[0], s.lan[1], to), to)
}

// Packets of old connections pass only nodes that have connections to their address, also after these have restarted.
func fewNodesAreAsked(t *testing.T) {
	s, owned := steeringSetup{lan: serviceOn(t, "few", 250, "n1"), ctl: heraldctl(t)}, []string{"n1", "n2", "n3", "n4"}
	waitForRules(t, s.lan)
	var held []*probe.Holder
	for _, next := range owned[1:] {
		held = append(held, s.hold(t, 20)...)
		s.move(t, next)
	}
	restartSpeaker(t, owned[0])
	within(t, 20*time.Second, func(context.Context) error {
		before := passedOn(t)
		waitForData(t, held)
		passing := passedOn(t)
		maps.DeleteFunc(passing, func(node string, packets uint64) bool { return packets == before[node] })
		if got := slices.Sorted(maps.Keys(passing)); len(got) == 0 || slices.ContainsFunc(got, func(node string) bool { return !slices.Contains(owned, node) }) {
			return fmt.Errorf("%v pass packets on, want some of %v", got, owned)
		}
		return nil
	})
	if broken := brokenConnections(held); len(broken) > 0 {
		t.Errorf("%d connections broke, the first one on %s: %v", len(broken), broken[0].Node, broken[0].Err)
	}
}

// passedOn returns how many IPv4 packets of unknown connections each node has passed on. The speakers' metrics are seconds older.
func passedOn(t *testing.T) map[string]uint64 {
	t.Helper()
	out := map[string]uint64{}
	for _, node := range cluster.Nodes() {
		if err := cluster.InNet(node, func() error {
			counters, err := new(nftables.Conn).GetNamedObjects(&nftables.Table{Name: "herald", Family: nftables.TableFamilyIPv4})
			for _, c := range counters {
				out[node] += c.(*nftables.NamedObj).Obj.(*expr.Counter).Packets
			}
			return err
		}); err != nil {
			t.Fatal(err)
		}
	}
	return out
}
