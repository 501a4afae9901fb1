package migration

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/e2etest/install"
	"heraldlb.io/herald/e2etest/lab"
	"heraldlb.io/herald/e2etest/probe"
	"heraldlb.io/herald/e2etest/wait"
)

// switchedLabel is the label of nodes on which Herald has replaced MetalLB for BGP.
const switchedLabel = "heraldlb.io/switched"

// The addresses of all Services stay the same during the migration. Each step depends on the one before.
func TestMigrationFromMetalLB(t *testing.T) {
	for _, ns := range namespaces[1:] {
		kubectl(t, "create", "namespace", ns)
	}
	for _, svc := range newServices() {
		if _, err := kube.CoreV1().Services(svc.Namespace).Create(t.Context(), svc, metav1.CreateOptions{}); err != nil {
			t.Fatal(err)
		}
	}
	before := waitForAddresses(t, 50)
	l2 := netip.MustParseAddr(strings.Split(before["default/"+l2Service], ",")[0])
	routed := netip.MustParseAddr(before["default/"+bgpService])
	watcher, router := watchers(t, l2, routed)
	wait.Within(t, time.Minute, func(context.Context) error { return checkNextHops(router, nodes) })
	clients := []*probe.Connector{connect(t, lab.Client, l2), connect(t, lab.Remote, routed)}
	for _, c := range clients {
		waitForConnections(t, c)
	}
	dir := filepath.Join(t.TempDir(), "herald")
	ok := t.Run("convert the configuration", func(t *testing.T) { convert(t, dir) }) &&
		t.Run("install Herald with --observe", func(t *testing.T) { checkObserving(t, dir, before, watcher, router) }) &&
		t.Run("replace the controller", func(t *testing.T) {
			kubectl(t, "-n", metalLBNamespace, "scale", "deployment", "controller", "--replicas", "0")
			kubectl(t, "delete", "l2advertisements.heraldlb.io", "--all")
			kubectl(t, "patch", "bgppeers.heraldlb.io", "router", "--type", "merge", "-p", `{"spec":{"nodeSelectors":[{"matchLabels":{"`+switchedLabel+`":"true"}}]}}`)
			kubectl(t, "apply", "--server-side", "-f", filepath.Join(root, "manifests", "herald.yaml"))
			waitForHerald(t)
			wait.Within(t, time.Minute, checkAllocated)
			checkAddresses(t, "with Herald's controller", before)
		}) &&
		t.Run("replace layer 2 on all nodes", func(t *testing.T) {
			kubectl(t, "-n", metalLBNamespace, "delete", "l2advertisements.metallb.io", "--all")
			kubectl(t, "apply", "--server-side", "-f", filepath.Join(dir, "layer2.yaml"))
			wait.Within(t, time.Minute, func(context.Context) error { return checkAnnounced(t, "L2", before) })
		}) &&
		t.Run("replace BGP node by node", func(t *testing.T) {
			kubectl(t, "-n", metalLBNamespace, "patch", "daemonset", "speaker", "--type", "merge", "-p", `{"spec":{"updateStrategy":{"type":"OnDelete","rollingUpdate":null},`+
				`"template":{"spec":{"affinity":{"nodeAffinity":{"requiredDuringSchedulingIgnoredDuringExecution":{"nodeSelectorTerms":[{"matchExpressions":[{"key":"`+switchedLabel+`","operator":"DoesNotExist"}]}]}}}}}}}`)
			for _, node := range cluster.Nodes() {
				kubectl(t, "label", "node", node, switchedLabel+"=true")
				wait.Within(t, time.Minute, func(context.Context) error {
					for line := range strings.Lines(ctl(t, 0, "peers")) {
						if f := strings.Fields(line); len(f) > 3 && f[1] == node && f[3] == "Established" {
							return checkNextHops(router, nodes)
						}
					}
					return fmt.Errorf("node %s has no BGP session", node)
				})
			}
			kubectl(t, "replace", "-f", filepath.Join(dir, "bgp.yaml"))
		}) &&
		t.Run("remove MetalLB", func(t *testing.T) {
			kubectl(t, "delete", "namespace", metalLBNamespace, "--wait=false")
			for _, node := range cluster.Nodes() {
				kubectl(t, "label", "node", node, switchedLabel+"-")
			}
			wait.Within(t, time.Minute, func(ctx context.Context) error {
				pods, err := kube.CoreV1().Pods(metalLBNamespace).List(ctx, metav1.ListOptions{})
				if err == nil && len(pods.Items) > 0 {
					err = fmt.Errorf("%d pods of MetalLB still exist", len(pods.Items))
				}
				return err
			})
			wait.Within(t, time.Minute, func(context.Context) error { return checkAnnounced(t, "", before) })
			checkAddresses(t, "without MetalLB", before)
		})
	for _, c := range clients {
		if ok {
			waitForConnections(t, c)
		}
	}
	checkClients(t, clients, watcher, router)
}

