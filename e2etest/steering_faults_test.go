package e2etest

import (
	"bufio"
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/e2etest/app"
	"heraldlb.io/herald/e2etest/install"
	"heraldlb.io/herald/e2etest/lab"
	"heraldlb.io/herald/e2etest/probe"
)

var (
	steeringFaults = flag.Duration("steering-faults", 0, "how long TestSteeringWithRandomFaults causes random faults; 0 skips the test")
	steeringSeed   = flag.Uint64("steering-seed", 0, "seed of the random faults; 0 chooses one")
)

// During random faults, a connection breaks only if the node that serves it or its pod fails, and its data arrives unchanged.
func TestSteeringWithRandomFaults(t *testing.T) {
	if *steeringFaults == 0 {
		t.Skip("takes minutes: set the duration with -steering-faults")
	}
	installSteering(t)
	s := newSteeringSetup(t, v1beta1.DistributionAllNodes, local)
	nodes, err := kube.CoreV1().Nodes().List(t.Context(), metav1.ListOptions{})
	if err != nil {
		t.Fatal(err)
	}
	f := &faultRun{T: t, s: s, networks: map[netip.Prefix]string{}, died: map[string]time.Time{}}
	for _, n := range nodes.Items {
		for _, cidr := range n.Spec.PodCIDRs {
			f.networks[netip.MustParsePrefix(cidr)] = n.Name
		}
		for _, a := range []netip.Addr{cluster.Host(n.Name).IPv4, cluster.Host(n.Name).IPv6} {
			f.networks[netip.PrefixFrom(a, a.BitLen())] = n.Name
		}
	}
	seed := *steeringSeed
	if seed == 0 {
		seed = rand.Uint64()
	}
	t.Logf("to repeat this run: -steering-seed %d", seed)
	random := rand.New(rand.NewPCG(seed, 0))

	const each = 25
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var clients sync.WaitGroup
	for i, a := range slices.Concat(s.lan, s.routed) {
		from := lab.Client
		if i >= len(s.lan) {
			from = lab.Remote
		}
		for range each {
			clients.Go(func() { f.keepConnected(ctx, from, hostPort(a, app.EchoPort)) })
		}
	}
	for end := time.Now().Add(*steeringFaults); time.Now().Before(end) && !t.Failed(); {
		fault := allFaults[random.IntN(len(allFaults))]
		node := cluster.Nodes()[random.IntN(len(cluster.Nodes()))]
		t.Logf("%s %s: %s", time.Now().Format(time.TimeOnly), node, fault.name)
		fault.run(f, node)
		waitForNode(t, node)
		waitForGossip(t)
		for _, a := range s.routed {
			waitForNextHops(t, a, cluster.Nodes()...)
		}
		for _, n := range cluster.Nodes() { // otherwise the router would not detect the next death
			waitForMetrics(t, n, `herald_bfd_session_up\{peer="router"\} 1`)
		}
		f.checkBroken()
	}
	stop()
	clients.Wait()
	f.checkBroken()
	t.Logf("%d connections were opened, and %d broke because their node or pod failed", f.opened, f.explained)
	if f.opened == 0 || f.explained == 0 {
		t.Error("no connection was opened, or no fault broke any: the test proves nothing")
	}
}

// faultRun causes faults, and records which connections broke and which failures explain them.
type faultRun struct {
	*testing.T
	s        steeringSetup
	networks map[netip.Prefix]string // the node that has these addresses

	mu                sync.Mutex
	opened, explained int
	broken            []brokenConnection
	died              map[string]time.Time // the last failure of each node
}

// brokenConnection is a connection that broke.
type brokenConnection struct {
	node, pod, podNode string // the node that served it, the pod that answered, and the node of this pod
	opened, at         time.Time
	err                error
}

var allFaults = []struct {
	name string
	run  func(f *faultRun, node string)
}{
	{"the node is killed", func(f *faultRun, node string) { f.failNode(node, cluster.Kill, cluster.Start) }},
	{"the link of the node is cut", func(f *faultRun, node string) { f.failNode(node, cluster.Cut, cluster.Heal) }},
	{"the node is drained", func(f *faultRun, node string) {
		f.s.ctl.expect(f.T, 0, "drain "+node)
		time.Sleep(drainTime)
		f.s.ctl.expect(f.T, 0, "drain --undo "+node)
	}},
	{"the speaker of the node is restarted", func(f *faultRun, node string) { restartSpeaker(f.T, node) }},
	{"the addresses are moved to the node", func(f *faultRun, node string) {
		f.s.ctl.expect(f.T, 0, fmt.Sprintf("move %s %s --to %s", f.s.lan[0], f.s.lan[1], node))
	}},
	{"the application is scaled up and down", func(f *faultRun, _ string) {
		f.scale(2 * nodes)
		f.scale(nodes)
	}},
	{"externalTrafficPolicy is Cluster for 3 s", func(f *faultRun, _ string) {
		f.setPolicy("Cluster")
		time.Sleep(3 * time.Second)
		f.setPolicy("Local")
	}},
}

