package gossip

import (
	"context"
	"encoding/binary"
	"net/netip"
	"slices"
	"time"

	"github.com/go-kit/log/level"
	"github.com/hashicorp/memberlist"

	"heraldlb.io/herald/internal/idle"
)

// membership decides which members are alive. Memberlist reports who joins and leaves, and heartbeats detect failures
// sooner. Its methods whose names begin with Notify are called by memberlist, which holds its lock meanwhile.
type membership struct {
	*state
	absences *absences
	macs     *macBook
	detector detector
	alarms   falseAlarms
	timerAt  time.Time   // when the timer fires
	timer    *idle.Timer // for heartbeats and overdue answers
	compared comparison
	unread   func() bool // reports whether packets have arrived that were not handled yet

	differs    chan memberlist.Address // a member whose state differs from this one's
	broadcasts chan struct{}           // memberlist may have broadcasts to send
	suspicions chan struct{}           // a member is suspected, or no longer
}

func (s *membership) NotifyJoin(n *memberlist.Node) {
	s.mu.Lock()
	s.detector.setUnlisted(n.Name, false)
	_, stayed := s.members[n.Name]
	s.mu.Unlock()
	s.NotifyUpdate(n)
	if n.Name != s.cfg.Node && !stayed {
		level.Info(s.logger).Log("msg", "member joined", "peer", n.Name, "addr", n.Address())
	}
}

func (s *membership) NotifyUpdate(n *memberlist.Node) {
	reported, err := decode(n.Meta)
	if err != nil && len(n.Meta) > 0 {
		// The member is alive, but its version is unknown, so it cannot announce anything.
		level.Warn(s.logger).Log("msg", "cannot decode a member's health; it gets no addresses", "peer", n.Name, "err", err)
	}
	ip, _ := netip.AddrFromSlice(n.Addr)
	idle.Notify(s.broadcasts)
	s.mu.Lock()
	defer s.mu.Unlock()
	m := record{Member: Member{Node: n.Name, Addr: netip.AddrPortFrom(ip.Unmap(), n.Port)}, protocol: n.DMax, excerpt: reported.excerpt, hash: hashMember(n.Name, n.Meta)}
	m.apply(reported)
	if p := s.detector.peers[n.Name]; p != nil && p.lost != nil && p.lost.instance == m.instance {
		m.addKnown(*p.lost) // the update comes from others, and is no sign of life
		p.lost = &m
		return
	}
	known, alive := s.members[n.Name]
	if a := s.absences.of(n.Name); !alive && a != nil {
		known = a.member
	}
	if n.Name == s.cfg.Node {
		known = s.self
	}
	m.addKnown(known)
	s.update(m)
	// After a partition, this member may learn of another one from a third, without the claims of its side.
	hasReturned := !alive && !m.starting && s.notReady == nil && s.isMonitor(n.Name)
	if m.excerptOnly || hasReturned {
		s.requestExchange(n.FullAddress())
	}
	s.count()
}

// NotifyLeave only suspects a member that sends heartbeats and has not said that it stops. Memberlist believes any member
// that calls it dead, also one that was cut off itself and has just returned.
func (s *membership) NotifyLeave(n *memberlist.Node) {
	idle.Notify(s.broadcasts)
	s.mu.Lock()
	defer s.mu.Unlock()
	m, alive := s.members[n.Name]
	stops := n.Name == s.cfg.Node || m.Health.Draining || m.Health.Restarting
	if alive && !stops && m.protocol >= speaksHeartbeats {
		s.detector.setUnlisted(n.Name, true)
		s.suspect(n.Name)
		return
	}
	s.detector.forget(n.Name)
	s.lose(n.Name)
}

// update stores a member's new record. s.mu must be held, as for the functions below unless they say otherwise.
func (s *membership) update(m record) {
	before := s.members[m.Node]
	s.changeDigest(before.digest(), m.digest())
	s.members[m.Node] = m
	if m.Node != s.cfg.Node {
		s.detector.update(m, time.Now())
	}
	s.absences.update(before, m)
	s.macs.update(m.Member)
	idle.Notify(s.changed)
}

