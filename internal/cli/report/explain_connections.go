package report

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/election"
	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/planner"
	"heraldlb.io/herald/internal/problem"
	"heraldlb.io/herald/internal/text"
)

// connections describes which nodes serve connections if an advertisement distributes them to all nodes.
func (e *explainer) connections(f forecast, o planner.Outlook) {
	svc, serving := f.scene.Services[e.key], o.Serving
	hashed := f.hashed(svc)
	hasUDP := svc.Protocols.UDP || svc.Protocols.DNS
	if len(hashed) > 0 && !svc.Protocols.TCP && (!hasUDP || len(f.earlier) > 0) { // it has no other protocols
		serving = o.Hashed
	}
	step := Step{Title: "Connections", Address: o.Addr.String(), Verdict: VerdictOK, Text: "distributed to " + Count(len(serving), "node")}
	if o.BeyondShare {
		e.beyondShare(o)
	}
	if !o.AllNodes {
		e.breakingConnections(o.Addr)
		return
	}
	if e.skip(step, sceneInputs...) {
		return
	}
	all := 0
	for _, n := range serving {
		all += max(n.Weight, 1)
	}
	for _, n := range serving {
		step.Evidence = append(step.Evidence, fmt.Sprintf("%s: about %d %%", n.Name, 100*max(n.Weight, 1)/all))
	}
	if len(hashed) > 0 && len(serving) != len(o.Hashed) {
		step.add(fmt.Sprintf("%s: distributed to %s: %s", list(hashed), Count(len(o.Hashed), "node"), text.First(namesOf(o.Hashed), 5)))
	}
	advice := ""
	if len(serving) == 0 {
		step.Verdict, step.Text = VerdictWarning, "distribution is AllNodes, but no node can distribute connections: each serves what reaches it"
		advice = problem.NotSteering.Remedy
		for _, sp := range e.speakers {
			advice = cmp.Or(sp.remedy(problem.NotSteering), advice)
		}
	}
	e.step(step, advice)
}

// beyondShare says why an address is not distributed as its advertisement says.
func (e *explainer) beyondShare(o planner.Outlook) {
	effect := "the entry node serves it alone"
	if o.AllNodes {
		effect = "all nodes serve it, wherever its pods are"
	}
	step := Step{Title: "Share", Address: o.Addr.String(), Verdict: VerdictWarning}
	step.Text = fmt.Sprintf("namespace %s exceeds its share of the steering container's memory, so %s", o.Services[0].Namespace, effect)
	e.step(step, problem.NotSteering.Because(v1beta1.ReasonShareExceeded).Remedy)
}

// breakingConnections names the announcing nodes that cannot steer. That needs attention only with distribution AllNodes, where
// the Speaker has the condition NotSteering.
func (e *explainer) breakingConnections(addr netip.Addr) {
	step := Step{Title: "Connections", Address: addr.String(), Verdict: VerdictOK}
	for _, sp := range e.Speakers {
		switch f := sp.Status.Features; {
		case f == nil || !e.owns(sp.Name, addr):
		case f.Steering.Reason == v1beta1.ReasonPacketsRewritten && f.Steering.State == v1beta1.FeatureActive:
			step.add("can break when they move: " + f.Steering.Message)
		case f.Steering.State == v1beta1.FeatureActive && f.Steering.Reason != "":
			step.add(fmt.Sprintf("can break when they move to node %s: %s", sp.Name, f.Steering.Message))
		case f.Steering.State == v1beta1.FeatureUnavailable:
			step.add(fmt.Sprintf("break when they move, because node %s does not steer: %s", sp.Name, f.Steering.Message))
		}
	}
	if step.Text != "" {
		e.step(step)
	}
}

// whyItStays has the text for each value of v1beta1.Announcement.Stays that the owner of an address can report.
var whyItStays = map[string]string{
	v1beta1.StaysFlows:            "a move would break SCTP associations, or UDP sessions during an upgrade. It moves when these have ended, or its only pod is replaced",
	v1beta1.StaysSessionAffinity:  "a move would end the session affinity of its clients. It moves when its only pod is replaced",
	v1beta1.StaysPinned:           "a user has moved it there, or the speaker has restarted. It can move when a pod is deleted, or the node is cordoned",
	v1beta1.StaysPodReplaced:      "the pods on other nodes are being replaced",
	v1beta1.StaysPodNotReady:      "it waits for up to a minute for a pod there that is not ready",
	v1beta1.StaysMovedOften:       "it has moved five times in five minutes",
	v1beta1.StaysNoSharedSubnet:   "a move would break connections, because the nodes share no subnet",
	v1beta1.StaysUntested:         "a move might break connections, because test packets get no answer. Check firewalls between the nodes, and the log of the steering container",
	v1beta1.StaysPacketsRewritten: "a move would break connections, because the network changes packets between nodes",
}

// placement describes why traffic stays where it is although another node would be better.
func (e *explainer) placement(addr netip.Addr) {
	step := Step{Title: "Placement", Address: addr.String(), Verdict: VerdictOK}
	switch node, reason := e.stays(addr); reason {
	case "":
		return
	case v1beta1.StaysAvoided:
		step.Text = fmt.Sprintf("routers avoid node %s after its cordon, until all nodes steer and all traffic would survive its return. "+
			"SCTP and session affinity would not, nor would UDP sessions while a node runs an earlier version. "+
			"To end that although connections may break, "+
			"run heraldctl drain %[1]s --wait --ignore-connections, then heraldctl drain %[1]s --undo", node)
	default:
		step.Text = fmt.Sprintf("stays on node %s: %s", node, cmp.Or(whyItStays[reason], reason))
	}
	e.step(step)
}

