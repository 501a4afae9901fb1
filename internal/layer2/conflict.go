package layer2

import (
	"bytes"
	"net/netip"
	"time"
)

// conflict is another host's claim to an address of a port.
type conflict struct {
	mac          MAC
	began, heard time.Time
	held         bool // the other host keeps the address; this node does not use it
	reported     bool
	inRing       bool // the other host was a current peer when it was last heard
}

func (c *conflict) over(now time.Time) bool {
	// A held address is probed for: the caller has just seen that no host answers.
	return c.held || now.Sub(c.heard) > conflictOver
}

// isGivenUpBy reports whether a request for the address shows that the other host no longer has it: this host asks from another address.
func (c *conflict) isGivenUpBy(request message) bool {
	return request.from == c.mac && request.claimed.IsValid() && request.claimed != request.requested
}

// isWithOutsider reports whether the other host is outside the cluster. c may be nil, as for probesToEnd.
func (c *conflict) isWithOutsider(n *node) bool { return c != nil && n.originOf(c.mac) == outsider }

// probesToEnd returns how many probes must be unanswered until this node uses the address.
func (c *conflict) probesToEnd(n *node) int {
	if c.isWithOutsider(n) {
		return holdProbes
	}
	return probes
}

func (c *conflict) report(addr netip.Addr, ifname string) Conflict {
	return Conflict{Addr: addr, MAC: c.mac, Interface: ifname, Held: c.held}
}

// handleClaim handles another host's claim that addr is at mac. It returns the conflict if it must be reported now.
// answered reports whether an Answer has changed. Called with the lock held.
func (p *port) handleClaim(addr netip.Addr, mac MAC, sender origin, now time.Time) (begins *conflict, answered bool) {
	if q, ok := p.inquiries[addr]; ok && p.claimMatters(addr, sender) {
		answered = q.answer != Answer{MAC: mac}
		q.answer = Answer{MAC: mac}
		q.queueProbes(p.queue, now.Add(q.probeDelay(now)))
	}
	mayBeUnmetNode := p.node.mayBeUnmet(sender) && p.node.minority.Load() // two nodes that have never met can both take an address
	st, ok := p.addrs[addr]
	switch {
	case !ok || mac == st.mac:
		return nil, answered
	case st.probing:
		if !p.claimMatters(addr, sender) {
			return nil, answered
		}
		return p.yield(addr, mac, sender, now), answered
	case p.node.hasLost(mac) && !p.node.minority.Load() && !p.node.quiesced.Load():
		// Gossip cannot settle this. The probe among the announcements makes the other node give the address up.
		p.queue.retake(addr, now)
		p.wakeSender()
		return nil, answered
	case p.node.addresses.Has(addr): // the claim may be from a kernel, see claimMatters
	case outranks(mac, st.mac) && (p.node.hasLost(mac) || mayBeUnmetNode && p.queue.hasJustArrived(addr)):
		return p.yield(addr, mac, sender, now), answered
	case p.node.hasLost(mac) || mayBeUnmetNode:
		p.queue.challenge(addr, mac, now) // it may take this node for a host outside the cluster
	}
	if sender != outsider {
		// Another node's claim is no conflict: gossip settles it. If this node stays, the neighbors must hear it last.
		p.queue.hasten(addr, now)
		p.wakeSender()
		return nil, answered
	}
	p.queue.defend(addr, now)
	p.wakeSender()
	return p.recordConflict(addr, mac, sender, now), answered
}

// outranks reports whether a node keeps an address for which another one answers too, if both lack the majority.
func outranks(mac, other MAC) bool { return bytes.Compare(mac[:], other[:]) < 0 }

// claimMatters reports whether another host's claim to an address that this node probes for is taken into account.
func (p *port) claimMatters(addr netip.Addr, sender origin) bool {
	if sender == outsider {
		return !p.config.NoProbes
	}
	// In IPVS mode, all nodes have all addresses, and their kernels may answer for them, whichever node is the owner.
	// Then an answer proves nothing. A node that sees only a minority takes it into account anyway.
	return !p.node.addresses.Has(addr) || p.node.minority.Load()
}

// yield stops using an address until the other host no longer answers for it. Called with the lock held.
func (p *port) yield(addr netip.Addr, mac MAC, sender origin, now time.Time) (begins *conflict) {
	st := p.addrs[addr]
	st.probing, st.unchecked = true, st.unchecked || sender == outsider
	delete(p.checks.trials, addr)
	p.addrs[addr] = st
	if p.node.quiesced.Load() {
		return nil
	}
	wait := settleInterval
	if c := p.conflicts[addr]; sender == outsider && !p.node.mayBeUnmet(sender) {
		wait = tenth(holdInterval)
	} else if c == nil || now.Sub(c.began) < hurry {
		wait = 2 * probeInterval // it may be handing over the address, or may not take it after all
	}
	begins = p.recordConflict(addr, mac, sender, now)
	p.queue.probe(subject{addr: addr}, now.Add(wait), p.conflicts[addr].probesToEnd(p.node), false)
	p.wakeSender()
	return begins
}

// recheckConflicts probes at once for addresses that were left to a host which has joined gossip since. It gives them up as soon as
// it has the claims, and no node would answer for them.
func (p *port) recheckConflicts() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.node.quiesced.Load() {
		return
	}
	for addr, c := range p.conflicts {
		if c.held && !c.inRing && p.node.inRing(c.mac) {
			c.inRing, c.began = true, time.Now()
			p.queue.probe(subject{addr: addr}, time.Now(), probes, false)
			p.wakeSender()
		}
	}
}

// recordConflict records which other host has an address. It returns the conflict if it must be reported now. Called
// with the lock held.
func (p *port) recordConflict(addr netip.Addr, mac MAC, sender origin, now time.Time) (begins *conflict) {
	c, ok := p.conflicts[addr]
	if !ok {
		c = &conflict{began: now}
		p.conflicts[addr] = c
	}
	held := p.addrs[addr].probing
	known := c.reported && c.held == held
	c.mac, c.heard, c.held, c.inRing = mac, now, held, p.node.inRing(mac)
	if known || sender != outsider && now.Sub(c.began) < peersSettle {
		return nil
	}
	c.reported = true
	return c
}

// endConflict forgets the conflict for an address. It returns the conflict if it was reported. Called with the lock held.
func (p *port) endConflict(addr netip.Addr) (over *conflict) {
	c := p.conflicts[addr]
	delete(p.conflicts, addr)
	p.queue.endDefense(addr)
	if !c.reported {
		return nil
	}
	return c
}

// listConflicts appends the reported conflicts to out.
func (p *port) listConflicts(out []Conflict) []Conflict {
	p.mu.RLock()
	defer p.mu.RUnlock()
	for addr, c := range p.conflicts {
		if c.reported {
			out = append(out, c.report(addr, p.link.Name))
		}
	}
	return out
}
