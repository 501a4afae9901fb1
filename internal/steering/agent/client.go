package agent

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"net"
	"reflect"
	"sync"
	"time"

	"github.com/go-kit/log"
	"github.com/go-kit/log/level"
	"github.com/prometheus/client_golang/prometheus"

	"heraldlb.io/herald/internal/idle"
	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/steering"
)

const (
	// retryInterval is the time between two attempts to connect to the socket, and during the first retryTime between two attempts to steer. A node that
	// starts may receive the rules of kube-proxy soon; others never do.
	retryInterval = time.Second
	retryTime     = time.Minute
	// stableAfter is how long a connection must have lasted so that its end counts as a restart of the server. The
	// kernel continues to steer then, so that Ready does not change before the next attempt fails too.
	stableAfter = 5 * time.Second
	// requestTimeout limits a request, which may be a large transaction.
	requestTimeout = 10 * time.Second
)

// Client is the speaker's side.
type Client struct {
	path    string
	logger  log.Logger
	changed chan struct{}
	wake    chan struct{} // there is a new request
	removes chan struct{} // the server knows that it is the last one
	metrics metrics

	mu     sync.Mutex
	table  *steering.Table
	counts bool
	last   bool // see Remove
	status status
}

// status is what the Client knows of the kernel.
type status struct {
	elsewhere   *network.PortRanges
	portsFull   string // see PortsFull
	blocked     string // see Blocked
	notReady    error
	connections int // -1 if they are not counted
	lingering   network.AddressFilter
	flushed     bool
	returned    *steering.Returned
}

// refusal is the server's reason not to steer. Unlike a server that has not answered yet, it is an [errors.ErrUnsupported].
type refusal string

func (r refusal) Error() string        { return string(r) }
func (r refusal) Is(target error) bool { return target == errors.ErrUnsupported }

const errOff = refusal("its container runs with --steer-connections=false")

// NewClient returns a Client for the socket at a path.
func NewClient(path string, logger log.Logger, reg prometheus.Registerer) *Client {
	return &Client{path: path, logger: logger, changed: make(chan struct{}, 1), wake: make(chan struct{}, 1), removes: make(chan struct{}, 1), metrics: newMetrics(reg),
		status: status{notReady: errors.New("it is starting"), connections: -1, returned: &steering.Returned{}}}
}

// Steer replaces the Table.
func (c *Client) Steer(t steering.Table) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.table == nil || !reflect.DeepEqual(*c.table, t) {
		c.table, c.status.elsewhere = &t, nil
		idle.Notify(c.wake)
	}
}

// Count sets whether the connections that this node serves are counted every few seconds.
func (c *Client) Count(connections bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.counts != connections {
		c.counts = connections
		idle.Notify(c.wake)
	}
}

// Remove makes the server remove the rules when it ends, because no other one follows it on this node. It returns when the server knows that, or when
// ctx is done.
func (c *Client) Remove(ctx context.Context) {
	c.mu.Lock()
	c.last = true
	c.mu.Unlock()
	idle.Notify(c.wake)
	select {
	case <-c.removes:
	case <-ctx.Done():
	}
}

// Ready returns why the kernel does not steer, or nil if it does.
func (c *Client) Ready() error { return c.current().notReady }

// Flushed reports whether the kernel has lost the rules of kube-proxy, so that traffic for Services reaches no pod.
func (c *Client) Flushed() bool { return c.current().flushed }

// Connections returns the number of connections that this node serves, and whether they are counted.
func (c *Client) Connections() (n int, ok bool) {
	n = c.current().connections
	return max(n, 0), n >= 0
}

// Lingering returns the addresses to which this node has connections although it serves no new ones. It has an address
// from the moment that the kernel stops serving it.
func (c *Client) Lingering() network.AddressFilter { return c.current().lingering }

// PortsFull returns the destination to which pods of this node can soon open no more connections, because these use almost all source ports of
// the node, or an empty text.
func (c *Client) PortsFull() string { return c.current().portsFull }

// PortsElsewhere returns from which source ports of other nodes the pods of this one have connections; nil if that is not known since the last
// Table.
func (c *Client) PortsElsewhere() *network.PortRanges { return c.current().elsewhere }

