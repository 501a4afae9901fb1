package speaker

import (
	"cmp"
	"slices"
	"sync"

	"github.com/prometheus/client_golang/prometheus"
	"k8s.io/apimachinery/pkg/types"

	registry "heraldlb.io/herald/internal/metrics"
	"heraldlb.io/herald/internal/service"
)

// maxRoutedSeries limits the series for BGP of all speakers together, because each node announces each address.
const maxRoutedSeries = 50_000

// announcedSeries has a series for each address of a Service that this node announces. They are selected when they are read, so
// all nodes select the same. Its set methods do nothing on nil.
type announcedSeries struct {
	announced, omitted *prometheus.Desc

	mu    sync.Mutex
	of    map[announcement][]types.NamespacedName
	nodes int // of the cluster
}

func newAnnouncedSeries() *announcedSeries {
	return &announcedSeries{
		announced: prometheus.NewDesc("herald_service_announced",
			"Always 1, for each address of a Service that this node announces. Only with --metrics-per-service.",
			[]string{"namespace", "service", "address", "protocol"}, nil),
		omitted: prometheus.NewDesc("herald_service_series_omitted",
			"Series of individual Services that are omitted because there are too many. Only with --metrics-per-service.", nil, nil),
		of: map[announcement][]types.NamespacedName{},
	}
}

// set replaces the Services of an announcement.
func (m *announcedSeries) set(a announcement, services []types.NamespacedName) {
	if m == nil {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.of[a] = services; len(services) == 0 {
		delete(m.of, a)
	}
}

func (m *announcedSeries) setNodes(n int) {
	if m == nil {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.nodes = n
}

func (m *announcedSeries) Describe(ch chan<- *prometheus.Desc) {
	ch <- m.announced
	ch <- m.omitted
}

// Collect sends as many series as the limits permit. Namespaces take turns.
func (m *announcedSeries) Collect(ch chan<- prometheus.Metric) {
	all, nodes := m.read()
	slices.SortFunc(all, func(x, y serviceSeries) int { // layer 2 first, because no other node has these
		return cmp.Or(cmp.Compare(y.way, x.way), x.addr.Compare(y.addr), cmp.Compare(x.service.Namespace, y.service.Namespace),
			cmp.Compare(x.service.Name, y.service.Name))
	})
	sent, routed := 0, 0
	for _, s := range service.InTurns(all, func(s serviceSeries) string { return s.service.Namespace }) {
		if s.way == byBGP {
			routed++
		}
		if sent == registry.MaxServiceSeries || s.way == byBGP && routed*nodes > maxRoutedSeries {
			continue
		}
		sent++
		ch <- prometheus.MustNewConstMetric(m.announced, prometheus.GaugeValue, 1, s.service.Namespace, s.service.Name, s.addr.String(), s.way)
	}
	ch <- prometheus.MustNewConstMetric(m.omitted, prometheus.GaugeValue, float64(len(all)-sent))
}

type serviceSeries struct {
	announcement
	service types.NamespacedName
}

func (m *announcedSeries) read() (all []serviceSeries, nodes int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	all = make([]serviceSeries, 0, len(m.of))
	for a, services := range m.of {
		for _, key := range services {
			all = append(all, serviceSeries{a, key})
		}
	}
	return all, m.nodes
}
