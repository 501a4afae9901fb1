package controller

import (
	"fmt"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/problem"
	"heraldlb.io/herald/internal/service"
)

// updateLeased updates service.ConditionLeased of all Services. If a Service waits for another lease than the one that
// it has, the condition is about the new one.
func (p *leasePart) updateLeased(all []*lease, now time.Time) {
	of := map[*serviceState]*lease{}
	var keys []types.NamespacedName
	for _, l := range all {
		for _, e := range l.services {
			if of[e] == nil || l.ordered {
				of[e], keys = l, append(keys, e.key)
			}
		}
	}
	p.conditions.update(p.state, slices.Values(keys), func(e *serviceState) *metav1.Condition {
		if of[e] == nil {
			return nil
		}
		shown := p.condition(e)
		c := p.leasedCondition(of[e], shown, now)
		if c != shown && of[e].ignored != "" {
			c.Message += ". " + of[e].ignored
		}
		return c
	})
}

func (p *leasePart) condition(e *serviceState) *metav1.Condition { return p.conditions.get(p.state, e) }

// leasedCondition returns the condition of a Service with a lease. shown is the one that it has, or nil.
func (p *leasePart) leasedCondition(l *lease, shown *metav1.Condition, now time.Time) *metav1.Condition {
	c := &metav1.Condition{Type: service.ConditionLeased, Status: metav1.ConditionFalse}
	client := fmt.Sprintf("MAC address %s and host name %s", l.MAC, l.Hostname)
	why := ""
	switch r := l.report; {
	case l.isBound():
		if r.Domain != "" {
			client += "." + r.Domain
		}
		c.Status, c.Reason = metav1.ConditionTrue, string(v1beta1.LeaseBound)
		c.Message = fmt.Sprintf("DHCP server %s leases %s to %s", r.Server, l.Address, client)
		return c
	case r.State == v1beta1.LeaseBound || r.State == v1beta1.LeaseOfferDeclined:
		c.Reason, why = string(v1beta1.LeaseOfferDeclined), p.whyDeclined(l)
	case l.fails():
		c.Reason, why = string(r.State), l.reported()
	case l.abandoned(now):
		c.Reason, why = service.ReasonNotReported, "no speaker asks the DHCP server"
	case shown != nil && !l.ordered: // a new leader or a new owner has no report yet
		return shown
	default:
		c.Status, c.Reason = metav1.ConditionUnknown, service.ReasonRequesting
		c.Message = "Asking the DHCP server for a lease with " + client
		return c
	}
	remedy := strings.ReplaceAll(problem.NotLeased.Of(c.Reason).Remedy, problem.Pool, l.table.pool)
	what := "There is no lease for " + client
	switch {
	case l.queued:
		what += ", because the pool must first release another one"
	case l.ordered:
	case l.lost():
		what = fmt.Sprintf("The Service keeps %s, but its lease for %s has lost its subnet", l.Address, client)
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

// reported returns the last report about a failure, as a clause.
func (l *lease) reported() string {
	return fmt.Sprintf("node %s reports that %s", l.report.Node, l.report.Message)
}

// whyDeclined returns why a lease does not take the address of its last report, as a clause.
func (p *leasePart) whyDeclined(l *lease) string {
	offered, why := addrOf(l.report.Address), l.reported()
	if obstacle := p.obstacle(offered); offered.IsValid() && obstacle != "" {
		why = fmt.Sprintf("the DHCP server offers %v, but %s", offered, obstacle)
	} else if l.report.Message == "" {
		why = fmt.Sprintf("the DHCP server offers %v, which was in use", offered)
	}
	if !l.table.mayDecline(offered) {
		why += fmt.Sprintf(", and the pool declines no more than %d addresses a day", maxDeclines)
	}
	return why
}