// convert writes Herald's configuration to dir. It fails the test unless the configuration in the cluster, in files and in a
// legacy ConfigMap give the same result.
func convert(t *testing.T, dir string) {
	ctl(t, 0, "migrate", "metallb", "--dir", dir)
	live := ctl(t, 0, "migrate", "metallb")
	files := t.TempDir()
	kinds := "ipaddresspools.metallb.io,l2advertisements.metallb.io,bgpadvertisements.metallb.io,bgppeers.metallb.io,communities.metallb.io,services"
	if err := os.WriteFile(filepath.Join(files, "cluster.yaml"), []byte(kubectl(t, "get", kinds, "-A", "-o", "yaml")), 0o644); err != nil {
		t.Fatal(err)
	}
	if got := ctl(t, 0, "migrate", "metallb", "-f", files); got != live {
		t.Errorf("the configuration from files differs from that of the cluster:\n%s\nwant\n%s", got, live)
	}
	old := filepath.Join(files, "old.yaml")
	if err := os.WriteFile(old, []byte(legacyConfigMap), 0o644); err != nil {
		t.Fatal(err)
	}
	if got := ctl(t, 0, "migrate", "metallb", "-f", old); strings.Count(got, "kind: IPAddressPool") != 2 || strings.Count(got, "kind: BGPPeer") != 1 {
		t.Errorf("the configuration from the legacy ConfigMap lacks a pool or a peer:\n%s", got)
	}
	script, err := os.ReadFile(filepath.Join(dir, "annotate.sh"))
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(script)) {
		args, found := strings.CutPrefix(strings.TrimSpace(line), "kubectl ")
		if found {
			kubectl(t, strings.Fields(strings.ReplaceAll(args, "'", ""))...)
		}
	}
}

// legacyConfigMap is the configuration in metalLBObjects in the format of MetalLB before 0.13.
const legacyConfigMap = `
apiVersion: v1
kind: ConfigMap
metadata: {name: config, namespace: metallb-system}
data:
  config: |
    peers:
    - {peer-address: 192.0.2.1, peer-asn: 64513, my-asn: 64512, hold-time: 30s}
    bgp-communities: {edge: "64512:100"}
    address-pools:
    - {name: lan, protocol: layer2, addresses: [192.0.2.100-192.0.2.199, 2001:db8:1::1:0/120]}
    - {name: edge, protocol: bgp, addresses: [203.0.113.0/24], auto-assign: false, bgp-advertisements: [{communities: [edge]}]}
`

