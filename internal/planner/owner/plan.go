package owner

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"time"

	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/election"
	"heraldlb.io/herald/internal/network"
)

// Planner decides which addresses this node owns: which ones it announces by ARP and NDP, claims, and probes for first. It has neither a clock nor a
// socket: its caller reports what happened, calls Step, and carries out the Plan. Step decides again only on addresses that a change can affect,
// and evaluates each node once per change and not once per address.
type Planner struct {
	cluster *cluster.State
	self    string

	// Harmless is true if nothing is announced, so that no probe is needed before a claim.
	Harmless bool

	joined  bool // this node has received the claims of its peers, and may claim
	started bool // Step was called since then

	addresses map[netip.Addr]*address
	scopes    map[netip.Addr]network.Scope // see Announced
	timed     map[*address]struct{}        // that have a wake
	dirty     map[netip.Addr]struct{}
	spread    *election.Spread
	answers   map[netip.Addr]network.Answer
	conflicts []network.Conflict

	doubting  map[*address]struct{}                // whose owner this node asks for a sign of life on the link
	stopped   map[string][]netip.Addr              // see Facts
	unheard   []string                             // see Facts.Suspected
	suspected []string                             // those of them whose speakers ran until then
	forecast  *election.Spread                     // the heirs if gossip loses them; nil until it is needed
	watched   map[network.Neighbor]network.Suspect // the Suspects of the last Plan
	silent    map[network.Neighbor]bool            // those of them that do not answer on the link

	misplacements

	lastMove string                   // the last value of SetMove
	moves    map[netip.Addr]time.Time // addresses that this node is still asked to take over, and until when
	resumed  map[netip.Addr]struct{}  // addresses that this node announced before its speaker was restarted, and that no node has claimed since
}

// New returns a Planner that reads a State.
func New(cluster *cluster.State) *Planner {
	return &Planner{
		cluster:   cluster,
		self:      cluster.Self,
		doubting:  map[*address]struct{}{},
		addresses: map[netip.Addr]*address{},
		scopes:    map[netip.Addr]network.Scope{},
		timed:     map[*address]struct{}{},
		spread:    election.NewSpread(),
		moves:     map[netip.Addr]time.Time{},
		resumed:   map[netip.Addr]struct{}{},
		dirty:     map[netip.Addr]struct{}{},

		misplacements: misplacements{state: cluster, misplaced: map[netip.Addr]*address{}},
	}
}

// Decision returns the last Decision on an address; the zero Decision if no Service holds it.
func (p *Planner) Decision(addr netip.Addr) Decision {
	if a := p.addresses[addr]; a != nil {
		return a.decision
	}
	return Decision{}
}

// Announced returns where this node answers for addresses, as their owner or as a stand-in. Callers must not change the map, nor use it after the next
// Plan.
func (p *Planner) Announced() map[netip.Addr]network.Scope { return p.scopes }

// Expected returns the node that will own an address if nothing else changes: the heir, without the time that it waits for its claim, or else the
// owner. Empty if no node can.
func (p *Planner) Expected(addr netip.Addr) string {
	return cmp.Or(p.spread.Heir(addr), p.Decision(addr).Owner)
}

// claim returns the claim that counts for an address.
func (p *Planner) claim(addr netip.Addr) election.Claim {
	if a := p.addresses[addr]; a != nil {
		return a.claim
	}
	return election.Claim{Addr: addr}
}

// address returns the record of an address, and adds it if there is none.
func (p *Planner) address(addr netip.Addr) *address {
	a := p.addresses[addr]
	if a == nil {
		a = &address{addr: addr, claim: election.Claim{Addr: addr}}
		p.addresses[addr] = a
	}
	return a
}

// Resume sets the addresses that this node announced before its speaker was restarted. It continues with those that no other node has claimed
// meanwhile.
func (p *Planner) Resume(addrs []netip.Addr) {
	for _, addr := range addrs {
		p.resumed[addr] = struct{}{}
	}
}

// SetJoined sets whether this node has received the claims of its peers. Until then it claims nothing and starts no announcement, but
// continues those that it has.
func (p *Planner) SetJoined(joined bool) {
	if joined && !p.joined {
		p.markAll()
	}
	p.joined = joined
}

// markAll marks all addresses for the next Plan.
func (p *Planner) markAll() {
	for addr := range p.cluster.Holders {
		p.mark(addr)
	}
}

// mark marks an address for the next Plan, which finds its candidates again.
func (p *Planner) mark(addr netip.Addr) {
	p.address(addr).electorate = nil
	p.dirty[addr] = struct{}{}
}

