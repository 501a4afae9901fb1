package simulation

import (
	"reflect"
	"slices"
	"time"

	"heraldlb.io/herald/e2etest/excuse"
	"heraldlb.io/herald/e2etest/simulation/script"
	"heraldlb.io/herald/internal/cluster"
)

// limit is a documented case in which some rules do not hold for an address.
type limit struct {
	excuse.Limit
	rules   []Rule
	applies func(*service) bool
}

// firstAnswer is the three seconds for which speakers wait for each other, and one more for a claim and its probes.
const firstAnswer = 4 * time.Second

// probes is how many ARP probes a node sends for a new address.
const probes = 3

// lastProbe is how long a node waits for an answer to its last ARP probe.
const lastProbe = 100 * time.Millisecond

// failover keeps its second once it has begun, also if its cause ends meanwhile.
var failover = &limit{
	excuse.Limit{Name: "failover", Most: time.Second, Page: "architecture.md",
		Quote: "An address is not unanswered for longer while a node that clients can reach could serve it"},
	[]Rule{Unanswered, Unserved, Stale, Deleted}, (*service).isDisturbed,
}

// lateUplink also excuses one announcement of the stranger's address, see judgeForeign.
var lateUplink = &limit{
	excuse.Limit{Name: "an uplink returns after the last probe", Most: lastProbe, Page: "ownership.md",
		Quote: "If an uplink returns within 0.1 s after the last ARP probe"},
	[]Rule{Moved}, (*service).wasTakenAtReturn,
}

// lostProbes ends the history, because no node can know from then on that the address is the stranger's. See judgeForeign.
var lostProbes = &limit{Limit: excuse.Limit{Name: "all probes are lost", Most: lookInterval, Page: "ownership.md",
	Quote: "If a link loses all three ARP probes or their answers"}}

// wasTakenAtReturn reports whether the owner has just returned, and did not have the address while it was cut off.
func (s *service) wasTakenAtReturn() bool {
	return s.owner.hasProbedUnheard() && time.Since(s.apart[s.owner]) > aftermath
}

func (n *node) hasProbedUnheard() bool { return time.Since(n.offline) <= lastProbe+lookInterval }

