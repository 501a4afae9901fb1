package layer2

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-kit/log"
	"github.com/go-kit/log/level"
	"github.com/prometheus/client_golang/prometheus"

	"heraldlb.io/herald/internal/idle"
	"heraldlb.io/herald/internal/netmon"
	"heraldlb.io/herald/internal/network"
)

// Announcer announces addresses on the node's interfaces. Its methods are safe for concurrent use, before Run and after
// it. None of them waits for the network.
type Announcer struct {
	config  Config
	logger  log.Logger
	metrics *series
	kick    chan struct{} // requests a reconciliation
	changed chan struct{}

	monitor Monitor
	node    node
	watched atomic.Pointer[[]*port] // the ports; replaced, never changed

	mu            sync.Mutex
	announced     map[netip.Addr]Scope    // as last set
	unchecked     map[netip.Addr]struct{} // of these, those that are not known to be free
	named         []string
	ports         map[int]*port // by interface index
	listErr       error         // why the interfaces could not be listed
	published     []Interface
	attached      []string // see Attached; replaced, never changed
	questions     []Question
	suspects      map[Neighbor]Suspect
	peerLinks     []Interface              // see SetPeers
	peers         []MAC                    // nil until SetPeers is called
	formerPeers   map[MAC]time.Time        // former peers, and until when they still count as peers
	macs          []MAC                    // of this node
	interfaces    map[int]netmon.Interface // all of the node, by index; replaced, never changed
	lastNeighbors map[int]neighbors        // of interfaces that are not usable now, by index
	closing       sync.WaitGroup           // of ports
}

// New returns an Announcer that announces nothing and knows no interfaces until Run is called.
func New(c Config, logger log.Logger, reg prometheus.Registerer) *Announcer {
	a := &Announcer{
		config:        c.withDefaults(),
		logger:        logger,
		kick:          make(chan struct{}, 1),
		changed:       make(chan struct{}, 1),
		announced:     map[netip.Addr]Scope{},
		unchecked:     map[netip.Addr]struct{}{},
		formerPeers:   map[MAC]time.Time{},
		ports:         map[int]*port{},
		lastNeighbors: map[int]neighbors{},
		listErr:       errors.New("the interfaces have not been listed yet"),
	}
	hooks := netmon.Hooks{Uses: a.uses, LinksChanged: a.reconcileSoon, AddressesChanged: a.notify}
	a.monitor = a.config.System.Monitor(logger, hooks)
	a.node.addresses = a.monitor.Addresses()
	a.metrics = newSeries(reg)
	a.registerLive(reg)
	return a
}

// Set makes the node announce these addresses and no others. It may be called again with the same.
//
// An address that is new, or new on an interface, is announced and answered for at once. If its scope requests a probe,
// the probe comes first. An address whose scope has not changed is left alone.
//
// If the scope makes this node a stand-in, requests are answered with the absent node's MAC. The neighbors know that MAC
// already, so the first announcements are left out. All later ones are sent as for an address of this node.
//
// After Set has returned, requests for other addresses are not answered, and nothing more is sent about them.
func (a *Announcer) Set(announced map[netip.Addr]Scope) {
	a.mu.Lock()
	defer a.mu.Unlock()
	var fresh, gone []netip.Addr
	for addr, scope := range announced {
		if old, ok := a.announced[addr]; !ok || !old.Equal(scope) {
			a.announced[addr] = scope
			fresh = append(fresh, addr)
			if scope.Probe {
				a.unchecked[addr] = struct{}{}
			}
		}
	}
	for addr := range a.announced {
		if _, stays := announced[addr]; !stays {
			gone = append(gone, addr)
			delete(a.announced, addr)
			delete(a.unchecked, addr)
		}
	}
	slices.SortFunc(fresh, netip.Addr.Compare)
	for _, p := range a.ports {
		a.applyScopes(p, fresh, gone)
	}
}

// applyScopes adds addresses to a port or removes them, as their scopes say. It also removes the withdrawn ones.
func (a *Announcer) applyScopes(p *port, addrs, withdraw []netip.Addr) {
	on := p.potential()
	remove := slices.Clone(withdraw)
	var add []placement
	for _, addr := range addrs {
		scope := a.announced[addr]
		_, unchecked := a.unchecked[addr]
		mac := p.link.MAC
		if scope.IsStandIn() {
			mac = standInMAC(scope, p.link.Name, p.link.Subnets)
		}
		// A stand-in that does not know the absent node's MAC cannot answer. Its own MAC would move the address.
		if scope.Includes(on, addr) && (mac.IsUnicast() || !scope.IsStandIn()) {
			add = append(add, placement{addr, state{mac: mac, standIn: scope.IsStandIn(), unchecked: unchecked}})
		} else {
			remove = append(remove, addr)
		}
	}
	p.update(add, remove)
}

