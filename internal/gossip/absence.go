package gossip

import (
	"context"
	"encoding/binary"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/go-kit/log/level"
	"github.com/hashicorp/memberlist"

	"heraldlb.io/herald/internal/idle"
)

// DefaultRestartGrace is how long a member can be away by default. A container starts in a fraction of this time even
// on a busy node, and clients of a node that does not return do not wait much longer.
const DefaultRestartGrace = 30 * time.Second

const (
	// monitorInterval is the time between two probes of a node whose member is away, and the timeout of each. A reboot
	// first stops the containers in order, so its start looks like a restart of the speaker.
	monitorInterval = 250 * time.Millisecond

	// rejoinAnswers times tuning.answer is how long a lost member is contacted after its node has answered. If its
	// speaker hangs, another node stands in for it that much later.
	rejoinAnswers = 3

	// monitorMisses is the number of failed probes in a row that end an absence. Fewer can be a short network failure.
	monitorMisses = 3

	// monitors is how many members probe a node whose speaker is away. The kernel of a speaker that hangs queues each
	// probe, and stops answering after 4,096. Therefore the number of probes must not grow with the cluster. With
	// three, at least one monitor is usually up.
	monitors = 3

	// probeTTL is how long the result of a probe is valid. A dead member was suspected and probed at most this long
	// before it was lost.
	probeTTL = 500 * time.Millisecond
)

// absences are the nodes that have no speaker, or whose speaker has not reported interfaces since it started.
type absences struct {
	*state
	probes map[string]*nodeProbe // by node; in progress or recent
	byNode map[string]*absence
	ended  map[string]uint32 // by node, the instance of the last absence that has ended

	ctx  context.Context // of all absences
	stop context.CancelFunc
}

type phase int

const (
	// checking: the member was lost. It keeps its last state until its node has been probed.
	checking phase = iota
	// away: the member keeps its addresses while its speaker does not run. This begins when the member reports that it
	// restarts, when it is lost although its node answers, or when it has restarted before anybody noticed. It ends when
	// the member reports its interfaces. Joining the ring does not end it, because a speaker that starts has no
	// interfaces to report yet.
	away
	// unattended: the speaker has been away for too long, or has stopped while the node was drained. The node owns no
	// addresses and is not a member. Its kernel still forwards the connections that it has.
	unattended
)

type absence struct {
	phase  phase
	member record
	ctx    context.Context // done when the absence has ended or the grace is over
	cancel context.CancelFunc

	misses  int           // probes in a row without an answer
	doubted chan struct{} // see doubt
}

// doubt makes this member probe the node at once. The reason for the doubt counts as a first probe without an answer.
func (a *absence) doubt() {
	a.misses = max(a.misses, 1)
	idle.Notify(a.doubted)
}

// nodeProbe is the probe of one node. present is valid after done is closed.
type nodeProbe struct {
	done    chan struct{}
	present bool
}

func (p *nodeProbe) ended() bool {
	select {
	case <-p.done:
		return true
	default:
		return false
	}
}

// wait waits until the probe has ended, and reports whether the node has answered.
func (p *nodeProbe) wait() bool {
	<-p.done
	return p.present
}

// isUp reports whether the kernel of a node is known to answer. s.mu must be held.
func (s *absences) isUp(node string) bool {
	if a := s.byNode[node]; a != nil && a.phase == away {
		return a.misses == 0
	}
	p := s.probes[node]
	return p != nil && p.ended() && p.present
}

// probe starts to probe a node, unless a probe is running or recent. s.mu must be held.
func (s *absences) probe(node string, addr netip.AddrPort) *nodeProbe {
	if p := s.probes[node]; p != nil {
		return p
	}
	p := &nodeProbe{done: make(chan struct{})}
	s.probes[node] = p
	go func() {
		p.present = s.cfg.Answers(s.tuning.nodeProbe, addr)
		close(p.done)
		time.AfterFunc(probeTTL, func() {
			s.mu.Lock()
			defer s.mu.Unlock()
			if s.probes[node] == p {
				s.forgetProbe(node)
			}
		})
	}()
	return p
}

// forgetProbe makes the next suspicion of a member begin a new probe. s.mu must be held.
func (s *absences) forgetProbe(node string) { delete(s.probes, node) }

// hash returns the absence's part of the state digest.
func (a *absence) hash() uint64 {
	if a.phase != away {
		return 0
	}
	return hashMember(a.member.Node, binary.BigEndian.AppendUint32(nil, a.member.instance))
}

// of returns the absence of a member that keeps its addresses, or nil. s.mu must be held, as for the functions below
// unless they say otherwise.
func (s *absences) of(node string) *absence {
	if a := s.byNode[node]; a != nil && a.phase != unattended {
		return a
	}
	return nil
}

