package agent

import (
	"github.com/prometheus/client_golang/prometheus"

	registry "heraldlb.io/herald/internal/metrics"
	"heraldlb.io/herald/internal/steering"
)

type metrics struct {
	active, failed, egress prometheus.Gauge
	steered, passedOn      *packetCounter
}

func newMetrics(reg prometheus.Registerer) metrics {
	f := registry.Factory{Registerer: reg}
	return metrics{
		active: f.Gauge("herald_steering_active", "1 if this node distributes connections to the nodes that serve them."),
		failed: f.Gauge("herald_steering_failed", "1 if steering is turned on, but does not work on this node."),
		egress: f.Gauge("herald_egress_ports_used_ratio",
			"Share of this node's source ports that connections of its pods to one destination use; the destination with the most. 0 below half."),
		steered: &packetCounter{series: f.CounterVec("herald_steering_packets_total",
			"Packets that this node has sent to the node that serves them."+inLargeClusters, "node")},
		passedOn: &packetCounter{series: f.CounterVec("herald_steering_unknown_packets_total",
			"Packets of connections that this node does not know, which it has passed on to another node."+inLargeClusters, "node")},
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

func (m *metrics) count(now steering.Packets) {
	m.steered.count(now.Steered)
	m.passedOn.count(now.PassedOn)
}

const (
	// maxNodeSeries is the number of nodes up to which each has a series. 1,000 nodes would have a million together.
	maxNodeSeries = 32
	// allNodes is the label of the only series beyond that. It is no valid name of a node.
	allNodes        = "(all)"
	inLargeClusters = " With more than 32 such nodes, there is one series for all."
)

// packetCounter counts the packets to other nodes.
type packetCounter struct {
	series *prometheus.CounterVec
	before map[string]uint64 // the kernel's counters at the last call of count
	summed bool              // it stays so down to half of maxNodeSeries, so that one node does not switch it back and forth
}

// count adds the difference to the previous counters. Counters start again at 0 with new nftables tables.
func (c *packetCounter) count(now map[string]uint64) {
	if summed := len(now) > maxNodeSeries || c.summed && len(now) > maxNodeSeries/2; summed != c.summed {
		c.summed = summed
		c.series.Reset()
	}
	for node, n := range now {
		if was := c.before[node]; was <= n {
			n -= was
		}
		if c.summed {
			node = allNodes
		}
		c.series.WithLabelValues(node).Add(float64(n))
	}
	for node := range c.before {
		if _, there := now[node]; !there {
			c.series.DeleteLabelValues(node)
		}
	}
	c.before = now
}
