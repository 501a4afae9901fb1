package speaker

import (
	"fmt"
	"net/netip"
	"runtime"
	"slices"
	"testing"

	"github.com/go-kit/log"
	"github.com/prometheus/client_golang/prometheus"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/cluster/clustertest"
	"heraldlb.io/herald/internal/gossip"
	"heraldlb.io/herald/internal/layer2"
	"heraldlb.io/herald/internal/planner/plannertest"
	"heraldlb.io/herald/internal/steering"
)

// podLoop is the loop of n1, which owns the address of the Service shop. n2 owns those of all other Services. Both steer.
type podLoop struct {
	*Loop
	source    *Given
	container *fakeSteering
	shop      *corev1.Service
}

var shopAddress = netip.MustParseAddr("10.0.0.1")

func newPodLoop(t testing.TB, services int) podLoop {
	p := podLoop{source: NewGiven(), container: &fakeSteering{status: steers}}
	n2 := plannertest.Alive("n2", plannertest.On("eth0", "192.0.2.0/24"))
	n2.Health.Steers = true
	ring := &fakeRing{self: "n1", others: []gossip.Member{n2}}
	news := cluster.News{
		Config:   plannertest.ParseConfig(t, "IPAddressPool lan {addresses: [10.0.0.0/16]}", "L2Advertisement all {interfaces: [eth0]}"),
		Nodes:    nodesOf(readyNode("n1", "192.0.2.11"), readyNode("n2", "192.0.2.12")),
		Services: map[types.NamespacedName]cluster.Service{},
	}
	add := func(name string, addr netip.Addr, node string) *corev1.Service {
		svc := plannertest.Service(name, corev1.ServiceExternalTrafficPolicyCluster, addr.String())
		svc.Spec.Ports = []corev1.ServicePort{{Port: 80}, {Port: 80, Protocol: corev1.ProtocolUDP}}
		news.Services[key(name)] = clustertest.WithPods(svc, "a@"+node)
		ring.heard = append(ring.heard, gossip.Claim{Addr: addr, Node: node, Epoch: 3})
		return svc
	}
	p.shop = add("shop", shopAddress, "n1")
	for addr := shopAddress.Next(); len(news.Services) < services; addr = addr.Next() {
		add(addr.String(), addr, "n2")
	}
	p.source.Give(news)
	p.Loop = New(Config{
		Node: "n1", Cluster: p.source, Ring: ring, Layer2: &fakeDriver{announced: map[netip.Addr]layer2.Scope{}}, Events: silentEvents{},
		Gossip: netip.MustParseAddrPort("192.0.2.11:7947"), Logger: log.NewNopLogger(), Registerer: prometheus.NewRegistry(),
	})
	prober := &fakeReach{}
	p.SteerBy(p.container)
	p.TryAddresses(prober)
	p.step()
	if p.step(); len(prober.wish) != services-1 || len(p.container.table.Addresses) != services {
		t.Fatalf("of %d addresses, %d are tried and %d steered", services, len(prober.wish), len(p.container.table.Addresses))
	}
	return p
}

// pods replaces the pods of shop; see clustertest.WithPods.
func (p podLoop) pods(pods ...string) {
	p.source.Give(cluster.News{Services: map[types.NamespacedName]cluster.Service{key("shop"): clustertest.WithPods(p.shop, pods...)}})
	p.step()
}

func (p podLoop) scaleUpAndDown() {
	p.pods("a@n1", "b@n2")
	p.pods("a@n1")
}

func TestOwnerReportsWhatTheTestOfItsTrafficShows(t *testing.T) {
	p := newPodLoop(t, 1)
	if len(p.container.leaving) > 0 {
		t.Errorf("the container tests %v while the pod is here", p.container.leaving)
	}
	p.pods("a@n1!", "b@n2")
	revision, isTested := p.container.leaving[shopAddress]
	if !isTested || len(p.health.Misplaced) > 0 {
		t.Errorf("when it is replaced, the container tests %v, and misplaced are %v", p.container.leaving, p.health.Misplaced)
	}
	for _, step := range []struct {
		story    string
		found    steering.Finding
		reported bool
		reason   string // of the feature
	}{
		{story: "the old pod has flows", found: steering.Finding{Flows: []netip.Addr{clustertest.PodAddress("a")}}},
		{story: "the test cannot run", found: steering.Finding{Stays: v1beta1.StaysUntested}},
		{story: "a packet is changed", found: steering.Finding{Stays: v1beta1.StaysPacketsRewritten}, reason: v1beta1.ReasonPacketsRewritten},
		{story: "it finds nothing", reported: true},
	} {
		step.found.Revision = revision
		p.container.status.Preflight = steering.Preflight{shopAddress: step.found}
		p.step()
		reason := partOf[*steeringPart](p.Loop).features().Steering.Reason
		if len(p.health.Misplaced) > 0 != step.reported || reason != step.reason {
			t.Errorf("%s: misplaced are %v, and steering has the reason %q", step.story, p.health.Misplaced, reason)
		}
	}
}

