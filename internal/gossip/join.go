package gossip

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/go-kit/log/level"
	"github.com/hashicorp/memberlist"
	"golang.org/x/sync/errgroup"

	"heraldlb.io/herald/internal/idle"
)

const (
	// joinInterval is the time between two attempts to join absent members. Memberlist forgets dead members and never
	// contacts them again, so a partition that lasts longer would never heal. With this interval, its sides find each
	// other within 5 s.
	joinInterval = 2 * time.Second

	// joinConcurrency is the number of absent members that are contacted at the same time, for at most a second each.
	// One success is enough to join all members on the other side.
	joinConcurrency = 16

	// appearTimeout is how long to wait until a contacted member appears. If it was considered dead, it must object
	// first, which takes a few gossip intervals.
	appearTimeout = time.Second
	appearPause   = 10 * time.Millisecond

	// settleTimeout is the maximum duration of the first round before this member is ready. If hundreds of nodes are
	// down, the others must not wait for each of them before they serve addresses.
	settleTimeout = 3 * time.Second

	// coldStart is how long a member waits for peers if it finds no ring, but their nodes are up without a speaker.
	// This is the case after all speakers were killed. Nobody remembers the owners of the addresses, and the first
	// speaker would take all of them. A container restarts within 1 to 2 s. A longer wait would leave addresses
	// unserved only to distribute them better.
	coldStart = 3 * time.Second

	// linkSettles is how long connections can still fail after an outage of a member's own network: the kernel caches
	// failures, and a switch may not forward yet. Meanwhile, the member does not accept that it is alone, or it would
	// answer for addresses of other nodes until the next round. This is enough for three rounds.
	linkSettles = 3 * time.Second

	// coldStartPause is the time between two rounds during coldStart and linkSettles.
	coldStartPause = 200 * time.Millisecond
)

// joiner contacts the expected members that are not alive, and decides when this member is ready.
type joiner struct {
	*state
	absences    *absences
	wantChanged chan struct{}   // contact absent members now
	refused     map[string]bool // absent peers whose node refused the last TCP connection
	unreachable map[string]bool // absent peers whose failure was logged
	rounds      int             // number of join rounds started
	readyRound  int             // the first round whose end makes this member ready
	began       time.Time       // start of the first join round; set once, before it
	rechecked   time.Time       // when recheck last took effect
}

// run contacts absent members until ctx is done. It calls after after each round.
func (j *joiner) run(ctx context.Context, after func()) {
	timer, due := idle.NewAlarm()
	timer.Gate = j.cfg.Gate
	defer timer.Stop()
	for {
		if !j.joinAbsent(ctx) {
			return
		}
		after()
		pause := joinInterval
		if j.expectsPeers() {
			pause = coldStartPause
		}
		timer.Set(idle.Within(jittered(pause)))
		select {
		case <-ctx.Done():
			return
		case <-j.wantChanged:
		case <-due:
		}
	}
}

// jittered returns a random duration between 3/4 and 5/4 of d, so that members that started together do not act at the
// same time.
func jittered(d time.Duration) time.Duration {
	return d - d/4 + rand.N(d/2)
}

// joinAbsent contacts all absent members once. It returns false if ctx was done before.
func (j *joiner) joinAbsent(ctx context.Context) bool {
	j.mu.Lock()
	peers, known := j.peersToJoin(), j.wanted != nil
	j.rounds++
	round := j.rounds
	beganCutOff := j.cutOff()
	j.mu.Unlock()
	if !known {
		return true
	}
	if j.began.IsZero() {
		j.began = time.Now()
	}
	if len(peers) > 0 && !waitBriefly(ctx, func() { j.join(peers) }) {
		return false
	}
	j.mu.Lock()
	if beganCutOff && !j.cutOff() && len(j.absentPeers()) > 0 {
		// The network returned during this round. Connections that were opened before that prove nothing.
		j.readyRound = round + 1
		idle.Notify(j.wantChanged)
	}
	settled := j.notReady != nil && round >= j.readyRound && !j.linkSettling()
	awaited := j.awaited()
	j.mu.Unlock()
	switch {
	case settled && len(awaited) > 0:
		j.setReady(fmt.Errorf("gossip: no other member found; waiting briefly for the speakers of %s, whose nodes are up", strings.Join(awaited, ", ")))
	case settled:
		if !waitBriefly(ctx, j.fetchClaims) {
			return false
		}
		if j.startsTheRing() {
			j.absences.recall(ctx)
		}
		j.setReady(nil)
	}
	return true
}

// waitBriefly calls a function that contacts members, and waits for it for at most settleTimeout. It returns false if ctx was
// done before. The connections end soon by themselves.
func waitBriefly(ctx context.Context, contact func()) bool {
	done := make(chan struct{})
	go func() {
		defer close(done)
		contact()
	}()
	limit := time.NewTimer(settleTimeout)
	defer limit.Stop()
	select {
	case <-ctx.Done():
		return false
	case <-done:
	case <-limit.C:
	}
	return true
}

