package routes

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/cluster/clustertest"
	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/planner/plannertest"
	"heraldlb.io/herald/internal/steering"
)

var shopAddress = netip.MustParseAddr("192.0.2.1")

// rack is the planner of n1, which shares a router and a link with n2. Both steer, and have a pod.
type rack struct {
	speaker
	members []network.Member
	shop    *corev1.Service
	found   steering.Finding // by the test of the connections of n1
	n2Fails bool             // its test
}

func newRack(t *testing.T) *rack {
	r := &rack{speaker: of(cluster.New("n1")), shop: plannertest.Service("shop", "Cluster", shopAddress.String())}
	r.advertise(t, "BGPAdvertisement all {}")
	for i, name := range []string{"n1", "n2"} {
		m := alive(name, plannertest.On("eth0", "198.51.100.0/24"))
		m.Health.Steers, m.Health.Interfaces[0].IPv4 = true, netip.AddrFrom4([4]byte{198, 51, 100, byte(11 + i)})
		r.members = append(r.members, m)
	}
	r.isAvoided()
	return r
}

func (r *rack) advertise(t *testing.T, advertisements ...string) {
	r.SetConfig(bgpConfig(t, append(advertisements, "IPAddressPool lan {addresses: [192.0.2.0/24]}",
		"BGPPeer tor {peerAddress: 198.51.100.1, myASN: 64512, peerASN: 64513}")...))
}

// isAvoided reports whether n1 asks the router to prefer n2 while some nodes are cordoned.
func (r *rack) isAvoided(cordoned ...string) bool {
	n1, n2 := readyNode("n1"), readyNode("n2")
	n1.Spec.Unschedulable, n2.Spec.Unschedulable = slices.Contains(cordoned, "n1"), slices.Contains(cordoned, "n2")
	r.SetNodes(nodeFacts(n1, n2))
	r.SetService(key("shop"), clustertest.WithPods(r.shop, "a@n1", "b@n2"))
	for range 5 { // the request for a test, the reports, the change, and the end of the request
		r.SetMembers(r.members)
		r.Changed(r.State.Update(epoch))
		if r.NeedsEntries() {
			r.SetEntries([]string{"eth0"})
		}
		r.Planner.Update(epoch)
		findings := steering.Preflight{}
		for addr := range r.WantsPreflight() {
			findings[addr] = r.found
		}
		n1, n2 := &r.members[0].Health, &r.members[1].Health
		switch {
		case !n1.WantsTest && !n2.WantsTest:
			n2.Test = network.NoResult
		case r.n2Fails:
			n2.Test = network.Failed
		default:
			n2.Test = network.Passed
		}
		n1.WantsTest, n1.Test = r.WantsTest(), r.Result(findings)
	}
	return r.isLeaving(netip.PrefixFrom(shopAddress, 32))
}

// restart replaces the planner, and gives the new one what the old one has reported.
func (r *rack) restart() {
	old := r.speaker
	r.speaker = of(cluster.New("n1"))
	r.SetConfig(old.Config)
	if old.Yields(shopAddress) {
		r.Resume([]netip.Addr{shopAddress})
	}
	r.members[0].Health.WantsTest, r.members[0].Health.Test = false, network.NoResult
}

func (r *rack) isLeaving(prefix netip.Prefix) bool {
	return r.Routes()[prefix][0].Equal(network.Route{}.Leaving())
}

func TestRoutersPreferOtherNodesToACordonedOne(t *testing.T) {
	r := newRack(t)
	if r.isAvoided("n2") || r.isAvoided("n1", "n2") || !r.isAvoided("n1") {
		t.Error("n1 must be avoided exactly if it is cordoned and n2 is not")
	}
	if r.WantsTest() {
		t.Error("n1 is avoided for its cordon, and still waits for something")
	}
	if r.members[1].Health.Steers = false; !r.isAvoided("n1") {
		t.Error("traffic returns to n1 while that breaks connections")
	}
	if r.members[1].Health.Steers = true; r.isAvoided() {
		t.Error("n1 is avoided after its cordon")
	}
}

