package layer2

import (
	"context"
	"net/netip"
	"time"

	"heraldlb.io/herald/internal/idle"
	"heraldlb.io/herald/internal/network"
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

// setPeers finds the other nodes on the port's link among the interfaces that they report.
func (p *port) setPeers(all []Interface) {
	own := p.announceable()
	p.mu.Lock()
	defer p.mu.Unlock()
	var peers, routed []host
	for _, i := range all {
		h := host{addr: i.Address(ownAddress(p.own).Is4()), mac: i.MAC, kind: nodeHost}
		if i.Link == network.LinkUnknown || i.Secondary || !h.addr.IsValid() || !own.SharesLink(i) {
			continue
		}
		if peers = append(peers, h); i.Link == network.LinkRouted {
			routed = append(routed, h)
		}
	}
	p.peers = peers
	p.neighbors.expect(peers)
	p.uplink.setRouted(routed)
	p.reportLink()
}

// checkNeighbors reads the neighbors' answers and asks for the next sign of life. hurry reports whether the next check
// must be sooner than usual. It uses the buffer b for frames.
func (p *port) checkNeighbors(b []byte) (hurry bool) {
	hears := p.pollNeighbors(b)
	now := time.Now()
	p.mu.Lock()
	p.recordRun(now)
	var ask, beyond []host
	if hears {
		beyond = p.uplink.next(now, len(p.peers), p.neighbors.missesPeer())
		ask, hurry = p.neighbors.next(now, p.peers)
	} else {
		p.neighbors.reset()
	}
	seek, gateway := p.neighbors.shouldSeek(now), p.uplink.gateway
	p.reportLink()
	p.mu.Unlock()
	ask = append(ask, beyond...)
	if len(ask) > 0 && !p.askNeighbors(ask, b) { // a request that was not sent proves nothing
		p.mu.Lock()
		p.neighbors.asked = time.Time{}
		p.mu.Unlock()
	}
	if seek {
		p.findNeighbors(b)
	} else if gateway.missed > 0 && gateway.asked.Equal(now) { // the routes may have changed
		p.readGateway()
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
			p.recordHeard(m, sender, now)
			p.mu.Unlock()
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
	from := ownAddress(p.own)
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

// recordHeard records a sign of life. Called with the lock held.
func (p *port) recordHeard(m message, sender origin, now time.Time) {
	if sender == self {
		return
	}
	couldAsk := p.neighbors.canAsk()
	if p.suspects.hear(m, now) {
		p.hooks.changed()
	}
	fromGateway := m.claimed.IsValid() && m.claimed == p.uplink.gateway.addr
	_, isForService := p.addrs[m.requested]
	fromClient := isForService && !m.bySpeaker
	mayBeNode := p.node.mayBeUnmet(sender) && p.uplink.gateway.addr.IsValid() && !fromClient
	fromOutside := fromGateway || sender == outsider && !mayBeNode
	if fromOutside {
		p.neighbors.heardOutsider = now
	}
	gatewayReturned := p.uplink.hear(m, now)
	p.meet(m, sender, fromGateway, ownAddress(p.own).Is4(), now)
	switch silenceEnded := p.neighbors.recordHeard(m.from, now); {
	case silenceEnded:
		p.uplink.restart()
		p.probeAll(now)
	case gatewayReturned || !couldAsk && p.neighbors.canAsk():
		p.queue.remind(now) // these hosts may have missed announcements
		p.checkAgain(now, false)
	}
	if fromOutside && p.checks.unwitnessed {
		p.checkAgain(now, true)
	}
	p.reportLink()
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

// findNeighbors searches for neighbors. It sends requests for routers, and introduces this node to some peers. They
// answer with a request, which contains their addresses. Before, only their MACs are known, and not their links.
func (p *port) findNeighbors(b []byte) {
	p.mu.RLock()
	from := ownAddress(p.own)
	p.mu.RUnlock()
	if !from.IsValid() {
		return
	}
	proto := protocolOf(from)
	p.readGateway()
	p.mu.Lock()
	routers := p.seekRouters(p.node.routersIn(p.own))
	p.mu.Unlock()
	for _, addr := range routers {
		if addr.Is4() == from.Is4() {
			_ = p.write(proto, request(b, MAC{}, p.link.MAC, from, addr)) // repeated by the next search
		}
	}
	for _, mac := range p.node.randomPeers(enoughPeers) {
		_ = p.write(proto, introduction(b, mac, p.link.MAC, from))
	}
}

// readGateway reads the link's gateway from the node's routes.
func (p *port) readGateway() {
	p.mu.RLock()
	v4 := ownAddress(p.own).Is4()
	p.mu.RUnlock()
	gateway := p.config.System.Gateway(p.link.Index, v4)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.uplink.setGateway(gateway)
}

// ownAddress returns this node's address for requests to neighbors, or the invalid address if it has none on the link.
// It prefers IPv4, because every host answers ARP. One family is enough to check the link.
func ownAddress(own []netip.Prefix) netip.Addr {
	if four := source(own, netip.IPv4Unspecified()); four.IsValid() {
		return four
	}
	return source(own, netip.IPv6Unspecified())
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
