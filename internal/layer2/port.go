package layer2

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"sync"
	"time"

	"heraldlb.io/herald/internal/idle"
	"heraldlb.io/herald/internal/netmon"
	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/sockets"
)

// port announces addresses on one interface. It has a socket for each protocol, the addresses for which it answers, and
// the queue of its announcements and probes. If the interface's index, name or MAC changes, a new port replaces it.
type port struct {
	link    netmon.Link
	config  Config
	metrics *series
	node    *node
	hooks   hooks

	sockets [protocols]Socket // nil if not open; guarded by mu
	running sync.WaitGroup

	mu           sync.RWMutex
	allMulticast bool // the interface receives all groups
	addrs        map[netip.Addr]state
	conflicts    map[netip.Addr]*conflict // of these
	checks       checks
	inquiries    map[netip.Addr]*inquiry
	suspects     suspects
	queue        *queue
	own          []netip.Prefix // this node's own addresses on the interface; replaced, never changed
	lastRun      time.Time      // when the port last ran
	linkWatch

	reading sync.Mutex   // guards polled, polls and closed; it is locked before mu
	polled  PolledSocket // for packets that are sent to this host alone; nil if not open
	polls   protocol     // of polled
	closed  bool

	groups *groups
	// Guarded by the announcer's lock.
	filters [protocols]sockets.AddressFilter
	faults  [protocols]*fault // why sockets are not open; nil if they are

	wake chan struct{} // the queue has an earlier entry
	end  func()        // stops the port's goroutines, without waiting
	done chan struct{}
}

// hooks notify the port's announcer. They are called from the port's own goroutines and must not call the port.
type hooks struct {
	failed   func(*port, protocol, error)        // a socket failed
	refused  func(error)                         // groups cannot be joined
	conflict func(c Conflict, begins bool)       // a conflict began or ended
	link     func(before, now network.LinkState) // the state of the link changed
	changed  func()                              // answers, silent suspects, checked addresses or conflicts changed
}

// state is how a port treats one of its addresses.
type state struct {
	mac       MAC  // the MAC in the port's answers: its own, or that of an absent node
	standIn   bool // mac is an absent node's
	probing   bool // it is not used yet
	unchecked bool // it was not found free before witnesses
}

// placement adds an address to a port.
type placement struct {
	addr netip.Addr
	state
}

// newPort returns a port without sockets. known are the neighbors of the interface's previous port.
func newPort(l netmon.Link, c Config, m *series, n *node, known neighbors, h hooks) *port {
	ctx, cancel := context.WithCancel(context.Background())
	p := &port{
		link:      l,
		config:    c,
		metrics:   m,
		node:      n,
		hooks:     h,
		addrs:     map[netip.Addr]state{},
		conflicts: map[netip.Addr]*conflict{},
		checks:    checks{trials: map[netip.Addr]*trial{}},
		inquiries: map[netip.Addr]*inquiry{},
		own:       l.Own,
		linkWatch: linkWatch{neighbors: known, notify: h.link},
		lastRun:   time.Now(),
		groups:    newGroups(l.Index),
		wake:      make(chan struct{}, 1),
		done:      make(chan struct{}),
	}
	p.queue = p.newQueue()
	p.reported = p.linkState()
	p.end = cancel
	go p.send(ctx)
	p.running.Go(func() { p.groups.run(ctx, p.handleJoinError, p.handleManyGroups) })
	return p
}

func (p *port) newQueue() *queue {
	q := newQueue(p.config, tenth)
	q.backlog = p.backlog
	return q
}

// backlog reports whether a socket has received frames that were not handled yet. Called with the lock held.
func (p *port) backlog() bool {
	return slices.ContainsFunc(p.sockets[:], func(s Socket) bool { return s != nil && s.Unread() })
}

// open opens the socket of a protocol and starts answering. It announces the port's addresses of that family.
func (p *port) open(proto protocol) error {
	s, err := p.config.System.Open(p.link, proto.etherType(), proto.program(&p.filters[proto]))
	if err != nil {
		return err
	}
	p.mu.Lock()
	if proto == protocolNDP && p.allMulticast {
		if err := s.AllMulticast(); err != nil {
			p.mu.Unlock()
			s.Close()
			return err
		}
	}
	p.sockets[proto] = s
	for addr, st := range p.addrs {
		if protocolOf(addr) == proto {
			p.enqueue(addr, st)
		}
	}
	p.mu.Unlock()
	p.running.Go(func() { p.dropSocket(proto, s, s.Read(p.handler())) })
	return nil
}

