package e2etest

import (
	"context"
	"flag"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/e2etest/install"
	"heraldlb.io/herald/e2etest/lab"
	"heraldlb.io/herald/e2etest/probe"
)

var deaths = flag.Int("deaths", 0, "how often TestFailedConnectionsAfterNodeDeath kills a node, and how often it cuts one off; 0 skips the test")

// This test measures how long new connections fail after the death of a node that runs a third of a Service's pods. Clients
// use an address of that node, an address of another node, and an address that a router sends to all nodes.
func TestFailedConnectionsAfterNodeDeath(t *testing.T) {
	belongsTo(t, longPart)
	if *deaths == 0 {
		t.Skip("takes half a minute for each death: set their number with -deaths")
	}
	at := map[string]netip.Addr{} // an address that returns to its node after each failure
	for i, n := range cluster.Nodes() {
		name := "home-" + n
		at[n] = serviceOn(t, name, 91+i, n)[0]
		apply(t, l2Advertisement(name, preferNode(n)+", rebalance: OnPreference"))
	}
	apply(t, append([]byte(bgpObjects), bgpPeer(lab.RouterBFDPort, "routed")...))
	routed := addresses(serviceFromPool(t, "by-router", "routed"))[0]

	faults := []struct {
		name        string
		fail, start func(context.Context, string) error
	}{
		{"killed", cluster.Kill, cluster.Start},
		{"cut off", cluster.Cut, cluster.Heal},
	}
	failures, recovered := map[string][]time.Duration{}, map[string]time.Time{}
	round := func(i int, wait time.Duration, note string) {
		for j, f := range faults {
			node, other := cluster.Nodes()[(i+2*j)%nodes], cluster.Nodes()[(i+2*j+1)%nodes]
			time.Sleep(time.Until(recovered[node].Add(time.Minute))) // Herald reacts later to a node that failed recently
			within(t, time.Minute, func(ctx context.Context) error {
				for n, a := range at {
					if owner, err := currentOwner(ctx, a); err != nil || owner != n {
						return fmt.Errorf("%s announces %s, want %s: %w", owner, a, n, err)
					}
				}
				if hops, err := nextHops(ctx, routed); err != nil || len(hops) != nodes {
					return fmt.Errorf("the router's next hops of %s are %v: %w", routed, hops, err)
				}
				return nil
			})
			flushConntrack(t, append(slices.Collect(maps.Values(at)), routed))
			const every = 20 * time.Millisecond // more connections would slow down the nodes, which share one machine
			clients := map[string]*probe.Connector{
				"address of the node":    newConnections(t, "client", at[node], every),
				"address of another":     newConnections(t, "client", at[other], every),
				"all nodes, by a router": newConnections(t, "remote", routed, every),
			}
			died := time.Now()
			if err := f.fail(t.Context(), node); err != nil {
				t.Fatal(err)
			}
			time.Sleep(wait)
			for what, c := range clients {
				r := c.Stop()
				name := fmt.Sprintf("%s, %s%s", f.name, what, note)
				after := r.FailureWindow().To.Sub(died)
				if r.FailureWindow().To.IsZero() {
					after = 0
				}
				failures[name] = append(failures[name], after)
				t.Logf("round %d, %s %s: %v", i+1, node, name, after.Round(time.Millisecond))
				if limit := podFailoverLimit + 10*r.Pause; note == "" && after > limit {
					t.Errorf("round %d, %s %s: new connections failed for %v, want at most %v: %s", i+1, node, name, after, limit, r)
					for _, f := range r.Failures {
						t.Logf("after %v: %v", f.Start.Sub(died).Round(time.Millisecond), f.Err)
					}
				}
			}
			restore(t, f.start, node)
			waitForNode(t, node)
			waitForGossip(t)
			recovered[node] = time.Now()
		}
	}
	report := func() {
		for _, name := range slices.Sorted(maps.Keys(failures)) {
			median, longest := probe.Median(failures[name]), slices.Max(failures[name])
			t.Logf("%-45s %3d times: new connections failed for %v (median), %v (longest)",
				name, len(failures[name]), median.Round(time.Millisecond), longest.Round(time.Millisecond))
			if len(failures[name]) > 1 && median > podFailoverLimit/2 {
				t.Errorf("%s: median %v, want at most %v", name, median, podFailoverLimit/2)
			}
		}
	}
	for i := range *deaths {
		round(i, 5*time.Second, "")
	}
	report()
	clear(failures)
	disablePodMarking(t)
	round(*deaths, 90*time.Second, ", without Herald") // Kubernetes takes 40 to 50 s
	report()
}

// flushConntrack deletes connections to some addresses from the connection tracking of all nodes. Clients use their ports
// again, and connection tracking keeps the pod of an old connection for two minutes.
func flushConntrack(t *testing.T, addrs []netip.Addr) {
	t.Helper()
	var filters []netlink.CustomConntrackFilter
	for _, a := range addrs {
		f := &netlink.ConntrackFilter{}
		if err := f.AddIP(netlink.ConntrackOrigDstIP, a.AsSlice()); err != nil {
			t.Fatal(err)
		}
		filters = append(filters, f)
	}
	for _, n := range cluster.Nodes() {
		if err := cluster.InNet(n, func() error {
			_, err := netlink.ConntrackDeleteFilters(netlink.ConntrackTable, netlink.FAMILY_V4, filters...)
			return err
		}); err != nil {
			t.Fatal(err)
		}
	}
}

// disablePodMarking stops Herald from marking the pods of dead nodes as not ready until the test ends. Only Kubernetes does
// so then.
func disablePodMarking(t *testing.T) {
	t.Helper()
	set := func(env string) {
		patch := fmt.Appendf(nil, `{"spec":{"template":{"spec":{"containers":[{"name":"controller","env":[{"name":"HERALD_MAX_DEAD_NODES_PERCENT",%s}]}]}}}}`, env)
		if _, err := kube.AppsV1().Deployments(install.Namespace).Patch(context.Background(), install.Controller, types.StrategicMergePatchType, patch, metav1.PatchOptions{}); err != nil {
			t.Error(err)
		}
		within(t, time.Minute, func(ctx context.Context) error { return install.Ready(ctx, kube, nodes) })
	}
	t.Cleanup(func() { set(`"$patch":"delete"`) })
	set(`"value":"0"`)
}
