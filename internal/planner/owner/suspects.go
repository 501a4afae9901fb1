package owner

import (
	"iter"
	"maps"
	"net/netip"
	"slices"
	"time"

	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/election"
	"heraldlb.io/herald/internal/network"
)

// A question for an address takes longer than gossip needs to give a member up, and its cost grows with the addresses. So an
// heir first asks the owner itself for a sign of life, and begins as soon as gossip suspects it. It asks its kernel, which
// answers even if the speaker hangs, and its speaker, which answers even if the kernel ignores the request.

// readSuspects reads which members have stopped answering in gossip, and which of the last Plan's Suspects are silent.
func (p *Planner) readSuspects(nodes []string, silent map[network.Neighbor]bool) {
	p.unheard = nodes
	nodes = slices.DeleteFunc(slices.Clone(nodes), func(name string) bool { return !p.cluster.Members[name].Offers() })
	if !slices.Equal(nodes, p.suspected) {
		p.suspected, p.forecast = nodes, nil
	} else if maps.Equal(p.silent, silent) {
		return
	}
	p.silent = silent
	for a := range p.doubting {
		p.dirty[a.addr] = struct{}{}
	}
}

// requestsTo yields how to ask a node on each link on which this one would announce an address. If that node has no interface
// there, the Neighbor has no MAC, and only this node's own link is tested.
func (a *address) requestsTo(m network.Member, self string) iter.Seq2[network.Neighbor, network.Suspect] {
	return func(yield func(network.Neighbor, network.Suspect) bool) {
		for _, link := range a.electorate.Fact(self).On {
			n, s := network.Neighbor{Interface: link.Name}, network.Suspect{}
			if i := link.SameLink(m.Health.Interfaces); i != nil {
				n.MAC, s.Own = i.MAC, i.Address(link.IPv4.IsValid())
				s.Away = m.Away && !i.Link.Failed() // if it has reported the failure itself, its silence is no surprise
			}
			if !yield(n, s) {
				return
			}
		}
	}
}

// suspects returns the nodes to ask for a sign of life.
func (p *Planner) suspects(now time.Time) map[network.Neighbor]network.Suspect {
	if p.Harmless || len(p.doubting)+len(p.suspected) == 0 {
		return nil
	}
	out, missing := map[network.Neighbor]network.Suspect{}, missingNodes(p.cluster, p.suspected, now)
	ask := func(m network.Member, a *address) {
		for n, s := range a.requestsTo(m, p.self) {
			s.Announced = out[n].Announced
			isFirst := !s.Announced.IsValid() || a.addr.Less(s.Announced)
			if isFirst && s.Own.IsValid() && m.Node == a.claim.Node && !m.Away && a.isChecked() {
				s.Announced = a.addr
			}
			if _, isMissing := missing[m.Node]; isMissing && s.Announced.IsValid() && s.Own == m.Addr.Addr() {
				s.Own = netip.Addr{} // gossip asks the kernel, and in virtual networks the switch answers for this address
			}
			out[n] = s
		}
	}
	for a := range p.inheritance() {
		if _, isMissing := missing[a.claim.Node]; p.cannotAnswer(a) {
			ask(network.Member{}, a)
		} else if isMissing {
			for _, m := range missing {
				ask(m, a)
			}
		} else if owner, there := p.cluster.Members[a.claim.Node]; there {
			ask(owner, a)
		}
	}
	return out
}

// cannotAnswer reports whether the owner of an address is known to have no interface for it, or no speaker. The heir then only
// tests its own link.
func (p *Planner) cannotAnswer(a *address) bool {
	hasNoInterface := a.vacant != nil && a.vacant.why == election.NoInterface
	return hasNoInterface || p.cluster.LastKnown(a.claim.Node).Away && p.fateOfOwner(a) == cluster.Dead
}

// missingNodes returns the nodes that a steady majority suspects or has just lost.
func missingNodes(s *cluster.State, suspected []string, now time.Time) map[string]network.Member {
	if !s.Steady {
		return nil
	}
	nodes := map[string]network.Member{}
	for _, name := range suspected {
		nodes[name] = s.Members[name]
	}
	for _, g := range s.Gone {
		if isJustLost(g, now) {
			nodes[g.Node] = g.Member
		}
	}
	return nodes
}

func isJustLost(g *cluster.Absentee, now time.Time) bool {
	return g != nil && now.Before(g.Lost.At.Add(cluster.PartingTime))
}

// inheritance returns the addresses that this node claims if their owners are silent, now or when gossip has lost them.
func (p *Planner) inheritance() map[*address]struct{} {
	if len(p.suspected) == 0 || !p.cluster.Steady {
		return p.doubting
	}
	all := maps.Clone(p.doubting)
	for _, a := range p.addresses {
		if a.electorate == nil || !slices.Contains(p.suspected, a.claim.Node) {
			continue
		}
		if p.forecast == nil {
			p.forecast = p.spreadWithout(p.suspected)
		}
		if p.forecast.Heir(a.addr) == p.self && a.electorate.Fact(p.self) != nil {
			all[a] = struct{}{}
		}
	}
	return all
}

// spreadWithout returns the heirs that the addresses get if some nodes die.
func (p *Planner) spreadWithout(nodes []string) *election.Spread {
	spread, left := election.NewSpread(), map[*election.Field]*election.Field{}
	for addr, a := range p.addresses {
		if len(p.cluster.Holders[addr]) == 0 {
			continue
		}
		f := p.candidatesOf(a)
		if left[f] == nil {
			left[f] = f.Without(nodes)
		}
		spread.Set(addr, left[f].WithPods(a.placement.nodes).Judge(a.claim.Node, a.electorate.Rebalance), a.placement.siblings)
	}
	spread.Share()
	return spread
}

// isSilent reports whether the owner of an address gives no sign of life on any of its links that work for this node.
func (p *Planner) isSilent(a *address) (silent bool) {
	owner, fate := p.cluster.LastKnown(a.claim.Node), p.fateOfOwner(a)
	needsRequest := fate == cluster.Lost || fate == cluster.Away // nothing else shows that it has failed
	if p.cannotAnswer(a) {
		owner, needsRequest = network.Member{}, false
	}
	for n, s := range a.requestsTo(owner, p.self) {
		switch {
		case p.cluster.HasFailed(n.Interface):
		case !p.silent[n] || p.watched[n].Away != s.Away || needsRequest && !s.Own.IsValid():
			return false
		default:
			silent = true
		}
	}
	return silent
}

// allMissingAreSilent reports whether gossip has just lost the owner, and all nodes that it suspects or has just lost are silent on
// its links. Otherwise, the network of gossip may be falling apart. Its parts then compute different heirs, and only a question
// for the address shows whether another one has taken it. A node that was draining is expected to leave while its kernel answers.
func (p *Planner) allMissingAreSilent(a *address, now time.Time) bool {
	for _, m := range missingNodes(p.cluster, p.suspected, now) {
		if m.Health.Draining {
			continue
		}
		for n, s := range a.requestsTo(m, p.self) {
			if n.MAC != (network.MAC{}) && !(s.Own.IsValid() && p.silent[n]) {
				return false
			}
		}
	}
	return isJustLost(p.cluster.Gone[a.claim.Node], now)
}
