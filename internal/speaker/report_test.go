package speaker

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/bgp"
	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/cluster/clustertest"
	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/election"
	"heraldlb.io/herald/internal/layer2"
	"heraldlb.io/herald/internal/planner/owner"
)

// shownReport records its calls.
type shownReport struct {
	mu     sync.Mutex
	node   types.UID
	status v1beta1.SpeakerStatus
	about  map[netip.Addr][]v1beta1.Announcement
	calls  int // with any address
	steps  int // of the loop
}

func (r *shownReport) SetStatus(node types.UID, s v1beta1.SpeakerStatus) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.node, r.status = node, s
	r.steps++
}

func (r *shownReport) ChangeAttempts(map[netip.Addr][]v1beta1.Attempt) {}
func (r *shownReport) SetAttempts([]v1beta1.Attempt)                   {}

func (r *shownReport) SetAnnouncements(changed map[netip.Addr][]v1beta1.Announcement) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.about == nil {
		r.about = map[netip.Addr][]v1beta1.Announcement{}
	}
	if len(changed) > 0 {
		r.calls++
	}
	maps.Copy(r.about, changed)
}

// String is the status of the speaker, and what it announces.
func (r *shownReport) String() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	var out []string
	for _, c := range r.status.Conditions {
		word := c.Type + "=" + string(c.Status)
		if c.Status != metav1.ConditionTrue {
			word += ":" + c.Reason
		}
		out = append(out, word)
	}
	out = append(out, fmt.Sprint("members=", r.status.Gossip.Members, r.status.Gossip.Away, r.status.Gossip.Missing))
	if r.status.Draining {
		out = append(out, "draining")
	}
	for _, addr := range slices.SortedFunc(maps.Keys(r.about), netip.Addr.Compare) {
		out = append(out, cmp.Or(said(r.about[addr]), "nothing of "+addr.String()))
	}
	return strings.Join(out, " ")
}

// shows waits until nothing happens any more, and compares.
func (w *world) shows(r *shownReport, when, want string) {
	w.t.Helper()
	time.Sleep(time.Second) // driven time
	synctest.Wait()
	if got := r.String(); got != want {
		w.t.Fatalf("%s:\n%s, want\n%s", when, got, want)
	}
}

