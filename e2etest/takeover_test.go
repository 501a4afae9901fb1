package e2etest

// The tests in this file stop nodes, so they run late. Connections to a pod of a dead node leave entries in the connection
// tracking of the other nodes. For two minutes, such an entry can break a new connection of a later test.

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/e2etest/app"
	"heraldlb.io/herald/e2etest/install"
	"heraldlb.io/herald/e2etest/lab"
	"heraldlb.io/herald/e2etest/probe"
)

// takeoverLimit is the maximum time without a successful new connection after the death of an address's owner. It leaves
// room for a busy machine, but not for a takeover that waits for the API server.
const takeoverLimit = 3 * time.Second

// Other nodes take over the addresses of a dead node. They do not move back when it returns.
func TestAddressesOfDeadNodeMoveOnce(t *testing.T) {
	belongsTo(t, lightPart)
	addrs, others := serviceOn(t, "killed", 69, "n1"), unpinnedServices(t, "bystander", 3)
	checkTakeover(t, addrs, others, "n1", cluster.Kill)
	checkReturn(t, addrs, others, "n1", func() {
		restore(t, cluster.Start, "n1")
		waitForNode(t, "n1")
	})
}

// The addresses of one Service have different owners, so a dead node takes only one of them with it.
func TestDeadNodeHasOneOfThreeAddresses(t *testing.T) {
	belongsTo(t, lightPart)
	_, all := serviceWithThreeAddresses(t, "siblings", 86)
	var nodes []string
	within(t, 30*time.Second, func(context.Context) error { // a node that has just returned gets its address later
		if nodes = owners(t, all); len(slices.Compact(slices.Sorted(slices.Values(nodes)))) < len(all) {
			return fmt.Errorf("%v have the owners %v, want different ones", all, nodes)
		}
		return nil
	})
	t.Logf("%v have the owners %v", all, nodes)
	i := slices.Index(nodes, "n1")
	checkTakeover(t, all[i:i+1], slices.Concat(all[:i], all[i+1:]), "n1", cluster.Kill)
	restore(t, cluster.Start, "n1")
	waitForNode(t, "n1")
	waitForGossip(t)
}

// The loss of the API server changes no announcement, and nodes still take over the addresses of a dead node.
func TestTakeoverWithoutAPIServer(t *testing.T) {
	belongsTo(t, lightPart)
	addrs, others := serviceOn(t, "no-api", 70, "n2"), unpinnedServices(t, "apart", 3)
	before := owners(t, others)
	tr := startTraffic(t, addrs, 10)
	startAPIServer := stopAPIServer(t)
	tr.waitForConnections(t, 100)
	checkStayed(t, tr.stopAndCheck(t), "n2")
	if after := owners(t, others); !slices.Equal(before, after) {
		t.Errorf("the owners of %v changed from %v to %v", others, before, after)
	}
	checkTakeover(t, addrs, others, "n2", cluster.Cut)
	startAPIServer()
	start := time.Now()
	checkReturn(t, addrs, others, "n2", func() {
		restore(t, cluster.Heal, "n2")
		waitForNode(t, "n2")
	})

	later := addresses(service(t, app.Service{Name: "after-api", Selects: "testapp"}))[0]
	within(t, time.Minute, func(ctx context.Context) error { // clients of the API server reconnect with increasing delays
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		_, err := get(ctx, "client", hostPort(later, 80))
		return err
	})
	t.Logf("a new Service was reachable %v after the outage", time.Since(start))
}

// checkTakeover makes a node fail that owns addrs. It fails the test unless other nodes take over all addresses of this node,
// and all other addresses stay.
func checkTakeover(t *testing.T, addrs, others []netip.Addr, node string, fail func(ctx context.Context, node string) error) {
	t.Helper()
	before := owners(t, others)
	tr := startTraffic(t, addrs, 0)
	if err := fail(t.Context(), node); err != nil {
		t.Fatal(err)
	}
	tr.waitForConnections(t, 50)
	for _, s := range tr.stop(t) {
		t.Logf("%s: no successful new connection for %v, from %v on", s.addr, s.connections.StartGap.Length(), s.connections.StartGap.From.Sub(s.watch.Started))
		if len(s.nodes) != 2 || s.nodes[0] != node {
			t.Errorf("%s had the owners %v, want %s and then one other", s.addr, s.nodes, node)
		}
		if gap := s.connections.StartGap.Length(); gap > takeoverLimit {
			t.Errorf("no new connection to %s succeeded for %v, want at most %v", s.addr, gap, takeoverLimit)
		}
	}
	for i, now := range owners(t, others) {
		if old := before[i]; now == node || old != node && old != now {
			t.Errorf("the owner of %s was %s, and is %s after %s failed", others[i], old, now, node)
		}
	}
}

// checkReturn starts a node again. It fails the test if an address moves.
func checkReturn(t *testing.T, addrs, others []netip.Addr, node string, start func()) {
	t.Helper()
	all := slices.Concat(addrs, others)
	before := owners(t, all)
	var watchers []*probe.Watcher
	for _, a := range addrs {
		watchers = append(watchers, watchOwner(t, a))
	}
	start()
	waitForGossip(t)
	for i, now := range owners(t, all) {
		if now != before[i] {
			t.Errorf("%s moved from %s to %s when %s returned", all[i], before[i], now, node)
		}
	}
	for i, w := range watchers {
		if r, nodes := stopWatcher(t, w); len(nodes) != 1 {
			t.Errorf("%s had the owners %v when %s returned: %v", addrs[i], nodes, node, r)
		}
	}
}

// restore ends the failure of a node with a function of the lab such as Start or Heal.
func restore(t *testing.T, start func(ctx context.Context, node string) error, node string) {
	t.Helper()
	if err := start(context.Background(), node); err != nil {
		t.Error(err)
	}
}

// nodeStartLimit returns how long a node may need until its pods are ready. Cilium first compiles its programs.
func nodeStartLimit() time.Duration {
	if options.Network == lab.Cilium || options.Network == lab.CiliumBeside {
		return 6 * time.Minute
	}
	return 2 * time.Minute
}

// waitForNode waits until a node, all speakers and the test application are ready.
func waitForNode(t *testing.T, node string) {
	t.Helper()
	within(t, nodeStartLimit(), func(ctx context.Context) error {
		n, err := kube.CoreV1().Nodes().Get(ctx, node, metav1.GetOptions{})
		if err != nil {
			return err
		}
		for _, c := range n.Status.Conditions {
			if c.Type == "Ready" && c.Status == "True" {
				return errors.Join(install.DeploymentReady(ctx, kube, "default", "testapp"), install.Ready(ctx, kube, nodes))
			}
		}
		return fmt.Errorf("node %s is not Ready", node)
	})
}
