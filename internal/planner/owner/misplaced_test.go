package owner

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/cluster/clustertest"
	"heraldlb.io/herald/internal/election"
	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/planner/plannertest"
	"heraldlb.io/herald/internal/steering"
)

// following is three nodes that steer and report their misplaced addresses. All Services have the same pods.
type following struct {
	*testing.T
	*speakers
	ring      []network.Member
	services  []*corev1.Service
	flows     []string // the pods with flows
	forwarded bool     // the network changes the packets of a connection
	moves     []string
}

func newFollowing(t *testing.T) *following {
	s, n1, n2, n3 := threeNodes(t)
	f := &following{T: t, speakers: s, ring: []network.Member{n1, n2, n3}}
	for i := range f.ring {
		f.ring[i].Health.Steers = true
	}
	f.services = []*corev1.Service{plannertest.Service("shop", corev1.ServiceExternalTrafficPolicyCluster, vip)}
	f.pass(0)
	return f
}

// pass lets time pass, in steps of a second.
func (f *following) pass(d time.Duration) {
	for end := f.now.Add(d); ; f.now = f.now.Add(time.Second) {
		for range 4 { // the test, the report, the claim, and the end of the report
			f.exchange()
		}
		if !f.now.Before(end) {
			return
		}
	}
}

func (f *following) exchange() {
	var found steering.Finding
	for _, pod := range f.flows {
		found.Flows = append(found.Flows, clustertest.PodAddress(pod))
	}
	if f.forwarded {
		found.Stays = v1beta1.StaysPacketsRewritten
	}
	for i, m := range f.ring {
		p := f.planners[m.Node]
		p.testsShow(found)
		f.ring[i].Health.Misplaced = p.Misplaced()
	}
	f.all(func(p *node) { p.SetMembers(f.ring) })
	for node, changes := range f.agree(f) {
		for _, c := range changes {
			if c.From != "" {
				f.moves = append(f.moves, fmt.Sprint(node, " ", c.Taken))
			}
		}
	}
}

// testsShow gives the planner the same finding for all addresses that wait for a test.
func (p *node) testsShow(found steering.Finding) {
	findings := steering.Preflight{}
	for addr, revision := range p.WantsPreflight() {
		found.Revision = revision
		findings[addr] = found
	}
	p.SetPreflight(findings)
}

// pods replaces the pods; see clustertest.WithPods.
func (f *following) pods(pods ...string) {
	for _, svc := range f.services {
		f.service(svc.Name, clustertest.WithPods(svc, pods...))
	}
	f.pass(0)
}

func (f *following) cordon(names ...string) {
	nodes := maps.Clone(f.planners["n1"].Nodes)
	for name, n := range nodes {
		n.Cordoned = slices.Contains(names, name)
		nodes[name] = n
	}
	f.nodes(nodes)
	f.pass(0)
}

func (f *following) advertise(spec string) {
	f.config(plannertest.ParseConfig(f.T, "IPAddressPool lan {addresses: [192.0.2.0/24]}", "L2Advertisement all "+spec))
}

// move moves all addresses by hand.
func (f *following) move(to string) {
	all := slices.Collect(maps.Keys(f.planners[to].Holders))
	if err := f.planners[to].SetMove(Move{all, f.now.Add(time.Minute)}.String(), f.now); err != nil {
		f.Fatal(err)
	}
	f.pass(0)
}

// restart replaces a speaker by one that has read the cluster, and has no claims.
func (f *following) restart(name string) *node {
	old, p := f.planners[name], newNode(name)
	p.Read(cluster.News{Config: old.Config, Nodes: old.Nodes, Services: old.Services})
	p.SetJoined(true)
	f.planners[name] = p
	return p
}

// expect checks the moves since its last call, each as its new owner and the reason.
func (f *following) expect(story string, moves ...string) {
	f.Helper()
	if !slices.Equal(f.moves, moves) {
		f.Errorf("%s: the moves are %q, want %q", story, f.moves, moves)
	}
	f.moves = nil
}

func TestAddressMovesOnceWhenItsPodIsEvicted(t *testing.T) {
	f := newFollowing(t)
	f.pods("a@n1")
	f.cordon("n1")
	f.pods("a@n1!", "b@n2?")
	f.pods("b@n2?")
	f.pass(time.Minute)
	f.expect("no other node has a ready pod")
	f.pods("b@n2")
	f.expect("the new pod is ready", "n2 Cordoned")
	f.cordon()
	f.pods("b@n2", "c@n3")
	f.expect("a rolling update begins")
	f.pods("b@n2!", "c@n3")
	f.expect("the old pod terminates", "n3 PodElsewhere")
}

