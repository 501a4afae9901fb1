package controller

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

var leasesMetric = prometheus.NewDesc("herald_pool_leases",
	"DHCP leases of a pool, by state: requested, bound, not_renewed, ended (a Service still has the address), unused.",
	[]string{"pool", "state"}, nil)

func (p *leasePart) metrics(now time.Time) (all []prometheus.Metric) {
	for pool, t := range p.tables {
		counts := map[string]float64{"requested": 0, "bound": 0, "not_renewed": 0, "ended": 0, "unused": 0}
		for _, l := range t.leases {
			counts[l.stateLabel(now)]++
		}
		for state, n := range counts {
			all = append(all, prometheus.MustNewConstMetric(leasesMetric, prometheus.GaugeValue, n, pool, state))
		}
	}
	return all
}

func (l *lease) stateLabel(now time.Time) string {
	switch {
	case l.services == nil:
		return "unused"
	case l.ordered:
		return "requested"
	case l.Expires != nil && !now.Before(l.Expires.Time):
		return "ended"
	case l.abandoned(now) || l.report.State != "" && !l.isBound():
		return "not_renewed"
	}
	return "bound"
}
