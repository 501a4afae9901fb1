package e2etest

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	"heraldlb.io/herald/e2etest/app"
	"heraldlb.io/herald/e2etest/install"
	"heraldlb.io/herald/e2etest/lab"
	"heraldlb.io/herald/e2etest/probe"
)

// The pod is on n3, and the connections pass through n1, which is cordoned. Neither end sends anything.
func TestClientsLearnOfAShutdown(t *testing.T) {
	belongsTo(t, timersPart)
	t.Parallel()
	l := install.Own(t, root, "e2e-shutdown", lab.Options{Light: *light, Nodes: 3, Network: options.Network, ProxyMode: options.ProxyMode})
	l.LogIfFailed(t)
	const connections = 400
	ctx := t.Context()
	must := func(err error) {
		if t.Helper(); err != nil {
			t.Fatal(err)
		}
	}
	kubectl := func(args ...string) {
		t.Helper()
		_, err := l.Lab.Kubectl(ctx, args...)
		must(err)
	}
	addrs := []netip.Addr{netip.MustParseAddr("192.0.2.200"), netip.MustParseAddr("2001:db8:1::200")}
	pod := app.Deployment{Replicas: 1, NodeSelector: map[string]string{"kubernetes.io/hostname": "n3"},
		KeepAlive: time.Hour, ReadinessFailures: 3}
	svc := app.Service{Type: "LoadBalancer", Annotations: map[string]string{"heraldlb.io/address-pool": "kept"}}
	must(errors.Join(
		install.Manifest(ctx, l.Lab, l.Kube, manifest(t, "herald.yaml")),
		l.Lab.Apply(ctx, poolManifest("kept", `addresses: [192.0.2.200/32, "2001:db8:1::200/128"]`)),
		l.Lab.Apply(ctx, []byte(l2Advertisement("kept", preferNode("n1")+", rebalance: OnPreference"))),
		l.Lab.Apply(ctx, pod.Manifest()), l.Lab.Apply(ctx, svc.Manifest())))
	var holders []*probe.Holder
	for _, addr := range addrs {
		within(t, time.Minute, func(ctx context.Context) error { return servedBy(ctx, l.Lab, addr, "n1") })
		for _, client := range []string{lab.Client, lab.Remote} {
			h, err := probe.Hold(ctx, probe.HoldConfig{
				Dial: probe.WithoutKeepAlive(l.Lab.Dialer(client)), Address: hostPort(addr, app.EchoPort),
				Count: connections / 4, Stall: time.Hour, Timeout: time.Minute,
			})
			must(err)
			defer h.Stop()
			holders = append(holders, h)
		}
	}
	breaks := func() (all []probe.Break) {
		for _, h := range holders {
			all = append(all, h.Report().Breaks...)
		}
		return all
	}

	kubectl("cordon", "n1")
	kubectl("--namespace", install.Namespace, "rollout", "restart", "daemonset/"+install.Speaker)
	within(t, 2*time.Minute, func(ctx context.Context) error { return install.Ready(ctx, l.Kube, 3) })
	if all := breaks(); len(all) > 0 {
		t.Fatalf("a rolling update has ended %d connections, such as %+v", len(all), all[0])
	}

	began := time.Now()
	must(l.Lab.Shutdown(ctx, "n1"))
	within(t, reportLimit, func(context.Context) error {
		if waiting := connections - len(breaks()); waiting > 0 {
			return fmt.Errorf("n1 is off, and %d clients still wait", waiting)
		}
		return nil
	})
	last := slices.MaxFunc(breaks(), func(x, y probe.Break) int { return x.At.Compare(y.At) })
	t.Logf("the last of %d clients knew %v after the shutdown began", connections, last.At.Sub(began).Round(time.Millisecond))
}