func TestCordonedNodeHandsOverToOneThatServesAsWell(t *testing.T) {
	for _, policy := range []corev1.ServiceExternalTrafficPolicy{"Cluster", "Local"} {
		f := newFollowing(t)
		f.services[0].Spec.ExternalTrafficPolicy = policy
		f.pods("a@n1")
		f.pods("a@n1", "b@n2")
		f.cordon("n1", "n2")
		f.expect("all nodes with pods are cordoned")
		f.ring[1].Health.ServicePathSilent = true
		f.cordon("n1")
		f.expect("the other one has a fault")
		f.ring[1].Health.ServicePathSilent = false
		f.pass(0)
		f.expect("it has none", "n2 Cordoned")
	}
}

func TestAddressStaysWhereAUserHasPutIt(t *testing.T) {
	f := newFollowing(t)
	f.pods("a@n3")
	f.move("n1")
	f.pods("a@n3?")
	f.pods("a@n3")
	f.cordon("n2")
	f.pass(time.Hour)
	f.expect("the pod is the same", "n1 Requested")
	f.cordon("n1")
	f.expect("the owner is cordoned", "n3 Cordoned")
	f.move("n1")
	f.expect("the user insists", "n1 Requested")
	f.cordon()
	f.pods("b@n3")
	f.expect("the pod is replaced", "n3 PodElsewhere")
}

func TestUpgradeMovesNoAddressToItsPod(t *testing.T) {
	f := newFollowing(t)
	f.all(func(p *node) { p.SetClaims(claimOf("n1", 3), f.now) })
	f.pods("a@n3")
	f.pass(time.Hour)
	f.expect("an earlier version has chosen the owner")
	f.restart("n1").Resume([]netip.Addr{vipAddr})
	f.restart("n2")
	f.restart("n3")
	f.pass(0)
	f.now = f.now.Add(cluster.Settling / 2)
	f.pass(time.Hour)
	f.expect("all speakers restart at once")
	f.pods("b@n3")
	f.expect("the pod is replaced", "n3 PodElsewhere")
}

func TestAddressFollowsAPodThatStartsSlowerThanItsOwnerReboots(t *testing.T) {
	f := newFollowing(t)
	f.pods("a@n1")
	f.pods("b@n3?")
	f.restart("n1").SetClaims([]election.Claim{f.planners["n2"].claim(vipAddr)}, f.now)
	f.pass(time.Minute)
	f.pods("b@n3")
	f.expect("the pod is ready", "n3 PodElsewhere")
}

func TestUserCanPutTheAddressesOfOneServiceTogether(t *testing.T) {
	f := newFollowing(t)
	f.services[0] = plannertest.Service("shop", "Cluster", vip, vipAddr.Next().String())
	f.pods("a@n1", "b@n2")
	f.move("n1")
	f.pass(time.Hour)
	f.expect("one of them was there already", "n1 Requested")
}

func TestAddressReturnsToItsPodAfterAFault(t *testing.T) {
	f := newFollowing(t)
	f.cordon("n2")
	f.pods("a@n3")
	all := f.ring
	f.ring = all[:2]
	f.pass(time.Minute)
	f.expect("the pod's node dies", "n1 NotAlive")
	f.restart("n3").SetClaims([]election.Claim{f.planners["n1"].claim(vipAddr)}, f.now)
	f.ring, all[2].Health.ServicePathDown = all, true
	f.pass(time.Hour)
	f.expect("it is back, and does not serve yet")
	all[2].Health.ServicePathDown = false
	f.pass(0)
	f.expect("it serves", "n3 PodElsewhere")
}

