package owner

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/cluster/clustertest"
	"heraldlb.io/herald/internal/election"
	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/planner/plannertest"
)

const vip = "192.0.2.100"

var vipAddr = netip.MustParseAddr(vip)

// threeNodes returns the planners of three members with a configuration and no Service.
func threeNodes(t testing.TB) (s *speakers, n1, n2, n3 network.Member) {
	s = newSpeakers("n1", "n2", "n3")
	s.config(mustConfig(t, []*v1beta1.IPAddressPool{pool("lan", "192.0.2.0/24")}, advertisement("all", v1beta1.L2AdvertisementSpec{})))
	s.nodes(nodeFacts(readyNode("n1"), readyNode("n2"), readyNode("n3")))
	eth0 := on("eth0", "192.0.2.0/24")
	n1, n2, n3 = alive("n1", eth0), alive("n2", eth0), alive("n3", eth0)
	s.members(n1, n2, n3)
	return s, n1, n2, n3
}

func claimOf(node string, epoch uint64) []election.Claim {
	return []election.Claim{{Addr: vipAddr, Node: node, Epoch: epoch, Checked: true}}
}

// A node that has not joined the ring does not know all claims. One that looks for its peers again keeps its addresses, and asks
// the link for new ones.
func TestNodeClaimsNothingBeforeItHasJoined(t *testing.T) {
	s, n1, _, _ := threeNodes(t)
	s.members(n1) // alone, as it seems
	p := s.planners["n1"]
	p.SetJoined(false)
	p.SetService(key("shop"), anywhere(vip))
	if plan := p.Plan(s.now); len(plan.Claims) != 0 || p.Decision(vipAddr).Owner != "" {
		t.Fatalf("before it has joined it does %+v and decides %+v", plan, p.Decision(vipAddr))
	}
	p.SetClaims(claimOf("n1", 3), s.now) // from before its restart
	if p.Plan(s.now); p.Decision(vipAddr).Owner != "" {
		t.Errorf("before it has joined it announces its own address again: %+v", p.Decision(vipAddr))
	}
	p.SetJoined(true)
	if plan := p.Plan(s.now); len(plan.Claims) != 0 || p.Decision(vipAddr).Owner != "n1" {
		t.Errorf("it has joined and does %+v, and decides %+v", plan, p.Decision(vipAddr))
	}
	p.SetJoined(false)
	p.SetService(key("blog"), anywhere("192.0.2.101"))
	plan := p.Plan(s.now)
	probesFirst := len(plan.Claims) == 1 && plan.Claims[0].Weak() && p.Decision(plan.Claims[0].Addr).Scope.Probe
	if !probesFirst || p.Decision(vipAddr).Owner != "n1" {
		t.Errorf("it looks around again and does %+v, and decides %+v", plan, p.Decision(vipAddr))
	}
}

// claimsAfter returns when a planner claims an address if no other node does. It is woken only when it asks for that.
func claimsAfter(t *testing.T, p *node, start time.Time) time.Duration {
	t.Helper()
	for now := start; ; {
		plan := p.Plan(now)
		if len(plan.Claims) > 0 {
			return now.Sub(start)
		}
		if !plan.Wake.After(now) || plan.Wake.Sub(start) > time.Minute {
			t.Fatalf("after %v, %s wants to be woken after %v", now.Sub(start), p.Self, plan.Wake.Sub(start))
		}
		now = plan.Wake
	}
}

func TestNextHeirClaimsAfterPatience(t *testing.T) {
	const ms = time.Millisecond
	for name, story := range map[string]struct {
		claims  []election.Claim
		service cluster.Service
		want    []time.Duration
	}{
		"the owner is dead":                {claimOf("n4", 3), withPodOn("n2"), []time.Duration{0, 500 * ms, 1000 * ms}},
		"a new address, and equal nodes":   {nil, anywhere(vip), []time.Duration{0, 500 * ms, 1000 * ms}},
		"a new address, and a better node": {nil, withPodOn("n2"), []time.Duration{0, 3000 * ms, 3500 * ms}},
	} {
		t.Run(name, func(t *testing.T) {
			s, _, _, _ := threeNodes(t)
			s.service("shop", story.service)
			var got []time.Duration
			for _, p := range s.planners {
				p.Harmless = true // so that it asks no questions
				p.SetClaims(story.claims, s.now)
				got = append(got, claimsAfter(t, p, s.now))
			}
			if slices.Sort(got); !slices.Equal(got, story.want) {
				t.Errorf("the nodes claim the address after %v, want %v", got, story.want)
			}
		})
	}
}

