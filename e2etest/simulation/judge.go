package simulation

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/mdlayher/arp"

	"heraldlb.io/herald/internal/network"
)

// lookInterval is how often the judges ask who has each address.
const lookInterval = 50 * time.Millisecond

// Rule is what must not happen to an address.
type Rule string

const (
	Unanswered Rule = "unanswered" // no answer names a node that clients reach, although a node could serve them
	Unserved   Rule = "unserved"   // the answer names a node that does not serve, although another one could
	Stale      Rule = "stale"      // the answer is right, but a client's cache has a node that does not serve
	Double     Rule = "double"     // the answers name two nodes
	Foreign    Rule = "foreign"    // a node announces the stranger's address, or answers for it
	Deleted    Rule = "deleted"    // a node answers for a Service that was deleted
	Moved      Rule = "moved"      // the address moves without a cause
	Unexpected Rule = "unexpected" // it is not where the script expects it
)

// record is what the judges have seen of an address.
type record struct {
	named  []*node // by the answers that could reach the clients in the last look
	traced string  // the same, as last written to the trace

	tenure        // of the last node that was named alone
	former tenure // the one before
	isNew  bool   // no node was named since the Service was created

	apart     map[*node]time.Time // when a node was last named by a frame that could not reach the clients
	announced map[*node]time.Time // when an announcement last named it
	leaves    map[*node]time.Time // when the address last had a cause to leave a node
	draws     map[*node]time.Time // and to go to one

	served    time.Duration                     // when an answer last named a node that serves
	podless   time.Time                         // when no pod last ran
	missed    time.Time                         // when an announcement was last lost on its way to a client
	disturbed time.Time                         // see noteChange
	excused   map[Rule]map[*limit]time.Duration // for the rules that are violated now
}

// tenure is the time for which a node has an address.
type tenure struct {
	owner *node // or nil
	since time.Time
	seen  time.Time // when the owner was last named alone

	metClaim bool // since then, see meetsClaim. The judges see the move only when clients reach a node again
}

func newRecord() record {
	return record{
		apart: map[*node]time.Time{}, leaves: map[*node]time.Time{}, draws: map[*node]time.Time{},
		announced: map[*node]time.Time{}, excused: map[Rule]map[*limit]time.Duration{}, isNew: true,
	}
}

// ask sends a request for each address to each running speaker. It has the node's own MAC as its sender. A speaker would take
// any other for a sign of life on its link, and the judges would hide faults by looking.
func (w *world) ask() {
	for _, s := range w.services {
		s.named = nil
		for _, n := range w.nodes {
			if n.answers() {
				n.process.receiveARP(n.lan, n.lan.frame(arp.OperationRequest, broadcast, s.addr))
			}
		}
	}
}

// observe looks at each frame that a speaker sends.
func (w *world) observe(from *port, frame []byte) {
	packet := parseARP(frame)
	at := slices.IndexFunc(w.services, func(s *service) bool { return s.addr == packet.SenderIP })
	if at < 0 {
		return
	}
	s, named := w.services[at], w.nodeWith(network.MAC(packet.SenderHardwareAddr))
	answersJudge, isHeard := network.MAC(frame) == from.mac, from.reaches(w.client)
	isAnnouncement := network.MAC(frame) == broadcast
	if isAnnouncement && isHeard {
		s.announced[named] = time.Now()
	}
	switch {
	case (answersJudge || isAnnouncement) && !isHeard:
		s.apart[named] = time.Now()
	case answersJudge && !slices.Contains(s.named, named):
		s.named = append(s.named, named)
	case w.nodeWith(network.MAC(frame)) == nil && isHeard && s.name == w.script.Stranger:
		s.judgeForeign(from, isAnnouncement)
	}
}

// noteLoss is called when a link that loses frames has lost one for a client.
func (w *world) noteLoss(frame []byte) {
	for _, s := range w.services {
		if network.MAC(frame) == broadcast && parseARP(frame).SenderIP == s.addr {
			s.missed = time.Now()
		}
	}
}