// lose processes the loss of a member.
func (s *membership) lose(node string) {
	m, alive := s.members[node]
	if !alive {
		return // heartbeats detected the failure before memberlist did
	}
	open := s.absences.lose(m)
	s.remove(m)
	if node == s.cfg.Node || open {
		return
	}
	s.metrics.leaves.Inc()
	msg := "member is gone"
	if s.absences.of(node) != nil {
		msg = "member is away: its speaker is restarting"
	}
	level.Info(s.logger).Log("msg", msg, "peer", node, "addr", m.Addr)
}

func (s *membership) remove(m record) {
	s.changeDigest(m.digest(), 0)
	delete(s.members, m.Node)
	s.count()
	idle.Notify(s.changed)
}

// count must be called after members were added or removed.
func (s *membership) count() {
	_, s.detector.joined = s.members[s.cfg.Node]
	s.detector.assign()
	s.metrics.members.Set(float64(len(s.members)))
	var earlier int32
	for _, m := range s.members {
		if m.protocol < digestsChecks {
			earlier++
		}
	}
	s.earlier.Store(earlier)
}

// run sends heartbeats and monitors those of other members until ctx is done. One timer serves both, to wake up less
// often. s.mu must not be held.
func (s *membership) run(ctx context.Context, send func(outgoing)) {
	timer := idle.NewTimer(func() {
		for _, o := range s.due(time.Now()) {
			send(o)
		}
	})
	timer.Gate = s.cfg.Gate
	s.mu.Lock()
	s.timer = timer
	s.mu.Unlock()
	timer.Set(0)
	<-ctx.Done()
	timer.Stop()
}

// due returns the heartbeats and requests to send now, and removes members that do not answer. s.mu must not be held.
func (s *membership) due(now time.Time) (out []outgoing) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if to := s.detector.beat(now); len(to) > 0 {
		out = append(out, outgoing{s.heartbeat(0), to})
	}
	ask, suspected, lost := s.detector.overdue(now, s.unread)
	for _, node := range suspected {
		s.outbox.requestProbe(node)
		s.absences.probe(node, s.members[node].Addr)
		s.absences.doubtAll()
		idle.Notify(s.suspicions)
	}
	for _, node := range lost {
		s.detector.lose(s.members[node])
		s.lose(node)
	}
	requests := map[byte][]memberlist.Address{} // by flags
	for _, to := range ask {
		flags := byte(flagAnswer)
		switch p := s.detector.peers[to.Name]; {
		case p == nil || p.lost != nil:
			flags |= flagLost
		case p.unanswered > 1:
			out = append(out, outgoing{message(section{sectionSuspect, []byte(to.Name)}), s.monitorAddresses(to.Name)})
		}
		requests[flags] = append(requests[flags], to)
	}
	for flags, to := range requests {
		out = append(out, outgoing{s.heartbeat(flags), to})
	}
	s.timerAt = time.Time{} // the timer has fired
	s.schedule(now)
	return out
}

// monitorAddresses returns the addresses of a node's monitors without this member.
func (s *membership) monitorAddresses(node string) (all []memberlist.Address) {
	for _, p := range s.monitorsOf(node) {
		if p.node != s.cfg.Node {
			all = append(all, memberlist.Address{Addr: s.members[p.node].Addr.String(), Name: p.node})
		}
	}
	return all
}

// heartbeat returns a message with this member's next heartbeat.
func (s *membership) heartbeat(flags byte, reached ...string) []byte {
	return message(s.detector.heartbeat(s.digest(), flags, reached...))
}

// schedule sets the timer to the next time at which something is due.
func (s *membership) schedule(now time.Time) {
	next := s.detector.next()
	if s.timer != nil && !next.Equal(s.timerAt) {
		s.timer.Set(next.Sub(now))
	}
	s.timerAt = next
}

// handleHeartbeat processes a heartbeat and answers it if requested. s.mu must not be held, as for all functions whose
// names begin with handle.
func (s *membership) handleHeartbeat(b []byte) error {
	h, err := readHeartbeat(b)
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	now, p := time.Now(), s.detector.receive(h)
	if p == nil {
		return nil
	}
	if h.flags&flagAnswer != 0 {
		s.outbox.add(s.heartbeat(0), p.addr)
	}
	if p.deaf > maxUnanswered {
		return nil // its node may have closed the port: it cannot take part
	}
	if p.unanswered > 0 && s.isMonitor(h.node) {
		s.outbox.add(s.heartbeat(0, h.node), s.othersLocked()...)
	}
	s.markAlive(p, now, h.flags&flagStream != 0)
	for _, node := range h.reached {
		if p := s.detector.peers[node]; p != nil && p.suspected() {
			s.markAlive(p, now, true)
		}
	}
	s.schedule(now)
	if h.flags&flagStream == 0 && s.compared.isDue(now, s.digest(), h.digest, h.node) {
		s.requestExchange(p.addr)
	}
	return nil
}

