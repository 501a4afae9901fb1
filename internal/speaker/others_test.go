package speaker

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-kit/log"
	"github.com/prometheus/client_golang/prometheus"
	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/e2etest/long"
	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/gossip"
	"heraldlb.io/herald/internal/kube"
	"heraldlb.io/herald/internal/kube/kubetest"
	"heraldlb.io/herald/internal/layer2"
)

// fleet are many speakers that report to one API server, in a synctest bubble.
type fleet struct {
	t     *testing.T
	api   *kubetest.API
	rings []*fakeRing

	mu     sync.Mutex
	silent map[netip.Addr]bool // nodes that do not answer
	open   map[netip.AddrPort]bool
}

func fleetAddr(i int) netip.Addr { return netip.AddrFrom4([4]byte{10, 0, byte(i >> 8), byte(i)}) }

func newFleet(t *testing.T, n int) *fleet {
	f := &fleet{t: t, api: kubetest.New(t), silent: map[netip.Addr]bool{}, open: map[netip.AddrPort]bool{}}
	nodes := map[string]cluster.Node{}
	for i := range n {
		name := fmt.Sprint("n", i)
		nodes[name] = cluster.Node{Name: name, UID: types.UID(name), Addresses: []netip.Addr{fleetAddr(i)}}
	}
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	t.Cleanup(func() {
		cancel()
		running.Wait()
	})
	for i := range n {
		name := fmt.Sprint("n", i)
		ring := &fakeRing{self: name, ready: errors.New("not joined"), changed: make(chan struct{}, 1), claims: map[netip.Addr]gossip.Claim{}}
		f.rings = append(f.rings, ring)
		source := NewGiven()
		source.Give(cluster.News{Nodes: nodes})
		reporter := kube.NewReporter(f.api.Client(), name, log.NewNopLogger(), prometheus.NewRegistry())
		running.Go(func() { reporter.Run(ctx) })
		loop := New(Config{
			Node: name, Cluster: source, Ring: ring, Layer2: &fakeDriver{announced: map[netip.Addr]layer2.Scope{}, changed: make(chan struct{}, 1)},
			Gossip: netip.AddrPortFrom(fleetAddr(i), GossipPort), Answers: f.answers, Events: silentEvents{}, Logger: log.NewNopLogger(), Registerer: prometheus.NewRegistry(),
		})
		loop.ReportTo(reporter, "v9")
		running.Go(func() { loop.Run(ctx) })
	}
	f.sees()
	return f
}

// answers is a node that is called.
func (f *fleet) answers(within time.Duration, ports ...netip.AddrPort) bool {
	f.mu.Lock()
	silent := !slices.ContainsFunc(ports, func(p netip.AddrPort) bool { return !f.silent[p.Addr()] || f.open[p] })
	f.mu.Unlock()
	if silent {
		time.Sleep(within)
	}
	return !silent
}

// sees makes all speakers see each other, except these, whose members do not change.
func (f *fleet) sees(but ...int) { f.seesAway(-1, but...) }

// seesAway is sees with a speaker that is being restarted.
func (f *fleet) seesAway(away int, but ...int) {
	var all []gossip.Member
	for i, r := range f.rings {
		if !slices.Contains(but, i) {
			all = append(all, gossip.Member{Node: r.self, Away: i == away})
		}
	}
	for i, r := range f.rings {
		if i != away && !slices.Contains(but, i) {
			r.become(nil, slices.DeleteFunc(slices.Clone(all), func(m gossip.Member) bool { return m.Node == r.self })...)
		}
	}
}

// accusers are the nodes whose speakers say that a node is unreachable.
func (f *fleet) accusers(node string) (out []string) {
	for _, r := range f.rings {
		s := f.api.Speaker(r.self)
		if s != nil && slices.ContainsFunc(s.Status.Unreachable, func(u v1beta1.UnreachableNode) bool { return u.Node == node && !u.Since.IsZero() }) {
			out = append(out, s.Name)
		}
	}
	return out
}

// costs returns how many writes follow something.
func (f *fleet) costs(what func()) int {
	before := len(f.api.Writes())
	what()
	time.Sleep(time.Minute) // driven time: whatever is to be written is written
	synctest.Wait()
	return len(f.api.Writes()) - before
}

