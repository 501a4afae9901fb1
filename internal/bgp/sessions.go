package bgp

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/go-kit/log"
	"github.com/go-kit/log/level"
	"github.com/osrg/gobgp/v4/api"
	"github.com/osrg/gobgp/v4/pkg/apiutil"
	wire "github.com/osrg/gobgp/v4/pkg/packet/bgp"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/idle"
)

// sessions holds the state of each session, including what GoBGP does not know. GoBGP calls its methods. Therefore,
// GoBGP must never be called with mu held.
type sessions struct {
	logger  log.Logger
	metrics *metrics
	now     func() time.Time
	limit   int // prefixes per address family that a peer may send; 0 means no limit

	changes chan struct{} // for Changed

	mu     sync.Mutex
	byName map[string]*session
}

type session struct {
	Session
	peer            Peer
	at              location
	gateway         netip.Addr                          // the last default gateway, if that is the peer
	offer           []wire.ParameterCapabilityInterface // the capabilities in our OPEN message
	probed, refused time.Time                           // when the router was last asked why it refuses the session, and when it answered
	endReason       string                              // why the session is about to end
	crowded         bool                                // Crowded, as last reported
	broken          bool                                // BFD detected a broken path, and has not been up since
	closed          time.Time                           // since when Herald keeps the session closed because of the router's messages; otherwise zero
}

func newSessions(logger log.Logger) *sessions {
	return &sessions{logger: logger, now: time.Now, limit: DefaultPrefixLimit, changes: make(chan struct{}, 1), byName: map[string]*session{}}
}

// list returns the sessions by name, without the values that only GoBGP knows.
func (t *sessions) list() []Session {
	t.mu.Lock()
	defer t.mu.Unlock()
	out := make([]Session, 0, len(t.byName))
	for _, name := range slices.Sorted(maps.Keys(t.byName)) {
		out = append(out, t.byName[name].Session)
	}
	return out
}

// get returns the session of a peer, and creates it if necessary. Called with the lock held.
func (t *sessions) get(p Peer) *session {
	s := t.byName[p.Name]
	if s == nil {
		s = &session{Session: Session{Peer: p.Name, State: Waiting, Since: t.now(), PrefixLimit: t.limit}}
		t.byName[p.Name] = s
		t.metrics.addPeer(p.Name)
	}
	s.peer, s.OnNode = p, p.OnNode
	if s.State != Established {
		s.Families = p.Families
	}
	return s
}

// locate returns the peers that have a location. The others wait.
func (t *sessions) locate(peers []Peer, node nodeNetwork) []locatedPeer {
	t.mu.Lock()
	defer t.mu.Unlock()
	var out []locatedPeer
	for _, p := range peers {
		s := t.get(p)
		t.updateGateway(s, node)
		if s.gateway.IsValid() {
			p.Address, p.Interface = s.gateway.WithZone(""), s.gateway.Zone()
		} else if s.NoGateway != "" {
			t.setState(s, Waiting, s.NoGateway)
			s.Address = netip.Addr{}
			continue
		}
		at, err := locate(p, node, s.at)
		if i := slices.IndexFunc(out, func(o locatedPeer) bool { return o.at.address == at.address }); err == nil && i >= 0 {
			err = fmt.Errorf("BGPPeer %s leads to the same router, %v: remove one of the two", out[i].Name, at.address)
		}
		if err != nil {
			t.setState(s, Waiting, err.Error())
			continue
		}
		out = append(out, locatedPeer{p, at})
	}
	return out
}

// updateGateway finds the default gateway, if that is the peer of a session. Called with the lock held.
func (t *sessions) updateGateway(s *session, node nodeNetwork) {
	gateway, missing := netip.Addr{}, ""
	if s.peer.AddressFrom.DefaultGateway != "" {
		gateway, missing = gatewayFor(s.peer, node, s.gateway)
	}
	if gateway != s.gateway || missing != s.NoGateway {
		s.gateway, s.NoGateway = gateway, missing
		t.notify()
	}
}

func (t *sessions) setWaiting(peers []locatedPeer, why string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, p := range peers {
		t.setState(t.get(p.Peer), Waiting, why)
	}
}

