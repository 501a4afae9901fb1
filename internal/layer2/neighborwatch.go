package layer2

import (
	"context"
	"net/netip"
	"time"

	"heraldlb.io/herald/internal/idle"
)

// watchNeighbors checks the links of all ports for signs of life until ctx is done. They share one timer, because
// waking up costs more than the checks.
func (a *Announcer) watchNeighbors(ctx context.Context) {
	var timer *idle.Timer
	b := make([]byte, 0, maxFrameLen)
	timer = idle.NewTimer(func() {
		wait := idle.Within(askEvery)
		if ports := a.watched.Load(); ports != nil {
			for _, p := range *ports {
				if p.checkNeighbors(b) {
					wait = answerTime
				}
			}
		}
		timer.Set(wait)
	})
	timer.Gate = a.config.Gate
	timer.Set(0)
	<-ctx.Done()
	timer.Stop()
}

// Heard returns when any host was last heard on the link of an interface, or the zero time if never. If neighbors are
// there, this is at most 150 ms ago. Each call asks the neighbors for another sign of life. Changed does not signal it:
// to wait for one, call Heard again after some milliseconds.
func (a *Announcer) Heard(ifname string) (at time.Time) {
	if ports := a.watched.Load(); ports != nil {
		for _, p := range *ports {
			if p.link.Name == ifname {
				at = p.lastHeard()
			}
		}
	}
	return at
}

// lastHeard returns when any host was last heard on the link, and asks for another sign of life.
func (p *port) lastHeard() time.Time {
	b := make([]byte, 0, maxFrameLen)
	p.pollNeighbors(b)
	p.mu.Lock()
	heard, ask := p.neighbors.heard, p.neighbors.prompt(time.Now())
	p.mu.Unlock()
	p.askNeighbors(ask, b)
	return heard
}

// checkNeighbors reads the neighbors' answers and asks for the next sign of life. hurry reports whether the next check
// must be sooner than usual. It uses the buffer b for frames.
func (p *port) checkNeighbors(b []byte) (hurry bool) {
	hears := p.pollNeighbors(b)
	now := time.Now()
	p.mu.Lock()
	p.recordRun(now)
	was := p.neighbors.silent
	var ask []host
	if hears {
		ask, hurry = p.neighbors.next(now)
	} else {
		p.neighbors.reset()
	}
	seek, silent := p.neighbors.shouldSeek(now), p.neighbors.silent
	p.mu.Unlock()
	if silent != was {
		p.hooks.silence(silent)
	}
	if len(ask) > 0 && !p.askNeighbors(ask, b) { // a request that was not sent proves nothing
		p.mu.Lock()
		p.neighbors.asked = time.Time{}
		p.mu.Unlock()
	}
	if seek {
		p.findNeighbors(b)
	}
	return hurry
}

// pollNeighbors reads what was sent to this host alone since the last call: answers to our requests, and requests for
// the kernel's addresses. It reports whether the socket is open.
func (p *port) pollNeighbors(b []byte) (open bool) {
	var introduced []host
	p.reading.Lock()
	if open = p.openPolled(); open {
		p.polled.Poll(func(frame []byte) {
			m, ok := p.node.receive(frame)
			if !ok {
				return
			}
			now, sender := time.Now(), p.node.originOf(m.from)
			p.mu.Lock()
			p.recordRun(now)
			ended := p.recordHeard(m, sender, now)
			p.mu.Unlock()
			if ended {
				p.hooks.silence(false)
			}
			if m.unsolicited && sender == peer {
				introduced = append(introduced, host{addr: m.claimed, mac: m.from})
			}
		})
	}
	p.reading.Unlock()
	p.askNeighbors(introduced, b) // the requests make this node known to them
	return open
}

// openPolled opens the polled socket if necessary, and reports whether it is open. It is called with reading locked.
func (p *port) openPolled() bool {
	p.mu.RLock()
	from := p.ownAddress()
	proto := protocolOf(from)
	works := from.IsValid() && p.sockets[proto] != nil
	p.mu.RUnlock()
	if p.polled != nil && (!works || p.polls != proto) {
		p.polled.Close()
		p.polled = nil
	}
	if p.polled == nil && works && !p.closed {
		p.polls = proto
		p.polled, _ = p.config.System.OpenPolled(p.link.Index, proto.etherType(), proto.direct()) // retried by the next check
	}
	return p.polled != nil
}

// ownAddress returns this node's address for requests to neighbors, or the invalid address if it has none on the link.
// It prefers IPv4, because every host answers ARP. One family is enough to check the link. Called with the lock held.
func (p *port) ownAddress() netip.Addr {
	if four := source(p.own, netip.IPv4Unspecified()); four.IsValid() {
		return four
	}
	return source(p.own, netip.IPv6Unspecified())
}

// recordHeard records a sign of life, and reports whether it ends a silence. Called with the lock held.
func (p *port) recordHeard(m message, sender origin, now time.Time) (ended bool) {
	if sender == self {
		return false
	}
	p.suspects.hear(m)
	if ended = p.neighbors.recordHeard(m.from, now); ended {
		p.probeAll(now)
	}
	kind := clientHost
	switch {
	case sender == peer:
		kind = nodeHost
	case m.claimed == p.router && p.router.IsValid():
		kind = router
	}
	// The source of a request is the host's own address, and so is one that it announces to this node alone. Others may
	// belong to Services.
	if own := m.requested.IsValid() && m.claimed.IsValid() || m.unsolicited || kind == router; own && m.claimed.Is4() == p.ownAddress().Is4() {
		p.neighbors.add(m.claimed, m.from, kind, now)
	}
	return ended
}

// askNeighbors asks neighbors for signs of life, and reports whether any request was sent.
func (p *port) askNeighbors(ask []host, b []byte) (sent bool) {
	if len(ask) == 0 {
		return false
	}
	p.mu.RLock()
	own := p.own
	p.mu.RUnlock()
	for _, n := range ask {
		if from := source(own, n.addr); from.IsValid() && p.write(protocolOf(n.addr), request(b, n.mac, p.link.MAC, from, n.addr)) == nil {
			sent = true
		}
	}
	return sent
}

// findNeighbors searches for neighbors. It sends a request for the router, and introduces this node to some peers. They
// answer with a request, which contains their addresses. Before, only their MACs are known, and not their links.
func (p *port) findNeighbors(b []byte) {
	p.mu.RLock()
	from := p.ownAddress()
	p.mu.RUnlock()
	if !from.IsValid() {
		return
	}
	proto := protocolOf(from)
	if gw := p.config.System.Gateway(p.link.Index, from.Is4()); gw.IsValid() {
		p.mu.Lock()
		p.router = gw
		p.mu.Unlock()
		_ = p.write(proto, request(b, MAC{}, p.link.MAC, from, gw)) // repeated by the next search
	}
	for _, mac := range p.node.randomPeers(enoughPeers) {
		_ = p.write(proto, introduction(b, mac, p.link.MAC, from))
	}
}

// source returns which of our addresses to use for a request for addr: preferably one in the same subnet. It returns
// the invalid address if there is none.
func source(own []netip.Prefix, addr netip.Addr) (best netip.Addr) {
	most := 0
	for _, p := range own {
		if p.Addr().Is4() != addr.Is4() || p.Addr() == addr {
			continue
		}
		worth := 1
		if p.Addr().IsGlobalUnicast() {
			worth++
		}
		if !p.IsSingleIP() { // a host address may move from node to node
			worth++
		}
		if p.Contains(addr) {
			worth += 3
		}
		if worth > most {
			best, most = p.Addr(), worth
		}
	}
	return best
}
