package reports

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/election"
)

// ring has the Speaker objects of a cluster.
type ring []*v1beta1.Speaker

// writes counts the reports, as an API server does.
var writes atomic.Int64

func allReady(string) bool { return true }

func newRing(n int) (r ring) {
	for i := range n {
		s := &v1beta1.Speaker{}
		s.Name = fmt.Sprintf("n%03d", i)
		r = append(r, s)
	}
	r.sees(0, n)
	return r
}

// sees makes a range of speakers see each other only. All others are unreachable. Speakers of earlier versions report all nodes.
func (r ring) sees(from, to int, earlier ...int) {
	there := map[string]bool{}
	for _, s := range r[from:to] {
		there[s.Name] = true
	}
	for i, s := range r[from:to] {
		old := slices.Contains(earlier, from+i)
		s.Status = v1beta1.SpeakerStatus{Gossip: v1beta1.GossipStatus{Majority: !old && 2*len(there) > len(r)}}
		s.ResourceVersion = fmt.Sprint(writes.Add(1))
		if old || len(there) <= election.Witnesses+1 {
			s.Status.Gossip.Members = int32(len(there))
		}
		for _, o := range r {
			if there[o.Name] || !old && !election.Witness(o.Name, s.Name, maps.Keys(there)) {
				continue
			}
			s.Status.Gossip.Missing = append(s.Status.Gossip.Missing, o.Name)
			if s.Status.Gossip.Majority {
				s.Status.Unreachable = append(s.Status.Unreachable, v1beta1.UnreachableNode{Node: o.Name})
			}
		}
	}
}

// names are those of the speakers from one on up to another.
func (r ring) names(from, to int) (out []string) {
	for _, s := range r[from:to] {
		out = append(out, s.Name)
	}
	return out
}

func TestUnseenAndUnreachable(t *testing.T) {
	every := func(n int) (all []int) {
		for i := range n {
			all = append(all, i)
		}
		return all
	}
	for _, n := range []int{3, 5, 50} {
		most := n/2 + 1
		for _, tc := range []struct {
			name    string
			happens func(r ring)
			gone    [2]int // from one on up to another: unseen and unreachable
			earlier bool   // there are speakers that do not report unreachable nodes
		}{
			{"all see each other", func(ring) {}, [2]int{}, false},
			{"one has died", func(r ring) { r.sees(0, n-1) }, [2]int{n - 1, n}, false},
			{"all but most have died, one after the other", func(r ring) {
				for alive := n - 1; alive >= most; alive-- {
					r.sees(0, alive)
				}
			}, [2]int{most, n}, false},
			{"all but most are cut off, and see each other", func(r ring) { r.sees(0, most); r.sees(most, n) }, [2]int{most, n}, false},
			{"one has died while speakers are upgraded", func(r ring) { r.sees(0, n-1, every(n/2)...) }, [2]int{n - 1, n}, true},
			{"one has died before the upgrade", func(r ring) { r.sees(0, n-1, every(n)...) }, [2]int{n - 1, n}, true},
			{"all but most are cut off before the upgrade", func(r ring) { r.sees(0, most, every(n)...); r.sees(most, n, every(n)...) }, [2]int{most, n}, true},
			{"each is alone", func(r ring) {
				for i := range r {
					r.sees(i, i+1)
				}
			}, [2]int{}, false},
		} {
			r := newRing(n)
			tc.happens(r)
			want := r.names(tc.gone[0], tc.gone[1])
			if got := slices.Sorted(maps.Keys(SpeakersOf(r, allReady).Unseen)); !slices.Equal(got, want) {
				t.Errorf("%d nodes, %s: unseen are %v, want %v", n, tc.name, got, want)
			}
			if got := slices.Sorted(maps.Keys(SpeakersOf(r, allReady).Unreachable)); !tc.earlier && !slices.Equal(got, want) {
				t.Errorf("%d nodes, %s: unreachable are %v, want %v", n, tc.name, got, want)
			}
		}
	}
}

// The witnesses of a node die while it is away, so that their reports are still there when it returns.
func TestReportsOfDeadSpeakersAreIgnored(t *testing.T) {
	r := newRing(20)
	r.sees(0, 19)
	said := map[string]v1beta1.SpeakerStatus{}
	for _, s := range r {
		if len(s.Status.Unreachable) > 0 {
			said[s.Name] = s.Status
		}
	}
	if len(said) != election.Witnesses {
		t.Fatalf("%v say that %s is unreachable", slices.Sorted(maps.Keys(said)), r[19].Name)
	}
	slices.SortStableFunc(r, func(x, y *v1beta1.Speaker) int { // the witnesses last
		_, a := said[x.Name]
		_, b := said[y.Name]
		return map[bool]int{true: 1}[a] - map[bool]int{true: 1}[b]
	})
	r.sees(0, 17)
	for _, s := range r[17:] {
		s.Status = said[s.Name]
	}
	dead := slices.Sorted(maps.Keys(said))
	if got := slices.Sorted(maps.Keys(SpeakersOf(r, allReady).Unseen)); !slices.Equal(got, dead) {
		t.Errorf("unseen are %v, want %v", got, dead)
	}
	if got := slices.Sorted(maps.Keys(SpeakersOf(r, allReady).Unreachable)); !slices.Equal(got, dead) {
		t.Errorf("unreachable are %v, want %v", got, dead)
	}
}

