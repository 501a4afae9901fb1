// Package serving decides which nodes serve the connections to an address together, and which nodes are asked for connections that this one does
// not know (see package steering).
package serving

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/steering"
)

// Planner computes the steering table of this node.
//
// The kernel of a member steers as long as its speaker reports it. These states change in Update only:
//
//	new ── steers for Settling ──> serves new connections ── does not steer for restartTime ──> serves none
//	asked in turn ── was lost, or did not steer for Lasting ──> asked last ── steers for 2*Settling ──> asked in turn
type Planner struct {
	// Owns reports whether this node owns an address at layer 2. By default, it owns none.
	Owns func(netip.Addr) bool

	cluster *cluster.State

	started         time.Time             // when Update was called first
	kernels         map[string]kernel     // of the members, by node
	returned        map[string]struct{}   // nodes that are asked last: their kernel was started anew, or no longer steers
	unattended      []network.Member      // see SetUnattended
	unattendedSince map[string]time.Time  // when Update first found a node to be unattended
	before          map[netip.Addr]string // see TakenOver
	ports           sourcePorts
}

// New returns a Planner that reads a State.
func New(cluster *cluster.State) *Planner {
	return &Planner{Owns: func(netip.Addr) bool { return false }, cluster: cluster,
		kernels: map[string]kernel{}, unattendedSince: map[string]time.Time{}, returned: map[string]struct{}{}, before: map[netip.Addr]string{}}
}

// TakenOver notes from which node this one has taken over an address. That node knows the address's connections.
func (s *Planner) TakenOver(addr netip.Addr, from string) { s.before[addr] = from }

// SetUnattended sets the nodes that have no speaker but still answer. They serve no new connections, and keep those that they have.
func (s *Planner) SetUnattended(nodes []network.Member) { s.unattended = nodes }

// Changed updates which nodes are asked last: those that are back in the ring and may have been restarted meanwhile, until they steer. If this node
// is in a minority, it is the one that returns later, and not the others.
func (s *Planner) Changed(c cluster.Changes) {
	for _, name := range c.Deleted {
		delete(s.returned, name)
	}
	for _, name := range c.Restarted {
		s.returned[name] = struct{}{}
	}
	if c.Minority {
		clear(s.returned)
	}
}

// Update returns what this node has to know to steer connections, and when to call Update again although nothing happens; zero for never. A second
// call at the same time returns the same.
func (s *Planner) Update(now time.Time) (t steering.Table, wake time.Time) {
	soon := func(at time.Time) {
		if at.After(now) && (wake.IsZero() || at.Before(wake)) {
			wake = at
		}
	}
	if s.started.IsZero() {
		s.started = now
	}
	settled, steers := s.updateKernels(now, soon)
	s.updateUnattended(now, soon)
	if !s.cluster.Steady {
		soon(s.cluster.Reunited.Add(cluster.PartingTime))
	}
	t = steering.Table{
		Self: s.cluster.Self, Nodes: slices.Sorted(maps.Keys(s.cluster.Nodes)), Links: s.links(steers, now),
		Sets: map[string]steering.Set{}, Addresses: make(map[netip.Addr]string, len(s.cluster.Holders)),
		Before: map[netip.Addr]string{},
	}
	maps.DeleteFunc(s.before, func(addr netip.Addr, _ string) bool { return len(s.cluster.Holders[addr]) == 0 })
	for _, l := range t.Links {
		for _, peer := range l.Peers {
			if peer.Turn == steering.InTurn {
				delete(s.returned, peer.Node)
			}
		}
	}
	for addr := range s.cluster.Holders {
		t.Addresses[addr] = steering.EntryNode
		if set := s.SetOf(addr, settled); len(set.Nodes) > 0 {
			name := set.Name()
			t.Sets[name], t.Addresses[addr] = set, name
		} else if from := s.before[addr]; from != "" {
			t.Before[addr] = from
		}
	}
	s.addLikely(&t)
	return t, wake
}

// restartTime is how long a member continues to serve its share of new connections after it stopped reporting that it steers. Mostly its speaker is
// being restarted. Moving its share for a moment would move UDP flows, and clients with session affinity.
const restartTime = steering.Lasting / 2

// kernel is the kernel of a member.
type kernel struct {
	steers bool      // as the member reports
	did    bool      // it does not steer, and did before
	since  time.Time // when steers changed; the zero time for always
	// restart is when the member last stopped reporting that it steers, for restartTime; else the zero time.
	restart time.Time
}

// goesOn reports whether a kernel still steers although its speaker no longer reports it.
func (k kernel) goesOn(now time.Time) bool { return k.did && now.Sub(k.since) < restartTime }

