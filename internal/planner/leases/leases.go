// Package leases decides which of the DHCP leases that the controller lists this node asks for, and on which interface.
// All nodes compute the same order:
//
//	to renew a lease        the owner of its address, because only it can keep pings from confusing the server.
//	                        Two other nodes assist if it gets no answer
//	to get or release one   three nodes, in turns
//
// The package never moves a lease to another network by itself: the controller decides that.
package leases

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/election"
	"heraldlb.io/herald/internal/network"
)

const (
	// turnTime is how long each node has to get or release a lease before the next one asks too. The first may be cut off
	// from the API server, or on a network without a server. dnsmasq needs 19 s for many leases at once.
	turnTime = 25 * time.Second
	// maxAskers is how many nodes ask for one lease.
	maxAskers = 3
	// routeInterval is how often a node without a network for a lease reads its default route again.
	routeInterval = 5 * time.Second
	// cleanupTime is how long a node tries to release a lease that is no longer listed.
	cleanupTime = 5 * time.Minute
)

// Planner has the tasks of one node.
type Planner struct {
	node  string
	state *cluster.State
	owner func(netip.Addr) string

	tasks map[network.MAC]*task
	// These are valid during an Update.
	networks networks
	now      time.Time
	wake     time.Time
}

// New returns the Planner of a node. owner returns the node that owns an address, or an empty text.
func New(node string, s *cluster.State, owner func(netip.Addr) string) *Planner {
	return &Planner{node: node, state: s, owner: owner}
}

// task is what this node does about one lease.
type task struct {
	config.Lease
	unlisted bool      // the controller has removed the lease
	since    time.Time // when the turns began

	request  *network.LeaseRequest // nil if this node does not ask
	obstacle network.LeaseResult   // what this node reports about the lease's network, if it has a State
}

// Idle reports whether there are no leases.
func (p *Planner) Idle() bool { return len(p.state.Config.Leases)+len(p.tasks) == 0 }

// Update returns all requests of this node, and when to call it again although nothing happens; zero for never. uplinks
// returns the interfaces of this node's IPv4 default routes.
func (p *Planner) Update(now time.Time, uplinks func() []string) (map[network.MAC]network.LeaseRequest, time.Time) {
	before := p.tasks
	p.tasks, p.networks, p.now, p.wake = map[network.MAC]*task{}, networksOf(p.state, uplinks), now, time.Time{}
	for _, l := range p.state.Config.Leases {
		if mac := network.ParseMAC(l.MAC); mac.IsUnicast() {
			p.tasks[mac] = p.plan(l, cmp.Or(before[mac], &task{}))
		}
	}
	for mac, t := range before {
		if p.tasks[mac] == nil && p.cleanUp(t) {
			p.tasks[mac] = t
		}
	}
	requests := map[network.MAC]network.LeaseRequest{}
	for mac, t := range p.tasks {
		if t.request != nil {
			requests[mac] = *t.request
		}
	}
	return requests, p.wake
}

// plan returns the task for a listed lease.
func (p *Planner) plan(l config.Lease, before *task) *task {
	t := &task{Lease: l, since: p.now}
	if before.Addr == l.Addr && before.Released == l.Released && before.MoveTo == l.MoveTo {
		t.since = cmp.Or(before.since, p.now)
	}
	lost := p.networks.whyLost(l)
	if l.Addr.IsValid() && (lost == "" || !l.MoveTo.IsValid()) {
		p.askInSubnet(t)
	} else {
		p.askForNew(t)
	}
	if l.Released && t.request == nil && before.request != nil { // its last message may have renewed the lease
		p.askOn(t, before.request.On.Name)
	}
	if lost != "" && (t.request != nil || p.isFirst(l)) {
		t.obstacle = network.LeaseResult{State: v1beta1.LeaseSubnetLost, Message: lost}
	}
	return t
}

