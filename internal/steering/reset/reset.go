// Package reset ends the connections that steering has kept on this node, when they cannot go on. Otherwise a client that only
// receives would wait for ever. It must never end a connection that can go on. It needs CAP_NET_ADMIN and CAP_NET_RAW.
//
// A client accepts a reset only with the exact sequence number (RFC 5961, section 3.2), which the kernel's table does not show.
// But it answers any SYN with an ACK that has this number (section 4.2):
//
//	node ── SYN, ACK ──> client ── ACK ──> entry node ── search ──> node ── RST ──> client and pod
//
// Firewalls that use Linux pass such a SYN. Others drop it, so the node then asks the pod for the numbers in the same way.
package reset

import (
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"heraldlb.io/herald/internal/netmon"
	"heraldlb.io/herald/internal/probe"
	"heraldlb.io/herald/internal/steering"
	"heraldlb.io/herald/internal/steering/conntrack"
)

// Orphans resets the kept connections whose pod is gone: it does not serve the address, and its kernel does not answer. A pod
// that answers may be finishing its requests, or may have lost a label. again reports whether one of these has connections.
func Orphans(t steering.Table) (done steering.Resets, again bool, err error) {
	suspects, err := conntrack.Kept(t, func(pod netip.Addr, among steering.Pods) bool { return !has(among.Serving, pod) })
	if err != nil {
		return done, true, err
	}
	alive := answering(suspects)
	orphans := slices.DeleteFunc(suspects, func(c conntrack.Connection) bool { return alive[c.Pod.Addr()] })
	done, err = end(orphans)
	return done, len(alive) > 0, err
}

// BeforeShutdown resets the kept connections that only pass through this node. Its own pods may still be finishing their requests,
// as servers or as clients, and close their connections themselves.
func BeforeShutdown(t steering.Table) (done steering.Resets, err error) {
	passing, err := conntrack.Kept(t, func(pod netip.Addr, among steering.Pods) bool { return !has(among.OnNode, pod) })
	if err != nil {
		return done, err
	}
	if passing, err = fromOutside(passing, t); err != nil {
		return done, fmt.Errorf("look up the routes to clients: %w", err)
	}
	return end(passing)
}

// end resets connections, and forgets them. A client that has missed its reset gets one from another node when it sends.
func end(connections []conntrack.Connection) (steering.Resets, error) {
	if len(connections) == 0 {
		return steering.Resets{}, nil
	}
	sent, err := resetAll(connections)
	return steering.Resets{Sent: sent, Unanswered: len(connections) - sent}, errors.Join(err, conntrack.Forget(connections))
}

func has(sorted []netip.Addr, addr netip.Addr) bool {
	_, found := slices.BinarySearchFunc(sorted, addr, netip.Addr.Compare)
	return found
}

const (
	// discardPort is closed in nearly all pods (RFC 863). Their kernels answer there, and the applications notice nothing.
	discardPort = 9
	// discardPatience is how long only that port is tried. A NetworkPolicy may admit only the application's port.
	discardPatience = 200 * time.Millisecond
	// podPatience allows for four SYNs to each port.
	podPatience = 1500 * time.Millisecond
)

// answering returns the pods of connections whose kernels answer.
func answering(connections []conntrack.Connection) map[netip.Addr]bool {
	ports := map[netip.Addr]netip.AddrPort{}
	for _, c := range connections {
		ports[c.Pod.Addr()] = c.Pod
	}
	var discard, both []netip.AddrPort
	for pod := range ports {
		discard = append(discard, netip.AddrPortFrom(pod, discardPort))
	}
	alive := probe.Answering(discardPatience, discard...)
	for _, d := range discard {
		if !alive[d.Addr()] {
			both = append(both, d, ports[d.Addr()])
		}
	}
	maps.Copy(alive, probe.Answering(podPatience, both...))
	return alive
}

// fromOutside returns the connections whose clients are neither this node nor its pods.
func fromOutside(connections []conntrack.Connection, t steering.Table) ([]conntrack.Connection, error) {
	names := slices.Concat(netmon.AllUplinks(), t.Return.Interfaces)
	for _, l := range t.Links {
		names = append(names, l.Interface)
	}
	outward, err := netmon.Named(names)
	if err != nil {
		return nil, err
	}
	kernel, err := netlink.NewHandle(unix.NETLINK_ROUTE)
	if err != nil {
		return nil, err
	}
	defer kernel.Close()
	leadsInward := func(r netlink.Route) bool {
		return r.Gw == nil && !slices.ContainsFunc(outward, func(i netmon.Interface) bool { return i.Index == r.LinkIndex })
	}
	return slices.DeleteFunc(connections, func(c conntrack.Connection) bool {
		routes, _ := kernel.RouteGet(c.Client.Addr().AsSlice()) // a client without a route is not on this node
		return slices.ContainsFunc(routes, leadsInward)
	}), nil
}
