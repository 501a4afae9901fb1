package speaker

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/go-kit/log/level"

	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/gossip"
	"heraldlb.io/herald/internal/idle"
	"heraldlb.io/herald/internal/planner/owner"
	"heraldlb.io/herald/internal/steering"
	"heraldlb.io/herald/internal/watchdog"
)

// Loop is the main loop of a speaker. Only the goroutine of Run uses its fields, except for steps and those below it.
type Loop struct {
	*shared
	cluster Source
	gossip  netip.AddrPort
	version string        // of the speaker
	health  gossip.Health // as last published
	// ringUnread is set if the members may have changed since they were last read. Without it, each change of a
	// Service would cost a comparison of all members.
	ringUnread bool
	ending     func() steering.Ending // see EndsBy

	parts   []part
	wakeups *wakeups // nil until the first wait

	timer *idle.Timer // for wait
	due   <-chan struct{}
	pulse *pulse

	// steps is held during each step. If a step does not end, this speaker is not ready. It is not restarted, because the drivers still
	// answer for its addresses, and because all speakers would hang on the same input.
	steps watchdog.Mutex

	mu       sync.Mutex
	notReady error
}

// Ready returns why this node announces nothing yet; nil if it takes part.
func (l *Loop) Ready() error {
	if err := l.steps.Check(); err != nil {
		return fmt.Errorf("announce: %w", err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.notReady
}

func (l *Loop) setReady(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.notReady = err
}

// Run reacts to changes until ctx is done, and then leaves (see leave). The cluster must have been read once. The ring and the drivers must
// run until Run returns.
func (l *Loop) Run(ctx context.Context) {
	defer l.timer.Stop()
	l.pulse.start()
	defer l.pulse.timer.Stop()
	for l.wait(ctx, l.step()) {
	}
	l.leave()
	for _, p := range l.parts {
		p.stop()
	}
}

// step reads what changed, and updates each part. It returns when to do so again although nothing happens; zero for never.
func (l *Loop) step() (wake time.Time) {
	l.steps.Lock()
	defer l.steps.Unlock()
	c := l.read()
	for _, p := range l.parts {
		wake = sooner(wake, p.update(c))
	}
	switch {
	case !l.started:
	case !l.unproven.IsZero() && l.proven(time.Now()):
		l.publishHealth()
	case !l.health.Equal(l.completed(l.health)):
		l.setHealth(l.health)
	}
	if ends := l.state.DoubtEnds(); ends.After(c.now) {
		wake = sooner(wake, ends)
	}
	return sooner(wake, l.unproven)
}

// sooner returns the earlier of two times. Zero is never.
func sooner(x, y time.Time) time.Time {
	if x.IsZero() || !y.IsZero() && y.Before(x) {
		return y
	}
	return x
}

// read updates the state of the cluster, and passes on to those who decide what changed.
//
// The order matters:
//   - The state of the cluster comes first, because everything depends on it.
//   - The ring is read after the clock. Otherwise, the wait for a peer could end although its report has arrived.
//   - Claims are read after ring.Ready, because a ring that is ready has merged those of its peers.
//   - This node publishes its health before it reads the members, which include itself.
func (l *Loop) read() *changes {
	c := l.readCluster()
	c.now = time.Now()
	select {
	case <-l.ring.Changed(): // while a part was waiting for its driver
		l.ringUnread = true
	default:
	}
	notReady := l.ring.Ready()
	l.owner.SetClaims(l.ring.TakeClaims(), c.now)
	l.updateHold(c.now, l.started || notReady == nil, l.proven(c.now))
	if notReady == nil || l.started {
		l.publishHealth()
	} else {
		l.setReady(fmt.Errorf("announce: not announcing until the gossip cluster is joined: %w", notReady))
	}
	c.joined, c.proven = l.started, l.proven(c.now)
	if c.joined && l.ringUnread {
		l.readMembers(c)
	}
	changed := l.updateState(c.now)
	if c.joined { // the search for absent peers can take seconds. A steady majority has the claims, and need not wait for it
		l.owner.SetJoined((notReady == nil || l.state.Steady) && !l.draining)
	}
	c.addresses, c.onNodes = changed.Addresses, changed.OnNodes
	return c
}

// updateState evaluates what is new in the state of the cluster, and passes it on to those who decide.
func (s *shared) updateState(now time.Time) cluster.Changes {
	changed := s.state.Update(now)
	s.owner.Changed(changed)
	s.routes.Changed(changed)
	return changed
}

// readCluster takes what changed in the cluster, and lets the parts read.
func (l *Loop) readCluster() *changes {
	n := l.cluster.Take()
	l.state.Read(n)
	if n.Nodes != nil {
		if err := l.owner.SetMove(n.Nodes[l.node].Annotations[owner.AnnotationMove], time.Now()); err != nil {
			level.Warn(l.logger).Log("msg", "cannot do what the Node's annotation "+owner.AnnotationMove+" asks for", "node", l.node, "err", err)
		}
		l.ring.Want(peers(n.Nodes, l.gossip))
	}
	for key, svc := range n.Services {
		l.services.see(key, svc, time.Now())
	}
	c := newChanges(n)
	for _, p := range l.parts {
		p.read(c)
	}
	return c
}

func (l *Loop) readMembers(c *changes) {
	l.ringUnread = false
	members, unattended := l.ring.Nodes()
	c.ring, c.members = true, members
	c.returned = returned(l.state.Members, c.members)
	l.state.SetMembers(c.members)
	l.state.Unattended = unattended
}

// returned reports whether a member is back that may have announced something meanwhile. One that has just started has not reported its
// interfaces yet.
func returned(before map[string]gossip.Member, now []gossip.Member) bool {
	return len(before) > 0 && slices.ContainsFunc(now, func(m gossip.Member) bool {
		_, known := before[m.Node]
		return !known && m.Offers()
	})
}
