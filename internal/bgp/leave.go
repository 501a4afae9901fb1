package bgp

import (
	"context"
	"time"

	"github.com/go-kit/log/level"
)

// Departure says what the end of this process means for its routes.
type Departure int

// The values of Departure.
const (
	// Restart: the node continues to forward traffic, and the process will return. Routers that negotiated graceful
	// restart keep the routes. The others receive the reason in a NOTIFICATION message, and drop the routes.
	Restart Departure = iota
	// Drain: the node will not serve traffic. Routers are asked to prefer other nodes, and receive some time to do so.
	Drain
)

const (
	// endTimeout limits how long the end waits for notifications and withdrawals to be sent.
	endTimeout   = time.Second
	pollInterval = 10 * time.Millisecond
)

// removed is the reason that routers receive when their peer is removed.
const removed = "the peer is removed from the configuration"

// Leave ends all sessions. Later calls of Set and Change have no effect. If the node is drained, routers have drainDelay to
// switch to other nodes before the routes are withdrawn. It ends early when ctx is done. Sessions reports the progress.
func (s *Speaker) Leave(ctx context.Context, d Departure, drainDelay time.Duration) {
	s.mu.Lock()
	nothing := s.left || len(s.engines) == 0
	s.left = true
	s.mu.Unlock()
	if nothing {
		return
	}
	text := "the speaker is restarting"
	if d == Drain {
		text = "the node is being drained"
		s.drain(ctx, drainDelay)
	}
	s.mu.Lock()
	engines := s.engines
	s.engines = nil
	s.mu.Unlock()
	for _, e := range engines {
		e.stop(d == Restart, text)
	}
}

// drain gives the routes the lowest preference, waits, and withdraws them.
func (s *Speaker) drain(ctx context.Context, delay time.Duration) {
	s.mu.Lock()
	prefixes := len(s.table.byPrefix)
	if prefixes > 0 {
		level.Info(s.logger).Log("msg", "routes are to be avoided from now on, and withdrawn", "prefixes", prefixes, "after", delay)
		s.reconcile(s.table.drain())
	}
	s.mu.Unlock()
	if prefixes == 0 {
		return
	}
	select {
	case <-ctx.Done():
	case <-time.After(delay):
	}
	s.mu.Lock()
	changes := s.table.all()
	for i := range changes {
		changes[i].to = nil
	}
	for _, e := range s.engines {
		if err := e.updatePaths(changes); err != nil {
			level.Warn(s.logger).Log("msg", "routes cannot be withdrawn; the end of the sessions will do it", "err", err)
		}
	}
	s.mu.Unlock()
	time.Sleep(endTimeout / 4) // GoBGP does not report when messages were sent
}
