package speaker

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/bgp"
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

// status returns the status of this speaker, which describes all parts of the loop.
func (r *reportPart) status() v1beta1.SpeakerStatus {
	l := r.loop
	left, counted := l.steering.connectionsLeft()
	s := v1beta1.SpeakerStatus{
		Conditions:  r.conditions(),
		Version:     r.version,
		Observing:   l.observes,
		Draining:    l.draining || l.state.Nodes[l.node].Draining && counted, // a client that waits for the end of a drain needs both
		Connections: left,
		Gossip:      r.gossip,
		Unreachable: r.unreachable(),
		Sessions:    l.bgp.status(),
		Egress:      l.steering.egressStatus(),
		ReturnPath:  r.returnStatus(),
		Features:    r.features(),
	}
	impaired := l.impaired()
	if impaired.IPv4 {
		s.Impaired = append(s.Impaired, v1beta1.IPv4)
	}
	if impaired.IPv6 {
		s.Impaired = append(s.Impaired, v1beta1.IPv6)
	}
	for _, i := range l.links.interfaces[:min(len(l.links.interfaces), mostInterfaces)] {
		one := v1beta1.SpeakerInterface{Name: i.Name, MAC: i.MAC.String(), ARP: i.ARP, NDP: i.NDP, Silent: i.Silent}
		for _, subnet := range i.Subnets {
			one.Subnets = append(one.Subnets, subnet.String())
		}
		for _, subnet := range i.Deprecated {
			one.Deprecated = append(one.Deprecated, subnet.String())
		}
		s.Interfaces = append(s.Interfaces, one)
	}
	for _, c := range l.layer2.conflicts[:min(len(l.layer2.conflicts), mostListed)] {
		s.Conflicts = append(s.Conflicts, v1beta1.AddressConflict{Address: c.Addr.String(), MAC: c.MAC.String(), Interface: c.Interface, Held: c.Held})
	}
	for _, k := range r.kernel[:min(len(r.kernel), mostListed)] {
		s.KernelAddresses = append(s.KernelAddresses, v1beta1.KernelAddress{Address: k.Addr.String(), Bound: k.Bound, Interface: k.Interface})
	}
	return s
}

// conditions returns Ready, ServicePathHealthy, and one condition for each problem that this speaker knows of.
func (r *reportPart) conditions() []metav1.Condition {
	l := r.loop
	out := []metav1.Condition{readyCondition(l.Ready(), l.layer2.driver.Ready(), l.observes)}
	if member, ok := l.state.Members[l.node]; ok {
		health := l.diagnosis.servicePath()
		if member.Health.ServicePathDown && l.unproven.IsZero() { // perhaps for another reason, such as missing rules
			health = kubeproxy.Unhealthy
		}
		path := pathCondition(health)
		if !l.unproven.IsZero() {
			path.Status, path.Reason = metav1.ConditionUnknown, v1beta1.ReasonStarting
			path.Message = "The node has just started: it announces only what no other node can, until another node has reached a Service through it"
		}
		out = append(out, path)
	}
	for _, report := range slices.Concat(r.neighborProblems(), r.kernelProblems(), l.steering.problems()) {
		if report.Message != "" {
			report.Message = cut(report.Message)
			out = append(out, report.Condition())
		}
	}
	return out
}

// neighborProblems returns what is wrong between this node and other nodes or routers.
func (r *reportPart) neighborProblems() []problem.Report {
	l, truncated := r.loop, ""
	if member, ok := l.state.Members[l.node]; ok && l.started {
		truncated = truncatedHealth(l.links, l.health.Held, member.Health)
	}
	return []problem.Report{
		problem.GossipTruncated.Report(truncated),
		problem.UDPBlocked.Report(blockedUDP(l.node, l.gossip.Port(), l.ring.UDPBlocked())),
		problem.DetectionTooFast.Report(falselyLost(l.ring.FalselyLost())),
		problem.LinkSilent.Report(silentLinks(l.links.interfaces)),
		problem.PrefixLimitNear.Report(crowdedSessions(l.bgp.established())),
	}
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

// blockedUDP says from which members no UDP packets arrive; "" if there are none.
func blockedUDP(node string, port uint16, blocked []string) string {
	if len(blocked) == 0 {
		return ""
	}
	return fmt.Sprintf("UDP port %d is blocked between node %s and these nodes, while TCP works, so speakers learn of changes seconds late: %s", port, node, strings.Join(blocked, ", "))
}

// falselyLost says which nodes were often declared dead while they were running; "" if there are none.
func falselyLost(nodes []string) string {
	if len(nodes) == 0 {
		return ""
	}
	return "In the last hour, these nodes were declared dead several times, but answered again within seconds, so addresses moved needlessly: " + strings.Join(nodes, ", ")
}

// silentLinks says on which interfaces no neighbor answers; "" if there are none.
func silentLinks(interfaces []gossip.Interface) string {
	var names []string
	for _, i := range interfaces {
		if i.Silent {
			names = append(names, i.Name)
		}
	}
	if len(names) == 0 {
		return ""
	}
	return "No neighbor answers on these interfaces, so other nodes announce the addresses of these networks: " + strings.Join(names, ", ")
}

// crowdedSessions says which routers send almost as many prefixes as allowed; "" if there are none.
func crowdedSessions(sessions map[string]bgp.Session) string {
	var crowded []string
	for _, name := range slices.Sorted(maps.Keys(sessions)) {
		if s := sessions[name]; s.Crowded() {
			crowded = append(crowded, fmt.Sprintf("%s (limit %d)", name, s.PrefixLimit))
		}
	}
	if len(crowded) == 0 {
		return ""
	}
	return "Routers send many prefixes, which Herald does not use. Above the limit their session is closed for a minute: filter the routes that they send to the nodes. BGPPeers: " +
		strings.Join(crowded, ", ")
}

// second returns a time in the resolution of the API.
func second(t time.Time) metav1.Time { return metav1.NewTime(t.Truncate(time.Second)) }
