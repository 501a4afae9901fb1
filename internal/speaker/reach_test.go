package speaker

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/bgp"
	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/election"
	"heraldlb.io/herald/internal/gossip"
	"heraldlb.io/herald/internal/kubeproxy"
	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/reach"
)

type fakeReach struct {
	mu      sync.Mutex
	wish    map[reach.Key]reach.Attempt
	news    []reach.Key
	answers bool // each address does
	changed chan struct{}
}

func (f *fakeReach) Change(wish map[reach.Key]reach.Attempt, ended []reach.Key, _ time.Duration) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.wish == nil {
		f.wish = map[reach.Key]reach.Attempt{}
	}
	for _, key := range ended {
		delete(f.wish, key)
	}
	for key, a := range wish {
		f.wish[key], f.news = a, append(f.news, key)
	}
}

func (f *fakeReach) Report(key reach.Key) reach.Report {
	f.mu.Lock()
	defer f.mu.Unlock()
	if _, tried := f.wish[key]; tried && f.answers {
		return reach.Report{Verdict: v1beta1.ResultReached}
	}
	return reach.Report{}
}

func (f *fakeReach) TakeChanged() (news []reach.Key) {
	f.mu.Lock()
	defer f.mu.Unlock()
	news, f.news = f.news, nil
	return news
}

func (f *fakeReach) Stopped() map[string][]netip.Addr { return nil }

func (f *fakeReach) Changed() <-chan struct{} { return f.changed }

// tries returns what is tried, as "web:80 of MAC".
func (f *fakeReach) tries() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	var all []string
	for key, a := range f.wish {
		all = append(all, fmt.Sprint(key.Service.Name, ":", a.Ports.TCP[0], " of ", a.Via))
	}
	slices.Sort(all)
	return strings.Join(all, ", ")
}

func TestAddressesOfOtherNodesAreTried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		driver := &fakeReach{}
		w := newWorldWith(t, func(l *Loop) { l.TryAddresses(driver) })
		at := func(node string, last byte) gossip.Member {
			i := on("eth0", "192.0.2.0/24")
			i.MAC, i.IPv4 = network.MAC{2, 0, 0, 0, 0, last}, netip.AddrFrom4([4]byte{192, 0, 2, 10 + last})
			return alive(node, i)
		}
		serve := func(name, addr string, port uint16, clients ...string) {
			svc := anywhere(addr)
			if port != 0 {
				svc.TCPPorts = []uint16{port}
			}
			for _, c := range clients {
				svc.Clients = append(svc.Clients, netip.MustParsePrefix(c))
			}
			w.serve(name, svc)
		}
		serve("web", "192.0.2.100", 80)
		serve("dns", "192.0.2.101", 0) // only UDP
		serve("internal", "192.0.2.102", 80, "10.0.0.0/8")
		serve("open", "192.0.2.103", 80, "192.0.2.0/24")
		w.ring.become(nil, at("n2", 2))
		for addr := range 4 {
			w.ring.hear("n2", fmt.Sprint("192.0.2.10", addr))
		}
		time.Sleep(time.Minute)
		synctest.Wait()
		const n2 = " of 02:00:00:00:00:02"
		if got, want := driver.tries(), strings.Join([]string{"dns:0" + n2, "internal:0" + n2, "open:80" + n2, "web:80" + n2}, ", "); got != want {
			t.Errorf("n1 tries %s, want %s", got, want)
		}
		part := partOf[*reachPart](w.loop)
		for _, a := range slices.Concat(slices.Collect(maps.Values(part.results(part.allAddresses())))...) {
			if a.Subnet != "192.0.2.0/24" || a.Router != "" {
				t.Errorf("n1 reports another way: %+v", a)
			}
		}
		away := at("n2", 2)
		away.Away = true
		w.ring.become(nil, away)
		time.Sleep(time.Second)
		synctest.Wait()
		if got := driver.tries(); got != "open:80 of 02:00:00:00:00:02, web:80 of 02:00:00:00:00:02" {
			t.Errorf("n1 stands in for n2, and tries %s", got)
		}
		w.ring.become(nil) // n1 is alone, and owns what it can serve
		time.Sleep(time.Minute)
		synctest.Wait()
		if got := driver.tries(); got != "" {
			t.Errorf("a single node tries %s", got)
		}
	})
}

// With policy Local and no pod here, this node announces nothing that the session would change.
// This speaker may just have started, so only the Service's condition shows that a firewall has always dropped the checks.
func TestAbsentOwnerIsExpectedToServeUnlessTheConditionDoubtsIt(t *testing.T) {
	for checks, want := range map[cluster.Checks]bool{cluster.ChecksPass: true, cluster.ChecksInconclusive: false, cluster.ChecksFail: false} {
		synctest.Test(t, func(t *testing.T) {
			driver := &fakeReach{}
			w := newWorldWith(t, func(l *Loop) { l.TryAddresses(driver) })
			svc := anywhere("192.0.2.100")
			svc.TCPPorts, svc.Checks = []uint16{80}, checks
			w.serve("web", svc)
			eth0 := on("eth0", "192.0.2.0/24")
			eth0.MAC, eth0.IPv4 = network.MAC{2, 0, 0, 0, 0, 2}, netip.MustParseAddr("192.0.2.12")
			n2 := alive("n2", eth0)
			n2.Away = true
			w.ring.hear("n2", "192.0.2.100")
			w.ring.become(nil, n2)
			time.Sleep(time.Second)
			synctest.Wait()
			if got := slices.Collect(maps.Values(driver.wish)); len(got) != 1 || got[0].Expected != want {
				t.Errorf("checks %d: n1 tries %+v, want Expected: %t", checks, got, want)
			}
		})
	}
}

