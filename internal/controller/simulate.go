package controller

import (
	"net/netip"
	"slices"
	"time"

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

	// Only pools with addresses of nodes depend on these.
	EndpointSlices   []discoveryv1.EndpointSlice
	Removed, Drained []string // nodes that are assumed to be so
}

// NewSurvey computes the assignments of a controller of this class (see service.Of). cfg must have been made from r.
func NewSurvey(class string, cfg *config.Config, r config.Resources, cluster Cluster) Survey {
	b := newState(class)
	for i := range cluster.Namespaces {
		b.updateNamespace(cluster.Namespaces[i].Name, cluster.Namespaces[i].Labels)
	}
	for i := range cluster.Nodes {
		b.updateNode(&cluster.Nodes[i])
		if len(cluster.Speakers) == 0 { // where the configuration is a ConfigMap, speakers have no CRDs for their reports
			b.presumeSubnets(&cluster.Nodes[i])
		}
	}
	var subnets []netip.Prefix
	for i := range cluster.Speakers {
		subnets = append(subnets, subnetsOf(&cluster.Speakers[i])...)
	}
	if slices.ContainsFunc(cfg.Pools, config.Pool.OnNodes) {
		b.nodePools.survey(cluster)
	}
	b.updateSubnets(subnets)
	b.updateAPIServers(cluster.APIServers)
	all := make([]*corev1.Service, len(cluster.Services))
	for i := range cluster.Services {
		all[i] = &cluster.Services[i]
	}
	prefixes := prefixesIn(cfg, cluster, all)
	b.onNodes = prefixes.OnNodes
	b.updatePools(config.WithPrefixes(poolsInForce(cfg, r.Pools), prefixes.Current()))
	b.start(all, time.Time{})
	return Survey{b}
}

// survey reads the Speakers and endpoints of a cluster whose Nodes are known, and applies its assumptions.
func (p *nodePools) survey(c Cluster) {
	var speakers []*v1beta1.Speaker
	for i := range c.Speakers {
		speakers = append(speakers, &c.Speakers[i])
	}
	p.setSpeakers(speakers, reports.SpeakersOf(speakers, func(name string) bool { return !p.nodes[name].notReady }))
	endpoints := cluster.EndpointsByService(c.EndpointSlices)
	p.endpoints = func(key types.NamespacedName) []cluster.Endpoints { return endpoints[key] }
	for _, name := range c.Drained {
		n := p.nodes[name]
		n.leaving = true
		p.nodes[name] = n
	}
	for _, name := range c.Removed {
		delete(p.nodes, name)
	}
}

// prefixesIn returns the prefixes that pools have or would have in a cluster.
func prefixesIn(cfg *config.Config, cluster Cluster, services []*corev1.Service) (p reports.Prefixes) {
	if !slices.ContainsFunc(cfg.Pools, config.Pool.FollowsNodes) {
		return p
	}
	speakers := map[string]*v1beta1.Speaker{}
	for i := range cluster.Speakers {
		speakers[cluster.Speakers[i].Name] = &cluster.Speakers[i]
	}
	nodes := map[string]reports.NodePrefixes{}
	for i := range cluster.Nodes {
		node := &cluster.Nodes[i]
		if speaker := speakers[node.Name]; speaker != nil {
			nodes[node.Name] = reports.PrefixesOf(speaker, node)
		} else {
			nodes[node.Name] = reports.PrefixesOfNode(node)
		}
	}
	p.Recall(cfg, services)
	p.Update(cfg, nodes, 0, time.Time{})
	return p
}

// Holding returns the addresses that a Service would hold, and the reason if it would lack any.
func (s Survey) Holding(key types.NamespacedName) ([]ipam.Lease, *service.Refusal) {
	e := s.state.services[key]
	if e == nil {
		return nil, nil
	}
	return e.leases, e.refusal
}

// OnNodes reports whether the addresses of Holding are those of nodes, which nothing announces.
func (s Survey) OnNodes(key types.NamespacedName) bool {
	e := s.state.services[key]
	return e != nil && e.nodePool != ""
}

// ServedOnNodes returns the Services that would answer at each address of a node, sorted.
func (s Survey) ServedOnNodes() map[netip.Addr][]string {
	out := map[netip.Addr][]string{}
	for key, e := range s.state.services {
		if e.nodePool == "" || e.announced != nil && e.announced.Status == metav1.ConditionFalse {
			continue
		}
		for _, l := range e.leases {
			out[l.Addr] = append(out[l.Addr], key.String())
		}
	}
	for _, services := range out {
		slices.Sort(services)
	}
	return out
}

// Considered returns what each pool could assign to a Service.
func (s Survey) Considered(key types.NamespacedName) []ipam.Considered {
	e := s.state.services[key]
	if e == nil || s.state.nodePools.services[key] { // then the refusal says everything
		return nil
	}
	return s.state.alloc.Consider(e.req)
}
