package speaker

import (
	"net/netip"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/planner/owner"
	"heraldlb.io/herald/internal/service"
)

// The ways to announce, as metrics call them.
const (
	byLayer2 = "layer2"
	byBGP    = "bgp"
)

// serviceMetrics measures how long new Services wait until they are announced. With --metrics-per-service, it also lists the addresses that
// this node announces. Only the loop uses it.
type serviceMetrics struct {
	begun  time.Time
	waited *prometheus.HistogramVec
	// waiting has the Services that are younger than this process, until they are deleted.
	waiting map[types.NamespacedName]*arrival

	announced *announcedSeries // nil without --metrics-per-service
}

// arrival is a new Service: since when it waits, and by which protocols it has been announced.
type arrival struct {
	since time.Time
	ended []string
}

// announcement is an address that is announced by one protocol.
type announcement struct {
	addr netip.Addr
	way  string
}

func newServiceMetrics(reg prometheus.Registerer, perService bool, now time.Time) *serviceMetrics {
	m := &serviceMetrics{
		begun:   now,
		waiting: map[types.NamespacedName]*arrival{},
		waited: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "herald_service_announcement_duration_seconds",
			Help: "Time from a Service's creation, which is known to the second, until this node announced the first of its addresses, by layer2 or bgp. " +
				"Only for Services that are younger than this process; the ARP probes before an address is first used are not included.",
			Buckets: []float64{1, 2, 3, 5, 10, 30, 60, 300},
		}, []string{"protocol"}),
	}
	reg.MustRegister(m.waited)
	for _, way := range []string{byLayer2, byBGP} {
		m.waited.WithLabelValues(way)
	}
	if perService {
		m.announced = newAnnouncedSeries()
		reg.MustRegister(m.announced)
	}
	return m
}

// see updates a Service; the zero Service was deleted.
func (m *serviceMetrics) see(key types.NamespacedName, svc cluster.Service, now time.Time) {
	switch {
	case svc.CreationTimestamp.IsZero():
		delete(m.waiting, key)
	case m.waiting[key] == nil && !svc.CreationTimestamp.Before(m.begun):
		m.waiting[key] = &arrival{since: service.WaitingSince(svc.CreationTimestamp, now)}
	}
}

// owned updates the owner of an address. By layer 2, only one node announces it.
func (m *serviceMetrics) owned(c owner.Change, self string, now time.Time) {
	var services []types.NamespacedName // for which this node announces it
	if c.New.Owner == self {
		services = c.New.Services
	}
	if c.New.Owner != "" {
		m.end(byLayer2, c.New.Services, services != nil, now)
	}
	m.announced.set(announcement{c.New.Addr, byLayer2}, services)
}

// routed updates the Services for which this node announces an address by BGP.
func (m *serviceMetrics) routed(addr netip.Addr, services []types.NamespacedName, now time.Time) {
	m.end(byBGP, services, true, now)
	m.announced.set(announcement{addr, byBGP}, services)
}

// end notes that Services are announced by a protocol. If this node does it, it measures how long they have waited.
func (m *serviceMetrics) end(way string, services []types.NamespacedName, here bool, now time.Time) {
	for _, key := range services {
		a := m.waiting[key]
		if a == nil || slices.Contains(a.ended, way) {
			continue
		}
		a.ended = append(a.ended, way)
		if here {
			m.waited.WithLabelValues(way).Observe(now.Sub(a.since).Seconds())
		}
	}
}
