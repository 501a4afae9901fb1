package agent

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"reflect"
	"sync"
	"time"

	"github.com/go-kit/log"
	"github.com/go-kit/log/level"
	"github.com/prometheus/client_golang/prometheus"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/idle"
	"heraldlb.io/herald/internal/steering"
)

const (
	// retryInterval is the time between two attempts to connect to the socket, and during the first retryTime between two attempts to steer. A node that
	// starts may receive the rules of kube-proxy soon; others never do.
	retryInterval = time.Second
	retryTime     = time.Minute
	// silentAfter is how long the server may owe an answer. That is enough for the largest transaction, and for a restart.
	silentAfter = 3 * time.Second
	// outdatedAfter is longer than Kubernetes needs to restart a server that hangs, and leaves time to move addresses before
	// the rules expire.
	outdatedAfter = steering.Lasting / 2
)

// Client is the speaker's side. The health of the server is the age of the oldest request that it has not answered. A server
// that is gone and one that hangs are alike.
type Client struct {
	dial    func(context.Context) (net.Conn, error)
	logger  log.Logger
	changed chan struct{}
	wake    chan struct{} // there is a new request
	told    chan struct{} // the server knows of the ending
	metrics metrics

	mu       sync.Mutex
	table    revisedTable
	followed revision // the last one that the server has answered to
	counts   bool
	recount  bool // no request was sent since counts has changed
	leaving  steering.Leaving
	ending   steering.Ending
	answered steering.Status // as the last answer says
	owed     time.Time       // since when the server owes an answer; zero if it owes none
	aging    *time.Timer     // for when that changes the status
	gone     error           // why there is no connection; nil if there is one
	status   steering.Status
}

// NewClient returns a Client for the socket at a path.
func NewClient(path string, logger log.Logger, reg prometheus.Registerer) *Client {
	c := &Client{
		dial:     func(ctx context.Context) (net.Conn, error) { return new(net.Dialer).DialContext(ctx, "unix", path) },
		answered: steering.Status{Verdict: steering.Verdict{Works: true}}, // the rules of an earlier server may
		logger:   logger, metrics: newMetrics(reg),
		changed: make(chan struct{}, 1), wake: make(chan struct{}, 1), told: make(chan struct{}, 1),
	}
	c.status = c.answered
	c.aging = time.AfterFunc(silentAfter, func() { c.update(func() {}) })
	c.aging.Stop()
	return c
}

// Steer replaces the Table.
func (c *Client) Steer(t steering.Table) {
	c.update(func() {
		if c.table.replace(t) {
			c.answered.PortsElsewhere = nil
			idle.Notify(c.wake)
		}
	})
}

// Change changes the Table of Steer.
func (c *Client) Change(change steering.Change) {
	c.update(func() { c.table.change(change) })
	idle.Notify(c.wake)
}

// Count sets whether the connections that this node serves are counted every few seconds. A change discards the last count.
func (c *Client) Count(connections bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.counts != connections {
		c.counts, c.recount = connections, true
		c.answered.Counted, c.status.Counted = false, false
		idle.Notify(c.wake)
	}
}

// Preflight sets the addresses that would leave this node by choice. The Status then shows whether their traffic would survive.
func (c *Client) Preflight(leaving steering.Leaving) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !maps.Equal(c.leaving, leaving) {
		c.leaving = leaving
		idle.Notify(c.wake)
	}
}

// Leave tells the server why the speaker ends. It returns when the server knows that, or when ctx is done.
func (c *Client) Leave(ctx context.Context, why steering.Ending) {
	if why == steering.Restart {
		return
	}
	c.update(func() { c.ending = why })
	idle.Notify(c.wake)
	select {
	case <-c.told:
	case <-ctx.Done():
	}
}

// Status returns what is known of the server and its kernel.
func (c *Client) Status() steering.Status {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.status
}

// Changed receives a value when Status returns something else.
func (c *Client) Changed() <-chan struct{} { return c.changed }