// askInSubnet renews or releases an address, whatever the advertisements say. It uses no other network: during an outage,
// the server there would move the Service.
func (p *Planner) askInSubnet(t *task) {
	can := func(node string) bool {
		return p.state.Members[node].Offers() && len(p.networks.inSubnet(node, t.Addr)) > 0
	}
	var nodes []string
	owner := p.owner(t.Addr)
	if can(owner) {
		nodes = append(nodes, owner)
	}
	if nodes == nil || t.Assist || t.Released { // most leases need no order, which is slow with many nodes
		nodes = append(nodes, p.inOrder(t.Lease, func(node string) bool { return node != owner && can(node) })...)
	}
	turn, own := slices.Index(nodes, p.node), p.networks.inSubnet(p.node, t.Addr)
	switch {
	case turn == 0, t.Released && p.isTurn(t, turn):
		t.ask(own[0], t.Addr)
	case t.Assist && turn > 0 && turn < maxAskers:
		t.ask(own[0], t.Addr)
		t.request.Action = network.RenewLease
	}
}

// askForNew asks on the network for new leases.
func (p *Planner) askForNew(t *task) {
	nodes := p.inOrder(t.Lease, func(node string) bool { return len(p.networks.candidates(node, t.Lease)) > 0 })
	reportsForAll := len(nodes) == 0 && p.isFirst(t.Lease)
	if !reportsForAll && !p.isTurn(t, slices.Index(nodes, p.node)) {
		return
	}
	if on, why := p.networks.forNew(p.node, t.Lease); why != "" {
		t.obstacle = network.LeaseResult{State: v1beta1.LeaseNoNetwork, Message: why}
		p.wakeAt(p.now.Add(routeInterval))
	} else {
		t.ask(on, netip.Addr{})
	}
}

// askOn asks on an interface of this node, if it still exists.
func (p *Planner) askOn(t *task, name string) {
	for _, i := range p.state.Members[p.node].Health.Interfaces {
		if i.Name == name {
			t.ask(i, t.Addr)
		}
	}
}

// cleanUp releases a lease that is no longer listed, and reports whether the task stays for that. A node that was frozen,
// or cut off from the API server, has renewed it after the release by another node.
func (p *Planner) cleanUp(t *task) bool {
	if !t.unlisted {
		t.unlisted, t.Released, t.since = true, true, p.now
	}
	// Herald may be installed again, and a lost list is restored.
	stillNeeded := !p.state.Config.HasPool(t.Pool) || len(p.state.Holders[t.Addr]) > 0
	if t.request == nil || stillNeeded || p.isPast(t.since.Add(cleanupTime)) {
		return false
	}
	p.askOn(t, t.request.On.Name)
	return t.request.Action == network.ReleaseLease
}

func (t *task) ask(on network.Interface, addr netip.Addr) {
	if t.Released {
		t.request = &network.LeaseRequest{Action: network.ReleaseLease, On: on, Addr: t.Addr}
	} else {
		t.request = &network.LeaseRequest{On: on, Hostname: t.Hostname, Addr: addr, Declined: t.Declined}
	}
}

// inOrder returns the nodes that can ask for a lease, in the order of their turns.
func (p *Planner) inOrder(l config.Lease, can func(node string) bool) (nodes []string) {
	for name, m := range p.state.Members {
		if m.Offers() && can(name) {
			nodes = append(nodes, name)
		}
	}
	rank := func(node string) uint64 { return election.Mix(election.HashName(node + l.MAC)) }
	slices.SortFunc(nodes, func(x, y string) int { return cmp.Or(cmp.Compare(rank(x), rank(y)), cmp.Compare(x, y)) })
	return nodes
}

// isFirst reports whether this node is the one that reports why no node can ask for a lease.
func (p *Planner) isFirst(l config.Lease) bool {
	return slices.Index(p.inOrder(l, func(string) bool { return true }), p.node) == 0
}

// isTurn reports whether the turn with this number has begun.
func (p *Planner) isTurn(t *task, turn int) bool {
	return turn >= 0 && turn < maxAskers && p.isPast(t.since.Add(time.Duration(turn)*turnTime))
}

// isPast reports whether a time has come. If not, it asks for an Update then.
func (p *Planner) isPast(at time.Time) bool {
	p.wakeAt(at)
	return !p.now.Before(at)
}

func (p *Planner) wakeAt(at time.Time) {
	if p.now.Before(at) && (p.wake.IsZero() || at.Before(p.wake)) {
		p.wake = at
	}
}