func TestNodesReportOnlyFreshResults(t *testing.T) {
	r := newRack(t)
	expect := func(story string, want network.TestResult) {
		t.Helper()
		r.isAvoided("n2")
		if leaving, got := r.WantsPreflight(), r.members[0].Health.Test; got != want || len(leaving) > 0 != (want != network.NoResult) {
			t.Errorf("%s: n1 tests %v, and reports the result %d, want %d", story, leaving, got, want)
		}
	}
	expect("n2 is cordoned, and does not ask", network.NoResult)
	r.members[1].Health.WantsTest = true
	expect("n2 asks", network.Passed)
	r.n2Fails = true
	expect("n2 fails, so the result of n1 would grow old", network.NoResult)
	r.n2Fails = false
	r.found.Stays = v1beta1.StaysPacketsRewritten
	expect("n2 passes, and n1 has got a forwarded connection", network.Failed)
	r.n2Fails = true
	expect("n2 has one too", network.Failed)
	r.found.Stays = ""
	expect("that of n1 has ended", network.NoResult)
	r.n2Fails = false
	expect("so has that of n2", network.Passed)
	r.members[1].Health.WantsTest = false
	expect("n2 no longer asks", network.NoResult)
}

// obstacles begin and end the states in which a redistribution would break TCP connections.
var obstacles = map[string]func(r *rack, does bool){
	"a port is forwarded to n1": func(r *rack, does bool) {
		if r.found.Stays = ""; does {
			r.found.Stays = v1beta1.StaysPacketsRewritten
		}
	},
	"a port is forwarded to n2": func(r *rack, does bool) { r.n2Fails = does },
	"n2 does not steer":         func(r *rack, does bool) { r.members[1].Health.Steers = !does },
	"packets are rewritten":     func(r *rack, does bool) { r.members[1].Health.SawRewrite = does },
}

func TestTrafficReturnsAfterACordonOnlyIfItSurvives(t *testing.T) {
	for story, suffer := range obstacles {
		r := newRack(t)
		r.TakeUnreported()
		r.isAvoided("n1")
		if suffer(r, true); !r.isAvoided() {
			t.Errorf("%s: traffic returns to n1", story)
		}
		if _, isDue := r.TakeUnreported()[shopAddress]; !isDue || !r.Yields(shopAddress) {
			t.Errorf("%s: n1 does not report that it is avoided", story)
		}
		if r.restart(); !r.isAvoided() {
			t.Errorf("%s: traffic returns to n1 when its speaker restarts", story)
		}
		if suffer(r, false); r.isAvoided() || r.WantsTest() {
			t.Errorf("%s: n1 still waits when that is over", story)
		}
	}
}

func TestResumedYieldOutlastsTheTimeBeforeTheNodeHasJoined(t *testing.T) {
	r := newRack(t)
	r.isAvoided("n1")
	r.restart()
	r.SetNodes(nodeFacts(readyNode("n1"), readyNode("n2")))
	r.SetService(key("shop"), clustertest.WithPods(r.shop, "a@n1", "b@n2"))
	r.Changed(r.State.Update(epoch))
	r.SetEntries([]string{"eth0"})
	if r.Planner.Update(epoch); !r.isLeaving(netip.PrefixFrom(shopAddress, 32)) {
		t.Error("traffic returns to n1, which knows no node that could fail the test")
	}
}

func TestYieldEndsWithItsRoute(t *testing.T) {
	r := newRack(t)
	gone := netip.MustParseAddr("192.0.2.2")
	r.Resume([]netip.Addr{gone})
	r.TakeUnreported()
	r.isAvoided()
	if _, isDue := r.TakeUnreported()[gone]; r.Yields(gone) || !isDue {
		t.Error("n1 yields for an address without a Service, or does not report the end")
	}
}

// sessionEdits give a Service sessions that steering does not keep.
var sessionEdits = map[string]func(*corev1.ServiceSpec){
	"SCTP":             func(s *corev1.ServiceSpec) { s.Ports = append(s.Ports, corev1.ServicePort{Port: 81, Protocol: "SCTP"}) },
	"session affinity": func(s *corev1.ServiceSpec) { s.SessionAffinity = "ClientIP" },
}

