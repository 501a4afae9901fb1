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

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/e2etest/app"

	"heraldlb.io/herald/e2etest/lab"
	"heraldlb.io/herald/e2etest/probe"
)

// nextHops returns the nodes that are next hops of an address in the router's kernel.
func nextHops(ctx context.Context, a netip.Addr) ([]string, error) {
	args := []string{"route", "show", a.String()}
	if a.Is6() {
		args = append([]string{"-6"}, args...)
	}
	out, err := cluster.Command(ctx, "router", "ip", args...).CombinedOutput()
	if err != nil {
		return nil, fmt.Errorf("ip %v: %w: %s", args, err, out)
	}
	var found []string
	words := strings.Fields(string(out))
	for _, n := range cluster.Nodes() {
		h := cluster.Host(n)
		if slices.Contains(words, h.IPv4.String()) || slices.Contains(words, h.IPv6.String()) {
			found = append(found, n)
		}
	}
	return found, nil
}

// waitForNextHops waits until these nodes are the router's next hops for an address.
func waitForNextHops(t *testing.T, a netip.Addr, want ...string) {
	t.Helper()
	defer func() {
		if t.Failed() {
			logHerald(t, "speaker")
		}
	}()
	within(t, 30*time.Second, func(ctx context.Context) error {
		got, err := nextHops(ctx, a)
		if err == nil && !slices.Equal(got, want) {
			err = fmt.Errorf("the router's next hops of %s are %v, want %v", a, got, want)
		}
		return err
	})
}

// waitUntilAllNodesServe waits until the router sends requests for an address to all nodes, and each of them has the rules of
// kube-proxy. These can come later than the route, and a connection that begins without them never works.
func waitUntilAllNodesServe(t *testing.T, a netip.Addr) {
	t.Helper()
	waitForNextHops(t, a, cluster.Nodes()...)
	within(t, 30*time.Second, func(ctx context.Context) error {
		for range 40 { // so that each node gets some
			if err := connects(ctx, cluster, lab.Remote, hostPort(a, 80)); err != nil {
				return err
			}
		}
		return nil
	})
}

// Routers have exactly the nodes as next hops that can serve an address. Restarts of speakers change nothing.
func TestBGP(t *testing.T) {
	belongsTo(t, lightPart)
	apply(t, append([]byte(bgpObjects), bgpPeer(lab.RouterPort, "")...))
	all := cluster.Nodes()
	pool := map[string]string{"heraldlb.io/address-pool": "routed"}

	svc := service(t, app.Service{Name: "routed", Selects: "testapp", Annotations: pool})
	for _, a := range addresses(svc) {
		waitForNextHops(t, a, all...)
		reachable(t, "remote", a)
	}
	address := addresses(svc)[0]

	t.Run("with externalTrafficPolicy Local, only nodes with an endpoint announce the address", func(t *testing.T) {
		pods, err := kube.CoreV1().Pods("default").List(t.Context(), metav1.ListOptions{LabelSelector: "app=testapp"})
		if err != nil {
			t.Fatal(err)
		}
		var withPod []string
		for _, p := range pods.Items {
			withPod = append(withPod, p.Spec.NodeName)
		}
		slices.Sort(withPod)
		local := service(t, app.Service{Name: "routed-local", Selects: "testapp", Annotations: pool, ExternalTrafficPolicy: "Local"})
		waitForNextHops(t, addresses(local)[0], slices.Compact(withPod)...)
		reachable(t, "remote", addresses(local)[0])
	})
	t.Run("no node announces a Service without endpoints", func(t *testing.T) {
		empty := service(t, app.Service{Name: "routed-empty", Selects: "nothing", Annotations: pool})
		waitForNextHops(t, addresses(empty)[0])
	})
	t.Run("a restart of a speaker breaks nothing", func(t *testing.T) { checkRestartUnnoticed(t, all[0], address) })
	t.Run("nor with BFD, if the router combines it with graceful restart", func(t *testing.T) {
		switchPeerPort(t, lab.RouterBFDGracefulPort)
		checkRestartUnnoticed(t, all[1], address)
	})
	parent, start := t, sync.OnceFunc(func() { restore(t, cluster.Start, all[2]) })
	t.Run("the router stops using a dead node when BFD detects it", func(t *testing.T) {
		switchPeerPort(t, lab.RouterBFDPort)
		waitForNextHops(t, address, all...)
		w := watchNextHops(t, address)
		p := newConnections(t, "remote", address, probe.DefaultInterval)
		killed := time.Now()
		if err := cluster.Kill(t.Context(), all[2]); err != nil {
			t.Fatal(err)
		}
		parent.Cleanup(start)
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second) // less than the hold time
		defer cancel()
		dead := cluster.Host(all[2]).IPv4
		removed, err := w.Wait(ctx, func(hops []netip.Addr) bool { return !slices.Contains(hops, dead) })
		if err != nil {
			t.Fatal(err)
		}
		report := p.Stop()
		t.Logf("the router removed the dead node after %v, and connections failed for %v; %v", removed.At.Sub(killed), report.FailureWindow().Length(), report)
		waitForNextHops(t, address, all[:2]...)
		waitForLivePodsOnly(t, "remote", address)
	})
	t.Run("it uses the node again when that can serve connections", func(t *testing.T) {
		began, w := time.Now(), watchNextHops(t, address)
		p := newConnections(t, "remote", address, 4*probe.DefaultInterval) // a node that starts needs the machine
		start()
		ctx, cancel := context.WithTimeout(t.Context(), nodeStartLimit())
		defer cancel()
		used, err := w.Wait(ctx, func(hops []netip.Addr) bool { return len(hops) == len(all) })
		if err != nil {
			t.Fatal(err)
		}
		if err := p.Wait(ctx, 200); err != nil {
			t.Fatal(err)
		}
		report := p.Stop()
		t.Logf("the router uses the node again after %v; %v", used.At.Sub(began), report)
		(&addressReport{addr: address, connections: report, rerouted: used.At}).checkFailures(t)
		waitForNode(t, all[2])
	})
}