func TestWhatKeepsAnAddressFromFollowingItsPods(t *testing.T) {
	const prefersN1 = "{preferredNodeSelectors: [{weight: 1, preference: {matchLabels: {kubernetes.io/hostname: n1}}}]}"
	for story, prepare := range map[string]func(*following){
		"followPods is false":      func(f *following) { f.advertise("{followPods: false}") },
		"the owner is preferred":   func(f *following) { f.advertise(prefersN1) },
		"the owner does not steer": func(f *following) { f.ring[0].Health.Steers = false },
		"the heir does not steer":  func(f *following) { f.ring[1].Health.Steers = false },
		"the two share no subnet": func(f *following) {
			f.advertise("{interfaces: [eth0]}")
			f.ring[1].Health.Interfaces = []network.Interface{on("eth0", "198.51.100.0/24")}
		},
		"the heir would serve alone": func(f *following) { f.services[0].Spec.TrafficDistribution = new("PreferSameNode") },
	} {
		f := newFollowing(t)
		f.pods("a@n1")
		prepare(f)
		f.pods("b@n2", "c@n2")
		if f.pass(10 * time.Minute); len(f.moves) > 0 {
			t.Errorf("%s: the moves are %q", story, f.moves)
		}
	}
}

func TestNewOwnerHasAPodAlsoWithoutSteering(t *testing.T) {
	for _, node := range []string{"n1", "n2", "n3"} {
		f := newFollowing(t)
		for i := range f.ring {
			f.ring[i].Health.Steers = false
		}
		if f.pods("a@" + node); f.owners(t)[node] != 1 {
			t.Errorf("the pod is on %s, and the owner is %v", node, f.owners(t))
		}
	}
}

func TestFlappingPodsDoNotDragTheirAddressAlong(t *testing.T) {
	for _, c := range []struct {
		even, odd string // the pods in these seconds
		moves     int
	}{
		{"a@n1", "a@n1?", 0},
		{"a@n1 b@n2", "a@n1? b@n2", 0},
		{"a@n1 b@n2?", "a@n1? b@n2", 0},
		{"a@n1? b@n2", "a@n1? b@n2", 1},
		{"a@n1", "b@n2", mostMoves},
	} {
		f := newFollowing(t)
		f.pods("a@n1")
		for second := range 300 {
			f.pods(strings.Fields([]string{c.even, c.odd}[second%2])...)
			f.pass(time.Second)
		}
		if len(f.moves) != c.moves {
			t.Errorf("%s and %s take turns: the moves are %q, want %d", c.even, c.odd, f.moves, c.moves)
		}
		f.pods("c@n3")
		if f.pass(movesTime); f.owners(t)["n3"] != 1 {
			t.Errorf("%s and %s have taken turns: the address stays at %v", c.even, c.odd, f.owners(t))
		}
	}
}

func TestNodesThatDisagreeAboutPodsMoveOnlyForFaults(t *testing.T) {
	f := newFollowing(t)
	f.pods("a@n1")
	for node, pod := range map[string]string{"n1": "b@n2", "n2": "c@n3", "n3": "b@n2"} {
		f.planners[node].SetService(key("shop"), clustertest.WithPods(f.services[0], pod))
	}
	f.pass(time.Minute)
	f.expect("each sees the pod on another node")
	f.ring[0].Health.Draining = true
	f.pass(0)
	f.now = f.now.Add(patience)
	if f.pass(0); f.owners(t)["n1"] > 0 {
		t.Error("n1 is drained, and keeps the address")
	}
}

func TestOwnersAreSpreadOverNodesWithNewPods(t *testing.T) {
	f := newFollowing(t)
	for i := range 11 {
		f.services = append(f.services, plannertest.Service(fmt.Sprint("s", i), "Cluster", fmt.Sprint("192.0.2.", 101+i)))
	}
	f.pods("a@n1", "b@n3?")
	f.pods("a@n1", "b@n3")
	if f.pass(time.Hour); !maps.Equal(f.owners(t), map[string]int{"n1": 7, "n3": 5}) || len(f.moves) != 5 {
		t.Errorf("the second pod is ready: the owners are %v, after the moves %q", f.owners(t), f.moves)
	}
	all := f.ring
	f.ring = all[:2]
	f.pods("a@n1", "b@n3?")
	f.ring, f.moves = all, nil
	f.pods("a@n1", "b@n3")
	f.pass(time.Hour)
	f.expect("a node returns with the same pod")
	f.advertise("{distribution: AllNodes}")
	if f.pass(3 * unevenTime); f.owners(t)["n3"] != 5 {
		t.Errorf("all nodes serve, and the owners are %v", f.owners(t))
	}
}