// updateKernels updates what the members report. It returns which of them may serve new connections (settled has an entry for each member),
// and for how long each steers. It calls soon with the times at which that changes.
func (s *Planner) updateKernels(now time.Time, soon func(time.Time)) (settled map[string]bool, steers map[string]time.Duration) {
	maps.DeleteFunc(s.kernels, func(node string, _ kernel) bool { return s.cluster.Members[node].Node == "" })
	settled, steers = map[string]bool{}, map[string]time.Duration{}
	for name, m := range s.cluster.Members {
		k := s.updateKernel(m, now)
		soon(k.restart.Add(restartTime))
		if !k.steers {
			settled[name] = k.goesOn(now)
			if len(m.Health.Interfaces) > 0 && now.Sub(k.since) >= steering.Lasting {
				s.returned[name] = struct{}{}
			}
			soon(k.since.Add(restartTime))
			soon(k.since.Add(steering.Lasting))
			continue
		}
		steers[name] = now.Sub(k.since)
		settled[name] = steering.Settled(steers[name])
		soon(k.since.Add(steering.Settling))
		soon(k.since.Add(2 * steering.Settling))
	}
	return settled, steers
}

func (s *Planner) updateKernel(m network.Member, now time.Time) kernel {
	before, known := s.kernels[m.Node]
	if now.Sub(before.restart) >= restartTime {
		before.restart = time.Time{}
	}
	if known && before.steers == m.Health.Steers {
		s.kernels[m.Node] = before
		return before
	}
	k := kernel{steers: m.Health.Steers, restart: before.restart}
	switch justStarted := now.Sub(s.started) < cluster.PartingTime; {
	case !known && justStarted: // the member was there before this speaker, which may itself have been restarted
		if !k.steers {
			k.did, k.since = m.Away || m.Node == s.cluster.Self, now
		}
	case known && !k.steers:
		k.did, k.since = steering.Settled(now.Sub(before.since)), now
	case k.steers && !before.goesOn(now):
		k.since = now
	}
	if k.did {
		k.restart = now
	}
	s.kernels[m.Node] = k
	return k
}

// updateUnattended updates since when nodes are unattended, and calls soon with the times at which that matters.
func (s *Planner) updateUnattended(now time.Time, soon func(time.Time)) {
	before := s.unattendedSince
	s.unattendedSince = make(map[string]time.Time, len(s.unattended))
	for _, m := range s.unattended {
		since, known := before[m.Node]
		if !known {
			since = now
		}
		s.unattendedSince[m.Node] = since
		soon(since.Add(steering.Settling))
	}
}

// SetOf returns the nodes that serve an address together: of those that could own it or announce it by BGP, the ones that serve it best.
// The set is empty if each node serves the connections that reach it.
func (s *Planner) SetOf(addr netip.Addr, settled map[string]bool) (set steering.Set) {
	if !s.cluster.AllNodes(addr) {
		return set
	}
	for _, c := range s.best(addr, func(node string) bool { return settled[node] }) {
		node := steering.Node{Name: c.Node}
		for _, key := range s.cluster.Holders[addr] {
			node.Weight += s.cluster.Services[key].Of(addr).Nodes[c.Node] // 0 if any node can serve the address
		}
		set.Nodes = append(set.Nodes, node)
	}
	for _, key := range s.cluster.Holders[addr] {
		set.ByClient = set.ByClient || s.cluster.Services[key].Affinity
	}
	return set
}

// turnOf returns when a node is asked for connections. While a speaker restarts, its kernel still passes on packets of connections that it
// does not know. The kernel of a node that was dead, cannot steer, or has been without a speaker for long does not, so it is asked last.
// Until all nodes know that a node is unattended, it is asked in turn as well.
func (s *Planner) turnOf(node string, steers time.Duration, now time.Time) steering.Turn {
	if since, unattended := s.unattendedSince[node]; unattended {
		if steering.Settled(now.Sub(since)) {
			return steering.Last
		}
		return steering.InTurn | steering.Last
	}
	if _, returned := s.returned[node]; returned {
		return steering.TurnOf(steers)
	}
	return steering.InTurn
}

// links returns the interfaces of this node on which it reaches other nodes. steers has how long each member steers.
func (s *Planner) links(steers map[string]time.Duration, now time.Time) (out []steering.Link) {
	others := map[string]network.Health{}
	for _, m := range s.unattended {
		others[m.Node] = m.Health
	}
	for name, g := range s.cluster.Gone {
		if may, _ := s.cluster.MayServe(g); may {
			others[name] = g.Health
		}
	}
	for name, m := range s.cluster.Members {
		if len(m.Health.Interfaces) > 0 && name != s.cluster.Self {
			others[name] = m.Health
		}
	}
	for _, own := range s.cluster.Links {
		l := steering.Link{Interface: own.Name, MAC: own.MAC}
		for _, name := range slices.Sorted(maps.Keys(others)) {
			if i := own.SameLink(others[name].Interfaces); i != nil {
				l.Peers = append(l.Peers, steering.Peer{Node: name, MAC: i.MAC, HasIPv4: i.IPv4.IsValid(), HasIPv6: i.IPv6.IsValid(),
					Turn: s.turnOf(name, steers[name], now), Marks: !others[name].ReadsTTL})
			}
		}
		if len(l.Peers) > 0 && own.MAC != (network.MAC{}) {
			out = append(out, l)
		}
	}
	return out
}
