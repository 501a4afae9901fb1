package e2etest

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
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
	belongsTo(t, largePart)
	if nodes <= install.SuiteNodes {
		t.Skip("needs more nodes: set their number with -nodes")
	}
	needsKubeProxy(t)
	scale(t, "default", "testapp", min(2*install.SuiteNodes, nodes))
	within(t, time.Minute, func(ctx context.Context) error { return install.DeploymentReady(ctx, kube, "default", "testapp") })
	waitForGossip(t)
	t.Run("few nodes are asked", fewNodesAreAsked)
	t.Run("planned changes", plannedChangesBreakNothing)
}

// Each policy and distribution has 400 connections, half of them by ARP and NDP and half by BGP.
func plannedChangesBreakNothing(t *testing.T) {
	moves, drained := max(*steeringRounds, 2), 1
	if *steeringRounds > 0 {
		drained = 3
	}
	each := 100 / moves // connections to each address, before each move
	connectRouter(t)
	all, setups, held := steeringSetup{ctl: heraldctl(t)}, map[string]steeringSetup{}, map[string][]*probe.Holder{}
	for _, policy := range []corev1.ServiceExternalTrafficPolicy{corev1.ServiceExternalTrafficPolicyCluster, local} {
		for _, d := range []v1beta1.Distribution{v1beta1.DistributionEntryNode, v1beta1.DistributionAllNodes} {
			name := strings.ToLower(fmt.Sprint(policy, "-", d))
			setups[name] = addSteeringSetup(t, name, 250+len(setups), d, policy)
			all.lan = append(all.lan, setups[name].lan...)
		}
	}
	began := time.Now()
	check := func(change string) {
		t.Helper()
		waitForData(t, slices.Concat(slices.Collect(maps.Values(held))...))
		for name, h := range held {
			if broken := brokenConnections(h); len(broken) > 0 {
				logHerald(t, "speaker")
				t.Fatalf("%s: %d of %d connections to %s broke, the first one to %s on %s: %v", change, len(broken), each*len(h), name, broken[0].Remote, broken[0].Node, broken[0].Err)
			}
		}
		t.Logf("%s: no connection broke, %v", change, time.Since(began).Round(time.Second))
		began = time.Now()
	}
	able := nodesWithPods(t)
	for i := range moves {
		for name, s := range setups {
			held[name] = append(held[name], s.hold(t, each)...)
		}
		all.move(t, able[(i+1)%len(able)])
		check("the addresses are moved")
	}
	for i := range drained {
		n := able[(moves+i)%len(able)] // first the owner
		all.ctl.expect(t, 0, "drain "+n)
		time.Sleep(drainTime)
		check(n + " is drained")
	}
	for i := range drained {
		all.ctl.expect(t, 0, "drain --undo "+able[(moves+i)%len(able)])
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
	s.ctl.expect(t, 0, "move "+strings.Trim(fmt.Sprint(s.lan), "[]")+" --to "+to, to)
}

// Packets of old connections pass only nodes that have connections to their address, also after these have restarted.
func fewNodesAreAsked(t *testing.T) {
	apply(t, append(dualStackPool("few", 250), l2Advertisement("few", "")...))
	s, owned := steeringSetup{lan: addresses(serviceFromPool(t, "few", "few")), ctl: heraldctl(t)}, []string{"n1", "n2", "n3", "n4"}
	waitForRules(t, s.lan)
	s.move(t, owned[0])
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
