// Package serving decides which nodes serve the connections to an address together, and which nodes are asked for connections that this one does
// not know (see package steering).
package serving

import (
	"maps"
	"net/netip"
	"reflect"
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
type Planner struct {
	// Owner returns the node that owns an address at layer 2, or "". By default, no node owns one.
	Owner func(netip.Addr) string

	cluster *cluster.State

	started   time.Time               // when Update was called first
	kernels   map[string]kernel       // of the members, by node
	settled   map[string]bool         // whether each of them may serve new connections
	exits     []string                // see SetExits
	peers     map[string]peer         // the other nodes that may be alive
	lastLinks []steering.Link         // of the last Table
	holders   map[netip.Addr]*holders // of each address
	earlier   earlierRules
	ports     sourcePorts
}

// New returns a Planner that reads a State.
func New(cluster *cluster.State) *Planner {
	return &Planner{Owner: func(netip.Addr) string { return "" }, cluster: cluster,
		kernels: map[string]kernel{}, holders: map[netip.Addr]*holders{}}
}

// SetExits sets the interfaces of this node's default routes.
func (s *Planner) SetExits(names []string) { s.exits = names }

// resetTime is how long after the loss of a node most of its clients have sent a packet, for which a search finds nothing.
const resetTime = 10 * time.Second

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
	s.settled = s.updateKernels(now, soon)
	s.updatePeers(now, soon)
	s.earlier.update(s.peers, now, soon)
	if !s.cluster.Steady {
		soon(s.cluster.Reunited.Add(cluster.PartingTime))
	}
	soon(s.cluster.Lost.At.Add(resetTime))
	s.lastLinks = s.links()
	t = steering.Table{
		Self: s.cluster.Self, Nodes: slices.Sorted(maps.Keys(s.cluster.Nodes)), Links: s.lastLinks,
		Sets: map[string]steering.Set{}, Addresses: make(map[netip.Addr]string, len(s.cluster.Holders)),
		NodeLost: now.Before(s.cluster.Lost.At.Add(resetTime)), FindsFlows: s.cluster.FindsFlows,
	}
	for addr := range s.cluster.Holders {
		t.Addresses[addr] = steering.EntryNode
		if set := s.SetOf(addr, s.settled); len(set.Nodes) > 0 {
			name := set.Name()
			t.Sets[name], t.Addresses[addr] = set, name
		}
	}
	for _, m := range s.cluster.Unattended {
		t.Unattended = append(t.Unattended, m.Node)
	}
	t.Away = s.away()
	t.RewrittenAt, t.NodeAddresses = s.cluster.RewrittenAt, s.nodeAddresses()
	s.addSearches(&t, now, soon)
	return t, wake
}

// away returns the other nodes whose speaker is away, sorted.
func (s *Planner) away() (out []string) {
	for name, m := range s.cluster.Members {
		if m.Away && name != s.cluster.Self {
			out = append(out, name)
		}
	}
	slices.Sort(out)
	return out
}

// IsCurrent reports whether the last Table still applies to some addresses after their Services have changed, and nothing else.
// Its cost does not grow with the number of Services, as that of Update does.
func (s *Planner) IsCurrent(t steering.Table, addrs map[netip.Addr]struct{}, now time.Time) bool {
	f := s.newSearch(now, func(time.Time) {})
	for addr := range addrs {
		h, set := s.holders[addr], s.SetOf(addr, s.settled)
		_, callsOut := t.Egress.Addresses[addr]
		_, wasRouted := slices.BinarySearchFunc(t.Return.Routed, addr, netip.Addr.Compare)
		if h == nil || len(s.cluster.Holders[addr]) == 0 || callsOut || wasRouted != s.cluster.Routed(addr) {
			return false
		}
		if pods, isKept := t.Kept[addr]; isKept && !reflect.DeepEqual(pods, s.podsOf(addr)) {
			return false
		}
		sameSet := set.Name() == t.Sets[t.Addresses[addr]].Name()
		if !sameSet || !slices.Equal(h.receivers, f.receivers(addr, set)) || h.asked != askedIn(f.among(addr, h)) {
			return false
		}
		if t.HasUDP(addr) != s.cluster.PodsOf(addr).Protocols.UDP {
			return false
		}
	}
	return true
}

// restartTime is how long a member continues to serve its share of new connections after it stopped reporting that it steers. Mostly its speaker is
// being restarted. Moving its share for a moment would move SCTP associations, and clients with session affinity.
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

// updateKernels updates what the members report. It returns which of them may serve new connections, with an entry for each member.
// It calls soon with the times at which that changes.
func (s *Planner) updateKernels(now time.Time, soon func(time.Time)) (settled map[string]bool) {
	maps.DeleteFunc(s.kernels, func(node string, _ kernel) bool { return s.cluster.Members[node].Node == "" })
	settled = map[string]bool{}
	for name, m := range s.cluster.Members {
		k := s.updateKernel(m, now)
		soon(k.restart.Add(restartTime))
		if !k.steers {
			settled[name] = k.goesOn(now) && m.Health.Rules != network.NoRules
			soon(k.since.Add(restartTime))
			continue
		}
		settled[name] = steering.Settled(now.Sub(k.since))
		soon(k.since.Add(steering.Settling))
	}
	return settled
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
	switch {
	case !known && s.justStarted(now):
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

// justStarted reports whether nodes that are new to this speaker were there before it. It may itself have been restarted.
func (s *Planner) justStarted(now time.Time) bool { return now.Sub(s.started) < cluster.PartingTime }
