package speaker

import (
	"fmt"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/bgp"
	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/layer2"
)

// drops is a world whose speaker reports what the kernel drops. Its tests change nothing that would wake the loop.
type drops struct {
	*world
	shown shownReport
	full  atomic.Bool // the connection tracking table
}

func newDrops(t *testing.T, prepare func(*Loop)) *drops {
	d := &drops{}
	d.world = newWorldWith(t, func(l *Loop) {
		l.ReportTo(&d.shown, "v9")
		l.system.TableFull = func() (int, bool) { return 262144, d.full.Load() }
		prepare(l)
	})
	d.ring.become(nil, alive("n2", on("eth0", "192.0.2.0/24")))
	return d
}

// reports returns the message of a condition after the next look, empty when there is none.
func (d *drops) reports(condition string) string {
	time.Sleep(dropsInterval + cluster.Pulse)
	synctest.Wait()
	d.shown.mu.Lock()
	defer d.shown.mu.Unlock()
	if c := meta.FindStatusCondition(d.shown.status.Conditions, condition); c != nil && c.Status == metav1.ConditionTrue {
		return c.Message
	}
	return ""
}

func TestAFullTableOfConnectionsIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDrops(t, func(*Loop) {})
		const want = "The kernel drops new connections, because its connection tracking table is full (net.netfilter.nf_conntrack_max is 262144)"
		for _, want := range []string{"", want, ""} {
			d.full.Store(want != "")
			if got := d.reports(v1beta1.SpeakerConntrackFull); got != want {
				t.Errorf("it reports %q, want %q", got, want)
			}
		}
	})
}

// Without steering, a move would break the connections that still work.
func TestNodeThatDropsPacketsLeavesNewConnectionsToOthers(t *testing.T) {
	for _, steered := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			var lost atomic.Bool // the default route of IPv4
			d := newDrops(t, func(l *Loop) {
				l.system.Uplinks = func(v4 bool) []string {
					return map[bool][]string{true: {"eth0"}}[v4 && !lost.Load()]
				}
				if steered {
					l.SteerBy(&fakeSteering{status: steers})
				}
			})
			for i := range 8 { // n1 owns some of them
				d.serve(fmt.Sprint("web", i), anywhere(fmt.Sprint("192.0.2.10", i)))
			}
			for _, step := range []struct {
				story      string
				full, lost bool
				after      time.Duration
				want       string
			}{
				{"all is well", false, false, time.Minute, "[]"},
				{"the table is full", true, false, cluster.CommonFault, "[IPv4 IPv6]"},
				{"it has room again", false, false, emptyingTime / 2, "[IPv4 IPv6]"},
				{"and stays so", false, false, emptyingTime, "[]"},
				{"the route is lost", false, true, cluster.CommonFault, "[IPv4]"},
				{"it is back", false, false, cluster.CommonFault, "[]"},
			} {
				d.full.Store(step.full)
				lost.Store(step.lost)
				time.Sleep(step.after)
				synctest.Wait()
				if !steered {
					step.want = "[]"
				}
				d.shown.mu.Lock()
				if got := fmt.Sprint(d.shown.status.Impaired); got != step.want {
					t.Errorf("the node steers: %t. %s: it is impaired for %s, want %s", steered, step.story, got, step.want)
				}
				d.shown.mu.Unlock()
			}
		})
	}
}

// Linux ignores router advertisements as soon as Kubernetes lets it forward packets.
func TestLostDefaultRouteIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var has [2]atomic.Bool // IPv6, IPv4
		d := newDrops(t, func(l *Loop) {
			l.system.Uplinks = func(v4 bool) []string {
				if v4 && has[1].Load() || !v4 && has[0].Load() {
					return []string{"wan0"}
				}
				return nil
			}
		})
		for i := range 8 { // n1 owns some of them
			d.serve(fmt.Sprint("web", i), anywhere(fmt.Sprint("192.0.2.10", i)))
		}
		for _, c := range []struct {
			name      string
			four, six bool
			want      string
		}{
			{"a closed network", false, false, ""},
			{"only IPv6 leads out", false, true, "node n1 has no default route for IPv4, so clients beyond its subnets get no replies from addresses such as 192.0.2.10"},
			{"both lead out", true, true, ""},
			{"both routes are lost", false, false, "node n1 has no default route for IPv4"},
		} {
			has[0].Store(c.six)
			has[1].Store(c.four)
			if got := d.reports(v1beta1.SpeakerNoReturnRoute); !strings.HasPrefix(got, c.want) || (c.want == "") != (got == "") {
				t.Errorf("%s: %q, want %q", c.name, got, c.want)
			}
		}
	})
}

// Hardened nodes have strict filters on all interfaces.
func TestReversePathFiltersAreReportedWherePacketsForServicesArrive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		routers := &fakeBGP{changed: make(chan struct{}, 1)}
		d := newDrops(t, func(l *Loop) { l.SpeakBGP(routers, time.Second) })
		reports := func(when, ifname string) {
			t.Helper()
			want := ""
			if ifname != "" {
				want = "the kernel drops packets from clients outside the subnets of " + ifname + ", because rp_filter of this interface is 1 (strict) and replies leave by wan0"
			}
			if got := d.reports(v1beta1.SpeakerReversePathFiltered); got != want {
				t.Errorf("%s: it reports %q, want %q", when, got, want)
			}
		}
		reports("no filter is strict", "")
		d.driver.mu.Lock()
		d.driver.strict = []layer2.Interface{on("cni0", "10.42.0.0/24"), on("eth0", "192.0.2.0/24"), on("eth1", "198.51.100.0/24"), on("eth2", "2001:db8:2::/64")}
		d.driver.mu.Unlock()
		d.configure(func(r *config.Resources) { r.Pools = append(r.Pools, pool("six", "2001:db8:2::100-2001:db8:2::199")) })
		reports("there are pools for two links, but one is for IPv6, which has no such filter", "eth0")
		d.advertise(v1beta1.L2AdvertisementSpec{NodeSelectors: []metav1.LabelSelector{{MatchLabels: map[string]string{"rack": "2"}}}})
		reports("only other nodes announce", "")
		tor := bgp.Session{Peer: "tor", Address: netip.MustParseAddr("198.51.100.1"), State: bgp.Established, Families: []v1beta1.IPFamily{v1beta1.IPv4}}
		routers.become(tor)
		reports("there is a session with a router", "eth1")
		tor.State = bgp.Idle
		routers.become(tor)
		reports("the router is gone", "")
	})
}
