package ping

import (
	"hash/maphash"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-kit/log"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"heraldlb.io/herald/internal/metrics"
	"heraldlb.io/herald/internal/sockets"
)

// Responder answers pings. Its methods can be called concurrently, and do not wait for the network.
type Responder struct {
	logger   log.Logger
	requests *prometheus.CounterVec
	except   func(netip.Addr) bool // nil for no address
	hidden   atomic.Bool           // see SetHidden

	mu        sync.Mutex
	addrs     map[*family]*sockets.AddressFilter
	listeners map[string]*listener // by interface; empty without addresses
	history   history
	running   sync.WaitGroup
}

// Values of the label "result".
const (
	resultAnswered = "answered"
	resultLimited  = "limited"
	resultError    = "error"
)

// New returns a Responder without addresses.
func New(logger log.Logger, reg prometheus.Registerer) *Responder {
	f := metrics.Factory{Registerer: reg}
	r := &Responder{
		logger: logger,
		requests: f.CounterVec("herald_ping_requests_total",
			"Pings to Service addresses of this node, by result: answered, limited (more than 1,000 within a second on an interface), error (the reply could not be sent).", "protocol", "result"),
		addrs:     map[*family]*sockets.AddressFilter{ipv4: {}, ipv6: {}},
		listeners: map[string]*listener{},
		history:   history{seed: maphash.MakeSeed()},
	}
	for _, f := range []*family{ipv4, ipv6} {
		for _, result := range []string{resultAnswered, resultLimited, resultError} {
			r.requests.WithLabelValues(f.name, result)
		}
	}
	return r
}

// Except sets a function that reports whether pings of an address are ignored at the moment. It is called for each ping.
// Except must be called before Set.
func (r *Responder) Except(ignored func(netip.Addr) bool) { r.except = ignored }

// SetHidden sets whether rules keep the requests from the kernel. It then does not answer for its own addresses either.
func (r *Responder) SetHidden(hidden bool) { r.hidden.Store(hidden) }

// Set replaces the interfaces on which pings are answered, and the addresses.
func (r *Responder) Set(interfaces []string, addrs map[netip.Addr]struct{}) {
	r.mu.Lock()
	defer r.mu.Unlock()
	changed := false
	for _, filter := range r.addrs {
		changed = filter.RemoveOthers(addrs) || changed
	}
	for a := range addrs {
		if filter := r.addrs[familyOf(a)]; !filter.Has(a) {
			changed = filter.Add(a) || changed
		}
	}
	r.updateListeners(interfaces, changed)
}

// Change is Set for some addresses: it adds those that are true, and removes the others.
func (r *Responder) Change(interfaces []string, addrs map[netip.Addr]bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	changed := false
	for a, answered := range addrs {
		if filter := r.addrs[familyOf(a)]; answered {
			changed = filter.Add(a) || changed
		} else {
			changed = filter.Remove(a) || changed
		}
	}
	r.updateListeners(interfaces, changed)
}

// updateListeners listens on the interfaces while there are addresses. Called with the lock held.
func (r *Responder) updateListeners(interfaces []string, filterChanged bool) {
	if filterChanged {
		for _, l := range r.listeners {
			if l.socket != nil && r.filter(l.socket) != nil {
				l.socket.Close() // its listener opens a new one, or logs why it cannot
			}
		}
	}
	if r.addrs[ipv4].IsEmpty() && r.addrs[ipv6].IsEmpty() {
		interfaces = nil
	}
	wanted := map[string]*listener{}
	for _, name := range interfaces {
		if wanted[name] = r.listeners[name]; wanted[name] == nil {
			wanted[name] = r.listen(name)
		}
	}
	for name, l := range r.listeners {
		if wanted[name] == nil {
			l.stop()
		}
	}
	r.listeners = wanted
}

// Close stops all answers.
func (r *Responder) Close() {
	r.Set(nil, nil)
	r.running.Wait()
}

// accept parses a packet, and reports whether it is a request to answer now.
func (r *Responder) accept(b []byte, p *limiter) (q request, ok bool) {
	q, ok = parse(b)
	if !ok || !r.isNewRequest(q) || r.except != nil && r.except(q.to()) {
		return q, false
	}
	from := q.from()
	if !from.IsGlobalUnicast() && !from.IsLinkLocalUnicast() {
		return q, false
	}
	if !p.allows(time.Now()) {
		r.requests.WithLabelValues(q.name, resultLimited).Inc()
		return q, false
	}
	// The kernel answers for addresses of interfaces. In IPVS mode, kube-proxy adds all Service addresses to an
	// interface.
	kernelAnswers := !r.hidden.Load() && routeType(q.to().AsSlice()) == unix.RTN_LOCAL
	return q, !kernelAnswers && routeType(from.AsSlice()) != unix.RTN_BROADCAST
}

// isNewRequest reports whether a request is for one of the addresses, and is not a repetition caused by a routing loop.
func (r *Responder) isNewRequest(q request) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.addrs[q.family].Has(q.to()) && !r.history.repeated(q)
}

// routeType returns the type of the kernel's route to an address, for example RTN_LOCAL, or RTN_UNSPEC if there is
// none.
func routeType(a net.IP) int {
	routes, err := netlink.RouteGet(a)
	if err != nil || len(routes) == 0 {
		return unix.RTN_UNSPEC
	}
	return routes[0].Type
}
