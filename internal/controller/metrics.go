package controller

import (
	"math/big"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/util/workqueue"

	registry "heraldlb.io/herald/internal/metrics"
	"heraldlb.io/herald/internal/service"
)

// metrics are the controller's metrics. Gauges of pools, Services and configuration objects are computed when they are read, so
// no series remains after its object is deleted.
type metrics struct {
	controller *Controller

	allocations *prometheus.CounterVec
	duration    prometheus.Histogram
	waited      prometheus.Histogram
	leading     prometheus.Gauge
	replaced    prometheus.Counter
	queue       queueMetrics

	services, reachability, addresses, inUse, outside, objects *prometheus.Desc
	ofNodes, ports                                             *prometheus.Desc
	perService                                                 *serviceMetrics // nil without --metrics-per-service
}

// queueMetrics are the metrics of the workqueue and of writes.
type queueMetrics struct {
	writes       *prometheus.CounterVec
	depth        prometheus.Gauge
	waited, took prometheus.Histogram
}

func newMetrics(c *Controller, reg prometheus.Registerer, perService bool) *metrics {
	f := registry.Factory{Registerer: reg}
	m := &metrics{
		controller: c,
		queue:      newQueueMetrics(reg),
		allocations: f.CounterVec("herald_allocations_total",
			"Address requests of Services, by result (assigned, refused) and, if refused, by reason.", "result", "reason"),
		duration: f.Histogram("herald_assignment_duration_seconds",
			"Time from when the controller first saw a Service without its addresses until they were written to its status.",
			.002, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10, 30, 60, 300),
		waited: f.Histogram("herald_service_address_duration_seconds",
			"Time from a Service's creation, which is known to the second, until its first addresses were written to its status. For a Service that had another type or class before, the time starts when the controller first saw it.",
			1, 2, 3, 5, 10, 30, 60, 300),
		leading: f.Gauge("herald_controller_leading", "1 in the controller that assigns addresses, 0 in the standby controllers."),
		replaced: f.Counter("herald_service_addresses_replaced_total",
			"Number of times that another client replaced addresses that the controller had written to a Service."),
		services: prometheus.NewDesc("herald_services", "Services that Herald serves, by state: assigned, partly_assigned (one of two IP families), waiting, served_by_other (another client wrote their addresses), leaving (Herald is removing what it wrote).",
			[]string{"state"}, nil),
		reachability: prometheus.NewDesc("herald_services_reachability",
			"Services with addresses by the result of their reachability checks: reached, unreached (by some or all of them), unknown.",
			[]string{"state"}, nil),
		addresses: prometheus.NewDesc("herald_pool_addresses", "Addresses that a pool has for Services, without those that others use.", []string{"pool", "family"}, nil),
		inUse: prometheus.NewDesc("herald_pool_addresses_in_use", "Addresses of a pool that Services hold, including those counted as outside.",
			[]string{"pool", "family"}, nil),
		outside: prometheus.NewDesc("herald_pool_addresses_outside", "Addresses that Services keep although they were removed from their pool.",
			[]string{"pool", "family"}, nil),
		ofNodes: prometheus.NewDesc("herald_pool_node_addresses", "Addresses of nodes that a pool has. Services do not use them up.",
			[]string{"pool", "family"}, nil),
		ports: prometheus.NewDesc("herald_pool_ports_in_use", "Ports that are in use on these addresses, whoever assigned them.",
			[]string{"pool"}, nil),
		objects: prometheus.NewDesc("herald_config_objects", "Configuration objects by kind and by state of their newest version: accepted or refused.",
			[]string{"kind", "state"}, nil),
	}
	if perService {
		m.perService = newServiceMetrics()
	}
	reg.MustRegister(m)
	return m
}

func newQueueMetrics(reg prometheus.Registerer) queueMetrics {
	buckets := []float64{.001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10}
	f := registry.Factory{Registerer: reg}
	return queueMetrics{
		writes: f.CounterVec("herald_status_writes_total",
			"Status writes by resource and result: ok, conflict (retried with the newer object), error (retried later).", "resource", "result"),
		depth: f.Gauge("herald_write_queue_depth", "Objects that are queued for a write to the API server."),
		waited: f.Histogram("herald_write_queue_duration_seconds",
			"Time that an object spent in the queue for a write to the API server.", buckets...),
		took: f.Histogram("herald_write_duration_seconds", "Duration of a write to the API server, including failed ones.", buckets...),
	}
}

// The methods below implement workqueue.MetricsProvider.

func (m queueMetrics) NewDepthMetric(string) workqueue.GaugeMetric       { return m.depth }
func (m queueMetrics) NewLatencyMetric(string) workqueue.HistogramMetric { return m.waited }

