package layer2

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"heraldlb.io/herald/internal/network"
)

// linkWatch is what a port has heard on its link. It decides the state of the link, and which hosts are witnesses that a
// request has reached it. The port's lock guards it.
type linkWatch struct {
	neighbors neighbors
	uplink    uplink
	routers   []netip.Addr // of BGP, which a search has asked
	peers     []host       // the other nodes that gossip has on the link
	reported  network.LinkState
	notify    func(before, now network.LinkState)
}

// linkState returns the state of the port's link.
func (w *linkWatch) linkState() network.LinkState {
	switch {
	case w.neighbors.isSilent():
		return network.LinkSilent
	case w.neighbors.heard.IsZero():
		return network.LinkUnknown
	}
	return w.uplink.state()
}

// reportLink tells the announcer if the state of the link has changed.
func (w *linkWatch) reportLink() {
	if before, now := w.reported, w.linkState(); now != before {
		w.reported = now
		w.notify(before, now)
	}
}

// seekRouters returns the routers that a search for neighbors asks: the gateway, or without one those of BGP. These are only needed
// when the known neighbors do not answer.
func (w *linkWatch) seekRouters(ofBGP []netip.Addr) []netip.Addr {
	switch gateway := w.uplink.gateway.addr; {
	case gateway.IsValid():
		return []netip.Addr{gateway}
	case w.neighbors.missed == 0:
		return nil
	}
	w.routers = ofBGP
	return ofBGP
}

// meet adds the sender of a message to the neighbors. four says that they are asked by ARP.
func (w *linkWatch) meet(m message, sender origin, isGateway, four bool, now time.Time) {
	kind := clientHost
	switch {
	case sender == peer:
		kind = nodeHost
	case isGateway || slices.Contains(w.routers, m.claimed):
		kind = router
	}
	// The source of a request is the host's own address, and so is one that it announces to this node alone. Others may
	// belong to Services.
	isOwn := m.requested.IsValid() && m.claimed.IsValid() || m.unsolicited || kind == router
	if isOwn && m.claimed.Is4() == four {
		w.neighbors.add(m.claimed, m.from, kind, now)
	}
	isAsked := func(k host) bool { return k.kind == nodeHost && k.addr == m.claimed }
	if isReply := !m.requested.IsValid() && !m.unsolicited; isReply && slices.ContainsFunc(w.neighbors.known, isAsked) {
		w.neighbors.nodeAnswered = now
	}
}

// heardOutside returns when the port last heard the part of the link that has the clients. Where a gateway exists, other nodes
// do not count, because they may be cut off together with this one.
func (w *linkWatch) heardOutside() time.Time {
	if w.uplink.exists() {
		return w.neighbors.heardOutsider
	}
	return w.neighbors.heard
}

// heardWitness returns when the port last heard a witness of the probes for a new address. Where a gateway exists, only it
// counts: an unknown host may be a node that this speaker has never met.
func (w *linkWatch) heardWitness() time.Time {
	switch {
	case w.uplink.exists():
		return w.uplink.gateway.heard
	case w.uplink.gateway.addr.IsValid():
		return w.neighbors.heardOutsider
	}
	return w.neighbors.heard
}

// mayLackUplink reports whether other nodes hear the gateway, but this one has heard no host outside the cluster during a series
// of probes. One answer is enough, because routers limit ARP.
func (w *linkWatch) mayLackUplink(now time.Time) bool {
	return len(w.uplink.routed) > 0 && now.Sub(w.heardOutside()) >= doubtProbes*probeInterval
}

// mayHaveLostProbe reports whether no host was heard after the last probe of a trial, although one was asked. That does not
// matter on a silent link: the port probes again when it works.
func (w *linkWatch) mayHaveLostProbe(t *trial) bool {
	return !w.neighbors.heard.After(t.asked) && w.neighbors.canAsk() && !w.neighbors.isSilent()
}

// witnessesOfCheck returns the hosts to ask with a probe. The gateway is enough, unless all are needed.
func (w *linkWatch) witnessesOfCheck(all bool, now time.Time) []host {
	witnesses := w.neighbors.prompt(now)
	switch {
	case len(witnesses) == 0 || w.uplink.gateway.mac == MAC{}:
		return witnesses
	case !all && w.uplink.state() == network.LinkRouted:
		return []host{w.uplink.gateway}
	}
	return append(slices.DeleteFunc(witnesses, func(h host) bool { return h.kind == router }), w.uplink.gateway)
}

// witnessesOfNewAddress is witnessesOfCheck for an address that was not found free. It adds a gateway that was never heard,
// which may have started after this node. Asking it takes a broadcast.
func (w *linkWatch) witnessesOfNewAddress(all bool, now time.Time) []host {
	witnesses := w.witnessesOfCheck(all, now)
	if gateway := w.uplink.gateway; len(witnesses) > 0 && gateway.addr.IsValid() && gateway.mac == (MAC{}) {
		return append(witnesses, gateway)
	}
	return witnesses
}

// witnessesOf returns the most useful neighbors that are no suspects.
func (w *linkWatch) witnessesOf(all suspects) (out []host) {
	if w.uplink.state() == network.LinkRouted {
		out = append(out, w.uplink.gateway)
	}
	others := slices.DeleteFunc(slices.Clone(w.neighbors.known), func(h host) bool {
		return all[h.mac] != nil || len(out) > 0 && h.mac == out[0].mac
	})
	slices.SortFunc(others, func(x, y host) int { return cmp.Or(cmp.Compare(y.kind, x.kind), y.heard.Compare(x.heard)) })
	return append(out, others[:min(len(others), maxWitnesses-len(out))]...)
}

// missed reports whether the last request to a suspect counts as unanswered.
func (w *linkWatch) missed(s *suspect) bool {
	isFirst := s.unanswered == 0 && len(s.Addresses()) > 0
	switch {
	case s.asked.IsZero():
		return false
	case s.Away: // a switch may isolate the nodes' ports from each other
		return s.asked.Sub(w.neighbors.nodeAnswered) < staleAfter && w.heardOutside().After(s.asked)
	case isFirst && len(w.uplink.routed) > 0: // this node may lack the uplink. One answer is enough, because routers limit ARP
		return w.heardOutside().After(s.asked)
	}
	return w.neighbors.heard.After(s.asked) || len(s.Addresses()) == 0 && !w.neighbors.canAsk()
}