// stays returns a node that reports why an address stays, and its reason. That routers avoid a cordoned node needs no explanation.
func (e *explainer) stays(addr netip.Addr) (node, reason string) {
	for _, a := range e.announced {
		if a.source.Addr != addr || a.source.Stays == "" {
			continue
		}
		isStillAvoided := func(sp Speaker) bool { return sp.Node == a.Node && sp.avoided }
		if a.source.Stays != v1beta1.StaysAvoided || slices.ContainsFunc(e.speakers, isStillAvoided) {
			return a.Node, a.source.Stays
		}
	}
	return "", ""
}

// dependence describes with which nodes a new connection would end, and how to leave only that of its pod.
func (e *explainer) dependence(f forecast, o planner.Outlook) {
	svc := f.scene.Services[e.key]
	serving := f.preferredNodes(o)
	if len(f.hashed(svc)) > 0 {
		serving = f.hashedNodes(o)
	}
	backends := svc.Of(o.Addr)
	pods := slices.Compact(slices.Clone(backends.Used))
	if e.unknown(sceneInputs) != "" || len(serving) == 0 || len(pods)+len(backends.Nodes) == 0 {
		return
	}
	forwarding := serving // to pods on other nodes
	if len(pods) == 1 || backends.SameNode {
		forwarding = difference(serving, pods)
	}
	step := Step{Title: "Dependencies", Address: o.Addr.String(), Verdict: VerdictOK, Text: "only the node of a connection's pod"}
	if backends.Anywhere && len(forwarding) > 0 {
		step.Text = "the node of a connection's pod, and the one that forwards it there: " + text.First(forwarding, 5)
		remedy := "to leave only the pod's node, " + e.withoutForwarding(f, o, svc, pods)
		var broken []string // each remedy makes other nodes serve the address
		for _, t := range f.fragile(svc, o, pods) {
			broken = append(broken, t.traffic)
		}
		if len(broken) > 0 {
			remedy += ". That breaks current " + list(broken)
		}
		step.add(remedy)
	}
	e.step(step)
}

// disruptions describes the traffic of the Service that breaks when other nodes serve it. It adds no step if nothing breaks.
func (e *explainer) disruptions(f forecast, o planner.Outlook) {
	eligible := eligibleNodes(o)
	if e.unknown(sceneInputs) != "" || len(entryNodes(o)) == 0 || len(eligible) < 2 {
		return
	}
	step := Step{Title: "Disruptions", Address: o.Addr.String(), Verdict: VerdictOK}
	for _, t := range f.fragile(f.scene.Services[e.key], o, eligible) {
		change := "a move of the address"
		if len(o.Serving) > 0 || len(o.BGP) > 0 {
			change = fmt.Sprintf("a change of the serving nodes (%s)", text.First(t.nodes(o), 5))
		}
		step.add(fmt.Sprintf("%s breaks %s: %s", change, t.traffic, t.why))
	}
	if step.Text != "" {
		e.step(step)
	}
}

// eligibleNodes returns the nodes that announce an address, or could; sorted.
func eligibleNodes(o planner.Outlook) []string {
	nodes := announcingToRouters(o)
	for _, v := range o.Verdicts {
		if !v.Reason.Unfit() && v.Reason != election.Draining {
			nodes = append(nodes, v.Node)
		}
	}
	return union(nodes)
}

// withoutForwarding returns what to do so that connections to a Service with policy Cluster are served by the nodes of their pods.
func (e *explainer) withoutForwarding(f forecast, o planner.Outlook, svc cluster.Service, pods []string) string {
	const local = "set externalTrafficPolicy: Local in the Service"
	allSteer := !slices.ContainsFunc(f.scene.Members, func(m network.Member) bool { return !m.Health.Steers })
	onlyOwnerServes := !o.AllNodes && len(o.BGP) == 0
	_, reason := e.stays(o.Addr)
	mayMove := reason == "" || reason == v1beta1.StaysPinned
	cannotPassOn := slices.Contains([]string{v1beta1.StaysPacketsRewritten, v1beta1.StaysUntested, v1beta1.StaysNoSharedSubnet}, reason)
	switch others := difference(pods, eligibleNodes(o)); {
	case len(others) > 0:
		return "run the pods on nodes that can announce the address, and not on " + text.First(others, 5)
	case len(o.Services) > 1:
		return "give the Service an address of its own, or run the pods of all Services at this address on one node"
	case !allSteer || cannotPassOn || o.BeyondShare:
		return local
	case mayMove && onlyOwnerServes && len(pods) == 1 && o.FollowsPods && f.scene.Stays(o.Addr, pods[0]) == election.Fit:
		return fmt.Sprintf("run heraldctl move %s --to %s", o.Addr, pods[0])
	case svc.Affinity || len(f.hashed(svc)) > 0:
		return local
	}
	var settings []string
	if !o.FollowsPods {
		settings = append(settings, "followPods: true in the advertisement")
	}
	if !o.AllNodes {
		settings = append(settings, "distribution: AllNodes in the advertisement")
	}
	needsHints := len(pods) > 1 && !svc.Of(o.Addr).SameNode
	if needsHints && ptr.Deref(e.svc.Spec.TrafficDistribution, "") != corev1.ServiceTrafficDistributionPreferSameNode {
		settings = append(settings, "trafficDistribution: PreferSameNode in the Service")
	}
	var steps []string
	if len(settings) > 0 {
		steps = append(steps, "set "+strings.Join(settings, " and "))
	}
	if name := cluster.TopologyAnnotation(e.svc); needsHints && name != "" {
		steps = append(steps, "remove the Service's annotation "+name+", which overrides trafficDistribution")
	}
	if len(steps) == 0 {
		return local
	}
	return strings.Join(steps, ", and ")
}
