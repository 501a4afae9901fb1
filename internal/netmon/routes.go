package netmon

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"heraldlb.io/herald/internal/idle"
)

// routesRetryWait is the wait before routes are followed again after a failure. Each attempt lists all of them.
const routesRetryWait = 10 * time.Second

// routes caches the on-link subnets of the kernel's routes. Few nodes need them, and some have a million routes, so
// that nothing is read before the first call of of.
type routes struct {
	wanted chan struct{} // of was called

	mu        sync.Mutex
	onLink    map[int][]netip.Prefix // by the interface's index
	preferred map[netip.Prefix]int   // the index of the interface with the best route to each subnet
	learned   map[subnet]bool        // the subnets whose routes are all from router advertisements; replaced, never changed
}

func newRoutes() *routes { return &routes{wanted: make(chan struct{}, 1)} }

// of returns the on-link subnets of an interface and a family. The first call returns none.
func (r *routes) of(index int, four bool) (out []netip.Prefix) {
	idle.Notify(r.wanted)
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, p := range r.onLink[index] {
		if p.Addr().Is4() == four {
			out = append(out, p)
		}
	}
	return out
}

// preferredFor returns the index of the interface through which the kernel sends to an on-link subnet.
func (r *routes) preferredFor(subnet netip.Prefix) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.preferred[subnet]
}

// fromRouters returns the subnets whose routes are all from router advertisements. The caller must not change the map.
func (r *routes) fromRouters() map[subnet]bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.learned
}

// watch waits for the first call of of. It then follows the kernel's routes, and calls changed after each change.
func (r *routes) watch(ctx context.Context, changed func(), failed func(error)) {
	select {
	case <-ctx.Done():
	case <-r.wanted:
	}
	for ctx.Err() == nil {
		if err := r.follow(ctx, changed); err != nil {
			failed(err)
		}
		select {
		case <-ctx.Done():
		case <-time.After(routesRetryWait):
		}
	}
}

func (r *routes) follow(ctx context.Context, changed func()) error {
	done, updates, broke := make(chan struct{}), make(chan netlink.RouteUpdate), make(chan error, 1)
	err := netlink.RouteSubscribeWithOptions(updates, done, netlink.RouteSubscribeOptions{ErrorCallback: func(err error) {
		select {
		case broke <- err:
		default:
		}
	}})
	if err != nil {
		return fmt.Errorf("subscribe to routes: %w", err)
	}
	defer func() {
		close(done)
		for range updates { // until the subscription has ended
		}
	}()
	for {
		if err := r.list(); err != nil {
			return err
		}
		changed()
		for waiting := true; waiting; {
			select {
			case <-ctx.Done():
				return nil
			case err := <-broke:
				return fmt.Errorf("follow routes: %w", err)
			case u, ok := <-updates:
				if !ok {
					return errors.New("follow routes: the subscription ended")
				}
				_, matters := onLinkSubnet(u.Route)
				waiting = !matters
			}
		}
	}
}

func (r *routes) list() error {
	all, err := listOnLink(netlink.FAMILY_ALL, 0)
	if err != nil {
		return err
	}
	// The kernel's own routes from advertisements have the same protocol as those of static addresses. Only this filter
	// tells them apart. Programs that handle advertisements in its place, such as NetworkManager, use the protocol "ra".
	byKernel, err := listOnLink(netlink.FAMILY_V6, unix.RTM_F_PREFIX)
	if err != nil {
		return err
	}
	onLink, learned := map[int][]netip.Prefix{}, map[subnet]bool{}
	preferred := map[netip.Prefix]int{}
	for _, route := range all {
		preferred[route.Prefix] = cmp.Or(preferred[route.Prefix], route.index)
		onLink[route.index] = append(onLink[route.index], route.Prefix)
		learned[route.subnet] = true
	}
	for _, route := range all {
		if fromRouter := slices.Contains(byKernel, route) || route.protocol == unix.RTPROT_RA; !fromRouter || route.Addr().Is4() {
			delete(learned, route.subnet)
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.onLink, r.learned, r.preferred = onLink, learned, preferred
	return nil
}

// onLinkRoute is a route to a subnet on the link of an interface.
type onLinkRoute struct {
	subnet
	protocol netlink.RouteProtocol
	metric   int
}

// listOnLink returns the on-link routes of a family, of each subnet the best first. flags are those of the request.
func listOnLink(family, flags int) (found []onLinkRoute, err error) {
	for range 3 { // the list may be incomplete if the table changes at the same time
		found = nil
		err = netlink.RouteListFilteredIter(family, &netlink.Route{Flags: flags}, 0, func(route netlink.Route) bool {
			if p, ok := onLinkSubnet(route); ok {
				found = append(found, onLinkRoute{subnet{route.LinkIndex, p}, route.Protocol, route.Priority})
			}
			return true
		})
		if !errors.Is(err, netlink.ErrDumpInterrupted) {
			break
		}
	}
	if err != nil && !errors.Is(err, netlink.ErrDumpInterrupted) {
		return nil, fmt.Errorf("list routes: %w", err)
	}
	return found, nil
}

// onLinkSubnet returns the destination of a route, and reports whether it is a subnet on the interface's link.
func onLinkSubnet(r netlink.Route) (netip.Prefix, bool) {
	p, ok := prefixOf(r.Dst)
	return p, ok && r.Type == unix.RTN_UNICAST && r.Gw == nil && r.Via == nil && len(r.MultiPath) == 0 &&
		p.Bits() > 0 && !p.IsSingleIP() && p.Addr().IsGlobalUnicast()
}
