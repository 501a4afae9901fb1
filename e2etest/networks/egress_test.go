package networks

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/e2etest/lab"
	"heraldlb.io/herald/e2etest/nettest"
	"heraldlb.io/herald/e2etest/wait"
	"heraldlb.io/herald/internal/service"
)

// outside is a server that answers each line with the address of the client, and records these addresses.
type outside struct {
	address string
	mu      sync.Mutex
	seen    map[netip.Addr]int
}

func (s *scene) outside(port int) *outside {
	s.Helper()
	o := &outside{address: fmt.Sprint(s.Host(lab.Client).IPv4, ":", port), seen: map[netip.Addr]int{}}
	nettest.Serve(s.T, s.listen(lab.Client, o.address), func(conn net.Conn) {
		from := conn.RemoteAddr().(*net.TCPAddr).AddrPort().Addr()
		o.mu.Lock()
		o.seen[from]++
		o.mu.Unlock()
		for lines := bufio.NewScanner(conn); lines.Scan(); {
			fmt.Fprintln(conn, from)
		}
	})
	return o
}

func (o *outside) clients() []netip.Addr {
	o.mu.Lock()
	defer o.mu.Unlock()
	return slices.SortedFunc(maps.Keys(o.seen), netip.Addr.Compare)
}

// podOn returns the address of a node's pod, which is an address of the node's loopback interface here.
func podOn(node string) netip.Addr { return netip.MustParseAddr("10.244." + node[1:] + ".2") }

// call opens a connection from the pod of a node.
func (s *scene) call(node string, to *outside) (conn net.Conn, err error) {
	ctx, cancel := context.WithTimeout(s.Context(), 5*time.Second)
	defer cancel()
	err = s.InNet(node, func() (err error) {
		conn, err = (&net.Dialer{LocalAddr: &net.TCPAddr{IP: podOn(node).AsSlice()}}).DialContext(ctx, "tcp", to.address)
		return err
	})
	if err == nil {
		s.Cleanup(func() { conn.Close() })
		err = answered(conn)
	}
	return conn, err
}

// answered returns an error unless the server answers on a connection.
func answered(conn net.Conn) error {
	conn.SetDeadline(time.Now().Add(10 * time.Second))
	if _, err := fmt.Fprintln(conn, "?"); err != nil {
		return err
	}
	_, err := bufio.NewReader(conn).ReadString('\n')
	return err
}

// several runs f n times, some at a time, and returns how many of them failed.
func several(n int, f func(i int) error) (failed int) {
	const atATime = 20
	var mu sync.Mutex
	var running sync.WaitGroup
	for first := range atATime {
		running.Go(func() {
			for i := first; i < n; i += atATime {
				if f(i) != nil {
					mu.Lock()
					failed++
					mu.Unlock()
				}
			}
		})
	}
	running.Wait()
	return failed
}