// Use names interfaces that get sockets even if they have no subnet. All others need a subnet.
func (a *Announcer) Use(interfaces []string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if slices.Equal(a.named, interfaces) {
		return
	}
	a.named = slices.Clone(interfaces)
	a.reconcileSoon()
}

// FollowRouters sets whether to find out which IPv6 subnets routers no longer advertise.
func (a *Announcer) FollowRouters(follow bool) { a.monitor.FollowRouters(follow) }

// peerMemory is how long the MACs of a former peer still count as a peer's. A node that was declared dead but is alive
// answers until it learns who has its addresses. A node that restarts is heard on the link before it joins the cluster.
const peerMemory = time.Hour

// SetPeers sets the other nodes' interfaces. Their claims to this node's addresses are not conflicts: gossip
// settles who owns an address, and one of them may stand in for this node. The list should include nodes whose speakers
// are away. Conflict detection is off until SetPeers is called.
func (a *Announcer) SetPeers(interfaces []Interface) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.peers != nil && slices.EqualFunc(interfaces, a.peerLinks, Interface.Equal) {
		return
	}
	a.peerLinks = interfaces
	for _, p := range a.ports {
		p.setPeers(interfaces)
	}
	peers := []MAC{} // never nil
	for _, i := range interfaces {
		peers = append(peers, i.MACs()...)
	}
	slices.SortFunc(peers, func(x, y MAC) int { return bytes.Compare(x[:], y[:]) })
	peers = slices.Compact(peers)
	if a.peers != nil && slices.Equal(peers, a.peers) {
		return
	}
	now := time.Now()
	maps.DeleteFunc(a.formerPeers, func(_ MAC, until time.Time) bool { return now.After(until) })
	for _, mac := range a.peers {
		a.formerPeers[mac] = now.Add(peerMemory)
	}
	a.peers = peers
	a.updateRoster()
	for _, p := range a.ports {
		p.recheckConflicts()
	}
}

// AddFormerPeers makes MACs count as those of former peers, unless SetPeers names them. It is for nodes that were lost before
// this speaker could meet them.
func (a *Announcer) AddFormerPeers(macs []MAC) {
	if len(macs) == 0 {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, mac := range macs {
		a.formerPeers[mac] = time.Now().Add(peerMemory)
	}
	a.updateRoster()
}

// updateRoster passes the nodes' MACs to the ports. Called with the lock held.
func (a *Announcer) updateRoster() {
	r := &roster{own: map[MAC]struct{}{}, there: a.peers}
	for _, mac := range a.macs {
		r.own[mac] = struct{}{}
	}
	if a.peers != nil {
		r.peers = maps.Clone(a.formerPeers)
		for _, mac := range a.peers {
			r.peers[mac] = time.Time{}
		}
	}
	a.node.roster.Store(r)
}

// SetMinority sets whether this node sees only a minority of the cluster. It then gives up an address when a peer
// probes for it. Its own probes have a form that other nodes do not mistake for such a request.
func (a *Announcer) SetMinority(minority bool) { a.node.minority.Store(minority) }

// SetUnmet sets whether gossip lacks a node that this speaker has never met. A host with an unknown MAC may then be that node.
// It is no witness, and a minority gives way to it as to a peer.
func (a *Announcer) SetUnmet(unmet bool) { a.node.unmet.Store(unmet) }

// SetRouters sets the addresses of the routers with which this node has BGP sessions. On a link without a gateway, they show that
// it still works when the other nodes no longer answer.
func (a *Announcer) SetRouters(routers []netip.Addr) { a.node.routers.Store(&routers) }

// Conflicts returns the addresses of this node that other hosts currently claim, sorted by address and interface.
// Changed is signaled when the result may be different.
func (a *Announcer) Conflicts() []Conflict {
	a.mu.Lock()
	defer a.mu.Unlock()
	var out []Conflict
	for _, p := range a.ports {
		out = p.listConflicts(out)
	}
	slices.SortFunc(out, func(x, y Conflict) int {
		return cmp.Or(x.Addr.Compare(y.Addr), strings.Compare(x.Interface, y.Interface))
	})
	return out
}

// handleConflict is called by ports when a conflict begins and when it ends.
func (a *Announcer) handleConflict(c Conflict, begins bool) {
	defer a.notify()
	if !begins {
		level.Info(a.logger).Log("msg", "the other host no longer uses the address", "ip", c.Addr, "mac", c.MAC, "if", c.Interface)
		return
	}
	a.metrics.conflicts.Inc()
	msg := "a host outside the cluster claims an address of this node; defending it"
	switch {
	case c.Held && a.node.originOf(c.MAC) == peer:
		msg = "another node of the cluster answers for the address; it is not announced here until that node stops"
	case c.Held:
		msg = "a host outside the cluster has the address; it is not announced until the host is gone"
	}
	level.Warn(a.logger).Log("msg", msg, "ip", c.Addr, "mac", c.MAC, "if", c.Interface)
}

// handleLink is called by ports when the state of their link has changed.
func (a *Announcer) handleLink(ifname string, before, now network.LinkState) {
	go func() { // the port must not wait for a caller that is closing it
		switch {
		case now == network.LinkSilent:
			level.Warn(a.logger).Log("msg", "no neighbor answers on the interface anymore: check its cable, switch port and VLAN", "if", ifname)
		case now == network.LinkIsland:
			level.Warn(a.logger).Log("msg", "neither the gateway nor the nodes that hear it answer: check the uplink of the switch", "if", ifname)
		case before.Failed():
			level.Info(a.logger).Log("msg", "neighbors answer on the interface again", "if", ifname)
		}
		a.mu.Lock()
		defer a.mu.Unlock()
		a.publish()
	}()
}

// Remind announces all addresses again, soon. A node that could not be reached may have announced them too, and
// neighbors would use its MAC until the next refresh.
func (a *Announcer) Remind() {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, p := range a.ports {
		p.changeQueue((*queue).remind)
	}
}

// Repeat announces some of this node's addresses again at once, as if they had just arrived.
func (a *Announcer) Repeat(addrs []netip.Addr) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, p := range a.ports {
		p.changeQueue(func(q *queue, now time.Time) { q.restartAnnouncements(addrs, now) })
	}
}