// list returns the members in some phases, sorted by name.
func (s *absences) list(phases ...phase) (out []Member) {
	for _, a := range s.byNode {
		if slices.Contains(phases, a.phase) {
			out = append(out, a.member.Member)
		}
	}
	slices.SortFunc(out, func(x, y Member) int { return strings.Compare(x.Node, y.Node) })
	return out
}

// addresses returns the gossip addresses of the members that are away, or about to be. s.mu must not be held.
func (s *absences) addresses() (out []memberlist.Address) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, m := range s.list(checking, away) {
		out = append(out, memberlist.Address{Addr: m.Addr.String(), Name: m.Node})
	}
	return out
}

// update begins or ends a member's absence after a change of its health. before is the previous record, or zero if the
// member was not alive.
func (s *absences) update(before, m record) {
	if m.Node == s.cfg.Node {
		return // this node cannot stand in for itself
	}
	h := m.Health
	if a := s.byNode[m.Node]; a != nil && a.phase == unattended {
		if len(h.Interfaces) == 0 {
			return
		}
		s.end(a)
	}
	a := s.byNode[m.Node]
	switch {
	case h.Draining, !h.Restarting && len(h.Interfaces) > 0:
		if a != nil {
			if m.instance != a.member.instance {
				s.ended[m.Node] = a.member.instance
			}
			s.end(a)
		}
	case h.Restarting && len(h.Interfaces) > 0:
		if a == nil {
			go s.monitor(s.begin(away, m, s.cfg.RestartGrace))
			return
		}
		// The grace begins with the first report. A speaker that restarts again and again without reporting interfaces
		// does not keep its addresses forever.
		s.set(a, away, m)
	case m.starting && a == nil && isAvailable(before.Member):
		// It restarted before anybody noticed that it had stopped.
		go s.monitor(s.begin(away, before, s.cfg.RestartGrace))
	}
}

// lose begins the absence of a member that was lost, and probes its node in the background. It reports whether the
// outcome is open.
func (s *absences) lose(m record) (open bool) {
	if s.of(m.Node) != nil || m.Node == s.cfg.Node || len(m.Health.Interfaces) == 0 {
		return false
	}
	if !isAvailable(m.Member) {
		s.leaveUnattended(m, s.probe(m.Node, m.Addr).wait)
		return false
	}
	probe := s.probe(m.Node, m.Addr)
	if probe.ended() && !probe.present { // as usual for a dead node. An absence would cost its heirs one more step
		return false
	}
	a := s.begin(checking, m, s.cfg.RestartGrace)
	go func() {
		if !probe.wait() {
			s.metrics.leaves.Inc()
			s.expire(a, "node not responding")
			return
		}
		if s.rejoins(a, m.Node, m.Addr) {
			s.metrics.falseAlarms.Inc()
			return
		}
		s.metrics.leaves.Inc()
		s.mu.Lock()
		if s.byNode[m.Node] == a {
			s.set(a, away, m)
		}
		s.mu.Unlock()
		idle.Notify(s.changed)
		level.Info(s.logger).Log("msg", "member is away: its speaker stopped unexpectedly, but its node is up", "peer", m.Node)
		s.monitor(a)
	}()
	return true
}

// rejoins contacts a lost member whose node answers, and reports whether the member is back at once. In this case no
// stand-in is necessary: it was considered dead because of an outdated message, for example after a partition, or
// because its objection was late or lost. Only its monitors contact it. The others wait for an answer to their requests
// for heartbeats: if several members are late, because their machines are busy, exchanges of full states with all others
// would make them later. s.mu must not be held.
func (s *absences) rejoins(a *absence, node string, addr netip.AddrPort) bool {
	ctx, cancel := context.WithTimeout(a.ctx, rejoinAnswers*s.tuning.answer)
	defer cancel()
	s.mu.Lock()
	contacts := s.isMonitor(node)
	s.mu.Unlock()
	if contacts {
		go func() {
			defer cancel()
			for ctx.Err() == nil && !s.joined(node) && s.contact(node, addr.String()) == nil {
				time.Sleep(appearPause) // the member objects after it has learned that it is considered dead
			}
		}()
	}
	<-ctx.Done()
	return a.ctx.Err() != nil
}

// isAvailable reports whether a member can announce addresses and is not about to stop.
func isAvailable(m Member) bool {
	return len(m.Health.Interfaces) > 0 && !m.Health.Draining && !m.Health.Restarting
}

// begin begins an absence, which replaces an earlier one of the node. It has no time limit if the node is unattended.
func (s *absences) begin(p phase, m record, grace time.Duration) *absence {
	if old := s.byNode[m.Node]; old != nil {
		s.end(old)
	}
	a := &absence{doubted: make(chan struct{}, 1)}
	if p == unattended {
		a.ctx, a.cancel = context.WithCancel(s.ctx)
	} else {
		a.ctx, a.cancel = context.WithTimeout(s.ctx, grace)
	}
	s.byNode[m.Node] = a
	s.set(a, p, m)
	return a
}