func TestDrainResetsConnectionsOnlyOnRequestAndAfterTheLastAddress(t *testing.T) {
	p := newPodLoop(t, 1)
	expect := func(story, annotation string, resets bool) {
		t.Helper()
		n1 := readyNode("n1", "192.0.2.11")
		n1.Annotations = map[string]string{cluster.AnnotationDrain: annotation}
		p.source.Give(cluster.News{Nodes: nodesOf(n1, readyNode("n2", "192.0.2.12"))})
		if p.step(); p.container.table.EndsKept != resets {
			t.Errorf("%s: connections are reset: %t", story, !resets)
		}
	}
	expect("the node still owns the address", cluster.DrainAndReset, false)
	p.ring.(*fakeRing).heard = []gossip.Claim{{Addr: shopAddress, Node: "n2", Epoch: 9}}
	expect("the drain is an ordinary one", "true", false)
	expect("the user asks", cluster.DrainAndReset, true)
}

func TestContainerGetsOnlyTheAddressesThatChange(t *testing.T) {
	p := newPodLoop(t, 200)
	p.AnswerPings(&fakePings{})
	added := netip.MustParseAddr("10.0.9.9")
	serve := func(svc cluster.Service) {
		p.source.Give(cluster.News{Services: map[types.NamespacedName]cluster.Service{key("new"): svc}})
	}
	claim := func(addr netip.Addr, node string) {
		p.ring.(*fakeRing).heard = []gossip.Claim{{Addr: addr, Node: node, Epoch: 9}}
	}
	for _, step := range []struct {
		story string
		do    func()
		addr  netip.Addr
		want  *steering.Entry
	}{
		{"this node gets a new Service", func() { serve(anywhere(added.String())); claim(added, "n1") }, added, &steering.Entry{Served: true, Pinged: true}},
		{"it is deleted", func() { serve(cluster.Service{}) }, added, nil},
		{"an address moves away", func() { claim(shopAddress, "n2") }, shopAddress, &steering.Entry{UDP: true}},
		{"its connections linger", func() { p.container.status.Lingering.Add(shopAddress) }, shopAddress, &steering.Entry{
			UDP: true, Kept: &steering.Pods{Listed: []netip.Addr{clustertest.PodAddress("a")}},
		}},
	} {
		p.container.tables, p.container.changed = 0, nil
		step.do()
		p.step()
		if p.container.tables > 0 || !slices.Equal(p.container.changed, []netip.Addr{step.addr}) {
			t.Errorf("%s: the container gets %d whole tables, and changes of %v", step.story, p.container.tables, p.container.changed)
		}
		if got := p.container.table.Entry(step.addr); !got.Equal(step.want) {
			t.Errorf("%s: it has %+v, want %+v", step.story, got, step.want)
		}
	}
}

// Allocated bytes stand for the cost, because times vary.
func TestCostOfAChangeOfEndpointsDoesNotGrowWithOtherServices(t *testing.T) {
	allocated := func(services int) uint64 {
		p := newPodLoop(t, services)
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		for range 200 {
			p.scaleUpAndDown()
		}
		runtime.ReadMemStats(&after)
		return after.TotalAlloc - before.TotalAlloc
	}
	if few, many := allocated(200), allocated(2000); many > 2*few {
		t.Errorf("the changes allocate %d bytes among 200 Services, and %d among 2,000", few, many)
	}
}

func BenchmarkEndpointsChange(b *testing.B) {
	for _, services := range []int{200, 2000} {
		b.Run(fmt.Sprint("services=", services), func(b *testing.B) {
			for p := newPodLoop(b, services); b.Loop(); {
				p.scaleUpAndDown()
			}
		})
	}
}
