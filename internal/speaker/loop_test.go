package speaker

import (
	"context"
	"errors"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-kit/log"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/cluster/clustertest"
	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/gossip"
	"heraldlb.io/herald/internal/idle"
	"heraldlb.io/herald/internal/kube"
	"heraldlb.io/herald/internal/kubeproxy"
	"heraldlb.io/herald/internal/layer2"
	"heraldlb.io/herald/internal/planner/owner"
)

// fakeRing is a ring whose members a test decides.
type fakeRing struct {
	mu      sync.Mutex
	self    string
	ready   error
	health  gossip.Health
	others  []gossip.Member
	wanted  []gossip.Peer
	recheck error // what Ready says after Recheck
	blocked []string
	lost    []string // falsely
	claims  map[netip.Addr]gossip.Claim
	heard   []gossip.Claim
	changed chan struct{}

	pathDown bool // as after SetServicePath
}

func (r *fakeRing) Recheck() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.ready = r.recheck
}

func (r *fakeRing) Want(p []gossip.Peer) { r.mu.Lock(); defer r.mu.Unlock(); r.wanted = p }
func (r *fakeRing) SetHealth(h gossip.Health) {
	r.mu.Lock()
	defer r.mu.Unlock()
	h.ServicePathDown = h.ServicePathDown || r.pathDown
	r.health = h
}
func (r *fakeRing) Members() []gossip.Member {
	r.mu.Lock()
	defer r.mu.Unlock()
	return append([]gossip.Member{{Node: r.self, Health: r.health}}, r.others...)
}
func (r *fakeRing) Nodes() (_, _ []gossip.Member)     { return r.Members(), nil }
func (r *fakeRing) TakeMACs() []layer2.MAC            { return nil }
func (r *fakeRing) Suspected() []string               { return nil }
func (r *fakeRing) SuspectedChanged() <-chan struct{} { return nil }
func (r *fakeRing) Claim(claims []gossip.Claim) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, c := range claims {
		r.claims[c.Addr] = c
	}
}
func (r *fakeRing) Forget(addrs []netip.Addr) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, a := range addrs {
		delete(r.claims, a)
	}
}
func (r *fakeRing) TakeClaims() []gossip.Claim {
	r.mu.Lock()
	defer r.mu.Unlock()
	out := r.heard
	r.heard = nil
	return out
}

// hear adds a claim of another node that beats the current one.
func (r *fakeRing) hear(node, addr string) {
	r.mu.Lock()
	a := netip.MustParseAddr(addr)
	r.claims[a] = gossip.Claim{Addr: a, Node: node, Epoch: r.claims[a].Epoch + 2, Checked: true}
	r.heard = append(r.heard, r.claims[a])
	r.mu.Unlock()
	r.changed <- struct{}{}
}
func (r *fakeRing) UDPBlocked() []string     { r.mu.Lock(); defer r.mu.Unlock(); return r.blocked }
func (r *fakeRing) FalselyLost() []string    { r.mu.Lock(); defer r.mu.Unlock(); return r.lost }
func (r *fakeRing) Changed() <-chan struct{} { return r.changed }
func (r *fakeRing) Ready() error             { r.mu.Lock(); defer r.mu.Unlock(); return r.ready }
func (r *fakeRing) offered() gossip.Health   { r.mu.Lock(); defer r.mu.Unlock(); return r.health }

func (r *fakeRing) become(ready error, others ...gossip.Member) {
	r.mu.Lock()
	r.ready, r.others = ready, others
	r.mu.Unlock()
	r.changed <- struct{}{}
}

// fakeDriver records its calls.
type fakeDriver struct {
	mu        sync.Mutex
	announced map[netip.Addr]layer2.Scope
	applied   int
	reminded  int
	quiet     bool
	used      []string
	down      bool // its interface
	removed   bool // its interface
	peers     []layer2.MAC
	conflicts []layer2.Conflict
	kernel    []layer2.KernelAddress
	fault     error
	strict    []layer2.Interface                 // have strict reverse path filters, and replies leave by wan0
	asked     []layer2.Question                  // nobody answers
	suspects  map[layer2.Neighbor]layer2.Suspect // only those answer that are away
	minority  bool
	changed   chan struct{}
}

