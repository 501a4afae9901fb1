package controller

import (
	"net/netip"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/reports"
	"heraldlb.io/herald/internal/service"
)

// reachableCondition returns the condition service.ConditionReachable of a Service with these addresses, or nil if no node has probed them. If
// unsettled is true, the condition should be written only if it stays.
func reachableCondition(addrs []netip.Addr, all []reports.Attempt, announcements []reports.Announcement, e *serviceState) (c *metav1.Condition, unsettled bool) {
	if service.AdmitsNobody(e.svc) {
		return &metav1.Condition{Type: service.ConditionReachable, Status: metav1.ConditionFalse, Reason: service.ReasonNoClients,
			Message: "spec.loadBalancerSourceRanges admits no client on a network: " + strings.Join(e.svc.Spec.LoadBalancerSourceRanges, ", ")}, false
	}
	if len(all) == 0 && e.reachable == nil {
		return nil, false
	}
	c = &metav1.Condition{Type: service.ConditionReachable, Status: metav1.ConditionTrue, Reason: string(v1beta1.ResultReached)}
	var messages []string
	for _, addr := range addrs {
		r := reports.ReachOf(slices.DeleteFunc(slices.Clone(all), func(a reports.Attempt) bool { return a.Address != addr.String() }))
		status, reason := metav1.ConditionFalse, string(r.Result)
		switch r.Result {
		case v1beta1.ResultReached:
			status = metav1.ConditionTrue
		case v1beta1.ResultFound, "":
			status, reason = metav1.ConditionUnknown, service.ReasonNotTried
		}
		if c.Status == metav1.ConditionTrue || c.Status == metav1.ConditionUnknown && status == metav1.ConditionFalse {
			c.Status, c.Reason = status, reason
		}
		unsettled = unsettled || r.Result == ""
		message := r.Describe(addr.String())
		if status == metav1.ConditionFalse {
			if why := r.Why(slices.DeleteFunc(slices.Clone(announcements), func(a reports.Announcement) bool { return a.Address != addr.String() })); why != "" {
				message += ": " + why
			}
		}
		messages = append(messages, message)
	}
	c.Message = strings.Join(messages, "; ")
	// During heraldctl test, all nodes try, also through other routers. That is no news about the Service.
	tested := slices.ContainsFunc(all, func(a reports.Attempt) bool {
		return a.Request != "" && a.State == reports.Current && a.Result != v1beta1.ResultSkipped
	})
	if tested && c.Status == metav1.ConditionTrue && e.reachable != nil && e.reachable.Status == c.Status {
		c.Message = e.reachable.Message
	}
	return c, unsettled
}