// update makes a change with the lock held, and then updates the status.
func (c *Client) update(change func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	change()
	before := c.status
	c.status = c.aged()
	if reflect.DeepEqual(before, c.status) {
		return
	}
	c.metrics.steers(c.status)
	if silent := c.status.Phase == steering.Silent; silent && before.Phase != steering.Silent {
		level.Warn(c.logger).Log("msg", "this node no longer follows changes of steering", "err", c.status.Fault)
	} else if !silent && before.Phase == steering.Silent {
		level.Info(c.logger).Log("msg", "the steering container answers again")
	}
	idle.Notify(c.changed)
}

// aged returns the status at the age of the answer that the server owes, and sets the timer for its next change.
func (c *Client) aged() steering.Status {
	s, age, patience := c.answered, time.Since(c.owed), silentAfter
	if s.Phase == steering.Starting { // the containers of a pod start one after the other
		patience = outdatedAfter
	}
	if !c.owed.IsZero() && age > patience+time.Second && c.status.Phase != steering.Silent {
		c.owed, age = time.Now(), 0 // the timer is late: this process was suspended, and the answer may be waiting
	}
	switch {
	case c.owed.IsZero():
		c.aging.Stop()
		return s
	case age < patience:
		c.aging.Reset(patience - age)
		return s
	case age < outdatedAfter:
		c.aging.Reset(outdatedAfter - age)
	}
	message := "the steering container does not answer"
	if c.gone != nil {
		message = fmt.Sprintf("the steering container does not run (%v)", c.gone)
	}
	mayHaveRules := s.Verdict.Works || len(s.Returned.Interfaces) > 0
	s.Outdated = mayHaveRules && (age >= outdatedAfter || c.followed != none && c.table.revision != c.followed)
	s.Phase, s.Fault, s.Counted = steering.Silent, steering.Fault{Reason: v1beta1.ReasonContainerNotAnswering, Message: message}, false
	return s
}

// owe records that the server owes an answer. It is called with the lock held.
func (c *Client) owe() {
	if c.owed.IsZero() {
		c.owed = time.Now()
	}
}

// Run sends requests to the server until ctx is done.
func (c *Client) Run(ctx context.Context) {
	defer c.aging.Stop()
	for {
		conn, err := c.dial(ctx)
		if err == nil {
			c.update(func() { c.gone = nil })
			err = c.converse(ctx, conn)
		}
		if ctx.Err() != nil {
			return
		}
		c.update(func() {
			if c.gone = err; c.table.revision != none {
				c.owe()
			}
		})
		select {
		case <-ctx.Done():
			return
		case <-time.After(retryInterval):
		}
	}
}

// converse sends requests until the connection ends. It waits for each answer without a limit: with a second connection, a server
// that has hung could apply an old Table after a new one.
func (c *Client) converse(ctx context.Context, conn net.Conn) error {
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	context.AfterFunc(ctx, func() { conn.Close() })
	answers := make(chan response, 1)
	go func() { end(c.receive(conn, answers)) }()
	renew := time.NewTicker(renewInterval)
	defer renew.Stop()
	out := json.NewEncoder(conn)
	ask := func(r request) (response, error) {
		if err := out.Encode(r); err != nil {
			return response{}, err
		}
		select {
		case <-ctx.Done():
			return response{}, context.Cause(ctx)
		case answer := <-answers:
			return answer, nil
		}
	}
	if err := c.readMemory(ask); err != nil {
		return err
	}
	var sent revision
	var failing time.Time // since when the kernel refuses; zero if it does not
	var early bool        // see request
	var hasEgress bool    // in the Table that the server has
	for {
		var soon <-chan time.Time
		if r, next, due := c.nextRequest(sent); due {
			r.Early, sent = early, next
			asked := time.Now()
			answer, err := ask(r)
			if err != nil {
				return err
			}
			if r.Table != nil {
				hasEgress = len(r.Table.Egress.Addresses) > 0
			}
			c.record(r, asked, answer, sent)
			if refuses := answer.Fault.Exists() && answer.Fault != disabled || answer.Returned.Fault.Exists(); !refuses {
				failing = time.Time{}
			} else if failing.IsZero() {
				failing = time.Now()
			}
			// Other nodes wait for the ports before their pods use them.
			portsWanted := hasEgress && c.Status().PortsElsewhere == nil
			if portsWanted || answer.Unread || !failing.IsZero() && time.Since(failing) < retryTime {
				soon = time.After(retryInterval)
			}
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-c.wake:
			early = true
		case <-soon:
			early = false
		case <-renew.C:
			early = false
		}
	}
}