func (d *fakeDriver) Ask(q []layer2.Question) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !slices.EqualFunc(q, d.asked, layer2.Question.Equal) {
		d.asked = q
		idle.Notify(d.changed)
	}
}
func (d *fakeDriver) Answers() map[netip.Addr]layer2.Answer {
	d.mu.Lock()
	defer d.mu.Unlock()
	out := map[netip.Addr]layer2.Answer{}
	for _, q := range d.asked {
		out[q.Addr] = layer2.Answer{Free: true}
	}
	return out
}
func (d *fakeDriver) Watch(all map[layer2.Neighbor]layer2.Suspect) {
	if !maps.Equal(all, d.suspects) {
		d.suspects = all
		idle.Notify(d.changed)
	}
}
func (d *fakeDriver) Silent() map[layer2.Neighbor]bool {
	out := map[layer2.Neighbor]bool{}
	for n, s := range d.suspects {
		out[n] = !s.Away
	}
	return out
}
func (d *fakeDriver) TakeChecked() []netip.Addr   { return nil }
func (d *fakeDriver) SetRouters([]netip.Addr)     {}
func (d *fakeDriver) AddFormerPeers([]layer2.MAC) {}
func (d *fakeDriver) SetUnmet(bool)               {}
func (d *fakeDriver) SetMinority(on bool)         { d.mu.Lock(); defer d.mu.Unlock(); d.minority = on }

func (d *fakeDriver) carrier(on bool) {
	d.mu.Lock()
	d.down = !on
	d.mu.Unlock()
	d.changed <- struct{}{}
}

func (d *fakeDriver) Use(i []string) { d.mu.Lock(); defer d.mu.Unlock(); d.used = i }
func (d *fakeDriver) Interfaces() []layer2.Interface {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.down {
		return nil
	}
	return []layer2.Interface{{Name: "eth0", MAC: layer2.MAC{2, 0, 0, 0, 0, 1}, ARP: true, NDP: true, Subnets: []netip.Prefix{netip.MustParsePrefix("192.0.2.0/24")},
		IPv4: netip.MustParseAddr("192.0.2.11")}}
}
func (d *fakeDriver) Attached() []string {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.removed {
		return nil
	}
	return []string{"eth0"}
}
func (d *fakeDriver) Changed() <-chan struct{} { return d.changed }
func (d *fakeDriver) Set(announced map[netip.Addr]layer2.Scope) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.applied++
	d.announced = maps.Clone(announced)
}
func (d *fakeDriver) SetPeers(interfaces []layer2.Interface) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.peers = nil
	for _, i := range interfaces {
		d.peers = append(d.peers, i.MACs()...)
	}
}
func (d *fakeDriver) Conflicts() []layer2.Conflict {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.conflicts
}
func (d *fakeDriver) HasAddress(addr netip.Addr) (has, known bool) { return addr.IsPrivate(), true }
func (d *fakeDriver) KernelAddresses(ours func(netip.Addr) bool, _ func(layer2.Interface) bool) (out []layer2.KernelAddress) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, k := range d.kernel {
		if ours(k.Addr) {
			out = append(out, k)
		}
	}
	return out
}
func (d *fakeDriver) Repeat([]netip.Addr) {}
func (d *fakeDriver) Remind()             { d.mu.Lock(); defer d.mu.Unlock(); d.reminded++ }
func (d *fakeDriver) FilteredInterfaces(clients func(layer2.Interface) bool) (out []layer2.Filtered, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, i := range d.strict {
		if clients(i) {
			out = append(out, layer2.Filtered{Interface: i.Name, Default: "wan0"})
		}
	}
	return out, nil
}
func (d *fakeDriver) Ready() error       { d.mu.Lock(); defer d.mu.Unlock(); return d.fault }
func (d *fakeDriver) FollowRouters(bool) {}
func (d *fakeDriver) Quiesce()           { d.mu.Lock(); defer d.mu.Unlock(); d.quiet = true }
func (d *fakeDriver) String() string {
	d.mu.Lock()
	defer d.mu.Unlock()
	var out []string
	for _, a := range slices.SortedFunc(maps.Keys(d.announced), netip.Addr.Compare) {
		out = append(out, a.String())
	}
	return strings.Join(out, " ")
}

