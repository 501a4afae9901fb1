package bgp

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/go-kit/log/level"

	"heraldlb.io/herald/internal/netmon"
)

// engineKey identifies one of the node's GoBGP instances. Usually, there is only one, with the zero key. Each field is
// a reason for a separate instance, so that its peers do not interrupt the sessions of others.
type engineKey struct {
	// listen is where a passive peer connects to. GoBGP listens only on the address with which it was started.
	listen listener
	// late is the name of a peer that was found after GoBGP had started, while its router still keeps the routes of the
	// previous process. GoBGP reports a restart of the node only to the peers with which it starts.
	late string
}

// assignEngines returns the engine of each peer. keptFor is Speaker.keptFor.
func assignEngines(peers []locatedPeer, previous map[string]engineKey, keptFor func(Peer) time.Duration) map[string]engineKey {
	running := slices.Contains(slices.Collect(maps.Values(previous)), engineKey{})
	assigned := map[string]engineKey{}
	for _, p := range peers {
		key, known := previous[p.Name]
		switch {
		case p.at.listen.IsValid():
			key = engineKey{listen: p.at.listen}
		case known && !key.listen.IsValid():
			// The peer stays in its engine, because a move would end the session.
		case running && keptFor(p.Peer) > 0:
			key = engineKey{late: p.Name}
		default:
			key = engineKey{}
		}
		assigned[p.Name] = key
	}
	return assigned
}

// reconcile applies changed paths, and brings GoBGP and BFD in line with the peers. Called with the lock held. The
// order of its steps matters:
//
//  1. Policies come before paths, because GoBGP does not send a path again when its policy changes.
//  2. Paths come before peers, so that a new peer receives all routes at once.
//  3. Peers are removed from all engines before they are added to others.
func (s *Speaker) reconcile(changes []pathChange) {
	if len(s.engines) == 0 && len(s.peers) == 0 && len(s.paths) == 0 {
		return
	}
	peers := s.sessions.locate(s.peers, nodeNetwork{
		addresses: sync.OnceValues(listAddresses), // few peers need them
		index:     interfaceIndex, route: sourceTo, router: s.finder.Router, gateways: netmon.Gateways,
	})
	s.setBFDSessions(peers)
	peers = s.awaitBFD(peers)
	s.assigned = assignEngines(peers, s.assigned, s.keptFor)
	served := map[engineKey][]locatedPeer{}
	for _, p := range peers {
		key := s.assigned[p.Name]
		served[key] = append(served[key], p)
	}
	started := s.reconcileEngines(served)
	for key, e := range s.engines {
		todo := changes
		if started[key] {
			todo = s.table.all()
		}
		s.restartOnError(key, e.advertise(s.table.advertisements, todo, served[key]))
	}
	unused := s.table.removeUnused()
	for key, e := range s.engines {
		if unused {
			s.restartOnError(key, e.setPolicies(policies(s.table.advertisements, served[key])))
		}
		s.restartOnError(key, e.removeOthers(served[key]))
	}
	for key, e := range s.engines {
		s.restartOnError(key, e.setPeers(served[key], s.restarted))
	}
	s.sessions.removeOthers(s.peers)
}

// reconcileEngines stops the engines without peers and starts the missing ones. It returns those that it has started.
// If an engine cannot be started, its peers wait.
func (s *Speaker) reconcileEngines(served map[engineKey][]locatedPeer) (started map[engineKey]bool) {
	for key, e := range s.engines {
		switch {
		case e.routerID != s.routerID:
			level.Info(s.logger).Log("msg", "restarting the BGP sessions: the router ID has changed", "router_id", s.routerID)
			s.stopForRestart(key)
		case len(served[key]) == 0:
			e.stop(false, removed)
			delete(s.engines, key)
		}
	}
	started = map[engineKey]bool{}
	for key, peers := range served {
		if s.engines[key] != nil {
			continue
		}
		var restart time.Duration
		for _, p := range peers {
			restart = max(restart, s.keptFor(p.Peer))
		}
		e, err := start(s.routerID, key.listen.Addr, restart, s.logger, s.sessions)
		if err != nil {
			s.sessions.setWaiting(peers, err.Error())
			continue
		}
		s.engines[key], started[key] = e, true
	}
	return started
}

// restartOnError stops an engine that rejected a change. The next call of reconcile starts another one. All changes
// were validated before, so that an error leaves GoBGP in an unknown state.
func (s *Speaker) restartOnError(key engineKey, err error) {
	if err == nil || s.engines[key] == nil {
		return
	}
	level.Error(s.logger).Log("msg", "restarting the BGP sessions: a change was refused", "err", err)
	s.stopForRestart(key)
}

// keptFor returns how much longer a peer's router may keep the routes of the previous process or engine. It returns 0
// or less if the router does not keep them.
func (s *Speaker) keptFor(p Peer) time.Duration {
	if p.GracefulRestart == nil {
		return 0
	}
	return time.Until(s.restarted[p.Name].Add(p.GracefulRestart.RestartTime))
}

// stopForRestart stops an engine that another one will replace. Its peers may keep the routes until then.
func (s *Speaker) stopForRestart(key engineKey) {
	for name := range s.engines[key].peers {
		s.restarted[name] = time.Now()
	}
	s.engines[key].stop(true, "the session is being restarted")
	delete(s.engines, key)
}

func (s *Speaker) engineOf(peer string) *engine { return s.engines[s.assigned[peer]] }