// Each session that began meanwhile would end with the cordon, or keep routers from the node for ever.
func TestTrafficReturnsDuringACordonIfItGetsSCTPOrAffinity(t *testing.T) {
	for story, edit := range sessionEdits {
		r := newRack(t)
		r.isAvoided("n1")
		edit(&r.shop.Spec)
		if r.isAvoided("n1") || r.isAvoided() || r.WantsTest() {
			t.Errorf("%s: n1 is still avoided, or waits", story)
		}
	}
}

func TestTrafficWithSessionsNeverReturnsLate(t *testing.T) {
	for obstacle, suffer := range obstacles {
		for sessions, edit := range sessionEdits {
			for phase, cordoned := range map[string][]string{"during": {"n1"}, "after": nil} {
				t.Run(fmt.Sprintf("%s %s the cordon, and %s", sessions, phase, obstacle), func(t *testing.T) {
					r := newRack(t)
					before := r.shop.DeepCopy()
					r.isAvoided("n1")
					suffer(r, true)
					r.isAvoided(cordoned...)
					if edit(&r.shop.Spec); !r.isAvoided(cordoned...) {
						t.Error("traffic returns to n1 while that breaks TCP connections")
					}
					if suffer(r, false); !r.isAvoided(cordoned...) || !r.isAvoided() {
						t.Error("traffic returns to n1 after sessions have begun")
					}
					if r.restart(); !r.isAvoided() {
						t.Error("traffic returns to n1 when its speaker restarts")
					}
					if r.WantsTest() {
						t.Error("n1 asks for tests in vain")
					}
					if r.shop = before; r.isAvoided() {
						t.Error("n1 is still avoided although the edit is undone")
					}
				})
			}
		}
	}
}

func TestRoutersAvoidACordonedNodeForUDPWhenAllNodesAreUpgraded(t *testing.T) {
	r := newRack(t)
	r.shop.Spec.Ports, r.members[1].Health.Rules = []corev1.ServicePort{{Port: 81, Protocol: "UDP"}}, network.AnsweringRules
	r.isAvoided("n1")
	if r.members[1].Health.Rules = network.FlowRules; !r.isAvoided("n1") {
		t.Error("n1 is not avoided")
	}
}

func TestCordonChangesNoAggregate(t *testing.T) {
	r := newRack(t)
	r.advertise(t, "BGPAdvertisement all {}", "BGPAdvertisement wide {aggregationLength: 24}")
	if !r.isAvoided("n1") || r.isLeaving(netip.MustParsePrefix("192.0.2.0/24")) {
		t.Errorf("n1 must be avoided for the address, but not for its aggregate: %v", r.Routes())
	}
}

func TestCordonChangesNoRouteIfTrafficWouldSuffer(t *testing.T) {
	for story, prepare := range map[string]func(*rack){
		"SCTP": func(r *rack) { r.shop.Spec.Ports = []corev1.ServicePort{{Port: 81, Protocol: "SCTP"}} },
		"UDP during an upgrade": func(r *rack) {
			r.shop.Spec.Ports, r.members[1].Health.Rules = []corev1.ServicePort{{Port: 81, Protocol: "UDP"}}, network.AnsweringRules
		},
		"session affinity":       func(r *rack) { r.shop.Spec.SessionAffinity = "ClientIP" },
		"n2 does not steer":      func(r *rack) { r.members[1].Health.Steers = false },
		"n2 has no session":      func(r *rack) { r.members[1].Health.Unheard = true },
		"packets are rewritten":  func(r *rack) { r.members[1].Health.SawRewrite = true },
		"a port is forwarded":    func(r *rack) { r.found.Stays = v1beta1.StaysPacketsRewritten },
		"one is forwarded to n2": func(r *rack) { r.n2Fails = true },
		"the test cannot run":    func(r *rack) { r.found.Stays = v1beta1.StaysUntested },
		"n2 is in another rack": func(r *rack) {
			r.members[1].Health.Interfaces = []network.Interface{plannertest.On("eth0", "203.0.113.0/24")}
		},
	} {
		r := newRack(t)
		if prepare(r); r.isAvoided("n1") {
			t.Errorf("%s: n1 is avoided", story)
		}
	}
}
