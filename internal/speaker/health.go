package speaker

import (
	"errors"
	"fmt"
	"time"

	"heraldlb.io/herald/internal/gossip"
)

// publishHealth publishes the interfaces and the health of this node in the ring. It must only be called after this node has joined,
// because others may withdraw addresses because of it.
func (l *Loop) publishHealth() {
	self, known := l.state.Nodes[l.node]
	switch {
	case l.draining:
	case !known:
		l.setReady(fmt.Errorf("announce: Node %q not found: --node-name must be the name of the Node on which this speaker runs", l.node))
	case !l.holdBack.IsZero() && l.state.HasPeer(l.node):
		// A rolling update would withdraw the routes of the next node too.
		l.setReady(errors.New("announce: no routes are announced until this node steers connections"))
	default:
		l.setReady(nil)
	}
	l.started = true
	h := gossip.Health{
		Draining:        l.draining || self.Draining, // others may read later in the API that the node is to be drained
		ServicePathDown: !l.proven(time.Now()),
	}
	for _, p := range l.parts {
		p.renewHealth(&h)
	}
	l.setHealth(h)
}

// completed returns a health with what the parts of the loop add to it.
func (l *Loop) completed(h gossip.Health) gossip.Health {
	for _, p := range l.parts {
		p.addHealth(&h)
	}
	return h
}

func (l *Loop) setHealth(h gossip.Health) {
	h = l.completed(h)
	if !l.health.Equal(h) {
		l.ringUnread = true
	}
	l.health = h
	l.ring.SetHealth(h)
}
