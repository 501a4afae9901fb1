package plan

import (
	"slices"
	"time"

	"heraldlb.io/herald/e2etest/excuse"
)

// harm is what an excuse allows.
type harm int

const (
	// outage: new connections to the address fail for Most longer than usual, and held ones may hang. Without Most, the manual
	// names no end but that of the fault. The excuse then covers one step, and the next one is judged anew.
	outage harm = iota
	reset       // a connection that should survive breaks in this step
	hang        // a connection that may break in this step hangs
	delay       // a connection shows its outcome Most later. Most is twice the manual's time, because TCP doubles its pauses
	far         // a node without a pod serves new connections after this step
)

const (
	restartGrace     = 30 * time.Second // the default of --restart-grace
	holderSkipped    = 3 * time.Second  // until searches skip a node that has stopped
	flushNoticed     = 5 * time.Second  // until the steering container finds that the rules of kube-proxy are gone
	stillAsked       = 15 * time.Second // until they skip one with pods that has lost the pods' network
	containerRestart = 20 * time.Second // until the liveness probe restarts a frozen steering container
)

// excuses are the documented cases in which a connection gets less than Step.Promised. The first row that fits is counted.
var excuses = []struct {
	allows harm
	limit  excuse.Limit
	covers func(Step, Connection) bool
}{
	{outage, UnnoticedFlush, func(s Step, c Connection) bool {
		return !s.After.Container && s.entersAt(c, s.After.Flushed())
	}},
	{outage, excuse.Limit{
		Name: "an owner that hears no other node keeps the address", Page: "architecture.md",
		Quote: "Of the speakers that can reach each other on any network, at most one announces an address",
	}, func(s Step, c Connection) bool {
		needsOtherSide := !c.Service.Local || c.Use == Outgoing
		return !s.cluster.BGP && needsOtherSide && s.entersAt(c, s.After.nodesWith(Split, ""))
	}},
	{outage, excuse.Limit{
		Name: "endpoints do not change without the API server", Page: "troubleshooting.md",
		Quote: "New Services get no address, and changes of endpoints are not seen",
	}, func(s Step, c Connection) bool {
		return s.After.Frozen(APIServer) && slices.ContainsFunc(s.After.unseen, func(e Event) bool {
			if c.Service.Local { // gossip shows a lost node, but not a lost pod
				return e.Process == App && s.mayBeServedBy(c, e.Nodes)
			}
			return slices.ContainsFunc(s.After.Pods, e.on)
		})
	}},
	{outage, excuse.Limit{
		Name: "a frozen kube-proxy has old endpoints", Page: "operations.md", Most: restartGrace,
		Quote: "is how long a node keeps its addresses while its speaker or kube-proxy is away",
	}, func(s Step, c Connection) bool {
		return len(s.After.unseen) > 0 && !c.Service.Local && s.mayBeServedBy(c, s.After.nodesWith(Freeze, KubeProxy))
	}},
	{outage, excuse.Limit{
		Name: "the node of a frozen speaker steers by old rules", Page: "steering.md", Most: time.Minute,
		Quote: "After one minute, it stops distributing new ones, and serves those that reach it",
	}, func(s Step, c Connection) bool {
		steered := s.After.Container && (c.Service.AllNodes || c.passedOn() || c.Use == Outgoing)
		return len(s.After.unseen) > 0 && steered && s.entersAt(c, s.After.nodesWith(Freeze, Speaker))
	}},

	{reset, excuse.Limit{
		Name: "the serving node looks dead for seconds", Page: "steering-internals.md",
		Quote: "A search skips a candidate that has lost something that its connections need, so that their clients get a reset",
	}, func(s Step, c Connection) bool { return s.looksDead(c) && !slices.Equal(c.Entries, []string{c.Node}) }},
	{reset, excuse.Limit{
		Name: "the entry node is in another rack", Page: "steering.md",
		Quote: "A node on another network serves what reaches it",
	}, func(s Step, c Connection) bool {
		return s.cluster.crossesRacks(c) && !s.keepsEntry(c) && (!s.movesByChoice(c) || s.opensLater(c))
	}},
	{reset, excuse.Limit{
		Name: "a forwarded port, and a forced move", Page: "steering.md",
		Quote: "that client is served as without steering: a drain or `heraldctl move` resets its connections",
	}, func(s Step, c Connection) bool {
		return c.Forwarded && c.passedOn() && !s.keepsEntry(c) && !s.movesByChoice(c)
	}},
	{reset, excuse.Limit{
		Name: "a forwarded port, opened after the test", Page: "steering.md",
		Quote: "The test before a move sees only the connections that exist. If such a host also misses the announcement",
	}, func(s Step, c Connection) bool {
		return c.Forwarded && c.passedOn() && !s.keepsEntry(c) && s.opensLater(c)
	}},
	{reset, OtherSide, func(s Step, c Connection) bool { return c.passedOnBy(s.Before.nodesWith(Split, "")) }},
	{reset, excuse.Limit{
		Name: "the entry node has no speaker", Page: "steering.md",
		Quote: "it also stops passing on the established connections of other nodes",
	}, func(s Step, c Connection) bool {
		return c.passedOnBy(s.Before.nodesWith(Freeze, Speaker)) && !s.keepsEntry(c)
	}},
	{reset, excuse.Limit{
		Name: "a frozen container has outdated rules", Page: "steering.md",
		Quote: "as soon as the rules should change | the rules are *outdated*",
	}, func(s Step, c Connection) bool { return s.containerHangs(s.Before, c) && !s.keepsEntry(c) }},
	{reset, excuse.Limit{
		Name: "the pod of a UDP session terminates", Page: "steering.md",
		Quote: "a pod is no longer ready | kube-proxy ends its sessions, as without steering",
	}, func(_ Step, c Connection) bool { return c.UDP && c.OldPod }},
	{reset, excuse.Limit{
		Name: "the pod of a UDP session is on a silent node", Page: "node-failure.md",
		Quote: "kube-proxy ends the UDP sessions of pods that are marked, also if their node was only paused",
	}, func(s Step, c Connection) bool {
		learnsLate := c.Node == c.PodNode && slices.Contains(s.Before.reconnected, c.Node)
		return c.UDP && (s.silences(c.PodNode) || learnsLate)
	}},

	{hang, excuse.Limit{
		Name: "the pod is frozen", Page: "steering.md",
		Quote: "a pod is terminating or not ready, or its node is silent | go on",
	}, func(s Step, c Connection) bool { return slices.Contains(s.After.nodesWith(Freeze, App), c.PodNode) }},
	{hang, excuse.Limit{
		Name: "the client never sends", Page: "steering.md",
		Quote: "These clients notice the end only when they send",
	}, func(s Step, c Connection) bool { return c.Use == Silent && (s.stopsNode(c.Node) || s.forgets(c.Node)) }},
	{hang, excuse.Limit{
		Name: "only the node of the pod is lost", Page: "steering.md",
		Quote: "those of a node that fails, and those of its pods while Kubernetes still lists these",
	}, func(s Step, c Connection) bool {
		return !c.Service.Local && c.Node != c.PodNode && s.stopsNode(c.PodNode)
	}},
	{hang, excuse.Limit{
		Name: "the next node chooses a pod that is gone", Page: "node-failure.md",
		Quote: "Until then, every kube-proxy still sends connections to the dead node's pods",
	}, func(s Step, c Connection) bool {
		returnsWithOldEndpoints := s.Ends && s.Disconnects()
		// A node keeps an unanswered SYN for two minutes, and drops the later packets. Only the container removes it.
		keepsFirstSYN := c.Use == Fresh && !s.Before.Container && s.Brief() && slices.ContainsFunc(s.Before.Pods, s.on)
		podIsGone := slices.ContainsFunc(s.Before.Pods, s.stopsNode) || returnsWithOldEndpoints || keepsFirstSYN
		return !c.Service.Local && c.Use != Idle && podIsGone
	}},
	{hang, excuse.Limit{
		Name: "the serving node's conntrack table is flushed", Page: "steering.md",
		Quote: "its connections with policy Cluster are reset or hang, as without steering",
	}, func(s Step, c Connection) bool {
		// The kernel picks the connection up with a random source port, which the pod may know of another one.
		return s.forgets(c.Node) && !c.Service.Local
	}},
	{hang, excuse.Limit{
		Name: "the client reuses a port", Page: "steering-internals.md",
		Quote: "A client can open a connection from the port of an old one that another node still has in its table",
	}, func(_ Step, c Connection) bool { return c.Use == ReusedPort }},

	{delay, excuse.Limit{
		Name: "a search asks a node that has stopped", Page: "steering-internals.md", Most: 2 * holderSkipped,
		Quote: "searches skip the candidate after about 15 s, or after 3 s if it has no speaker",
	}, func(s Step, c Connection) bool {
		return c.passedOn() && s.Before.Container && s.Disconnects() && !s.Ends && c.ServedAfter < holderSkipped
	}},
	{delay, excuse.Limit{
		Name: "a search asks a node whose rules were flushed", Page: "steering-internals.md", Most: 2 * flushNoticed,
		Quote: "the rules of kube-proxy | within five seconds",
	}, func(s Step, c Connection) bool {
		return s.Kind == FlushRuleset && !s.Ends && s.on(c.Node) && s.Before.Container && c.ServedAfter < flushNoticed
	}},
	{delay, excuse.Limit{
		Name: "a search asks a node without the pods' network", Page: "steering.md", Most: 2 * stillAsked,
		Quote: "these wait. After 15 s, all its connections to that address are reset when they next send",
	}, func(s Step, c Connection) bool {
		return s.Kind == LosePods && !s.Ends && s.on(c.Node) && s.Before.Container && slices.Contains(s.Before.Pods, c.Node)
	}},
	{delay, excuse.Limit{
		Name: "a frozen container waits for its restart", Page: "steering.md", Most: 2 * containerRestart,
		Quote: "If another node fails or joins before the restart, some connections can hang instead of being reset",
	}, func(s Step, c Connection) bool {
		if c.Use == Idle && slices.ContainsFunc(c.Entries, s.stopsNode) { // it shows its next entry node only when it sends
			c.Entries = slices.Concat(c.Entries, s.After.nodesWith(Freeze, Steering))
		}
		return s.Process != Steering && s.containerHangs(s.After, c) && (s.ends(c) || !s.keepsEntry(c))
	}},

	{far, excuse.Limit{
		Name: "an address stays with a restarted speaker", Page: "layer2.md",
		Quote: "the owner's speaker has restarted, it stays until a pod is deleted or the owner is cordoned",
	}, func(s Step, c Connection) bool { return s.After.inherited && !c.Service.AllNodes }},
	{far, excuse.Limit{
		Name: "an entry node with a fault gives nothing away", Page: "layer2.md",
		Quote: "Both nodes must [steer](steering.md), and share a subnet",
	}, func(s Step, c Connection) bool { return slices.ContainsFunc(c.Entries, s.After.runsWithFault) }},
}

