package layer2

import (
	"net/netip"
	"slices"
	"time"

	"heraldlb.io/herald/internal/network"
)

// gatewayRate is how many regular requests per second a gateway gets from all nodes together. Routers limit ARP.
const gatewayRate = 20

// uplink finds out whether a port reaches the part of its link that has the gateway. Nodes behind a switch without an uplink
// still hear each other. A gateway that does not answer proves nothing, because it may be busy, or off for all nodes. So the
// nodes that still hear it are asked too. It has no timer and no lock: callers pass the time.
type uplink struct {
	gateway host   // without an address if the link has none, and without a MAC until it has answered
	routed  []host // some peers that report that they hear their gateway
}

// setGateway sets the address of the link's gateway; zero for none.
func (u *uplink) setGateway(addr netip.Addr) {
	if addr != u.gateway.addr {
		u.gateway = host{addr: addr}
	}
}

// setRouted replaces the peers that hear their gateway. A new one ends a failure of the uplink only by an answer.
func (u *uplink) setRouted(peers []host) {
	before, hasFailed := u.routed, u.state() == network.LinkIsland
	u.routed = slices.Clone(peers[:min(len(peers), maxNeighbors)])
	for i, h := range u.routed {
		if at := slices.IndexFunc(before, func(o host) bool { return o.mac == h.mac && o.addr == h.addr }); at >= 0 {
			u.routed[i] = before[at]
		} else if hasFailed {
			u.routed[i].missed = unanswered
		}
	}
}

// exists reports whether the link has a gateway that this node or a peer has heard. A default route alone may lead nowhere.
func (u *uplink) exists() bool {
	return u.gateway.addr.IsValid() && (u.gateway.mac != MAC{} || len(u.routed) > 0)
}

// hear records a message, and reports whether it is from a gateway that did not answer before.
func (u *uplink) hear(m message, now time.Time) (returned bool) {
	fromGateway := m.claimed.IsValid() && m.claimed == u.gateway.addr
	for i := range u.routed {
		if h := &u.routed[i]; fromGateway || h.mac == m.from {
			if h.isGone() {
				u.gateway.asked = time.Time{} // it may be back too
			}
			h.heard, h.asked, h.missed = now, time.Time{}, 0
		}
	}
	if fromGateway {
		returned = u.state() != network.LinkRouted
		u.gateway.mac, u.gateway.heard, u.gateway.missed = m.from, now, 0
	}
	return returned
}

// restart forgets the requests that the peers have missed while the whole link was silent.
func (u *uplink) restart() {
	u.gateway.asked = time.Time{}
	for i := range u.routed {
		u.routed[i] = host{addr: u.routed[i].addr, mac: u.routed[i].mac}
	}
}

// next returns the hosts to ask now. It must be called with each check of the link. peers is the number of other nodes on
// the link, and doubt says that one of them has just failed to answer.
func (u *uplink) next(now time.Time, peers int, doubt bool) (ask []host) {
	if !u.exists() {
		return nil
	}
	g := &u.gateway
	g.countMiss(now)
	isDue := now.Sub(g.asked) >= time.Duration(max(peers, gatewayRate))*time.Second/gatewayRate
	if isDue = isDue || !g.isGone() && (doubt || g.missed > 0); isDue {
		g.asked = now
		if ask = append(ask, *g); g.missed > 0 {
			ask[0].mac = MAC{} // another router may have taken its address
		}
	}
	for i := range u.routed {
		h := &u.routed[i]
		if h.countMiss(now); g.missed > 0 && (isDue || h.missed > 0 || h.heard.IsZero()) {
			h.asked = now
			ask = append(ask, *h)
		}
	}
	return ask
}

// state returns the state of a link on which neighbors answer.
func (u *uplink) state() network.LinkState {
	mayAnswer := func(h host) bool { return !h.isGone() }
	switch {
	case u.gateway.mac != MAC{} && !u.gateway.isGone():
		return network.LinkRouted
	case u.gateway.isGone() && len(u.routed) > 0 && !slices.ContainsFunc(u.routed, mayAnswer):
		return network.LinkIsland
	}
	return network.LinkWorks
}

// countMiss counts the request of the last check if it is unanswered.
func (h *host) countMiss(now time.Time) {
	if !h.heard.After(h.asked) && now.Sub(h.asked) <= askEvery+maxLateness {
		h.missed++
	}
}