// limits are all excuses of the simulation. Do not add one for a fault of Herald: keep its script with the line "fails".
var limits = []*limit{
	{
		excuse.Limit{Name: "a speaker has lost the API server", Most: time.Minute, Page: "layer2.md",
			Quote: "it misses changes of endpoints, labels and advertisements"},
		[]Rule{Unanswered, Unserved, Stale, Deleted, Moved}, (*service).isMissed,
	},
	{
		excuse.Limit{Name: "speakers start", Most: firstAnswer, Page: "ownership.md",
			Quote: "After a start, speakers wait up to three seconds for each other"},
		[]Rule{Unanswered, Unserved}, (*service).awaitsSpeakers,
	},
	{
		excuse.Limit{Name: "new address", Most: firstAnswer, Page: "architecture.md",
			Quote: "A new address can wait some seconds"},
		[]Rule{Unanswered}, func(s *service) bool { return s.isNew },
	},
	failover,
	{
		excuse.Limit{Name: "failover without a majority", Most: 500 * time.Millisecond, Page: "ownership.md",
			Quote: "and the heir has no majority"},
		[]Rule{Unanswered, Unserved}, (*service).lacksMajority,
	},
	{
		excuse.Limit{Name: "gossip is partitioned", Most: 1200 * time.Millisecond, Page: "layer2.md",
			Quote: "the majority takes over their addresses after a second. The minority then gives them up within 0.2 s"},
		[]Rule{Unanswered, Unserved}, (*service).hasLostOwner,
	},
	{
		excuse.Limit{Name: "an uplink fails", Most: time.Second, Page: "layer2.md",
			Quote: "their addresses move within two seconds"},
		[]Rule{Unanswered}, (*service).isBehindUplink,
	},
	{
		excuse.Limit{Name: "an owner starts behind a dead uplink", Most: time.Second, Page: "ownership.md",
			Quote: "A speaker that starts needs up to a second to find that its uplink has failed"},
		[]Rule{Unanswered}, (*service).startsBehindUplink,
	},
	{
		excuse.Limit{Name: "an heir loses its uplink", Most: 500 * time.Millisecond, Page: "ownership.md",
			Quote: "An heir needs up to a second to find that its uplink has failed"},
		[]Rule{Unanswered, Unserved}, (*service).hasHeirBehindUplink,
	},
	{
		excuse.Limit{Name: "an heir has lost the API server", Most: 3 * time.Second, Page: "ownership.md",
			Quote: "An heir that has lost the API server may not know that it is one"},
		[]Rule{Unanswered, Unserved}, (*service).hasOutdatedHeir,
	},
	{
		excuse.Limit{Name: "an heir returns", Most: time.Second, Page: "ownership.md",
			Quote: "A node that has just returned needs up to a second longer"},
		[]Rule{Unanswered, Unserved}, (*service).hasReturningHeir,
	},
	{
		excuse.Limit{Name: "an owner fails again", Most: time.Second, Page: "ownership.md",
			Quote: "Gossip needs up to a second longer to give up a node that has just returned"},
		[]Rule{Unanswered, Unserved}, (*service).hasFlappingOwner,
	},
	{
		excuse.Limit{Name: "claims meet after a partition", Most: lookInterval, Page: "ownership.md",
			Quote: "the address can move once more when the partition heals"},
		[]Rule{Moved}, func(s *service) bool { return s.former.metClaim || s.meetsClaim(s.former) },
	},
	lateUplink,
	lostProbes,
	{
		excuse.Limit{Name: "an announcement is lost", Most: time.Second, Page: "layer2.md",
			Quote: "repetitions, or the neighbors' own requests, correct the MAC address"},
		[]Rule{Stale}, func(s *service) bool { return time.Since(s.missed) <= time.Second },
	},
	{
		excuse.Limit{Name: "a link loses three requests", Most: lastProbe + lookInterval, Page: "ownership.md",
			Quote: "A node whose link was silent, or that was suspended, sends an ARP probe before it answers again"},
		[]Rule{Unanswered}, func(s *service) bool { return s.owner != nil && s.owner.lan.seemsSilent() },
	},
	{
		excuse.Limit{Name: "hand-over", Most: time.Second, Page: "architecture.md",
			Quote: "at most one announces an address, except for less than a second during a move"},
		[]Rule{Double, Stale}, func(s *service) bool { return len(s.named) > 1 && s.isHandedOver() || s.hasRival() },
	},
	{
		excuse.Limit{Name: "a split network heals", Most: aftermath - time.Second, Page: "architecture.md",
			Quote: "**Partitions** heal within five seconds"},
		[]Rule{Double, Stale}, (*service).wasSplit,
	},
	{
		excuse.Limit{Name: "containers are killed", Most: 4 * time.Second, Page: "layer2.md",
			Quote: "its addresses move within five seconds"},
		[]Rule{Unanswered, Unserved}, (*service).wasKilled,
	},
}

// check charges a look in which a rule is violated to the first limit that applies and has time left. Without one, the rule is
// broken. A limit gets its time back when the rule holds again, or with the next failure.
func (s *service) check(rule Rule, violated bool) {
	used := s.excused[rule]
	if !violated {
		s.w.count(used)
		delete(s.excused, rule)
		return
	}
	if used == nil {
		used = map[*limit]time.Duration{}
		s.excused[rule] = used
	}
	for _, l := range limits {
		hasBegun := l == failover && used[l] > 0
		if slices.Contains(l.rules, rule) && used[l] < l.Most && (hasBegun || l.applies(s)) {
			used[l] += lookInterval
			return
		}
	}
	s.breaks(rule)
}