func withPodOn(node string) cluster.Service {
	return clustertest.WithPods(plannertest.Service("shop", corev1.ServiceExternalTrafficPolicyCluster, vip), "a@"+node)
}

// A node that starts a pod may be too busy to read the Service as soon as the others do.
func TestNewAddressWaitsForTheBusyNodeOfItsPod(t *testing.T) {
	s, _, _, _ := threeNodes(t)
	shop := withPodOn("n2")
	for _, name := range []string{"n1", "n3"} {
		s.planners[name].SetService(key("shop"), shop)
	}
	for range 20 {
		s.agree(t)
		s.now = s.now.Add(100 * time.Millisecond)
	}
	s.planners["n2"].SetService(key("shop"), shop)
	s.agree(t)
	if got := s.owners(t); got["n2"] != 1 {
		t.Errorf("the owners are %v, want n2", got)
	}
}

func TestServicePathFaultMovesAddressesOnlyIfAnotherNodeHasNone(t *testing.T) {
	s, n1, n2, n3 := threeNodes(t)
	s.service("shop", anywhere(vip))
	for _, p := range s.planners {
		p.SetClaims(claimOf("n1", 3), s.now)
	}
	s.agree(t)
	path := func(m *network.Member, down bool) {
		t.Helper()
		m.Health.ServicePathDown = down
		s.members(n1, n2, n3)
		s.agree(t)
		if d := s.planners["n2"].Decision(vipAddr); d.Owner != "n1" || d.Heir != "" {
			t.Errorf("%s has its service path down: %t. Decision %+v", m.Node, down, d)
		}
	}
	// Each node detects the fault by itself, the owner first, and also its end, the owner last.
	for _, m := range []*network.Member{&n1, &n2, &n3} {
		path(m, true)
		s.now = s.now.Add(950 * time.Millisecond) // 1.9 s from the first to the last
	}
	s.now = s.now.Add(time.Minute)
	for _, m := range []*network.Member{&n3, &n2, &n1} {
		path(m, false)
		s.now = s.now.Add(950 * time.Millisecond) // 1.9 s from the first to the last
	}

	path(&n1, true)
	since := s.now
	for s.planners["n1"].Decision(vipAddr).Owner == "n1" {
		if s.now = s.planners["n2"].Plan(s.now).Wake; s.now.IsZero() {
			t.Fatal("it stays for ever")
		}
		s.agree(t)
	}
	if took := s.now.Sub(since); took != cluster.CommonFault {
		t.Errorf("the address moved after %v, want %v", took, cluster.CommonFault)
	}
	// The addresses of a dead node move at once, even if its service path was down.
	owner := s.planners["n1"].Decision(vipAddr).Owner
	if owner == "n3" {
		n2, n3 = n3, n2
	}
	n2.Health.ServicePathDown, n1.Health.ServicePathDown = true, false
	s.members(n1, n2, n3)
	s.agree(t)
	s.members(n1, n3)
	s.agree(t)
	if d := s.planners["n1"].Decision(vipAddr); d.Owner == owner || d.Owner == "" {
		t.Errorf("%s is dead and decided is %+v", owner, d)
	}
}

