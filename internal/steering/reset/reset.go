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
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"heraldlb.io/herald/internal/netmon"
	"heraldlb.io/herald/internal/steering"
	"heraldlb.io/herald/internal/steering/conntrack"
)

// Orphans resets the kept connections whose pod is gone: no EndpointSlice lists it, and it does not answer. A pod that answers may
// have lost a label. again reports whether one of these has connections.
//
// Readiness is no evidence. It can return, and Herald's controller itself takes it from the pods of a silent node.
func Orphans(t steering.Table) (done steering.Resets, again bool, err error) {
	suspects, err := kept(t, func(pod netip.Addr, among steering.Pods) bool { return !has(among.Listed, pod) })
	if err != nil {
		return done, true, err
	}
	orphans, err := withSilentPods(suspects)
	if err != nil {
		return done, true, err
	}
	done, err = end(orphans)
	return done, len(orphans) < len(suspects), err
}

// BeforeShutdown resets the kept connections that only pass through this node. Its own pods may still be finishing their requests,
// and close their connections themselves.
func BeforeShutdown(t steering.Table) (done steering.Resets, err error) {
	passing, err := kept(t, func(pod netip.Addr, among steering.Pods) bool { return !has(among.OnNode, pod) })
	if err != nil {
		return done, err
	}
	return end(passing)
}

// All resets all kept connections, and leaves the UDP flows to other nodes.
func All(t steering.Table) (done steering.Resets, err error) {
	all, err := kept(t, anyPod)
	if err != nil {
		return done, err
	}
	done, err = end(all)
	return done, errors.Join(err, conntrack.ForgetFlows(t))
}

// Left returns how many connections All would reset.
func Left(t steering.Table) (int, error) {
	all, err := kept(t, anyPod)
	return len(all), err
}

func anyPod(netip.Addr, steering.Pods) bool { return true }

// kept returns the connections to some pods that steering has prolonged. Those of the node's own clients never depend on it.
func kept(t steering.Table, selects func(pod netip.Addr, among steering.Pods) bool) ([]conntrack.Connection, error) {
	all, err := conntrack.Kept(t, selects)
	if err != nil || len(all) == 0 {
		return nil, err
	}
	if all, err = fromOutside(all, t); err != nil {
		return nil, fmt.Errorf("look up the routes to clients: %w", err)
	}
	return all, nil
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
