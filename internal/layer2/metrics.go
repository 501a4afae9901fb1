package layer2

import (
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"heraldlb.io/herald/internal/metrics"
)

// byProtocol holds one counter per protocol.
type byProtocol [protocols]prometheus.Counter

type series struct {
	answers, announcements, probes, sendErrors byProtocol

	conflicts                  prometheus.Counter
	socketsOpen, socketsFailed *prometheus.GaugeVec

	// The kernel's counters of the sockets, when they were last read.
	passed, dropped [protocols]atomic.Uint64
}

func newSeries(reg prometheus.Registerer) *series {
	f := metrics.Factory{Registerer: reg}
	byProtocol := func(name, help string) (out byProtocol) {
		all := f.CounterVec(name, help, "protocol")
		for proto := range protocols {
			out[proto] = all.WithLabelValues(proto.String())
		}
		return out
	}
	return &series{
		answers:       byProtocol("herald_layer2_answers_total", "ARP requests and neighbor solicitations answered."),
		announcements: byProtocol("herald_layer2_announcements_total", "Gratuitous ARP packets and unsolicited neighbor advertisements sent."),
		probes:        byProtocol("herald_layer2_probes_total", "ARP probes and neighbor solicitations sent to check whether another host uses an address."),
		sendErrors:    byProtocol("herald_layer2_send_errors_total", "Answers, announcements and ARP probes that could not be sent."),
		conflicts:     f.Counter("herald_layer2_conflicts_total", "Number of times that another host was found to use an address of this node."),
		socketsOpen:   f.GaugeVec("herald_layer2_sockets_open", "Open packet sockets: one for each protocol on each usable interface.", "protocol"),
		socketsFailed: f.GaugeVec("herald_layer2_sockets_failed", "Packet sockets that failed and are being retried.", "protocol"),
	}
}

// registerLive registers the metrics whose values are computed when they are read.
func (a *Announcer) registerLive(reg prometheus.Registerer) {
	f := metrics.Factory{Registerer: reg}
	f.GaugeFunc("herald_layer2_announced_addresses", "Addresses that this node announces.", func() float64 { return a.countAddresses(false) })
	f.GaugeFunc("herald_layer2_stand_in_addresses", "Addresses for which this node stands in for nodes whose speakers are restarting.",
		func() float64 { return a.countAddresses(true) })
	f.GaugeFunc("herald_layer2_queue_depth", "Announcements and ARP probes that are delayed by the rate limit of their interface.", a.countQueued)
	f.GaugeFunc("herald_layer2_conflicts", "Addresses of this node that another host currently uses.", func() float64 { return float64(len(a.Conflicts())) })
	f.GaugeFunc("herald_layer2_silent_interfaces", "Interfaces on which no neighbor answers anymore.", a.countSilent)
	for proto := range protocols {
		labels := prometheus.Labels{"protocol": proto.String()}
		f.CounterFunc("herald_layer2_received_total", "ARP packets and NDP messages received that may concern an address of this node.", labels,
			func() float64 { a.readCounters(); return float64(a.metrics.passed[proto].Load()) })
		f.CounterFunc("herald_layer2_dropped_total", "ARP packets and NDP messages dropped because the receive buffer was full.", labels,
			func() float64 { a.readCounters(); return float64(a.metrics.dropped[proto].Load()) })
	}
}

func (a *Announcer) countAddresses(standIn bool) (n float64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, scope := range a.announced {
		if scope.IsStandIn() == standIn {
			n++
		}
	}
	return n
}

func (a *Announcer) countQueued() (n float64) {
	now := time.Now()
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, p := range a.ports {
		n += float64(p.waiting(now))
	}
	return n
}

func (a *Announcer) countSilent() (n float64) {
	for _, i := range a.Interfaces() {
		if i.Link.Failed() {
			n++
		}
	}
	return n
}

// readCounters updates the metrics with the kernel's counters.
func (a *Announcer) readCounters() {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, p := range a.ports {
		for proto := range protocols {
			if s := p.socket(proto); s != nil {
				a.metrics.readCounters(proto, s)
			}
		}
	}
}

// readCounters adds the kernel's counters of a socket.
func (m *series) readCounters(proto protocol, s Socket) {
	passed, dropped := s.Counts()
	m.passed[proto].Add(uint64(passed))
	m.dropped[proto].Add(uint64(dropped))
}

// closeSocket closes a socket after adding its counters.
func (m *series) closeSocket(proto protocol, s Socket) {
	m.readCounters(proto, s)
	s.Close()
}

func (m *series) countSent(proto protocol, counters *byProtocol, err error) {
	if err != nil {
		counters = &m.sendErrors
	}
	counters[proto].Inc()
}