func TestTheLoopReports(t *testing.T) {
	n2 := alive("n2", on("eth0", "192.0.2.0/24"))
	run := func(name string, story func(t *testing.T, w *world, r *shownReport)) {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := &shownReport{}
				w := newWorldWith(t, func(l *Loop) { l.ReportTo(r, "v9") })
				story(t, w, r)
			})
		})
	}
	run("the status of the speaker, and what it announces", func(t *testing.T, w *world, r *shownReport) {
		w.serve("shop", anywhere("192.0.2.100"))
		w.shows(r, "before the ring is joined", "Ready=False:NotAnnouncing members=0 [] []")
		w.ring.become(nil)
		w.shows(r, "alone", "Ready=True ServicePathHealthy=True members=1 [] [n2] web/shop Owner L2 eth0")
		w.ring.become(nil, n2)
		w.shows(r, "with another one", "Ready=True ServicePathHealthy=True members=2 [] [] web/shop Owner L2 eth0")
		away := n2
		away.Away = true
		w.ring.become(nil, away)
		w.shows(r, "which is away", "Ready=True ServicePathHealthy=True members=2 [n2] [] web/shop Owner L2 eth0")
		w.ring.become(nil, n2)
		w.ring.hear("n2", "192.0.2.100")
		w.shows(r, "which claims the address", "Ready=True ServicePathHealthy=True members=2 [] [] nothing of 192.0.2.100")
		if r.status.Version != "v9" || len(r.status.Interfaces) != 1 || r.status.Interfaces[0].MAC != "02:00:00:00:00:01" || !slices.Equal(r.status.Interfaces[0].Subnets, []string{"192.0.2.0/24"}) {
			t.Errorf("status %+v", r.status)
		}
	})
	run("a speaker that is restarted reports it and keeps its announcements", func(t *testing.T, w *world, r *shownReport) {
		w.ring.become(nil, n2)
		w.serve("shop", local("n1", "192.0.2.100"))
		w.shows(r, "at first", "Ready=True ServicePathHealthy=True members=2 [] [] web/shop Owner L2 eth0")
		w.stop()
		w.shows(r, "at the end", "Ready=False:NotAnnouncing ServicePathHealthy=True members=2 [] [] web/shop Owner L2 eth0")
	})
	run("an address that another host had first is not announced", func(t *testing.T, w *world, r *shownReport) {
		w.ring.become(nil, n2)
		w.serve("shop", local("n1", "192.0.2.100"))
		stands := "Ready=True ServicePathHealthy=True members=2 [] [] "
		w.shows(r, "at first", stands+"web/shop Owner L2 eth0")
		meets := func(all ...layer2.Conflict) {
			w.driver.mu.Lock()
			w.driver.conflicts = all
			w.driver.mu.Unlock()
			w.driver.changed <- struct{}{}
		}
		meets(layer2.Conflict{Addr: netip.MustParseAddr("192.0.2.100"), MAC: layer2.MAC{2, 0, 0, 0, 0, 9}, Interface: "eth0", Held: true})
		w.shows(r, "with another host", stands+"web/shop None AddressConflict 02:00:00:00:00:09 had it first on the link of eth0 of node n1: change the address of that host, or "+new(config.Config).Vacate("lan"))
		meets()
		w.shows(r, "which is gone", stands+"web/shop Owner L2 eth0")
	})
	run("a drained node announces nothing in the end", func(t *testing.T, w *world, r *shownReport) {
		w.ring.become(nil)
		w.serve("shop", local("n1", "192.0.2.100"))
		cordoned := readyNode("n1", "192.0.2.11")
		cordoned.Spec.Unschedulable = true
		cordoned.Annotations = map[string]string{cluster.AnnotationDrain: "true"}
		w.node(cordoned)
		w.shows(r, "while no other node can announce", "Ready=True ServicePathHealthy=True members=1 [] [n2] draining web/shop Owner L2 eth0")
		w.stop()
		w.shows(r, "at the end", "Ready=False:NotAnnouncing ServicePathHealthy=True members=1 [] [n2] draining nothing of 192.0.2.100")
	})
	run("nothing is reported again without a change", func(t *testing.T, w *world, r *shownReport) {
		w.ring.become(nil, n2)
		w.serve("shop", local("n1", "192.0.2.100"))
		w.serve("lost", clustertest.Holds(cluster.Backends{}, "192.0.2.101"))
		w.announces("the one with an endpoint", "192.0.2.100")
		w.mu.Lock()
		w.told = nil
		w.mu.Unlock()
		calls := r.calls
		for range 50 { // as resyncs and caches that were refilled bring them
			w.serve("shop", local("n1", "192.0.2.100"))
			w.node(readyNode("n2", "192.0.2.12"))
			w.ring.become(nil, n2)
			w.driver.carrier(true)
			time.Sleep(10 * time.Second)
		}
		w.announces("still", "192.0.2.100")
		w.tells("after 50 resyncs")
		if r.calls != calls {
			t.Errorf("addresses were reported %d times again", r.calls-calls)
		}
	})
	run("a speaker that is back reports again what another one reported meanwhile", func(t *testing.T, w *world, r *shownReport) {
		addr := netip.MustParseAddr("192.0.2.100")
		for election.Prefer(addr, "n1", "n2") {
			addr = addr.Next()
		}
		reports := func() int {
			synctest.Wait()
			r.mu.Lock()
			defer r.mu.Unlock()
			return len(r.about[addr])
		}
		away := n2
		away.Away = true
		w.ring.become(nil, away)
		w.serve("lost", clustertest.Holds(cluster.Backends{}, addr.String()))
		if reports() != 1 {
			t.Error("while n2 is away, nobody reports the address")
		}
		w.ring.become(nil, n2)
		if reports() != 0 {
			t.Error("both report the address")
		}
	})
	run("a requested move is carried out, and the event on the Service has the reason", func(t *testing.T, w *world, r *shownReport) {
		w.ring.become(nil, n2)
		w.serve("shop", anywhere("192.0.2.100"))
		synctest.Wait()
		w.ring.hear("n2", "192.0.2.100")
		w.announces("n2 has claimed it", "")
		w.mu.Lock()
		w.told = nil
		w.mu.Unlock()
		n1 := readyNode("n1", "192.0.2.11")
		n1.Annotations = map[string]string{owner.AnnotationMove: owner.Move{Addrs: []netip.Addr{netip.MustParseAddr("192.0.2.100")}, Until: time.Now().Add(time.Minute)}.String()}
		w.node(n1)
		w.announces("it is asked", "192.0.2.100")
		w.tells("it is asked", "shop Normal AddressMoved: 192.0.2.100 moved from node n2 to n1: requested with heraldctl move (Requested)")
		w.node(readyNode("n1", "192.0.2.11"))
		w.announces("the request is gone", "192.0.2.100")
	})
	run("blocked UDP between speakers is reported", func(t *testing.T, w *world, r *shownReport) {
		said := func(blocked ...string) *metav1.Condition {
			w.ring.mu.Lock()
			w.ring.blocked = blocked
			w.ring.mu.Unlock()
			w.ring.become(nil, n2)
			synctest.Wait()
			return meta.FindStatusCondition(r.status.Conditions, v1beta1.SpeakerUDPBlocked)
		}
		if c := said(); c != nil {
			t.Errorf("it says %+v of nothing", c)
		}
		const want = "UDP port 7947 is blocked between node n1 and these nodes, while TCP works, so speakers learn of changes seconds late: n2, n3"
		if c := said("n2", "n3"); c == nil || c.Status != metav1.ConditionTrue || c.Message != want {
			t.Errorf("it says %+v", c)
		}
		if c := said(); c != nil {
			t.Errorf("it goes on to say %+v", c)
		}
	})
	run("nodes that were declared dead while they were running are reported", func(t *testing.T, w *world, r *shownReport) {
		for _, lost := range [][]string{nil, {"n2", "n3"}, nil} {
			w.ring.mu.Lock()
			w.ring.lost = lost
			w.ring.mu.Unlock()
			w.ring.become(nil, n2)
			synctest.Wait()
			c := meta.FindStatusCondition(r.status.Conditions, v1beta1.SpeakerDetectionTooFast)
			if (c != nil) != (lost != nil) || c != nil && !strings.HasSuffix(c.Message, ": n2, n3") {
				t.Errorf("after false alarms about %q, it says %+v", lost, c)
			}
		}
	})
	run("a driver that cannot announce is reported", func(t *testing.T, w *world, r *shownReport) {
		w.ring.become(nil)
		w.announces("nothing yet", "")
		fails := func(err error) metav1.Condition {
			w.driver.mu.Lock()
			w.driver.fault = err
			w.driver.mu.Unlock()
			w.driver.changed <- struct{}{}
			w.announces("nothing still", "")
			return *meta.FindStatusCondition(r.status.Conditions, v1beta1.SpeakerReady)
		}
		if c := fails(errors.New("layer 2: ARP on eth0: operation not permitted")); c.Status != metav1.ConditionFalse || c.Reason != "NotReady" || c.Message != "layer 2: ARP on eth0: operation not permitted" {
			t.Errorf("it says %+v", c)
		}
		if c := fails(nil); c.Status != metav1.ConditionTrue {
			t.Errorf("it goes on to say %+v", c)
		}
	})
	run("the report follows strict ARP, of which the kernel sends no notification", func(t *testing.T, w *world, r *shownReport) {
		w.ring.become(nil, n2)
		w.serve("shop", local("n2", "192.0.2.100"))
		w.announces("another node's address", "")
		answers := []layer2.KernelAddress{{Addr: netip.MustParseAddr("192.0.2.100"), Bound: "kube-ipvs0", Interface: "eth0"}}
		for _, want := range [][]layer2.KernelAddress{answers, nil} {
			w.driver.mu.Lock()
			w.driver.kernel = want
			w.driver.mu.Unlock()
			time.Sleep(dropsInterval)
			synctest.Wait()
			if got := r.status.KernelAddresses; len(got) != len(want) {
				t.Errorf("status lists %v, want %v", got, want)
			}
		}
	})
	run("a kernel that answers for Services is reported once, on the Node", func(t *testing.T, w *world, r *shownReport) {
		w.ring.become(nil, n2)
		w.serve("shop", local("n2", "192.0.2.100"))
		bound := func(k ...layer2.KernelAddress) {
			w.driver.mu.Lock()
			w.driver.kernel = k
			w.driver.mu.Unlock()
			w.driver.changed <- struct{}{}
		}
		ours := layer2.KernelAddress{Addr: netip.MustParseAddr("192.0.2.100"), Bound: "kube-ipvs0", Interface: "eth0"}
		w.announces("another node's address", "")
		bound(layer2.KernelAddress{Addr: netip.MustParseAddr("192.0.2.11"), Bound: "eth0", Interface: "eth0"})
		w.announces("the node's own address is none of a Service", "")
		w.tells("so nothing is wrong")
		bound(ours)
		w.announces("an address of a Service", "")
		bound(ours)
		w.announces("stays", "")
		w.tells("the event is recorded once", "n1 Warning KernelAnswers: the kernel of node n1 itself answers for addresses of Services (1), such as 192.0.2.100 on eth0, "+
			"because they are bound to kube-ipvs0: set strictARP: true in kube-proxy's IPVS configuration, or net.ipv4.conf.all.arp_ignore=1 and arp_announce=2 on the node, or remove the addresses")
		if k := r.status.KernelAddresses; len(k) != 1 || k[0] != (v1beta1.KernelAddress{Address: "192.0.2.100", Bound: "kube-ipvs0", Interface: "eth0"}) {
			t.Errorf("status lists %v", k)
		}
		const metric = "herald_layer2_kernel_addresses"
		if got := w.gauge(metric); got != 1 {
			t.Errorf("%s is %v, want 1", metric, got)
		}
		bound()
		w.announces("and goes", "")
		if k := r.status.KernelAddresses; len(k) != 0 {
			t.Errorf("status still lists %v", k)
		}
		if got := w.gauge(metric); got != 0 {
			t.Errorf("%s is %v, want 0", metric, got)
		}
		bound(ours)
		w.announces("and comes back", "")
		if w.mu.Lock(); len(w.told) != 1 {
			t.Errorf("told %q", w.told)
		}
		w.mu.Unlock()
	})
}