// Only a few speakers report a node, not all of them.
func TestFewSpeakersReportANode(t *testing.T) {
	for _, n := range []int{3, long.Choose(50, 200)} {
		t.Run(fmt.Sprint(n, " nodes"), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFleet(t, n)
				f.costs(func() {})
				few := min(3, n-1)
				if cost := f.costs(func() {
					f.mu.Lock()
					f.silent[fleetAddr(1)] = true
					f.mu.Unlock()
					f.sees(1)
					time.Sleep(400 * time.Millisecond)
					if by := f.accusers("n1"); len(by) != few {
						t.Errorf("0.4 s after the ring has lost n1, %v say that it is unreachable, want %d", by, few)
					}
				}); cost != 2*few { // that it is missed, and that it does not answer
					t.Errorf("the death of a node costs %d writes, want %d", cost, 2*few)
				}
				if cost := f.costs(func() {
					f.mu.Lock()
					f.silent[fleetAddr(1)] = false
					f.mu.Unlock()
					f.sees()
				}); cost != few || len(f.accusers("n1")) > 0 {
					t.Errorf("its return costs %d writes, want %d; %v say that it is unreachable", cost, few, f.accusers("n1"))
				}
				if cost := f.costs(func() {
					f.seesAway(2)
					time.Sleep(5 * time.Second)
					f.sees()
				}); cost != 2*few {
					t.Errorf("the restart of a speaker costs the others %d writes, want %d", cost, 2*few)
				}
			})
		})
	}
}

// Nodes on which no speaker is to run are probed like the others, but do not count for the majority.
func TestAFewNodesWithSpeakersAreTheMajority(t *testing.T) {
	nodes := map[string]cluster.Node{}
	for _, name := range []string{"a1", "a2", "a3", "a4", "n1", "n2", "n3"} {
		nodes[name] = cluster.Node{Speakerless: name[0] == 'a'}
	}
	if s := gossipStatus("n1", nodes, []gossip.Member{{Node: "n1"}, {Node: "n2"}}); !s.Majority || !slices.Equal(s.Missing, []string{"a1", "a2", "a3", "a4", "n3"}) {
		t.Errorf("n1 sees n2, and says %+v", s)
	}
	if s := gossipStatus("n1", nodes, []gossip.Member{{Node: "n1"}}); s.Majority {
		t.Errorf("n1 sees nobody, and says %+v", s)
	}
}

func TestUnreachableNodeAnswersAtNoPort(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 5)
		f.costs(func() {})
		set := func(change func()) {
			f.mu.Lock()
			defer f.mu.Unlock()
			change()
		}
		f.costs(func() { f.sees(1) })
		if by := f.accusers("n1"); len(by) > 0 {
			t.Errorf("the speaker of n1 is gone and its kernel answers, and %v say that it is unreachable", by)
		}
		kubelet := netip.AddrPortFrom(fleetAddr(1), defaultKubeletPort)
		f.costs(func() { set(func() { f.silent[fleetAddr(1)], f.open[kubelet] = true, true }) })
		if by := f.accusers("n1"); len(by) > 0 {
			t.Errorf("a firewall drops what comes for the speaker of n1, and %v say that it is unreachable", by)
		}
		set(func() { f.open[kubelet] = false })
		time.Sleep(answeringInterval + time.Second)
		if by := f.accusers("n1"); len(by) != 3 {
			t.Errorf("%v say that n1 is unreachable, want three", by)
		}
		set(func() { f.silent[fleetAddr(1)] = false })
		time.Sleep(2 * silentInterval)
		if by := f.accusers("n1"); len(by) > 0 {
			t.Errorf("n1 answers again, though its speaker is not back, and %v say that it is unreachable", by)
		}
		f.costs(func() { f.sees() })
		f.costs(func() {
			set(func() {
				for i := range f.rings {
					f.silent[fleetAddr(i)] = true
				}
			})
			f.rings[0].become(nil, gossip.Member{Node: "n2"})
		})
		s := f.api.Speaker("n0").Status
		if s.Gossip.Majority || s.Gossip.Members != 2 || !slices.Equal(s.Gossip.Missing, []string{"n1", "n3", "n4"}) || len(s.Unreachable) > 0 {
			t.Errorf("a speaker that sees two of five nodes says %+v, and that these are unreachable: %v", s.Gossip, s.Unreachable)
		}
	})
}
