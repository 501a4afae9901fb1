package bgp

import (
	"context"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/go-kit/log"
	"github.com/prometheus/client_golang/prometheus"

	"heraldlb.io/herald/internal/bgp/unnumbered"
)

// resyncInterval is the time between two checks of the node's addresses and of closed sessions.
const resyncInterval = 5 * time.Second

// Speaker runs the BGP sessions of this node.
type Speaker struct {
	logger   log.Logger
	sessions *sessions
	finder   *unnumbered.Finder
	probes   sync.WaitGroup // connections that find out why there is no session

	watcher Watcher // nil without BFD

	mu       sync.Mutex // guards the fields below; held during calls into GoBGP, which no peer can delay
	routerID netip.Addr // the node's own, or the last one that a peer configured
	engines  map[engineKey]*engine
	assigned map[string]engineKey // by the peer's name
	left     bool
	started  bool // Set was called
	peers    []Peer
	paths    []watchedPath
	// restarted holds the peers whose routers may still keep the routes of the previous process or engine, and since
	// when. Peers that are configured later are not in it.
	restarted map[string]time.Time
	table     *table
}

// New returns a Speaker that sends nothing before the first call of Set. routerID is an IPv4 address.
func New(routerID netip.Addr, logger log.Logger, reg prometheus.Registerer) *Speaker {
	s := &Speaker{
		logger: logger, sessions: newSessions(logger), finder: unnumbered.New(logger),
		routerID: routerID, engines: map[engineKey]*engine{}, restarted: map[string]time.Time{}, table: &table{byPrefix: map[netip.Prefix]*advertisement{}},
	}
	s.sessions.metrics = newMetrics(reg, s)
	return s
}

// LimitPrefixes sets how many prefixes per address family a peer may send before its session is closed for a minute; 0
// means no limit. It must be called before Set.
func (s *Speaker) LimitPrefixes(limit int) { s.sessions.limit = limit }

// Run updates the sessions when the node's network changes, until ctx is done. Only Leave ends the sessions.
func (s *Speaker) Run(ctx context.Context) {
	var finding sync.WaitGroup
	defer finding.Wait()
	defer s.probes.Wait()
	finding.Go(func() { s.finder.Run(ctx) })
	tick := time.NewTicker(resyncInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			s.resync()
			s.findRefusals(ctx)
		case <-s.finder.Changed():
			s.resync()
		}
	}
}

// resync updates the sessions to the current state of the node's network.
func (s *Speaker) resync() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.left {
		s.retry() // before peers are added: they are idle for a moment too, and would have to wait for a second
		s.reconcile(nil)
		s.resume()
		s.sessions.updateReceived(s.received())
	}
}

// Set replaces the peers and all routes. If several routes of a prefix name a peer, it receives the first one. The names
// and addresses of peers must be unique. The caller may change the map afterwards, but not the lists in it.
//
// Set does not wait for peers. What cannot be done yet is retried, and Sessions returns the reason.
func (s *Speaker) Set(peers []Peer, routes map[netip.Prefix][]Route) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.left {
		return
	}
	s.peers = slices.SortedFunc(slices.Values(peers), comparePeers)
	var interfaces []string
	for _, p := range s.peers {
		if p.Unnumbered() {
			interfaces = append(interfaces, p.Interface)
		}
	}
	s.finder.Set(interfaces)
	for _, p := range s.peers {
		if p.RouterID.IsValid() {
			s.routerID = p.RouterID // kept after the peer is removed: a change would restart all sessions
		}
	}
	if !s.started {
		s.started = true
		for _, p := range s.peers {
			s.restarted[p.Name] = time.Now()
		}
	}
	s.reconcile(s.table.set(routes))
}

// Change replaces the routes of some prefixes, and withdraws those without routes. It keeps the peers of the last call of Set.
func (s *Speaker) Change(routes map[netip.Prefix][]Route) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.left {
		s.reconcile(s.table.change(routes))
	}
}