// isMissed reports whether a node that gets the clients has an outdated Service, or each node that could take the address does.
func (s *service) isMissed() bool {
	if s.needsStandIn() || slices.ContainsFunc(s.named, func(n *node) bool { return !n.takesPart() }) {
		return slices.ContainsFunc(s.w.nodes, (*node).isOutdated)
	}
	if s.wasTakenWithoutStandIn() {
		return true
	}
	involved := slices.Concat(s.named, s.cached(), []*node{s.owner})
	for n, named := range s.apart {
		if s.isNew && named.After(s.since) { // its claim may have won meanwhile
			involved = append(slices.Clip(involved), n)
		}
	}
	if former := s.former.owner; former != nil && s.since.Sub(s.owner.apartFrom[former].last) <= aftermath {
		involved = append(slices.Clip(involved), former) // the owner has answered before it knew of that claim
	}
	return slices.ContainsFunc(involved, s.isMissedBy) || s.allCandidates(s.isMissedBy)
}

// wasTakenWithoutStandIn reports whether the address has crossed a partition because its former owner is away, and a speaker on that
// side has missed the Service.
func (s *service) wasTakenWithoutStandIn() bool {
	former := s.former.owner
	if former == nil || former.takesPart() || former.internal.reaches(s.owner.internal) {
		return false
	}
	return slices.ContainsFunc(s.w.nodes, func(n *node) bool { return n.internal.reaches(former.internal) && s.isMissedBy(n) })
}

func (s *service) isMissedBy(n *node) bool {
	return n != nil && n.answers() && n.lan.reachesCore() && !n.reachesAPI() && !reflect.DeepEqual(n.process.api.services[s], s.inAPI())
}

// isOutdated reports whether a speaker has missed a change of a Node or of any Service. Both decide which node is next.
// A change that is undone counts until the other speakers have read that too.
func (n *node) isOutdated() bool {
	misses := func(s *service) bool { return s.isMissedBy(n) }
	differs := func(nodes map[string]cluster.Node) bool { return !reflect.DeepEqual(n.process.api.nodes, nodes) }
	hasReadOthers := func(o *node) bool { return o.speaks() && o.reachesAPI() && differs(o.process.api.nodes) }
	missesNode := n.speaks() && !n.reachesAPI() && (differs(n.w.nodesInAPI()) || slices.ContainsFunc(n.w.nodes, hasReadOthers))
	return missesNode || slices.ContainsFunc(n.w.services, misses)
}

func (s *service) hasOutdatedHeir() bool {
	return slices.ContainsFunc(s.w.nodes, func(n *node) bool { return s.couldGoTo(n) && n.isOutdated() })
}

// hasRival reports whether a cache names a node that has announced the address together with its owner, which may be new or have
// claimed it back.
func (s *service) hasRival() bool {
	hasAnnouncedToo := func(n *node) bool {
		gap := min(s.announced[n].Sub(s.since).Abs(), s.announced[n].Sub(s.announced[s.owner]).Abs())
		return n != s.owner && !s.announced[n].IsZero() && gap <= lookInterval
	}
	return slices.ContainsFunc(s.cached(), hasAnnouncedToo)
}

// isHandedOver reports whether the address has a cause to move, or has just had one to leave a node that still answers.
func (s *service) isHandedOver() bool {
	isLeaving := func(n *node) bool { return time.Since(s.leaves[n]) <= aftermath }
	return s.mayMove() || s.isMissed() || s.meetsClaim(s.tenure) || slices.ContainsFunc(s.named, isLeaving)
}

// isBehindUplink reports whether a node on a switch without an uplink has the address.
func (s *service) isBehindUplink() bool {
	return slices.ContainsFunc(s.w.nodes, func(n *node) bool {
		return n.lan.island() != nil && (n == s.owner || s.needsStandIn() || time.Since(s.apart[n]) <= lookInterval)
	})
}

func (s *service) startsBehindUplink() bool {
	return s.owner != nil && s.owner.speaks() && s.owner.lan.island() != nil && s.w.now()-s.owner.process.started <= time.Second
}