func TestRoutedAddressIsTriedWhileThereIsASession(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		driver, routers := &fakeReach{}, &fakeBGP{changed: make(chan struct{}, 1)}
		w := newWorldWith(t, func(l *Loop) {
			l.TryAddresses(driver)
			l.SpeakBGP(routers, time.Second)
		})
		w.peerWith(router("tor", "192.0.2.1"))
		w.configure(func(r *config.Resources) { r.L2Advertisements = nil })
		web := local("n2", "192.0.2.100")
		web.TCPPorts = []uint16{80}
		w.serve("web", web)
		w.ring.become(nil, alive("n2", on("eth0", "192.0.2.0/24")))
		time.Sleep(time.Minute) // driven time
		for _, state := range []bgp.State{bgp.Established, bgp.Idle} {
			routers.become(bgp.Session{Peer: "tor", Address: netip.MustParseAddr("192.0.2.1"), State: state})
			synctest.Wait()
			if got := driver.tries(); (got != "") != (state == bgp.Established) {
				t.Errorf("the session is %s, and n1 tries %q", state, got)
			}
		}
	})
}

// The other nodes are in a second rack, and have a session with the router of the first one.
func TestNodesWithoutARouterInTheirSubnetLeaveAllChecksToTheOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorldWith(t, func(l *Loop) {
			l.TryAddresses(&fakeReach{})
			l.SpeakBGP(&fakeBGP{changed: make(chan struct{}, 1)}, time.Second)
		})
		w.peerWith(router("tor", "192.0.2.1"))
		for subnet, checksAll := range map[string]bool{"192.0.2.0/24": false, "198.51.100.0/24": true} {
			var others []gossip.Member
			for i := range 2 * election.Witnesses {
				others = append(others, alive(fmt.Sprint("n", i+2), on("eth0", subnet)))
			}
			w.ring.become(nil, others...)
			time.Sleep(time.Minute) // driven time
			synctest.Wait()
			groups := slices.Collect(maps.Values(partOf[*reachPart](w.loop).routed))
			if slices.Contains(groups, false) == checksAll {
				t.Errorf("the others are in %s, and n1 is a witness of these groups: %v", subnet, groups)
			}
		}
	})
}

// The sessions of this node need not change with the peers.
func TestWitnessesAreChosenAgainWhenThePeersChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorldWith(t, func(l *Loop) {
			l.TryAddresses(&fakeReach{})
			l.SpeakBGP(&fakeBGP{changed: make(chan struct{}, 1)}, time.Second)
		})
		w.ring.become(nil, alive("n2", on("eth0", "192.0.2.0/24")))
		time.Sleep(time.Minute) // driven time
		w.peerWith(router("tor", "192.0.2.1"))
		synctest.Wait()
		if groups := slices.Collect(maps.Values(partOf[*reachPart](w.loop).routed)); !slices.Contains(groups, true) {
			t.Error("n1 has a peer, and is a witness of no group")
		}
	})
}

func TestAddressesOfNodesAreTriedAndNotAnnounced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		driver := &fakeReach{}
		w := newWorldWith(t, func(l *Loop) { l.TryAddresses(driver) })
		eth0 := on("eth0", "192.0.2.0/24")
		eth0.MAC, eth0.IPv4 = network.MAC{2, 0, 0, 0, 0, 2}, netip.MustParseAddr("192.0.2.12")
		w.ring.become(nil, alive("n2", eth0))
		behindNAT := netip.MustParseAddr("203.0.113.12")
		for _, c := range []struct {
			addrs  []netip.Addr
			hasPod bool
			want   string
		}{
			{[]netip.Addr{behindNAT}, true, ""},
			{[]netip.Addr{behindNAT, eth0.IPv4}, true, "web:80 of 02:00:00:00:00:02"},
			{[]netip.Addr{eth0.IPv4}, false, ""},
			{[]netip.Addr{eth0.IPv4}, true, "web:80 of 02:00:00:00:00:02"},
			{nil, true, ""},
		} {
			w.serve("web", cluster.Service{OnNodes: c.addrs, TCPPorts: []uint16{80}, IPv4: cluster.Backends{Anywhere: c.hasPod}})
			time.Sleep(time.Minute)
			synctest.Wait()
			if got, owner := driver.tries(), w.loop.owner.Decision(eth0.IPv4).Owner; got != c.want || owner != "" {
				t.Errorf("%+v: n1 tries %q, and the owner is %q", c, got, owner)
			}
		}
	})
}

