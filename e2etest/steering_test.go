package e2etest

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/google/nftables"
	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/e2etest/app"
	"heraldlb.io/herald/e2etest/install"
	"heraldlb.io/herald/e2etest/lab"
	"heraldlb.io/herald/e2etest/probe"
)

var steeringRounds = flag.Int("steering-rounds", 0, "how often tests of steering repeat each planned change or measurement; 0 skips these tests")

const local = corev1.ServiceExternalTrafficPolicyLocal

// steeringSetup contains the addresses of two Services. If their externalTrafficPolicy is Local, the node of the pod that
// answers is the node that serves the connection.
type steeringSetup struct {
	lan    []netip.Addr // announced on the LAN by one node
	routed []netip.Addr // announced to a router by all nodes
	ctl    heraldctlFunc
}

// needsKubeProxy skips a test of steering where Cilium replaces kube-proxy.
func needsKubeProxy(t *testing.T) {
	t.Helper()
	if options.Network == lab.Cilium {
		t.Skip("needs kube-proxy, which Cilium replaces on this cluster")
	}
}

// newSteeringSetup creates the Services. Their connections are served by the nodes of a distribution.
func newSteeringSetup(t *testing.T, d v1beta1.Distribution, policy corev1.ServiceExternalTrafficPolicy) steeringSetup {
	t.Helper()
	connectRouter(t)
	return addSteeringSetup(t, "steered", 250, d, policy)
}

// connectRouter gives all nodes a BGP session with the lab's router.
func connectRouter(t *testing.T) {
	t.Helper()
	if nodes > install.SuiteNodes { // BFD would take pauses of a machine with that many speakers for dead paths
		apply(t, bytes.Replace(bgpPeer(lab.RouterPort, ""), []byte("holdTime: 3s"), []byte("holdTime: 90s"), 1))
		return
	}
	apply(t, append([]byte(bfdProfiles), bgpPeer(lab.RouterBFDPort, "routed")...))
}

// addSteeringSetup creates the Services NAME and NAME-by-router, whose addresses end with a number.
func addSteeringSetup(t *testing.T, name string, number int, d v1beta1.Distribution, policy corev1.ServiceExternalTrafficPolicy) steeringSetup {
	t.Helper()
	distribution, routed := "distribution: "+string(d), name+"-by-router"
	apply(t, slices.Concat(dualStackPool(name, number), l2Advertisement(name, preferNode("n1")+", "+distribution), []byte("---\n"),
		poolManifest(routed, fmt.Sprintf(`addresses: ["203.0.113.%d/32", "2001:db8:9::%[1]d/128"]`, number)),
		fmt.Appendf(nil, "---\napiVersion: heraldlb.io/v1beta1\nkind: BGPAdvertisement\nmetadata: {name: %s}\nspec: {ipAddressPools: [%[1]s], %s}\n", routed, distribution)))
	create := func(name string) []netip.Addr {
		return addresses(service(t, app.Service{Name: name, Selects: "testapp", ExternalTrafficPolicy: string(policy), Annotations: map[string]string{"heraldlb.io/address-pool": name}}))
	}
	s := steeringSetup{lan: create(name), routed: create(routed), ctl: heraldctl(t)}
	owners(t, s.lan)
	announcing := cluster.Nodes()
	if policy == local {
		announcing = nodesWithPods(t)
	}
	for _, a := range s.routed {
		waitForNextHops(t, a, announcing...)
	}
	waitForRules(t, slices.Concat(s.lan, s.routed))
	return s
}

// waitForRules waits until all nodes have rules for these addresses.
func waitForRules(t *testing.T, addrs []netip.Addr) {
	t.Helper()
	within(t, 10*time.Second, func(context.Context) error {
		for _, node := range cluster.Nodes() {
			if err := cluster.InNet(node, func() error { return haveRules(addrs) }); err != nil {
				return fmt.Errorf("%s: %w", node, err)
			}
		}
		return nil
	})
}