// dropSocket gives up a socket that failed, unless it was replaced or closed already.
func (p *port) dropSocket(proto protocol, s Socket, err error) {
	p.mu.Lock()
	current := p.sockets[proto] == s
	if current {
		p.sockets[proto] = nil
		p.metrics.closeSocket(proto, s)
	}
	p.mu.Unlock()
	if current {
		p.hooks.failed(p, proto, err)
	}
}

// stop ends announcements and answers without waiting. It returns the neighbors for the interface's next port.
func (p *port) stop() neighbors {
	p.end()
	p.mu.Lock()
	defer p.mu.Unlock()
	clear(p.addrs)
	return p.neighbors.remembered()
}

func (p *port) setOwn(own []netip.Prefix) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.own = own
}

// close closes the sockets after stop, and waits until all goroutines of the port have ended.
func (p *port) close() {
	p.mu.Lock()
	for proto, s := range p.sockets {
		if s != nil {
			p.sockets[proto] = nil
			p.metrics.closeSocket(protocol(proto), s)
		}
	}
	p.mu.Unlock()
	p.reading.Lock()
	if p.polled != nil {
		p.polled.Close()
	}
	p.polled, p.closed = nil, true
	p.reading.Unlock()
	p.running.Wait()
	<-p.done
}

func (p *port) socket(proto protocol) Socket {
	p.mu.RLock()
	defer p.mu.RUnlock()
	return p.sockets[proto]
}

// update adds and removes addresses. The port answers for them, or no longer does, when update returns. An address that
// is already there in the same state is left alone.
func (p *port) update(add []placement, remove []netip.Addr) {
	var listen []netip.Addr
	for _, a := range add {
		listen = append(listen, a.addr)
	}
	p.listen(listen, true, true) // before an announcement causes requests

	now := time.Now()
	var gone []netip.Addr
	changed := false
	p.mu.Lock()
	p.recordRun(now)
	for _, addr := range remove {
		if _, ok := p.addrs[addr]; ok {
			gone = append(gone, addr)
		}
		changed = changed || p.conflicts[addr] != nil
		delete(p.addrs, addr)
		delete(p.checks.trials, addr)
		delete(p.conflicts, addr)
		p.queue.remove(subject{addr: addr})
	}
	freeBefore := len(p.checks.free)
	for _, a := range add {
		p.add(a.addr, a.state)
	}
	changed = changed || len(p.checks.free) > freeBefore
	p.mu.Unlock()
	if changed {
		p.hooks.changed()
	}

	p.listen(gone, false, true)
}

// add adds an address or changes its state. Called with the lock held.
func (p *port) add(addr netip.Addr, st state) {
	old, have := p.addrs[addr]
	isRequested := st.unchecked
	if have { // a stand-in that becomes the owner need not probe; an address that another host has still does
		st.probing, st.unchecked = old.probing, old.unchecked
	} else {
		st.unchecked = isRequested && !p.config.NoProbes
		st.probing = st.unchecked
	}
	if isRequested && !st.probing && !st.unchecked {
		p.checks.free = append(p.checks.free, addr)
	}
	if have && old == st {
		return
	}
	p.addrs[addr] = st
	if st.standIn && !st.probing {
		delete(p.conflicts, addr)
	}
	p.enqueue(addr, st)
}

// listen makes the kernel pass on packets about addresses, or no longer if on is false and the port does not need them.
// If answer is set, it also joins or leaves the groups for requests.
func (p *port) listen(addrs []netip.Addr, on, answer bool) {
	var changed [protocols]bool
	var groups []groupChange
	for _, addr := range addrs {
		proto := protocolOf(addr)
		if on {
			changed[proto] = p.filters[proto].Add(addr) || changed[proto]
		} else if !p.knows(addr) {
			changed[proto] = p.filters[proto].Remove(addr) || changed[proto]
		}
		if proto == protocolNDP && answer {
			groups = append(groups, groupChange{addr, !on})
		}
	}
	p.groups.change(groups...)
	for proto, changed := range changed {
		if changed {
			p.updateFilter(protocol(proto))
		}
	}
}