// setLocation records the location of a peer that an engine now serves.
func (t *sessions) setLocation(p locatedPeer) {
	t.mu.Lock()
	defer t.mu.Unlock()
	s := t.get(p.Peer)
	if s.State == Established && s.Address != p.at.address { // GoBGP's event about the old address may come too late
		t.setState(s, Idle, fmt.Sprintf("the peer's address has changed from %v to %v", s.Address, p.at.address))
	}
	s.Address, s.at = p.at.address, p.at
	if s.State == Waiting {
		t.setState(s, Idle, "")
	}
}

// removeOthers removes the sessions of all peers except these.
func (t *sessions) removeOthers(peers []Peer) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for name := range t.byName {
		if !slices.ContainsFunc(peers, func(p Peer) bool { return p.Name == name }) {
			delete(t.byName, name)
			t.metrics.removePeer(name)
			t.notify()
		}
	}
}

// setState changes a session's state or its last error. It logs and notifies when a session is established, ends, or
// fails for another reason. Called with the lock held.
func (t *sessions) setState(s *session, state State, why string) {
	was := s.State
	if state == was && (why == "" || why == s.LastError) {
		return
	}
	s.State = state
	if state != was && !(attempted(state) && attempted(was)) {
		s.Since = t.now()
		t.notify()
	}
	switch {
	case state == Established:
		t.metrics.established.WithLabelValues(s.Peer).Inc()
		level.Info(t.logger).Log("msg", "BGP session is established", "peer", s.Peer, "address", s.Address)
	case was == Established:
		s.fail(cmp.Or(why, "the session ended"), t.now())
		s.GracefulRestart, s.Families = false, s.peer.Families
		level.Warn(t.logger).Log("msg", "BGP session has ended", "peer", s.Peer, "address", s.Address, "reason", s.LastError)
	case why != "" && why != s.LastError:
		s.fail(why, t.now())
		t.notify()
		level.Warn(t.logger).Log("msg", "there is no BGP session", "peer", s.Peer, "address", s.Address, "state", state, "reason", why)
	}
}

// attempted reports whether a session in this state is being set up.
func attempted(s State) bool { return s != Waiting && s != Established }

func (s *session) fail(why string, now time.Time) { s.LastError, s.LastErrorTime = why, now }

func (t *sessions) notify() {
	idle.Notify(t.changes)
}

// recordError records why there is no session with the peer at an address, or why it is about to end. If there is none,
// replace decides whether the reason replaces the last one. GoBGP's log messages cause the call.
func (t *sessions) recordError(address, why string, replace func(*session) bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, s := range t.byName {
		switch {
		case s.Address.String() != address || s.State == Waiting:
		case s.State == Established:
			s.endReason = why
		case replace(s):
			t.setState(s, s.State, why)
		}
	}
}

func always(*session) bool { return true }

// handleEvent handles a change of a session that GoBGP reports.
func (e *engine) handleEvent(event *apiutil.WatchEventMessage_PeerEvent, _ time.Time) {
	t := e.sessions
	t.mu.Lock()
	defer t.mu.Unlock()
	if event.Type != apiutil.PEER_EVENT_STATE && event.Type != apiutil.PEER_EVENT_INIT {
		return
	}
	st := event.Peer.State
	for _, s := range t.byName {
		if s.Address != st.NeighborAddress || s.State == Waiting {
			continue
		}
		s.offer = st.LocalCap
		if st.SessionState == wire.BGP_FSM_ESTABLISHED {
			s.ASN, s.RouterID, s.Families = st.PeerASN, st.RouterID, negotiated(s.peer.Families, st.RemoteCap)
			s.GracefulRestart = s.peer.GracefulRestart != nil && slices.ContainsFunc(st.RemoteCap, func(c wire.ParameterCapabilityInterface) bool {
				return c.Code() == wire.BGP_CAP_GRACEFUL_RESTART
			})
			if s.peer.remoteASN() == 0 && st.PeerASN == s.peer.asn() {
				e.refuseInternal(s)
				return
			}
		}
		why := cmp.Or(s.endReason, reason(st))
		s.endReason = ""
		if st.AdminState == api.PeerState_ADMIN_STATE_PFX_CT {
			why = fmt.Sprintf("the router sends more than %d prefixes per address family, which Herald does not use: filter the routes that it sends to the nodes (retrying in %v)", t.limit, pause)
			if s.closed.IsZero() {
				s.closed = t.now()
			}
		}
		t.setState(s, cmp.Or(states[st.SessionState], Idle), why)
	}
}

