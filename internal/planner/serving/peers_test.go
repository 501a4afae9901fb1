package serving

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/network"
)

// ring is what n1 sees of five nodes on one network. All serve vip.
type ring struct {
	speaker
	t   *testing.T
	now time.Time

	n1, n2, n3, n4, n5 network.Member
}

func newRing(t *testing.T) *ring {
	p := largeCluster("n1", 5, nil)
	distribute(t, p, v1beta1.DistributionAllNodes)
	p.SetService(shop, anywhere(vip))
	m := p.Members
	r := &ring{p, t, epoch, m["n1"], m["n2"], m["n3"], m["n4"], m["n5"]}
	r.sees(r.n2, r.n3, r.n4, r.n5)
	return r
}

// sees sets the other members a minute later, and returns the nodes that n1 then asks.
func (r *ring) sees(others ...network.Member) (asked []string) {
	r.now = r.now.Add(time.Minute)
	r.SetMembers(slices.Concat([]network.Member{r.n1}, others))
	table, _ := r.Update(r.now)
	for _, s := range table.Searches {
		asked = append(asked, s.Ask...)
	}
	return asked
}

// reachesOnly is like sees. The missing nodes do not answer on the link either.
func (r *ring) reachesOnly(others ...network.Member) {
	r.sees(others...)
	for _, g := range r.Gone {
		g.Silent = true
	}
	r.sees(others...)
}

func (r *ring) expect(story string, asked []string, want string) {
	if r.t.Helper(); fmt.Sprint(asked) != want {
		r.t.Errorf("%s: n1 asks %v, want %s", story, asked, want)
	}
}

func starting(m network.Member) network.Member { return network.Member{Node: m.Node, Addr: m.Addr} }

// Such a node would reset the connections of n5, instead of sending their packets back.
func TestNodeThatBootsIsNotAskedBeforeItHasRules(t *testing.T) {
	r := newRing(t)
	r.reachesOnly(r.n5)
	r.expect("three nodes boot, and the first speaker restores the majority", r.sees(starting(r.n2), r.n5), "[n5]")
	r.expect("it steers", r.sees(r.n2, r.n5), "[n2 n5]")

	r = newRing(t)
	r.expect("one node dies", r.sees(r.n3, r.n4, r.n5), "[n3 n4 n5]")
	r.Doubt()
	r.expect("n1 was suspended while that node booted", r.sees(starting(r.n2), r.n3, r.n4, r.n5), "[n3 n4 n5]")
}

func TestNodeThatWasCutOffAsksAllThatHaveRules(t *testing.T) {
	for story, change := range map[string]func(*network.Member){
		"n5 steers":                 func(*network.Member) {},
		"the speaker of n5 hangs":   func(m *network.Member) { m.Health.Steers, m.Away = false, true },
		"the container of n5 hangs": func(m *network.Member) { m.Health.Steers, m.Health.Outdated = false, true },
	} {
		r := newRing(t)
		change(&r.n5)
		r.sees(r.n2, r.n3, r.n4, r.n5)
		r.n1.Health.Interfaces = nil // its cable is pulled. It reports the interface again only after it has rejoined
		r.reachesOnly()
		r.expect(story+", and the first members are back", r.sees(r.n2, r.n3), "[n2 n3 n4 n5]")
		r.expect(story+", and all are back", r.sees(r.n2, r.n3, r.n4, r.n5), "[n2 n3 n4 n5]")
	}
}

func TestSpeakerThatRestartsDuringAPartitionLeavesItsRules(t *testing.T) {
	r := newRing(t)
	r.expect("the others still answer on the link", r.sees(), "[n2 n3 n4 n5]")
	r.expect("they are back", r.sees(starting(r.n2), r.n3, r.n4, r.n5), "[n2 n3 n4 n5]")
}
