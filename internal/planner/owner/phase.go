package owner

import (
	"net/netip"
	"time"

	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/network"
)

// phase is what this node does about an address.
type phase uint8

const (
	watching   phase = iota // another node owns it
	unused                  // no node can announce it, so another host may take it unnoticed
	vacant                  // it needs a new owner, and it is not this node's turn
	asking                  // it is this node's turn, and the owner may still answer
	probing                 // this node answers for it as soon as it is found free
	yielded                 // the same, but a host outside the cluster has it
	owning                  // this node announces it
	standingIn              // this node answers with the MAC of the owner
)

// answers reports whether this node answers for the address.
func (ph phase) answers() bool { return ph == owning || ph == standingIn }

// nextPhase returns the phase that follows from a new Decision. hasTurn says that this node would claim the address if it
// had the evidence.
func (p *Planner) nextPhase(a *address, d Decision, hasTurn bool) phase {
	isMine := d.AnsweredBy(p.self)
	switch {
	case isMine && (a.phase == probing || a.phase == yielded): // only the link ends these, see readChecks
		return a.phase
	case isMine && p.mustProbe(a):
		return probing
	case isMine:
		return d.roleOf(p.self)
	case hasTurn:
		return asking
	case a.vacant != nil:
		return vacant
	case d.Owner == "":
		return unused
	}
	return watching
}

// roleOf returns the phase of a node that answers for the address.
func (d Decision) roleOf(node string) phase {
	if d.Owner == node {
		return owning
	}
	return standingIn
}

// needsAnnouncement reports whether clients may have another node in their caches, although the next phase announces nothing by itself.
// Either a claim was rejected, or the owner's speaker has stopped before it could announce the address.
func (a *address) needsAnnouncement(next phase, now time.Time) bool {
	if next == a.phase {
		return next.answers() && a.outbid
	}
	return next == standingIn && now.Before(a.taken.Add(announcing))
}

// isChecked reports whether an address is known to be free of hosts outside the cluster.
func (a *address) isChecked() bool {
	return a.phase.answers() || a.claim.Checked && !a.lapsed && a.phase != yielded
}

// mustProbe reports whether this node must probe for an address before it answers. Without the majority, another part of the
// cluster may have taken it, unless its owner hands it over, or the link has just been asked.
func (p *Planner) mustProbe(a *address) bool {
	isHandedOver := a.phase.answers() || p.cluster.Fate(a.decision.Owner) == cluster.Present
	isInformed := p.joined && p.cluster.SeesMajority()
	return !a.isChecked() || !isInformed && !isHandedOver && !p.answers[a.addr].Free
}

// readChecks changes the phases of the addresses that were found free, or in use by a host outside the cluster.
func (p *Planner) readChecks(free []netip.Addr, conflicts []network.Conflict) {
	become := func(addr netip.Addr, next phase) {
		if a := p.addresses[addr]; a != nil && a.decision.AnsweredBy(p.self) && a.phase != next {
			a.phase, p.dirty[addr] = next, struct{}{}
		}
	}
	p.conflicts = conflicts
	for _, c := range conflicts {
		if c.Held && !p.cluster.IsNode(c.MAC) {
			become(c.Addr, yielded)
		}
	}
	for _, addr := range free {
		become(addr, p.Decision(addr).roleOf(p.self))
	}
}

// updateChecked makes the claim say whether this node has found the address free.
func (p *Planner) updateChecked(a *address, now time.Time, out *Plan) {
	switch {
	case a.claim.Node != a.decision.Owner || !p.joined || a.claim.Last():
	case a.phase.answers() && !a.claim.Checked:
		a.claim.Checked = true
		out.Claims = append(out.Claims, a.claim)
	case a.phase == yielded && a.claim.Checked && a.claim.Node == p.self:
		a.claim = p.nextClaim(a, p.self, now)
		out.Claims = append(out.Claims, a.claim)
	}
}