// hasHeirBehindUplink reports whether the address must move, and another node has lost its uplink too recently to know it.
func (s *service) hasHeirBehindUplink() bool {
	return s.mayMove() && slices.ContainsFunc(s.w.nodes, func(n *node) bool {
		return n != s.owner && n.speaks() && n.lan.island() != nil && time.Since(n.hit) <= 2*time.Second
	})
}

// wasKilled reports whether the owner has stopped without a warning. A speaker that hangs may not have sent its own yet.
func (s *service) wasKilled() bool {
	return s.owner != nil && s.owner.has(script.Halt) && (len(s.owner.warned) < len(s.w.nodes)-1 || s.owner.has(script.Hang))
}

// hasReturningHeir reports whether a node could take the address that lacked its link or the majority a moment ago, or whose
// speaker has just started, or has hung with it.
func (s *service) hasReturningHeir() bool {
	return slices.ContainsFunc(s.w.nodes, func(n *node) bool {
		isBackInGossip := time.Since(n.apartFrom[n].last) <= aftermath/2
		hasMajorityAgain := n.seesMajority() && time.Since(n.doubtful) <= aftermath/2
		isBackOnLink := min(time.Since(n.offline), time.Since(n.joined)) <= aftermath/2
		isBack := isBackInGossip && n.internal.works() || hasMajorityAgain || isBackOnLink
		return s.couldGoTo(n) && isBack || n == s.former.owner && isBackInGossip
	})
}

// hasFlappingOwner reports whether the owner's last fault began within a second after it had returned to gossip.
func (s *service) hasFlappingOwner() bool {
	return s.owner != nil && s.owner.hit.After(s.owner.returned) && s.owner.hit.Sub(s.owner.returned) <= time.Second
}

// meetsClaim reports whether a partition has just healed in which an owner lacked the majority, or lost the earlier claims by a
// restart. Either it took the address meanwhile, or a node on the other side did, or could while the owner had no link.
// An owner without a link cannot reject that claim either.
func (s *service) meetsClaim(t tenure) bool {
	return t.owner != nil && slices.ContainsFunc(s.w.nodes, func(n *node) bool {
		gap := t.owner.apartFrom[n]
		meetsOnLink := time.Since(s.apart[n]) <= aftermath
		hasHealed := n != t.owner && t.seen.Sub(gap.last) <= aftermath && (meetsOnLink || t.owner.internal.reaches(n.internal))
		wasInDoubt := gap.beganBy(t.owner.doubtful) || gap.beganBy(t.owner.joined)
		wasTaken := slices.ContainsFunc([]time.Time{t.since, t.owner.joined, t.owner.offline, s.apart[n], s.announced[n]}, gap.beganBy)
		cannotReject := gap.beganBy(s.announced[n]) && !t.owner.offline.Before(gap.last)
		return hasHealed && (wasInDoubt && wasTaken || cannotReject)
	})
}

// allCandidates reports whether some nodes could take the address, and something is true of each.
func (s *service) allCandidates(is func(*node) bool) bool {
	isOther := func(n *node) bool { return s.couldGoTo(n) && !is(n) }
	return slices.ContainsFunc(s.w.nodes, s.couldGoTo) && !slices.ContainsFunc(s.w.nodes, isOther)
}

// awaitsSpeakers reports whether all speakers that could take the address found it unserved, and one has just started.
func (s *service) awaitsSpeakers() bool {
	foundItUnserved := func(n *node) bool {
		return s.served <= n.joined.Sub(s.w.start) || s.ownerHasLeft()
	}
	hasJustStarted := func(n *node) bool {
		hasResumed := time.Since(n.apartFrom[n].last) <= firstAnswer
		return s.couldGoTo(n) && (s.w.now()-n.process.started <= firstAnswer || hasResumed)
	}
	return s.allCandidates(foundItUnserved) && slices.ContainsFunc(s.w.nodes, hasJustStarted)
}

