package netmon

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-kit/log"
	"github.com/go-kit/log/level"
	"github.com/vishvananda/netlink"

	"heraldlb.io/herald/internal/idle"
)

// resubscribeWait is the wait before a subscription to interface events that has ended is replaced.
const resubscribeWait = 100 * time.Millisecond

// Monitor follows the node's interfaces, addresses and on-link routes by the kernel's events. Its methods are safe for
// concurrent use.
type Monitor struct {
	logger log.Logger
	hooks  Hooks

	addresses  Addresses
	missed     atomic.Bool // address events were missed: list the addresses again
	routes     *routes
	advertised advertised
	mayListen  chan struct{} // FollowRouters was called, or routes have changed
}

// Hooks connect a Monitor to its user. All are required. They are called concurrently, and must return soon.
type Hooks struct {
	// Uses reports whether changes of an interface matter even if it has no global address. The name can be empty.
	Uses func(index int, name string) bool
	// LinksChanged is called when List may return something new about an interface that matters.
	LinksChanged func()
	// AddressesChanged is called when Addresses has changed.
	AddressesChanged func()
}

// NewMonitor returns a Monitor that calls no hook until Run or List is called.
func NewMonitor(logger log.Logger, hooks Hooks) *Monitor {
	m := &Monitor{logger: logger, hooks: hooks, routes: newRoutes(), mayListen: make(chan struct{}, 1)}
	m.missed.Store(true)
	return m
}

// Addresses returns the addresses of all interfaces. There are none before the first call of List.
func (m *Monitor) Addresses() *Addresses { return &m.addresses }

// Run follows the kernel's events until ctx is done.
func (m *Monitor) Run(ctx context.Context) {
	var watching sync.WaitGroup
	watching.Go(func() { m.watch(ctx) })
	watching.Go(func() { m.watchRoutes(ctx) })
	watching.Go(func() { m.watchAdvertisements(ctx) })
	watching.Wait()
}

// watchRoutes follows the on-link routes until ctx is done. A new route from a router counts as an advertisement of its subnet.
func (m *Monitor) watchRoutes(ctx context.Context) {
	var asking sync.WaitGroup
	defer asking.Wait()
	var before map[subnet]bool
	changed := func() {
		now := m.routes.fromRouters()
		for s := range before {
			if !now[s] && !slices.Contains(m.addresses.fromRouters(s.index), s.Prefix) {
				m.advertised.forget(s)
			}
		}
		for s := range now {
			if !before[s] {
				m.hear(ctx, s, &asking)
			}
		}
		before = now
		idle.Notify(m.mayListen)
		m.hooks.LinksChanged()
	}
	m.routes.watch(ctx, changed, m.logRoutesError)
}

func (m *Monitor) logRoutesError(err error) {
	const msg = "cannot watch the kernel's routes, which define the subnets of interfaces with host addresses only; retrying"
	level.Warn(m.logger).Log("msg", msg, "err", err)
}

// watch calls the hooks after each change of an interface or address, until ctx is done. The kernel drops
// events that are not read fast enough. The subscription then ends, and a new one starts with a new list.
func (m *Monitor) watch(ctx context.Context) {
	failing := false
	for ctx.Err() == nil {
		err := m.subscribe(ctx)
		if ctx.Err() != nil {
			return
		}
		if err != nil && !failing {
			level.Warn(m.logger).Log("msg", "lost the subscription to interface events; resubscribing", "err", err)
		}
		failing = err != nil
		m.missed.Store(true)
		m.hooks.LinksChanged()
		select {
		case <-ctx.Done():
		case <-time.After(resubscribeWait):
		}
	}
}

// concerns reports whether a changed interface is used, or may be used now. On many nodes, most are not: those of pods
// have no address, or a link-local one. Listing all for each of their events takes half a core while pods are started.
func (m *Monitor) concerns(index int, name string) bool {
	return m.hooks.Uses(index, name) || m.addresses.hasGlobal(index)
}

// subscribe handles events until one of the two subscriptions ends.
func (m *Monitor) subscribe(ctx context.Context) error {
	done := make(chan struct{})
	var receivers sync.WaitGroup
	defer receivers.Wait()
	defer close(done)

	failed := make(chan error, 2)
	fail := func(err error) {
		select {
		case failed <- err:
		default:
		}
	}
	links := make(chan netlink.LinkUpdate)
	if err := netlink.LinkSubscribeWithOptions(links, done, netlink.LinkSubscribeOptions{ErrorCallback: fail}); err != nil {
		return fmt.Errorf("subscribe to links: %w", err)
	}
	receivers.Go(func() {
		for l := range links {
			if m.concerns(int(l.Index), l.Attrs().Name) {
				m.hooks.LinksChanged()
			}
		}
		fail(fmt.Errorf("the subscription to links ended"))
	})
	addrs := make(chan netlink.AddrUpdate)
	if err := netlink.AddrSubscribeWithOptions(addrs, done, netlink.AddrSubscribeOptions{ErrorCallback: fail}); err != nil {
		return fmt.Errorf("subscribe to addresses: %w", err)
	}
	receivers.Go(func() {
		for addr := range addrs {
			found, ask := m.advertised.hearAddress(addr, time.Now())
			if ask {
				receivers.Go(func() { m.askRouters(done, addr.LinkIndex) })
			}
			if m.addresses.update(addr) || found {
				m.hooks.AddressesChanged()
				if m.concerns(addr.LinkIndex, "") {
					m.hooks.LinksChanged()
				}
			}
		}
		fail(fmt.Errorf("the subscription to addresses ended"))
	})

	m.missed.Store(true) // changes before the subscription
	m.hooks.LinksChanged()
	select {
	case <-ctx.Done():
		return nil
	case err := <-failed:
		return err
	}
}
