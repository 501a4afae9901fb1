package owner

import (
	"net/netip"
	"slices"
	"time"

	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/election"
	"heraldlb.io/herald/internal/network"
)

// The ring uses one network, and addresses can be on another one. Therefore silence in the ring does not prove that a node no longer
// answers on the link, and a link on which a node hears no other host may be down for all nodes. This file decides what a node must find
// out before it takes an address for such a reason.

const (
	// commonSilence is how long after this node got a link back no address moves because its owner has none. When a switch is back, each
	// node detects it within 0.15 s, and the others know a little later by gossip.
	commonSilence = 500 * time.Millisecond

	// hearInterval is how often an heir that waits to hear another host on the link checks whether it has.
	hearInterval = 20 * time.Millisecond

	// heardLately is how long ago another host may have been heard on a link that works. A driver that hears nothing for 0.15 s sends a
	// request, and gets an answer within milliseconds. No death is detected that fast. So if an heir has not heard anything lately, it may
	// be the one that lost the link, and not the owner.
	heardLately = 190 * time.Millisecond
)

// isProven reports whether there is proof that the owner of an address no longer answers for it. If not, it notes what the link is to be asked.
func (p *Planner) isProven(a *address, why election.Reason, now time.Time) bool {
	if why != election.NotAlive { // when a switch is off, all nodes lose the link, some a moment before others
		return p.hears(a, a.vacant.since)
	}
	if p.provenDead(a) || p.provenSilent(a, now) {
		return p.hears(a, earliest(a.vacant.since, now.Add(-heardLately)))
	}
	answer, g := p.answers[a.addr], p.cluster.Gone[a.claim.Node]
	unused := g != nil && (!a.inUse || slices.Contains(g.Health.Held, a.addr))
	conflict := unused && answer.MAC != (network.MAC{}) && !p.cluster.IsNode(answer.MAC)
	if answer.Free || conflict { // a host outside of the cluster has the address, and the owner did not use it
		return true
	}
	if !p.answersElsewhere(a) {
		a.question = network.Question{Addr: a.addr, Scope: a.electorate.Fact(p.self).Scope,
			Take: p.cluster.SeesMajority() && !now.Before(p.cluster.Lost.At.Add(cluster.PartingTime))}
	}
	return false
}

// hears reports whether this node has heard another host on the link of an address after a time, and else notes that it waits for that. If it never
// heard one, silence means nothing.
func (p *Planner) hears(a *address, after time.Time) bool {
	a.listens = !p.Harmless && !slices.ContainsFunc(a.electorate.Fact(p.self).On, func(i network.Interface) bool {
		heard := p.Heard(i.Name)
		return heard.IsZero() || heard.After(after)
	})
	return !a.listens
}

// provenDead reports whether an owner that the ring has lost certainly answers no client. That is so if this node is part of the majority,
// and the owner had the ring and the address on the same interface: the majority has all paths that the owner had.
func (p *Planner) provenDead(a *address) bool {
	if p.Harmless {
		return true
	}
	g := p.cluster.Gone[a.claim.Node]
	if !p.cluster.SeesMajority() || g == nil || g.Parted {
		return false
	}
	on := a.interfacesOf(g.Member)
	return len(on) > 0 && !slices.ContainsFunc(on, func(i network.Interface) bool { return !g.GossipsOn(i) })
}

// interfacesOf returns the interfaces on which a node announces an address if it owns it.
func (a *address) interfacesOf(m network.Member) (out []network.Interface) {
	if a.electorate == nil || a.electorate.Fact(m.Node) == nil {
		return nil
	}
	scope := a.electorate.Fact(m.Node).Scope
	for _, i := range m.Health.Interfaces {
		if scope.Includes(i, a.addr) {
			out = append(out, i)
		}
	}
	return out
}

// answersElsewhere reports whether the owner of an address answers on the link for another address. Then it is alive, and is not probed for
// every address that it can serve.
func (p *Planner) answersElsewhere(a *address) bool {
	if serves, _ := p.cluster.Serves(a.claim.Node, a.addr); !serves {
		return false
	}
	g := p.cluster.Gone[a.claim.Node]
	return g != nil && g.Answers.IsValid() && g.Answers != a.addr && g.Has(p.answers[g.Answers].MAC)
}

// SetAnswers sets the answers of the link to the questions of the last Plan. The Planner owns the map from then on.
func (p *Planner) SetAnswers(answers map[netip.Addr]network.Answer) {
	before := p.answers
	p.answers = answers
	owners := map[string]struct{}{}
	for a := range p.timed {
		was, is := before[a.addr], answers[a.addr]
		if !a.question.Addr.IsValid() || was == is {
			continue
		}
		owners[a.claim.Node] = struct{}{}
		if g := p.cluster.Gone[a.claim.Node]; g != nil && g.Has(is.MAC) && !g.Has(answers[g.Answers].MAC) {
			g.Answers = a.addr
		}
	}
	for a := range p.timed {
		if _, news := owners[a.claim.Node]; news {
			p.dirty[a.addr] = struct{}{}
		}
	}
}

// openQuestions returns all questions to the link: for nodes that the ring has lost, and for addresses that this node is about to take.
func (p *Planner) openQuestions() (out []network.Question) {
	for _, g := range p.cluster.Gone {
		if _, probe := p.cluster.MayServe(g); probe.Addr.IsValid() {
			out = append(out, probe)
		}
	}
	for a := range p.timed {
		if a.question.Addr.IsValid() {
			out = append(out, a.question)
		}
	}
	slices.SortFunc(out, func(x, y network.Question) int { return x.Addr.Compare(y.Addr) })
	return out
}

// markDead marks the nodes that the ring has lost and that do not answer for their own address on the link. It reports whether there is a new one.
func (p *Planner) markDead() (news bool) {
	for _, g := range p.cluster.Gone {
		if _, probe := p.cluster.MayServe(g); probe.Addr.IsValid() && p.answers[probe.Addr].Free {
			g.Dead, news = true, true
		}
	}
	p.newQuestions = p.newQuestions || news
	return news
}
