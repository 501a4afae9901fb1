package bfd

import (
	"github.com/prometheus/client_golang/prometheus"

	registry "heraldlb.io/herald/internal/metrics"
)

type metrics struct {
	up         *prometheus.GaugeVec
	failures   *prometheus.CounterVec
	sent       *prometheus.CounterVec
	received   *prometheus.CounterVec
	sendErrors *prometheus.CounterVec
	detection  *prometheus.GaugeVec
	dropped    *prometheus.CounterVec
	delay      prometheus.Histogram
}

func newMetrics(reg prometheus.Registerer) *metrics {
	f := registry.Factory{Registerer: reg}
	m := &metrics{
		up:         f.GaugeVec("herald_bfd_session_up", "1 if the BFD session with the peer is up.", "peer"),
		failures:   f.CounterVec("herald_bfd_session_failures_total", "Number of times that the BFD session with the peer went down.", "peer"),
		sent:       f.CounterVec("herald_bfd_packets_sent_total", "BFD control packets sent to the peer.", "peer"),
		received:   f.CounterVec("herald_bfd_packets_received_total", "Valid BFD control packets received from the peer.", "peer"),
		sendErrors: f.CounterVec("herald_bfd_send_errors_total", "BFD control packets that could not be sent to the peer.", "peer"),
		detection: f.GaugeVec("herald_bfd_detection_time_seconds",
			"Negotiated detection time: without a packet for this long, the path to the peer is down. 0 until the peer has answered.", "peer"),
		dropped: f.CounterVec("herald_bfd_packets_dropped_total",
			"Received BFD packets that were dropped: malformed, of another version, with authentication, from too far away (ttl), or of no session.", "reason"),
		delay: f.Histogram("herald_bfd_transmit_delay_seconds",
			"Delay with which BFD control packets were sent.", .0001, .0005, .001, .0025, .005, .01, .025, .05, .1, .25),
	}
	for _, reason := range []error{errMalformed, errVersion, errAuthentication, errTTL, errNoSession} {
		m.dropped.WithLabelValues(reason.Error())
	}
	return m
}

type peerMetrics struct {
	up, detection                        prometheus.Gauge
	failures, sent, received, sendErrors prometheus.Counter
}

func (m *metrics) of(peer string) peerMetrics {
	if peer == "" {
		defer m.forget(peer)
	}
	return peerMetrics{
		up: m.up.WithLabelValues(peer), detection: m.detection.WithLabelValues(peer), failures: m.failures.WithLabelValues(peer),
		sent: m.sent.WithLabelValues(peer), received: m.received.WithLabelValues(peer), sendErrors: m.sendErrors.WithLabelValues(peer),
	}
}

func (m *metrics) forget(peer string) {
	for _, v := range []*prometheus.MetricVec{m.up.MetricVec, m.detection.MetricVec, m.failures.MetricVec, m.sent.MetricVec, m.received.MetricVec, m.sendErrors.MetricVec} {
		v.DeleteLabelValues(peer)
	}
}
