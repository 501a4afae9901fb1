package speaker

import (
	"fmt"
	"maps"
	"net/netip"
	"runtime"
	"testing"

	"github.com/go-kit/log"
	"github.com/prometheus/client_golang/prometheus"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/bgp"
	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/cluster/clustertest"
	"heraldlb.io/herald/internal/gossip"
	"heraldlb.io/herald/internal/layer2"
	"heraldlb.io/herald/internal/planner/plannertest"
	"heraldlb.io/herald/internal/reach"
)

// routedLoop is the loop of n1, which announces all Services by BGP like n2, answers their pings, and tries them through its router.
type routedLoop struct {
	*Loop
	source  *Given
	routers *fakeBGP
	pings   *fakePings
	prober  *fakeReach
	report  *attemptReport
}

// attemptReport records the attempts too.
type attemptReport struct {
	shownReport
	tried map[netip.Addr][]v1beta1.Attempt
}

func (r *attemptReport) ChangeAttempts(changed map[netip.Addr][]v1beta1.Attempt) {
	maps.Copy(r.tried, changed)
}

var newAddress = netip.MustParseAddr("10.0.255.1")

func routedService(name string, addr netip.Addr) cluster.Service {
	svc := plannertest.Service(name, corev1.ServiceExternalTrafficPolicyCluster, addr.String())
	svc.Spec.Ports = []corev1.ServicePort{{Port: 80}}
	return clustertest.WithPods(svc, "a@n2")
}

func newRoutedLoop(t testing.TB, services int) routedLoop {
	session := bgp.Session{Peer: "tor", Address: netip.MustParseAddr("192.0.2.1"), State: bgp.Established, Families: []v1beta1.IPFamily{v1beta1.IPv4}}
	r := routedLoop{
		source: NewGiven(), routers: &fakeBGP{sessions: []bgp.Session{session}}, pings: &fakePings{}, prober: &fakeReach{},
		report: &attemptReport{tried: map[netip.Addr][]v1beta1.Attempt{}},
	}
	news := cluster.News{
		Config: plannertest.ParseConfig(t, "IPAddressPool routed {addresses: [10.0.0.0/16]}", "BGPAdvertisement all {}",
			"BGPPeer tor {peerAddress: 192.0.2.1, myASN: 64512, peerASN: 64513}"),
		Nodes:    nodesOf(readyNode("n1", "192.0.2.11"), readyNode("n2", "192.0.2.12")),
		Services: map[types.NamespacedName]cluster.Service{},
	}
	for addr := netip.MustParseAddr("10.0.0.1"); len(news.Services) < services; addr = addr.Next() {
		news.Services[key(addr.String())] = routedService(addr.String(), addr)
	}
	r.source.Give(news)
	ring := &fakeRing{self: "n1", others: []gossip.Member{plannertest.Alive("n2", plannertest.On("eth0", "192.0.2.0/24"))}}
	r.Loop = New(Config{
		Node: "n1", Cluster: r.source, Ring: ring, Layer2: &fakeDriver{announced: map[netip.Addr]layer2.Scope{}}, Events: silentEvents{},
		Gossip: netip.MustParseAddrPort("192.0.2.11:7947"), Logger: log.NewNopLogger(), Registerer: prometheus.NewRegistry(),
	})
	r.SpeakBGP(r.routers, 0)
	r.AnswerPings(r.pings)
	r.TryAddresses(r.prober)
	r.ReportTo(r.report, "v1")
	r.step()
	r.step()
	return r
}

func (r routedLoop) setNew(svc cluster.Service) {
	r.source.Give(cluster.News{Services: map[types.NamespacedName]cluster.Service{key("new"): svc}})
	r.step()
}

// answer gives the new Service a verdict.
func (r routedLoop) answer() {
	r.prober.answers, r.prober.news = true, []reach.Key{{Service: key("new"), Addr: newAddress}}
	partOf[*reachPart](r.Loop).stale = true
	r.step()
}

func (r routedLoop) comeAndGo() {
	r.setNew(routedService("new", newAddress))
	r.answer()
	r.setNew(cluster.Service{})
}

func TestOneRoutedServiceReachesAllDrivers(t *testing.T) {
	r := newRoutedLoop(t, 5)
	expect := func(when string, n int, tried string) {
		t.Helper()
		got := fmt.Sprint(len(r.routers.told), len(r.pings.answered), len(r.prober.wish), 5+len(r.report.about[newAddress]))
		var results []v1beta1.AttemptResult
		for _, a := range r.report.tried[newAddress] {
			results = append(results, a.Result)
		}
		if got != fmt.Sprint(n, n, n, n) || fmt.Sprintf("%q", results) != tried {
			t.Errorf("%s: routes, pings, attempts and reports number %s, want %d; its results are %q, want %s", when, got, n, results, tried)
		}
	}
	r.setNew(routedService("new", newAddress))
	expect("a Service is new", 6, `[""]`)
	r.answer()
	expect("it answers", 6, `["Reached"]`)
	r.setNew(cluster.Service{})
	expect("it is deleted", 5, "[]")
}

// allocatedBy returns how many bytes a function allocates in a call. They stand for its cost, because times vary.
func allocatedBy(f func()) uint64 {
	const calls = 200
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	for range calls {
		f()
	}
	runtime.ReadMemStats(&after)
	return (after.TotalAlloc - before.TotalAlloc) / calls
}

func TestCostOfARoutedServiceDoesNotGrowWithOtherServices(t *testing.T) {
	if few, many := allocatedBy(newRoutedLoop(t, 200).comeAndGo), allocatedBy(newRoutedLoop(t, 2000).comeAndGo); many > 2*few {
		t.Errorf("a Service allocates %d bytes among 200 others, and %d among 2,000", few, many)
	}
}

func BenchmarkRoutedService(b *testing.B) {
	for _, services := range []int{100, 1000, 10_000} {
		b.Run(fmt.Sprint("services=", services), func(b *testing.B) {
			for r := newRoutedLoop(b, services); b.Loop(); {
				r.comeAndGo()
			}
		})
	}
}

// Most nodes have no route for IPv6, and look for addresses that would need one every two seconds.
func TestMissingRouteOfAnUnusedFamilyCostsNothingForEachService(t *testing.T) {
	allocations := func(services int) float64 {
		k := partOf[*kernelPart](newRoutedLoop(t, services).Loop)
		k.system.Uplinks = func(v4 bool) []string { return map[bool][]string{true: {"eth0"}}[v4] }
		return testing.AllocsPerRun(10, k.updateRoutes)
	}
	if few, many := allocations(20), allocations(2000); many > few {
		t.Errorf("a check makes %v allocations among 20 Services, and %v among 2,000", few, many)
	}
}
