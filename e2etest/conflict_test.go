package e2etest

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// Both subtests take long, so they run in parallel: one affects n2, the other mostly n1.
func TestNodeProblems(t *testing.T) {
	belongsTo(t, timersPart)
	t.Run("address conflict", testAddressConflict)
	t.Run("service path down", testServicePathDown)
}

// Another host uses the addresses before a Service gets them. Herald announces them when that host gives them up.
func testAddressConflict(t *testing.T) {
	t.Parallel()
	addrs := []netip.Addr{netip.MustParseAddr("192.0.2.74"), netip.MustParseAddr("2001:db8:1::74")}
	for _, a := range addrs {
		t.Cleanup(func() { ipAddress("router", "del", a) }) // may be deleted already
		if err := ipAddress("router", "add", a); err != nil {
			t.Fatal(err)
		}
	}
	apply(t, append(dualStackPool("conflict", 74), l2Advertisement("conflict", preferNode("n2"))...))
	svc := serviceFromPool(t, "conflict", "conflict")
	if got := addresses(svc); !slices.Equal(got, addrs) {
		t.Fatalf("service conflict has %v, want %v", got, addrs)
	}
	for _, note := range waitForEvents(t, "conflict", "AddressConflict", 2) {
		for _, part := range []string{"n2", cluster.Host("router").MAC.String(), "is not announced there until"} {
			if !strings.Contains(note, part) {
				t.Errorf("event %q does not contain %q", note, part)
			}
		}
	}
	waitForMetrics(t, "n2", "herald_layer2_conflicts 2")
	waitForAnnouncedCondition(t, "conflict", metav1.ConditionFalse, "AddressConflict", cluster.Host("router").MAC.String())
	for i, host := range owners(t, addrs) {
		if host != "router" {
			t.Errorf("%s answers for %s, want the router, which used it first", host, addrs[i])
		}
	}
	for _, a := range addrs {
		if err := ipAddress("router", "del", a); err != nil {
			t.Fatal(err)
		}
	}
	within(t, 30*time.Second, func(ctx context.Context) error {
		for _, a := range addrs {
			if host, err := currentOwner(ctx, a); err != nil || host != "n2" {
				return fmt.Errorf("%q answers for %s, %v; want n2", host, a, err)
			}
		}
		return nil
	})
	waitForMetrics(t, "n2", "herald_layer2_conflicts 0")
	waitForAnnouncedCondition(t, "conflict", metav1.ConditionTrue, "Announced", "n2")
}

// ipAddress adds or deletes an address of a host's interface on the LAN. The verb is add or del. There is no duplicate
// address detection.
func ipAddress(host, verb string, a netip.Addr) error {
	args := []string{"address", verb, netip.PrefixFrom(a, a.BitLen()).String(), "dev", "eth0"}
	if a.Is6() && verb == "add" {
		args = append(args, "nodad")
	}
	out, err := cluster.Command(context.Background(), host, "ip", args...).CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%s: ip %s: %w: %s", host, strings.Join(args, " "), err, out)
	}
	return err
}

// Addresses leave a node whose kube-proxy is unhealthy. They stay while kube-proxy and the kubelet only hang, because the
// kernel keeps their rules, and while no node has a healthy kube-proxy.
func testServicePathDown(t *testing.T) {
	t.Parallel()
	addrs := serviceOn(t, "path", 75, "n1")
	for _, n := range cluster.Nodes() {
		waitForMetrics(t, n, "herald_service_path_down 0")
	}
	tr := startTraffic(t, addrs, 20)
	for _, process := range []string{"n1/kube-proxy", "n1/kubelet"} {
		freeze(t, process)
	}
	// About ten seconds. The speaker counts in probes too, so a busy machine does not make this last as long as --restart-grace.
	waitForIncrease(t, "n1", "herald_service_path_probe_failures_total", 10)
	for _, process := range []string{"n1/kube-proxy", "n1/kubelet"} {
		thaw(t, process)
	}
	checkStayed(t, tr.stopAndCheck(t), "n1")

	tr = startTraffic(t, addrs, 0)
	repair := map[string]func(){"n1": failKubeProxy(t, "n1")}
	tr.waitForMove(t, "n1")
	to := checkMoved(t, tr.stopAndCheck(t), "n1")
	checkMoveEvents(t, "path", addrs, "n1", to, "ServicePathDown")

	tr = startTraffic(t, addrs, 0)
	for _, n := range cluster.Nodes()[1:] {
		repair[n] = failKubeProxy(t, n)
	}
	for _, n := range cluster.Nodes() {
		waitForMetrics(t, n, "herald_service_path_down 1")
	}
	tr.waitForConnections(t, 20)
	for _, n := range cluster.Nodes() {
		repair[n]()
	}
	for _, n := range cluster.Nodes() {
		waitForMetrics(t, n, "herald_service_path_down 0")
	}
	tr.waitForConnections(t, 20)
	for i, nodes := range tr.stopAndCheck(t) {
		if !slices.Equal(nodes, to[i:i+1]) {
			t.Errorf("while all service paths were down, %v answered for %s, want only %s", nodes, addrs[i], to[i])
		}
	}
}

// failKubeProxy replaces a node's kube-proxy by a health check that always fails. The function that it returns, or the end
// of the test, starts kube-proxy again.
func failKubeProxy(t *testing.T, node string) (repair func()) {
	t.Helper()
	proxy := node + "/kube-proxy"
	if err := cluster.Kill(t.Context(), proxy); err != nil {
		t.Fatal(err)
	}
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) })}
	repair = sync.OnceFunc(func() {
		server.Close()
		if err := cluster.Start(context.Background(), proxy); err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(repair)
	var l net.Listener
	if err := cluster.InNet(node, func() (err error) { l, err = net.Listen("tcp", ":10256"); return err }); err != nil {
		t.Fatal(err)
	}
	go server.Serve(l)
	return repair
}