// fetchClaims exchanges full states with one member that knows the owners, if there is any. Joining does not ensure that: a
// member that is starting too passes on who is alive before it has the claims, and after an outage, peers can return by
// heartbeats alone. Without the claims, this member would answer for the addresses of others.
func (j *joiner) fetchClaims() {
	j.mu.Lock()
	established := j.established()
	j.mu.Unlock()
	for _, m := range established {
		if j.contact(m.Name, m.Addr) == nil {
			return
		}
	}
}

// established returns the other members that are no longer starting, in random order. They know the owners. j.mu must be held.
func (j *joiner) established() []memberlist.Address {
	return slices.DeleteFunc(j.othersLocked(), func(m memberlist.Address) bool { return j.members[m.Name].starting })
}

// startsTheRing reports whether this member and all that it has found are starting, so that none remembers the other nodes.
func (j *joiner) startsTheRing() bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return !j.wasReady && len(j.wanted) > 0 && len(j.established()) == 0
}

// recheck makes a ready member contact its absent peers, and not be ready until it has.
func (j *joiner) recheck() {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.notReady != nil || len(j.absentPeers()) == 0 {
		return
	}
	j.readyRound, j.rechecked = j.rounds+1, time.Now()
	j.notReady = errors.New("gossip: looking for absent peers, because this node's network was down")
	j.metrics.joined.Set(0)
	level.Info(j.logger).Log("msg", "this node's network was down; looking for absent peers before claiming addresses")
	idle.Notify(j.wantChanged)
}

// awaited returns the peers that this member must wait for because no ring exists yet. j.mu must be held.
func (j *joiner) awaited() (nodes []string) {
	if j.wasReady || time.Since(j.began) >= coldStart || len(j.established()) > 0 {
		return nil
	}
	for _, p := range j.absentPeers() {
		if j.refused[p.Node] {
			nodes = append(nodes, p.Node)
		}
	}
	return nodes
}

// cutOff reports whether this member has seen no others since an outage of its own network, and still looks for them.
// j.mu must be held.
func (j *joiner) cutOff() bool {
	return j.notReady != nil && !j.rechecked.IsZero() && len(j.othersLocked()) == 0
}

// linkSettling reports whether it is too early for a member that is cut off to accept that it is alone. j.mu must be held.
func (j *joiner) linkSettling() bool {
	return j.cutOff() && time.Since(j.rechecked) < linkSettles
}

// expectsPeers reports whether peers can appear at any moment, so that rounds must follow quickly.
func (j *joiner) expectsPeers() bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.wanted != nil && (len(j.awaited()) > 0 || j.linkSettling())
}

// peersToJoin returns the absent peers that this member must contact, in random order, but Ready ones first. A member
// that starts so finds the ring before it waits for nodes that are down. Members that are not ready contact all peers.
// Others contact only those that they monitor, because one success is enough for all. j.mu must be held.
func (j *joiner) peersToJoin() []Peer {
	var likely, others []Peer
	absent := j.absentPeers()
	present := func(node string, _ bool) bool {
		return !slices.ContainsFunc(absent, func(p Peer) bool { return p.Node == node })
	}
	maps.DeleteFunc(j.unreachable, present)
	maps.DeleteFunc(j.refused, present)
	for _, i := range rand.Perm(len(absent)) {
		switch p := absent[i]; {
		case j.notReady == nil && !j.isMonitor(p.Node):
		case p.Ready:
			likely = append(likely, p)
		default:
			others = append(others, p)
		}
	}
	return append(likely, others...)
}

func (j *joiner) join(peers []Peer) {
	var g errgroup.Group
	g.SetLimit(joinConcurrency)
	for _, p := range peers {
		g.Go(func() error {
			if j.joined(p.Node) {
				return nil // it has joined through another member
			}
			if err := j.contact(p.Node, p.Addr.String()); err != nil {
				j.recordFailure(p, err)
				return nil
			}
			for deadline := time.Now().Add(appearTimeout); !j.joined(p.Node) && time.Now().Before(deadline); {
				time.Sleep(appearPause)
			}
			return nil
		})
	}
	_ = g.Wait() // recordFailure has counted and logged errors
}

// recordFailure counts a failed connection. It logs the first one until the peer has joined, and none if the peer is
// away or is probably starting too.
func (j *joiner) recordFailure(p Peer, err error) {
	j.metrics.joinFailures.Inc()
	j.mu.Lock()
	defer j.mu.Unlock()
	startsToo := j.refused[p.Node] && time.Since(j.began) < startPatience
	if startsToo || j.absences.of(p.Node) != nil || j.unreachable[p.Node] {
		return
	}
	j.unreachable[p.Node] = true
	if one := errors.Unwrap(err); one != nil {
		err = one // the only one in memberlist's list of errors
	}
	level.Warn(j.logger).Log("msg", "cannot join a peer, retrying", "peer", p.Node, "addr", p.Addr, "err", err)
}

// handleDial processes the result of a TCP connection from memberlist to a peer.
func (j *joiner) handleDial(node string, refused bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if refused {
		j.refused[node] = true
	} else {
		delete(j.refused, node)
	}
}
