package controller

import (
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/ipam"
	"heraldlb.io/herald/internal/reports"
	"heraldlb.io/herald/internal/service"
)

// Survey contains the addresses that a new controller would assign in a cluster. It writes nothing.
type Survey struct {
	state *state
}

// Cluster is what a controller reads, except the configuration.
type Cluster struct {
	Namespaces []corev1.Namespace
	Nodes      []corev1.Node
	APIServers []netip.Addr // addresses of the API servers
	Speakers   []v1beta1.Speaker
	Services   []corev1.Service

	EndpointSlices   []discoveryv1.EndpointSlice
	Removed, Drained []string // nodes that are assumed to be so
}

// NewSurvey computes the assignments of a controller of this class (see service.Of). cfg must have been made from r.
func NewSurvey(class string, cfg *config.Config, r config.Resources, c Cluster) Survey {
	f := facts{config: cfg, pools: poolsInForce(cfg, r.Pools), nodes: pointers(c.Nodes)}
	f.services = func() []*corev1.Service { return pointers(c.Services) }
	notReady := map[string]bool{}
	for i, n := range f.nodes {
		notReady[n.Name] = !nodeReady(n)
		if slices.Contains(c.Drained, n.Name) {
			f.nodes[i] = n.DeepCopy()
			metav1.SetMetaDataAnnotation(&f.nodes[i].ObjectMeta, cluster.AnnotationDrain, "true")
		}
	}
	f.speakers = reports.SpeakersOf(pointers(c.Speakers), func(name string) bool { return !notReady[name] })

	b := newState(class)
	b.hasSpeakers = len(c.Speakers) > 0 // where the configuration is a ConfigMap, speakers have no CRDs for their reports
	b.setEndpoints(c.EndpointSlices)
	b.configure(f)
	b.read(f, pointers(c.Namespaces), c.APIServers)
	for _, name := range c.Removed {
		b.notify(func(p part) { p.setNode(&corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: name}}) })
	}
	return Survey{b}
}

func pointers[T any](all []T) (out []*T) {
	for i := range all {
		out = append(out, &all[i])
	}
	return out
}

// Holding returns the addresses that a Service would hold, and the reason if it would lack any.
func (s Survey) Holding(key types.NamespacedName) (service.Addresses, *service.Refusal) {
	e := s.state.services[key]
	if e == nil {
		return nil, nil
	}
	return e.addresses, e.refusal
}

// Considered returns what each pool could assign to a Service.
func (s Survey) Considered(key types.NamespacedName) []ipam.Considered {
	e := s.state.services[key]
	if e == nil {
		return nil
	}
	return s.state.alloc.Consider(e.req)
}