func (queueMetrics) NewAddsMetric(string) workqueue.CounterMetric           { return unreported{} }
func (queueMetrics) NewRetriesMetric(string) workqueue.CounterMetric        { return unreported{} }
func (queueMetrics) NewWorkDurationMetric(string) workqueue.HistogramMetric { return unreported{} }
func (queueMetrics) NewUnfinishedWorkSecondsMetric(string) workqueue.SettableGaugeMetric {
	return unreported{}
}
func (queueMetrics) NewLongestRunningProcessorSecondsMetric(string) workqueue.SettableGaugeMetric {
	return unreported{}
}

// unreported ignores a metric of the workqueue.
type unreported struct{}

func (unreported) Inc()            {}
func (unreported) Set(float64)     {}
func (unreported) Observe(float64) {}

// countEvent counts assignments and refusals.
func (m *metrics) countEvent(t event) {
	switch t.reason {
	case eventAddressAssigned:
		m.allocations.WithLabelValues("assigned", "").Inc()
	case eventAllocationFailed:
		m.allocations.WithLabelValues("refused", t.cause).Inc()
	}
}

// Describe implements prometheus.Collector.
func (m *metrics) Describe(ch chan<- *prometheus.Desc) {
	own := []*prometheus.Desc{m.services, m.reachability, m.addresses, m.inUse, m.outside, m.ofNodes, m.ports, m.objects}
	for _, d := range append(own, partMetrics...) {
		ch <- d
	}
	if m.perService != nil {
		m.perService.describe(ch)
	}
}

// Collect implements prometheus.Collector.
func (m *metrics) Collect(ch chan<- prometheus.Metric) {
	m.controller.mu.Lock()
	counts := m.controller.state.alloc.Counts()
	ports := map[string]int{}
	for _, c := range counts {
		if c.OnlyPorts {
			ports[c.Pool] = len(m.controller.state.alloc.PortsInUse(c.Pool))
		}
	}
	states := map[string]int{"assigned": 0, "partly_assigned": 0, "waiting": 0, "served_by_other": 0, "leaving": 0}
	reached := map[string]int{"reached": 0, "unreached": 0, "unknown": 0}
	for _, e := range m.controller.state.services {
		states[stateOf(e)]++
		if len(e.addresses) > 0 {
			reached[reachabilityOf(e)]++
		}
	}
	objects := m.controller.config.count()
	var shown []serviceState
	if m.perService != nil {
		shown = m.perService.read(m.controller.state)
	}
	var ofParts []prometheus.Metric
	for _, p := range m.controller.state.parts {
		ofParts = append(ofParts, p.metrics(time.Now())...)
	}
	m.controller.mu.Unlock()

	for _, one := range ofParts {
		ch <- one
	}
	gauge := func(d *prometheus.Desc, value float64, labels ...string) {
		ch <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, value, labels...)
	}
	for state, n := range states {
		gauge(m.services, float64(n), state)
	}
	for state, n := range reached {
		gauge(m.reachability, float64(n), state)
	}
	for _, c := range counts {
		total, _ := new(big.Float).SetInt(c.Total).Float64()
		if c.OnlyPorts { // alerts would take the pool for exhausted
			gauge(m.ofNodes, total, c.Pool, string(c.Family))
			continue
		}
		gauge(m.addresses, total-float64(c.Reserved), c.Pool, string(c.Family))
		gauge(m.inUse, float64(c.Assigned), c.Pool, string(c.Family))
		gauge(m.outside, float64(c.Outside), c.Pool, string(c.Family))
	}
	for pool, n := range ports {
		gauge(m.ports, float64(n), pool)
	}
	for o, n := range objects {
		gauge(m.objects, float64(n), o.kind, o.state)
	}
	if m.perService != nil {
		m.perService.collect(ch, shown)
	}
}

// stateOf returns the label state of herald_services for a Service.
func stateOf(e *serviceState) string {
	switch {
	case e.leaving:
		return "leaving"
	case len(e.foreign) > 0:
		return "served_by_other"
	}
	switch status, reason := verdict(e); {
	case status != metav1.ConditionTrue:
		return "waiting"
	case reason == service.ReasonPartlyAssigned:
		return "partly_assigned"
	default:
		return "assigned"
	}
}

// reachabilityOf returns the label state of herald_services_reachability for a Service.
func reachabilityOf(e *serviceState) string {
	switch {
	case e.reachable == nil || e.reachable.Status == metav1.ConditionUnknown:
		return "unknown"
	case e.reachable.Status == metav1.ConditionTrue:
		return "reached"
	}
	return "unreached"
}