// checkObserving installs Herald with --observe and its whole configuration. It fails the test unless heraldctl reports that all
// Services would keep their addresses, and unless Herald neither announces addresses nor writes Services.
func checkObserving(t *testing.T, dir string, before map[string]string, watcher *probe.Watcher, router *probe.RouteWatcher) {
	kubectl(t, "apply", "--server-side", "-f", filepath.Join(root, "manifests", "herald-observe.yaml"))
	kubectl(t, "wait", "--for", "condition=Established", "crd", "--all")
	for _, name := range []string{"pools.yaml", "layer2.yaml", "bgp.yaml"} {
		kubectl(t, "apply", "--server-side", "-f", filepath.Join(dir, name))
	}
	waitForHerald(t)
	wait.Within(t, time.Minute, func(context.Context) error { return checkAnnounced(t, "", before) })
	out := ctl(t, 0, "observe")
	t.Logf("heraldctl observe:\n%s", out)
	if !strings.Contains(out, "50 of 50 Services would keep") || !strings.Contains(out, "run with --observe") {
		t.Error("heraldctl does not report that Herald only observes, or that all Services would keep their addresses")
	}
	if out := ctl(t, 0, "announcements"); !strings.Contains(out, "run with --observe") || strings.Contains(out, "Owner") {
		t.Errorf("heraldctl announcements:\n%s", out)
	}
	if out := ctl(t, 3, "status"); !strings.Contains(out, "only observing") || strings.Contains(out, "NotAnnounced") {
		t.Errorf("heraldctl status:\n%s", out)
	}
	list, err := kube.CoreV1().Services("").List(t.Context(), metav1.ListOptions{})
	if err != nil {
		t.Fatal(err)
	}
	for _, svc := range list.Items {
		for _, m := range svc.ManagedFields {
			if strings.HasPrefix(m.Manager, "herald") {
				t.Errorf("%s wrote Service %s/%s", m.Manager, svc.Namespace, svc.Name)
			}
		}
	}
	checkAddresses(t, "with Herald observing", before)
	if r, err := watcher.Report(); err != nil || len(r.Tenures) != 1 {
		t.Errorf("the LAN address had the owners %v, %v; want one", r.Tenures, err)
	}
	if err := checkNextHops(router, nodes); err != nil {
		t.Error(err)
	}
}

// waitForHerald waits until all pods of Herald are ready and up to date.
func waitForHerald(t *testing.T) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	if err := install.Ready(ctx, kube, nodes); err != nil {
		t.Fatal(err)
	}
}

// checkAllocated returns an error unless Herald has set the condition Allocated of every Service.
func checkAllocated(ctx context.Context) error {
	list, err := kube.CoreV1().Services("").List(ctx, metav1.ListOptions{})
	if err != nil {
		return err
	}
	for _, svc := range list.Items {
		if svc.Spec.Type == corev1.ServiceTypeLoadBalancer && !slices.ContainsFunc(svc.Status.Conditions, func(c metav1.Condition) bool {
			return c.Type == "heraldlb.io/Allocated" && c.Status == metav1.ConditionTrue
		}) {
			return fmt.Errorf("conditions of service %s/%s: %v", svc.Namespace, svc.Name, svc.Status.Conditions)
		}
	}
	return nil
}

// checkAnnounced returns an error unless heraldctl reports announcements of the Services that clients use. With the protocol L2,
// it checks only l2Service.
func checkAnnounced(t *testing.T, protocol string, before map[string]string) error {
	out := ctl(t, 0, "announcements", "--service", "default/"+l2Service)
	if protocol != "L2" {
		out += ctl(t, 0, "announcements", "--service", "default/"+bgpService)
	}
	for _, word := range strings.Split(before["default/"+l2Service], ",") {
		if !strings.Contains(out, word+" ") || strings.Contains(out, "None") {
			return fmt.Errorf("no node announces %s:\n%s", word, out)
		}
	}
	if protocol != "L2" && strings.Count(out, " BGP ") != nodes {
		return fmt.Errorf("some nodes do not announce the address by BGP:\n%s", out)
	}
	return nil
}

