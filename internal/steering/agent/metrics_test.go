package agent

import (
	"fmt"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"

	"heraldlb.io/herald/internal/steering"
)

func TestManyNodesShareOneSeriesOfPackets(t *testing.T) {
	m := newMetrics(prometheus.NewRegistry())
	for i, step := range []struct {
		nodes, series int
		label         string
		packets       float64
	}{
		{nodes: 32, series: 32, label: "n1", packets: 1},
		{nodes: 100, series: 1, label: allNodes, packets: 32 + 68*2},
		{nodes: 30, series: 1, label: allNodes, packets: 168 + 30},
		{nodes: 3, series: 3, label: "n1", packets: 1},
	} {
		counters := map[string]uint64{}
		for node := range step.nodes {
			counters[fmt.Sprint("n", node)] = uint64(1 + i)
		}
		m.count(steering.Packets{Steered: counters, PassedOn: counters})
		for _, c := range []*packetCounter{m.steered, m.passedOn} {
			series, packets := testutil.CollectAndCount(c.series), testutil.ToFloat64(c.series.WithLabelValues(step.label))
			if series != step.series || packets != step.packets {
				t.Errorf("%d nodes have %d series, and %s has %v packets; want %d and %v", step.nodes, series, step.label, packets, step.series, step.packets)
			}
		}
	}
}