func haveRules(addrs []netip.Addr) error {
	conn, err := nftables.New()
	if err != nil {
		return err
	}
	for _, a := range addrs {
		table := &nftables.Table{Name: "herald", Family: nftables.TableFamilyIPv4}
		if a.Is6() {
			table.Family = nftables.TableFamilyIPv6
		}
		set, err := conn.GetSetByName(table, "addresses")
		if err != nil {
			return err
		}
		elements, err := conn.GetSetElements(set)
		if err != nil {
			return err
		}
		if !slices.ContainsFunc(elements, func(e nftables.SetElement) bool { return string(e.Key) == string(a.AsSlice()) }) {
			return fmt.Errorf("no rules for %s", a)
		}
	}
	return nil
}

// nodesWithPods returns the nodes that run the test application, in the lab's order.
func nodesWithPods(t *testing.T) []string {
	t.Helper()
	pods, err := kube.CoreV1().Pods("default").List(t.Context(), metav1.ListOptions{LabelSelector: "app=testapp"})
	if err != nil {
		t.Fatal(err)
	}
	return slices.DeleteFunc(cluster.Nodes(), func(node string) bool {
		return !slices.ContainsFunc(pods.Items, func(p corev1.Pod) bool { return p.Spec.NodeName == node })
	})
}

// hold holds a number of connections to each address.
func (s steeringSetup) hold(t *testing.T, count int) (held []*probe.Holder) {
	t.Helper()
	echo := 200 * time.Millisecond
	if nodes > manyNodes { // one machine passes the packets through all of them
		echo = 2 * time.Second
	}
	for i, a := range slices.Concat(s.lan, s.routed) {
		from := "client"
		if i >= len(s.lan) {
			from = "remote"
		}
		h, err := probe.Hold(t.Context(), probe.HoldConfig{Dial: cluster.Dialer(from), Address: hostPort(a, app.EchoPort), Count: count, Echo: echo})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { h.Stop() })
		held = append(held, h)
	}
	return held
}

// plannedChange is a change by an administrator or an upgrade. With steering, it must not break connections.
type plannedChange struct {
	name string
	run  func(t *testing.T, s steeringSetup, owner, other string)
}

// drainTime is how long a node stays drained. In this time, routers stop using it.
const drainTime = 4 * time.Second

