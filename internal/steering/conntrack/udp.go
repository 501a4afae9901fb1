package conntrack

import (
	"net/netip"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/steering"
)

// idleTime is how long after its last packet a UDP flow counts as a session that is in use. VPNs and QUIC send keepalives more often
// than that, because NAT routers forget a flow after 30 s.
const idleTime = 30 * time.Second

// WithFlows returns those addresses of Table.UDP to which this node has a flow that may be a session.
func WithFlows(t steering.Table) (map[netip.Addr]bool, error) {
	found := map[netip.Addr]bool{}
	err := entries(false, func(e entry, _ []byte) {
		if e.isFlowTo(t) {
			found[e.to.Addr()] = true
		}
	})
	return found, err
}

// ForgetFlows removes the UDP flows to the addresses in Table.Kept. Other nodes then serve their next packets.
func ForgetFlows(t steering.Table) error {
	var kept [][]byte
	err := entries(false, func(e entry, raw []byte) {
		if _, isKept := t.Kept[e.to.Addr()]; isKept && e.isFlowTo(t) && len(kept) < maxKept {
			kept = append(kept, slices.Clone(raw))
		}
	})
	if err != nil {
		return err
	}
	return forget(kept)
}

// isFlowTo reports whether an entry is that of a UDP flow for which other nodes would search.
func (e entry) isFlowTo(t steering.Table) bool {
	return e.protocol == unix.IPPROTO_UDP && e.mayBeSession() && t.HasUDP(e.to.Addr())
}

// mayBeSession reports whether a flow of another protocol than TCP could notice a move. One datagram is enough for that.
func (e entry) mayBeSession() bool {
	isDNS := e.protocol == unix.IPPROTO_UDP && e.to.Port() == network.DNSPort
	return !isDNS && e.server.Addr() != e.to.Addr()
}

// idleFor returns the time since the last packet of a UDP flow, which has renewed its entry.
func (e entry) idleFor(timeouts steering.FlowTimeouts) time.Duration {
	if e.assured {
		return timeouts.Stream - e.expires
	}
	return timeouts.Young - e.expires
}
