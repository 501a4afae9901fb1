package controller

import (
	"net/netip"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/kube"
	"heraldlb.io/herald/internal/reports"
	"heraldlb.io/herald/internal/service"
)

// announcedCondition returns the condition service.ConditionAnnounced of a Service for which speakers announce these addresses,
// or nil. If unsettled is true, the condition may change within seconds, and should be written only if it stays.
func announcedCondition(addrs []netip.Addr, all []reports.Announcement) (c *metav1.Condition, unsettled bool) {
	if len(addrs) == 0 {
		return nil, false
	}
	c = &metav1.Condition{Type: service.ConditionAnnounced, Status: metav1.ConditionTrue, Reason: service.ReasonAnnounced}
	var messages []string
	for _, addr := range addrs {
		address := addr.String()
		about := slices.DeleteFunc(slices.Clone(all), func(a reports.Announcement) bool { return a.Address != address })
		reports.Settle(about)
		status, reason, message, unsure := announcedStatus(about)
		switch {
		case status == metav1.ConditionTrue:
			if c.Status == metav1.ConditionTrue && reason != service.ReasonAnnounced {
				c.Reason = reason
			}
		case c.Status == metav1.ConditionTrue, c.Status == metav1.ConditionUnknown && status == metav1.ConditionFalse:
			c.Status, c.Reason = status, reason
		}
		unsettled = unsettled || unsure
		messages = append(messages, address+" "+message)
	}
	c.Message = strings.Join(messages, "; ")
	return c, unsettled
}

// protocols returns how announcements of one standing announce an address: "by L2 from node n1", "by BGP", or empty texts. It does not name
// the nodes that announce it by BGP: all Services would have to be written each time a session is established or lost.
func protocols(all []reports.Announcement, standing reports.Standing) (layer2, bgp string) {
	for _, a := range all {
		switch {
		case a.Standing != standing || a.Role != v1beta1.RoleOwner:
		case a.Protocol != v1beta1.ProtocolBGP:
			layer2 = "by L2 from node " + a.Slice.NodeName
		case len(a.Peers) > 0:
			bgp = "by BGP"
		}
	}
	return layer2, bgp
}

// both joins the results of protocols.
func both(layer2, bgp string) string {
	if layer2 != "" && bgp != "" {
		return layer2 + " and " + bgp
	}
	return layer2 + bgp
}

// announcedStatus returns the condition's status, reason and message for an address, from settled reports. Any announcement makes it True.
func announcedStatus(all []reports.Announcement) (status metav1.ConditionStatus, reason, message string, unsettled bool) {
	layer2, bgp := protocols(all, reports.InForce)
	formerLayer2, formerBGP := protocols(all, reports.Former)
	var problem v1beta1.Announcement // the owner's report, or the report that no node can announce the address
	roles := map[v1beta1.AnnouncementRole]bool{}
	for _, a := range all {
		if a.Standing == reports.InForce {
			roles[a.Role] = true
			if a.Reason != "" && a.Reason != v1beta1.ReasonNotServing { // see reachableCondition
				problem = *a.Announcement
			}
		}
	}
	switch how, before := both(layer2, bgp), both(formerLayer2, formerBGP); {
	case how != "":
		unsettled = layer2 == "" && formerLayer2 != ""
		if problem.Reason != "" {
			return metav1.ConditionTrue, problem.Reason, "is announced " + how + ", but " + problem.Message, unsettled
		}
		return metav1.ConditionTrue, service.ReasonAnnounced, "is announced " + how, unsettled
	case problem.Reason != "":
		return metav1.ConditionFalse, problem.Reason, "is not announced for this Service: " + problem.Message, false
	case before != "":
		return metav1.ConditionUnknown, service.ReasonNodesNotReady, "was announced " + before +
			", but those speakers are gone or their Nodes are not Ready: see heraldctl speakers", true
	case roles[v1beta1.RoleOwner]:
		return metav1.ConditionFalse, service.ReasonNoSession,
			"is not announced: none of its nodes has an established BGP session: see status.sessions of the Speakers", false
	case roles[v1beta1.RoleObserved]:
		return metav1.ConditionFalse, service.ReasonObserving, "is not announced: the speakers run with --observe", false
	default:
		return metav1.ConditionUnknown, service.ReasonNotReported,
			"has not been reported by any speaker: check that the speakers are ready: kubectl get speakers", true
	}
}

// updateAnnounced checks a batch of Services, and updates the condition of one.
func (c *Controller) updateAnnounced() {
	s := c.speakers
	defer s.updateSoon()
	if !c.assigning || !s.synced() {
		return
	}
	if s.states == nil {
		s.setStates(s.evaluate())
	}
	now := time.Now()
	for range announcedBatch {
		key, ok := s.due.next()
		if !ok {
			break
		}
		e, next := c.nextReported(key, now)
		switch {
		case next == nil:
		case differ(e.announced, next.announced) || differ(e.reachable, next.reachable):
			s.urgent.add(key)
		default:
			s.other.add(key)
		}
	}
	for {
		key, ok := s.urgent.next()
		if !ok {
			key, ok = s.other.next()
		}
		if !ok {
			return
		}
		if e, next := c.nextReported(key, now); next != nil { // its reports may have changed since the check
			e.reported = *next
			c.state.markChanged(key)
			return
		}
	}
}

// differ reports whether two conditions, either of which may be nil, have a different status.
func differ(x, y *metav1.Condition) bool {
	return (x == nil) != (y == nil) || x != nil && x.Status != y.Status
}

// nextReported returns the conditions that a Service should have according to the speakers, or nil if it has them or must wait.
func (c *Controller) nextReported(key types.NamespacedName, now time.Time) (e *serviceState, next *reported) {
	e = c.state.services[key]
	if e == nil || e.leaving || len(e.addresses) == 0 {
		return e, nil
	}
	announcements, attempts := c.speakers.reports(key)
	if c.state.replaceTaken(e, announcements) {
		return e, nil
	}
	announced, unsettled := announcedCondition(e.addresses.From(service.Virtual).Addrs(), announcements)
	reachable, unsure := reachableCondition(e.addresses.Addrs(), attempts, announcements, e)
	if unsettled = unsettled || unsure; !unsettled {
		e.unsettledSince = time.Time{}
	} else {
		if e.unsettledSince.IsZero() {
			e.unsettledSince = now
		}
		if left := c.speakers.unsettledDelay - now.Sub(e.unsettledSince); left > 0 {
			c.queue.AddAfter(queueKey{kube.ResourceAnnouncementSlices, key}, left)
			return e, nil
		}
	}
	if sameCondition(e.announced, announced) && sameCondition(e.reachable, reachable) {
		return e, nil
	}
	return e, &reported{announced, reachable}
}

// sameCondition ignores the times of conditions.
func sameCondition(x, y *metav1.Condition) bool {
	return x == y || x != nil && y != nil && x.Status == y.Status && x.Reason == y.Reason && x.Message == y.Message
}
