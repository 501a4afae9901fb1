// Package serving decides which nodes serve the connections to an address together, and which nodes are asked for connections that this one does
// not know (see package steering).
package serving

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/steering"
)

// Planner computes the steering table of this node.
//
// The kernel of a member steers as long as its speaker reports it. These states change in Update and Follow only:
//
//	new ── steers for Settling ──> serves new connections ── does not steer for restartTime ──> serves none
type Planner struct {
	// Owner returns the node that owns an address at layer 2, or "". By default, no node owns one.
	Owner func(netip.Addr) string
	// Shares divides the container's memory in each Update and Follow.
	Shares Shares

	cluster *cluster.State

	started   time.Time               // when Update was called first
	kernels   map[string]kernel       // of the members, by node
	settled   map[string]bool         // whether each of them may serve new connections
	exits     []string                // see SetExits
	peers     map[string]peer         // the other nodes that may be alive
	lastLinks []steering.Link         // of the last Table
	holders   map[netip.Addr]*holders // of each address
	cordons   cordons
	earlier   earlierRules
	ports     sourcePorts

	// These last from one readNodes to the next.
	basis    basis
	search   search
	nodesDue time.Time // when they change although nothing happens; zero for never

	timers timers
}

// New returns a Planner that reads a State.
func New(cluster *cluster.State) *Planner {
	return &Planner{Owner: func(netip.Addr) string { return "" }, Shares: newShares(), cluster: cluster,
		kernels: map[string]kernel{}, holders: map[netip.Addr]*holders{}}
}

// SetExits sets the interfaces of this node's default routes.
func (s *Planner) SetExits(names []string) { s.exits = names }

// resetTime is how long after the loss of a node most of its clients have sent a packet, for which a search finds nothing.
const resetTime = 10 * time.Second

// Update returns what this node has to know to steer connections, and when to call Update or Follow although nothing happens; zero for
// never. A second call at the same time returns the same table.
func (s *Planner) Update(now time.Time) (t steering.Table, wake time.Time) {
	s.readNodes(now)
	s.timers = timers{}
	planned := slices.Collect(maps.Keys(s.holders)) // their Services may be gone
	entries := s.plan(slices.AppendSeq(planned, maps.Keys(s.cluster.Holders)), now)
	t = s.basis.frame
	t.Put(entries)
	return t, s.wake()
}

// readNodes evaluates all that does not depend on an address.
func (s *Planner) readNodes(now time.Time) {
	nodes := alarm{now: now}
	if s.started.IsZero() {
		s.started = now
	}
	s.settled = s.updateKernels(now, nodes.soon)
	s.updateCordons(now, nodes.soon)
	s.updatePeers(now, nodes.soon)
	s.earlier.update(s.peers, now, nodes.soon)
	if !s.cluster.Steady {
		nodes.soon(s.cluster.Reunited.Add(cluster.PartingTime))
	}
	nodes.soon(s.cluster.Lost.At.Add(resetTime))
	s.lastLinks = s.links()
	s.search = s.newSearch(now, nodes.soon)
	s.basis, s.nodesDue = s.newBasis(s.frame(now)), nodes.at
}

// frame returns a Table without addresses.
func (s *Planner) frame(now time.Time) steering.Table {
	t := steering.Table{
		Self: s.cluster.Self, Memory: s.Shares.Memory, Nodes: slices.Sorted(maps.Keys(s.cluster.Nodes)),
		Links: s.lastLinks, NodeLost: now.Before(s.cluster.Lost.At.Add(resetTime)), FindsFlows: s.cluster.FindsFlows,
		Away: s.away(), RewrittenAt: s.cluster.RewrittenAt, NodeAddresses: s.nodeAddresses(),
	}
	for _, m := range s.cluster.Unattended {
		t.Unattended = append(t.Unattended, m.Node)
	}
	return t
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