func TestPeersAreDisabledWithoutBGP(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &shownReport{}
		w := newWorldWith(t, func(l *Loop) {
			l.SpeakNoBGP()
			l.ReportTo(r, "v9")
		})
		tor := router("tor", "198.51.100.1")
		tor.Spec.PasswordSecret = &v1beta1.SecretReference{Name: "unread"}
		w.peerWith(tor)
		w.ring.become(nil)
		w.serve("shop", anywhere("192.0.2.100"))
		w.announces("by ARP and NDP as ever", "192.0.2.100")
		time.Sleep(time.Second)
		synctest.Wait()
		r.mu.Lock()
		defer r.mu.Unlock()
		if s := r.status.Sessions; len(s) != 1 || s[0].Peer != "tor" || s[0].State != "Waiting" || s[0].Reason != "BGPOff" || !strings.Contains(s[0].LastError, "--bgp=false") {
			t.Errorf("sessions %+v, want that tor waits because BGP is off", s)
		}
	})
}

func TestSessionEvents(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		routers := &fakeBGP{changed: make(chan struct{}, 1)}
		r := &shownReport{}
		w := newWorldWith(t, func(l *Loop) {
			l.SpeakBGP(routers, time.Second)
			l.ReportTo(r, "v9")
		})
		locked := router("locked", "198.51.100.2")
		locked.Spec.PasswordSecret = &v1beta1.SecretReference{Name: "missing"}
		w.peerWith(router("tor", "198.51.100.1"), locked)
		w.Give(cluster.News{Passwords: map[string]cluster.Password{"missing": {Missing: true}}})
		w.ring.become(nil)
		w.serve("shop", anywhere("192.0.2.100"))
		w.configure(func(r *config.Resources) { r.L2Advertisements = nil })

		up := bgp.Session{
			Peer: "tor", Address: netip.MustParseAddr("198.51.100.1"), State: bgp.Established, Since: time.Now(), ASN: 64512,
			Families: []v1beta1.IPFamily{v1beta1.IPv4}, Sent: 1, PrefixLimit: 1000,
		}
		down := up
		down.State, down.LastError = bgp.Active, "Cease: Administrative Shutdown: \"maintenance\""
		about := func(when, announced string, want ...v1beta1.BGPSession) {
			t.Helper()
			time.Sleep(time.Second)
			synctest.Wait()
			r.mu.Lock()
			defer r.mu.Unlock()
			for i := range r.status.Sessions {
				r.status.Sessions[i].Since = metav1.Time{}
			}
			if got := r.status.Sessions; fmt.Sprint(got) != fmt.Sprint(want) {
				t.Errorf("%s: the sessions are %+v, want %+v", when, got, want)
			}
			if got := said(r.about[netip.MustParseAddr("192.0.2.100")]); got != announced {
				t.Errorf("%s: reported %q, want %q", when, got, announced)
			}
		}
		missing := v1beta1.BGPSession{Peer: "locked", State: "Waiting", Reason: "SecretNotFound", LastError: "Secret missing not found in Herald's namespace: create it"}
		shown := v1beta1.BGPSession{
			Peer: "tor", Address: "198.51.100.1", State: "Established", Families: []v1beta1.IPFamily{v1beta1.IPv4}, PrefixesSent: 1, PrefixLimit: 1000,
		}
		time.Sleep(2 * time.Second)
		w.mu.Lock()
		w.told = nil
		w.mu.Unlock()
		about("before any session", "web/shop Owner BGP", missing)
		routers.become(up)
		about("up", "web/shop Owner BGP tor", missing, shown)
		w.tells("up", "tor Normal SessionEstablished: BGP session of node n1 with 198.51.100.1 is established, AS number 64512")
		for range 50 {
			routers.become(up)
			time.Sleep(10 * time.Second)
		}
		w.tells("after 50 looks")
		routers.become(down)
		idle := shown
		idle.State, idle.LastError = "Idle", down.LastError
		about("down", "web/shop Owner BGP", missing, idle)
		w.tells("down", "tor Warning SessionDown: BGP session of node n1 with 198.51.100.1 ended: Cease: Administrative Shutdown: \"maintenance\"")
		routers.become(up)
		about("up again", "web/shop Owner BGP tor", missing, shown)
		crowd := up
		crowd.Received = crowd.PrefixLimit / 2
		routers.become(crowd)
		about("a router sends half of what it may", "web/shop Owner BGP tor", missing, shown)
		if c := meta.FindStatusCondition(r.status.Conditions, v1beta1.SpeakerPrefixLimitNear); c == nil || !strings.Contains(c.Message, "tor (limit 1000)") {
			t.Errorf("condition %+v, want one that names tor and its limit", c)
		}
		routers.become(up)
		about("and no longer", "web/shop Owner BGP tor", missing, shown)
		if c := meta.FindStatusCondition(r.status.Conditions, v1beta1.SpeakerPrefixLimitNear); c != nil {
			t.Errorf("condition %+v, want none", c)
		}
		again := up
		again.Since, again.LastError = up.Since.Add(time.Hour), "the hold timer expired"
		routers.become(again)
		shown.LastError = again.LastError
		about("down and up between two looks", "web/shop Owner BGP tor", missing, shown)
		w.tells("all three", "tor Normal SessionEstablished: BGP session of node n1 with 198.51.100.1 is established, AS number 64512",
			"tor Warning SessionDown: BGP session of node n1 with 198.51.100.1 ended: the hold timer expired",
			"tor Normal SessionEstablished: BGP session of node n1 with 198.51.100.1 is established, AS number 64512")
	})
}

func TestSpeakerWithoutNodeReportsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &shownReport{}
		w := newWorldWith(t, func(l *Loop) { l.ReportTo(r, "v9") })
		w.ring.become(nil)
		time.Sleep(time.Second)
		synctest.Wait()
		if r.node != "uid-n1" || !meta.IsStatusConditionTrue(r.status.Conditions, v1beta1.SpeakerReady) {
			t.Errorf("with a Node: %q, %+v", r.node, r.status)
		}
		w.Give(cluster.News{Nodes: map[string]cluster.Node{}})
		time.Sleep(time.Second)
		synctest.Wait()
		if r.node != "" {
			t.Errorf("without a Node: %q", r.node)
		}
	})
}

// gauge is the value of a metric that has no labels.
func (w *world) gauge(name string) float64 {
	families, err := w.registry.Gather()
	if err != nil {
		w.t.Fatal(err)
	}
	for _, f := range families {
		if f.GetName() == name {
			return f.GetMetric()[0].GetGauge().GetValue()
		}
	}
	w.t.Fatalf("there is no metric %s", name)
	return 0
}
