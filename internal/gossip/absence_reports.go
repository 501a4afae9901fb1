package gossip

import (
	"context"
	"sync"
	"time"

	"github.com/go-kit/log/level"

	"heraldlb.io/herald/internal/idle"
)

// recallTimeout limits the wait for Config.LastReports. Nobody announces the addresses meanwhile.
const recallTimeout = time.Second

// sections returns the absences for the exchange of full states. Members that join or that were separated by a
// partition have not seen how they began. s.mu must not be held.
func (s *absences) sections() (out []section) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, a := range s.byNode {
		if a.phase == checking {
			continue
		}
		var left time.Duration // zero for unattended nodes
		if until, limited := a.ctx.Deadline(); limited {
			left = time.Until(until)
		}
		out = append(out, section{sectionAbsence, writeAbsence(a.member, left)})
	}
	return out
}

// handleReport processes a report that a member is away or its node unattended. s.mu must not be held.
func (s *absences) handleReport(b []byte) error {
	m, left, err := readAbsence(b)
	if err != nil {
		return err
	}
	until := time.Now().Add(min(left, s.cfg.RestartGrace))
	s.mu.Lock()
	defer s.mu.Unlock()
	switch a := s.of(m.Node); {
	case a != nil && a.phase == away && a.member.instance == m.instance:
		time.AfterFunc(time.Until(until), a.cancel) // this member may have learned of the absence late, or missed a shutdown
	case left == 0:
		s.learnUnattended(m)
	case s.notReady != nil || m.instance != 0:
		s.verify(m, s.tuning.nodeProbe, func() bool { return s.isNews(m, until) }, func() { s.accept(m, until) })
	}
	return nil
}

// learnUnattended is the part of handleReport for an unattended node. Its probes wait longer: this member may just have
// returned from an outage, and the report is not repeated soon, because the digest leaves such nodes out.
func (s *absences) learnUnattended(m record) {
	s.verify(m, linkSettles, func() bool { return s.isUnknown(m.Node) }, func() {
		s.leaveUnattended(m, func() bool { return s.cfg.Answers(linkSettles, m.Addr) })
		idle.Notify(s.changed)
	})
}

// isUnknown reports whether a node is expected, and this member knows neither its interfaces nor of an absence.
func (s *absences) isUnknown(node string) bool {
	return s.wants(node) && s.byNode[node] == nil && len(s.members[node].Health.Interfaces) == 0
}

// recall finds the unattended nodes when all speakers have stopped at once. Otherwise the first ones to return would reset the
// connections that the other nodes still serve. A last report can be of any age, so it counts only if its node answers.
// s.mu must not be held.
func (s *absences) recall(ctx context.Context) {
	if s.cfg.LastReports == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, recallTimeout)
	defer cancel()
	reports := s.cfg.LastReports(ctx)

	var probing sync.WaitGroup
	defer probing.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, p := range s.wanted {
		health, reported := reports[p.Node]
		if !reported {
			continue
		}
		probe := s.probe(p.Node, p.Addr)
		probing.Go(func() {
			answers := probe.wait()
			s.mu.Lock()
			defer s.mu.Unlock()
			if answers && s.isUnknown(p.Node) {
				s.leaveUnattended(record{Member: Member{Node: p.Node, Addr: p.Addr, Health: health}}, probe.wait)
			}
		})
	}
}

// verify calls accept if a report is news. A member that is joining does so at once, and monitors the node afterwards. Other
// members probe the node first, because the sender may not have noticed yet that it has died.
func (s *absences) verify(m record, timeout time.Duration, isNews func() bool, accept func()) {
	switch {
	case !isNews():
	case s.notReady != nil:
		accept()
	default:
		go func() {
			up := s.cfg.Answers(timeout, m.Addr)
			s.mu.Lock()
			defer s.mu.Unlock()
			if up && isNews() {
				accept()
			}
		}()
	}
}

// isNews reports whether a reported absence is news. It is not if the member is unexpected, available, draining, or known
// to be away, or if this absence has already ended.
func (s *absences) isNews(m record, until time.Time) bool {
	known := s.members[m.Node].Member
	return s.wants(m.Node) && s.of(m.Node) == nil && isAvailable(m.Member) && !isAvailable(known) && !known.Health.Draining &&
		time.Until(until) > 0 && (m.instance == 0 || s.ended[m.Node] != m.instance)
}

func (s *absences) accept(m record, until time.Time) {
	go s.monitor(s.begin(away, m, time.Until(until)))
	idle.Notify(s.changed)
	level.Info(s.logger).Log("msg", "member is away, according to other members", "peer", m.Node)
}
