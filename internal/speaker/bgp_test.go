package speaker

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-kit/log"
	"github.com/prometheus/client_golang/prometheus"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/bgp"
	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/kube"
	"heraldlb.io/herald/internal/layer2"
)

// fakeBGP records its calls.
type fakeBGP struct {
	mu    sync.Mutex
	peers []string
	told  map[netip.Prefix][]bgp.Route
	calls int
	left  []bgp.Departure

	sessions []bgp.Session
	changed  chan struct{}
}

func (f *fakeBGP) Changed() <-chan struct{} { return f.changed }
func (f *fakeBGP) Sessions() []bgp.Session {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.sessions
}

// become makes these the sessions.
func (f *fakeBGP) become(sessions ...bgp.Session) {
	f.mu.Lock()
	f.sessions = sessions
	f.mu.Unlock()
	f.changed <- struct{}{}
}

func (f *fakeBGP) Set(peers []bgp.Peer, routes map[netip.Prefix][]bgp.Route) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.calls++
	f.peers = nil
	for _, p := range peers {
		f.peers = append(f.peers, p.Name)
	}
	f.told = maps.Clone(routes)
}

func (f *fakeBGP) Change(changed map[netip.Prefix][]bgp.Route) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.calls++
	for prefix, routes := range changed {
		if f.told[prefix] = routes; len(routes) == 0 {
			delete(f.told, prefix)
		}
	}
}

func (f *fakeBGP) Leave(_ context.Context, d bgp.Departure, _ time.Duration) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.left = append(f.left, d)
}

// The routes of a node depend on which other nodes are members.
func TestLossOfANodeChangesRoutesAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		routers := &fakeBGP{changed: make(chan struct{}, 1)}
		w := newWorldWith(t, func(l *Loop) { l.SpeakBGP(routers, time.Second) })
		w.peerWith(router("tor", "198.51.100.1"))
		w.serve("tcp", local("n2", "192.0.2.100"))
		w.serve("udp", anywhere("192.0.2.100"))
		tells := func(when string, want bool) {
			t.Helper()
			time.Sleep(time.Second) // driven time
			synctest.Wait()
			routers.mu.Lock()
			defer routers.mu.Unlock()
			if got := len(routers.told[netip.MustParsePrefix("192.0.2.100/32")]) > 0; got != want {
				t.Errorf("%s: n1 announces the address to routers: %t, want %t", when, got, want)
			}
		}
		w.ring.become(nil, alive("n2", on("eth0", "192.0.2.0/24")))
		tells("n2 serves both Services", false)
		w.ring.become(nil)
		tells("n2 is gone", true)
		w.ring.become(nil, alive("n2", on("eth0", "192.0.2.0/24")))
		tells("n2 is back", false)
	})
}

// Nothing happens between the drain and the withdrawal that would wake the loop.
func TestDrainedNodeLowersItsRoutesBeforeItWithdrawsThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		routers := &fakeBGP{changed: make(chan struct{}, 1)}
		reported := &shownReport{}
		w := newWorldWith(t, func(l *Loop) {
			l.SpeakBGP(routers, 3*time.Second)
			l.ReportTo(reported, "v9")
		})
		w.peerWith(router("tor", "198.51.100.1"))
		w.serve("shop", anywhere("192.0.2.100"))
		w.ring.become(nil, alive("n2"))
		tells := func(when string, after time.Duration, want string) {
			t.Helper()
			time.Sleep(after) // driven time
			synctest.Wait()
			routers.mu.Lock()
			defer routers.mu.Unlock()
			if got := fmt.Sprint(shown(routers.told)); got != want {
				t.Errorf("%s routers receive %s, want %s", when, got, want)
			}
			reported.mu.Lock()
			defer reported.mu.Unlock()
			addr := netip.MustParseAddr("192.0.2.100")
			byBGP := func(a v1beta1.Announcement) bool { return a.Protocol == v1beta1.ProtocolBGP }
			if says, tells := slices.ContainsFunc(reported.about[addr], byBGP), len(routers.told[netip.PrefixFrom(addr, 32)]) > 0; says != tells {
				t.Errorf("%s the speaker reports that it announces the address: %t, and it does: %t", when, says, tells)
			}
		}
		tells("at first", time.Second, "[192.0.2.100/32: all]")
		drained := readyNode("n1", "192.0.2.11")
		drained.Annotations = map[string]string{cluster.AnnotationDrain: "true"}
		w.node(drained)
		tells("when the drain begins", time.Second, "[192.0.2.100/32: all pref=0 communities=[4294901760]]")
		tells("when they had the time to turn to others", 2*time.Second, "[]")
		w.node(readyNode("n1", "192.0.2.11"))
		tells("when it is over", time.Second, "[192.0.2.100/32: all]")
	})
}

// The speaker can restart again before it has announced anything.
func TestResumedYieldIsReportedWhileRoutesWait(t *testing.T) {
	addr := netip.MustParseAddr("192.0.2.100")
	routers, reported := &fakeBGP{}, &shownReport{}
	l := speakingLoop(t, routers, false)
	l.ring.(*fakeRing).ready = nil
	l.ReportTo(reported, "v9")
	l.Resume(kube.LastReport{Avoided: []netip.Addr{addr}})
	l.SteerBy(&fakeSteering{status: starting})
	isAvoided := func(a v1beta1.Announcement) bool { return a.Stays == v1beta1.StaysAvoided }
	for _, want := range []string{"[]", "[192.0.2.100/32: all pref=0 communities=[4294901760]]"} {
		l.step()
		if got := fmt.Sprint(shown(routers.told)); got != want || !slices.ContainsFunc(reported.about[addr], isAvoided) {
			t.Errorf("routers receive %s, want %s; the report is %+v", got, want, reported.about[addr])
		}
		l.holdBack = time.Now()
	}
}