// The claims outlive deleted Services, but the pods of new Services at those addresses have not changed.
func TestNewServicesAtOldAddressesAreNoChangeOfPods(t *testing.T) {
	for story, c := range map[string]struct {
		recreated, spread bool
	}{
		"the Services are new": {recreated: true},
		"only a pod is new":    {spread: true},
	} {
		f := newFollowing(t)
		for i := range 11 {
			f.services = append(f.services, plannertest.Service(fmt.Sprint("s", i), "Cluster", fmt.Sprint("192.0.2.", 101+i)))
		}
		all := f.ring
		f.ring = all[:2]
		f.pass(0)
		f.pods("a@n1", "b@n3")
		f.ring = all
		f.pass(time.Hour)
		f.expect("a node returns")
		if c.recreated {
			f.pods() // the EndpointSlices can go first
			for _, svc := range f.services {
				f.service(svc.Name, cluster.Service{})
			}
			f.pass(UnheldTime / 2)
		}
		f.pods("a@n1", "c@n3")
		if f.pass(time.Hour); len(f.moves) > 0 != c.spread {
			t.Errorf("%s: the moves are %q, want some: %t", story, f.moves, c.spread)
		}
	}
}

// A node that returns gets a share of the addresses, if that breaks no connection, and no address moves twice.
func TestOwnersAreRebalancedWhereAllNodesServe(t *testing.T) {
	for story, c := range map[string]struct {
		distribution string
		forwarded    bool
		moves        []string
	}{
		"the owner serves":    {distribution: "EntryNode"},
		"all nodes serve":     {distribution: "AllNodes", moves: []string{"n3 Rebalanced", "n3 Rebalanced"}},
		"a port is forwarded": {distribution: "AllNodes", forwarded: true},
	} {
		f := newFollowing(t)
		f.advertise("{distribution: " + c.distribution + "}")
		all := f.ring
		f.ring, f.forwarded = all[:2], c.forwarded
		f.pass(0)
		for i := range 12 {
			f.service(fmt.Sprint("s", i), anywhere(fmt.Sprint("192.0.2.", 100+i)))
		}
		f.pass(time.Minute)
		f.ring = all
		f.pass(unevenTime - time.Second)
		f.expect(story + ", and n3 has just returned")
		f.pass(time.Second)
		f.expect(story, c.moves...)
		f.pass(time.Hour)
		f.expect(story + ", later")
	}
}

func TestAddressesOfOneServiceSeparateAgain(t *testing.T) {
	for _, lost := range []int{0, 1} {
		for policy, pods := range map[corev1.ServiceExternalTrafficPolicy]string{"Local": "a@n1 b@n2", "Cluster": "a@n1"} {
			f := newFollowing(t)
			f.cordon("n3")
			f.services[0] = plannertest.Service("shop", policy, vip, vipAddr.Next().String())
			earlier := append(claimOf("n1", 3), election.Claim{Addr: vipAddr.Next(), Node: "n2", Epoch: 3})
			f.all(func(p *node) { p.SetClaims(earlier, f.now) })
			f.pods(strings.Fields(pods)...)
			all := f.ring
			f.ring = slices.Delete(slices.Clone(all), lost, lost+1)
			f.pass(time.Hour)
			f.ring, f.moves = all, nil
			f.pass(3 * unevenTime)
			f.expect(string(policy), all[lost].Node+" Rebalanced")
		}
	}
}

// n3 has missed who has the address in the majority. If it took the address at once, it would outbid that owner.
func TestOptionalMoveWaitsUntilAReturnedMinorityCanBeRejected(t *testing.T) {
	for epoch, isWeak := range map[uint64]bool{3: false, 4: true} {
		f := newFollowing(t)
		p := f.planners["n3"]
		p.SetMembers(f.ring[1:])
		p.Plan(f.now)
		f.now = f.now.Add(time.Minute)
		f.ring[0].Health.Misplaced = []netip.Addr{vipAddr}
		p.SetService(key("shop"), clustertest.WithPods(f.services[0], "a@n3"))
		p.SetClaims(claimOf("n1", epoch), f.now)
		p.SetMembers(f.ring)
		if plan := p.Plan(f.now); (len(plan.Claims) == 0) != isWeak {
			t.Errorf("n1 returns with epoch %d, and n3 claims %v at once", epoch, plan.Claims)
		}
		if p.Plan(f.now.Add(cluster.NewsTime)); p.claim(vipAddr).Node != "n3" {
			t.Errorf("n1 returns with epoch %d, and n3 never takes the address", epoch)
		}
	}
}
