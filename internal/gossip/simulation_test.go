package gossip

import (
	"container/heap"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"sync/atomic"
	"time"

	"github.com/go-kit/log"
	"github.com/hashicorp/memberlist"
	"github.com/prometheus/client_golang/prometheus"
)

// simulation is a ring on a simulated network, for the virtual time of package synctest. Its members have the real detector,
// but no memberlist. Without further settings, each message arrives immediately.
type simulation struct {
	rings   map[string]*Ring
	dead    map[string]bool
	cut     func(from, to string) bool // reports whether a packet is lost on this way
	delay   func() time.Duration       // of a packet
	replays bool                       // the last message of each dead member arrives again and again

	sent, woken int            // packets, and timers that have fired
	handled     map[string]int // the packets that each member has sent or received
	probes      atomic.Int64   // TCP connections that members have tried
	suspicions  int            // reports to all members
	losses      []time.Time    // when a member has lost another one

	began  time.Time
	events events
	timers map[string]time.Time // for when each member has an event
	last   map[string][]byte    // the last message of each member
}

// event is a packet that arrives at a member or, without one, the member's timer.
type event struct {
	at     time.Duration // since the simulation began
	ring   *Ring
	packet []byte
}

type events []event

func (e events) Len() int           { return len(e) }
func (e events) Less(i, j int) bool { return e[i].at < e[j].at }
func (e events) Swap(i, j int)      { e[i], e[j] = e[j], e[i] }
func (e *events) Push(x any)        { *e = append(*e, x.(event)) }
func (e *events) Pop() any {
	last := (*e)[len(*e)-1]
	*e = (*e)[:len(*e)-1]
	return last
}

func newSimulation(size int) *simulation {
	c := &simulation{
		rings:   map[string]*Ring{},
		dead:    map[string]bool{},
		cut:     func(string, string) bool { return false },
		delay:   func() time.Duration { return 0 },
		handled: map[string]int{},
		began:   time.Now(),
		timers:  map[string]time.Time{},
		last:    map[string][]byte{},
	}
	nodeDown := func(time.Duration, ...netip.AddrPort) bool {
		c.probes.Add(1)
		return false
	}
	var nodes []*memberlist.Node
	for i := range size {
		name := fmt.Sprintf("n%d", i)
		r := New(Config{Node: name, Answers: nodeDown}, log.NewNopLogger(), prometheus.NewRegistry())
		health := r.self.meta().encode(512)
		nodes = append(nodes, &memberlist.Node{Name: name, Addr: []byte{192, 0, 2, 1}, Port: 7947, DMax: speaksHeartbeats, Meta: health})
		c.rings[name] = r
	}
	for _, r := range c.rings {
		for _, n := range nodes {
			r.membership.NotifyJoin(n)
		}
		r.setReady(nil)
		c.schedule(0, r, nil)
	}
	return c
}

// disturb delays each packet by 0.1 to 2 ms, and loses a share of them.
func (c *simulation) disturb(random *rand.Rand, loss float64) {
	c.delay = func() time.Duration { return time.Duration(1+random.IntN(20)) * 100 * time.Microsecond }
	c.cut = func(string, string) bool { return random.Float64() < loss }
}

func (c *simulation) resetCounts() {
	c.sent, c.woken, c.suspicions, c.losses = 0, 0, 0, nil
	c.probes.Store(0)
	clear(c.handled)
}

func (c *simulation) schedule(after time.Duration, r *Ring, packet []byte) {
	heap.Push(&c.events, event{time.Since(c.began) + after, r, packet})
}

// run lets time pass.
func (c *simulation) run(d time.Duration) {
	if c.replays {
		for name := range c.dead {
			for _, r := range c.rings {
				c.schedule(0, r, c.last[name])
			}
		}
	}
	end := time.Since(c.began) + d
	for c.events[0].at <= end {
		e := heap.Pop(&c.events).(event)
		time.Sleep(e.at - time.Since(c.began))
		c.handle(e)
	}
	time.Sleep(end - time.Since(c.began))
}

// handle does what the goroutines of a Ring do for an event.
func (c *simulation) handle(e event) {
	r, name, now := e.ring, e.ring.cfg.Node, time.Now()
	if c.dead[name] {
		if e.packet == nil {
			c.schedule(r.tuning.heartbeat, r, nil) // in case it returns
		}
		return
	}
	if e.packet != nil {
		c.handled[name]++
		r.handleMessage(e.packet)
	} else if !now.Before(r.membership.timerAt) {
		c.fire(r, now)
	}
	for b := r.outbox.takeSuspected(); b != nil; b = r.outbox.takeSuspected() {
		c.suspicions++
		c.send(name, outgoing{b, r.others()})
	}
	for _, o := range r.outbox.takeHeartbeats() {
		c.send(name, o)
	}
	select {
	case peer := <-r.membership.differs:
		if !c.dead[peer.Name] && !c.cut(name, peer.Name) && !c.cut(peer.Name, name) {
			c.schedule(3*c.delay(), c.rings[peer.Name], r.fullState()) // after the handshake of TCP
			c.schedule(4*c.delay(), r, c.rings[peer.Name].fullState())
		}
	default:
	}
	if at := r.membership.timerAt; !at.Equal(c.timers[name]) {
		c.timers[name] = at
		c.schedule(max(0, at.Sub(now)), r, nil)
	}
}

// fire is the timer of a member.
func (c *simulation) fire(r *Ring, now time.Time) {
	size := func() int {
		r.mu.Lock()
		defer r.mu.Unlock()
		return len(r.members)
	}
	c.woken++
	delete(c.timers, r.cfg.Node)
	before := size()
	for _, o := range r.membership.due(now) {
		c.send(r.cfg.Node, o)
	}
	for range before - size() {
		c.losses = append(c.losses, now)
	}
}

func (c *simulation) send(from string, o outgoing) {
	for _, to := range o.to {
		c.sent++
		c.handled[from]++
		if !c.dead[to.Name] && !c.cut(from, to.Name) {
			c.last[from] = o.b
			c.schedule(c.delay(), c.rings[to.Name], o.b)
		}
	}
}

// detected reports whether the live members see exactly each other.
func (c *simulation) detected() bool {
	for name, r := range c.rings {
		if !c.dead[name] && len(r.Members()) != len(c.rings)-len(c.dead) {
			return false
		}
	}
	return true
}
