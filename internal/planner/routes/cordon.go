package routes

import (
	"maps"
	"net/netip"
	"slices"

	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/steering"
)

// This file decides for which addresses this node yields: it asks routers to prefer other nodes. A cordoned node does, because its
// network may stop before the speaker can withdraw the routes.
//
// Routers redistribute the traffic of all nodes when a node begins to yield, and again when it stops. So both changes wait for the
// same evidence. The node asks all nodes to test their connections, until all pass at the same time.

// Resume sets the addresses for which this node yielded before its speaker was restarted. Routers may still have those routes.
func (r *Planner) Resume(addrs []netip.Addr) {
	for _, addr := range addrs {
		r.pending[addr], r.unreported[addr] = struct{}{}, struct{}{}
		r.yields[addr] = true
		r.overdue[addr] = true // if it has SCTP or affinity, clients have had time to begin sessions
	}
}

// NeedsEntries reports whether SetEntries must be called before the next Update.
func (r *Planner) NeedsEntries() bool {
	return r.cluster.Nodes[r.cluster.Self].Cordoned || len(r.yields) > 0
}

// SetEntries sets the interfaces on which this node gets requests and can pass them on.
func (r *Planner) SetEntries(names []string) {
	r.allSteer = r.allSteerOn(names)
	if verdict := r.verdictOfAll(); verdict != r.verdict {
		r.verdict = verdict
		maps.Copy(r.pending, r.waiting)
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

// verdictOfAll combines the last tests of all nodes with routers, including this one.
func (r *Planner) verdictOfAll() network.TestResult {
	if !r.allSteer {
		return network.Failed
	}
	verdict := network.Passed
	for name, m := range r.cluster.Members {
		if !r.cluster.HasPeer(name) {
			continue
		}
		switch m.Health.Test {
		case network.Failed:
			return network.Failed
		case network.NoResult:
			verdict = network.NoResult
		}
	}
	return verdict
}

// updateYields updates whether routers are to prefer other nodes for an address.
func (r *Planner) updateYields(addr netip.Addr) {
	delete(r.waiting, addr)
	r.updateOverdue(addr)
	yielded := r.yields[addr]
	switch should := r.hasBetterNode(addr) && r.cluster.SurvivesMoves(addr); {
	case !r.hasOwnRoute(addr):
		delete(r.yields, addr)
	case should == yielded || r.overdue[addr]:
	case r.verdict != network.Passed:
		r.waiting[addr] = struct{}{}
	case should:
		r.yields[addr] = true
	default:
		delete(r.yields, addr)
	}
	if r.yields[addr] != yielded {
		r.unreported[addr] = struct{}{}
	}
}

// updateOverdue limits the return of an address that has got SCTP or affinity to the first test. A later return would end the
// sessions that clients have begun since.
func (r *Planner) updateOverdue(addr netip.Addr) {
	switch {
	case !r.yields[addr] || !r.hasOwnRoute(addr) || r.cluster.SurvivesMoves(addr):
		delete(r.overdue, addr)
	case r.verdict == network.Failed:
		r.overdue[addr] = true
	}
}

// Yields reports whether this node yields for an address.
func (r *Planner) Yields(addr netip.Addr) bool { return r.yields[addr] }

// WantsTest returns this node's value of network.Health.WantsTest.
func (r *Planner) WantsTest() bool { return r.allSteer && len(r.waiting) > 0 }

// updateTests updates whether this node is to test its connections. While some nodes fail, only these go on. The others begin
// again afterwards, so that no pass is older than the last failure.
func (r *Planner) updateTests() {
	var isWanted, someFail bool
	for _, m := range r.cluster.Members {
		isWanted, someFail = isWanted || m.Health.WantsTest, someFail || m.Health.Test == network.Failed
	}
	self := r.cluster.Self
	r.tests = isWanted && r.cluster.HasPeer(self) && (!someFail || r.cluster.Members[self].Health.Test == network.Failed)
}

// WantsPreflight returns the addresses whose connections to this node are to be tested, because routers may redistribute them.
func (r *Planner) WantsPreflight() steering.Leaving {
	leaving := steering.Leaving{}
	if !r.tests {
		return leaving
	}
	for addr := range r.announced {
		leaving[addr] = 0
	}
	return leaving
}

// Result returns this node's value of network.Health.Test, given what these tests have shown.
func (r *Planner) Result(findings steering.Preflight) network.TestResult {
	if !r.tests {
		return network.NoResult
	}
	result := network.Passed
	for addr := range r.announced {
		switch found, isTested := findings[addr]; {
		case found.Stays != "":
			return network.Failed
		case !isTested:
			result = network.NoResult
		}
	}
	return result
}

// hasOwnRoute reports whether this node announces an address by itself. It yields for no aggregate, because each address that
// joined or left it would redistribute the traffic of the others without a test.
func (r *Planner) hasOwnRoute(addr netip.Addr) bool {
	_, has := r.announced[addr][netip.PrefixFrom(addr, addr.BitLen())]
	return has
}

// hasBetterNode reports whether this node announces an address while it is cordoned, and a node without faults does too.
func (r *Planner) hasBetterNode(addr netip.Addr) bool {
	if !r.cluster.Nodes[r.cluster.Self].Cordoned || !r.hasOwnRoute(addr) {
		return false
	}
	heirs := r.judge(addr, r.cluster.Self).Heirs
	if len(heirs) == 0 {
		return false
	}
	best, _ := r.cluster.Router(addr, heirs[0])
	return best.Faultless()
}