// world is a cluster, a ring and a driver around a loop, all in a synctest bubble.
type world struct {
	*Given
	t         *testing.T
	ring      *fakeRing
	driver    *fakeDriver
	registry  *prometheus.Registry
	loop      *Loop
	resources config.Resources
	memory    config.Memory
	nodes     map[string]cluster.Node
	stop      func()

	mu   sync.Mutex
	told []string // the events
}

func newWorld(t *testing.T) *world { return newWorldWith(t, func(*Loop) {}) }

// newWorldWith is newWorld with a loop that is prepared before it runs.
func newWorldWith(t *testing.T, prepare func(*Loop)) *world {
	w := &world{
		Given: NewGiven(), t: t, registry: prometheus.NewRegistry(), nodes: map[string]cluster.Node{},
		ring:   &fakeRing{self: "n1", ready: errors.New("not joined"), changed: make(chan struct{}, 1), claims: map[netip.Addr]gossip.Claim{}},
		driver: &fakeDriver{announced: map[netip.Addr]layer2.Scope{}, changed: make(chan struct{}, 1)},
	}
	w.node(readyNode("n1", "192.0.2.11"))
	w.node(readyNode("n2", "192.0.2.12"))
	w.configure(func(r *config.Resources) { r.Pools = []*v1beta1.IPAddressPool{pool("lan", "192.0.2.100-192.0.2.199")} })
	w.advertise(v1beta1.L2AdvertisementSpec{})
	w.loop = New(Config{
		Node: "n1", Cluster: w, Ring: w.ring, Layer2: w.driver, Gossip: netip.MustParseAddrPort("192.0.2.11:7947"), Events: w,
		Logger: log.NewNopLogger(), ServicePath: func() kubeproxy.Health { return kubeproxy.Healthy }, Registerer: w.registry, PerService: true,
	})
	prepare(w.loop)
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() {
		defer close(done)
		w.loop.Run(ctx)
	}()
	w.stop = cancel
	t.Cleanup(func() {
		cancel()
		<-done
	})
	return w
}

// serve sets a Service; the zero Service deletes it.
func (w *world) serve(name string, svc cluster.Service) {
	w.Give(cluster.News{Services: map[types.NamespacedName]cluster.Service{key(name): svc}})
}

func (w *world) node(n *corev1.Node) {
	w.nodes[n.Name] = cluster.NodeOf(n)
	w.Give(cluster.News{Nodes: maps.Clone(w.nodes)})
}

func (w *world) configure(change func(*config.Resources)) {
	change(&w.resources)
	c, _ := w.memory.New(w.resources)
	w.Give(cluster.News{Config: c})
}

// advertise changes the only L2Advertisement.
func (w *world) advertise(spec v1beta1.L2AdvertisementSpec) {
	w.configure(func(r *config.Resources) { r.L2Advertisements = []*v1beta1.L2Advertisement{advertisement("all", spec)} })
}

// peerWith makes all nodes announce all addresses to these routers.
func (w *world) peerWith(routers ...*v1beta1.BGPPeer) {
	w.configure(func(r *config.Resources) {
		r.BGPPeers, r.BGPAdvertisements = routers, []*v1beta1.BGPAdvertisement{{ObjectMeta: metav1.ObjectMeta{Name: "all"}}}
	})
}

