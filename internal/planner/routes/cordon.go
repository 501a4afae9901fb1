package routes

import (
	"hash/crc32"
	"maps"
	"net/netip"
	"slices"

	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/steering"
)

// This file decides for which addresses a cordoned node asks routers to prefer other nodes. At its shutdown, the network may stop
// before the speaker can withdraw the routes. Routers then redistribute the traffic of all nodes, so all of it must survive that.
// Therefore each node tests its connections once after a cordon, and reports that they have passed.

// SetEntries sets the interfaces on which this node gets requests and can pass them on. It must be called before each Update
// while this node is cordoned.
func (r *Planner) SetEntries(names []string) {
	if survives := r.allSteerOn(names) && r.allHaveTested(); survives != r.survives {
		r.survives = survives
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
	switch {
	case !r.hasBetterNode(addr):
		delete(r.yields, addr)
	case r.survives && r.cluster.SurvivesMoves(addr):
		r.yields[addr] = true
	}
}

// updateCordons asks for a new test when the set of cordoned nodes changes.
func (r *Planner) updateCordons() {
	var cordons uint32
	for name, n := range r.cluster.Nodes {
		if n.Cordoned {
			cordons += crc32.ChecksumIEEE([]byte(name))
		}
	}
	if cordons != r.cordons {
		r.cordons, r.tested = cordons, false
	}
}

// awaitsTest reports whether cordoned nodes can use a test of this node's connections.
func (r *Planner) awaitsTest() bool {
	self := r.cluster.Self
	return r.cordons != 0 && !r.tested && r.cluster.Members[self].Health.Steers && r.cluster.HasPeer(self)
}

// WantsPreflight returns the addresses whose connections to this node are to be tested, because routers may redistribute them.
func (r *Planner) WantsPreflight() steering.Leaving {
	leaving := steering.Leaving{}
	if !r.awaitsTest() {
		return leaving
	}
	for addr := range r.announced {
		if r.cluster.SurvivesMoves(addr) {
			leaving[addr] = 0
		}
	}
	return leaving
}

// SetPreflight sets what these tests have shown.
func (r *Planner) SetPreflight(findings steering.Preflight) { r.findings = findings }

// updateTested notes when all these addresses have passed.
func (r *Planner) updateTested() {
	if !r.awaitsTest() {
		return
	}
	for addr := range r.WantsPreflight() {
		if found, isTested := r.findings[addr]; !isTested || found.Stays != "" {
			return
		}
	}
	r.tested = true
}

// TestedFor returns this node's value of network.Health.TestedFor.
func (r *Planner) TestedFor() uint32 {
	if !r.tested {
		return 0
	}
	return r.cordons
}

// allHaveTested reports whether all nodes with routers, including this one, have passed their test for the current cordons.
func (r *Planner) allHaveTested() bool {
	for name, m := range r.cluster.Members {
		if r.cluster.HasPeer(name) && m.Health.TestedFor != r.cordons {
			return false
		}
	}
	return true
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