// watchers record the owners of a LAN address and the router's next hops for another address until the end of the test.
func watchers(t *testing.T, l2, routed netip.Addr) (w *probe.Watcher, r *probe.RouteWatcher) {
	t.Helper()
	err := errors.Join(
		cluster.InNet(lab.Client, func() (err error) { w, err = probe.Watch(t.Context(), "eth0", l2, 0); return err }),
		cluster.InNet(lab.Router, func() (err error) { r, err = probe.WatchRoute(netip.PrefixFrom(routed, 32)); return err }))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { w.Stop(); r.Stop() })
	return w, r
}

// checkNextHops returns an error unless the router has n next hops within a second.
func checkNextHops(r *probe.RouteWatcher, n int) error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	_, err := r.Wait(ctx, func(now []netip.Addr) bool { return len(now) == n })
	return err
}

// connect opens new connections from a host to an address until the end of the test. It starts after 20 have succeeded.
func connect(t *testing.T, from string, a netip.Addr) *probe.Connector {
	t.Helper()
	warmUp := probe.Connect(t.Context(), probe.ConnectConfig{Dial: cluster.Dialer(from), Address: netip.AddrPortFrom(a, 80).String(), Interval: 50 * time.Millisecond})
	waitForConnections(t, warmUp)
	warmUp.Stop()
	c := probe.Connect(t.Context(), probe.ConnectConfig{Dial: cluster.Dialer(from), Address: netip.AddrPortFrom(a, 80).String(), Interval: 20 * time.Millisecond})
	t.Cleanup(func() { c.Stop() })
	return c
}

// waitForConnections waits until 20 further connections have succeeded.
func waitForConnections(t *testing.T, c *probe.Connector) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	if err := c.Wait(ctx, 20); err != nil {
		t.Fatal(err)
	}
}

// checkClients fails the test if the migration affected clients too much. The LAN address may move once, which takes up to a
// second. No new connection to the other address may fail, except if its packets went to another node while it was opened:
// that node does not know the connection.
func checkClients(t *testing.T, clients []*probe.Connector, watcher *probe.Watcher, router *probe.RouteWatcher) {
	w, err := watcher.Stop()
	if err != nil {
		t.Fatal(err)
	}
	changes, err := router.Stop()
	if err != nil {
		t.Fatal(err)
	}
	fewest := nodes
	var moves []time.Time
	complete := false // the router has had all nodes as next hops
	for _, c := range changes {
		if complete = complete || len(c.NextHops) == nodes; complete {
			fewest = min(fewest, len(c.NextHops))
			moves = append(moves, c.At)
		}
	}
	if fewest < nodes-1 {
		t.Errorf("the router temporarily had only %d next hops", fewest)
	}
	t.Logf("router: %d changes of next hops, always at least %d", len(moves), fewest)
	t.Logf("layer 2: %v", w)
	if double := w.Double.Length(); double > time.Second {
		t.Errorf("two nodes answered for the LAN address at once for %v", double)
	}
	for _, tenure := range w.Tenures {
		moves = append(moves, tenure.From, tenure.To)
	}
	for i, what := range []string{"layer 2", "BGP"} {
		r := clients[i].Stop()
		duringMove := slices.DeleteFunc(slices.Clone(r.Failures), func(f probe.Sample) bool {
			return !errors.Is(f.Err, syscall.ECONNRESET) || !slices.ContainsFunc(moves, func(at time.Time) bool {
				return f.Start.Before(at.Add(50*time.Millisecond)) && f.End.After(at.Add(-50*time.Millisecond))
			})
		})
		t.Logf("%s: %v; longest time without a successful connection %v; %d failed, %d of them were reset during a move", what, r, r.StartGap, len(r.Failures), len(duringMove))
		limit := time.Second // one planned move
		if what == "BGP" {
			if n := len(r.Failures) - len(duringMove); n > 0 {
				t.Errorf("%s: %d new connections failed, the first with %v", what, n, r.Failures[0].Err)
			}
		} else if gap := r.StartGap.Length(); gap > limit+r.Pause {
			t.Errorf("%s: no new connection succeeded for %v", what, gap)
		}
	}
}
