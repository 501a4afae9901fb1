package layer2

import "time"

// This file has the times that decide who answers for an address.

// A link is silent if no neighbor has answered several consecutive requests. The requests are sent every askEvery, and
// every answerTime while no neighbor answers. This detects a cut link within 400 to 550 ms. It must not take longer,
// so that the addresses of an owner that is cut off are elsewhere within a second. With a shorter time, they would move
// after each short interruption by a switch.
const (
	askEvery   = 150 * time.Millisecond
	answerTime = 125 * time.Millisecond // a kernel answers within a millisecond
	unanswered = 3                      // consecutive requests

	// maxLateness is how late the check for an answer may be. If it is later, the whole machine may have been paused,
	// and the answer may still be on its way.
	maxLateness = 50 * time.Millisecond
)

// Probes, and the times that follow from theirs.
const (
	// probes is the number of probes before an address is used (PROBE_NUM of RFC 5227, section 1.1). If so many
	// addresses are new that the rate limit leaves no room for all probes in their time, there are fewer, at least one.
	probes = 3

	// holdProbes is the same for an address that a host outside the cluster has. The series is repeated for as long as that lasts,
	// so a link that loses frames would sooner or later lose three answers in a row.
	holdProbes = 2 * probes

	// takeProbes is how many probes must be unanswered until a Question's address counts as free. Clients are waiting.
	takeProbes = 2

	// doubtProbes is the same for a node that sees only a minority. The owner is probably alive and may be busy. They take
	// maxPause: an owner that was silent for longer probes for the address itself before it answers again.
	doubtProbes = 5

	// probeInterval is the time between two probes, and after the last one. RFC 5227 requires 1 to 2 s, and up to 7 s
	// in total, for hosts whose link has just come up and may not forward yet. Our link has been up, hosts answer
	// within a millisecond, and users are waiting. A host that answers after 300 ms is found when the address has been
	// announced.
	probeInterval = 100 * time.Millisecond

	// maxPause is how long a port may be paused and still answer for its addresses. After a longer pause (SIGSTOP, no CPU,
	// or a paused virtual machine unless its clock was stopped too), other nodes may have taken over its addresses.
	maxPause = doubtProbes * probeInterval

	// minPromptInterval is the minimum time between two requests to all neighbors that callers cause.
	minPromptInterval = probeInterval / 2

	// suspectRequests is how many requests a suspect must leave unanswered to be silent. It is the number for a Question.
	suspectRequests = doubtProbes

	// suspectInterval is the time between two of these. All fit into the 90 ms that gossip needs to give a member up, with a margin:
	// after that, all nodes are busy. It can be much shorter than probeInterval, because a kernel answers within a millisecond, also
	// while its processes hang.
	suspectInterval = 12 * time.Millisecond
)

// Other hosts that have an address.
const (
	// holdInterval is the time between two series of probes for an address that a host outside the cluster has.
	holdInterval = 10 * time.Second

	// settleInterval is the same for an address that another node of the cluster answers for, and for a Question. Their
	// owner may change at any time, and clients are waiting then.
	settleInterval = time.Second

	// peersSettle is how long another node of the cluster must answer for an address of this node until that is reported as
	// a conflict. Usually, the speakers agree on the owner in this time.
	peersSettle = settleInterval / 2

	// rivalDelay is how soon a node responds when a node outside of gossip announces its address. If both responded at once, they
	// would fill the link.
	rivalDelay = 2 * probeInterval

	// hurry is how long an address is probed at short intervals after an answer. An owner that is cut off from the others
	// gives it up as soon as it has noticed that. A node that stood in for the owner may have sent its last answer.
	hurry = 2 * settleInterval

	// defendInterval is the minimum time between two announcements that defend an address against another host's claim
	// (DEFEND_INTERVAL of RFC 5227, section 1.1). Two hosts that respond to each other at once would fill the link.
	defendInterval = 10 * time.Second

	// conflictOver is how long a host that claimed one of our addresses must be silent until the conflict is over. The
	// address is probed every defendInterval, so one of three probes would have reached it.
	conflictOver = 3*defendInterval + defendInterval/2
)
