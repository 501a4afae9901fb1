package owner

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/election"
	"heraldlb.io/herald/internal/network"
)

// A question for an address takes longer than the ring needs to give a member up. So that clients do not wait for both, the future heirs
// ask a member on the clients' link as soon as the ring suspects it. They ask its kernel, which answers even if the speaker hangs, and its
// speaker, which answers even if the kernel ignores the request. One that is silent there when the ring has lost it is as dead as if both
// used one network. In all other cases, the heir asks its question (evidence.go).

// SetSuspected sets the nodes that have stopped answering in the ring. The Planner owns the slice from then on.
func (p *Planner) SetSuspected(nodes []string) {
	nodes = slices.DeleteFunc(nodes, func(name string) bool { return !p.cluster.Members[name].Offers() })
	if slices.Sort(nodes); !slices.Equal(nodes, p.suspected) {
		p.suspected, p.forecast = nodes, nil
	}
}

// SetSilent sets which of the last Plan's Suspects are silent. The Planner owns the map from then on.
func (p *Planner) SetSilent(silent map[network.Neighbor]bool) {
	if maps.Equal(p.silent, silent) {
		return
	}
	p.silent = silent
	for a := range p.timed {
		if a.lostOwner() {
			p.dirty[a.addr] = struct{}{}
		}
	}
}

// lostOwner reports whether an address needs a new owner because the ring has lost the last one.
func (a *address) lostOwner() bool { return a.vacant != nil && a.vacant.why == election.NotAlive }

// suspects returns the nodes to ask for a sign of life: all that the ring suspects or has just lost, on each link on which this node is to
// inherit an address from one that does not have the ring there.
func (p *Planner) suspects(now time.Time) map[network.Neighbor]network.Suspect {
	doubted := p.doubted(now)
	if len(doubted) == 0 || p.Harmless || !p.cluster.Steady {
		return nil
	}
	links, announced := p.inheritance(doubted)
	out := map[network.Neighbor]network.Suspect{}
	for link := range links {
		for _, m := range doubted {
			if i := link.SameLink(m.Health.Interfaces); i != nil {
				n, own := network.Neighbor{Interface: link.Name, MAC: i.MAC}, i.Address(link.IPv4.IsValid())
				if own.IsValid() {
					out[n] = network.Suspect{Own: own, Announced: announced[n]}
				}
			}
		}
	}
	return out
}

// doubted returns the nodes that the ring suspects or has just lost.
func (p *Planner) doubted(now time.Time) map[string]network.Member {
	nodes := map[string]network.Member{}
	for _, name := range p.suspected {
		nodes[name] = p.cluster.Members[name]
	}
	for _, g := range p.justLost(now) {
		nodes[g.Node] = g.Member
	}
	return nodes
}

// inheritance returns the links without the ring on which this node is to inherit addresses from doubted nodes. announced has the first
// of these addresses for each owner, except for those that it leaves to another host.
func (p *Planner) inheritance(doubted map[string]network.Member) (links map[*network.Interface]bool, announced map[network.Neighbor]netip.Addr) {
	links, announced = map[*network.Interface]bool{}, map[network.Neighbor]netip.Addr{}
	addresses := maps.Keys(p.timed) // they include the vacant ones
	if len(p.suspected) > 0 {
		addresses = maps.Values(p.addresses)
	}
	for a := range addresses {
		owner, is := doubted[a.claim.Node]
		if !is {
			continue
		}
		for _, i := range a.interfacesOf(owner) {
			if owner.GossipsOn(i) || !p.inherits(a) {
				continue
			}
			link := i.SameLink(p.cluster.Links)
			if link == nil {
				continue
			}
			links[link] = true
			n := network.Neighbor{Interface: link.Name, MAC: i.MAC}
			first := !announced[n].IsValid() || a.addr.Less(announced[n])
			if first && !slices.Contains(owner.Health.Held, a.addr) {
				announced[n] = a.addr
			}
		}
	}
	return links, announced
}

// inherits reports whether this node is the heir of a lost owner's address, or will be if the ring loses the suspected members.
func (p *Planner) inherits(a *address) bool {
	if a.lostOwner() {
		return a.decision.Heir == p.self
	}
	if !slices.Contains(p.suspected, a.claim.Node) {
		return false
	}
	if p.forecast == nil {
		p.forecast = p.spreadWithout(p.suspected)
	}
	return p.forecast.Heir(a.addr) == p.self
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

// justLost returns the nodes that the ring has lost within PartingTime.
func (p *Planner) justLost(now time.Time) (out []*cluster.Absentee) {
	for _, g := range p.cluster.Gone {
		if now.Before(g.Lost.At.Add(cluster.PartingTime)) {
			out = append(out, g)
		}
	}
	return out
}

// provenSilent reports whether an owner that the ring has just lost is silent on all links on which it had an address.
//
// The other nodes that the ring has just lost must be silent there too. Otherwise, the ring's network may be falling apart. Its parts then
// compute different heirs, and only a question for the address shows whether another one has taken it.
func (p *Planner) provenSilent(a *address, now time.Time) bool {
	lost, owner := p.justLost(now), p.cluster.Gone[a.claim.Node]
	if !p.cluster.Steady || !slices.Contains(lost, owner) || p.answers[a.addr].MAC != (network.MAC{}) {
		return false
	}
	on := a.interfacesOf(owner.Member)
	for _, i := range on {
		link := i.SameLink(p.cluster.Links)
		mayAnswer := func(g *cluster.Absentee) bool {
			there := link.SameLink(g.Health.Interfaces)
			return there != nil && !p.silent[network.Neighbor{Interface: link.Name, MAC: there.MAC}]
		}
		if !owner.GossipsOn(i) && (link == nil || slices.ContainsFunc(lost, mayAnswer)) {
			return false
		}
	}
	return len(on) > 0
}