// Two of four speakers hang while a node is off. When it returns, the others are no majority.
func TestSpeakersThatHangAreNoWitnessesAgainstANodeThatHasReturned(t *testing.T) {
	r := newRing(4)
	r.sees(0, 3)
	r.sees(2, 3)
	if got := SpeakersOf(r, allReady); !got.Unseen[r[3].Name] {
		t.Errorf("while the node is off, unseen are %v", got.Unseen)
	}
	r.sees(2, 4)
	got := SpeakersOf(r, allReady)
	if unseen := slices.Sorted(maps.Keys(got.Unseen)); !slices.Equal(unseen, r.names(0, 2)) || len(got.Unreachable) > 0 {
		t.Errorf("after its return, unseen are %v, and unreachable %v", unseen, got.Unreachable)
	}
}

// By their reports alone, the third speaker could just as well be cut off from two that run.
func TestKubeletsShowThatAllSpeakersButOneHang(t *testing.T) {
	r := newRing(3)
	r.sees(0, 2)
	r.sees(2, 3)
	for _, s := range r {
		s.Status.Conditions = []metav1.Condition{{Type: v1beta1.SpeakerReady, Status: metav1.ConditionTrue}}
	}
	for _, c := range []struct{ notAnswering, unseen []string }{{nil, r.names(2, 3)}, {r.names(0, 2), r.names(0, 2)}} {
		if got := slices.Sorted(maps.Keys(SpeakersOf(r, allReady, c.notAnswering...).Unseen)); !slices.Equal(got, c.unseen) {
			t.Errorf("%v fail their probes, and %v are unseen, want %v", c.notAnswering, got, c.unseen)
		}
	}
}

// The kubelet can be down for hours while its node announces addresses.
func TestWhoseReportsAreCurrent(t *testing.T) {
	for _, c := range []struct {
		name, notReady, stopped string
		n2Misses, n2SeesRestart string
		want                    string
	}{
		{name: "all nodes are Ready", want: "n1:2 n2:2"},
		{name: "the kubelet of n1 is silent", notReady: "n1", want: "n1:2 n2:2"},
		{name: "its speaker is gone too", notReady: "n1", n2Misses: "n1", want: "n2:2"},
		{name: "no node is Ready", notReady: "n1 n2"},
		{name: "one speaker has stopped", stopped: "n1", want: "n2:2"},
		{name: "all speakers have stopped", stopped: "n1 n2"},
		{name: "one speaker restarts", stopped: "n1", n2SeesRestart: "n1", want: "n1:1 n2:2"},
		{name: "all speakers stopped while they saw each other restart", stopped: "n1 n2", n2SeesRestart: "n1"},
	} {
		n1, n2 := &v1beta1.Speaker{}, &v1beta1.Speaker{}
		n1.Name, n2.Name = "n1", "n2"
		n2.Status.Gossip.Missing, n2.Status.Gossip.Away = strings.Fields(c.n2Misses), strings.Fields(c.n2SeesRestart)
		for _, s := range []*v1beta1.Speaker{n1, n2} {
			if strings.Contains(c.stopped, s.Name) {
				s.Status.Conditions = []metav1.Condition{{Type: v1beta1.SpeakerReady, Status: metav1.ConditionFalse, Reason: v1beta1.ReasonNotAnnouncing}}
			}
		}
		got := SpeakersOf([]*v1beta1.Speaker{n1, n2}, func(node string) bool { return !strings.Contains(c.notReady, node) }).States
		if states := strings.Trim(fmt.Sprint(got), "map[]"); states != c.want {
			t.Errorf("%s: the states are %q, want %q", c.name, states, c.want)
		}
	}
}

func TestOneSpeakerCannotDeclareOthersGone(t *testing.T) {
	for _, n := range []int{3, 4, 50} {
		r := newRing(n)
		status := &r[0].Status
		for _, other := range r.names(1, 3) {
			status.Gossip.Missing = append(status.Gossip.Missing, other, other, other)
			status.Unreachable = append(status.Unreachable, v1beta1.UnreachableNode{Node: other}, v1beta1.UnreachableNode{Node: other})
		}
		if got := SpeakersOf(r, allReady); len(got.Unseen)+len(got.Unreachable) > 0 || len(got.present()) != n {
			t.Errorf("of %d nodes, %v are unseen, and %v unreachable", n, got.Unseen, got.Unreachable)
		}
	}
}
