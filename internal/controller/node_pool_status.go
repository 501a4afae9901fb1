package controller

import (
	"fmt"
	"net/netip"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/service"
)

// This file computes the status of pools with addresses of nodes, and of their Services.

// addStatus lists the ports in use, which admission policies read.
func (p *nodePart) addStatus(pool *v1beta1.IPAddressPool, s *v1beta1.IPAddressPoolStatus) {
	all := p.state.alloc.PortsInUse(pool.Name)
	s.PortsInUse = all[:min(len(all), v1beta1.MaxPortsInUse)]
}

// condition returns service.ConditionAnnounced. If the Service also has addresses that speakers announce, the condition
// is about those, unless only the addresses of nodes have a problem.
func (p *nodePart) condition(e *serviceState) *metav1.Condition {
	listed := e.addresses.From(service.OnNode)
	if len(listed) == 0 {
		return nil
	}
	c := p.announced(e, listed)
	if c != nil && len(listed) < len(e.addresses) && c.Reason != v1beta1.ReasonNoEligibleNode {
		return nil
	}
	return c
}

// announced returns that condition for addresses of nodes. Their kernels announce them, so it is True if they can pass
// traffic on to a pod. While that is unknown, the condition stays as it is.
func (p *nodePart) announced(e *serviceState, listed service.Addresses) *metav1.Condition {
	served, known := p.state.withEndpoints(e)
	if !known {
		return service.Announced(e.svc)
	}
	for name, n := range p.nodes {
		serves := func(h service.Held) bool { return n.has(h.Addr) && served.Of(h.Addr).ServedBy(name) }
		if slices.ContainsFunc(listed, serves) {
			return &metav1.Condition{
				Type: service.ConditionAnnounced, Status: metav1.ConditionTrue, Reason: service.ReasonAnnounced,
				Message: "The nodes announce their own addresses",
			}
		}
	}
	c := &metav1.Condition{Type: service.ConditionAnnounced, Status: metav1.ConditionFalse}
	c.Reason, c.Message = v1beta1.ReasonNoEndpoints, "The Service has no ready endpoint"
	if served.Of(listed[0].Addr).HasEndpoint() {
		c.Reason = v1beta1.ReasonNoEligibleNode
		c.Message = fmt.Sprintf("No working node of pool %s has an endpoint, and externalTrafficPolicy is Local: "+
			"run a pod on one of them, or use the policy Cluster", listed[0].Pool)
	}
	return c
}

// ServedOnNodes returns the Services that would answer at each address of a node, sorted.
func (s Survey) ServedOnNodes() map[netip.Addr][]string {
	out := map[netip.Addr][]string{}
	for key, e := range s.state.services {
		listed := e.addresses.From(service.OnNode)
		if len(listed) == 0 || partOf[*nodePart](s.state).announced(e, listed).Status == metav1.ConditionFalse {
			continue
		}
		for _, h := range listed {
			out[h.Addr] = append(out[h.Addr], key.String())
		}
	}
	for _, services := range out {
		slices.Sort(services)
	}
	return out
}
