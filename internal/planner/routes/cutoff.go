package routes

import (
	"net/netip"
	"slices"
	"time"

	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/network"
)

// A node that has lost the cluster's network still has its sessions with the routers. It asks them to prefer other nodes for the
// addresses that it no longer serves in full. It withdraws nothing, because all nodes may have the same fault, and it waits for
// cluster.PassingTime, because routers then redistribute the connections of all nodes.

// updateCutOff updates whether this node has lacked the majority for that long.
func (r *Planner) updateCutOff(now time.Time) {
	r.hadGateway = r.hadGateway || r.hearsGateway()
	switch {
	case !r.cluster.HasLostMajority():
		r.cutOffAt = time.Time{}
	case r.cutOffAt.IsZero():
		r.cutOffAt = now.Add(cluster.PassingTime)
	}
	was := r.isCutOff
	r.isCutOff = !r.cutOffAt.IsZero() && !now.Before(r.cutOffAt)
	r.allPrefixes = r.allPrefixes || r.isCutOff != was
}

// isCutOffFrom reports whether this node fails clients of an address that the nodes it has lost could serve. With policy Local,
// it needs no other node, but may need its gateway for the replies.
func (r *Planner) isCutOffFrom(addr netip.Addr) bool {
	isLost := func(pod cluster.Listed) bool { return r.cluster.Gone[pod.Node] != nil }
	if !r.isCutOff || !slices.ContainsFunc(r.cluster.ListedAt(addr), isLost) {
		return false
	}
	return !r.cluster.PodsOf(addr).PolicyLocal || r.hadGateway && !r.hearsGateway()
}

// updateFallback updates whether this node announces an address only because gossip has lost the better nodes. These may still have
// their routes, so it asks routers to prefer them. despiteFault says that it is to announce the address although it has a fault.
func (r *Planner) updateFallback(addr netip.Addr, despiteFault bool) {
	_, announced := r.announced[addr]
	_, withdraws := r.withdrawals[addr]
	switch {
	case !despiteFault || !r.missesNodeFor(addr):
		delete(r.fallbacks, addr)
	case !announced || withdraws:
		r.fallbacks[addr] = struct{}{}
	}
}

// missesNodeFor reports whether gossip has lost a node that can serve an address.
func (r *Planner) missesNodeFor(addr netip.Addr) bool {
	for name := range r.cluster.Gone {
		if serves, _ := r.cluster.Serves(name, addr); serves && r.cluster.Fate(name) == cluster.Lost {
			return true
		}
	}
	return false
}

func (r *Planner) hearsGateway() bool {
	isRouted := func(i network.Interface) bool { return i.Link == network.LinkRouted }
	return slices.ContainsFunc(r.cluster.Members[r.cluster.Self].Health.Interfaces, isRouted)
}
