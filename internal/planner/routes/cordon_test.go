package routes

import (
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

// rack is the planner of n1, which shares a router and a link with n2. Both steer, and have a pod.
type rack struct {
	speaker
	members []network.Member
	shop    *corev1.Service
	found   steering.Finding // by the test of the connections of n1
	n2Fails bool             // its test
}

func newRack(t *testing.T) *rack {
	r := &rack{speaker: of(cluster.New("n1")), shop: plannertest.Service("shop", "Cluster", "192.0.2.1")}
	r.SetConfig(bgpConfig(t, "IPAddressPool lan {addresses: [192.0.2.0/24]}", "BGPAdvertisement all {}",
		"BGPPeer tor {peerAddress: 198.51.100.1, myASN: 64512, peerASN: 64513}"))
	for i, name := range []string{"n1", "n2"} {
		m := alive(name, plannertest.On("eth0", "198.51.100.0/24"))
		m.Health.Steers, m.Health.Interfaces[0].IPv4 = true, netip.AddrFrom4([4]byte{198, 51, 100, byte(11 + i)})
		r.members = append(r.members, m)
	}
	r.isAvoided()
	return r
}

// isAvoided reports whether n1 asks the router to prefer n2 while some nodes are cordoned.
func (r *rack) isAvoided(cordoned ...string) bool {
	n1, n2 := readyNode("n1"), readyNode("n2")
	n1.Spec.Unschedulable, n2.Spec.Unschedulable = slices.Contains(cordoned, "n1"), slices.Contains(cordoned, "n2")
	r.SetNodes(nodeFacts(n1, n2))
	r.SetService(key("shop"), clustertest.WithPods(r.shop, "a@n1", "b@n2"))
	for range 3 { // the request for a test, its result, and the reports
		r.SetMembers(r.members)
		r.Changed(r.State.Update(epoch))
		r.SetEntries([]string{"eth0"})
		r.Planner.Update(epoch)
		findings := steering.Preflight{}
		for addr := range r.WantsPreflight() {
			findings[addr] = r.found
		}
		r.SetPreflight(findings)
		if r.members[0].Health.TestedFor = r.TestedFor(); !r.n2Fails {
			r.members[1].Health.TestedFor = r.cordons
		}
	}
	return r.Routes()[netip.MustParsePrefix("192.0.2.1/32")][0].Equal(network.Route{}.Leaving())
}

func TestRoutersPreferOtherNodesToACordonedOne(t *testing.T) {
	r := newRack(t)
	if r.isAvoided("n2") || r.isAvoided("n1", "n2") || !r.isAvoided("n1") {
		t.Error("n1 must be avoided exactly if it is cordoned and n2 is not")
	}
	if r.members[1].Health.Steers = false; !r.isAvoided("n1") {
		t.Error("traffic returns to n1 while that breaks connections")
	}
	if r.isAvoided() {
		t.Error("n1 is avoided after its cordon")
	}
}

func TestEachNodeTestsItsConnectionsOnceForACordon(t *testing.T) {
	r := newRack(t)
	expect := func(story string, tests, reports bool) {
		t.Helper()
		if leaving := r.WantsPreflight(); len(leaving) > 0 != tests || r.TestedFor() != 0 != reports {
			t.Errorf("%s: n1 tests %v, and reports %d", story, leaving, r.TestedFor())
		}
	}
	expect("no node is cordoned", false, false)
	r.found.Stays = v1beta1.StaysPacketsRewritten
	r.isAvoided("n2")
	expect("n2 is, and n1 has a forwarded connection", true, false)
	r.found.Stays = ""
	r.isAvoided("n2")
	expect("it has ended", false, true)
	r.isAvoided()
	r.found.Stays = v1beta1.StaysPacketsRewritten
	r.isAvoided("n2")
	expect("n2 is cordoned again, and there is a new one", true, false)
}

func TestCordonChangesNoRouteIfTrafficWouldSuffer(t *testing.T) {
	for story, prepare := range map[string]func(*rack){
		"UDP":                    func(r *rack) { r.shop.Spec.Ports = []corev1.ServicePort{{Port: 53, Protocol: "UDP"}} },
		"session affinity":       func(r *rack) { r.shop.Spec.SessionAffinity = "ClientIP" },
		"n2 does not steer":      func(r *rack) { r.members[1].Health.Steers = false },
		"n2 has no session":      func(r *rack) { r.members[1].Health.Unheard = true },
		"packets are rewritten":  func(r *rack) { r.members[1].Health.SawRewrite = true },
		"a port is forwarded":    func(r *rack) { r.found.Stays = v1beta1.StaysPacketsRewritten },
		"one is forwarded to n2": func(r *rack) { r.n2Fails = true },
		"n2 has passed only for another cordon": func(r *rack) {
			r.isAvoided("n2")
			r.n2Fails = true
		},
		"the test cannot run": func(r *rack) { r.found.Stays = v1beta1.StaysUntested },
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
