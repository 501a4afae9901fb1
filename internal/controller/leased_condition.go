package controller

import (
	"fmt"
	"net/netip"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/problem"
	"heraldlb.io/herald/internal/service"
)

// updateLeased updates service.ConditionLeased of all Services. If a Service waits for another lease than the one that
// it has, the condition is about the new one.
func (p *leasePart) updateLeased(all []*lease, now time.Time) {
	of := map[*serviceState]*lease{}
	for _, l := range all {
		for _, e := range l.services {
			if of[e] == nil || l.ordered {
				of[e] = l
			}
		}
	}
	p.conditions.update(p.state, func(e *serviceState) *metav1.Condition {
		if of[e] == nil {
			return nil
		}
		return p.leasedCondition(of[e], p.condition(e), now)
	})
}

func (p *leasePart) condition(e *serviceState) *metav1.Condition { return p.conditions.get(p.state, e) }

// leasedCondition returns the condition of a Service with a lease. shown is the one that it has, or nil.
func (p *leasePart) leasedCondition(l *lease, shown *metav1.Condition, now time.Time) *metav1.Condition {
	c := &metav1.Condition{Type: service.ConditionLeased, Status: metav1.ConditionFalse}
	client := fmt.Sprintf("MAC address %s and host name %s", l.MAC, l.Hostname)
	why := ""
	switch r := l.report; {
	case r.State == v1beta1.LeaseBound && r.Address == l.Address && l.Declined != l.Address:
		if r.Domain != "" {
			client += "." + r.Domain
		}
		c.Status, c.Reason = metav1.ConditionTrue, string(v1beta1.LeaseBound)
		c.Message = fmt.Sprintf("DHCP server %s leases %s to %s", r.Server, l.Address, client)
		return c
	case l.Declined != "" && (r.State == v1beta1.LeaseBound || r.State == v1beta1.LeaseOfferDeclined):
		declined, _ := netip.ParseAddr(l.Declined) // applyReport has removed an invalid one
		c.Reason = string(v1beta1.LeaseOfferDeclined)
		why = fmt.Sprintf("the DHCP server offers %v, but %s", declined, p.obstacle(declined))
	case r.State != "" && r.State != v1beta1.LeaseBound:
		c.Reason, why = string(r.State), fmt.Sprintf("node %s reports that %s", r.Node, r.Message)
	case l.abandoned(now):
		c.Reason, why = service.ReasonNotReported, "no speaker asks the DHCP server"
	case shown != nil && !l.ordered: // a new leader or a new owner has no report yet
		return shown
	default:
		c.Status, c.Reason = metav1.ConditionUnknown, service.ReasonRequesting
		c.Message = "Asking the DHCP server for a lease with " + client
		return c
	}
	remedy := problem.NotLeased.Of(c.Reason).Remedy
	what := "There is no lease for " + client
	switch {
	case l.ordered:
	case l.Expires == nil:
		what = fmt.Sprintf("The Service keeps %s, but its lease for %s is not renewed", l.Address, client)
	case now.Before(l.Expires.Time):
		what = fmt.Sprintf("The Service keeps %s, but its lease for %s is not renewed, and ends at %s",
			l.Address, client, l.Expires.UTC().Format(time.RFC3339))
	default:
		c.Reason = service.ReasonLeaseExpired
		what = fmt.Sprintf("The Service keeps %s, but its lease for %s ended at %s",
			l.Address, client, l.Expires.UTC().Format(time.RFC3339))
	}
	if c.Message = what + ": " + why; remedy != "" {
		c.Message += ": " + remedy
	}
	return c
}
