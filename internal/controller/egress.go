package controller

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/reports"
	"heraldlb.io/herald/internal/service"
	"heraldlb.io/herald/internal/text"
)

// egressPart derives service.ConditionEgress from what speakers report about the pods of Services.
type egressPart struct {
	basePart
	conditions conditionSet
}

func newEgressPart(base basePart) *egressPart {
	return &egressPart{base, conditionSet{kind: service.ConditionEgress}}
}

func (p *egressPart) update(f *facts) time.Duration {
	if f.acting {
		nodes := f.speakers.Egress()
		p.conditions.update(p.state, maps.Keys(nodes), func(e *serviceState) *metav1.Condition { return egressCondition(e, nodes[e.key]) })
	}
	return 0
}

func (p *egressPart) condition(e *serviceState) *metav1.Condition {
	return p.conditions.get(p.state, e)
}

// egressCondition returns the condition of a Service, or nil if its pods do not use its addresses. nodes has the nodes with pods by problem.
func egressCondition(e *serviceState, nodes map[string][]string) *metav1.Condition {
	c := &metav1.Condition{Type: service.ConditionEgress, Status: metav1.ConditionFalse}
	policy, refusal := service.Egress(e.svc)
	if refusal != nil {
		c.Reason, c.Message = string(refusal.Reason), text.Sentence(refusal.Message)
		return c
	}
	requested := policy == v1beta1.EgressPreferred || policy == v1beta1.EgressRequired
	if requested && len(e.addresses) > 0 && len(sourcesOf(e)) == 0 {
		c.Reason = service.ReasonEgressIncomplete
		c.Message = "Egress does not cover the addresses of nodes: request another pool, or remove " + service.AnnotationEgress
		return c
	}
	if len(nodes) == 0 {
		return nil
	}
	var problems []string
	for _, problem := range slices.Sorted(maps.Keys(nodes)) {
		if problem != "" {
			problems = append(problems, fmt.Sprintf("%s: %s", reports.Nodes(nodes[problem]), problem))
		}
	}
	if len(problems) > 0 {
		c.Reason, c.Message = service.ReasonEgressIncomplete, "Pods do not use the Service's addresses: "+shorten(problems)
		return c
	}
	c.Status, c.Reason = metav1.ConditionTrue, service.ReasonEgress
	c.Message = "Connections of the pods out of the cluster come from " + text.Join(sourcesOf(e), " and ")
	return c
}

// sourcesOf returns the addresses that the pods of a Service use: the first virtual one of each family.
func sourcesOf(e *serviceState) (sources []netip.Addr) {
	for _, h := range e.addresses.From(service.Virtual) {
		if !slices.ContainsFunc(sources, func(addr netip.Addr) bool { return addr.Is4() == h.Addr.Is4() }) {
			sources = append(sources, h.Addr)
		}
	}
	return sources
}
