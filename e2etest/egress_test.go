package e2etest

import (
	"context"
	"fmt"
	"io"
	"maps"
	"net"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/e2etest/app"
	"heraldlb.io/herald/e2etest/install"
	"heraldlb.io/herald/e2etest/lab"
	"heraldlb.io/herald/e2etest/nettest"
	"heraldlb.io/herald/e2etest/probe"
)

// outside is a server outside of the cluster. It greets like the application, echoes, and records the addresses of its clients.
type outside struct {
	mu   sync.Mutex
	seen map[netip.Addr]int
}

func (o *outside) greet(client net.Addr) []byte {
	from, _ := netip.ParseAddrPort(client.String())
	o.mu.Lock()
	defer o.mu.Unlock()
	o.seen[from.Addr().Unmap()]++
	return app.Answer{Node: lab.Remote, ClientAddress: client.String(), Protocol: client.Network()}.Line()
}

// clients returns the addresses of the clients since the last call.
func (o *outside) clients() []netip.Addr {
	o.mu.Lock()
	defer o.mu.Unlock()
	out := slices.SortedFunc(maps.Keys(o.seen), netip.Addr.Compare)
	clear(o.seen)
	return out
}

// startOutside starts the server behind the router, with TCP and UDP on the port of the application's echo.
func startOutside(t *testing.T) *outside {
	t.Helper()
	o := &outside{seen: map[netip.Addr]int{}}
	err := cluster.InNet(lab.Remote, func() error {
		port := fmt.Sprint(":", app.EchoPort)
		l, err := net.Listen("tcp", port)
		if err != nil {
			return err
		}
		nettest.Serve(t, l, func(c net.Conn) {
			if _, err := c.Write(o.greet(c.RemoteAddr())); err == nil {
				io.Copy(c, c)
			}
		})
		u, err := net.ListenPacket("udp", port)
		if err != nil {
			return err
		}
		t.Cleanup(func() { u.Close() })
		go func() {
			for b := make([]byte, 1500); ; {
				n, from, err := u.ReadFrom(b)
				if err != nil {
					return
				}
				u.WriteTo(append(o.greet(from), b[:n]...), from)
			}
		}()
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return o
}

// leaver is a pod with connections to the server outside.
type leaver struct {
	corev1.Pod
	held []*probe.Holder
	udp  net.Conn
}

// leavers are pods of two Services that use the Services' addresses, which are announced by ARP and NDP and by BGP.
type leavers struct {
	pods   []*leaver
	server *outside
	addrs  []netip.Addr // of the Services
}

// leave makes pods on all nodes hold connections to a server behind the router, with the addresses of their Services.
func (s steeringSetup) leave(t *testing.T) *leavers {
	t.Helper()
	out := &leavers{server: startOutside(t), addrs: slices.SortedFunc(slices.Values(slices.Concat(s.lan, s.routed)), netip.Addr.Compare)}
	apply(t, app.Deployment{Name: "leaver", Replicas: nodes}.Manifest())
	within(t, 30*time.Second, func(ctx context.Context) error { return install.DeploymentReady(ctx, kube, "default", "leaver") })
	// The second Service gets other pods. Until speakers know these, they report a conflict with the first one, so the order matters.
	for _, svc := range []struct{ name, selects string }{{"steered", "testapp"}, {"steered-by-router", "leaver"}} {
		patch := fmt.Sprintf(`{"metadata": {"annotations": {"heraldlb.io/egress": "true"}}, "spec": {"selector": {"app": %q}}}`, svc.selects)
		if _, err := cluster.Kubectl(t.Context(), "patch", "service", svc.name, "--patch", patch); err != nil {
			t.Fatal(err)
		}
		pods, err := kube.CoreV1().Pods("default").List(t.Context(), metav1.ListOptions{LabelSelector: "app=" + svc.selects})
		if err != nil {
			t.Fatal(err)
		}
		waitForEgress(t, svc.name, pods.Items)
		out.pods = append(out.pods, connectFromPods(t, pods.Items)...)
	}
	if len(out.pods) != 2*nodes {
		t.Fatalf("%d pods have connections, want %d", len(out.pods), 2*nodes)
	}
	if got := out.server.clients(); !slices.Equal(got, out.addrs) {
		t.Fatalf("the server sees %v, want %v", got, out.addrs)
	}
	return out
}

// check fails the test if a connection of a pod broke, except those of pods on a dead node, or if the server saw another address.
func (l *leavers) check(t *testing.T, when, dead string) {
	t.Helper()
	for _, pod := range l.pods {
		if err := pod.broken(); err != nil && pod.Spec.NodeName != dead {
			t.Errorf("%s: %v", when, err)
		}
	}
	for _, addr := range l.server.clients() {
		if !slices.Contains(l.addrs, addr) {
			t.Errorf("%s, the server saw a client with the address %s, want only %v", when, addr, l.addrs)
		}
	}
}

// connectFromPods opens connections from each pod to the server.
func connectFromPods(t *testing.T, pods []corev1.Pod) (out []*leaver) {
	t.Helper()
	const connections = 5
	remote := cluster.Host(lab.Remote)
	for _, pod := range pods {
		l := &leaver{Pod: pod}
		dial := probe.FromPod(cluster.Dialer(pod.Spec.NodeName), hostPort(netip.MustParseAddr(pod.Status.PodIP), app.HTTPPort))
		for _, to := range []netip.Addr{remote.IPv4, remote.IPv6} {
			h, err := probe.Hold(t.Context(), probe.HoldConfig{Dial: dial, Address: hostPort(to, app.EchoPort), Count: connections, Echo: 200 * time.Millisecond})
			if err != nil {
				t.Fatalf("from pod %s: %v", pod.Name, err)
			}
			t.Cleanup(func() { h.Stop() })
			l.held = append(l.held, h)
		}
		var err error
		if l.udp, err = dial(t.Context(), "udp", hostPort(remote.IPv4, app.EchoPort)); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { l.udp.Close() })
		out = append(out, l)
	}
	return out
}

// broken returns an error if connections broke, or if several datagrams in a row have no answer.
func (l *leaver) broken() error {
	var errs []error
	for _, b := range brokenConnections(l.held) {
		errs = append(errs, b.Err)
	}
	var lost error
	for range 3 { // a flow can get another source port while nodes learn who holds it
		l.udp.SetDeadline(time.Now().Add(time.Second))
		if _, lost = probe.Datagram(l.udp); lost == nil {
			break
		}
	}
	if lost != nil {
		errs = append(errs, fmt.Errorf("UDP: %w", lost))
	}
	if len(errs) > 0 {
		return fmt.Errorf("pod %s on node %s: %d connections broke: %w", l.Name, l.Spec.NodeName, len(errs), errs[0])
	}
	return nil
}

// waitForEgress waits until the pods of a Service use its addresses. The Service's condition alone is not enough, because it is
// true as soon as the first node has reported.
func waitForEgress(t *testing.T, name string, pods []corev1.Pod) {
	t.Helper()
	podAddresses := map[string]int32{} // by node
	for _, pod := range pods {
		podAddresses[pod.Spec.NodeName] += int32(len(pod.Status.PodIPs))
	}
	admin := client(t, "")
	within(t, 20*time.Second, func(ctx context.Context) error {
		for node, count := range podAddresses {
			s, err := speaker(ctx, admin, node)
			if err != nil {
				return err
			}
			want := v1beta1.EgressStatus{Namespace: "default", Name: name, Pods: count}
			if !slices.Contains(s.Status.Egress, want) {
				return fmt.Errorf("node %s reports %+v, want %+v", node, s.Status.Egress, want)
			}
		}
		svc, err := kube.CoreV1().Services("default").Get(ctx, name, metav1.GetOptions{})
		if err != nil {
			return err
		}
		c := meta.FindStatusCondition(svc.Status.Conditions, "heraldlb.io/Egress")
		if c == nil || c.Status != metav1.ConditionTrue {
			return fmt.Errorf("service %s: the condition heraldlb.io/Egress is %+v", name, c)
		}
		return nil
	})
}
