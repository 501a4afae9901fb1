package leases

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/network"
)

// Reports returns what this node reports about leases, given the results of its requests.
func (p *Planner) Reports(results map[network.MAC]network.LeaseResult) (all []v1beta1.LeaseReport) {
	for mac, t := range p.tasks {
		r := t.outcome(results[mac])
		if r.State == "" || t.unlisted {
			continue
		}
		report := v1beta1.LeaseReport{
			MAC: t.MAC, Requested: textOf(t.Addr), State: r.State,
			Assists: t.request != nil && t.request.Action == network.RenewLease,
			Address: textOf(r.Addr), Server: textOf(r.Server), Domain: r.Domain, Message: r.Message,
		}
		if !r.Expires.IsZero() {
			report.Expires = new(metav1.NewTime(r.Expires.Truncate(time.Second)))
		}
		all = append(all, report)
	}
	slices.SortFunc(all, func(x, y v1beta1.LeaseReport) int { return cmp.Compare(x.MAC, y.MAC) })
	return all[:min(len(all), v1beta1.MaxLeaseReports)]
}

// outcome combines the result of the task's request with its obstacle.
func (t *task) outcome(r network.LeaseResult) network.LeaseResult {
	moved := r.State == v1beta1.LeaseBound && t.request != nil && !t.request.Addr.IsValid()
	if t.obstacle.State == "" || moved || r.State == v1beta1.LeaseReleased {
		return r
	}
	both := t.obstacle
	if r.Message != "" {
		both.Message += ", and " + r.Message
	}
	return both
}

// textOf returns an address as text, which is empty for the zero Addr.
func textOf(addr netip.Addr) string {
	if !addr.IsValid() {
		return ""
	}
	return addr.String()
}
