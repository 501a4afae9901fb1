package bgp

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/osrg/gobgp/v4/api"

	"heraldlb.io/herald/internal/bgp/bfd"
)

// Watcher runs BFD sessions. *bfd.Monitor implements it.
type Watcher interface {
	Set(sessions []bfd.Session)
	State(peer netip.Addr) (bfd.Status, bool)
}

// Watch sets the Watcher for peers with a BFD profile, before Set. Its changes must be passed to PathChanged.
func (s *Speaker) Watch(w Watcher) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.watcher = w
}

// bfdLinger is how long BFD continues at least with a peer that is gone. A router that learns of the end of BFD before it
// has read the notification takes that for a restart, and keeps the routes. It may be busy, or TCP may lose a segment.
const bfdLinger = 3 * time.Second

// watchedPath is a BFD session that the watcher runs.
type watchedPath struct {
	bfd.Session
	gone time.Time // since when no peer has its address; otherwise zero
}

// setBFDSessions passes the BFD sessions of these peers to the watcher, and those that linger.
func (s *Speaker) setBFDSessions(peers []locatedPeer) {
	if s.watcher == nil {
		return
	}
	now := s.sessions.now()
	var paths []watchedPath
	for _, old := range s.paths {
		if slices.ContainsFunc(peers, func(p locatedPeer) bool { return p.at.address == old.Peer }) {
			continue
		}
		if old.gone.IsZero() {
			old.gone, old.Name = now, "" // a session later in the list may take over the name
		}
		if now.Sub(old.gone) < bfdLinger {
			paths = append(paths, old)
		}
	}
	for _, wanted := range bfdSessions(peers) {
		paths = append(paths, watchedPath{Session: wanted})
	}
	s.paths = paths
	var all []bfd.Session
	for _, p := range paths {
		all = append(all, p.Session)
	}
	s.watcher.Set(all)
}

func bfdSessions(peers []locatedPeer) []bfd.Session {
	var out []bfd.Session
	for _, p := range peers {
		if p.BFD == nil {
			continue
		}
		out = append(out, bfd.Session{
			Name:     p.Name,
			Peer:     p.at.address,
			Local:    p.at.source.WithZone(""),
			Multihop: p.EBGPMultiHop || p.MinimumTTL > 0 && p.MinimumTTL < 255,
			Profile: bfd.Profile{
				ReceiveInterval:  p.BFD.ReceiveInterval,
				TransmitInterval: p.BFD.TransmitInterval,
				DetectMultiplier: uint8(p.BFD.DetectMultiplier),
				PassiveMode:      p.BFD.PassiveMode,
				MinimumTTL:       p.BFD.MinimumTTL,
			},
		})
	}
	return out
}

// reasonBFD is the start of the reason that a router receives if BFD ended the BGP session.
const reasonBFD = "BFD: "

// PathChanged handles a change of a BFD session. If the path is broken, it ends the BGP session. The router receives the
// reason if it is still reachable. If the peer is in strict mode, its session may have waited for the change.
func (s *Speaker) PathChanged(c bfd.Change) {
	s.sessions.notify()
	broken := c.State == bfd.Down
	peer, state := s.sessions.setBroken(c.Peer, broken)
	if broken && state == Established {
		s.mu.Lock()
		if e := s.engineOf(peer.Name); e != nil {
			_ = e.server.ResetPeer(context.Background(), &api.ResetPeerRequest{Address: c.Peer.String(), Communication: reasonBFD + c.Diagnostic.String()}) // fails if the peer was removed
		}
		s.mu.Unlock()
	}
	if peer.BFDStrictMode {
		s.resync()
	}
}

// setBroken records whether the path to an address is broken. It returns the peer there, with the state of its session,
// or the zero Peer if it was removed.
func (t *sessions) setBroken(address netip.Addr, broken bool) (Peer, State) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, s := range t.byName {
		if s.Address == address {
			s.broken = broken
			return s.peer, s.State
		}
	}
	return Peer{}, ""
}

// awaitBFD returns the peers that may have a session. Those in strict mode wait until BFD is up. An established session
// ends only if BFD detects a broken path. It continues if BFD ends for another reason, for example because an operator
// disables it on the router.
func (s *Speaker) awaitBFD(peers []locatedPeer) []locatedPeer {
	s.sessions.mu.Lock()
	defer s.sessions.mu.Unlock()
	return slices.DeleteFunc(peers, func(p locatedPeer) bool {
		if !p.BFDStrictMode {
			return false
		}
		why := "bfdStrictMode waits for BFD, but the BFDProfile is not accepted"
		if p.BFD != nil && s.watcher != nil {
			status, _ := s.watcher.State(p.at.address)
			if status.State == bfd.Up {
				return false
			}
			why = fmt.Sprintf("bfdStrictMode waits for BFD, which is %v (%v)", status.State, status.Diagnostic)
		}
		known := s.sessions.get(p.Peer)
		if known.State == Established && !known.broken {
			return false
		}
		known.Address = p.at.address
		s.sessions.setState(known, Waiting, why)
		return true
	})
}