// n1 sees no endpoint on n2, which claims the address again: one of the two has old information.
func TestNodesWithDifferentInformationDoNotClaimInTurn(t *testing.T) {
	s, _, _, _ := threeNodes(t)
	p := s.planners["n1"]
	p.SetService(key("shop"), local("n1", vip))
	var took []time.Duration
	for claim := uint64(3); s.now.Sub(epoch) < 5*time.Minute; claim = p.claim(vipAddr).Epoch&^1 + 3 {
		p.SetClaims(claimOf("n2", claim), s.now)
		plan := p.Plan(s.now)
		for len(plan.Claims) == 0 {
			if plan.Wake.IsZero() || !plan.Wake.After(s.now) {
				t.Fatalf("n2 has the address for ever: %+v", p.addresses[vipAddr].dispute)
			}
			if d := p.Decision(vipAddr); d.Owner != "n2" {
				t.Fatalf("n1 decides %+v", d)
			}
			s.now = plan.Wake
			plan = p.Plan(s.now)
		}
		took = append(took, s.now.Sub(epoch))
	}
	want := "[0s 1s 3s 7s 15s 31s 1m3s 2m7s 3m11s 4m15s 5m19s]"
	if got := fmt.Sprint(took); got != want {
		t.Errorf("n1 took the address at %s, want %s", got, want)
	}
	// Its information changes, so it no longer waits.
	p.SetClaims(claimOf("n2", p.claim(vipAddr).Epoch+2), s.now)
	p.Plan(s.now)
	p.SetMembers([]network.Member{alive("n1", on("eth0", "192.0.2.0/24"))})
	if plan := s.plan("n1"); len(plan.Claims) != 1 || plan.Changes[len(plan.Changes)-1].Taken != election.NotAlive {
		t.Errorf("n2 is dead and n1 does %+v", plan)
	}
	// The wait does not grow for a node that is dead.
	for range 3 {
		p.SetClaims(claimOf("n2", p.claim(vipAddr).Epoch&^1+3), s.now)
		if plan := p.Plan(s.now); len(plan.Claims) != 0 || plan.Wake.Sub(s.now) != disputeFirst {
			t.Fatalf("n2 claims, n1 does not see it and does %+v at %s", plan, s.now)
		}
		s.now = s.now.Add(disputeFirst)
		if plan := s.plan("n1"); len(plan.Claims) != 1 {
			t.Errorf("n2 is still not there, and n1 does %+v", plan)
		}
	}
}

// The network between n1 and the other two was cut. Both sides took the address.
func TestOwnerInTheMajorityKeepsTheAddress(t *testing.T) {
	s, n1, n2, n3 := threeNodes(t)
	s.service("shop", anywhere(vip))
	s.all(func(p *node) { p.SetClaims(claimOf("n2", 3), s.now) })
	s.agree(t)
	s.planners["n1"].SetMembers([]network.Member{n1})
	s.planners["n2"].SetMembers([]network.Member{n2, n3})
	s.planners["n3"].SetMembers([]network.Member{n2, n3})
	alone := s.plan("n1")
	if len(alone.Claims) != 1 || !s.planners["n1"].claim(vipAddr).Weak() {
		t.Fatalf("n1 is alone and does %+v", alone)
	}
	for _, name := range []string{"n2", "n3"} {
		if p := s.planners[name].Plan(s.now); len(p.Claims) != 0 {
			t.Fatalf("%s claims %v", name, p.Claims)
		}
	}
	s.members(n1, n2, n3)
	s.planners["n2"].SetClaims(alone.Claims, s.now)
	s.planners["n2"].facts.Suspected = []string{"n1", "n3"} // the sides pass on their suspicions when they meet
	back := s.planners["n2"].Plan(s.now)
	if len(back.Claims) != 1 || back.Claims[0].Node != "n2" || back.Claims[0].Weak() || len(back.Changes) != 0 {
		t.Fatalf("n2 receives the claim and plans %+v", back)
	}
	s.planners["n1"].SetClaims(back.Claims, s.now)
	s.planners["n1"].Plan(s.now)
	if d := s.Decision("n1", vip); d.Owner != "n2" {
		t.Errorf("n1 decides %+v", d)
	}
	// A speaker that has just started accepts the same claim, because it did not announce the address meanwhile.
	fresh := newSpeakers("n2")
	fresh.config(s.planners["n2"].Config)
	fresh.nodes(s.planners["n2"].Nodes)
	fresh.members(n1, n2, n3)
	fresh.service("shop", anywhere(vip))
	fresh.planners["n2"].SetClaims(alone.Claims, s.now)
	if p := fresh.planners["n2"].Plan(s.now); len(p.Claims) != 0 || p.Changes[0].New.Owner != "n1" {
		t.Errorf("n2 has been restarted and does %+v", p)
	}
}

