package layer2

import (
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync/atomic"
	"time"

	"heraldlb.io/herald/internal/netmon"
)

// node is what ports know about their node and its cluster. Its methods may be called with any lock held.
type node struct {
	minority  atomic.Bool // this node sees only a minority of the cluster
	unmet     atomic.Bool // see SetUnmet
	quiesced  atomic.Bool // it sends no more announcements and probes
	roster    atomic.Pointer[roster]
	routers   atomic.Pointer[[]netip.Addr] // see SetRouters
	addresses *netmon.Addresses
}

// roster holds the MACs of the cluster's nodes. It is replaced, never changed.
type roster struct {
	own   map[MAC]struct{}
	peers map[MAC]time.Time // until when each counts as a peer, zero for current ones; nil until SetPeers is called
	there []MAC             // the current peers
}

// origin says which host a MAC belongs to.
type origin int

const (
	unknown  origin = iota // SetPeers was not called yet
	outsider               // a host outside of the cluster
	peer                   // another node
	self                   // this node
)

func (n *node) originOf(mac MAC) origin {
	r := n.roster.Load()
	if r == nil {
		return unknown
	}
	if _, ok := r.own[mac]; ok {
		return self
	}
	if r.peers == nil {
		return unknown
	}
	if until, ok := r.peers[mac]; ok && (until.IsZero() || time.Now().Before(until)) {
		return peer
	}
	return outsider
}

// mayBeUnmet reports whether a host that seems to be outside the cluster may be a node.
func (n *node) mayBeUnmet(sender origin) bool { return sender == outsider && n.unmet.Load() }

// inRing reports whether a MAC belongs to a current peer.
func (n *node) inRing(mac MAC) bool {
	r := n.roster.Load()
	if r == nil {
		return false
	}
	until, known := r.peers[mac]
	return known && until.IsZero()
}

// hasLost reports whether a MAC belongs to a former peer.
func (n *node) hasLost(mac MAC) bool { return n.originOf(mac) == peer && !n.inRing(mac) }

// missesAny reports whether gossip lacks a node.
func (n *node) missesAny() bool {
	r := n.roster.Load()
	hasLostAny := r != nil && len(r.peers) > len(r.there)
	return hasLostAny || n.unmet.Load()
}

// receive parses a frame. It ignores the answers of a peer that still stands in for one that this node has lost. They are no sign of
// life, and the stand-in stops when this node claims the address.
func (n *node) receive(frame []byte) (message, bool) {
	m, ok := parse(frame)
	if !ok {
		return m, false
	}
	source := MAC(frame[6:])
	lateStandIn := source != m.from && n.inRing(source) && n.hasLost(m.from)
	return m, !lateStandIn
}

// routersIn returns the routers whose addresses are in the subnets of a port. own are the node's addresses there.
func (n *node) routersIn(own []netip.Prefix) (out []netip.Addr) {
	all := n.routers.Load()
	if all == nil {
		return nil
	}
	for _, addr := range *all {
		if slices.ContainsFunc(own, func(p netip.Prefix) bool { return p.Contains(addr) && p.Addr() != addr }) {
			out = append(out, addr)
		}
	}
	return out
}

// randomPeers returns the MACs of up to count peers, in turn. They may be on other links.
func (n *node) randomPeers(count int) (out []MAC) {
	r := n.roster.Load()
	if r == nil || len(r.there) == 0 {
		return nil
	}
	first := rand.IntN(len(r.there))
	for i := range min(count, len(r.there)) {
		out = append(out, r.there[(first+i)%len(r.there)])
	}
	return out
}