// Blocked returns an address to which a firewall on this node lets no packets pass to other nodes, or an empty text.
func (c *Client) Blocked() string { return c.current().blocked }

// portsFull returns the destination for which two thirds of the ports are in use. Connections choose one of the ranges at random, and from then on
// some find no free port in theirs: they take a second longer.
func portsFull(u steering.PortUse) string {
	if u.Used*3 < u.Ports*2 || u.Used == 0 {
		return ""
	}
	return u.Destination
}

// Returned returns by which way answers leave, or nil if the server does not answer.
func (c *Client) Returned() *steering.Returned { return c.current().returned }

// Changed receives a value when one of the methods above returns something else.
func (c *Client) Changed() <-chan struct{} { return c.changed }

func (c *Client) current() status {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.status
}

// update changes the status, and signals Changed if it is different.
func (c *Client) update(change func(s *status)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	before := c.status
	change(&c.status)
	c.metrics.active.Set(map[bool]float64{true: 1}[c.status.notReady == nil])
	if !reflect.DeepEqual(before, c.status) {
		idle.Notify(c.changed)
	}
}

// Run sends requests to the server until ctx is done.
func (c *Client) Run(ctx context.Context) {
	var failure string
	for ctx.Err() == nil {
		began := time.Now()
		err := c.sendRequests(ctx)
		if ctx.Err() != nil {
			return
		}
		if err.Error() != failure {
			failure = err.Error()
			level.Warn(c.logger).Log("msg", "cannot distribute connections, retrying: this node serves what reaches it", "err", err)
		}
		if time.Since(began) < stableAfter {
			c.update(func(s *status) { s.notReady = err })
		}
		select {
		case <-ctx.Done():
		case <-time.After(retryInterval):
		}
	}
}

// sendRequests connects to the server and sends requests until one fails.
func (c *Client) sendRequests(ctx context.Context) error {
	var d net.Dialer
	conn, err := d.DialContext(ctx, "unix", c.path)
	if err != nil {
		c.update(func(s *status) { s.returned = nil })
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	in, out := json.NewDecoder(bufio.NewReader(conn)), json.NewEncoder(conn)
	renew := time.NewTicker(renewInterval)
	defer renew.Stop()
	var sent *steering.Table
	var failing time.Time // since when the kernel does not steer; zero if it does
	var unread bool       // see response.Unread
	for {
		var r request
		c.mu.Lock()
		if c.table != sent {
			r.Table = c.table
		}
		r.Count, r.Last = c.counts, c.last
		c.mu.Unlock()
		if r.Table != nil || sent != nil || r.Last {
			if err := conn.SetDeadline(time.Now().Add(requestTimeout)); err != nil {
				return err
			}
			var answer response
			if err := errors.Join(out.Encode(r), in.Decode(&answer)); err != nil {
				return err
			}
			if r.Last {
				idle.Notify(c.removes)
			}
			unread = answer.Unread
			if answer.Error == "" {
				failing = time.Time{}
			} else if failing.IsZero() {
				failing = time.Now()
			}
			if !r.Count {
				answer.Connections = -1
			}
			c.update(func(s *status) {
				s.notReady, s.connections, s.flushed, s.returned = nil, answer.Connections, answer.Flushed, &answer.Returned
				s.lingering = answer.Lingering
				switch {
				case answer.Off:
					s.notReady = errOff
				case answer.Error != "":
					s.notReady, s.connections = refusal(answer.Error), -1
				}
				if r.Table == nil {
					s.portsFull, s.blocked = portsFull(answer.PortUse), answer.Packets.Blocked
					if c.table == sent {
						s.elsewhere = answer.PortUse.Elsewhere
					}
				}
			})
			if r.Table == nil {
				c.metrics.count(answer.Packets)
				c.metrics.ports(answer.PortUse)
			}
		}
		if r.Table != nil {
			sent = r.Table
		}
		var soon <-chan time.Time
		waited := sent != nil && len(sent.Egress.Addresses) > 0 && c.PortsElsewhere() == nil // by other nodes, before their pods use these ports
		if waited || unread || !failing.IsZero() && time.Since(failing) < retryTime {
			soon = time.After(retryInterval)
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-c.wake:
		case <-soon:
		case <-renew.C:
		}
	}
}
