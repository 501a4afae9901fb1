package agent

import (
	"github.com/prometheus/client_golang/prometheus"

	registry "heraldlb.io/herald/internal/metrics"
	"heraldlb.io/herald/internal/steering"
)

type metrics struct {
	active, failed, egress prometheus.Gauge
	steered, passedOn      *prometheus.CounterVec
	before                 steering.Packets // the counters at the last call of count
}

func newMetrics(reg prometheus.Registerer) metrics {
	f := registry.Factory{Registerer: reg}
	return metrics{
		active: f.Gauge("herald_steering_active", "1 if this node distributes connections to the nodes that serve them."),
		failed: f.Gauge("herald_steering_failed", "1 if steering is turned on, but does not work on this node."),
		egress: f.Gauge("herald_egress_ports_used_ratio",
			"Share of this node's source ports that connections of its pods to one destination use; the destination with the most. 0 below half."),
		steered: f.CounterVec("herald_steering_packets_total", "Packets that this node has sent to the node that serves them.", "node"),
		passedOn: f.CounterVec("herald_steering_unknown_packets_total",
			"Packets of connections that this node does not know, which it has passed on to another node.", "node"),
	}
}

func (m *metrics) steers(s steering.Status) {
	value, fault := map[bool]float64{true: 1}, s.SteeringFault()
	m.active.Set(value[s.Steers()])
	m.failed.Set(value[fault.Exists() && !fault.IsOff()])
}

func (m *metrics) ports(u steering.PortUse) {
	if u.Used*2 < u.Ports {
		u.Used = 0
	}
	m.egress.Set(float64(u.Used) / float64(max(u.Ports, 1)))
}

// count adds the difference to the previous counters. Counters start again at 0 with new nftables tables.
func (m *metrics) count(now steering.Packets) {
	add := func(v *prometheus.CounterVec, before, now map[string]uint64) {
		for node, n := range now {
			if was := before[node]; was <= n {
				n -= was
			}
			v.WithLabelValues(node).Add(float64(n))
		}
		for node := range before {
			if _, there := now[node]; !there {
				v.DeleteLabelValues(node)
			}
		}
	}
	add(m.steered, m.before.Steered, now.Steered)
	add(m.passedOn, m.before.PassedOn, now.PassedOn)
	m.before = now
}
