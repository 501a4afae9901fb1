package speaker

import (
	"github.com/prometheus/client_golang/prometheus"

	"heraldlb.io/herald/internal/election"
	registry "heraldlb.io/herald/internal/metrics"
	"heraldlb.io/herald/internal/planner/owner"
)

// metrics are those about this node's addresses. Those about single Services are in servicemetrics.go.
type metrics struct {
	takeovers   *prometheus.CounterVec
	withdrawals *prometheus.CounterVec
	duration    prometheus.Histogram
}

func newMetrics(reg prometheus.Registerer) *metrics {
	f := registry.Factory{Registerer: reg}
	m := &metrics{
		takeovers: f.CounterVec("herald_layer2_takeovers_total",
			"Addresses that this node claimed, by the reason why the previous owner lost them; Unclaimed if there was none.", "reason"),
		withdrawals: f.CounterVec("herald_layer2_withdrawals_total",
			"Addresses that this node stopped announcing, by reason: Claimed by another node, Released by the Services, or why this node cannot serve them.", "reason"),
		duration: f.Histogram("herald_layer2_takeover_duration_seconds",
			"Time from when this node noticed that an address needs a new owner until it announced the address.",
			.0005, .001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5),
	}
	for reason := range owner.TakeoverReasons() {
		m.takeovers.WithLabelValues(string(reason))
	}
	m.takeovers.WithLabelValues(string(election.Unclaimed))
	m.withdrawals.WithLabelValues(string(election.Claimed))
	return m
}
