package owner

import (
	"maps"
	"net/netip"
	"slices"

	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/election"
	"heraldlb.io/herald/internal/network"
)

// An owner whose speaker is away keeps its addresses only while its node serves them. It cannot report its own faults, so
// others look for them: the next node in order asks its kernel on the link, and its witnesses try its Services.

// standIn returns the node that answers for an address while its owner is away. If it is this node, scope is where and with
// which MACs it answers. There is no stand-in for an owner whose MAC is not known.
func (a *address) standIn(s *cluster.State, owner string) (node string, scope network.Scope) {
	if !s.Members[owner].Away {
		return "", network.Scope{}
	}
	absent := a.electorate.Absent(owner)
	if len(absent) == 0 {
		return "", network.Scope{}
	}
	current := "" // a node only knows of itself that it is the stand-in
	if a.decision.StandIn == s.Self {
		current = s.Self
	}
	node, _ = election.StandIn(a.addr, s.Candidates(a.addr), owner, current)
	if node != "" && node == s.Self {
		scope = a.electorate.Fact(s.Self).Scope
		scope.Absent = absent
	}
	return node, scope
}

// successor returns the node that gets an address if its absent owner stops serving it. why is Fit until this node sees that.
func (p *Planner) successor(a *address) (node string, why election.Reason) {
	if !p.cluster.Members[a.result.Owner].Away || a.claim.Last() {
		return "", election.Fit
	}
	order := election.Order(a.addr, p.cluster.Candidates(a.addr))
	switch {
	case len(order) == 0 || a.isSilentOn(order[0]):
		return "", election.Fit
	case a.failsOnOwner(p.stopped):
		why = election.ServicePathDown
	case order[0] == p.self && p.isSilent(a):
		why = election.LinkSilent
	}
	return order[0], why
}

// isUntaken reports whether no other heir has replaced the absent owner. Without the majority, only the link can tell. Until
// the address is found free there, it has this node send requests for it.
func (a *address) isUntaken(s *cluster.State, answer network.Answer) bool {
	if s.SeesMajority() || answer.Free {
		return true
	}
	a.question = network.Question{Addr: a.addr, Scope: a.electorate.Fact(s.Self).Scope}
	return false
}

// failsOnOwner reports whether the checks of an address fail through its absent owner. stopped is Facts.Stopped.
func (a *address) failsOnOwner(stopped map[string][]netip.Addr) bool {
	served, hasStopped := stopped[a.claim.Node]
	return hasStopped && !slices.Contains(served, a.addr)
}

// readStopped reads which absent owners no longer serve.
func (p *Planner) readStopped(nodes map[string][]netip.Addr) {
	if maps.EqualFunc(p.stopped, nodes, slices.Equal) {
		return
	}
	for addr, a := range p.addresses {
		_, hadStopped := p.stopped[a.claim.Node]
		if _, hasStopped := nodes[a.claim.Node]; hasStopped || hadStopped {
			p.dirty[addr] = struct{}{}
		}
	}
	p.stopped = nodes
}
