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
	joined time.Time // when this node became a receiver; zero while it gets no new flows
}

// update sets the receivers. The reports of other nodes have caught up with a change after steering.Settling.
func (h *flowHolders) update(self string, receivers []string, peers map[string]peer, now time.Time, soon func(time.Time)) {
	h.receiving.update(receivers, peers, now, soon)
	if !slices.Contains(receivers, self) {
		h.joined = time.Time{}
	} else if h.joined.IsZero() {
		h.joined = now
	}
	soon(h.joined.Add(steering.Settling))
	for _, left := range h.former {
		soon(left.Add(steering.Settling))
	}
}

// flowReceivers returns the nodes that can get new UDP flows to an address; sorted. With distribution AllNodes, entry nodes do not.
func (f search) flowReceivers(addr netip.Addr, h *holders, set steering.Set) (out []string) {
	if len(set.Nodes) == 0 || !f.cluster.AllNodes(addr) {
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
func (f search) flowsAmong(addr netip.Addr, h flowHolders, connections steering.Search) (out steering.Search) {
	for _, node := range connections.Ask {
		p := f.peers[node]
		reportedSince := func(change time.Time) bool { return steering.Settled(p.reported.Sub(change)) }
		left, hasLeft := h.former[node]
		gaveUp := hasLeft && !reportedSince(left)
		// A node that gets no new flows asks at no cost. When it gets a share, its rules are then ready before the first packet.
		shares := slices.Contains(h.receivers, node) && (h.joined.IsZero() || !reportedSince(h.joined))
		if p.rules == network.FlowRules && (p.mayHaveFlows(addr) || gaveUp || shares) {
			out.Ask = append(out.Ask, node)
		}
	}
	return out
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
