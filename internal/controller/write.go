package controller

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"heraldlb.io/herald/internal/text"

	"github.com/go-kit/log/level"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/kube"
	"heraldlb.io/herald/internal/service"
)

// recordWrite updates the state after a successful write of the status want, and records its events. before is the state that it
// was computed from.
func (c *Controller) recordWrite(before serviceState, want kube.ServiceStatus, svc *corev1.Service) {
	now := time.Now()
	if e := c.state.services[before.key]; e != nil && e.svc.UID == before.svc.UID { // else the Service was deleted during the write
		e.notes = e.notes[min(len(before.notes), len(e.notes)):] // keeps notes that were added during the write
		if !e.since.IsZero() && meta.IsStatusConditionTrue(want.Conditions, service.ConditionAllocated) {
			c.metrics.duration.Observe(now.Sub(e.since).Seconds())
			c.metrics.waited.Observe(now.Sub(service.WaitingSince(before.svc.CreationTimestamp.Time, e.since)).Seconds())
			e.since = time.Time{}
		}
		c.state.update(svc, now)
	}
	for _, t := range eventsOf(before, want) {
		c.recordEvent(before.svc, t)
	}
}

// recordReplaced records an event for each Service whose addresses another client has replaced. Herald does not restore them.
func (c *Controller) recordReplaced() {
	for _, e := range c.state.replaced {
		c.metrics.replaced.Inc()
		c.recordEvent(e.svc, event{true, eventAddressReplaced, replacedBy(e.svc, strings.Join(e.foreign, " and ")) + " Herald ignores the Service until status.loadBalancer is empty", nil, ""})
	}
	c.state.replaced = nil
}

// undoneThreshold is the number of reverted writes after which an event is recorded.
const undoneThreshold = 2

// recordUndone records an event about an object whose fields another client keeps reverting. It does so once per series.
func (c *Controller) recordUndone(s queueKey, fields []string, times int) {
	replaced := s.resource == resourceServices && slices.Contains(fields, "status.loadBalancer")
	if replaced {
		c.metrics.replaced.Inc()
	}
	if times != undoneThreshold {
		return
	}
	event := kube.Event{Type: corev1.EventTypeWarning, Reason: eventWriteUndone, Action: "Write"}
	event.Note = fmt.Sprintf("another controller or an admission webhook keeps changing %s: find it and stop it. Herald restores the field, with increasing delays", strings.Join(fields, ", "))
	if replaced && c.state.services[s.key] != nil {
		svc := c.state.services[s.key].svc
		event.Reason, event.Note = eventAddressReplaced, replacedBy(svc, shownBy(svc))+" Herald restores its own, with increasing delays"
	}
	c.recordOf(s, event)
}

// recordRefused records an event about an object whose status the API server rejects, because the object cannot show it.
func (c *Controller) recordRefused(s queueKey, err error) {
	event := kube.Event{Type: corev1.EventTypeWarning, Reason: eventWriteRefused, Action: "Write"}
	event.Note = withRemedy("the API server refuses what Herald writes, so the status is out of date", err)
	if c.documents != nil && s.key == c.documents.source.AcceptedKey() {
		c.documents.keepError = withRemedy(fmt.Sprintf("No copy of the configuration in force can be kept in ConfigMap %s, so a process that restarts takes the newest version as it is", s.key.Name), err)
		event.Note, s.key = c.documents.keepError, c.documents.source.Key()
		c.reviewSoon()
	}
	c.recordOf(s, event)
}

// recordOf records an event about an object that is written.
func (c *Controller) recordOf(s queueKey, event kube.Event) {
	switch {
	case s.resource == resourceServices:
		e := c.state.services[s.key]
		if e == nil {
			return
		}
		event.Regarding = reference(e.svc)
	case s.resource == resourceConfigMaps:
		event.Regarding = configMapReference(s.key, nil)
	case s.resource == kube.ResourceNodeSummaries:
		event.Regarding = corev1.ObjectReference{APIVersion: v1beta1.GroupVersion.String(), Kind: "NodeSummary", Name: s.key.Name}
	default:
		o, exists := c.config.objects[s]
		if !exists {
			return // it was deleted during the write
		}
		event.Regarding = objectReference(o)
	}
	level.Warn(c.logger).Log("msg", event.Note, "reason", event.Reason, "kind", event.Regarding.Kind, "name", name(s.key))
	c.events.Record(event)
}

// shownBy returns the addresses in a Service's status as text.
func shownBy(svc *corev1.Service) string {
	var all []string
	for _, i := range svc.Status.LoadBalancer.Ingress {
		all = append(all, cmp.Or(i.IP, i.Hostname))
	}
	return strings.Join(all, " and ")
}

// replacedBy returns the text about a client that replaced Herald's addresses.
func replacedBy(svc *corev1.Service, theirs string) string {
	contested := "Services without a class"
	if class := svc.Spec.LoadBalancerClass; class != nil {
		contested = "class " + service.Quote(*class)
	}
	return fmt.Sprintf("%s replaced Herald's addresses in status.loadBalancer with %s: check whether another load balancer or a second Herald also serves this Service. "+
		"Let only one of them serve %s (--lb-class).", writerOf(svc), cmp.Or(theirs, "nothing"), contested)
}

// recordEvent records an event and a log line about one change.
func (c *Controller) recordEvent(svc *corev1.Service, t event) {
	kind, logger := corev1.EventTypeNormal, level.Info(c.logger)
	if t.warning {
		kind, logger = corev1.EventTypeWarning, level.Warn(c.logger)
	}
	line := []any{"msg", t.message, "reason", t.reason, "svc", keyOf(svc)}
	if len(t.addrs) > 0 {
		line = append(line, "ip", text.Join(t.addrs, ","))
	}
	logger.Log(line...)
	c.events.Record(kube.Event{Regarding: reference(svc), Type: kind, Reason: t.reason, Action: "Assign", Note: t.message})
	c.metrics.countEvent(t)
}

// logReleased logs the addresses that a deleted Service has released. There is no object left for an event.
func (c *Controller) logReleased(e *serviceState) {
	if held := c.state.alloc.Held(e.key); len(held) > 0 {
		message := "Released " + service.FormatAddresses(held) + ": the Service is deleted"
		level.Info(c.logger).Log("msg", message, "reason", eventAddressReleased, "svc", e.key, "ip", text.Join(held.Addrs(), ","))
	}
}