// negotiated returns the wanted address families that a router with these capabilities supports.
func negotiated(wanted []v1beta1.IPFamily, capabilities []wire.ParameterCapabilityInterface) []v1beta1.IPFamily {
	return slices.DeleteFunc(slices.Clone(wanted), func(f v1beta1.IPFamily) bool {
		return !slices.ContainsFunc(capabilities, func(c wire.ParameterCapabilityInterface) bool {
			mp, ok := c.(*wire.CapMultiProtocol)
			return ok && mp.CapValue == family(f)
		})
	})
}

// refuseInternal ends a session with a peer in our own AS, if dynamicASN does not allow that.
func (e *engine) refuseInternal(s *session) {
	why := fmt.Sprintf("the router has AS number %d, which is the node's own: write dynamicASN: internal, or peerASN (retrying in %v)", s.peer.asn(), pause)
	e.sessions.setState(s, Idle, why)
	s.closed = e.sessions.now()
	go func() { // GoBGP waits for this callback
		_ = e.server.DisablePeer(context.Background(), &api.DisablePeerRequest{Address: s.Address.String(), Communication: why})
	}()
}

// updateReceived records how many prefixes each router sends, by address, and reports crowded sessions.
func (t *sessions) updateReceived(received map[string]int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, s := range t.byName {
		now := s.Session
		now.Received = received[s.Address.String()]
		if now.Crowded() == s.crowded {
			continue
		}
		s.crowded = !s.crowded
		t.notify()
		if s.crowded {
			level.Warn(t.logger).Log("msg", "the router sends many prefixes, which Herald does not use: filter the routes that it sends to the nodes",
				"peer", s.Peer, "address", s.Address, "prefixes", now.Received, "limit", t.limit)
		}
	}
}

// pause is how long a session stays closed because of the router's messages.
const pause = time.Minute

// resume enables the sessions whose pause is over.
func (s *Speaker) resume() {
	var due []*session
	s.sessions.mu.Lock()
	for _, one := range s.sessions.byName {
		if !one.closed.IsZero() && s.sessions.now().Sub(one.closed) >= pause {
			due = append(due, one)
		}
	}
	s.sessions.mu.Unlock()
	for _, one := range due {
		e := s.engineOf(one.Peer)
		if e == nil {
			continue
		}
		if err := e.server.EnablePeer(context.Background(), &api.EnablePeerRequest{Address: one.Address.String()}); err != nil {
			level.Warn(s.logger).Log("msg", "cannot resume a BGP session that was closed for a while; retrying", "peer", one.Peer, "err", err)
			continue
		}
		s.sessions.mu.Lock()
		one.closed = time.Time{}
		s.sessions.mu.Unlock()
	}
}

// retry ends GoBGP's waits between two attempts to connect. GoBGP doubles them after each refusal, up to two minutes,
// and does not know when the router's configuration has been corrected.
func (s *Speaker) retry() {
	for _, e := range s.engines {
		var idle []string
		_ = e.server.ListPeer(context.Background(), &api.ListPeerRequest{}, func(p *api.Peer) {
			if p.State.SessionState == api.PeerState_SESSION_STATE_IDLE && p.State.AdminState == api.PeerState_ADMIN_STATE_UP {
				idle = append(idle, p.Conf.NeighborAddress)
			}
		}) // fails only after GoBGP has stopped
		for _, address := range idle {
			_ = e.server.ResetPeer(context.Background(), &api.ResetPeerRequest{Address: address}) // the peer exists
		}
	}
}

// states are those of GoBGP in which the session is not Idle.
var states = map[wire.FSMState]State{
	wire.BGP_FSM_CONNECT: Connect, wire.BGP_FSM_ACTIVE: Active, wire.BGP_FSM_OPENSENT: OpenSent, wire.BGP_FSM_OPENCONFIRM: OpenConfirm, wire.BGP_FSM_ESTABLISHED: Established,
}

// reason returns why a session is not, or no longer, established, or an empty string if that is unknown.
func reason(st apiutil.PeerState) string {
	switch st.DisconnectReason {
	case api.PeerState_DISCONNECT_REASON_HOLD_TIMER_EXPIRED:
		return "the hold timer expired: no message from the router"
	case api.PeerState_DISCONNECT_REASON_READ_FAILED, api.PeerState_DISCONNECT_REASON_WRITE_FAILED, api.PeerState_DISCONNECT_REASON_GRACEFUL_RESTART:
		return "the connection broke without a notification"
	}
	return ""
}
