package election

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"reflect"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"heraldlb.io/herald/e2etest/property"
)

func fit(node string) Candidate {
	return Candidate{Node: node, Alive: true, Selected: true, Reachable: true, Endpoint: true}
}

func with(node string, change func(*Candidate)) Candidate {
	c := fit(node)
	change(&c)
	return c
}

func away(c *Candidate)        { c.Away = true }
func cordoned(c *Candidate)    { c.Cordoned = true }
func notReady(c *Candidate)    { c.NotReady = true }
func noNetwork(c *Candidate)   { c.NetworkUnavailable = true }
func terminating(c *Candidate) { c.Terminating = true }
func draining(c *Candidate)    { c.Draining = true }
func pathDown(c *Candidate)    { c.ServicePathDown = true }
func impaired(c *Candidate)    { c.Impaired = true }
func outdated(c *Candidate)    { c.Outdated = true }
func pathSilent(c *Candidate)  { c.ServicePathSilent = true }
func partial(c *Candidate)     { c.Partial = true }
func silent(c *Candidate)      { c.LinkSilent = true }
func weight(w int) func(*Candidate) {
	return func(c *Candidate) { c.Weight = w }
}

var vip = netip.MustParseAddr("192.0.2.7")

// Speakers of different versions take part in one election, so these values must never change.
func TestRankIsTheSameInEveryVersion(t *testing.T) {
	for _, tc := range []struct {
		addr, node string
		want       uint64
	}{
		{"192.0.2.1", "n1", 0x938ec48dd34ea2e8},
		{"192.0.2.1", "n2", 0xdf0599afb012c541},
		{"192.0.2.2", "n1", 0x4892a8d6087a45a4},
		{"2001:db8::1", "n1", 0x5b26b249078a36a1},
		{"2001:db8::1", "worker-1.example.net", 0x80767af533fc1186},
		{"0.0.0.0", "", 0x56daa694452b04bf},
	} {
		if got := rank(netip.MustParseAddr(tc.addr), tc.node); got != tc.want {
			t.Errorf("rank(%s, %q) = %#x, want %#x", tc.addr, tc.node, got, tc.want)
		}
	}
}

func TestUnfitCandidates(t *testing.T) {
	for _, tc := range []struct {
		name    string
		out     Candidate
		why     Reason
		answers bool // until another node has claimed the address
	}{
		{"a dead node may not", with("a", func(c *Candidate) { c.Alive = false }), NotAlive, false},
		{"a node that no advertisement selects may not", with("a", func(c *Candidate) { c.Selected = false }), NotSelected, false},
		{"a node that is excluded by label may not", with("a", func(c *Candidate) { c.Excluded = true }), ExcludedByLabel, true},
		{"a node without an interface there may not", with("a", func(c *Candidate) { c.Reachable = false }), NoInterface, false},
		{"a node without an endpoint may not", with("a", func(c *Candidate) { c.Endpoint = false }), NoEndpoint, true},
	} {
		t.Run(tc.name, func(t *testing.T) {
			cs := []Candidate{tc.out, fit("b")}
			if r := Judge(cs, "a", false); r.Owner != map[bool]string{true: "a"}[tc.answers] || r.Why != tc.why || !r.Why.Unfit() || !r.Open() || !slices.Equal(r.Heirs, []string{"b"}) {
				t.Errorf("a claims the address: %+v", r)
			}
			if r := Judge(cs[:1], "a", false); r.Owner != "" || r.Why != tc.why || r.Open() {
				t.Errorf("a claims the address, and there is no other node: %+v", r)
			}
			if r := Judge(cs, "", false); r.Owner != "" || r.Why != Unclaimed || !slices.Equal(r.Heirs, []string{"b"}) {
				t.Errorf("without a claim: %+v", r)
			}
			if got := Explain(cs, "b"); got[0] != (Verdict{"a", tc.why}) || got[1] != (Verdict{"b", Fit}) {
				t.Errorf("verdicts are %v", got)
			}
		})
	}
}

