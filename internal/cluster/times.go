package cluster

import "time"

const (
	// NewsTime is how long all speakers need at most to learn what one of them has found out. It is usually 0.1 s; the rest is for
	// nodes that are busy or lose packets.
	NewsTime = 500 * time.Millisecond

	// Pulse is how often a speaker checks the clock. If it is late by the same time again, it was suspended: it was stopped, its machine was
	// paused, or there was no CPU time.
	Pulse = 500 * time.Millisecond

	// PartingTime is how long after the loss of a member this node does not yet rely on its majority against nodes that answer on the link.
	// When the gossip cluster falls apart, its members lose each other one by one, and find each other again in the same way.
	PartingTime = 2 * NewsTime

	// healTime is how long after the first members the last ones return, when the network of gossip works again.
	healTime = 10 * time.Second

	// PassingTime is how long a node can be missing from gossip after a fault of ten seconds, which TCP rides out.
	PassingTime = 15 * time.Second

	// Gathering is how long an unclaimed address waits at most for members that have joined but not yet reported their
	// interfaces. If all speakers start at once, the first one would otherwise take all addresses and keep them.
	Gathering = 3 * time.Second

	// Settling is how long such an address waits after a member has reported its interfaces, so that all nodes compute the same heirs.
	Settling = 300 * time.Millisecond

	// CommonFault is how long the service path of a node must be down, while that of another node is not, before addresses or routes move because of
	// it. Each node detects a fault of all nodes, and its end, within 1.9 s (see package kubeproxy: a request each second, with a timeout of 0.9 s).
	// Such a fault must not move any address.
	CommonFault = 2500 * time.Millisecond
)
