package speaker

import (
	"errors"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/cmdline"
	"heraldlb.io/herald/internal/gossip"
	"heraldlb.io/herald/internal/kubeproxy"
	"heraldlb.io/herald/internal/problem"
)

// The reasons of a Speaker's conditions Ready and ServicePathHealthy.
const (
	reasonAnnounces  = "Announces"
	reasonObserves   = "Observes"
	reasonNotReady   = "NotReady"
	reasonHealthy    = "Healthy"
	reasonUnmeasured = "NotMeasured"
)

// The maximum lengths of lists in a status.
const (
	mostListed     = 100
	mostInterfaces = 256
)

// statusPart has the loop report the status at its place among the parts. The status is urgent when a node is lost, so
// it does not wait for the end of the step.
type statusPart struct {
	basePart
	report func()
}

func newStatus(base basePart, report func()) *statusPart {
	return &statusPart{basePart: base, report: report}
}

func (s *statusPart) update(*changes) time.Time {
	s.report()
	return time.Time{}
}

func (l *Loop) reportStatus() {
	if l.reporter == nil {
		return
	}
	if n, known := l.state.Nodes[l.node]; known {
		l.reporter.SetStatus(n.UID, l.status())
	} else {
		l.reporter.SetStatus("", v1beta1.SpeakerStatus{})
	}
}

// status returns the status of this speaker. Its conditions are Ready, ServicePathHealthy, and one for each problem.
func (l *Loop) status() v1beta1.SpeakerStatus {
	s := v1beta1.SpeakerStatus{
		Conditions:       []metav1.Condition{readyCondition(l.Ready(), l.announcer.Ready(), l.observes)},
		Version:          l.version,
		ManifestRevision: cmdline.ManifestRevision,
		Observing:        l.observes,
		Draining:         l.draining,
	}
	if member, ok := l.state.Members[l.node]; ok {
		s.Conditions = append(s.Conditions, l.servicePathCondition(member.Health))
		if l.started {
			truncated := truncatedHealth(l.published.links, l.health.Held, member.Health)
			addProblems(&s, problem.GossipTruncated.Report(truncated))
		}
	}
	for _, p := range l.parts {
		p.addStatus(&s)
	}
	return s
}

// addProblems adds a condition for each report that has a message.
func addProblems(s *v1beta1.SpeakerStatus, reports ...problem.Report) {
	for _, report := range reports {
		if report.Message != "" {
			report.Message = cut(report.Message)
			s.Conditions = append(s.Conditions, report.Condition())
		}
	}
}

// servicePathCondition returns the condition ServicePathHealthy. told is the health that other nodes receive.
func (l *Loop) servicePathCondition(told gossip.Health) metav1.Condition {
	health := l.servicePath()
	if told.ServicePathDown && l.unproven.IsZero() { // perhaps for another reason, such as missing rules
		health = kubeproxy.Unhealthy
	}
	path := pathCondition(health)
	if !l.unproven.IsZero() {
		path.Status, path.Reason = metav1.ConditionUnknown, v1beta1.ReasonStarting
		path.Message = "The node has just started: it announces only what no other node can, " +
			"until another node has reached a Service through it"
	}
	return path
}

// readyCondition returns whether the speaker takes part and can use the node's interfaces.
func readyCondition(takesPart, interfaces error, observes bool) metav1.Condition {
	if err := errors.Join(takesPart, interfaces); err != nil {
		reason := reasonNotReady
		if takesPart != nil {
			reason = v1beta1.ReasonNotAnnouncing
		}
		return metav1.Condition{Type: v1beta1.SpeakerReady, Status: metav1.ConditionFalse, Reason: reason, Message: cut(err.Error())}
	}
	if observes {
		return metav1.Condition{Type: v1beta1.SpeakerReady, Status: metav1.ConditionTrue, Reason: reasonObserves,
			Message: "The speaker runs with --observe: it announces nothing"}
	}
	return metav1.Condition{Type: v1beta1.SpeakerReady, Status: metav1.ConditionTrue, Reason: reasonAnnounces, Message: "The speaker is ready"}
}

func pathCondition(health kubeproxy.Health) metav1.Condition {
	c := metav1.Condition{Type: v1beta1.SpeakerServicePathHealthy, Status: metav1.ConditionUnknown}
	switch health {
	case kubeproxy.Healthy:
		c.Status, c.Reason, c.Message = metav1.ConditionTrue, reasonHealthy, "The node's service proxy is healthy"
	case kubeproxy.Unhealthy:
		c.Status, c.Reason = metav1.ConditionFalse, problem.ServicePathDown.Reason
		c.Message = "The node's service proxy is not healthy: check kube-proxy on this node"
	case kubeproxy.Silent:
		c.Reason, c.Message = v1beta1.ReasonNoAnswer, "The node's service proxy does not answer health checks, so new Services may not work here: check kube-proxy on this node"
	default:
		c.Reason, c.Message = reasonUnmeasured, "No service proxy has answered a health check on this node: set --service-path-health if it has one"
	}
	return c
}

// second returns a time in the resolution of the API.
func second(t time.Time) metav1.Time { return metav1.NewTime(t.Truncate(time.Second)) }
