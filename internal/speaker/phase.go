package speaker

import (
	"maps"
	"slices"
	"time"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/gossip"
	"heraldlb.io/herald/internal/steering"
)

// phase says how far the speaker has come in starting and stopping; the package comment draws it. Only the Loop
// writes it.
type phase struct {
	started  bool      // this speaker has joined the ring, now or before
	unproven time.Time // until when this node waits for another one to reach a Service through it; zero if proven
	steers   bool      // the kernel has steered connections since this speaker was started
	holdBack time.Time // until when this node announces nothing by BGP; zero if it may, see updateHold

	draining bool // this speaker hands over its addresses
	rulesEnd bool // the steering rules are about to be removed
}

// provingTime is how long other nodes have to reach a Service through a node that has just started. Cilium needs up to
// a minute until it serves. Services that other nodes cannot test must not wait for longer.
const provingTime = 90 * time.Second

// StartCarefully makes this node report that its service path is down until another one has reached a Service through
// it. So it announces only what no other node can serve. It is for a node that has just started: its service proxy and
// its network plugin may need longer than this speaker. A health check does not replace this: kube-proxy reports that
// it works before it has written rules, and knows nothing of the routes to pods on other nodes.
// It must be called before Run.
func (l *Loop) StartCarefully() { l.unproven = time.Now().Add(provingTime) }

// proven reports whether this node serves Services, as far as anybody knows.
func (l *Loop) proven(now time.Time) bool {
	if l.unproven.IsZero() {
		return true
	}
	hasReached := func(m gossip.Member) bool { return slices.Contains(m.Health.Reached, l.node) }
	reached := slices.ContainsFunc(slices.Collect(maps.Values(l.state.Members)), hasReached)
	if reached && l.mayBeginToSteer() { // until it does, it would reset the connections of other nodes
		reached, l.unproven = false, sooner(l.unproven, now.Add(steeringPatience))
	}
	// A new cluster has nothing to serve, and its nodes then start alike.
	nothingToServe := len(l.state.Nodes) > 0 && len(l.state.Holders) == 0
	if !now.Before(l.unproven) || nothingToServe || reached {
		l.unproven = time.Time{}
	}
	return l.unproven.IsZero()
}

// mayBeginToSteer reports whether this node does not steer, but could within seconds. The container finds the rules of
// kube-proxy a little after they work.
func (l *Loop) mayBeginToSteer() bool {
	status := l.published.steering
	fault := status.SteeringFault()
	return !status.Steers() && (!fault.Exists() || fault.Reason == v1beta1.ReasonNoKubeProxy)
}

// steeringPatience is how long a speaker that starts waits for its node to steer.
const steeringPatience = 5 * time.Second

// updateHold updates until when this node announces nothing by BGP. Routers send a new node packets of connections that
// other nodes serve. It would reset these connections if it did not know all other nodes yet. A node that serves
// Services and cannot steer has nothing to wait for.
func (l *Loop) updateHold(now time.Time, joined, proven bool) {
	status := l.published.steering
	if !l.steers && joined && status.Steers() {
		l.steers = true
		if knows := now.Add(steering.Settling); knows.Before(l.holdBack) {
			l.holdBack = knows
		}
	}
	if !l.holdBack.IsZero() && (!now.Before(l.holdBack) || proven && status.SteeringFault().Exists()) {
		l.holdBack = time.Time{}
	}
}
