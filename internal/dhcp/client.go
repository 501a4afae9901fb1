package dhcp

import (
	"context"
	"maps"
	"net/netip"
	"sync"

	"github.com/go-kit/log"
	"github.com/go-kit/log/level"
	"github.com/prometheus/client_golang/prometheus"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/idle"
	"heraldlb.io/herald/internal/metrics"
	"heraldlb.io/herald/internal/network"
)

// The types that the Client shares with the planner.
type (
	Request = network.LeaseRequest
	Result  = network.LeaseResult
)

// UserOf returns who uses an address, such as "Node n1", or an empty text. It is called from several goroutines.
type UserOf func(netip.Addr) string

// Client keeps leases. Its methods can be called concurrently, and do not wait for the network.
type Client struct {
	logger   log.Logger
	attempts *prometheus.CounterVec
	links    *links
	changed  chan struct{}
	running  sync.WaitGroup

	mu      sync.Mutex
	userOf  UserOf
	leases  map[network.MAC]*lease
	results map[network.MAC]Result
	reclaim map[*lease]netip.Addr // see Reclaims
}

// New returns a Client without leases. dial is Dial, except in tests.
func New(logger log.Logger, reg prometheus.Registerer, dial func(name string) (Conn, error)) *Client {
	const help = "Attempts of this node to get, renew or release a DHCP lease, by result: Bound, Released, or " +
		"the reason of the condition heraldlb.io/Leased."
	c := &Client{
		logger:   logger,
		attempts: metrics.Factory{Registerer: reg}.CounterVec("herald_dhcp_attempts_total", help, "result"),
		links:    &links{dial: dial, open: map[string]*link{}},
		changed:  make(chan struct{}, 1),
		leases:   map[network.MAC]*lease{},
		results:  map[network.MAC]Result{},
		reclaim:  map[*lease]netip.Addr{},
	}
	c.attempts.WithLabelValues(string(v1beta1.LeaseBound))
	return c
}

// Set replaces all requests, by the MAC address of their lease. A lease that is left out is not released, because
// another node may renew it. A request that is new or has changed has no Result until its first attempt has ended.
func (c *Client) Set(requests map[network.MAC]Request, userOf UserOf) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.userOf = userOf
	for mac, l := range c.leases {
		if r, wanted := requests[mac]; !wanted || !r.Equal(l.Request) {
			l.stop()
			delete(c.leases, mac)
			delete(c.results, mac)
		}
	}
	for mac, r := range requests {
		if c.leases[mac] == nil {
			ctx, stop := context.WithCancel(context.Background())
			l := &lease{Request: r, client: c, mac: mac, stop: stop, addr: r.Addr}
			c.leases[mac] = l
			c.running.Go(func() { l.run(ctx) })
		}
	}
}

// Results returns the results of the current requests.
func (c *Client) Results() map[network.MAC]Result {
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.results)
}

// Changed returns a channel that receives a value when Results has changed.
func (c *Client) Changed() <-chan struct{} { return c.changed }

// Reclaims reports whether the Client is asking a server that has forgotten a lease for its address. Meanwhile pings of
// the address must not be answered: dnsmasq and ISC's server would take it for that of another host.
func (c *Client) Reclaims(addr netip.Addr) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, reclaimed := range c.reclaim {
		if reclaimed == addr {
			return true
		}
	}
	return false
}

// Close ends all exchanges. It releases nothing.
func (c *Client) Close() {
	c.Set(nil, nil)
	c.running.Wait()
}

// setReclaiming sets whether a lease reclaims its address.
func (c *Client) setReclaiming(l *lease, on bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if l.reclaiming = on; on {
		c.reclaim[l] = l.addr
	} else {
		delete(c.reclaim, l)
	}
}

func (c *Client) user(addr netip.Addr) string {
	c.mu.Lock()
	userOf := c.userOf
	c.mu.Unlock()
	if userOf == nil {
		return ""
	}
	return userOf(addr)
}

// record stores the result of an attempt, and logs it if it is new.
func (c *Client) record(l *lease, r Result) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.leases[l.mac] != l {
		return // its request has been replaced
	}
	c.attempts.WithLabelValues(string(r.State)).Inc()
	if r == c.results[l.mac] {
		return
	}
	c.results[l.mac] = r
	idle.Notify(c.changed)
	logger := log.With(c.logger, "mac", l.mac, "hostname", l.Hostname, "if", l.On.Name)
	switch r.State {
	case v1beta1.LeaseBound:
		level.Info(logger).Log("msg", "the DHCP server grants the lease", "ip", r.Addr, "server", r.Server)
	case v1beta1.LeaseReleased:
		level.Info(logger).Log("msg", "released the DHCP lease")
	default:
		level.Warn(logger).Log("msg", "the exchange with the DHCP server has failed; retrying", "reason", r.State, "err", r.Message)
	}
}
