package controller

import (
	"fmt"
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/ipam"
	"heraldlb.io/herald/internal/kube"
	"heraldlb.io/herald/internal/service"
)

// Reasons of events.
const (
	eventAddressAnnounced      = "AddressAnnounced"
	eventAddressAssigned       = "AddressAssigned"
	eventAddressReleased       = "AddressReleased"
	eventAddressConflict       = "AddressConflict"
	eventAddressReplaced       = "AddressReplaced"
	eventAllocationFailed      = "AllocationFailed"
	eventAnnotationIgnored     = "AnnotationIgnored"
	eventNotAnnounced          = "NotAnnounced"
	eventNotReachable          = "NotReachable"
	eventReachable             = "Reachable"
	eventWriteUndone           = "WriteUndone"
	eventWriteRefused          = "WriteRefused"
	eventConfigurationRejected = "ConfigurationRejected"
	eventConfigurationAccepted = "ConfigurationAccepted"
)

// event is one change by a write. It becomes an event and a log line.
type event struct {
	warning         bool
	reason, message string
	addrs           []netip.Addr
	cause           string // reason of a refusal
}

// note adds an event about one address that the next write records, unless there is one already. The format must begin with the
// address.
func (e *serviceState) note(reason, format string, addr netip.Addr, args ...any) {
	n := event{reason != eventAddressReleased, reason, fmt.Sprintf(format, append([]any{addr}, args...)...), []netip.Addr{addr}, ""}
	if !slices.ContainsFunc(e.notes, func(x event) bool { return x.message == n.message }) {
		e.notes = append(e.notes, n)
	}
}

// eventsOf returns the changes that a write makes to a Service: assigned and released addresses, a new reason for missing ones, and whether
// clients reach them.
func eventsOf(e serviceState, want kube.ServiceStatus) (all []event) {
	explained := map[netip.Addr]bool{}
	for _, n := range e.notes {
		explained[n.addrs[0]] = true
		if !slices.Contains(want.Addresses, n.addrs[0]) { // else it was lost and returned before a write showed it
			all = append(all, n)
		}
	}
	if !want.OthersIngress {
		for _, h := range e.before() {
			if !explained[h.Addr] && !slices.Contains(want.Addresses, h.Addr) {
				all = append(all, event{false, eventAddressReleased, e.released(h), []netip.Addr{h.Addr}, ""})
			}
		}
	}
	gained := slices.DeleteFunc(slices.Clone(e.addresses), func(l service.Held) bool { return e.shows(l.Addr) })
	if len(gained) > 0 {
		why := ""
		if e.passed != "" {
			why = ", because others have none for it: " + e.passed
		}
		all = append(all, event{false, eventAddressAssigned, "Assigned " + service.FormatAddresses(gained) + why, gained.Addrs(), ""})
	}
	allocated := want.Condition(service.ConditionAllocated)
	if c, had := allocated, service.Condition(e.svc); c != nil && c.Status == metav1.ConditionFalse &&
		!ipam.Pending(service.Reason(c.Reason)) && (had == nil || had.Status != c.Status || had.Reason != c.Reason) {
		all = append(all, event{true, eventAllocationFailed, c.Message, nil, c.Reason})
	}
	for _, ignored := range e.req.Ignored {
		if allocated != nil && !slices.Contains(e.req.Recorded.Ignored, ignored.Name) {
			all = append(all, event{true, eventAnnotationIgnored, ignored.String(), nil, ""})
		}
	}
	all = append(all, e.announcedEvents(want.Condition(service.ConditionAnnounced))...)
	for _, c := range want.Conditions {
		if reasons, has := conditionEvents[c.Type]; has {
			had := meta.FindStatusCondition(e.svc.Status.Conditions, c.Type)
			all = append(all, failureEvents(&c, had, reasons.failed, reasons.recovered)...)
		}
	}
	return all
}

// before returns the addresses that a Service shows, and those that a standby controller has removed without an event.
func (e *serviceState) before() service.Addresses {
	removed := slices.DeleteFunc(slices.Clone(e.req.Recorded.Addresses), func(h service.Held) bool {
		return h.Origin == service.Virtual || e.shows(h.Addr)
	})
	return slices.Concat(e.req.Held, removed)
}

// failureEvents returns the event about a condition, which replaces had, if it has a new reason to be False or is True
// again.
func failureEvents(c, had *metav1.Condition, failed, recovered string) []event {
	switch {
	case had != nil && had.Status == c.Status && had.Reason == c.Reason:
	case c.Status == metav1.ConditionFalse:
		return []event{{true, failed, c.Message, nil, ""}}
	case c.Status == metav1.ConditionTrue && had != nil && had.Status == metav1.ConditionFalse:
		return []event{{false, recovered, c.Message, nil, ""}}
	}
	return nil
}

// announcedEvents returns the event about a new condition Announced, unless speakers record one. They do that when an address
// gets or loses its owner, which only virtual addresses have.
func (e *serviceState) announcedEvents(c *metav1.Condition) []event {
	if c == nil || c.Reason == service.ReasonObserving {
		return nil
	}
	had := service.Announced(e.svc)
	startsOrStops := c.Status == metav1.ConditionTrue || had != nil && had.Status == metav1.ConditionTrue
	withoutOwner := len(e.addresses) > 0 && len(e.addresses.From(service.Virtual)) == 0
	if startsOrStops && !withoutOwner {
		return nil
	}
	all := failureEvents(c, had, eventNotAnnounced, eventAddressAnnounced)
	if len(all) > 0 && c.Reason == v1beta1.ReasonNoEndpoints {
		all[0].warning = false // the pods may be starting
	}
	return all
}

// released returns the reason why a Service loses an address.
func (e *serviceState) released(h service.Held) string {
	for _, other := range e.addresses.Addrs() {
		isNew := !e.shows(other) || config.HostPart(other) == config.HostPart(h.Addr) && h.Addr.Is6()
		if isNew && service.FamilyOf(other) == service.FamilyOf(h.Addr) {
			return fmt.Sprintf("%v is replaced by %v", h.Addr, other)
		}
	}
	return fmt.Sprintf("%v %s", h.Addr, h.Origin.WhyLost())
}

// condition returns the desired service.ConditionAllocated.
func condition(e *serviceState) *metav1.Condition {
	c := &metav1.Condition{Type: service.ConditionAllocated}
	c.Status, c.Reason = verdict(e)
	allocated := c.Status == metav1.ConditionTrue
	c.Message = service.AllocationMessage(allocated, e.addresses, e.refusal, e.req.Ignored)
	return c
}

// verdict returns the status and the reason of that condition.
func verdict(e *serviceState) (metav1.ConditionStatus, string) {
	switch {
	case e.refusal == nil:
		return metav1.ConditionTrue, service.ReasonAssigned
	case len(e.foreign) == 0 && !e.impaired && len(e.addresses) > 0 && !e.req.AllFamilies && e.lacksFamily():
		return metav1.ConditionTrue, service.ReasonPartlyAssigned
	default:
		return metav1.ConditionFalse, string(e.refusal.Reason)
	}
}

// lacksFamily reports whether the Service has no address of a requested family, at all or from one of several pools.
func (e *serviceState) lacksFamily() bool {
	if len(e.req.Pools) > 1 && ipam.LacksFamily(e.refusal.Reason) {
		return true
	}
	return slices.ContainsFunc(e.req.Families, func(f corev1.IPFamily) bool {
		return !slices.ContainsFunc(e.addresses, func(l service.Held) bool { return service.FamilyOf(l.Addr) == f })
	})
}