// With a ConfigMap, a speaker writes no reports from which the next one could resume.
func TestOnlyASpeakerThatReportsAsksToYield(t *testing.T) {
	for _, reports := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorldWith(t, func(l *Loop) {
				l.SpeakBGP(&fakeBGP{}, time.Second)
				l.SteerBy(&fakeSteering{status: steers})
				if reports {
					l.ReportTo(&shownReport{}, "v9")
				}
			})
			w.peerWith(router("tor", "192.0.2.1"))
			w.serve("shop", anywhere("192.0.2.100"))
			n2 := alive("n2", on("eth0", "192.0.2.0/24"))
			n2.Health.Steers, n2.Health.Interfaces[0].IPv4 = true, netip.MustParseAddr("192.0.2.12")
			w.ring.become(nil, n2)
			time.Sleep(steeringPatience) // driven time
			n1 := readyNode("n1", "192.0.2.11")
			n1.Spec.Unschedulable = true
			w.node(n1)
			synctest.Wait()
			if asks := w.ring.offered().WantsTest; asks != reports {
				t.Errorf("the speaker reports: %t, and asks for a test: %t", reports, asks)
			}
		})
	}
}

// Other nodes only withdraw an address in favor of this one if it has a BGP session.
func TestHealthReportsWhetherThereIsABGPSession(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		routers := &fakeBGP{changed: make(chan struct{}, 1)}
		w := newWorldWith(t, func(l *Loop) { l.SpeakBGP(routers, time.Second) })
		w.ring.become(nil)
		for _, step := range []struct {
			sessions []bgp.Session
			want     bool
		}{
			{nil, false},
			{[]bgp.Session{{Peer: "tor", State: bgp.Active}}, true},
			{[]bgp.Session{{Peer: "tor", State: bgp.Active}, {Peer: "spine", State: bgp.Established}}, false},
			{[]bgp.Session{{Peer: "tor", State: bgp.Active}, {Peer: "spine", State: bgp.Idle}}, true},
		} {
			routers.become(step.sessions...)
			synctest.Wait()
			if got := w.ring.offered().Unheard; got != step.want {
				t.Errorf("with %+v it reports that it has no session: %t", step.sessions, got)
			}
		}
	})
}

// Routes are announced before this node has joined the ring. When the loop ends, the Node decides between a restart and a drain.
func TestLoopAnnouncesRoutes(t *testing.T) {
	for _, c := range []struct {
		name     string
		cordoned bool
		want     bgp.Departure
	}{
		{"a node that stays is being restarted", false, bgp.Restart},
		{"a cordoned one is drained", true, bgp.Drain},
	} {
		t.Run(c.name, func(t *testing.T) {
			routers := &fakeBGP{}
			l := speakingLoop(t, routers, c.cordoned)
			ctx, cancel := context.WithCancel(t.Context())
			cancel()
			l.Run(ctx) // one step, and the end
			if got := shown(routers.told); !slices.Equal(got, []string{"192.0.2.100/32: all"}) || routers.calls != 1 {
				t.Errorf("told %v in %d calls, want the one address in one", got, routers.calls)
			}
			if !slices.Equal(routers.peers, []string{"open"}) {
				t.Errorf("peers %v, want the one without a Secret that is missing", routers.peers)
			}
			if !slices.Equal(routers.left, []bgp.Departure{c.want}) {
				t.Errorf("left as %v, want %v", routers.left, c.want)
			}
		})
	}
}

// speakingLoop is the loop of n1, whose ring has not been joined.
func speakingLoop(t *testing.T, routers *fakeBGP, cordoned bool) *Loop {
	t.Helper()
	r, problems := config.Parse("cm", map[string]string{"config": `
apiVersion: heraldlb.io/v1beta1
kind: IPAddressPool
metadata: {name: lan}
spec: {addresses: [192.0.2.100-192.0.2.199]}
---
apiVersion: heraldlb.io/v1beta1
kind: BGPPeer
metadata: {name: open}
spec: {peerAddress: 198.51.100.1, myASN: 64512, peerASN: 64513}
---
apiVersion: heraldlb.io/v1beta1
kind: BGPPeer
metadata: {name: locked}
spec: {peerAddress: 198.51.100.2, myASNFrom: {nodeAnnotation: asn}, peerASN: 64513, passwordSecret: {name: missing}, routerID: 192.0.2.99}
---
apiVersion: heraldlb.io/v1beta1
kind: BGPAdvertisement
metadata: {name: all}
spec: {}
`})
	if len(problems) > 0 {
		t.Fatal(problems)
	}
	c, problems := config.New(r)
	if len(problems) > 0 {
		t.Fatal(problems)
	}
	n := readyNode("n1", "192.0.2.11")
	n.Annotations = map[string]string{"asn": "64512"}
	n.Spec.Unschedulable = cordoned
	source := NewGiven()
	source.Give(cluster.News{Config: c, Nodes: nodesOf(n), Passwords: map[string]cluster.Password{"missing": {Missing: true}}})
	ring := &fakeRing{self: "n1", ready: errors.New("not joined"), changed: make(chan struct{}, 1)}
	l := New(Config{
		Node: "n1", Cluster: source, Ring: ring, Layer2: &fakeDriver{announced: map[netip.Addr]layer2.Scope{}, changed: make(chan struct{}, 1)},
		Gossip: netip.MustParseAddrPort("192.0.2.11:7947"), Logger: log.NewNopLogger(), Registerer: prometheus.NewRegistry(),
		PerService: true,
	})
	l.SpeakBGP(routers, time.Second)
	l.state.SetService(key("shop"), anywhere("192.0.2.100"))
	return l
}