// The excuses of the other judges. Each covers one address in one step.
var (
	UnnoticedFlush = excuse.Limit{
		Name: "only the container notices flushed rules", Page: "operations.md",
		Quote: "also remove kube-proxy's, and kube-proxy still reports that it is healthy",
	}
	Rehashed = excuse.Limit{
		Name: "a hash gives a session to another node", Page: "steering.md",
		Quote: "a client that gets another node can get another pod",
	}
	OtherSide = excuse.Limit{
		Name: "the entry node is on the other side of a split", Page: "layer2.md",
		Quote: "the only network splits in two | each side serves its own clients",
	}
	NoRouter = excuse.Limit{
		Name: "no router to check an address through", Page: "reachability.md",
		Quote: "a node needs a session of the same IP family with a router in its own subnet",
	}
	ChecksReturn = excuse.Limit{
		Name: "checks return to their own node", Page: "reachability.md",
		Quote: "steering can give each node its own connections back. The result is then unknown",
	}
	LoneSpeaker = excuse.Limit{
		Name: "only one speaker runs", Page: "reachability.md",
		Quote: "If no node can check it, it is *announced*, which is no fault",
	}
	noWitness = excuse.Limit{
		Name: "no speaker runs", Page: "reachability.md",
		Quote: "If the only running speaker hangs, no other speaker can report that. The condition then keeps its last value",
	}
	noController = excuse.Limit{
		Name: "no controller runs", Page: "operations.md",
		Quote: "While no controller is running, new Services wait, and the conditions of Services do not change",
	}
)