// markAlive processes a sign of life, and adds the member again if it was lost.
func (s *membership) markAlive(p *liveness, now time.Time, secondhand bool) {
	if p.suspected() {
		s.absences.forgetProbe(p.addr.Name) // its node can still die before the result expires
		idle.Notify(s.suspicions)
	}
	if m := s.detector.markAlive(p, now, secondhand); m != nil {
		if isAvailable(m.Member) && s.absences.byNode[m.Node] == nil { // else it has kept its addresses
			s.alarms.add(m.Node, now)
			if s.isMonitor(m.Node) { // both sides may have made claims
				s.requestExchange(p.addr)
			}
		}
		s.absences.forgetMisses()
		s.update(*m)
		s.count()
	}
}

// requestExchange makes the ring exchange full states with a peer, unless another exchange is pending.
func (s *membership) requestExchange(peer memberlist.Address) {
	select {
	case s.differs <- peer:
	default:
	}
}

// sections returns a heartbeat and the lost members, for the exchange of full states. s.mu must not be held.
func (s *membership) sections() []section {
	s.mu.Lock()
	defer s.mu.Unlock()
	out := []section{s.detector.heartbeat(s.digest(), flagStream)}
	for _, p := range s.detector.monitored {
		if p.lost != nil {
			out = append(out, lostSection(*p.lost))
		}
	}
	return out
}

func lostSection(m record) section {
	return section{sectionLost, append(binary.BigEndian.AppendUint32(nil, m.instance), m.Node...)}
}

// handleLost processes a report that a member does not answer another one. A member that is starting accepts it. Other
// members check it with requests of their own: the sender may have been cut off itself.
func (s *membership) handleLost(b []byte) error {
	rest := reader{b: b}
	instance := uint32(rest.uint(4))
	if rest.short {
		return errMessage
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	m, alive := s.members[string(rest.b)]
	switch {
	case !alive || m.instance != instance:
	case !s.wasReady && m.Node != s.cfg.Node:
		s.detector.lose(m)
		s.remove(m)
	default:
		s.suspect(m.Node)
	}
	return nil
}

// handleSuspicion processes a report that a node did not answer another member.
func (s *membership) handleSuspicion(node string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if a := s.absences.byNode[node]; a != nil {
		a.doubt()
	}
	if m, alive := s.members[node]; alive && node != s.cfg.Node {
		s.absences.probe(node, m.Addr)
		s.suspect(node)
	}
}

// suspect starts to request heartbeats from a member that another one reported.
func (s *membership) suspect(node string) {
	now := time.Now()
	if s.detector.suspect(node, now) {
		s.absences.doubtAll()
		idle.Notify(s.suspicions)
		s.schedule(now)
	}
}

// handleHealth processes a part of a member's health, sent by the member itself or by another one.
func (s *membership) handleHealth(b []byte) error {
	part, err := readHealth(b)
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	m, alive := s.members[part.node]
	if !alive || part.node == s.cfg.Node || part.instance != m.instance || part.revision <= m.revision || m.parts != nil && part.revision < m.parts.revision {
		return nil
	}
	if m.parts == nil || part.revision > m.parts.revision || part.of != len(m.parts.b) { // another member sends it in one part
		m.parts = &parts{revision: part.revision, b: make([][]byte, part.of), missing: part.of}
		s.members[part.node] = m
	}
	if m.parts.b[part.number] == nil {
		m.parts.b[part.number] = slices.Clone(part.b)
		m.parts.missing--
	}
	if m.parts.missing > 0 {
		return nil
	}
	reported, err := decode(slices.Concat(m.parts.b...))
	m.parts = nil
	s.members[part.node] = m
	if err != nil || reported.instance != part.instance || reported.revision != part.revision {
		return errHealth
	}
	m.apply(reported)
	s.update(m)
	return nil
}