var plannedChanges = []plannedChange{
	{"the addresses are moved", func(t *testing.T, s steeringSetup, _, other string) {
		s.ctl.expect(t, 0, fmt.Sprintf("move %s %s --to %s", s.lan[0], s.lan[1], other))
	}},
	{"a node that is not the owner is drained", func(t *testing.T, s steeringSetup, _, other string) {
		s.ctl.expect(t, 0, "drain "+other)
		time.Sleep(drainTime)
		s.ctl.expect(t, 0, "drain --undo "+other)
	}},
	{"the owner is drained", func(t *testing.T, s steeringSetup, owner, _ string) {
		s.ctl.expect(t, 0, "drain "+owner)
		time.Sleep(drainTime)
		s.ctl.expect(t, 0, "drain --undo "+owner)
	}},
	{"the owner's speaker is killed", func(t *testing.T, _ steeringSetup, owner, _ string) {
		speakers, err := kube.AppsV1().DaemonSets(install.Namespace).Get(t.Context(), install.Speaker, metav1.GetOptions{})
		if err != nil {
			t.Fatal(err)
		}
		for _, c := range speakers.Spec.Template.Spec.Containers { // with steering there are two
			if err := cluster.Kill(t.Context(), owner+"/"+c.Name); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(time.Second) // until the kubelet has noticed
	}},
	{"all speakers are restarted", func(t *testing.T, _ steeringSetup, _, _ string) { restartSpeakers(t, restartGrace) }},
}

// With steering, every node serves a part of the connections, and planned changes break none of them, nor those that pods open with the address of
// their Service.
func TestSteeringKeepsConnections(t *testing.T) {
	belongsTo(t, lightPart)
	needsKubeProxy(t)
	waitForGossip(t)
	s := newSteeringSetup(t, v1beta1.DistributionAllNodes, local)
	within(t, 20*time.Second, func(ctx context.Context) error {
		c := probe.Connect(ctx, probe.ConnectConfig{Dial: cluster.Dialer("client"), Address: hostPort(s.lan[0], 80)})
		defer c.Stop()
		if err := c.Wait(ctx, 100); err != nil {
			return err
		}
		if r := c.Stop(); len(r.Nodes) != nodes {
			return fmt.Errorf("not all nodes serve connections: %v", r)
		}
		return nil
	})
	held, pods := s.hold(t, 50), s.leave(t)
	for _, c := range plannedChanges {
		owner, other := s.pickNodes(t)
		c.run(t, s, owner, other)
		waitForGossip(t)
		waitForData(t, held)
		if broken := brokenConnections(held); len(broken) > 0 {
			t.Fatalf("%s: %d connections broke, the first one on node %s: %v", c.name, len(broken), broken[0].Node, broken[0].Err)
		}
		pods.check(t, c.name, "")
	}
	s.ctl.expect(t, 3, "drain n2 --wait --timeout=4s", "node n2 still serves")
	s.ctl.expect(t, 0, "drain n2 --undo")
	if broken := brokenConnections(held); len(broken) > 0 {
		t.Fatalf("%d connections broke after a drain was undone", len(broken))
	}
	for _, err := range killNode(t, "n1", held) {
		t.Error(err)
	}
	pods.check(t, "n1 has died", "n1")
}

// pickNodes returns the owner of the addresses, and another node.
func (s steeringSetup) pickNodes(t *testing.T) (owner, other string) {
	t.Helper()
	owner = owners(t, s.lan)[0]
	all := cluster.Nodes()
	return owner, all[(slices.Index(all, owner)+1)%len(all)]
}

// resetLimit is the maximum time until a client learns that its connection broke because its node died.
const resetLimit = time.Second

// killNode kills a node until the end of the test. Its clients must learn of that in time. It returns an error for
// each connection of another node that broke.
func killNode(t *testing.T, node string, held []*probe.Holder) (errs []error) {
	t.Helper()
	t.Cleanup(func() { waitForNode(t, node); waitForGossip(t) })
	t.Cleanup(func() { restore(t, cluster.Start, node) })
	killed := time.Now()
	if err := cluster.Kill(t.Context(), node); err != nil {
		t.Fatal(err)
	}
	waitForData(t, held) // the connections of the dead node carry no data, so they must break
	waitForData(t, held) // the others have survived the change of rules that ended those
	var took []time.Duration
	for _, h := range held {
		for _, b := range h.Stop().Breaks {
			if b.Node != node {
				errs = append(errs, fmt.Errorf("a connection on %s broke when %s died: %w", b.Node, node, b.Err))
			}
			took = append(took, b.At.Sub(killed))
		}
	}
	if len(took) == 0 {
		return append(errs, errors.New("the dead node served no connection: the test proves nothing"))
	}
	t.Logf("%s died with %d connections: they were reset after %v (median), %v (longest)", node, len(took),
		probe.Median(took).Round(time.Millisecond), slices.Max(took).Round(time.Millisecond))
	checkSpeed(t, "resetting the clients of "+node, slices.Max(took), resetLimit)
	return errs
}

// waitForData waits until each connection has broken or still carries data.
func waitForData(t *testing.T, held []*probe.Holder) {
	t.Helper()
	within(t, 20*time.Second, func(ctx context.Context) error {
		var all errgroup.Group
		for _, h := range held {
			all.Go(func() error { return h.Wait(ctx) })
		}
		return all.Wait()
	})
}

// brokenConnections returns the connections that have broken.
func brokenConnections(held []*probe.Holder) (out []probe.Break) {
	for _, h := range held {
		out = append(out, h.Report().Breaks...)
	}
	return out
}