// handleJoinError is called if the interface can join no group, for example because IPv6 is disabled on it. The
// interface then receives all groups, which helps behind switches without MLD snooping.
func (p *port) handleJoinError(err error) { p.hooks.refused(errors.Join(err, p.receiveAllGroups())) }

// handleManyGroups is called if the interface has joined more groups than its hardware may be able to filter.
func (p *port) handleManyGroups() {
	if err := p.receiveAllGroups(); err != nil {
		p.hooks.refused(err)
	}
}

// receiveAllGroups makes the interface receive all groups from now on.
func (p *port) receiveAllGroups() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.allMulticast {
		return nil
	}
	p.allMulticast = true
	if s := p.sockets[protocolNDP]; s != nil { // otherwise, open does it
		return s.AllMulticast()
	}
	return nil
}

func (p *port) updateFilter(proto protocol) {
	s := p.socket(proto)
	if s == nil {
		return // it gets the filter when it is opened
	}
	if err := s.SetFilter(proto.program(&p.filters[proto])); err != nil {
		p.dropSocket(proto, s, err)
	}
}

func (p *port) knows(addr netip.Addr) bool {
	p.mu.RLock()
	defer p.mu.RUnlock()
	_, has := p.addrs[addr]
	_, asks := p.inquiries[addr]
	return has || asks || slices.Contains(p.suspects.addresses(), addr)
}

// enqueue queues an address's probes or announcements. Called with the lock held.
func (p *port) enqueue(addr netip.Addr, st state) {
	switch {
	case p.node.quiesced.Load():
		return
	case st.probing:
		p.queue.probe(subject{addr: addr}, time.Now(), p.conflicts[addr].probesToEnd(p.node), false)
	case st.standIn && p.node.missesAny(): // such a node may have taken the address while nobody answered
		p.queue.probe(subject{addr: addr}, time.Now(), 1, true)
	case st.standIn:
		p.queue.keep(addr, time.Now())
	default:
		p.queue.add(addr, time.Now())
	}
	p.wakeSender()
}

func (p *port) wakeSender() { idle.Notify(p.wake) }

func (p *port) changeQueue(change func(*queue, time.Time)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	change(p.queue, time.Now())
	p.wakeSender()
}

// quiesce ends all announcements and probes, but not answers. Addresses that are still probed for stay unused.
func (p *port) quiesce() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.queue = p.newQueue()
}

// waiting returns the number of addresses whose announcements or probes are delayed by the rate limit.
func (p *port) waiting(now time.Time) int {
	p.mu.RLock()
	defer p.mu.RUnlock()
	return p.queue.waiting(now)
}

// unusedAddresses returns the addresses that are still probed for, or that another host has.
func (p *port) unusedAddresses() (out []netip.Addr) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	for addr, st := range p.addrs {
		if st.probing {
			out = append(out, addr)
		}
	}
	return out
}

// potential returns the interface as if its sockets were open. Addresses are added to a port before its sockets work.
func (p *port) potential() Interface {
	return Interface{Name: p.link.Name, ARP: true, NDP: true, Subnets: p.link.Subnets, Secondary: p.link.Secondary}
}

// announceable returns the interface with the protocols and subnets for which it can announce addresses now.
func (p *port) announceable() Interface {
	p.mu.RLock()
	defer p.mu.RUnlock()
	i := Interface{
		Name: p.link.Name,
		MAC:  p.link.MAC,
		ARP:  p.sockets[protocolARP] != nil,
		NDP:  p.sockets[protocolNDP] != nil,
		Link: p.linkState(),

		PortMACs: p.link.PortMACs, Deprecated: p.link.Deprecated, Secondary: p.link.Secondary,
	}
	for _, own := range p.own {
		switch a := own.Addr(); {
		case !a.IsGlobalUnicast():
		case a.Is4() && !i.IPv4.IsValid():
			i.IPv4 = a
		case a.Is6() && !i.IPv6.IsValid():
			i.IPv6 = a
		}
	}
	for _, s := range p.link.Subnets {
		if s.Addr().Is4() && i.ARP || s.Addr().Is6() && i.NDP {
			i.Subnets = append(i.Subnets, s)
		}
	}
	return i
}
