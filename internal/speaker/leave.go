package speaker

import (
	"context"
	"errors"
	"time"

	"github.com/go-kit/log/level"

	"heraldlb.io/herald/internal/bgp"
	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/gossip"
	"heraldlb.io/herald/internal/planner/owner"
	"heraldlb.io/herald/internal/steering"
)

// leave withdraws all addresses. If the speaker is only being restarted, it first asks the others to stand in for it, and gives them time.
// If the node is being drained, it answers for each address until another node has claimed it.
func (l *Loop) leave() {
	l.setReady(errors.New("announce: this speaker is stopping"))
	defer l.reportEndOfSteering()
	own := 0
	for _, scope := range l.owner.Announced() {
		if !scope.IsStandIn() {
			own++
		}
	}
	hasPeers := func() bool { return len(l.ring.Members()) > 1 }
	busy := len(l.owner.Announced()) > 0 && hasPeers()
	l.reportStatus()
	l.readCluster() // the Node may just have been cordoned
	if l.state.Nodes[l.node].Restarts() {
		h := l.health
		h.Restarting = true
		l.setHealth(h)
		if busy {
			level.Info(l.logger).Log("msg", "restarting: this node keeps its addresses, and other nodes answer for it", "addresses", own, "node", l.node)
			l.awaitStandIn()
		}
		l.leaveParts(bgp.Restart)
		if l.ending() == steering.Shutdown && hasPeers() { // one may have joined meanwhile
			l.reportShutdown()
			l.noteLateDrain()
		}
		return
	}
	l.announcer.Quiesce()
	l.draining = true
	l.setHealth(gossip.Health{
		Draining: true, ServicePathDown: l.health.ServicePathDown,
		Interfaces: l.published.links.interfaces, Held: l.health.Held,
	})
	if busy {
		level.Info(l.logger).Log("msg", "draining: handing addresses over to other nodes", "addresses", own, "node", l.node)
		l.handOver()
	}
	l.leaveParts(bgp.Drain)
}

// awaitStandIn waits until other nodes answer for this one, or until it is known to shut down.
func (l *Loop) awaitStandIn() {
	ctx, cancel := context.WithTimeout(context.Background(), cluster.NewsTime)
	defer cancel()
	go func() {
		if l.ending() == steering.Shutdown {
			cancel()
		}
	}()
	for ctx.Err() == nil {
		if len(l.announcer.Interfaces()) < len(l.published.links.given) {
			l.announcer.Set(nil) // the addresses may move, and would be announced again when the interface returns
		}
		select {
		case <-ctx.Done():
		case <-l.announcer.Changed():
		}
	}
}

// reportShutdown makes other nodes take the addresses. The pods stop too, but the kernel may answer for a long time.
func (l *Loop) reportShutdown() {
	level.Info(l.logger).Log("msg", "this node shuts down: other nodes take its addresses", "node", l.node)
	h := l.health
	h.Restarting, h.Draining = false, true
	l.setHealth(h)
	time.Sleep(cluster.NewsTime)
}

// noteLateDrain has the node's connections reset if its cordon, or the kubelet's report of the shutdown, has arrived after the signal.
func (l *Loop) noteLateDrain() {
	l.readCluster()
	l.draining = !l.state.Nodes[l.node].Restarts()
	partOf[*steeringPart](l).updateKept()
}

func (l *Loop) leaveParts(d bgp.Departure) {
	for _, p := range l.parts {
		p.leave(d)
	}
}

// handOver continues the loop until other nodes have claimed all addresses, for at most owner.HandOver.
func (l *Loop) handOver() {
	ctx, cancel := context.WithTimeout(context.Background(), owner.HandOver)
	defer cancel()
	for {
		wake := l.step()
		if len(l.owner.Announced()) == 0 || !l.wait(ctx, wake) {
			return
		}
	}
}

// EndsBy sets how a loop that stops finds out why. It must be called before Run. ending may be called several times at once.
func (l *Loop) EndsBy(ending func() steering.Ending) { l.ending = ending }

// reportEndOfSteering tells the other nodes if the rules are about to be removed. Otherwise, they would go on to send
// packets to this node, and it would reset the connections that it does not know.
func (l *Loop) reportEndOfSteering() {
	if l.ending() == steering.Removal {
		l.rulesEnd = true
		l.setHealth(l.health)
		time.Sleep(steering.Settling) // until they have changed their rules
	}
}