// OldConditions returns the limits that let the condition Reachable keep an outdated value.
func (s State) OldConditions(c Cluster) (all []excuse.Limit) {
	if s.Running(Controller, controllerNodes) == 0 {
		all = append(all, noController)
	}
	if s.Running(Speaker, c.Nodes) == 0 {
		all = append(all, noWitness)
	}
	return all
}

// limits returns the limits that allow a harm for a connection.
func (s Step) limits(h harm, c Connection) (all []excuse.Limit) {
	if c.Inside || c.Use == Outgoing && h != outage { // no node searches for these
		return nil
	}
	for _, e := range excuses {
		if e.allows == h && e.covers(s, c) {
			all = append(all, e.limit)
		}
	}
	return all
}

// Outages returns the limits that let a new connection fail. Such a connection has entries, but no nodes yet.
func (s Step) Outages(c Connection) []excuse.Limit { return s.limits(outage, c) }

// Stays returns the limits that let a new connection miss the nodes with pods.
func (s Step) Stays(c Connection) []excuse.Limit { return append(s.limits(far, c), s.Outages(c)...) }

// Delays returns the limits that give a connection more time to show its outcome.
func (s Step) Delays(c Connection) []excuse.Limit { return s.limits(delay, c) }

// Excuses returns the limits that allow an outcome which is worse than promised.
func (s Step) Excuses(c Connection, got Outcome) []excuse.Limit {
	resets := s.limits(reset, c)
	mayBreak := s.Promised(c) < Alive || len(resets) > 0
	switch {
	case got == Corrupted:
		return nil
	case got == Reset:
		return append(resets, s.Outages(c)...)
	case mayBreak && !s.Tells(c):
		return append(s.limits(hang, c), s.Outages(c)...)
	}
	return s.Outages(c)
}