// The network of n1 could stop before its containers, so nothing may depend on n1 when its shutdown begins.
func TestCordonAndDrainLeaveNothingToTheShutdown(t *testing.T) {
	belongsTo(t, lightPart)
	address := routedTCPService(t, "only-tcp")
	const connections = 60 // so that each node gets some
	held, err := probe.Hold(t.Context(), probe.HoldConfig{
		Dial: probe.WithoutKeepAlive(cluster.Dialer(lab.Remote)), Address: hostPort(address, app.EchoPort),
		Count: connections, Stall: time.Hour, Timeout: time.Minute,
	})
	if err != nil {
		t.Fatal(err)
	}
	defer held.Stop()

	defer patchNode(t, "n1", `{"metadata": {"annotations": {"heraldlb.io/drain": null}}, "spec": {"unschedulable": false}}`)
	cordon := func() {
		patchNode(t, "n1", `{"spec": {"unschedulable": true}}`)
		waitForNextHops(t, address, cluster.Nodes()[1:]...)
	}
	cordon()
	patchNode(t, "n1", `{"spec": {"unschedulable": false}}`)
	waitForNextHops(t, address, cluster.Nodes()...)
	cordon()
	ctl := heraldctl(t)
	ctl.expect(t, 0, "drain n1 --wait --ignore-connections", "no longer announces")
	ctl.expect(t, 3, "drain n1 --wait --timeout 1s", "use --reset-connections")
	if breaks := held.Report().Breaks; len(breaks) > 0 {
		t.Fatalf("the cordons and the drain have ended %d connections", len(breaks))
	}

	out, code := ctl(t, "drain", "n1", "--reset-connections", "--timeout", "1s")
	if told := len(held.Report().Breaks); code != 0 || told == 0 || told == connections {
		t.Errorf("%d of %d clients have got a reset, want those of n1; heraldctl exits with %d:\n%s", told, connections, code, out)
	}
}

// While n2 does not steer, the return of traffic to n1 would break connections.
func TestNodeStaysAvoidedThroughARestartOfItsSpeaker(t *testing.T) {
	belongsTo(t, lightPart)
	address := routedTCPService(t, "avoided")
	all := cluster.Nodes()
	const uncordon = `{"spec": {"unschedulable": false}}`
	defer patchNode(t, "n1", uncordon)
	patchNode(t, "n1", `{"spec": {"unschedulable": true}}`)
	waitForNextHops(t, address, all[1:]...)
	ctl := heraldctl(t)
	freeze(t, "n2/steering")
	ctl.expect(t, 0, "explain service avoided", "node n2 does not steer")
	patchNode(t, "n1", uncordon)
	ctl.expect(t, 0, "explain service avoided", "routers avoid node n1")

	hops := watchNextHops(t, address)
	restartSpeaker(t, "n1")
	waitForMetrics(t, "n1", `herald_bgp_session_up\{peer="router"\} 1`, `herald_bgp_announced_prefixes\{peer="router"\} [1-9][0-9]*`)
	ctl.expect(t, 0, "explain service avoided", "routers avoid node n1")
	if changes, err := hops.Stop(); err != nil || len(changes) > 1 {
		t.Errorf("the router's next hops have changed: %v (%v)", changes, err)
	}
	thaw(t, "n2/steering")
	waitForNextHops(t, address, all...)
}

// routedTCPService creates a Service with only TCP ports. It returns its address when all nodes announce it by BGP and serve it.
func routedTCPService(t *testing.T, name string) netip.Addr {
	t.Helper()
	needsKubeProxy(t)
	apply(t, append([]byte(bgpObjects), bgpPeer(lab.RouterPort, "")...))
	address := addresses(service(t, app.Service{
		Name: name, Selects: "testapp", TCPOnly: true, Annotations: map[string]string{"heraldlb.io/address-pool": "routed"},
	}))[0]
	waitUntilAllNodesServe(t, address)
	return address
}

// servedBy returns an error unless only this node answers for an address, and a request works.
func servedBy(ctx context.Context, l *lab.Lab, addr netip.Addr, node string) error {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	if hosts, err := l.Responders(ctx, addr, 3); err != nil || len(hosts) != 1 || hosts[node] == 0 {
		return fmt.Errorf("%v answer for %s, want %s (%v)", hosts, addr, node, err)
	}
	_, err := probe.Once(ctx, l.Dialer(lab.Remote), "tcp", hostPort(addr, 80), probe.HTTP)
	return err
}
