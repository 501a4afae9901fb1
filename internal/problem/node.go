package problem

import (
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/api/v1beta1"
)

// This file declares the problems that a node measures. Its Speaker has a condition for each, but only while the
// problem exists. To add one, declare it here, and let the part of the speaker that measures it return a Report.

// KindSpeaker is the kind of object that has these conditions.
const KindSpeaker = "Speaker"

// The Services that a problem of a node can affect.
const (
	Announced  Affected = "the Services that the node announces"
	WithoutPod Affected = "the Services with externalTrafficPolicy Local that have no pod on the node"
)

// onNode declares a problem whose ID is the type of a Speaker's condition.
func onNode(p Problem) Problem {
	p.Condition = Condition{KindSpeaker, p.ID}
	return declare(p)
}

// The problems of a node's kernel.
var (
	ReversePathFiltered = onNode(Problem{
		ID: v1beta1.SpeakerReversePathFiltered, Reason: "StrictReversePathFilter",
		Check: CheckPackets, Severity: Error, Affects: Announced,
		Meaning: "the kernel drops packets of some clients, because an interface has rp_filter 1 (strict) " +
			"and replies leave by another one",
		Remedy: "set rp_filter of this interface to 2 (loose) on the node, or route the replies through it",
	})
	ConntrackFull = onNode(Problem{
		ID: v1beta1.SpeakerConntrackFull, Reason: "TooManyConnections",
		Check: CheckPackets, Severity: Error, Affects: Announced,
		Meaning: "the kernel drops new connections, because its connection tracking table is full",
		Remedy: "raise conntrack.maxPerCore in kube-proxy's configuration, " +
			"or net.netfilter.nf_conntrack_max on the node",
	})
	BridgeFiltered = onNode(Problem{
		ID: "BridgeFiltered", Reason: "BridgeCallsFirewall",
		Check: CheckPackets, Severity: Note, Affects: WithoutPod,
		Meaning: "guests on the node's bridge do not reach some Services, because the bridge passes their packets " +
			"to the node's service proxy",
		Remedy: "give these Services a pod on the node or externalTrafficPolicy Cluster; or set " +
			"net.bridge.bridge-nf-call-iptables and -ip6tables to 0, and the same options of the pods' own bridge to 1",
	})
	NoReturnRoute = onNode(Problem{
		ID: v1beta1.SpeakerNoReturnRoute, Reason: "NoDefaultRoute",
		Check: CheckReplies, Severity: Error, Affects: Announced,
		Meaning: "the node has no default route, so distant clients of some addresses get no replies",
		Remedy:  "restore the node's default route",
	})
)

// The problems between a node and its neighbors.
var (
	GossipTruncated = onNode(Problem{
		ID: v1beta1.SpeakerGossipTruncated, Reason: "TooMuchToTell", Check: CheckSpeakers, Severity: Error,
		Meaning: "the node has too many networks to report all of them to the other speakers",
		Remedy:  "list only the required interfaces in the L2Advertisements, or announce some pools by BGP",
	})
	UDPBlocked = onNode(Problem{
		ID: v1beta1.SpeakerUDPBlocked, Reason: "OnlyTCPWorks", Check: CheckSpeakers, Severity: Warning,
		Meaning: "a firewall between nodes drops UDP, so speakers learn of changes seconds late",
		Remedy:  "open this port for UDP in the nodes' firewalls",
	})
	DetectionTooFast = onNode(Problem{
		ID: v1beta1.SpeakerDetectionTooFast, Reason: "RunningNodesDeclaredDead",
		Check: CheckSpeakers, Severity: Warning,
		Meaning: "running nodes are declared dead again and again, so addresses move needlessly",
		Remedy:  "set a slower --failure-detection for all speakers, such as default (chart value failureDetection)",
	})
	LinkSilent = onNode(Problem{
		ID: v1beta1.SpeakerLinkSilent, Reason: "NoNeighborAnswers", Check: CheckSpeakers, Severity: Warning,
		Meaning: "no neighbor answers on some interfaces",
		Remedy:  "check the cable, the switch port and its VLAN",
	})
	PrefixLimitNear = onNode(Problem{
		ID: v1beta1.SpeakerPrefixLimitNear, Reason: "ManyPrefixesReceived", Check: CheckSessions, Severity: Warning,
		Meaning: "routers send so many prefixes that their sessions may be closed",
		Remedy: "configure an outbound filter for the nodes on the routers, " +
			"or raise --bgp-prefix-limit and the memory of the speakers",
	})
)

