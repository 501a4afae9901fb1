package controller

import (
	"fmt"
	"maps"
	"reflect"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/reports"
	"heraldlb.io/herald/internal/service"
	"heraldlb.io/herald/internal/text"
)

// updateEgress updates service.ConditionEgress of all Services, from what speakers report about their pods.
func (c *Controller) updateEgress() {
	if c.speakers == nil || !c.assigning || !c.speakers.synced() {
		return
	}
	reports := map[types.NamespacedName]map[string][]string{} // the nodes by problem
	for _, speaker := range c.speakers.all() {
		for _, r := range speaker.Status.Egress {
			key := types.NamespacedName{Namespace: r.Namespace, Name: r.Name}
			if reports[key] == nil {
				reports[key] = map[string][]string{}
			}
			reports[key][r.Problem] = append(reports[key][r.Problem], speaker.Name)
		}
	}
	for key, e := range c.state.services {
		if next := egressCondition(e, reports[key]); !reflect.DeepEqual(next, e.egress) {
			e.egress = next
			c.state.markChanged(key)
		}
	}
}

// egressCondition returns the condition of a Service, or nil if its pods do not use its addresses. nodes has the nodes with pods by problem.
func egressCondition(e *serviceState, nodes map[string][]string) *metav1.Condition {
	c := &metav1.Condition{Type: service.ConditionEgress, Status: metav1.ConditionFalse}
	policy, refusal := service.Egress(e.svc)
	if refusal != nil {
		c.Reason, c.Message = string(refusal.Reason), text.Sentence(refusal.Message)
		return c
	}
	if e.nodePool != "" && (policy == v1beta1.EgressPreferred || policy == v1beta1.EgressRequired) {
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
	c.Message = "Connections of the pods out of the cluster come from " + text.Join(addrsOf(e.leases), " and ")
	return c
}