// The minority n1 has claimed the address of n2. To reject that claim must not cost one more move, nor leave a gap.
func TestOwnerRejectsAClaimOnlyIfItWouldGoOnServing(t *testing.T) {
	for _, c := range []struct {
		name, preferred string
		conflicts       []network.Conflict
		rejects         bool
	}{
		{name: "the owner is preferred", preferred: "n2", rejects: true},
		{name: "a third node is preferred", preferred: "n3", rejects: true},
		{name: "the claimant is preferred", preferred: "n1"},
		{name: "the owner has given way on the link", preferred: "n3", conflicts: []network.Conflict{{Addr: vipAddr, MAC: macOf("n1"), Held: true}}},
	} {
		s, n1, n2, n3 := threeNodes(t)
		n1.Health.Interfaces[0].MAC = macOf("n1")
		s.members(n1, n2, n3)
		s.service("shop", anywhere(vip))
		s.all(func(p *node) { p.SetClaims(claimOf("n2", 3), s.now) })
		s.agree(t)
		byName := metav1.LabelSelector{MatchLabels: map[string]string{corev1.LabelHostname: c.preferred}}
		s.config(mustConfig(t, []*v1beta1.IPAddressPool{pool("lan", "192.0.2.0/24")}, advertisement("all", v1beta1.L2AdvertisementSpec{
			Rebalance:              v1beta1.RebalanceOnPreference,
			PreferredNodeSelectors: []v1beta1.PreferredNodeSelector{{Weight: 1, Preference: byName}},
		})))
		owner := s.planners["n2"]
		owner.facts.Conflicts = c.conflicts
		owner.SetClaims(claimOf("n1", 4), s.now)
		if claims := owner.Plan(s.now).Claims; (len(claims) > 0) != c.rejects {
			t.Errorf("%s: n2 claims %v, want a rejection: %t", c.name, claims, c.rejects)
		}
	}
}

// The minority n1 has announced the address of n2, so clients may use its MAC.
func TestAddressIsAnnouncedAgainAfterARejectedClaim(t *testing.T) {
	for _, c := range []struct {
		name, self string
		isAway     bool
		received   []election.Claim
		want       bool
	}{
		{"the owner rejects it", "n2", false, claimOf("n1", 4), true},
		{"another node has rejected it for the owner", "n2", false, claimOf("n2", 7), true},
		{"the stand-in rejects it", "n3", true, claimOf("n1", 4), true},
		{"another node has rejected it for the stand-in", "n3", true, claimOf("n2", 7), true},
		{"the node does not answer for the address", "n3", false, claimOf("n2", 7), false},
		{"the claim stands", "n2", false, claimOf("n1", 5), false},
	} {
		s, n1, n2, n3 := threeNodes(t)
		s.service("shop", anywhere(vip))
		s.all(func(p *node) { p.SetClaims(claimOf("n2", 3), s.now) })
		s.agree(t)
		n2.Away, n1.Health.Draining = c.isAway, c.isAway
		s.members(n1, n2, n3)
		p := s.planners[c.self]
		p.Plan(s.now)
		p.SetClaims(c.received, s.now)
		if got := p.Plan(s.now).Announce; (len(got) > 0) != c.want {
			t.Errorf("%s: %s announces %v again", c.name, c.self, got)
		}
		p.markAll()
		if got := p.Plan(s.now).Announce; len(got) > 0 {
			t.Errorf("%s: the next Plan announces %v once more", c.name, got)
		}
	}
}

func TestStandInAnnouncesAClaimThatItsOwnerCouldNot(t *testing.T) {
	for ran, want := range map[time.Duration]bool{announcing / 2: true, announcing: false} {
		s, n1, n2, n3 := threeNodes(t)
		s.service("shop", anywhere(vip))
		s.all(func(p *node) { p.SetClaims(claimOf("n2", 3), s.now) })
		p := s.planners["n3"]
		p.Plan(s.now)
		n2.Away, n1.Health.Draining = true, true
		s.members(n1, n2, n3)
		if got := p.Plan(s.now.Add(ran)).Announce; (len(got) > 0) != want {
			t.Errorf("the owner is away %v after its claim, and the stand-in announces %v", ran, got)
		}
	}
}

// n3 gets the claim of the minority n1 before the owner n2 does.
func TestAnyNodeOfTheMajorityRejectsTheClaimOfAMinority(t *testing.T) {
	for _, c := range []struct {
		owner string
		is    func(*network.Member)
		want  string
	}{
		{"runs", func(*network.Member) {}, "n2"},
		{"is away", func(m *network.Member) { m.Away = true }, "n2"},
		{"drains", func(m *network.Member) { m.Health.Draining = true }, "n1"},
	} {
		s, n1, n2, n3 := threeNodes(t)
		s.service("shop", anywhere(vip))
		s.all(func(p *node) { p.SetClaims(claimOf("n2", 3), s.now) })
		s.agree(t)
		c.is(&n2)
		s.members(n1, n2, n3)
		p := s.planners["n3"]
		p.SetClaims(claimOf("n1", 4), s.now)
		p.facts.Suspected = []string{"n2"}
		if plan := p.Plan(s.now); len(plan.Claims) > 0 {
			t.Errorf("the owner %s and is suspected: n3 claims %v", c.owner, plan.Claims)
		}
		p.facts.Suspected = nil
		p.Plan(s.now)
		if got := p.claim(vipAddr).Node; got != c.want {
			t.Errorf("the owner %s: n3 leaves the address to %s, want %s", c.owner, got, c.want)
		}
	}
}