// readMemory asks the server how much memory it has.
func (c *Client) readMemory(ask func(request) (response, error)) error {
	c.update(c.owe)
	answer, err := ask(request{Ping: true})
	if err != nil {
		return err
	}
	c.update(func() {
		c.answered.Memory = answer.Memory
		if c.table.revision == none { // otherwise, the server owes the answer to the Table
			c.owed = time.Time{}
		}
	})
	return nil
}

// receive passes on the server's answers until the connection ends.
func (c *Client) receive(conn net.Conn, answers chan<- response) error {
	for in := json.NewDecoder(bufio.NewReader(conn)); ; {
		var r response
		if err := in.Decode(&r); err != nil {
			return err
		}
		if r.News {
			idle.Notify(c.wake)
		} else {
			answers <- r // there is room, because it answers a request
		}
	}
}

// nextRequest returns the request that leads from the revision sent to the next one, and whether there is anything to ask yet.
func (c *Client) nextRequest(sent revision) (r request, next revision, due bool) {
	c.update(func() {
		next = sent
		if c.table.current.Memory == c.answered.Memory { // otherwise the Table may not fit, and the speaker plans another one
			r.Table, r.Change = c.table.takeSince(sent)
			next = c.table.revision
		}
		r.Count, r.Recount, r.Leaving, r.Ending = c.counts, c.recount, c.leaving, c.ending
		c.recount = false
		if due = next != none || r.Ending != steering.Restart; due {
			c.owe()
		}
	})
	return r, next, due
}

// record evaluates the answer to a request. sent is the revision that the server has.
func (c *Client) record(r request, asked time.Time, answer response, sent revision) {
	if r.Ending != steering.Restart {
		idle.Notify(c.told)
	}
	c.update(func() {
		// A server that has hung still lacks the changes since. Other nodes would give it traffic for which it has no rules.
		if isBehind := c.table.revision != sent && time.Since(asked) >= silentAfter; !isBehind {
			c.owed = time.Time{}
		}
		c.followed = sent
		s := &c.answered
		s.Phase, s.Fault, s.Verdict, s.Returned = steering.Following, answer.Fault, answer.Verdict, answer.Returned
		s.Flushed, s.Lingering, s.NotAsked, s.Preflight = answer.Flushed, answer.Lingering, answer.NotAsked, answer.Preflight
		s.Flows = answer.Flows
		s.Connections, s.Counted = answer.Connections, !answer.Uncounted && r.Count && !c.recount
		if r.Table != nil {
			s.Exits = r.Table.Egress.Pods
		}
		if answer.Fault.Exists() {
			s.Phase, s.Counted, s.Verdict = steering.Refusing, false, steering.Verdict{}
		}
		if r.Table == nil {
			s.PortsFull = portsFull(answer.PortUse)
			if sent >= c.table.replaced {
				s.PortsElsewhere = answer.PortUse.Elsewhere
			}
		}
	})
	if r.Table == nil {
		c.metrics.count(answer.Packets)
		c.metrics.ports(answer.PortUse)
	}
}

// portsFull returns the destination for which two thirds of the ports are in use. Connections choose one of the ranges at
// random, and from then on some find no free port in theirs: they take a second longer.
func portsFull(u steering.PortUse) string {
	if u.Used*3 < u.Ports*2 || u.Ports == 0 { // without ports, the pods do not use the address
		return ""
	}
	return u.Destination
}

// Ping returns an error unless the server at a path answers before ctx is done.
func Ping(ctx context.Context, path string) error {
	conn, err := new(net.Dialer).DialContext(ctx, "unix", path)
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	if err := json.NewEncoder(conn).Encode(request{Ping: true}); err != nil {
		return err
	}
	return json.NewDecoder(conn).Decode(new(response))
}