// Node a has the address.
func TestTheOwnerStaysUnlessAnotherServesBetter(t *testing.T) {
	for _, tc := range []struct {
		name      string
		a         Candidate
		others    []Candidate
		rebalance bool
		why       Reason
		heirs     string
	}{
		{"among equals", fit("a"), []Candidate{fit("b"), fit("c")}, false, Fit, "[a b c]"},
		{"with a preferred one", fit("a"), []Candidate{with("b", weight(10)), fit("c")}, false, Fit, "[b]"},
		{"but not when a rebalance is asked for", fit("a"), []Candidate{with("b", weight(10)), fit("c")}, true, LessPreferred, "[b]"},
		{"nor when another one is preferred more", with("a", weight(5)), []Candidate{with("b", weight(10)), with("c", weight(10))}, true, LessPreferred, "[b c]"},
		{"a preference does not make up for a fault", fit("a"), []Candidate{with("b", func(c *Candidate) { c.Weight, c.NotReady = 10, true })}, true, Fit, "[a]"},
		{"nor does it give to the cordoned", fit("a"), []Candidate{with("b", func(c *Candidate) { c.Weight, c.Cordoned = 10, true })}, true, Fit, "[a]"},
		{"a cordoned node keeps what it has", with("a", cordoned), []Candidate{fit("b")}, false, Fit, "[b]"},
		{"so does one whose service proxy is silent", with("a", pathSilent), []Candidate{fit("b")}, false, Fit, "[b]"},
		{"so does one that is not Ready", with("a", notReady), []Candidate{fit("b"), with("c", notReady)}, false, Fit, "[b]"},
		{"one whose network is reported as gone", with("a", noNetwork), []Candidate{fit("b")}, false, Fit, "[b]"},
		{"one whose endpoints all terminate does not", with("a", terminating), []Candidate{fit("b")}, false, OnlyTerminating, "[b]"},
		{"unless those of the others do, too", with("a", terminating), []Candidate{with("b", terminating)}, false, Fit, "[a b]"},
		{"a draining one does not", with("a", draining), []Candidate{fit("b")}, false, Draining, "[b]"},
		{"also when the other one is cordoned", with("a", draining), []Candidate{with("b", cordoned)}, false, Draining, "[b]"},
		{"or not Ready", with("a", draining), []Candidate{with("b", notReady)}, false, Draining, "[b]"},
		{"but not when the other one's endpoint is about to go", with("a", draining), []Candidate{with("b", terminating)}, false, Fit, "[a]"},
		{"or its network may not be there", with("a", draining), []Candidate{with("b", noNetwork)}, false, Fit, "[a]"},
		{"one that serves only some of the Services does not, when another one serves all", with("a", partial), []Candidate{fit("b"), with("c", partial)}, false, PartialEndpoints, "[b]"},
		{"also when that one is draining", with("a", partial), []Candidate{with("b", draining)}, false, PartialEndpoints, "[b]"},
		{"unless no node can", with("a", partial), []Candidate{with("b", partial)}, false, Fit, "[a b]"},
		{"a fault of the service path moves the address", with("a", pathDown), []Candidate{with("b", draining)}, false, ServicePathDown, "[b]"},
		{"also to one that serves only some of the Services", with("a", pathDown), []Candidate{with("b", partial)}, false, ServicePathDown, "[b]"},
		{"and to one that may have no network", with("a", pathDown), []Candidate{with("b", noNetwork)}, false, ServicePathDown, "[b]"},
		{"an impaired node gives it up", with("a", impaired), []Candidate{with("b", outdated), with("c", cordoned)}, false, Impaired, "[c]"},
		{"unless the other one is draining", with("a", impaired), []Candidate{with("b", draining)}, false, Fit, "[a]"},
		{"one with outdated rules keeps it", with("a", outdated), []Candidate{fit("b")}, false, Fit, "[b]"},
		{"a silent link moves the address", with("a", silent), []Candidate{with("b", pathDown)}, false, LinkSilent, "[b]"},
		{"a link that is silent for all does not", with("a", silent), []Candidate{with("b", silent)}, false, Fit, "[a b]"},
		{"a fault of all service paths does not", with("a", pathDown), []Candidate{with("b", pathDown)}, false, Fit, "[a b]"},
		{"the last one keeps it with all faults", with("a", func(c *Candidate) { c.Draining, c.NotReady, c.ServicePathDown = true, true, true }), nil, false, Fit, "[a]"},
		{"an owner that is away keeps it", with("a", away), []Candidate{fit("b")}, false, Fit, "[b]"},
		{"also from one that is preferred", with("a", away), []Candidate{with("b", weight(1))}, true, Fit, "[b]"},
		{"a node that is away gets no address", with("a", draining), []Candidate{with("b", away)}, false, Fit, "[a]"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			cs := append([]Candidate{tc.a}, tc.others...)
			r := Judge(cs, "a", tc.rebalance)
			if r.Owner != "a" || r.Why != tc.why || fmt.Sprint(r.Heirs) != tc.heirs {
				t.Errorf("got %+v, want a to stay or to go for %q, and heirs %s", r, tc.why, tc.heirs)
			}
		})
	}
}

