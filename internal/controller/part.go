package controller

import (
	"iter"
	"maps"
	"net/netip"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/reports"
	"heraldlb.io/herald/internal/service"
)

// part does one job of the controller. It has its own state and conditions, and knows no other part. Like state it
// writes nothing and reads no clock. The state calls each method on all parts, in the order of newParts. A part embeds
// basePart, which has defaults for all methods.
type part interface {
	// These are called at once after a change. The state serves the waiting Services afterwards.
	setNode(n *corev1.Node) // a deleted one has only its name
	setSpeakers(all reports.Speakers)
	setEndpoints(key types.NamespacedName) // of one Service, or with the zero key of all

	// needsEndpoints reports whether the part needs EndpointSlices with this configuration. It reads no state.
	needsEndpoints(r config.Resources) bool
	// configure is called with the pools of a new configuration, and returns them as they are to be in force.
	configure(f *facts) []config.Pool
	// update is called at most reviewPause after any change. It returns after which time to call it again although
	// nothing happens; 0 for never.
	update(f *facts) (again time.Duration)

	// keeps returns addresses that a Service is to show for now, although it no longer wants them.
	keeps(e *serviceState) service.Addresses
	// replaces reports whether the part gets another address in place of one that a host outside the cluster has.
	replaces(addr netip.Addr) bool

	// condition returns the part's condition of a Service, or nil. After a change, the part calls markChanged.
	condition(e *serviceState) *metav1.Condition
	// addStatus adds the part's fields to the status of a pool.
	addStatus(pool *v1beta1.IPAddressPool, s *v1beta1.IPAddressPoolStatus)
	// metrics returns the part's series of partMetrics.
	metrics(now time.Time) []prometheus.Metric
}

var partMetrics = []*prometheus.Desc{leasesMetric}

// newParts returns all parts.
func newParts(b *state) []part {
	base := basePart{b}
	return []part{&prefixPart{basePart: base}, newLeasePart(base), newNodePart(base), newEgressPart(base)}
}

// partOf returns the part of type P.
func partOf[P part](b *state) (found P) {
	for _, p := range b.parts {
		if one, ok := p.(P); ok {
			found = one
		}
	}
	return found
}

// conditionEvents are the reasons of the events when a condition becomes False, and True again.
var conditionEvents = map[string]struct{ failed, recovered string }{
	service.ConditionReachable: {eventNotReachable, eventReachable},
	service.ConditionLeased:    {eventNotLeased, eventLeased},
}

// basePart gives a part the state, and methods that do nothing.
type basePart struct{ state *state }

func (basePart) setNode(*corev1.Node)                                           {}
func (basePart) setSpeakers(reports.Speakers)                                   {}
func (basePart) setEndpoints(types.NamespacedName)                              {}
func (basePart) needsEndpoints(config.Resources) bool                           { return false }
func (basePart) configure(f *facts) []config.Pool                               { return f.pools }
func (basePart) update(*facts) time.Duration                                    { return 0 }
func (basePart) keeps(*serviceState) service.Addresses                          { return nil }
func (basePart) replaces(netip.Addr) bool                                       { return false }
func (basePart) condition(*serviceState) *metav1.Condition                      { return nil }
func (basePart) addStatus(*v1beta1.IPAddressPool, *v1beta1.IPAddressPoolStatus) {}
func (basePart) metrics(time.Time) []prometheus.Metric                          { return nil }

// facts is what parts read, apart from the state.
type facts struct {
	now     time.Time
	cluster string // the UID of kube-system

	config  *config.Config
	pools   []config.Pool // see poolsInForce
	objects map[queueKey]configObject

	nodes    []*corev1.Node
	services func() []*corev1.Service // also before the state has them

	speakers reports.Speakers
	// acting means that the speakers' reports have been read, and that they follow this controller's decisions.
	acting bool
}

// configure puts the pools of a new configuration in force.
func (b *state) configure(f facts) {
	for _, p := range b.parts {
		f.pools = p.configure(&f)
	}
	b.updatePools(f.pools)
}

// updateParts calls part.update, and returns the earliest time.
func (b *state) updateParts(f facts) (again time.Duration) {
	for _, p := range b.parts {
		again = sooner(again, p.update(&f))
	}
	b.unreviewed = map[types.NamespacedName]bool{}
	return again
}

// sooner returns the shorter of two times. A time that is not positive means never.
func sooner(x, y time.Duration) time.Duration {
	if y > 0 && (x <= 0 || y < x) {
		return y
	}
	return x
}

// notify passes a change to all parts.
func (b *state) notify(change func(part)) {
	for _, p := range b.parts {
		change(p)
	}
	b.allocateWaiting()
}

func (b *state) updateSpeakers(all reports.Speakers) { b.notify(func(p part) { p.setSpeakers(all) }) }

// conditionSet has one type of condition for all Services, which a part derives from the speakers' reports.
type conditionSet struct {
	kind string
	of   map[*serviceState]*metav1.Condition // nil until the first update
}

// get returns the condition of a Service, or nil. Until there are reports, that of an earlier leader stays.
func (s *conditionSet) get(b *state, e *serviceState) *metav1.Condition {
	if s.of == nil && b.hasSpeakers {
		return meta.FindStatusCondition(e.svc.Status.Conditions, s.kind)
	}
	return s.of[e]
}

// update replaces the conditions. some are the Services that the part knows something about. next is called for any other one only
// if it has the condition or has changed, so that one change does not cost a walk over all.
func (s *conditionSet) update(b *state, some iter.Seq[types.NamespacedName], next func(*serviceState) *metav1.Condition) {
	keys := maps.Clone(b.unreviewed)
	if s.of == nil {
		some = maps.Keys(b.services)
	}
	for key := range some {
		keys[key] = true
	}
	for e := range s.of {
		keys[e.key] = true
	}
	of := map[*serviceState]*metav1.Condition{}
	for key := range keys {
		e := b.services[key]
		if e == nil {
			continue
		}
		c := next(e)
		if c != nil {
			of[e] = c
		}
		if !sameCondition(c, s.get(b, e)) {
			b.markChanged(key)
		}
	}
	s.of = of
}