// Plan is what changed since the last Plan, and what is to be done about it.
type Plan struct {
	Decided []netip.Addr // again, for which an announcement may have changed although the Decision is the same
	Changes []Change
	Claims  []election.Claim // to be sent to the other nodes, after the changes were carried out
	Forget  []netip.Addr     // addresses whose claims are to be deleted
	Wake    time.Time        // when to call Step again although nothing happened; zero for never
	First   bool             // this node has just joined, so that it may already have announced the addresses before

	Questions []network.Question                   // to be probed on the link; sorted
	Suspects  map[network.Neighbor]network.Suspect // to be asked for a sign of life on the link

	// Announce are the addresses that this node answers for, and for which clients may have another node in their caches.
	Announce []netip.Addr

	// Dead is true if a node that gossip has lost was found to be dead: it does not answer on the link.
	Dead bool
}

// Change is a new Decision and the one before. For an address that is new or gone, one of them has only its Addr.
type Change struct {
	Old, New Decision
	// Taken is why this node has just claimed the address; empty if it has not.
	Taken  election.Reason
	From   string    // the node that had claimed it before
	Opened time.Time // when the first heir could claim it
}

// Facts is what the drivers have found out. The Planner owns the maps and slices.
type Facts struct {
	Answers   map[netip.Addr]network.Answer // to the Questions
	Silent    map[network.Neighbor]bool     // of the Suspects
	Checked   []netip.Addr                  // addresses that were found free since the last Step
	Conflicts []network.Conflict
	Suspected []string // members of which gossip hears neither the speaker nor the kernel; sorted

	// Stopped are the nodes that fail a Service while their speakers are away, with the addresses that they still serve; sorted.
	Stopped map[string][]netip.Addr
}

// Step decides on all addresses that a change can affect. The time must not be before that of the last call.
func (p *Planner) Step(now time.Time, in Facts) Plan {
	p.readAnswers(in.Answers)
	p.readSuspects(in.Suspected, in.Silent)
	p.readChecks(in.Checked, in.Conflicts)
	p.readStopped(in.Stopped)
	out := Plan{First: !p.started, Dead: p.markDead()}
	for a := range p.timed {
		if !a.wake.After(now) {
			p.dirty[a.addr] = struct{}{}
		}
	}
	addrs := slices.SortedFunc(maps.Keys(p.dirty), netip.Addr.Compare)
	for _, addr := range addrs {
		p.judge(p.addresses[addr], now)
	}
	for _, addr := range p.spread.Share() {
		if _, already := p.dirty[addr]; !already {
			addrs = append(addrs, addr)
		}
	}
	// Go never shrinks a map, and iterates over one that was large as slowly as if it still were. Therefore a new map replaces it.
	p.dirty = map[netip.Addr]struct{}{}
	for _, addr := range addrs {
		p.updateVacancy(p.addresses[addr], now)
		p.update(p.addresses[addr], now, &out)
	}
	out.Decided = addrs
	slices.SortFunc(out.Changes, func(x, y Change) int { return x.New.Addr.Compare(y.New.Addr) })
	if len(p.timed) == 0 {
		p.timed = map[*address]struct{}{}
	}
	if len(p.doubting) == 0 {
		p.doubting = map[*address]struct{}{}
	}
	for a := range p.timed {
		if out.Wake.IsZero() || a.wake.Before(out.Wake) {
			out.Wake = a.wake
		}
	}
	p.started = p.started || p.joined
	out.Questions = p.openQuestions()
	if out.Suspects = p.suspects(now); !maps.Equal(out.Suspects, p.watched) {
		p.watched, p.silent = out.Suspects, nil // that was the answer to other requests
	}
	return out
}

// Changed marks the addresses for the next Plan that a change of the cluster can affect.
func (p *Planner) Changed(c cluster.Changes) {
	for addr := range c.Addresses {
		p.mark(addr)
	}
	if c.Config || c.Subnets {
		p.markAll()
	}
	if len(c.Nodes) == 0 {
		return
	}
	for a := range p.timed {
		if a.vacant != nil || a.isToBePassedOn(p.self) || a.hasMisjudgedMajority(p.cluster, c.At) {
			p.dirty[a.addr] = struct{}{}
		}
	}
	p.markMisplaced(c.Nodes)
	if len(c.Eligible) == 0 {
		return
	}
	for addr, a := range p.addresses {
		if a.electorate != nil && (p.affects(c.Eligible, a) || a.reach == cluster.ReachAll && p.judge(a, c.At)) {
			p.dirty[addr] = struct{}{}
		}
	}
}

// affects reports whether the eligibility of these nodes certainly matters for an address.
func (p *Planner) affects(nodes map[string]struct{}, a *address) bool {
	_, own := nodes[p.self]
	_, claimant := nodes[a.claim.Node]
	if own || claimant || a.reach == cluster.ReachMixed || p.cluster.Members[a.decision.Owner].Away {
		return true
	}
	if a.reach == cluster.ReachSome {
		for name := range nodes {
			if some, _ := p.cluster.Serves(name, a.addr); some {
				return true
			}
		}
	}
	return false
}