func TestOrder(t *testing.T) {
	cs := []Candidate{
		with("k", away), with("j", silent), with("i", pathDown), with("ii", pathSilent), with("h", noNetwork), with("g", partial), with("f", terminating), with("e", draining), with("d", notReady),
		with("c", cordoned), fit("b"), with("a", weight(1)), {Node: "l", Weight: 9},
	}
	if got := fmt.Sprint(Order(vip, cs)); got != "[a b c d e f g h ii i j]" {
		t.Errorf("the order is %s", got)
	}
	equals := []Candidate{fit("a"), fit("b"), fit("c")}
	order := Order(vip, equals)
	if !slices.IsSortedFunc(order, func(x, y string) int { return map[bool]int{true: -1, false: 1}[Prefer(vip, x, y)] }) {
		t.Errorf("equals are ordered as %v, against their ranks", order)
	}
}

func TestExplain(t *testing.T) {
	cs := []Candidate{with("a", weight(5)), fit("b"), with("c", weight(5)), with("d", draining), {Node: "e"}}
	want := []Verdict{{"a", Fit}, {"b", LessPreferred}, {"c", Claimed}, {"d", Draining}, {"e", NotAlive}}
	if got := Explain(cs, "a"); !slices.Equal(got, want) {
		t.Errorf("verdicts are %v, want %v", got, want)
	}
	if got := Explain(cs[:1], ""); got[0].Reason != Unclaimed {
		t.Errorf("without an owner the verdict is %v", got)
	}
}

func TestStandIn(t *testing.T) {
	for _, tc := range []struct {
		name       string
		candidates []Candidate
		standIn    string
	}{
		{"none for an owner that is there", []Candidate{fit("a"), fit("b")}, ""},
		{"none if no other node is left", []Candidate{with("a", away)}, ""},
		{"none if the others are away too", []Candidate{with("a", away), with("b", away)}, ""},
		{"one that is there", []Candidate{with("a", away), with("b", draining)}, "b"},
		{"one without an endpoint", []Candidate{with("a", away), with("b", func(c *Candidate) { c.Endpoint = false })}, "b"},
		{"one with endpoints of some Services as well as one with all", []Candidate{with("a", away), with("b", partial), with("c", draining)}, "b"},
		{"one that may not own the address, when there is no other", []Candidate{with("a", away), {Node: "b", Alive: true, Reachable: true, Excluded: true}}, "b"},
		{"but rather one that may", []Candidate{with("a", away), {Node: "b", Alive: true, Reachable: true}, with("c", pathDown)}, "c"},
		{"none that has no interface there", []Candidate{with("a", away), with("b", func(c *Candidate) { c.Reachable = false })}, ""},
		{"none that is dead", []Candidate{with("a", away), with("b", func(c *Candidate) { c.Alive = false })}, ""},
		{"the best of them", []Candidate{with("b", draining), with("a", away), with("c", notReady)}, "c"},
		{"none for a node that is away and does not own the address", []Candidate{fit("a"), with("b", away)}, ""},
	} {
		t.Run(tc.name, func(t *testing.T) {
			if got, ok := StandIn(vip, tc.candidates, "a", ""); got != tc.standIn || ok != (tc.standIn != "") {
				t.Errorf("%q stands in for a, want %q", got, tc.standIn)
			}
		})
	}
}

func TestStandInStays(t *testing.T) {
	owner := with("a", away)
	excluded := func(c *Candidate) { c.Excluded = true }
	for _, current := range []string{"b", "c"} { // whatever the ranks are
		for _, others := range [][]Candidate{{with("b", draining), fit("c")}, {with("b", excluded), with("c", excluded)}} {
			if got, _ := StandIn(vip, append(others, owner), "a", current); got != current {
				t.Errorf("%s stood in, and now %s does", current, got)
			}
		}
	}
	for name, b := range map[string]Candidate{"it is gone": {Node: "b"}, "it is away too": with("b", away)} {
		if got, _ := StandIn(vip, []Candidate{owner, b, fit("c")}, "a", "b"); got != "c" {
			t.Errorf("%s, and %s stands in", name, got)
		}
	}
	if got, ok := StandIn(vip, []Candidate{fit("a"), fit("b")}, "a", "b"); ok {
		t.Errorf("the owner is back, and %s stands in", got)
	}
}

// An owner without a fault stays, whatever happens to other nodes.
func TestNothingMovesAnAddressFromAGoodOwner(t *testing.T) {
	property.Check(t, 100, func(t *rapid.T) {
		cs := rapid.SliceOfNDistinct(genCandidate(), 1, 12, func(c Candidate) string { return c.Node }).Draw(t, "candidates")
		owner := fit("0wner")
		owner.Away = rapid.Bool().Draw(t, "away")
		owner.Cordoned = rapid.Bool().Draw(t, "cordoned")
		owner.NotReady = rapid.Bool().Draw(t, "notReady")
		owner.ServicePathSilent = rapid.Bool().Draw(t, "servicePathSilent")
		owner.NetworkUnavailable = rapid.Bool().Draw(t, "networkUnavailable")
		if r := Judge(append(cs, owner), owner.Node, false); r.Owner != owner.Node || r.Why != Fit {
			t.Fatalf("%+v", r)
		}
	})
}