// The problems of the steering container. Those without a Reason have one of the containerReasons.
var (
	NotSteering = onNode(Problem{
		ID: v1beta1.SpeakerNotSteering, Check: CheckSpeakers, Severity: Warning,
		Meaning: "the node serves only what reaches it, although an advertisement has distribution AllNodes, " +
			"or because steering has failed on it",
		Remedy: readSteeringLog,
	})
	ReturnPathLost = onNode(Problem{
		ID: v1beta1.SpeakerReturnPathLost, Check: CheckReplies, Severity: Warning,
		Meaning: "replies follow the node's routes, because the return path has failed on it",
		Remedy:  readSteeringLog,
	})
	EgressPortsFull = onNode(Problem{
		ID: v1beta1.SpeakerEgressPortsFull, Reason: "TooManyConnectionsToOneServer",
		Check: CheckEgress, Severity: Error,
		Meaning: "pods can soon open no more connections to a destination with the address of their Service",
		Remedy:  "spread these pods over more nodes, or have them reuse connections",
	})
)

const readSteeringLog = "look at the log of the container steering in the speaker's pod on this node"

// containerReasons are why a feature of the steering container does not work.
var containerReasons = []reason{
	{v1beta1.ReasonNoContainer, "the speaker's pod has no steering container",
		"install Herald with the steering container, as it is by default (chart value steering.enabled)"},
	{v1beta1.ReasonDisabled, "the container runs with --steer-connections=false",
		"remove --steer-connections=false (chart value steering.enabled), or use distribution EntryNode"},
	{v1beta1.ReasonContainerNotAnswering, "the container hangs or is gone",
		"Kubernetes restarts the container; if that does not help, " + readSteeringLog},
	{v1beta1.ReasonNoKubeProxy, "packets do not pass the packet filter, as with eBPF",
		"run kube-proxy on the node, or use distribution EntryNode"},
	{v1beta1.ReasonKernelOptionMissing, "a kernel module is not loaded, or the kernel lacks an option",
		"load the module on the node with modprobe, and add it to /etc/modules-load.d; if there is none, use a kernel with this option"},
	{v1beta1.ReasonKernelSkipsWrites, "the kernel accepts the rules, but does not change packets as they say",
		"upgrade Herald or use the earlier kernel, and report the kernel's version to Herald's developers"},
	{v1beta1.ReasonLoopbackBlocked, "a firewall drops packets on the loopback interface",
		"let the node's firewall accept all packets on the loopback interface"},
	{v1beta1.ReasonSourceFiltered, "the network drops packets with the source address of a client",
		"let the nodes' ports on the switch or hypervisor send from any address, or remove the container"},
	{v1beta1.ReasonPacketsRewritten, "the network changes the ports of packets between nodes",
		"set net.bridge.bridge-nf-call-iptables and -ip6tables to 0 on the nodes' host, or route instead of forwarding ports; " +
			"then wait for an hour, or restart the speakers"},
	{v1beta1.ReasonShareExceeded, "the addresses of a namespace exceed its share of the container's memory",
		"raise resources.limits.memory of the container steering, or " + fewerBuckets},
	{v1beta1.ReasonPacketFilterNotChanged, "any other error", readSteeringLog},
}

// Because returns a problem of the steering container with its reason, and with the remedy for that.
func (p Problem) Because(name string) Problem {
	p.Reason = name
	if i := slices.IndexFunc(containerReasons, func(r reason) bool { return r.name == name }); i >= 0 {
		p.Remedy = containerReasons[i].remedy
	}
	return p
}

// Report is a problem that a node has measured. It has no Message if the problem does not exist.
type Report struct {
	Problem Problem
	Message string
}

// Report returns the report on a problem.
func (p Problem) Report(message string) Report { return Report{p, message} }

// Condition returns the Speaker's condition for a Report with a Message.
func (r Report) Condition() metav1.Condition {
	p := r.Problem
	return metav1.Condition{Type: p.Condition.Type, Status: metav1.ConditionTrue, Reason: p.Reason, Message: r.Message}
}

// InCondition returns the problem that a Speaker's condition reports, if it reports one of those above. The problem of
// a later version is a warning.
func InCondition(c metav1.Condition) (p Problem, reports bool) {
	goodIfTrue := c.Type == v1beta1.SpeakerReady || c.Type == v1beta1.SpeakerServicePathHealthy
	if c.Status != metav1.ConditionTrue || goodIfTrue {
		return Problem{}, false
	}
	condition := Condition{KindSpeaker, c.Type}
	if i := slices.IndexFunc(declared, func(p Problem) bool { return p.Condition == condition }); i >= 0 {
		return declared[i].Because(c.Reason), true
	}
	return Problem{
		ID: c.Type, Condition: condition, Reason: c.Reason, Check: CheckSpeakers, Severity: Warning,
		Remedy: "use the heraldctl of the speakers' version, which knows this problem",
	}, true
}