// The owner n2 shares eth0 with n1 only, and dmz0 with many other nodes. It has no address on lan0.
func TestAddressIsTriedOnlyWhereItIsAnnounced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		driver := &fakeReach{}
		w := newWorldWith(t, func(l *Loop) { l.TryAddresses(driver) })
		eth0, dmz0 := on("eth0", "192.0.2.0/24"), on("dmz0", "10.0.0.0/24")
		eth0.MAC = network.MAC{2, 0, 0, 0, 0, 2}
		members := []gossip.Member{alive("n2", dmz0, eth0, on("lan0"))}
		for i := 3; i < 100; i++ {
			members = append(members, alive(fmt.Sprint("n", i), dmz0))
		}
		web := anywhere("192.0.2.100")
		web.TCPPorts = []uint16{80}
		w.serve("web", web)
		w.ring.become(nil, members...)
		w.ring.hear("n2", "192.0.2.100")
		for _, c := range []struct{ announced, want string }{
			{"lan0", ""},
			{"eth0", "web:80 of 02:00:00:00:00:02"},
			{"dmz0", ""},
		} {
			w.advertise(v1beta1.L2AdvertisementSpec{Interfaces: []string{c.announced}})
			time.Sleep(time.Minute)
			synctest.Wait()
			if got := driver.tries(); got != c.want {
				t.Errorf("it is announced on %s, and n1 tries %q, want %q", c.announced, got, c.want)
			}
		}
		witness := partOf[*reachPart](w.loop)
		why := witness.whySkipped(reach.Key{Service: key("web"), Addr: netip.MustParseAddr("192.0.2.100")})
		if why != v1beta1.AttemptOtherNetwork {
			t.Errorf("the reason is %q", why)
		}
	})
}

func TestNodeThatHasJustStartedTakesPartOnceAnotherReachesServicesThroughIt(t *testing.T) {
	health := func(w *world) gossip.Health {
		time.Sleep(time.Second)
		synctest.Wait()
		return w.ring.offered()
	}
	starts := func(t *testing.T, services ...string) *world {
		w := newWorldWith(t, func(l *Loop) {
			l.servicePath = func() kubeproxy.Health { return kubeproxy.Healthy }
			l.StartCarefully()
			for _, name := range services {
				l.state.SetService(key(name), anywhere("192.0.2.100"))
			}
		})
		w.ring.become(nil, alive("n2", on("eth0", "192.0.2.0/24")))
		return w
	}
	synctest.Test(t, func(t *testing.T) {
		if health(starts(t)).ServicePathDown {
			t.Error("there is no Service, and it does not take part")
		}
	})
	synctest.Test(t, func(t *testing.T) {
		w := starts(t, "web")
		if !health(w).ServicePathDown {
			t.Error("it takes part before anybody has reached a Service")
		}
		n2 := alive("n2", on("eth0", "192.0.2.0/24"))
		n2.Health.Reached = []string{"n1"}
		w.ring.become(nil, n2)
		if health(w).ServicePathDown {
			t.Error("n2 has reached a Service through it, and it does not take part")
		}
		w.ring.become(nil, alive("n2", on("eth0", "192.0.2.0/24")))
		if health(w).ServicePathDown {
			t.Error("it no longer takes part because n2 has ended its attempts")
		}
	})
	synctest.Test(t, func(t *testing.T) {
		w := starts(t, "web")
		time.Sleep(provingTime)
		if health(w).ServicePathDown {
			t.Error("nobody can try its Services, and it never takes part")
		}
	})
	synctest.Test(t, func(t *testing.T) { // it asks no router for packets before it knows whether others can serve
		routers := &fakeBGP{}
		l := speakingLoop(t, routers, false)
		l.StartCarefully()
		if l.step(); len(routers.told) > 0 {
			t.Errorf("before it has joined the ring, it announces %v", routers.told)
		}
		time.Sleep(provingTime)
		if l.step(); len(routers.told) == 0 {
			t.Error("without a ring, it never announces routes")
		}
	})
	synctest.Test(t, func(t *testing.T) { // the other side
		driver := &fakeReach{changed: make(chan struct{}, 1)}
		w := newWorldWith(t, func(l *Loop) { l.TryAddresses(driver) })
		web := anywhere("192.0.2.100")
		web.TCPPorts = []uint16{80}
		w.serve("web", web)
		n2 := alive("n2", on("eth0", "192.0.2.0/24"))
		n2.Health.ServicePathDown = true
		w.ring.become(nil, n2)
		if got := health(w).Reached; len(got) > 0 {
			t.Errorf("n1 has reached %v before it has tried", got)
		}
		driver.mu.Lock()
		driver.answers = true
		driver.mu.Unlock()
		driver.changed <- struct{}{}
		if got := health(w).Reached; !slices.Equal(got, []string{"n2"}) {
			t.Errorf("n1 has reached %v, want n2", got)
		}
	})
}