// With the policy Required, a server outside only sees the address of the Service: while other nodes join the first one, and while a node has no speaker.
// With -lasts=5m, that is longer than the kernel's rules last.
func TestServerOutsideOnlySeesTheAddressOfTheService(t *testing.T) {
	t.Parallel()
	in := setting{nodes: 4, steering: true}
	s := newScene(t, in)
	joining := map[string]*corev1.Node{}
	for _, n := range in.names() {
		joining[n] = s.api.Node(n)
		joining[n].ResourceVersion, joining[n].UID = "", ""
		s.api.Delete("nodes", "", n)
	}
	vip, ready := netip.MustParseAddr("192.0.2.100"), true
	pods := &discoveryv1.EndpointSlice{AddressType: discoveryv1.AddressTypeIPv4, ObjectMeta: metav1.ObjectMeta{Namespace: "web", Name: "shop",
		Labels: map[string]string{discoveryv1.LabelServiceName: "shop", discoveryv1.LabelManagedBy: "endpointslice-controller.k8s.io"}}}
	for _, n := range in.names() {
		// Herald distributes connections only where kube-proxy runs. Like network plugins, the nodes translate the addresses of pods.
		s.nft(n, "table ip kube-proxy {}; table ip masquerading { chain post { type nat hook postrouting priority 100; ip saddr 10.244.0.0/16 masquerade; }; }")
		if err := s.InNet(n, func() error { return exec.Command("ip", "address", "add", podOn(n).String()+"/32", "dev", "lo").Run() }); err != nil {
			t.Fatal(err)
		}
		pods.Endpoints = append(pods.Endpoints, discoveryv1.Endpoint{Addresses: []string{podOn(n).String()}, NodeName: &n, Conditions: discoveryv1.EndpointConditions{Ready: &ready}})
	}
	s.api.Create("endpointslices", pods)
	s.pool("lan", vip.String())
	svc := &corev1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: "web", Name: "shop", Annotations: map[string]string{service.AnnotationEgress: "Required"}}}
	svc.Spec.Type, svc.Spec.Selector = corev1.ServiceTypeLoadBalancer, map[string]string{"app": "shop"}
	svc.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: vip.String()}}
	svc.Status.Conditions = []metav1.Condition{{Type: service.ConditionAllocated, Status: metav1.ConditionTrue, Reason: service.ReasonAssigned, Message: service.Holds + vip.String() + " from pool lan"}}
	s.api.Create("services", svc)
	s.owners[vip] = ""

	server, trial := s.outside(9000), s.outside(9001)
	usesAddress := func(node string) {
		t.Helper()
		wait.Within(s, patience, func(context.Context) error {
			conn, err := s.call(node, trial)
			if err != nil {
				return err
			}
			defer conn.Close()
			fmt.Fprintln(conn, "?")
			if from, err := bufio.NewReader(conn).ReadString('\n'); err != nil || strings.TrimSpace(from) != vip.String() {
				return fmt.Errorf("the pod on %s connects from %q: %w", node, from, errors.Join(err))
			}
			return nil
		})
	}
	var held []net.Conn
	open := func(n int, nodes ...string) {
		t.Helper()
		var mu sync.Mutex
		failed := several(n, func(i int) error {
			conn, err := s.call(nodes[i%len(nodes)], server)
			if err == nil {
				mu.Lock()
				defer mu.Unlock()
				held = append(held, conn)
			}
			return err
		})
		if failed > n/100 {
			t.Fatalf("%d of %d connections from pods on %v failed", failed, n, nodes)
		}
	}
	check := func(when string) {
		t.Helper()
		if broken := several(len(held), func(i int) error { return answered(held[i]) }); broken > 0 {
			t.Errorf("%s: %d of %d connections are broken", when, broken, len(held))
		}
		if seen := server.clients(); !slices.Equal(seen, []netip.Addr{vip}) {
			t.Errorf("%s: the server sees %v, want only %v", when, seen, vip)
		}
	}

	join := func(names ...string) {
		t.Helper()
		for _, n := range names {
			s.api.Create("nodes", joining[n])
		}
		s.start(names...)
		s.waitForRing()
		for _, n := range names {
			usesAddress(n)
		}
	}
	join("n1")
	open(100, "n1")
	check("one node")
	join("n2", "n3")
	open(3000, nodes...)
	check("three nodes")
	join("n4")
	open(500, "n4")
	check("a fourth node has joined")

	s.findOwners()
	without := s.owners[vip]
	s.speaker(without).end(syscall.SIGKILL)
	s.agent(without).end(syscall.SIGKILL)
	opened, began := 0, time.Now()
	for time.Since(began) < *lasts {
		if conn, err := s.call(without, server); err == nil {
			conn.Close()
			opened++
		}
	}
	t.Logf("without a speaker for %v, the pod on %s has opened %d connections", time.Since(began).Round(time.Second), without, opened)
	check("a node has no speaker")
	s.start(without)
	usesAddress(without)
	check("it has one again")
}
