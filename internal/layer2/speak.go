package layer2

import (
	"context"
	"errors"
	"net/netip"
	"time"
)

// maxFrameLen is the length of the longest frame that we send.
const maxFrameLen = ndpFrameLen + 2*optionLen

// send sends what the queue returns until ctx is done.
func (p *port) send(ctx context.Context) {
	defer close(p.done)
	timer := time.NewTimer(forever)
	defer timer.Stop()
	b := make([]byte, 0, maxFrameLen)
	for ctx.Err() == nil {
		p.config.Gate.Pass()
		asks := p.asks()
		if asks {
			p.pollNeighbors(b) // whether an answer counts depends on which hosts were heard until now
		}
		now := time.Now()
		p.mu.Lock()
		p.recordRun(now)
		s, wait := p.queue.next(now)
		over, answered := p.finishProbes(s, now)
		p.mu.Unlock()
		if over != nil {
			p.hooks.conflict(over.report(s.addr, p.link.Name), false)
		}
		if answered {
			p.hooks.changed()
		}
		if s.addr.IsValid() {
			p.sendStep(s, b)
			continue
		}
		if asks { // after the queue: clients wait for its packets
			wait = min(wait, p.askSuspects(b))
		}
		timer.Reset(wait)
		select {
		case <-ctx.Done():
		case <-p.wake:
		case <-timer.C:
		}
	}
}

// recordRun records that the port runs, and probes for all addresses after a long pause. It is called with the lock
// held, before anything that relies on the port's state.
func (p *port) recordRun(now time.Time) {
	if now.Sub(p.lastRun) > maxPause {
		p.checks.forgetWitnesses()
		p.probeAll(now)
	}
	p.lastRun = now
}

// probeAll probes for all addresses before the port answers for them again, because other hosts may have taken them
// unnoticed. Called with the lock held.
func (p *port) probeAll(now time.Time) {
	if p.node.quiesced.Load() {
		return
	}
	for addr := range p.addrs {
		p.probeAgain(addr, now)
	}
	for _, q := range p.inquiries {
		q.start(p.queue, now)
	}
	p.suspects.restart()
	p.wakeSender()
}

// probeAgain stops answering for an address until it was probed for. Called with the lock held.
func (p *port) probeAgain(addr netip.Addr, now time.Time) {
	st, count := p.addrs[addr], 1
	if st.probing || st.unchecked {
		count = p.conflicts[addr].probesToEnd(p.node)
	}
	st.probing = true
	p.addrs[addr] = st
	p.queue.probe(subject{addr: addr}, now, count, false)
}

// finishProbes handles a step whose probes no host has answered: the port answers for the address from now on. It
// returns the conflict that has ended, if any. answered reports whether an Answer or TakeChecked has news. It is
// called under the same lock as queue.next, so that later claims are handled afterwards.
func (p *port) finishProbes(s step, now time.Time) (over *conflict, answered bool) {
	if s.n < 0 {
		return nil, false
	}
	if s.inquiry {
		return nil, p.handleUnanswered(s.addr, now)
	}
	if st, ok := p.addrs[s.addr]; ok && st.probing {
		t := p.checks.trialOf(s.addr, now)
		delete(p.checks.trials, s.addr)
		switch {
		case st.unchecked:
			st, answered = p.finishCheck(s.addr, t, now), true
		case p.mayHaveLostProbe(t):
			p.probeAgain(s.addr, now)
		default:
			st.probing = false
		}
		if st.probing {
			return nil, false
		}
		p.addrs[s.addr] = st
	}
	if c := p.conflicts[s.addr]; c != nil && c.over(now) {
		return p.endConflict(s.addr), answered
	}
	return nil, answered
}

// sendStep sends one step of the queue. It uses the buffer b for frames.
func (p *port) sendStep(s step, b []byte) {
	switch {
	case s.unclaimed:
		return
	case s.n < 0:
		p.sendProbe(s.subject, b)
		return
	}
	p.mu.RLock()
	st, ok := p.addrs[s.addr]
	mayMeetOwner := st.unchecked && p.checks.unwitnessed && s.n > 0 // the rest of the link can return at any time
	p.mu.RUnlock()
	if !ok || st.probing || mayMeetOwner { // it may have changed since the queue returned the step
		return
	}
	proto, frame := protocolOf(s.addr), announcement(b, st.mac, s.addr, s.n)
	copy(frame[len(MAC{}):], p.link.MAC[:]) // a stand-in sends from its own MAC, or switches would learn the wrong port
	p.metrics.countSent(proto, &p.metrics.announcements, p.write(proto, frame))
	if s.probe {
		takes := !p.node.minority.Load() || outranks(st.mac, s.rival)
		p.metrics.countSent(proto, &p.metrics.probes, p.write(proto, p.probeFrame(s.addr, takes, MAC{}, b)))
	}
}