// judgeForeign judges a frame that gives the stranger's address to a node.
func (s *service) judgeForeign(from *port, isAnnouncement bool) {
	switch w := s.w; {
	case w.undecidable:
	case from.lostProbes >= probes:
		w.tally.Add(lostProbes.Limit, lostProbes.Most)
		w.undecidable = true
	case isAnnouncement && from.node.hasProbedUnheard():
		w.tally.Add(lateUplink.Limit, lateUplink.Most)
	default:
		s.breaks(Foreign)
	}
}

// judge checks the answers to ask, and reports whether the history is over.
func (w *world) judge() (over bool) {
	for _, n := range w.nodes {
		n.updatePast()
	}
	settled := w.now() >= w.script.End()+calm
	for _, s := range w.services {
		s.traceAnswers()
		if s.name != w.script.Stranger {
			s.judge()
		} else if len(s.named) > 0 { // a real request may make the node probe first
			w.client.request(s.addr)
		}
		settled = settled && len(s.excused) == 0
	}
	return settled || w.undecidable || w.result.Broken != ""
}

func (s *service) traceAnswers() {
	if s.w.trace == nil {
		return
	}
	slices.SortFunc(s.named, func(x, y *node) int { return strings.Compare(x.name, y.name) })
	if now := fmt.Sprint(s.named); now != s.traced {
		s.traced = now
		s.w.log("-> %s (%s) is at %s", s.name, s.addr, now)
	}
}

func (s *service) judge() {
	s.updateCauses()
	answered := slices.ContainsFunc(s.named, func(n *node) bool { return n.lan.reachesCore() })
	served := slices.ContainsFunc(s.named, s.servedBy)
	if served {
		s.served = s.w.now()
	}
	if !slices.ContainsFunc(s.pods, pod.runs) {
		s.podless = time.Now()
	}
	// With policy Cluster, no node can know better than the majority which pods work.
	isBetter := func(n *node) bool { return s.couldGoTo(n) && (s.local || n.seesMajority()) }
	misleads := func(n *node) bool { return !s.servedBy(n) && !slices.Contains(s.named, n) }
	isAnnouncing := func(n *node) bool { return time.Since(s.announced[n]) <= 2*latency } // the frame has not arrived yet
	s.check(Unanswered, !answered && slices.ContainsFunc(s.w.nodes, s.couldGoTo))
	s.check(Unserved, answered && !served && slices.ContainsFunc(s.w.nodes, isBetter))
	s.check(Stale, served && slices.ContainsFunc(s.cached(), misleads) && !slices.ContainsFunc(s.named, isAnnouncing))
	s.check(Double, len(s.named) > 1)
	s.check(Deleted, s.deleted() && len(s.named) > 0)
	s.check(Moved, s.movesWithoutCause())
}

func (s *service) couldGoTo(n *node) bool { return n.speaks() && s.servedBy(n) }

// expect checks that the only answer names one of these nodes, and that the clients' caches name no other.
func (s *service) expect(nodes []string) {
	isOther := func(n *node) bool { return !slices.Contains(nodes, n.name) }
	if len(s.named) != 1 || isOther(s.named[0]) || slices.ContainsFunc(s.cached(), isOther) {
		s.breaks(Unexpected)
	}
}

// cached returns the nodes in the clients' caches.
func (s *service) cached() (nodes []*node) {
	for _, client := range []*port{s.w.gateway, s.w.client} {
		if n := s.w.nodeWith(client.cache[s.addr]); n != nil {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// breaks ends the history.
func (s *service) breaks(rule Rule) {
	if result := &s.w.result; result.Broken == "" {
		result.Broken = rule
		result.Message = fmt.Sprintf("Service %s breaks the rule %q at %v: the answers name %v, and the caches %v",
			s.name, rule, s.w.now().Round(time.Millisecond), s.named, s.cached())
	}
}
