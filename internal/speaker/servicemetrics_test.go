package speaker

import (
	"fmt"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/cluster/clustertest"
	registry "heraldlb.io/herald/internal/metrics"
)

// aboutServices are the series about Services that are not 0, without buckets.
func aboutServices(t *testing.T, reg *prometheus.Registry) string {
	t.Helper()
	w := httptest.NewRecorder()
	promhttp.HandlerFor(reg, promhttp.HandlerOpts{}).ServeHTTP(w, httptest.NewRequest("GET", "/metrics", nil))
	var out []string
	for line := range strings.SplitSeq(w.Body.String(), "\n") {
		if strings.HasPrefix(line, "herald_service_") && !strings.Contains(line, "_bucket{") && !strings.HasSuffix(line, " 0") {
			out = append(out, strings.TrimPrefix(line, "herald_service_"))
		}
	}
	return strings.Join(out, "\n")
}

func TestServiceMetrics(t *testing.T) {
	n2 := alive("n2", on("eth0", "192.0.2.0/24"))
	run := func(name string, story func(t *testing.T, w *world, is func(when string, want ...string))) {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t)
				story(t, w, func(when string, want ...string) {
					t.Helper()
					time.Sleep(time.Second)
					synctest.Wait()
					if got := aboutServices(t, w.registry); got != strings.Join(want, "\n") {
						t.Errorf("%s:\n%s\nwant:\n%s", when, got, strings.Join(want, "\n"))
					}
				})
			})
		})
	}
	// on is a Service with an endpoint on a node, or with none.
	on := func(node string, created time.Time) cluster.Service {
		svc := clustertest.Holds(cluster.Backends{}, "192.0.2.100")
		if node != "" {
			svc = local(node, "192.0.2.100")
		}
		svc.CreationTimestamp = created
		return svc
	}
	const announced = `announced{address="192.0.2.100",namespace="web",protocol="layer2",service="shop"} 1`
	const once = `announcement_duration_seconds_count{protocol="layer2"} 1`

	run("a new Service waits for its endpoints, and is counted once", func(t *testing.T, w *world, is func(string, ...string)) {
		w.ring.become(nil, n2)
		created := time.Now()
		w.serve("shop", on("", created))
		is("without endpoints")
		time.Sleep(3 * time.Second)
		w.serve("shop", on("n1", created))
		const waited = `announcement_duration_seconds_sum{protocol="layer2"} 4`
		is("with one", announced, waited, once)
		w.serve("shop", on("", created))
		is("without endpoints again", waited, once)
		w.serve("shop", on("n1", created))
		is("and with one", announced, waited, once)
		w.serve("shop", cluster.Service{})
		is("without the Service", waited, once)
	})
	run("a Service that was there before this speaker is not counted", func(t *testing.T, w *world, is func(string, ...string)) {
		w.serve("shop", on("n1", time.Now().Add(-time.Second)))
		w.ring.become(nil, n2)
		is("announced", announced)
	})
	run("where another node was the first, it alone counts", func(t *testing.T, w *world, is func(string, ...string)) {
		w.ring.become(nil, n2)
		created := time.Now()
		w.serve("shop", on("n2", created))
		w.ring.hear("n2", "192.0.2.100")
		is("with n2 as the owner")
		w.serve("shop", on("n1", created))
		is("when it has moved here", announced)
	})
}

func TestServiceMetricsOfBGP(t *testing.T) {
	l := speakingLoop(t, &fakeBGP{}, false)
	reg := prometheus.NewRegistry()
	reg.MustRegister(l.services.waited, l.services.announced)
	is := func(when string, want ...string) {
		t.Helper()
		l.step()
		if got := aboutServices(t, reg); got != strings.Join(want, "\n") {
			t.Errorf("%s:\n%s\nwant:\n%s", when, got, strings.Join(want, "\n"))
		}
	}
	created := l.services.begun.Truncate(time.Second).Add(time.Second)
	l.services.see(key("shop"), cluster.Service{CreationTimestamp: created}, created)
	l.step()
	const shop = `announced{address="192.0.2.100",namespace="web",protocol="bgp",service="shop"} 1`
	if got := aboutServices(t, reg); !strings.Contains(got, shop) || !strings.Contains(got, `count{protocol="bgp"} 1`) {
		t.Errorf("with a peer: %s", got)
	}
	l.state.SetService(key("shop"), cluster.Service{})
	l.services.waited.Reset()
	is("without the Service")
	l.state.SetService(key("shop"), anywhere("192.0.2.100"))
	is("with it again", shop)
	l.state.SetConfig(mustConfig(t, nil))
	l.cluster.(*Given).Give(cluster.News{Nodes: l.state.Nodes})
	is("without peers")
}

func TestSeriesAboutServicesAreBounded(t *testing.T) {
	m, reg := newAnnouncedSeries(), prometheus.NewRegistry()
	reg.MustRegister(m)
	routed := announcement{netip.MustParseAddr("192.0.2.100"), byBGP}
	var all []types.NamespacedName
	for i := range registry.MaxServiceSeries + 1 {
		all = append(all, key(fmt.Sprint(i)))
	}
	m.set(routed, all)
	m.set(announcement{netip.MustParseAddr("192.0.2.101"), byBGP}, []types.NamespacedName{{Namespace: "zoo", Name: "other"}})
	m.set(announcement{netip.MustParseAddr("192.0.2.102"), byLayer2}, []types.NamespacedName{key("owned")})
	is := func(when string, series, omitted int) {
		t.Helper()
		if n := testutil.CollectAndCount(m, "herald_service_announced"); n != series {
			t.Errorf("%s: %d series, want %d", when, n, series)
		}
		families, _ := reg.Gather()
		if n := families[len(families)-1].Metric[0].Gauge.GetValue(); n != float64(omitted) {
			t.Errorf("%s: %v series are omitted, want %d", when, n, omitted)
		}
		if text := aboutServices(t, reg); !strings.Contains(text, `namespace="zoo"`) || !strings.Contains(text, `service="owned"`) {
			t.Errorf("%s: the series of the other namespace or of layer 2 is missing", when)
		}
	}
	m.setNodes(3)
	is("with too many", registry.MaxServiceSeries, 3)
	m.setNodes(100)
	is("on 100 nodes", 1+500, 9502)
	m.set(routed, nil)
	is("with two left", 2, 0)
}