// ownerHasLeft reports whether the owner's speaker has stopped on a node that gets no stand-in.
func (s *service) ownerHasLeft() bool {
	return s.owner != nil && !s.owner.speaks() && (s.owner.drained || s.owner.has(script.Cordon, script.Drain))
}

// needsStandIn reports whether other nodes may answer for the owner.
func (s *service) needsStandIn() bool { return s.owner != nil && !s.owner.takesPart() }

// wasSplit reports whether the address has just had an owner on another side of the clients' network, and a node from there gets clients.
func (s *service) wasSplit() bool {
	hasAnsweredApart := func(n *node) bool { return time.Since(s.apart[n]) <= aftermath }
	hasReturned := func(n *node) bool { return time.Since(n.offline) <= aftermath }
	return slices.ContainsFunc(s.w.nodes, hasAnsweredApart) && slices.ContainsFunc(slices.Concat(s.named, s.cached()), hasReturned)
}

func (s *service) lacksMajority() bool {
	return slices.ContainsFunc(s.w.nodes, func(n *node) bool { return s.couldGoTo(n) && !n.seesMajority() })
}

// seesMajority is hasMajority without the nodes whose speakers have been given up, or have stopped after a drain or at a shutdown.
func (n *node) seesMajority() bool {
	seen := 0
	for _, o := range n.w.nodes {
		wasApart := max(n.joined.Sub(n.w.start), n.apartFrom[o].last.Sub(n.w.start)) >= o.attended
		learnsItLater := len(o.warned) > 0 && wasApart // from the nodes that were warned
		hasLeft := o.drained && !o.takesPart() || slices.Contains(o.warned, n) || learnsItLater
		if o == n || n.internal.reaches(o.internal) && !o.abandoned && !hasLeft {
			seen++
		}
	}
	return 2*seen > len(n.w.nodes)
}

func (s *service) hasLostOwner() bool {
	if s.owner == nil {
		return false
	}
	// An heir that had lost the owner before the fault asks for the address only once per second.
	hadLostIt := func(n *node) bool {
		gap := n.apartFrom[s.owner]
		return time.Since(gap.last) <= lookInterval && time.Since(gap.first) > s.w.now()-s.served
	}
	return time.Since(s.owner.strayed) <= aftermath/2 || s.allCandidates(hadLostIt)
}

// planned are the actions that must interrupt no address, not even for a moment.
var planned = []script.Action{
	script.Restart, script.Cordon, script.Drain, script.Unready, script.Prefer, script.Move, script.Delay, script.Expect,
}

// noteChange is called when a step begins or ends. If it can interrupt an address, a failover may have to begin again.
func (w *world) noteChange(step script.Step) {
	for _, n := range w.nodes {
		if slices.Contains(step.Nodes, n.name) {
			n.hit = time.Now()
		}
	}
	for _, s := range w.services {
		if slices.Contains(planned, step.Action) || step.Service != "" && step.Service != s.name {
			continue
		}
		s.disturbed = time.Now()
		for _, used := range s.excused {
			w.count(used)
		}
	}
}

// count adds the limits that have excused a violation to the tally, and gives them their time back.
func (w *world) count(used map[*limit]time.Duration) {
	for l, lasted := range used {
		w.tally.Add(l.Limit, lasted)
	}
	clear(used)
}

// isDisturbed reports whether the address is in a failover. Faults of other nodes do not count while the owner can keep it.
func (s *service) isDisturbed() bool {
	if s.owner != nil && s.owner.abandoned || s.foundNoHeir() {
		return true
	}
	isHit := s.mayMove() || s.needsStandIn() || s.deleted() || min(time.Since(s.owner.hit), time.Since(s.podless)) < aftermath
	return isHit && time.Since(s.disturbed) < aftermath
}

// foundNoHeir reports whether the owner's speaker has stopped without a hand-over, because no other node was better.
func (s *service) foundNoHeir() bool {
	isNoBetter := func(n *node) bool { return n.has(script.Drain) || s.local && !s.hasPodOn(n) }
	return s.ownerHasLeft() && s.allCandidates(isNoBetter)
}
