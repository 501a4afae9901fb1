package e2etest

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/e2etest/app"
	"heraldlb.io/herald/e2etest/install"
	"heraldlb.io/herald/e2etest/lab"
	"heraldlb.io/herald/e2etest/probe"
	"heraldlb.io/herald/internal/steering"
)

// limitSteering replaces the speakers one by one by those of this checkout, with a limit for the memory of their steering containers.
func (l steeredLab) limitSteering(t *testing.T, limit string) {
	t.Helper()
	const first = "        - name: HERALD_HEALTH_BIND\n" // the first variable of the steering container
	limited := strings.Replace(string(manifest(t, steeredManifest)), first, "        - {name: GOMEMLIMIT, value: "+limit+"}\n"+first, 1)
	if err := l.Lab.Apply(t.Context(), []byte(limited)); err != nil {
		t.Fatal(err)
	}
	within(t, time.Minute, func(ctx context.Context) error { return install.Ready(ctx, l.Kube, len(l.Lab.Nodes())) })
	l.waitForSteering(t)
}

func (l steeredLab) kubectl(t *testing.T, args ...string) {
	t.Helper()
	if out, err := l.Lab.Kubectl(t.Context(), args...); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
}

// greedyObjects returns Services with policy Local, and endpoints that give each one buckets of its own.
func greedyObjects(count int) (services, endpoints []byte) {
	for i := range count {
		services = fmt.Appendf(services, `---
{apiVersion: v1, kind: Service, metadata: {name: greedy-%d, annotations: {heraldlb.io/addresses: 192.0.2.%d}},
 spec: {type: LoadBalancer, externalTrafficPolicy: Local, ports: [{port: 80, protocol: UDP}]}}
`, i, 130+i)
		var pods []string
		for node, count := range map[string]int{"n2": 1 + i%8, "n3": 1 + i/8} {
			for range count {
				pods = append(pods, fmt.Sprintf("{addresses: [10.244.99.%d], nodeName: %s}", 1+len(pods), node))
			}
		}
		endpoints = fmt.Appendf(endpoints, `---
{apiVersion: discovery.k8s.io/v1, kind: EndpointSlice,
 metadata: {name: greedy-%d, labels: {greedy: '', kubernetes.io/service-name: greedy-%[1]d}},
 addressType: IPv4, ports: [{port: 80, protocol: UDP}], endpoints: [%s]}
`, i, strings.Join(pods, ", "))
	}
	return services, endpoints
}

// Older Services of its namespace use up the share. The Service has policy Local, so the entry node then serves it alone.
func TestTrafficSurvivesThatItsServiceExceedsAShare(t *testing.T) {
	belongsTo(t, longPart)
	previous, programs := install.PreviousRelease(t, root, steeredManifest)
	oldest := steeredLabWith(t, previous, programs)
	l := oldest
	l.addr = netip.MustParseAddr("192.0.2.240")
	greedyServices, greedyEndpoints := greedyObjects(64)
	newest := app.Service{Name: "newest", Selects: "testapp", Type: "LoadBalancer", ExternalTrafficPolicy: string(local),
		IPFamilyPolicy: "SingleStack", Annotations: map[string]string{"heraldlb.io/addresses": l.addr.String()}}
	advertisement := l2Advertisement("many", preferNode("n1")+", distribution: AllNodes")
	apply := func(manifests ...[]byte) {
		for _, m := range manifests {
			if err := l.Lab.Apply(t.Context(), m); err != nil {
				t.Fatal(err)
			}
		}
	}
	apply(poolManifest("many", "addresses: [192.0.2.130-192.0.2.199, 192.0.2.240/32]"), advertisement, greedyServices, greedyEndpoints, newest.Manifest())

	var held []*probe.Holder
	sessions := map[net.Conn]app.Answer{}
	goesOn := func(when string, servers ...string) {
		t.Helper()
		l.waitForServers(t, reportLimit, servers...)
		time.Sleep(3 * steering.Settling) // until then, former serving nodes are asked whatever they report
		waitForData(t, held)
		if broken := brokenConnections(held); len(broken) > 0 {
			t.Fatalf("%s: %d connections broke, the first one: %+v", when, len(broken), broken[0])
		}
		for session, want := range sessions {
			if got := exchange(t, session); got != want {
				t.Fatalf("%s: the answer to %s was %+v, and is now %+v", when, session.LocalAddr(), want, got)
			}
		}
		for _, client := range []string{lab.Client, lab.Remote} {
			dial := l.Lab.Dialer(client)
			h, err := probe.Hold(t.Context(), probe.HoldConfig{
				Dial: dial, Address: hostPort(l.addr, app.EchoPort), Count: 20, Echo: 100 * time.Millisecond,
			})
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { h.Stop() })
			session, err := dial(t.Context(), "udp", hostPort(l.addr, app.EchoPort))
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { session.Close() })
			exchange(t, session) // it has more than one, as sessions do
			held, sessions[session] = append(held, h), exchange(t, session)
			t.Logf("%s: %s serves a new session of %s", when, sessions[session].Node, client)
		}
	}
	goesOn("the last release has no shares", "n1", "n2", "n3")

	l.limitSteering(t, "32MiB")
	goesOn("it is upgraded", "n1")

	l.kubectl(t, "delete", "endpointslices", "--selector=greedy")
	goesOn("all buckets fit", "n1", "n2", "n3")

	apply(greedyEndpoints)
	l.waitForCondition(t, reportLimit, "n1", v1beta1.SpeakerNotSteering, v1beta1.ReasonShareExceeded)
	goesOn("the share is exceeded", "n1")
	heraldctlOn(t, l.Lab).expect(t, 3, "explain newest", "so the entry node serves it alone")
	oldest.waitForServers(t, reportLimit, "n1", "n2", "n3")

	l.kubectl(t, "cordon", "n1", "n3")
	goesOn("its owner is cordoned", "n2")
	l.kubectl(t, "uncordon", "n1", "n3")

	l.limitSteering(t, "64MiB")
	goesOn("the limit is raised", "n1", "n2", "n3")
	l.limitSteering(t, "32MiB") // nodes disagree meanwhile
	goesOn("the limit is lowered", "n2")
}