// Quiesce ends all announcements for good. Requests are still answered. A node that is being drained answers until it
// withdraws its addresses, but must not announce them after their new owner did.
func (a *Announcer) Quiesce() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.node.quiesced.Store(true)
	for _, p := range a.ports {
		p.quiesce()
	}
}

// Interfaces returns the interfaces on which addresses can be announced now, sorted by name.
func (a *Announcer) Interfaces() []Interface {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.published
}

// Attached returns the names of the interfaces that are or were usable, sorted. Unlike Interfaces, it includes those that
// are down or have no carrier. It omits those that no longer exist, and those that are now ports of a bridge or bond.
func (a *Announcer) Attached() []string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.attached
}

// Changed receives a value when Interfaces, Attached, Conflicts, Answers or KernelAddresses may return something new.
// Several changes may be signaled by one value.
func (a *Announcer) Changed() <-chan struct{} { return a.changed }

func (a *Announcer) notify() { idle.Notify(a.changed) }

// Ready returns why this node cannot announce addresses, or nil if it can.
func (a *Announcer) Ready() error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.listErr != nil {
		return fmt.Errorf("layer 2: %w", a.listErr)
	}
	var errs []error
	for _, p := range a.ports {
		for proto, f := range p.faults {
			if f != nil {
				errs = append(errs, fmt.Errorf("layer 2: %s on %s: %w", protocol(proto), p.link.Name, f.err))
			}
		}
	}
	slices.SortFunc(errs, func(x, y error) int { return strings.Compare(x.Error(), y.Error()) })
	if len(errs) == 0 && len(a.published) == 0 {
		return errors.New("layer 2: no interface is up with carrier and a subnet, so nothing can be announced")
	}
	return errors.Join(errs...)
}

// Run follows the interfaces until ctx is done. It then closes all sockets.
func (a *Announcer) Run(ctx context.Context) {
	var watching sync.WaitGroup
	watching.Go(func() { a.monitor.Run(ctx) })
	watching.Go(func() { a.watchNeighbors(ctx) })
	a.reconcileLoop(ctx)
	watching.Wait()
	a.closeAll()
}

func (a *Announcer) closeAll() {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, index := range slices.Collect(maps.Keys(a.ports)) {
		a.closePort(index)
	}
	a.publish()
	a.closing.Wait()
}
