package layer2

import (
	"net/netip"
	"time"

	"heraldlb.io/herald/internal/network"
)

// This file decides whether an address was found free: no host has answered its probes, and the link has worked for them.

// trial is a series of probes.
type trial struct {
	began, asked time.Time // first and last probe
	linkWorked   bool      // the link worked at the last probe: a witness had been heard since the probe before
	vouched      bool      // it repeats one without a witness, and began when a host outside the cluster was heard
	repeated     bool      // the last probe was not the first
}

// recordProbe records that a probe is sent now. heard is when a witness was last heard.
func (t *trial) recordProbe(heard, now time.Time) {
	t.linkWorked = t.isWitnessed(heard)
	t.repeated = !t.asked.Before(t.began)
	t.asked = now
}

// isWitnessed reports whether a witness has answered the request that went with the last probe. Probes share these requests.
func (t *trial) isWitnessed(heard time.Time) bool {
	return heard.After(t.asked.Add(-minPromptInterval))
}

// reachedLink reports whether witnesses were heard before and after a probe. Otherwise, a missing answer proves nothing.
func (t *trial) reachedLink(heard time.Time) bool {
	if !t.repeated { // a busy node leaves probes out, and the link may have failed just before the only one
		return t.linkWorked && heard.After(t.asked)
	}
	return t.linkWorked && t.isWitnessed(heard)
}

// checks are those of a port's addresses. The port's lock guards them.
type checks struct {
	trials      map[netip.Addr]*trial // of the addresses that are probed for now
	free        []netip.Addr          // see TakeChecked
	unwitnessed bool                  // some wait for a host outside the cluster to witness their probes
}

// trialOf returns the current trial of an address.
func (c *checks) trialOf(addr netip.Addr, now time.Time) *trial {
	if c.trials[addr] == nil {
		c.trials[addr] = &trial{began: now}
	}
	return c.trials[addr]
}

// forgetWitnesses is called after a pause. The frames that have waited meanwhile must not vouch for the next trials: the link may
// have failed since. A trial that ends without a witness waits for one again.
func (c *checks) forgetWitnesses() {
	clear(c.trials)
	c.unwitnessed = false
}

// TakeChecked returns the addresses that were found free since the last call.
func (a *Announcer) TakeChecked() []netip.Addr {
	a.mu.Lock()
	defer a.mu.Unlock()
	var out []netip.Addr
	for _, p := range a.ports {
		for _, addr := range p.takeFree() {
			if !a.isHeld(addr) {
				delete(a.unchecked, addr)
				out = append(out, addr)
			}
		}
	}
	return out
}

// isHeld reports whether any port leaves an address to another host. Called with the lock held.
func (a *Announcer) isHeld(addr netip.Addr) (held bool) {
	for _, p := range a.ports {
		p.mu.RLock()
		held = held || p.conflicts[addr] != nil && p.conflicts[addr].held
		p.mu.RUnlock()
	}
	return held
}

func (p *port) takeFree() (free []netip.Addr) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, addr := range p.checks.free {
		if st, ok := p.addrs[addr]; ok && !st.probing {
			free = append(free, addr)
		}
	}
	p.checks.free = nil
	return free
}

// finishCheck handles unanswered probes for an address that was not found free yet, and returns its new state.
// Called with the lock held, like checkAgain.
func (p *port) finishCheck(addr netip.Addr, t *trial, now time.Time) state {
	st := p.addrs[addr]
	isAlone := !p.neighbors.canAsk() // the link may have only clients
	hasGateway := p.uplink.gateway.addr.IsValid()
	isVouched := t.vouched && !p.linkState().Failed()
	isHeld := p.conflicts[addr].isWithOutsider(p.node)
	// The uplink may have failed again just after the answer that began the trial.
	needsAnotherAnswer := isHeld && p.uplink.gateway.heard.Sub(t.began) < probeInterval
	mayHaveLostGateway := p.uplink.exists() && (p.linkState() != network.LinkRouted || needsAnotherAnswer)
	if t.reachedLink(p.heardWitness()) || isVouched && !mayHaveLostGateway || isAlone && !hasGateway {
		st.probing, st.unchecked = false, isAlone && !t.vouched
		p.checks.free = append(p.checks.free, addr)
		return st
	}
	p.checks.unwitnessed = p.checks.unwitnessed || !isVouched
	hearsPeers := p.linkState() == network.LinkWorks && t.isWitnessed(p.neighbors.heard)
	switch {
	case isHeld:
		p.queue.probe(subject{addr: addr}, now.Add(holdInterval), holdProbes, false)
	case hasGateway && (isAlone || hearsPeers || isVouched): // the gateway may be off for all hosts
		st.probing = false
	case p.linkState().Failed():
		p.queue.probe(subject{addr: addr}, now.Add(settleInterval), probes, false)
	default:
		p.queue.probe(subject{addr: addr}, now, probes, false)
	}
	return st
}

// checkAgain is called when the port hears a part of its link that it did not before. It probes for the addresses that were not
// found free.
func (p *port) checkAgain(now time.Time, vouched bool) {
	p.checks.unwitnessed = p.checks.unwitnessed && !vouched
	for addr, st := range p.addrs {
		if st.unchecked && !p.node.quiesced.Load() {
			p.checks.trials[addr] = &trial{began: now, vouched: vouched}
			p.probeAgain(addr, now)
		}
	}
	p.wakeSender()
}