func router(name, addr string) *v1beta1.BGPPeer {
	asn := int64(64512)
	return &v1beta1.BGPPeer{ObjectMeta: metav1.ObjectMeta{Name: name, UID: types.UID("uid-" + name)}, Spec: v1beta1.BGPPeerSpec{PeerAddress: addr, MyASN: &asn, PeerASN: &asn}}
}

// Record takes an event.
func (w *world) Record(e kube.Event) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.told = append(w.told, e.Regarding.Name+" "+e.Type+" "+e.Reason+": "+e.Note)
}

// tells compares the events since it was last asked.
func (w *world) tells(when string, want ...string) {
	w.t.Helper()
	w.mu.Lock()
	defer w.mu.Unlock()
	if !slices.Equal(w.told, want) {
		w.t.Errorf("%s: the events are %q, want %q", when, w.told, want)
	}
	w.told = nil
}

// announces waits until nothing happens any more, and compares.
func (w *world) announces(when, want string) {
	w.t.Helper()
	time.Sleep(time.Second) // driven time: what was going to happen has happened
	synctest.Wait()
	if got := w.driver.String(); got != want {
		w.t.Fatalf("%s: announces %q, want %q", when, got, want)
	}
}

func TestTheLoop(t *testing.T) {
	n2 := alive("n2", on("eth0", "192.0.2.0/24"))
	run := func(name string, story func(t *testing.T, w *world)) {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { story(t, newWorld(t)) })
		})
	}
	shop, unserved := local("n1", "192.0.2.100"), clustertest.Holds(cluster.Backends{}, "192.0.2.100")

	run("nothing is announced or offered before the ring is joined", func(t *testing.T, w *world) {
		w.serve("shop", shop)
		w.announces("before", "")
		if h := w.ring.offered(); len(h.Interfaces) != 0 {
			t.Errorf("offers %v", h)
		}
		if err := w.loop.Ready(); err == nil || !strings.Contains(err.Error(), "not joined") {
			t.Errorf("readiness says %v", err)
		}
		w.ring.become(nil)
		w.announces("after", "192.0.2.100")
		if h := w.ring.offered(); len(h.Interfaces) != 1 || h.Interfaces[0].MAC.String() != "02:00:00:00:00:01" {
			t.Errorf("offers %v", h)
		}
		if err := w.loop.Ready(); err != nil {
			t.Errorf("readiness says %v", err)
		}
	})
	run("the announcement follows the Service and its endpoints", func(t *testing.T, w *world) {
		w.ring.become(nil, n2)
		w.announces("an empty cluster", "")
		w.serve("shop", unserved)
		w.announces("a Service without endpoints", "")
		w.serve("shop", shop)
		w.announces("with an endpoint", "192.0.2.100")
		w.serve("shop", local("n1", "192.0.2.101"))
		w.announces("with another address", "192.0.2.101")
		w.serve("shop", unserved)
		w.announces("without endpoints again", "")
		w.serve("shop", local("n1", "192.0.2.101"))
		w.announces("and with one", "192.0.2.101")
		w.serve("shop", cluster.Service{})
		w.announces("without the Service", "")
	})
	run("the configuration counts as it is now", func(t *testing.T, w *world) {
		w.ring.become(nil)
		w.serve("shop", shop)
		w.announces("at first", "192.0.2.100")
		w.advertise(v1beta1.L2AdvertisementSpec{Interfaces: []string{"eth9"}})
		w.announces("advertised on another interface", "")
		if !slices.Equal(w.driver.used, []string{"eth9"}) {
			t.Errorf("the driver is to use %v", w.driver.used)
		}
		w.advertise(v1beta1.L2AdvertisementSpec{Interfaces: []string{"eth0"}})
		w.announces("advertised on this one", "192.0.2.100")
		w.advertise(v1beta1.L2AdvertisementSpec{Interfaces: []string{}})
		w.announces("an edit that is refused", "192.0.2.100")
		excluded := readyNode("n1", "192.0.2.11")
		excluded.Labels[corev1.LabelNodeExcludeBalancers] = "true"
		w.node(excluded)
		w.announces("excluded", "")
	})
	for name, c := range map[string]struct {
		cordoned bool
		answers  time.Duration
	}{
		"a speaker that stops on a cordoned node hands over: quiet, answering, then silent":            {true, owner.HandOver},
		"one that stops on a schedulable node is being restarted: it says so, answers, then is silent": {false, cluster.NewsTime},
	} {
		run(name, func(t *testing.T, w *world) {
			n1 := readyNode("n1", "192.0.2.11")
			n1.Spec.Unschedulable = c.cordoned
			w.node(n1)
			w.ring.become(nil, n2)
			w.serve("shop", shop)
			w.announces("at first", "192.0.2.100")
			w.stop()
			synctest.Wait()
			h := w.ring.offered()
			if h.Draining != c.cordoned || h.Restarting == c.cordoned || w.driver.quiet != c.cordoned || len(h.Interfaces) != 1 || w.driver.String() != "192.0.2.100" {
				t.Fatalf("at once: says %+v, quiet %t, announces %q", h, w.driver.quiet, w.driver.String())
			}
			time.Sleep(c.answers - time.Millisecond)
			synctest.Wait()
			if w.driver.String() != "192.0.2.100" {
				t.Fatalf("stopped answering too early")
			}
			time.Sleep(2 * time.Millisecond)
			synctest.Wait()
			if w.driver.String() != "" {
				t.Errorf("still announces %q", w.driver.String())
			}
		})
	}
	run("one that stops before it offered anything offers nothing then either", func(t *testing.T, w *world) {
		w.announces("before the ring is joined", "")
		w.stop()
		synctest.Wait()
		if h := w.ring.offered(); !h.Equal(gossip.Health{Restarting: true}) {
			t.Errorf("says %+v", h)
		}
	})
	run("a node stands in for one that is away, until it is back or gone", func(t *testing.T, w *world) {
		w.serve("shop", local("n2", "192.0.2.100"))
		away := n2
		away.Away = true
		w.ring.become(nil, n2)
		w.ring.hear("n2", "192.0.2.100")
		w.announces("n2 owns it", "")
		w.ring.become(nil, away)
		w.announces("n2 is away", "192.0.2.100")
		if s := w.driver.announced[netip.MustParseAddr("192.0.2.100")]; len(s.Absent) != 1 || s.Absent[0].Name != "eth0" {
			t.Errorf("it is announced in scope %+v", s)
		}
		w.ring.become(nil, n2)
		w.announces("n2 is back", "")
		w.ring.become(nil, away)
		w.announces("n2 is away again", "192.0.2.100")
		w.serve("shop", local("n1", "192.0.2.100"))
		w.announces("the endpoint is here now", "192.0.2.100")
		if s := w.driver.announced[netip.MustParseAddr("192.0.2.100")]; len(s.Absent) != 0 {
			t.Errorf("it is this node's, and is announced in scope %+v", s)
		}
		w.ring.become(nil, n2)
		w.serve("shop", local("n2", "192.0.2.100"))
		w.ring.hear("n2", "192.0.2.100")
		w.announces("and there again", "")
		w.ring.become(nil, away)
		w.announces("and n2 is away", "192.0.2.100")
		w.ring.become(nil)
		w.announces("n2 is gone", "")
	})
	run("a stand-in that is restarted answers until another node can take its place", func(t *testing.T, w *world) {
		w.serve("shop", local("n2", "192.0.2.100"))
		away := n2
		away.Away = true
		w.ring.become(nil, away)
		w.ring.hear("n2", "192.0.2.100")
		w.announces("standing in", "192.0.2.100")
		w.stop()
		synctest.Wait()
		if w.driver.String() != "192.0.2.100" {
			t.Fatal("it stopped answering at once")
		}
		time.Sleep(cluster.NewsTime)
		synctest.Wait()
		if w.driver.String() != "" {
			t.Errorf("still answers for %q", w.driver.String())
		}
	})
	run("a node whose interface is back probes for its address while it looks for its peers", func(t *testing.T, w *world) {
		w.serve("shop", anywhere("192.0.2.100"))
		w.ring.become(nil)
		w.announces("alone", "192.0.2.100")
		w.driver.carrier(false)
		w.announces("without its interface", "")
		w.ring.recheck = errors.New("looking")
		w.driver.carrier(true)
		w.announces("looking for its peers", "192.0.2.100")
		if !w.driver.announced[netip.MustParseAddr("192.0.2.100")].Probe {
			t.Error("it is not probed for")
		}
		w.driver.carrier(false)
		w.announces("without its interface again, and still looking", "")
	})
	run("a node whose claim comes back when all nodes are excluded records that nobody announces the address", func(t *testing.T, w *world) {
		w.serve("shop", anywhere("192.0.2.100"))
		w.ring.become(nil, n2)
		w.ring.hear("n2", "192.0.2.100")
		w.announces("claimed by the peer", "")
		for _, n := range []*corev1.Node{readyNode("n1", "192.0.2.11"), readyNode("n2", "192.0.2.12")} { // the owner last, or the address could move first
			n.Labels[corev1.LabelNodeExcludeBalancers] = "true"
			w.node(n)
		}
		w.announces("with all nodes excluded", "")
		w.tells("with all nodes excluded")
		w.ring.hear("n1", "192.0.2.100")
		w.announces("with the claim", "")
		w.tells("with the claim", "shop Warning AddressWithdrawn: 192.0.2.100 is no longer announced from node n1, and no other node can announce it: "+
			"excluded by the label node.kubernetes.io/exclude-from-external-load-balancers (ExcludedByLabel)")
	})
	run("if the last owner is dead, another node records that nobody announces the address", func(t *testing.T, w *world) {
		w.serve("shop", local("n2", "192.0.2.100"))
		w.node(readyNode("n3", "192.0.2.13"))
		n3 := n2
		n3.Node = "n3"
		w.ring.become(nil, n2, n3)
		w.ring.hear("n2", "192.0.2.100")
		w.announces("where its endpoint is", "")
		w.ring.become(nil, n3)
		w.announces("without that node", "")
		w.tells("without that node", "shop Warning AddressWithdrawn: 192.0.2.100 is no longer announced from node n2, and no other node can announce it: node not responding (NotAlive)")
	})
	run("each address of a Service is missed", func(t *testing.T, w *world) {
		w.serve("shop", anywhere("192.0.2.101", "192.0.2.100"))
		w.ring.become(nil)
		w.announces("both", "192.0.2.100 192.0.2.101")
		w.tells("both", "shop Normal AddressAnnounced: 192.0.2.100 is announced from node n1", "shop Normal AddressAnnounced: 192.0.2.101 is announced from node n1")
		w.serve("shop", clustertest.Holds(cluster.Backends{}, "192.0.2.101", "192.0.2.100"))
		w.announces("without endpoints", "")
		const withdrawn = " is no longer announced from node n1, and no other node can announce it: " +
			"no ready endpoint for this node (NoEndpoint)"
		w.tells("without endpoints",
			"shop Warning AddressWithdrawn: 192.0.2.100"+withdrawn, "shop Warning AddressWithdrawn: 192.0.2.101"+withdrawn)
	})
	run("each change of owner is recorded once, by the new owner", func(t *testing.T, w *world) {
		w.serve("shop", anywhere("192.0.2.100"))
		w.ring.become(nil)
		w.announces("alone", "192.0.2.100")
		w.tells("alone", "shop Normal AddressAnnounced: 192.0.2.100 is announced from node n1")
		w.ring.become(nil, n2)
		w.announces("with a peer", "192.0.2.100")
		w.ring.hear("n2", "192.0.2.100")
		w.announces("that claims the address", "")
		w.tells("claimed by the peer")
		w.ring.become(nil)
		w.announces("and is gone", "192.0.2.100")
		w.tells("and is gone", "shop Normal AddressMoved: 192.0.2.100 moved from node n2 to n1: node not responding (NotAlive)")
		w.serve("shop", unserved)
		w.announces("without endpoints", "")
		w.tells("without endpoints", "shop Warning AddressWithdrawn: 192.0.2.100 is no longer announced from node n1, and no other node can announce it: no ready endpoint for this node (NoEndpoint)")
		w.serve("shop", anywhere("192.0.2.100"))
		w.announces("and with one", "192.0.2.100")
		w.tells("and with one", "shop Normal AddressAnnounced: 192.0.2.100 is announced from node n1")
		w.serve("shop", cluster.Service{})
		w.announces("without the Service", "")
		w.ring.hear("n1", "192.0.2.100") // the others have not forgotten the claim yet
		w.serve("blog", anywhere("192.0.2.100"))
		w.announces("for another Service", "192.0.2.100")
		w.tells("for another Service", "blog Normal AddressAnnounced: 192.0.2.100 is announced from node n1")
		takeovers := partOf[*layer2Part](w.loop).metrics.takeovers
		if got := testutil.ToFloat64(takeovers.WithLabelValues("NotAlive")); got != 1 {
			t.Errorf("%v addresses were taken over from dead nodes", got)
		}
	})
	run("an address that is new is probed for, and one that is taken over is not", func(t *testing.T, w *world) {
		w.serve("shop", anywhere("192.0.2.100"))
		w.ring.become(nil)
		w.announces("new", "192.0.2.100")
		if !w.driver.announced[netip.MustParseAddr("192.0.2.100")].Probe {
			t.Error("it is not probed for")
		}
		w.ring.become(nil, n2)
		w.ring.hear("n2", "192.0.2.100")
		w.announces("claimed by a peer", "")
		w.ring.become(nil)
		w.announces("taken over", "192.0.2.100")
		if w.driver.announced[netip.MustParseAddr("192.0.2.100")].Probe {
			t.Error("it is probed for")
		}
	})
	run("addresses are announced again when a partition ends, and only then", func(t *testing.T, w *world) {
		w.serve("shop", shop)
		reminded := func(when string, want int) {
			t.Helper()
			if w.driver.reminded != want {
				t.Errorf("%s: %d times, want %d", when, w.driver.reminded, want)
			}
		}
		become := func(others ...gossip.Member) {
			w.ring.become(nil, others...)
			synctest.Wait()
		}
		become(n2)
		reminded("at the start", 0)
		away, starting := n2, n2
		away.Away, starting.Health = true, gossip.Health{}
		become(away)
		become(n2)
		reminded("after a restart", 0)
		become()
		become(starting)
		become(n2)
		reminded("after a node was started", 0)
		become()
		become(n2)
		reminded("after a partition", 1)
	})
	run("another host that uses the address is reported once", func(t *testing.T, w *world) {
		w.serve("shop", shop)
		w.ring.become(nil)
		w.announces("at first", "192.0.2.100")
		w.tells("at first", "shop Normal AddressAnnounced: 192.0.2.100 is announced from node n1")
		w.driver.mu.Lock()
		w.driver.conflicts = []layer2.Conflict{{Addr: netip.MustParseAddr("192.0.2.100"), MAC: layer2.MAC{2, 0, 0, 0, 0, 9}, Interface: "eth0"}}
		w.driver.mu.Unlock()
		w.driver.changed <- struct{}{}
		w.announces("and another host", "192.0.2.100")
		w.tells("and another host", "shop Warning AddressConflict: 192.0.2.100, announced from node n1, is also used by 02:00:00:00:00:09 on the link of eth0: this node keeps answering for it")
		w.driver.changed <- struct{}{}
		w.announces("which stays", "192.0.2.100")
		w.tells("which stays")
	})
	run("members learn which addresses other hosts use", func(t *testing.T, w *world) {
		w.serve("shop", shop)
		w.ring.become(nil, n2)
		w.announces("at first", "192.0.2.100")
		w.driver.mu.Lock()
		w.driver.conflicts = []layer2.Conflict{{Addr: netip.MustParseAddr("192.0.2.100"), MAC: layer2.MAC{2, 0, 0, 0, 0, 9}, Interface: "eth0", Held: true}}
		w.driver.mu.Unlock()
		held := func(when string, want int) {
			t.Helper()
			w.driver.changed <- struct{}{}
			synctest.Wait()
			if h := w.ring.offered().Held; len(h) != want {
				t.Errorf("%s: it reports that others have %v", when, h)
			}
		}
		held("another host has it", 1)
		w.serve("shop", cluster.Service{})
		w.announces("without the Service", "")
		w.driver.mu.Lock()
		w.driver.conflicts = nil
		w.driver.mu.Unlock()
		held("the Service is gone", 0)
	})
	run("the driver knows whether the node sees the majority", func(t *testing.T, w *world) {
		sees := func(when string, minority bool) {
			t.Helper()
			synctest.Wait()
			w.driver.mu.Lock()
			defer w.driver.mu.Unlock()
			if w.driver.minority != minority {
				t.Errorf("%s: a minority: %t", when, w.driver.minority)
			}
		}
		w.ring.become(nil, n2)
		sees("with its peer", false)
		w.ring.become(nil)
		sees("alone", true)
		w.ring.become(nil, n2)
		sees("with its peer again", false)
	})
	run("a node that drains stops as soon as the last address is claimed", func(t *testing.T, w *world) {
		cordoned := readyNode("n1", "192.0.2.11")
		cordoned.Spec.Unschedulable = true
		w.node(cordoned)
		w.serve("shop", anywhere("192.0.2.100"))
		w.ring.become(nil)
		w.announces("alone", "192.0.2.100")
		w.ring.become(nil, n2)
		w.announces("with a peer", "192.0.2.100")
		w.stop()
		synctest.Wait()
		if w.driver.String() != "192.0.2.100" {
			t.Fatal("it stopped answering before the address was claimed")
		}
		w.ring.hear("n2", "192.0.2.100")
		synctest.Wait()
		if w.driver.String() != "" {
			t.Error("it still answers for a claimed address")
		}
	})
	run("a speaker that looks for its peers accepts claims, and takes what is free on the link", func(t *testing.T, w *world) {
		w.serve("shop", anywhere("192.0.2.100"))
		w.serve("mail", anywhere("192.0.2.101"))
		w.ring.become(nil)
		w.announces("alone", "192.0.2.100 192.0.2.101")
		w.ring.become(errors.New("looking"), n2)
		w.ring.hear("n2", "192.0.2.101")
		w.announces("one is claimed", "192.0.2.100")
		w.ring.become(errors.New("looking"))
		w.serve("new", anywhere("192.0.2.102"))
		w.announces("and the peer is gone again", "192.0.2.100 192.0.2.101 192.0.2.102")
	})
	run("a node that stops alone does not wait", func(t *testing.T, w *world) {
		w.ring.become(nil)
		w.serve("shop", shop)
		w.announces("at first", "192.0.2.100")
		w.stop()
		synctest.Wait()
		if w.driver.String() != "" {
			t.Errorf("still announces %q", w.driver.String())
		}
	})
	run("the ring receives the addresses of the nodes", func(t *testing.T, w *world) {
		w.announces("at first", "")
		want := []gossip.Peer{{Node: "n1", Addr: netip.MustParseAddrPort("192.0.2.11:7947"), Ready: true}, {Node: "n2", Addr: netip.MustParseAddrPort("192.0.2.12:7947"), Ready: true}}
		got := slices.SortedFunc(slices.Values(w.ring.wanted), func(x, y gossip.Peer) int { return strings.Compare(x.Node, y.Node) })
		if !slices.Equal(got, want) {
			t.Errorf("wants %v", got)
		}
	})
}
