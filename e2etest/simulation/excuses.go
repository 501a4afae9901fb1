package simulation

import (
	"reflect"
	"slices"
	"time"

	"heraldlb.io/herald/e2etest/excuse"
	"heraldlb.io/herald/e2etest/simulation/script"
)

// limit is a documented case in which some rules do not hold for an address.
type limit struct {
	excuse.Limit
	rules   []Rule
	applies func(*service) bool
}

// firstAnswer is the three seconds for which speakers wait for each other, and one more for a claim and its probes.
const firstAnswer = 4 * time.Second

// limits are all excuses of the simulation. Do not add one for a fault of Herald: keep its script with the line "fails".
var limits = []*limit{
	{
		excuse.Limit{Name: "a speaker has lost the API server", Most: time.Minute, Page: "layer2.md",
			Quote: "it misses changes of endpoints, labels and advertisements"},
		[]Rule{Unanswered, Unserved, Deleted, Moved}, (*service).isMissed,
	},
	{
		excuse.Limit{Name: "speakers start", Most: firstAnswer, Page: "layer2-internals.md",
			Quote: "After a start, speakers wait up to three seconds for each other"},
		[]Rule{Unanswered, Unserved}, (*service).awaitsSpeakers,
	},
	{
		excuse.Limit{Name: "new address", Most: firstAnswer, Page: "architecture.md",
			Quote: "A new address can wait some seconds"},
		[]Rule{Unanswered}, func(s *service) bool { return s.isNew },
	},
	{
		excuse.Limit{Name: "failover", Most: time.Second, Page: "architecture.md",
			Quote: "An address is not unanswered for longer while a node that clients can reach could serve it"},
		[]Rule{Unanswered, Unserved, Stale, Deleted}, (*service).isDisturbed,
	},
	{
		excuse.Limit{Name: "failover without a majority", Most: 500 * time.Millisecond, Page: "layer2-internals.md",
			Quote: "the successor does not see the majority"},
		[]Rule{Unanswered, Unserved}, (*service).lacksMajority,
	},
	{
		excuse.Limit{Name: "gossip is partitioned", Most: 1200 * time.Millisecond, Page: "layer2.md",
			Quote: "the majority takes over their addresses after a second. The minority then gives them up within 0.2 s"},
		[]Rule{Unanswered, Unserved}, (*service).hasLostOwner,
	},
	{
		excuse.Limit{Name: "hand-over", Most: time.Second, Page: "architecture.md",
			Quote: "at most one announces an address, except for less than a second during a move"},
		[]Rule{Double}, func(*service) bool { return true },
	},
	{
		excuse.Limit{Name: "a split network heals", Most: aftermath - time.Second, Page: "architecture.md",
			Quote: "**Partitions** heal within five seconds"},
		[]Rule{Double}, (*service).wasSplit,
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
		if slices.Contains(l.rules, rule) && used[l] < l.Most && l.applies(s) {
			used[l] += lookInterval
			return
		}
	}
	s.breaks(rule)
}

// isMissed reports whether the owner has an outdated Service, or each node that could take the address does.
func (s *service) isMissed() bool {
	misses := func(n *node) bool {
		return n.speaks() && n.lan.reachesCore() && !n.reachesAPI() && !reflect.DeepEqual(n.process.api.services[s], s.inAPI())
	}
	return slices.ContainsFunc(s.named, misses) || s.owner != nil && misses(s.owner) || s.allCandidates(misses)
}

// allCandidates reports whether some nodes could take the address, and something is true of each.
func (s *service) allCandidates(is func(*node) bool) bool {
	isOther := func(n *node) bool { return s.couldGoTo(n) && !is(n) }
	return slices.ContainsFunc(s.w.nodes, s.couldGoTo) && !slices.ContainsFunc(s.w.nodes, isOther)
}

// awaitsSpeakers reports whether all speakers that could take the address have just started, and found it unserved.
func (s *service) awaitsSpeakers() bool {
	return s.allCandidates(func(n *node) bool {
		return s.served <= n.process.started && s.w.now()-n.process.started <= firstAnswer
	})
}

// wasSplit reports whether one of the nodes that answer has just been on another side of the clients' network.
func (s *service) wasSplit() bool {
	return slices.ContainsFunc(s.named, func(n *node) bool { return time.Since(s.apart[n]) <= aftermath })
}

func (s *service) lacksMajority() bool {
	return slices.ContainsFunc(s.w.nodes, func(n *node) bool { return s.couldGoTo(n) && !n.seesMajority() })
}

// seesMajority is hasMajority without the nodes whose speakers have been given up.
func (n *node) seesMajority() bool {
	seen := 0
	for _, o := range n.w.nodes {
		if o == n || n.internal.reaches(o.internal) && !o.isAbandoned() {
			seen++
		}
	}
	return 2*seen > len(n.w.nodes)
}

func (s *service) hasLostOwner() bool {
	return s.owner != nil && s.owner.lan.reachesCore() && !s.owner.hasMajority()
}

// planned are the actions that must interrupt no address, not even for a moment.
var planned = []script.Action{
	script.Restart, script.Cordon, script.Drain, script.Unready, script.Prefer, script.Move, script.Delay, script.Expect,
}

// noteChange is called when a step begins or ends. If it can interrupt an address, a failover may have to begin again.
func (w *world) noteChange(step script.Step) {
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

func (s *service) isDisturbed() bool {
	return time.Since(s.disturbed) < aftermath || s.owner != nil && s.owner.isAbandoned()
}