// An address needs a new owner exactly if another node serves it better, and its heirs are the best nodes.
func TestAddressHasAnHeirIfAnyNodeIsFit(t *testing.T) {
	property.Check(t, 100, func(t *rapid.T) {
		cs := rapid.SliceOfNDistinct(genCandidate(), 1, 12, func(c Candidate) string { return c.Node }).Draw(t, "candidates")
		claimant := rapid.SampledFrom(append([]Candidate{{}, {Node: "stranger"}}, cs...)).Draw(t, "claimant").Node
		r := Judge(cs, claimant, rapid.Bool().Draw(t, "rebalance"))
		order := Order(vip, cs)
		if r.Owner != "" && r.Owner != claimant {
			t.Fatalf("%q owns what %q claims", r.Owner, claimant)
		}
		if len(order) > 0 && r.Owner == "" && !r.Open() {
			t.Fatalf("there is no heir among %v: %+v", order, r)
		}
		if len(order) > 0 && !slices.Contains(r.Heirs, order[0]) || len(r.Heirs) > len(order) {
			t.Fatalf("heirs are %v, the order is %v", r.Heirs, order)
		}
		if r.Open() && slices.Contains(r.Heirs, r.Owner) {
			t.Fatalf("%q is to take it from itself", r.Owner)
		}
		// Many addresses use the same Field.
		rebalance := rapid.Bool().Draw(t, "again")
		if f := NewField(slices.Clone(cs)); !reflect.DeepEqual(f.Judge(claimant, rebalance), Judge(cs, claimant, rebalance)) {
			t.Fatalf("the Field returns %+v", f.Judge(claimant, rebalance))
		} else {
			for _, v := range Explain(cs, r.Owner) {
				if f.Verdict(v.Node, r.Owner) != v.Reason {
					t.Fatalf("%s: the Field returns %q, and Explain %q", v.Node, f.Verdict(v.Node, r.Owner), v.Reason)
				}
			}
		}
		shuffled := rapid.Permutation(cs).Draw(t, "shuffled")
		if !slices.Equal(Order(vip, shuffled), order) || !slices.Equal(Judge(shuffled, claimant, false).Heirs, Judge(cs, claimant, false).Heirs) {
			t.Fatalf("the order of the candidates matters")
		}
	})
}

func genCandidate() *rapid.Generator[Candidate] {
	return rapid.Custom(func(t *rapid.T) Candidate {
		often := func(name string) bool { return rapid.IntRange(0, 9).Draw(t, name) > 0 }
		return Candidate{
			Node:               rapid.StringMatching(`[a-z][a-z0-9-]{0,8}`).Draw(t, "node"),
			Alive:              often("alive"),
			Selected:           often("selected"),
			Reachable:          often("reachable"),
			Endpoint:           often("endpoint"),
			Excluded:           !often("excluded"),
			NetworkUnavailable: !often("networkUnavailable"),
			ServicePathDown:    !often("servicePathDown"),
			ServicePathSilent:  !often("servicePathSilent"),
			Partial:            !often("partial"),
			Terminating:        !often("terminating"),
			Draining:           !often("draining"),
			Impaired:           !often("impaired"),
			Outdated:           !often("outdated"),
			NotReady:           !often("notReady"),
			Cordoned:           !often("cordoned"),
			Away:               !often("away"),
			LinkSilent:         !often("silent"),
			Weight:             rapid.IntRange(0, 2).Draw(t, "weight"),
		}
	})
}

func genAddr() *rapid.Generator[netip.Addr] {
	return rapid.Custom(func(t *rapid.T) netip.Addr {
		r := rand.New(rand.NewPCG(rapid.Uint64().Draw(t, "seed"), 0))
		var b [16]byte
		for i := range b {
			b[i] = byte(r.Uint32())
		}
		if rapid.Bool().Draw(t, "v4") {
			return netip.AddrFrom4([4]byte(b[:4]))
		}
		return netip.AddrFrom16(b)
	})
}

func BenchmarkJudge(b *testing.B) {
	var cs []Candidate
	for i := range 50 {
		cs = append(cs, fit(fmt.Sprintf("node-%d", i)))
	}
	for b.Loop() {
		Judge(cs, "node-7", false)
	}
}