// set changes the phase of an absence.
func (s *absences) set(a *absence, p phase, m record) {
	before := a.hash()
	a.phase, a.member = p, m
	if p != checking {
		a.member = record{instance: m.instance, revision: m.revision, latest: m.revision, Member: Member{Node: m.Node, Addr: m.Addr, Version: m.Version, Away: true,
			Health: Health{Interfaces: m.Health.Interfaces, Held: m.Health.Held, ServicePathDown: m.Health.ServicePathDown, Unheard: m.Health.Unheard,
				Lingering: m.Health.Lingering, Flows: m.Health.Flows, Rules: m.Health.Rules, SteppedBack: m.Health.SteppedBack,
				SawRewrite: m.Health.SawRewrite, Flushed: m.Health.Flushed,
				Impaired: m.Health.Impaired, Outdated: m.Health.Outdated, NoReturnPath: m.Health.NoReturnPath}}}
	}
	s.changeDigest(before, a.hash())
	s.metrics.absences.Set(float64(len(s.list(checking, away))))
}

func (s *absences) end(a *absence) {
	a.cancel()
	s.changeDigest(a.hash(), 0)
	delete(s.byNode, a.member.Node)
	s.metrics.absences.Set(float64(len(s.list(checking, away))))
}

// leaveUnattended monitors a node until its speaker reports interfaces again or the node no longer answers. It calls
// firstProbe in the background.
func (s *absences) leaveUnattended(m record, firstProbe func() bool) {
	s.ended[m.Node] = m.instance
	a := s.begin(unattended, m, 0)
	go func() {
		if firstProbe() {
			s.monitor(a)
		} else {
			s.expire(a, "node not responding")
		}
	}()
}

// monitor ends an absence after the grace, or when the node no longer answers. Only the monitors probe the node
// regularly. When a probe of theirs fails, all members start to probe, and count this failure as their first. So all
// reach the result at the same time, each by its own probes. s.mu must not be held.
func (s *absences) monitor(a *absence) {
	tick := time.NewTicker(monitorInterval)
	defer tick.Stop()
	for misses := 0; misses < monitorMisses; {
		select {
		case <-a.ctx.Done():
			s.expire(a, "it did not come back in time")
			return
		case <-a.doubted:
		case <-tick.C:
		}
		misses = s.probeAbsent(a)
	}
	s.expire(a, "its node no longer answers")
}

// probeAbsent probes a node if this member is its monitor or doubts it, and returns its misses. s.mu must not be held.
func (s *absences) probeAbsent(a *absence) int {
	s.mu.Lock()
	node, addr := a.member.Node, a.member.Addr
	probing := a.misses > 0 || s.isMonitor(node)
	s.mu.Unlock()
	if !probing {
		return 0
	}
	answers := s.cfg.Answers(monitorInterval, addr)
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case !answers:
		if a.misses++; a.misses == 1 {
			s.outbox.requestProbe(node)
		}
	case a.misses > 0:
		a.misses = 0
		idle.Notify(s.changed)
	}
	return a.misses
}

// doubtAll doubts all members that are away. They send no heartbeats, so they may be cut off together with a member that does.
func (s *absences) doubtAll() {
	for _, a := range s.byNode {
		if a.phase == away {
			a.doubt()
		}
	}
}

// forgetMisses is called when a lost member returns. This member may have been cut off itself, so its probes prove nothing.
func (s *absences) forgetMisses() {
	for _, a := range s.byNode {
		a.misses = min(a.misses, 1) // a doubt remains
	}
}

// expire ends an absence without a return of the member, which loses its addresses. It has no effect if the absence has
// already ended. s.mu must not be held.
func (s *absences) expire(a *absence, why string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	node, tooLong := a.member.Node, a.ctx.Err() != nil
	if s.byNode[node] != a {
		return
	}
	s.end(a)
	idle.Notify(s.changed)
	if a.phase == unattended {
		return
	}
	if tooLong {
		s.leaveUnattended(a.member, s.probe(node, a.member.Addr).wait)
	}
	if m, alive := s.members[node]; alive && m.Health.Restarting {
		// The member is still alive, but is about to stop and cannot be relied on.
		m.Health = Health{}
		s.members[node] = m
	}
	level.Warn(s.logger).Log("msg", "member that was away loses its addresses", "peer", node, "reason", why)
}

// endAll ends all absences, and those that begin later: memberlist reports losses even after its shutdown. s.mu must not
// be held.
func (s *absences) endAll() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stop()
	for _, a := range s.byNode {
		s.end(a)
	}
}

// forgetUnexpected forgets unattended nodes that are no longer expected.
func (s *absences) forgetUnexpected() {
	for node, a := range s.byNode {
		if a.phase == unattended && !s.wants(node) {
			s.end(a)
		}
	}
	for node := range s.ended {
		if !s.wants(node) {
			delete(s.ended, node)
		}
	}
}