// failNode makes a node fail for 3 seconds.
func (f *faultRun) failNode(node string, fail, start func(context.Context, string) error) {
	f.mu.Lock()
	f.died[node] = time.Now()
	f.mu.Unlock()
	if err := fail(f.Context(), node); err != nil {
		f.Fatal(err)
	}
	time.Sleep(3 * time.Second)
	restore(f.T, start, node)
}

func (f *faultRun) scale(replicas int) {
	f.Helper()
	scale(f.T, "default", "testapp", replicas)
	within(f.T, time.Minute, func(ctx context.Context) error { return install.DeploymentReady(ctx, kube, "default", "testapp") })
}

// setPolicy changes the externalTrafficPolicy of both Services.
func (f *faultRun) setPolicy(p string) {
	f.Helper()
	for _, name := range []string{"steered", "steered-by-router"} {
		patch := fmt.Appendf(nil, `{"spec":{"externalTrafficPolicy":%q}}`, p)
		if _, err := kube.CoreV1().Services("default").Patch(f.Context(), name, types.MergePatchType, patch, metav1.PatchOptions{}); err != nil {
			f.Fatal(err)
		}
	}
}

// checkBroken fails the test for each connection that broke although its node, its pod and the node of the pod did not fail.
func (f *faultRun) checkBroken() {
	f.Helper()
	pods, err := kube.CoreV1().Pods("default").List(context.Background(), metav1.ListOptions{})
	if err != nil {
		f.Fatal(err)
	}
	live := map[string]bool{}
	for _, p := range pods.Items {
		live[p.Name] = p.DeletionTimestamp == nil
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, b := range f.broken {
		if f.died[b.node].After(b.opened) || f.died[b.podNode].After(b.opened) || !live[b.pod] {
			f.explained++
			continue
		}
		f.Errorf("a connection broke although its node %s and its pod %s on %s did not fail, at %s after %v: %v", b.node, b.pod, b.podNode,
			b.at.Format("15:04:05.000"), b.at.Sub(b.opened).Round(time.Millisecond), b.err)
	}
	f.broken = nil
	if f.Failed() {
		logs, err := cluster.Kubectl(context.Background(), "-n", install.Namespace, "logs", "-l", "app.kubernetes.io/component=speaker", "-c", "speaker", "--prefix", "--since=15s", "--tail=-1")
		f.Logf("logs of the speakers, %v:\n%s", err, logs)
	}
}

// keepConnected keeps a connection open until ctx ends. When it breaks, it opens another one.
func (f *faultRun) keepConnected(ctx context.Context, from, address string) {
	for ctx.Err() == nil {
		conn, err := cluster.Dialer(from)(ctx, "tcp", address)
		if err != nil {
			time.Sleep(100 * time.Millisecond)
			continue
		}
		f.exchange(ctx, conn)
	}
}

// exchange sends lines and compares their echoes, until the connection breaks or ctx ends.
func (f *faultRun) exchange(ctx context.Context, conn net.Conn) {
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	b := brokenConnection{opened: time.Now()}
	_ = conn.SetDeadline(b.opened.Add(2 * time.Second))
	a, err := probe.Hello(conn)
	if err != nil {
		return // the connection was never established
	}
	b.pod, b.podNode, b.node = a.Pod, a.Node, a.Node
	client := netip.MustParseAddrPort(a.ClientAddress).Addr().Unmap()
	for network, node := range f.networks {
		if network.Contains(client) { // with externalTrafficPolicy Cluster, the node has translated the client's address (SNAT)
			b.node = node
		}
	}
	f.mu.Lock()
	f.opened++
	f.mu.Unlock()
	const timeout = 30 * time.Second // long enough for TCP's retransmissions after a link was cut
	r := bufio.NewReader(conn)
	for n := 0; ; n++ {
		sent := fmt.Sprintf("%d %x\n", n, rand.Uint64())
		_ = conn.SetDeadline(time.Now().Add(timeout))
		received := ""
		if _, err = conn.Write([]byte(sent)); err == nil {
			received, err = r.ReadString('\n')
		}
		if err == nil && received != sent {
			err = fmt.Errorf("the echo of %q is %q", sent, received)
		}
		if ctx.Err() != nil {
			return
		}
		if err != nil {
			b.at, b.err = time.Now(), err
			f.mu.Lock()
			f.broken = append(f.broken, b)
			f.mu.Unlock()
			return
		}
		time.Sleep(100 * time.Millisecond)
	}
}