// Least returns the worst outcome that a connection may have after the step, with all excuses.
func (s Step) Least(c Connection) Outcome {
	least := s.Promised(c)
	for len(s.Excuses(c, least-1)) > 0 {
		least--
	}
	return least
}

// entersAt reports whether packets of a connection enter at one of some nodes. Those for a pod that connects out are not
// observed, so they may.
func (s Step) entersAt(c Connection, nodes []string) bool {
	return slices.ContainsFunc(nodes, func(node string) bool {
		return slices.Contains(c.Entries, node) || c.Use == Outgoing && s.After.Container
	})
}

// mayBeServedBy reports whether the kube-proxy of one of some nodes can get packets of a connection.
func (s Step) mayBeServedBy(c Connection, nodes []string) bool {
	distributed := c.Node == "" && c.Service.AllNodes && s.After.Container
	return slices.ContainsFunc(nodes, func(node string) bool {
		return distributed || node == c.Node || slices.Contains(c.Entries, node)
	})
}

// containerHangs reports whether a connection passes a node whose steering container is frozen, and may not be back yet.
// With AllNodes, it can pass any node. A light lab needs the API server to start a container.
func (s Step) containerHangs(state State, c Connection) bool {
	frozen := state.nodesWith(Freeze, Steering)
	restarted := s.SinceFreeze > 2*containerRestart && !s.Before.Frozen(APIServer)
	return !restarted && (s.mayBeServedBy(c, frozen) || c.Service.AllNodes && len(frozen) > 0)
}

// looksDead reports whether a brief fault takes from the node of a connection what the connection needs, while the client
// sends. Other nodes cannot tell that from its death.
func (s Step) looksDead(c Connection) bool {
	sends := c.Use != Idle && c.Use != ReusedPort
	needsPort := s.Kind != BlockManagement || c.PodNode != c.Node
	return s.Brief() && s.on(c.Node) && needsPort && sends
}

// silences reports whether a node that goes on running can be taken for dead, by Herald or by Kubernetes.
func (s Step) silences(node string) bool {
	return s.Brief() && s.on(node) || slices.ContainsFunc(s.events(), func(e Event) bool {
		return e.Kind == Freeze && e.Process == Kubelet && e.on(node)
	})
}

// movesByChoice reports whether nothing forces the address of a connection to move. Herald then tests the connection first.
// A fault on its way can force a move at any time. So can a flushed node with BGP: kube-proxy writes its rules again with the next
// change of the endpoints, and the node's routes return.
func (s Step) movesByChoice(c Connection) bool {
	forced := slices.ContainsFunc(s.Before.Faults, func(f Event) bool { return f.Kind == Freeze && s.entersAt(c, f.Nodes) })
	mayReturn := s.cluster.BGP && s.Before.Has(FlushRuleset)
	return s.is(MovePod, Cordon, Rollout, OldPodsEnd) && !c.Service.Local && !forced && !mayReturn
}

// opensLater reports whether a connection opens after that test: during the move, or with an outdated ARP entry.
func (s Step) opensLater(c Connection) bool { return c.Use == Fresh || s.Missed }

func (cl Cluster) crossesRacks(c Connection) bool {
	return slices.ContainsFunc(c.Entries, func(entry string) bool {
		return slices.Contains(cl.SecondRack, entry) != slices.Contains(cl.SecondRack, c.Node)
	})
}

// passedOn reports whether packets of an established connection have entered at another node than its own.
func (c Connection) passedOn() bool { return c.Node != "" && c.passedOnBy(c.Entries) }

func (c Connection) passedOnBy(nodes []string) bool {
	return slices.ContainsFunc(c.Entries, func(entry string) bool { return entry != c.Node && slices.Contains(nodes, entry) })
}