// waitForLivePodsOnly waits until the service proxies have stopped using the pods of a dead node: many requests in a row succeed.
func waitForLivePodsOnly(t *testing.T, from string, a netip.Addr) {
	t.Helper()
	const inARow = 100
	within(t, 30*time.Second, func(ctx context.Context) (err error) {
		for i := 0; i < inARow && err == nil; i++ {
			ctx, cancel := context.WithTimeout(ctx, time.Second)
			_, err = get(ctx, from, hostPort(a, 80))
			cancel()
		}
		return err
	})
}

// switchPeerPort connects the speakers to another port of the router, with BFD, and waits until all sessions are up.
func switchPeerPort(t *testing.T, port int) {
	t.Helper()
	if err := cluster.Apply(t.Context(), bgpPeer(port, "routed")); err != nil {
		t.Fatal(err)
	}
	for _, n := range cluster.Nodes() {
		waitForMetrics(t, n, `herald_bfd_session_up\{peer="router"\} 1`, `herald_bfd_detection_time_seconds\{peer="router"\} 0\.3`,
			`herald_bgp_session_up\{peer="router"\} 1`)
	}
}

// watchNextHops records the router's next hops for an address until the end of the test.
func watchNextHops(t *testing.T, a netip.Addr) (w *probe.RouteWatcher) {
	t.Helper()
	err := cluster.InNet("router", func() (err error) {
		w, err = probe.WatchRoute(netip.PrefixFrom(a, a.BitLen()))
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { w.Stop() })
	return w
}

// checkRestartUnnoticed restarts a node's speaker. It fails the test if a new connection fails meanwhile, or if the router's
// next hops change.
func checkRestartUnnoticed(t *testing.T, node string, address netip.Addr) {
	t.Helper()
	waitUntilAllNodesServe(t, address)
	w := watchNextHops(t, address)
	p := newConnections(t, "remote", address, probe.DefaultInterval)
	restartSpeaker(t, node)
	waitForMetrics(t, node, `herald_bgp_session_up\{peer="router"\} 1`, `herald_bgp_announced_prefixes\{peer="router"\} [1-9][0-9]*`)
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	if err := p.Wait(ctx, 200); err != nil {
		t.Fatal(err)
	}
	report := p.Stop()
	changes, err := w.Stop()
	if err != nil {
		t.Fatal(err)
	}
	t.Log(report)
	if len(changes) > 1 {
		t.Errorf("the router's next hops changed: %v", changes)
	}
	(&addressReport{addr: address, connections: report}).checkFailures(t)
}

// newConnections opens new connections from a host until the end of the test. It returns after the first 50 have succeeded.
func newConnections(t *testing.T, host string, a netip.Addr, every time.Duration) *probe.Connector {
	t.Helper()
	p := probe.Connect(t.Context(), probe.ConnectConfig{Dial: cluster.Dialer(host), Address: hostPort(a, 80), Interval: every})
	t.Cleanup(func() { p.Stop() })
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	if err := p.Wait(ctx, 50); err != nil {
		t.Fatal(err)
	}
	return p
}
