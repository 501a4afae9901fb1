package owner

import (
	"net/netip"
	"slices"
	"time"

	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/election"
	"heraldlb.io/herald/internal/network"
)

// Gossip uses one network, and addresses can be on another one. So silence in gossip does not prove that a node no longer
// answers on the link, and a link that has failed for the owner may have failed for all. This file decides what an heir must
// find out before it takes an address for such a reason.

// needsEvidence reports whether an heir must ask the link before it takes an address for a reason.
func needsEvidence(why election.Reason) bool {
	return why == election.NotAlive || why == election.LinkSilent || why == election.NoInterface
}

// fateOfOwner returns the fate of the node that claims an address, on the links of the address.
func (p *Planner) fateOfOwner(a *address) cluster.Fate {
	return p.cluster.Fate(a.claim.Node, a.interfacesOf(p.cluster.LastKnown(a.claim.Node))...)
}

// isProven reports whether clients no longer reach the owner of an address. If that is unknown, it notes what the link is to
// be asked.
func (p *Planner) isProven(a *address, now time.Time) bool {
	fate, answer := p.fateOfOwner(a), p.answers[a.addr]
	switch {
	case p.Harmless:
		return true
	case fate == cluster.Present || fate == cluster.Away:
		return p.isSilent(a)
	case answer.Free:
		return true
	case p.cluster.Steady && p.cluster.LastKnown(a.claim.Node).Health.Draining: // it has asked to be replaced
		return true
	case answer.MAC != network.MAC{} && !p.cluster.IsNode(answer.MAC) && !a.isChecked() && p.cluster.Gone[a.claim.Node] != nil:
		return true // a host outside the cluster has the address, and the owner did not use it
	case fate == cluster.Dead: // if answers go on, a switch may give them in its name
		return p.isSilent(a) || !isJustLost(p.cluster.Gone[a.claim.Node], now)
	case p.cluster.Steady && answer.MAC == network.MAC{} && p.isSilent(a) && p.allMissingAreSilent(a, now):
		return true
	}
	if !p.answersElsewhere(a) {
		a.question = network.Question{Addr: a.addr, Scope: a.electorate.Fact(p.self).Scope,
			Take: p.cluster.SeesMajority() && !now.Before(p.cluster.Lost.At.Add(cluster.PartingTime))}
	}
	return false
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

// readAnswers reads the answers of the link to the questions of the last Plan.
func (p *Planner) readAnswers(answers map[netip.Addr]network.Answer) {
	before := p.answers
	p.answers = answers
	owners := map[string]struct{}{}
	for a := range p.doubting {
		was, is := before[a.addr], answers[a.addr]
		if !a.question.Addr.IsValid() || was == is {
			continue
		}
		owners[a.claim.Node] = struct{}{}
		if g := p.cluster.Gone[a.claim.Node]; g != nil && g.Has(is.MAC) && !g.Has(answers[g.Answers].MAC) {
			g.Answers = a.addr
		}
	}
	for a := range p.doubting {
		if _, news := owners[a.claim.Node]; news {
			p.dirty[a.addr] = struct{}{}
		}
	}
}

// openQuestions returns all questions to the link: for nodes that gossip has lost, and for addresses that this node is about to take.
func (p *Planner) openQuestions() (out []network.Question) {
	for _, g := range p.cluster.Gone {
		if _, probe := p.cluster.MayServe(g); probe.Addr.IsValid() {
			out = append(out, probe)
		}
	}
	for a := range p.doubting {
		if a.question.Addr.IsValid() {
			out = append(out, a.question)
		}
	}
	slices.SortFunc(out, func(x, y network.Question) int { return x.Addr.Compare(y.Addr) })
	return out
}

// markDead marks the nodes that gossip has lost and that do not answer for their own address on the link. It reports whether there is a new one.
func (p *Planner) markDead() (news bool) {
	for _, g := range p.cluster.Gone {
		if _, probe := p.cluster.MayServe(g); probe.Addr.IsValid() && p.answers[probe.Addr].Free {
			g.Silent, news = true, true
		}
	}
	return news
}
