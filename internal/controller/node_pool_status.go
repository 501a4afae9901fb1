package controller

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strconv"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/ipam"
	"heraldlb.io/herald/internal/service"
	"heraldlb.io/herald/internal/text"
)

// This file computes the status of pools with addresses of nodes, and of their Services.

// setNodePoolStatus sets the counts and the condition Available in the status of such a pool.
func (b *state) setNodePoolStatus(pool *config.Pool, status *v1beta1.IPAddressPoolStatus) {
	status.IPv4 = b.nodeCounts(pool, corev1.IPv4Protocol)
	status.IPv6 = b.nodeCounts(pool, corev1.IPv6Protocol)
	c := metav1.Condition{Type: conditionAvailable, Status: metav1.ConditionFalse}
	switch unsafe := b.nodePools.whyUnsafe(); {
	case pool.Drain:
		c.Reason, c.Message = string(ipam.PoolDraining), poolDraining
	case unsafe != nil:
		c.Reason, c.Message = string(unsafe.Reason), text.Sentence(unsafe.Message)
	case status.IPv4 == nil && status.IPv6 == nil:
		c.Reason, c.Message = string(ipam.NoNodes), "The pool selects no node that has an address: check its spec.nodes"
	default:
		c.Status, c.Reason = metav1.ConditionTrue, reasonAddressesAvailable
		c.Message = "Services can use the addresses of nodes"
	}
	*meta.FindStatusCondition(status.Conditions, conditionAvailable) = c
}

// nodeCounts counts the addresses of a family, or returns nil if the pool has none. Assigned addresses stay available,
// for other ports.
func (b *state) nodeCounts(pool *config.Pool, f corev1.IPFamily) *v1beta1.AddressCounts {
	all := distinct(slices.Collect(maps.Values(b.nodePools.selected(pool.Nodes, f))))
	if len(all) == 0 {
		return nil
	}
	assigned := map[netip.Addr]bool{}
	for key := range b.nodePools.services {
		for _, l := range b.services[key].leases {
			if l.Pool == pool.Name && service.FamilyOf(l.Addr) == f {
				assigned[l.Addr] = true
			}
		}
	}
	total := strconv.Itoa(len(all))
	return &v1beta1.AddressCounts{Total: total, Available: total, Assigned: int64(len(assigned))}
}

// announced returns service.ConditionAnnounced of a Service that has addresses of nodes. Their kernels announce them,
// so it is True if they can pass traffic on to a pod. While that is unknown, the condition stays as it is.
func (p *nodePools) announced(e *serviceState, pool *config.Pool) *metav1.Condition {
	served, known := p.withEndpoints(e)
	if !known || pool.Nodes == nil {
		return e.announced
	}
	listed := addrsOf(e.leases)
	for _, f := range e.req.Families {
		for name, addr := range p.selected(pool.Nodes, f) {
			if slices.Contains(listed, addr) && served.Of(addr).ServedBy(name) {
				return &metav1.Condition{
					Type: service.ConditionAnnounced, Status: metav1.ConditionTrue, Reason: service.ReasonAnnounced,
					Message: "The nodes announce their own addresses",
				}
			}
		}
	}
	c := &metav1.Condition{Type: service.ConditionAnnounced, Status: metav1.ConditionFalse}
	c.Reason, c.Message = v1beta1.ReasonNoEndpoints, "The Service has no ready endpoint"
	if served.Of(listed[0]).HasEndpoint() {
		c.Reason = v1beta1.ReasonNoEligibleNode
		c.Message = fmt.Sprintf("No working node of pool %s has an endpoint, and externalTrafficPolicy is Local: "+
			"run a pod on one of them, or use the policy Cluster", pool.Name)
	}
	return c
}
