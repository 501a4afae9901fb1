package speaker

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"heraldlb.io/herald/internal/gossip"
	"heraldlb.io/herald/internal/network"
)

// provingTime is how long other nodes have to reach a Service through a node that has just started. Cilium needs up to a minute until it serves.
// Services that other nodes cannot test must not wait for longer.
const provingTime = 90 * time.Second

// StartCarefully makes this node report that its service path is down until another one has reached a Service through it. So it announces only what no
// other node can serve. It is for a node that has just started: its service proxy and its network plugin may need longer than this speaker. A health
// check does not replace this: kube-proxy reports that it works before it has written rules, and knows nothing of the routes to pods on other nodes.
// It must be called before Run.
func (l *Loop) StartCarefully() { l.unproven = time.Now().Add(provingTime) }

// proven reports whether this node serves Services, as far as anybody knows.
func (l *Loop) proven(now time.Time) bool {
	if l.unproven.IsZero() {
		return true
	}
	reached := func(m gossip.Member) bool { return slices.Contains(m.Health.Reached, l.node) }
	nothingToServe := len(l.state.Nodes) > 0 && len(l.state.Holders) == 0 // as on a new cluster, whose nodes then start alike
	if !now.Before(l.unproven) || nothingToServe || slices.ContainsFunc(slices.Collect(maps.Values(l.state.Members)), reached) {
		l.unproven = time.Time{}
	}
	return l.unproven.IsZero()
}

// publishHealth publishes the interfaces and the health of this node in the ring. It must only be called after this node has joined,
// because others may withdraw addresses because of it. While this node looks for its peers again, the last health stays valid.
func (l *Loop) publishHealth() {
	self, known := l.state.Nodes[l.node]
	switch {
	case l.draining:
	case !known:
		l.setReady(fmt.Errorf("announce: Node %q not found: --node-name must be the name of the Node on which this speaker runs", l.node))
	case !l.steering.holdBack.IsZero() && l.state.HasPeer(l.node): // a rolling update would withdraw the routes of the next node too
		l.setReady(errors.New("announce: no routes are announced until this node steers connections"))
	default:
		l.setReady(nil)
	}
	l.started = true
	l.layer2.updateHeld(time.Now())
	// Others may read later in the API that the node is to be drained.
	l.setHealth(gossip.Health{
		Draining: l.draining || self.Draining, ServicePathDown: l.steering.status().Flushed || !l.proven(time.Now()),
		Interfaces: l.links.interfaces, Held: l.layer2.heldByOthers(),
	})
}

// completed returns a health with what the parts of the loop contribute.
func (l *Loop) completed(h gossip.Health) gossip.Health {
	h.Unheard, h.Reached = l.bgp.unheard(), l.reach.served
	l.steering.describe(&h)
	h.Impaired = l.impaired()
	return h
}

// impaired returns the families for which other nodes are to get the new connections. What the kernel drops counts only while this
// node steers. Otherwise, a move would break the connections that still work.
func (l *Loop) impaired() (f network.Families) {
	status := l.steering.status()
	returns := len(l.report.ways) > 1 && !status.Returned.Off && !status.Returned.Fault.Exists()
	needsRules := l.steering.relays || returns
	switch {
	case status.Outdated && needsRules || l.steering.hasLostReturnPath():
		return network.Families{IPv4: true, IPv6: true}
	case status.Verdict.Works:
		return l.report.dropped()
	}
	return f
}

func (l *Loop) setHealth(h gossip.Health) {
	h = l.completed(h)
	if !l.health.Equal(h) {
		l.unread.ring = true
	}
	l.health = h
	l.ring.SetHealth(h)
}
