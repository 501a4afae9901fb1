package serving

import (
	"net/netip"
	"slices"
	"time"

	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/steering"
)

// flowHolders is like holders for UDP, which fewer nodes may serve.
type flowHolders struct {
	receiving
	joined time.Time // when this node became a receiver; zero if it was among the first
}

func (h flowHolders) receives(node string) bool { return slices.Contains(h.receivers, node) }

// updateFlows sets the nodes that get new UDP flows to an address.
//
// The first ones do not ask each other. They have no flows yet, and one that still lacks the rules for a new address would take a
// question for a new flow.
func (s *Planner) updateFlows(h *flowHolders, receivers []string, now time.Time, soon func(time.Time)) {
	areFirst := len(h.receivers) == 0 && !s.justStarted(now)
	received := h.receives(s.cluster.Self)
	h.update(receivers, s.peers, now, soon)
	if h.receives(s.cluster.Self) && !received && !areFirst {
		h.joined = now
	}
}

// flowReceivers returns the nodes that can get new UDP flows to an address; sorted. With distribution AllNodes, entry nodes do not.
func (f search) flowReceivers(addr netip.Addr, h *holders, set steering.Set) (out []string) {
	switch allNodes := f.cluster.Granted(addr).AllNodes; {
	case !allNodes && f.mayBeDistributed(addr): // its receivers are those for distribution AllNodes
		return withOwner(f.announcers(addr), h.owner)
	case !allNodes || len(set.Nodes) == 0:
		return h.receivers
	}
	for _, n := range set.ForUDP() {
		out = append(out, n.Name)
	}
	return out
}

// flowsAmong returns how to search for the UDP flows to an address, given the search for its TCP connections. The first packet of
// each new flow visits all these nodes, and is lost while one of them is dead. So they are only those that report lasting flows, may be
// about to, or have never reported to this speaker.
func (f search) flowsAmong(addr netip.Addr, h flowHolders, connections steering.Search, soon func(time.Time)) (out steering.Search) {
	for _, node := range connections.Ask {
		p, complete := f.peers[node], f.reportIsCompleteAt(h, node)
		soon(complete)
		// A node that gets no new flows asks at no cost. When it gets a share, its rules are then ready before the first packet.
		isFree := !h.receives(f.cluster.Self) && h.receives(node)
		if p.rules == network.FlowRules && (p.mayHaveFlows(addr) || p.reported.Before(complete) || isFree) {
			out.Ask = append(out.Ask, node)
		}
	}
	return out
}

// reportIsCompleteAt returns from when a peer's report has all of its flows whose packets may have begun to reach this node.
func (f search) reportIsCompleteAt(h flowHolders, node string) time.Time {
	changes := []time.Time{h.former[node]}
	if h.receives(node) {
		changes = append(changes, h.joined, f.cordons.changed.Add(steering.Settling))
	}
	return slices.MaxFunc(changes, time.Time.Compare).Add(steering.Settling)
}

// SeesEarlierRules returns this node's value of network.Health.SeesEarlierRules, as of the last Update.
func (s *Planner) SeesEarlierRules() bool { return s.earlier.seen }

// earlierRules is whether another node has rules that ignore UDP flows, or had them until a moment ago. Nodes distribute flows as
// these rules do until all have had time to begin to ask that node.
type earlierRules struct {
	seen  bool
	ended time.Time // when the last node was upgraded; zero while one is not
}

func (e *earlierRules) update(peers map[string]peer, now time.Time, soon func(time.Time)) {
	for _, p := range peers {
		if p.rules.IgnoreFlows() || p.unknownRules {
			*e = earlierRules{seen: true}
			return
		}
	}
	if e.seen && e.ended.IsZero() {
		e.ended = now
	}
	e.seen = e.seen && !steering.Settled(now.Sub(e.ended))
	soon(e.ended.Add(steering.Settling))
}
