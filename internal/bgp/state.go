package bgp

import (
	"context"
	"net/netip"
	"slices"
	"time"

	"github.com/osrg/gobgp/v4/api"
	wire "github.com/osrg/gobgp/v4/pkg/packet/bgp"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/bgp/bfd"
)

// State is the state of a session, as in RFC 4271.
type State string

// The values of State. Waiting and Disabled are Herald's own: no session is attempted. All peers of a speaker that runs
// without BGP are Disabled.
const (
	Waiting     State = "Waiting"
	Disabled    State = "Disabled"
	Idle        State = "Idle"
	Connect     State = "Connect"
	Active      State = "Active"
	OpenSent    State = "OpenSent"
	OpenConfirm State = "OpenConfirm"
	Established State = "Established"
)

// Session describes the session with a peer.
type Session struct {
	Peer    string
	Address netip.Addr // invalid if unknown
	State   State
	Since   time.Time // when the session was established, ended, or began to wait; attempts to connect do not change it

	// OnNode reports whether the peer is a routing daemon on this node.
	OnNode bool
	// NoGateway is why the node has no default gateway, if that is the peer. The last gateway then remains the peer.
	NoGateway string

	// LastError is why there is no session, or why the last one ended, according to the kernel, the protocol or the
	// router's NOTIFICATION message. It is kept when the session is established again.
	LastError     string
	LastErrorTime time.Time

	// ASN and RouterID are the router's own, from its last OPEN message; 0 and invalid before.
	ASN      uint32
	RouterID netip.Addr
	// Families are the configured address families. While established, only those that the router supports.
	Families []v1beta1.IPFamily
	// GracefulRestart reports whether the router keeps the routes during a restart of this process.
	GracefulRestart bool

	Sent     int // prefixes advertised to the router
	Received int // prefixes received from the router, all of which are rejected
	// PrefixLimit is how many prefixes per address family the router may send; see Speaker.LimitPrefixes.
	PrefixLimit int
	// BFD is the state of the BFD session, or nil if there is none.
	BFD *bfd.Status
}

// Sessions returns the sessions, sorted by the peer's name. It does not wait for peers.
func (s *Speaker) Sessions() []Session {
	out := s.sessions.list()
	s.mu.Lock()
	defer s.mu.Unlock()
	received := s.received()
	for i := range out {
		one := &out[i]
		if one.State == Established {
			one.Sent, one.Received = s.table.countFor(one.Peer, one.Families), received[one.Address.String()]
		}
		if s.watcher == nil {
			continue
		}
		if status, ok := s.watcher.State(one.Address); ok {
			one.BFD = &status
		}
	}
	return out
}

// Crowded reports whether the router sends more than a quarter of PrefixLimit. This is an early warning.
func (s Session) Crowded() bool {
	return s.State == Established && s.PrefixLimit > 0 && s.Received > s.PrefixLimit/warnShare
}

// received returns how many prefixes each router sends, by its address. Called with the lock held.
func (s *Speaker) received() map[string]int {
	out := map[string]int{}
	for _, e := range s.engines {
		_ = e.server.ListPeer(context.Background(), &api.ListPeerRequest{}, func(p *api.Peer) {
			for _, a := range p.AfiSafis {
				out[p.State.NeighborAddress] += int(a.State.GetReceived())
			}
		}) // fails only once GoBGP has stopped
	}
	return out
}

// Changed receives a value after a session was established, ended, began or ceased to wait, failed for another reason,
// or became crowded or no longer is. It also does so after a change of a BFD session. Several changes may be signaled
// by one value. If a session ended and was established again meanwhile, its Since is different. Attempts to connect and
// changed numbers of prefixes are not signaled. There is one channel, for one receiver.
func (s *Speaker) Changed() <-chan struct{} { return s.sessions.changes }

// countFor returns how many prefixes of these address families are advertised to a peer.
func (t *table) countFor(peer string, families []v1beta1.IPFamily) int {
	n := 0
	for _, ad := range t.advertisements {
		if !slices.ContainsFunc(ad.routes, func(r Route) bool { return r.Peers == nil || slices.Contains(r.Peers, peer) }) {
			continue
		}
		for _, f := range families {
			n += ad.prefixes[f]
		}
	}
	return n
}

func family(f v1beta1.IPFamily) wire.Family {
	if f == v1beta1.IPv4 {
		return wire.RF_IPv4_UC
	}
	return wire.RF_IPv6_UC
}
