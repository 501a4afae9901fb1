package controller

import (
	"cmp"
	"slices"

	"github.com/prometheus/client_golang/prometheus"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	registry "heraldlb.io/herald/internal/metrics"
	"heraldlb.io/herald/internal/service"
)

// serviceMetrics are the metrics of individual Services. They are computed when they are read.
type serviceMetrics struct {
	allocated, address, omitted *prometheus.Desc
}

func newServiceMetrics() *serviceMetrics {
	labels := []string{"namespace", "service"}
	return &serviceMetrics{
		allocated: prometheus.NewDesc("herald_service_allocated",
			"1 if the Service has the addresses it requests, otherwise 0, with the reason of its condition heraldlb.io/Allocated. Only with --metrics-per-service.",
			append(labels, "reason"), nil),
		address: prometheus.NewDesc("herald_service_address_info", "Always 1, for each address that a Service holds. Only with --metrics-per-service.",
			append(labels, "address", "pool"), nil),
		omitted: prometheus.NewDesc("herald_service_series_omitted", "Series of individual Services that are omitted because there are too many. Only with --metrics-per-service.",
			nil, nil),
	}
}

func (m *serviceMetrics) describe(ch chan<- *prometheus.Desc) {
	ch <- m.allocated
	ch <- m.address
	ch <- m.omitted
}

// read returns the current state of all Services that Herald serves.
func (m *serviceMetrics) read(b *state) (out []serviceState) {
	for _, e := range b.services {
		if !e.leaving {
			out = append(out, *e)
		}
	}
	return out
}

// collect sends the series of as many Services as registry.MaxServiceSeries permits. Namespaces take turns.
func (m *serviceMetrics) collect(ch chan<- prometheus.Metric, services []serviceState) {
	gauge := func(d *prometheus.Desc, value float64, labels ...string) {
		ch <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, value, labels...)
	}
	room, omitted := registry.MaxServiceSeries, 0
	pointers := make([]*serviceState, len(services)) // a serviceState is large
	for i := range services {
		pointers[i] = &services[i]
	}
	slices.SortFunc(pointers, func(x, y *serviceState) int {
		return cmp.Or(cmp.Compare(x.key.Namespace, y.key.Namespace), cmp.Compare(x.key.Name, y.key.Name))
	})
	for _, s := range service.InTurns(pointers, func(s *serviceState) string { return s.key.Namespace }) {
		series := 1 + len(s.addresses)
		if series > room {
			omitted += series
			continue
		}
		room -= series
		value := 0.0
		status, reason := verdict(s)
		if status == metav1.ConditionTrue {
			value = 1
		}
		gauge(m.allocated, value, s.key.Namespace, s.key.Name, reason)
		for _, l := range s.addresses {
			gauge(m.address, 1, s.key.Namespace, s.key.Name, l.Addr.String(), l.Pool)
		}
	}
	gauge(m.omitted, float64(omitted))
}