// n1 has taken the address from n2, and must give it up. It goes back only if n2 can announce it.
func TestAddressReturnsOnlyToAnHeir(t *testing.T) {
	for pods, want := range map[string]string{"n2": "n2", "": "n1"} {
		s, _, _, _ := threeNodes(t)
		p := s.planners["n1"]
		p.SetService(key("shop"), local("n1", vip))
		p.SetClaims(claimOf("n2", 3), s.now)
		p.Plan(s.now)
		p.SetService(key("shop"), local(pods, vip))
		p.Plan(s.now)
		if got := p.claim(vipAddr).Node; got != want {
			t.Errorf("with pods on %q, the claim is that of %s, want %s", pods, got, want)
		}
	}
}

func TestClaimBecomesWeakIfTheMajorityEndsJustAfterIt(t *testing.T) {
	for after, weak := range map[time.Duration]bool{100 * time.Millisecond: true, time.Minute: false} {
		s, n1, n2, _ := threeNodes(t)
		s.service("shop", anywhere(vip))
		s.all(func(p *node) { p.SetClaims(claimOf("n3", 3), s.now) })
		s.agree(t)
		s.now = s.now.Add(time.Minute)
		s.all(func(p *node) { p.SetMembers([]network.Member{n1, n2}) })
		s.agree(t)
		heir := s.Decision("n1", vip).Owner
		p := s.planners[heir]
		if heir == "n3" || p.claim(vipAddr).Weak() {
			t.Fatalf("the majority has lost n3, and has the claim %+v", p.claim(vipAddr))
		}
		s.now = s.now.Add(after)
		p.SetMembers([]network.Member{p.Members[heir]})
		plan := p.Plan(s.now)
		if sent := len(plan.Claims) == 1 && plan.Claims[0].Weak(); sent != weak || len(plan.Changes) > 0 {
			t.Errorf("%s is alone %v after its claim, and plans %+v", heir, after, plan)
		}
	}
}

// The claim of n1 is not weak: n1 has stopped before it knew that it was cut off.
func TestOwnerWithTheMajorityRejectsTheClaimOfANodeThatWasMissing(t *testing.T) {
	for _, c := range []struct {
		story         string
		missing, back time.Duration // how long n1 was missing, and how long it has been back
		isAlone       bool          // n2 had lost n3 too
		want          string
	}{
		{"it is still missing", time.Minute, 0, false, "n2"},
		{"it has just returned", time.Minute, time.Millisecond, false, "n2"},
		{"it has returned before", time.Minute, cluster.NewsTime, false, "n1"},
		{"it was missing so briefly that the owner may have been cut off", 200 * time.Millisecond, time.Millisecond, false, "n1"},
		{"the owner was cut off", time.Minute, time.Millisecond, true, "n1"},
	} {
		s, n1, n2, n3 := threeNodes(t)
		s.service("shop", anywhere(vip))
		s.all(func(p *node) { p.SetClaims(claimOf("n2", 3), s.now) })
		s.agree(t)
		p, now := s.planners["n2"], s.now.Add(time.Minute)
		seesFor := func(d time.Duration, members ...network.Member) {
			p.SetMembers(members)
			p.Plan(now)
			now = now.Add(d)
		}
		if c.isAlone {
			seesFor(c.missing, n2)
		}
		seesFor(c.missing, n2, n3)
		if c.back > 0 {
			seesFor(c.back, n1, n2, n3)
		}
		p.SetClaims(claimOf("n1", 5), now)
		p.Plan(now)
		if got := p.claim(vipAddr).Node; got != c.want {
			t.Errorf("%s: the claim is for %s, want %s", c.story, got, c.want)
		}
	}
}

