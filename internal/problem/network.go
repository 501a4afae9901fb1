package problem

import "heraldlb.io/herald/api/v1beta1"

// This file declares the problems of speakers and routers that heraldctl concludes from what all speakers report.

const (
	checkServiceProxy = "check kube-proxy (or its replacement) on the node"
	checkGossipPort   = "check that TCP and UDP port 7947 are open between nodes"
)

// The problems of speakers.
var (
	NoSpeakers = declare(Problem{
		ID: "NoSpeakers", Check: CheckSpeakers, Severity: Error,
		Meaning: "the speakers' DaemonSet selects no node",
		Remedy:  "correct its nodeSelector, affinity and tolerations",
	})
	SpeakerAbsent = declare(Problem{
		ID: "SpeakerAbsent", Check: CheckSpeakers, Severity: Warning,
		Meaning: "no speaker has run on this node yet",
		Remedy:  "check whether the DaemonSet herald-speaker has a pod on this node, and its log",
	})
	SpeakerUnseen = declare(Problem{
		ID: "SpeakerUnseen", Check: CheckSpeakers, Severity: Error,
		Meaning: "most other speakers cannot reach it",
		Remedy:  "if the node is up, " + checkGossipPort + " and that all speakers have the same gossip key",
	})
	SpeakerNotReady = declare(Problem{
		ID: "SpeakerNotReady", Check: CheckSpeakers, Severity: Error,
		Condition: Condition{KindSpeaker, v1beta1.SpeakerReady},
		Meaning:   "the speaker is starting or stopping, or cannot use an interface",
		Remedy:    "check the log of the node's speaker",
	})
	MembersMissing = declare(Problem{
		ID: "MembersMissing", Check: CheckSpeakers, Severity: Warning,
		Meaning: "the speaker cannot reach some other speakers",
		Remedy:  "if these nodes are up, " + checkGossipPort,
	})
	ServicePathDown = declare(Problem{
		ID: "ServicePathDown", Check: CheckServicePath, Severity: Error,
		Condition: Condition{KindSpeaker, v1beta1.SpeakerServicePathHealthy}, Reason: "Unhealthy",
		Meaning: "the node's service proxy does not forward traffic to pods",
		Remedy:  checkServiceProxy,
	})
	ServicePathSilent = declare(Problem{
		ID: "ServicePathSilent", Check: CheckServicePath, Severity: Warning,
		Condition: Condition{KindSpeaker, v1beta1.SpeakerServicePathHealthy}, Reason: v1beta1.ReasonNoAnswer,
		Meaning: "the node's service proxy does not answer, so new Services may not work there",
		Remedy:  checkServiceProxy,
	})
)

// The problems of addresses.
var (
	AddressConflict = declare(Problem{
		ID: v1beta1.ReasonAddressConflict, Check: CheckConflicts, Severity: Error, Affects: Holders,
		Meaning: "a host outside the cluster also uses the address",
		Remedy:  "change the address of that host",
	})
	KernelAnswers = declare(Problem{
		ID: "KernelAnswers", Check: CheckStrictARP, Severity: Warning, Affects: Holders,
		Meaning: "the node's kernel answers for the address, whichever node owns it",
		Remedy:  "with kube-proxy in IPVS mode set strictARP: true; else remove the address from the interface",
	})
)

// The problems of BGP sessions.
var (
	SessionNotEstablished = declare(Problem{
		ID: "SessionNotEstablished", Check: CheckSessions, Severity: Error,
		Meaning: "a node has no session with the router",
		Remedy:  "check the router, its address, AS number and password",
	})
	BFDDown = declare(Problem{
		ID: "BFDDown", Check: CheckSessions, Severity: Warning,
		Meaning: "only BGP's hold timer detects a broken path",
		Remedy: "enable BFD for this node on the router, " +
			"and check that UDP port 3784 (4784 over several hops) is open; or remove bfdProfile",
	})
)