// sendProbe sends a probe for an address. It uses the buffer b for frames.
func (p *port) sendProbe(s subject, b []byte) {
	takes, to := true, MAC{}
	var neighbors []host
	now := time.Now()
	p.mu.Lock()
	if q, ok := p.inquiries[s.addr]; ok && s.inquiry {
		takes, to = q.Take, q.To
		q.recordProbe(p.neighbors.heard, now)
		neighbors = p.witnessesOfCheck(true, now)
	} else if st, ok := p.addrs[s.addr]; ok {
		// An owner that was paused or cut off leaves gossip time to say whether it still is the owner.
		// A stand-in waits as long before it stops another node.
		c := p.conflicts[s.addr]
		takes = st.unchecked && !st.standIn || c != nil && now.Sub(c.began) >= settleInterval
		p.checks.trialOf(s.addr, now).recordProbe(p.heardWitness(), now)
		if all := len(p.inquiries) > 0; st.unchecked {
			neighbors = p.witnessesOfNewAddress(all, now)
		} else {
			neighbors = p.witnessesOfCheck(all, now)
		}
	}
	p.mu.Unlock()
	proto := protocolOf(s.addr)
	err := p.write(proto, p.probeFrame(s.addr, takes && !p.node.minority.Load(), to, b))
	p.metrics.countSent(proto, &p.metrics.probes, err)
	if err != nil { // a probe that was not sent proves nothing
		p.mu.Lock()
		p.queue.restartProbes(s, time.Now().Add(settleInterval))
		p.mu.Unlock()
	}
	p.askNeighbors(neighbors, b)
}

// probeFrame appends the frame that checks whether another host has an address. A node that sees no majority gives up
// an address when a peer probes for it. Therefore, unless this node takes the address, it sends an ordinary request
// instead: to one host, or to all if to is zero.
func (p *port) probeFrame(addr netip.Addr, takes bool, to MAC, b []byte) []byte {
	if !takes {
		p.mu.RLock()
		from := source(p.own, addr)
		p.mu.RUnlock()
		if from.IsValid() {
			return markedRequest(b, to, p.link.MAC, from, addr)
		}
	}
	return probe(b, p.link.MAC, addr)
}

// errNoSocket is returned while a socket waits to be opened again. Its announcements are then queued again.
var errNoSocket = errors.New("no socket")

func (p *port) write(proto protocol, frame []byte) error {
	s := p.socket(proto)
	if s == nil {
		return errNoSocket
	}
	return s.Write(frame)
}

// handler returns a function that handles received frames. It is not safe for concurrent use.
func (p *port) handler() func(frame []byte) {
	b := make([]byte, 0, maxFrameLen)
	return func(frame []byte) {
		m, ok := p.node.receive(frame)
		if !ok {
			return
		}
		if mac, ok := p.handle(m); ok {
			proto := protocolOf(m.requested)
			p.metrics.countSent(proto, &p.metrics.answers, p.write(proto, answer(b, p.link.MAC, mac, m)))
		}
	}
}

// handle handles a message about an address that the port has or probes for. It returns the MAC for the answer, if any.
func (p *port) handle(m message) (mac MAC, answer bool) {
	now, sender := time.Now(), p.node.originOf(m.from)
	var begins, over *conflict
	var answered bool
	p.mu.Lock()
	p.recordRun(now)
	if sender != self {
		p.recordHeard(message{from: m.from, claimed: m.claimed, requested: m.requested, bySpeaker: m.bySpeaker}, sender, now)
		if m.claimed.IsValid() {
			begins, answered = p.handleClaim(m.claimed, m.from, sender, now)
		}
	}
	addr := m.claimed
	if st, ok := p.addrs[m.requested]; ok {
		isNode := sender == peer || m.bySpeaker && p.node.mayBeUnmet(sender)
		switch {
		case m.probe && isNode && p.node.minority.Load():
			// The peer takes the address over. It sees a majority, or outranks this node: otherwise, it would send an ordinary request.
			addr, begins = m.requested, p.yield(m.requested, m.from, sender, now)
		case !st.probing:
			mac, answer = st.mac, true
			if c := p.conflicts[m.requested]; c != nil && c.isGivenUpBy(m) {
				over = p.endConflict(m.requested)
			}
		case m.probe && sender == outsider:
			// Both want to use the address (RFC 5227, section 2.1.1).
			addr = m.requested
			begins, _ = p.handleClaim(m.requested, m.from, sender, now)
		}
	}
	p.mu.Unlock()
	if begins != nil {
		p.hooks.conflict(begins.report(addr, p.link.Name), true)
	}
	if over != nil {
		p.hooks.conflict(over.report(m.requested, p.link.Name), false)
	}
	if answered {
		p.hooks.changed()
	}
	return mac, answer
}