func TestInvalidClaimsAreIgnored(t *testing.T) {
	for name, claims := range map[string][]election.Claim{
		"of a node that is no member":    claimOf("n9", 99),
		"with an absurd epoch":           claimOf("n2", 1<<63),
		"for an address without Service": {{Addr: netip.MustParseAddr("192.0.2.200"), Node: "n2", Epoch: 5}},
		"for one of no pool":             {{Addr: netip.MustParseAddr("203.0.113.1"), Node: "n2", Epoch: 5}},
	} {
		t.Run(name, func(t *testing.T) {
			s, n1, _, _ := threeNodes(t)
			s.members(n1)
			p := s.planners["n1"]
			p.SetService(key("shop"), anywhere(vip))
			s.plan("n1")
			p.SetClaims(claims, s.now)
			s.plan("n1")
			if d := p.Decision(vipAddr); d.Owner != "n1" || len(p.decisions()) != 1 {
				t.Errorf("n1 decides %+v", p.decisions())
			}
			s.now = s.now.Add(2 * UnheldTime)
			p.Plan(s.now)
			s.now = s.now.Add(2 * UnheldTime)
			p.Plan(s.now)
			if len(p.addresses) != 1 {
				t.Errorf("what is kept: %v", p.addresses)
			}
		})
	}
}

// A member with damaged memory can claim an address with MaxEpoch. The address then no longer stays with its owner, but always has one.
func TestAddressHasAnOwnerAtMaxEpoch(t *testing.T) {
	for name, claim := range map[string][]election.Claim{
		"of a node that is no member": claimOf("n9", election.MaxEpoch),
		"of a member":                 claimOf("n1", election.MaxEpoch),
		"of another one":              claimOf("n3", election.MaxEpoch),
		"with one left":               claimOf("n9", election.MaxEpoch-1),
		"with two, of the minority":   claimOf("n9", election.MaxEpoch-2),
	} {
		t.Run(name, func(t *testing.T) {
			s, n1, n2, n3 := threeNodes(t)
			s.service("shop", anywhere(vip))
			s.agree(t)
			s.all(func(p *node) { p.SetClaims(claim, s.now) })
			there := map[string]network.Member{"n1": n1, "n2": n2, "n3": n3}
			for len(there) > 0 {
				s.members(slices.Collect(maps.Values(there))...)
				for range 10 {
					s.agree(t)
					s.now = s.now.Add(time.Second)
				}
				owner := ""
				for o := range s.owners(t) {
					owner = o
				}
				m, ok := there[owner]
				if !ok {
					t.Fatalf("of %d nodes the owner is %q", len(there), owner)
				}
				away := m
				away.Away = true
				there[owner] = away
				s.members(slices.Collect(maps.Values(there))...)
				s.agree(t)
				if len(there) > 1 && s.owners(t)[owner] != 1 {
					t.Errorf("%s is away and keeps nothing", owner)
				}
				delete(there, owner)
			}
		})
	}
}

func TestRecreatedServiceKeepsItsOwner(t *testing.T) {
	s, _, _, _ := threeNodes(t)
	for i := range 20 {
		s.service(fmt.Sprint(i), anywhere(fmt.Sprintf("192.0.2.%d", i)))
	}
	s.agree(t)
	before := map[netip.Addr]string{}
	for addr, d := range s.planners["n1"].decisions() {
		before[addr] = d.Owner
	}
	for i := range 20 {
		s.service(fmt.Sprint(i), cluster.Service{})
	}
	s.agree(t)
	s.now = s.now.Add(time.Second)
	for i := range 20 {
		s.service(fmt.Sprint(i), anywhere(fmt.Sprintf("192.0.2.%d", i)))
	}
	s.agree(t)
	after := map[netip.Addr]string{}
	for addr, d := range s.planners["n1"].decisions() {
		after[addr] = d.Owner
	}
	if !maps.Equal(before, after) {
		t.Errorf("the owners were %v and are %v", before, after)
	}
}

// A speaker that has just started receives another member and its claim before it has read that member's Node.
func TestMemberKeepsAddressesUntilItsNodeIsRead(t *testing.T) {
	s, n1, n2, _ := threeNodes(t)
	s.service("shop", anywhere(vip))
	p := s.planners["n1"]
	p.SetNodes(nodeFacts(readyNode("n1")))
	p.SetMembers([]network.Member{n1})
	p.Plan(s.now)
	s.now = s.now.Add(time.Minute)
	p.SetMembers([]network.Member{n1, n2})
	p.SetClaims(claimOf("n2", 9), s.now)
	since := s.now
	plan := p.Plan(s.now)
	for len(plan.Claims) == 0 && !plan.Wake.IsZero() {
		s.now = plan.Wake
		plan = p.Plan(s.now)
	}
	if took := s.now.Sub(since); len(plan.Claims) == 0 || took < cluster.Gathering {
		t.Errorf("n1 claims %v after %v, want the address after %v", plan.Claims, took, cluster.Gathering)
	}
}
