package speaker

import (
	"fmt"
	"slices"
	"time"

	"heraldlb.io/herald/internal/text"

	"github.com/go-kit/log/level"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/internal/election"
	"heraldlb.io/herald/internal/kube"
	"heraldlb.io/herald/internal/layer2"
	"heraldlb.io/herald/internal/planner/owner"
)

// The reasons of the events on a Service. The new owner of an address records its move. The last owner, or another node if that one is dead,
// only records an event if there is no new one, so that each change has one event.
const (
	eventAddressAnnounced = "AddressAnnounced"
	eventAddressMoved     = "AddressMoved"
	eventAddressWithdrawn = "AddressWithdrawn"
	eventAddressConflict  = "AddressConflict"
)

// reasonReleased is why an address is withdrawn that no Service holds any more. The other reasons are those of the election.
const reasonReleased election.Reason = "Released"

// recordChange logs and counts a change, and records an event if that is up to this node. first is that of the Plan.
func (l *layer2Part) recordChange(c owner.Change, first bool) {
	addr, was, is := c.New.Addr, c.Old.Owner == l.node, c.New.Owner == l.node
	switch {
	case c.Taken != election.Fit:
		l.metrics.takeovers.WithLabelValues(string(c.Taken)).Inc()
		if !c.Opened.IsZero() {
			l.metrics.duration.Observe(time.Since(c.Opened).Seconds())
		}
		level.Info(l.logger).Log("msg", "claimed and announced address", "ip", addr, "svc", text.Join(c.New.Services, ","), "node", l.node, "from", c.From, "reason", c.Taken)
		if c.Taken == election.Unclaimed {
			l.event(c.New.Services, corev1.EventTypeNormal, eventAddressAnnounced, "%s is announced from node %s", addr, l.node)
		} else {
			l.event(c.New.Services, corev1.EventTypeNormal, eventAddressMoved, "%s moved from node %s to %s: %s (%s)",
				addr, c.From, l.node, owner.Because(c.Taken), c.Taken)
		}
	case is && !was:
		level.Info(l.logger).Log("msg", "address is announced", "ip", addr, "svc", text.Join(c.New.Services, ","), "node", l.node)
		if !first {
			l.event(c.New.Services, corev1.EventTypeNormal, eventAddressAnnounced, "%s is announced from node %s", addr, l.node)
		}
	case was && !is:
		reason := c.New.Reason
		if len(c.New.Services) == 0 {
			reason = reasonReleased
		}
		l.metrics.withdrawals.WithLabelValues(string(reason)).Inc()
		level.Info(l.logger).Log("msg", "address is withdrawn", "ip", addr, "svc", text.Join(c.Old.Services, ","), "node", l.node, "to", c.New.Owner, "reason", reason)
	}
	held := len(c.Old.Services) > 0 // if not, the claim is left from another Service, or from before this speaker started
	if last := c.New.Last; last != "" && last != c.Old.Last && held && l.state.SpeaksFor(last) {
		reason := c.New.Reason
		if last != l.node {
			reason = election.NotAlive
		}
		missing := slices.DeleteFunc(slices.Clone(c.New.Services), func(key types.NamespacedName) bool { return l.state.Superseded(key, addr) })
		l.event(missing, corev1.EventTypeWarning, eventAddressWithdrawn, "%s is no longer announced from node %s, and no other node can announce it: %s (%s)",
			addr, last, owner.Because(reason), reason)
	}
}

func (s *shared) event(services []types.NamespacedName, kind, reason, format string, args ...any) {
	for _, key := range services {
		svc, ok := s.state.Services[key]
		if !ok {
			continue
		}
		s.events.Record(kube.Event{
			Regarding: corev1.ObjectReference{APIVersion: "v1", Kind: "Service", Namespace: key.Namespace, Name: key.Name, UID: svc.UID},
			Type:      kind,
			Reason:    reason,
			Action:    "Announce",
			Note:      fmt.Sprintf(format, args...),
		})
	}
}

// recordConflicts records an event for each new conflict with another host about an address of this node.
func (l *layer2Part) recordConflicts(changed *changes) {
	now := l.rivals
	if !l.state.SeesMajority() { // then peers are right to take over addresses of this node
		now = slices.DeleteFunc(slices.Clone(now), func(c layer2.Conflict) bool { return l.state.IsNode(c.MAC) })
	}
	if !slices.Equal(l.published.conflicts, now) {
		for _, c := range slices.Concat(l.published.conflicts, now) {
			changed.announced[c.Addr] = struct{}{}
		}
	}
	for _, c := range now {
		if slices.Contains(l.published.conflicts, c) {
			continue
		}
		format := "%s, announced from node %s, is also used by %s on the link of %s: this node keeps answering for it"
		if c.Held {
			format = "%s, which node %s would announce, was first used by %s on the link of %s: it is not announced there until that host is gone"
		}
		l.event(l.state.Holders[c.Addr], corev1.EventTypeWarning, eventAddressConflict, format, c.Addr, l.node, c.MAC, c.Interface)
	}
	l.published.conflicts = now
}
