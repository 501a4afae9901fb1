package routes

import (
	"maps"
	"net/netip"
	"slices"

	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/steering"
)

// This file decides for which addresses a cordoned node asks routers to prefer other nodes. At its shutdown, the network may stop
// before the speaker can withdraw the routes. Routers then redistribute the traffic of all nodes, so all of it must survive that.

// SetEntries sets the interfaces on which this node gets requests and can pass them on. It must be called before each Update
// while this node is cordoned.
func (r *Planner) SetEntries(names []string) {
	if steers := r.allSteerOn(names); steers != r.allSteer {
		r.allSteer = steers
		maps.Copy(r.pending, r.compared)
	}
}

// allSteerOn reports whether all nodes with routers can pass packets to each other on the links of some interfaces.
func (r *Planner) allSteerOn(names []string) bool {
	links := slices.DeleteFunc(slices.Clone(r.cluster.Links), func(i network.Interface) bool { return !slices.Contains(names, i.Name) })
	for name, m := range r.cluster.Members {
		lacks := func(own network.Interface) bool {
			return name != r.cluster.Self && own.SameLink(m.Health.Interfaces) == nil
		}
		if r.cluster.HasPeer(name) && (!m.Health.Steers || slices.ContainsFunc(links, lacks)) {
			return false
		}
	}
	return len(links) > 0 && r.cluster.RewrittenAt == ""
}

// updateYields updates whether routers are to prefer other nodes for an address. That goes on if steering fails later, because the
// way back would redistribute the traffic too.
func (r *Planner) updateYields(addr netip.Addr) {
	delete(r.waiting, addr)
	switch found, isTested := r.preflight[addr]; {
	case !r.hasBetterNode(addr):
		delete(r.yields, addr)
	case r.yields[addr] || !r.allSteer || !r.cluster.SurvivesMoves(addr):
	case isTested && found.Stays == "":
		r.yields[addr] = true
	default:
		r.waiting[addr] = struct{}{}
	}
}

// WantsPreflight returns the addresses for which routers are to prefer other nodes as soon as SetPreflight allows it.
func (r *Planner) WantsPreflight() steering.Leaving {
	leaving := steering.Leaving{}
	for addr := range r.waiting {
		leaving[addr] = 0
	}
	return leaving
}

// SetPreflight sets what the test of this node's connections to these addresses has shown.
func (r *Planner) SetPreflight(findings steering.Preflight) {
	if !maps.EqualFunc(r.preflight, findings, steering.Finding.Equal) {
		r.preflight = findings
		maps.Copy(r.pending, r.waiting)
	}
}

// hasBetterNode reports whether this node announces an address while it is cordoned, and a node without faults does too.
func (r *Planner) hasBetterNode(addr netip.Addr) bool {
	if !r.cluster.Nodes[r.cluster.Self].Cordoned || !r.Announces(addr) {
		return false
	}
	heirs := r.judge(addr, r.cluster.Self).Heirs
	if len(heirs) == 0 {
		return false
	}
	best, _ := r.cluster.Router(addr, heirs[0])
	return best.Faultless()
}
