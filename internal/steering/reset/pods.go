package reset

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"heraldlb.io/herald/internal/probe"
	"heraldlb.io/herald/internal/sockets"
	"heraldlb.io/herald/internal/steering/conntrack"
)

// withSilentPods returns the connections whose pods answer neither new connections from this node, nor in those that they have.
// The latter question comes last, because IPVS can take its SYN for a new connection, and forget the old one.
func withSilentPods(connections []conntrack.Connection) ([]conntrack.Connection, error) {
	silent := without(connections, answering(connections))
	if len(silent) == 0 {
		return nil, nil
	}
	alive, err := answeringOnPath(silent)
	return without(silent, alive), err
}

func without(connections []conntrack.Connection, pods map[netip.Addr]bool) []conntrack.Connection {
	return slices.DeleteFunc(slices.Clone(connections), func(c conntrack.Connection) bool { return pods[c.Pod.Addr()] })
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

// pathRounds is how often a pod is asked in each connection. One packet can be lost.
const pathRounds = 2

// answeringOnPath returns the pods that send a segment in one of their connections. A NetworkPolicy passes these, also if it admits
// no new connection from this node.
func answeringOnPath(connections []conntrack.Connection) (map[netip.Addr]bool, error) {
	e, err := newExchange(connections)
	if err != nil {
		return nil, err
	}
	defer e.close()
	alive := map[netip.Addr]bool{}
	ask := func(c *connection) {
		if !alive[c.Pod.Addr()] {
			e.send(c.toPod(sockets.SYN))
		}
	}
	listen := func() error {
		return e.receive(maxSegments, func(s sockets.Segment, _ bool) {
			if c := e.byEnds[ends{s.To, s.From}]; c != nil && isOrdinary(s) {
				alive[c.Pod.Addr()] = true
			}
		})
	}
	for range pathRounds {
		if err := e.round(ask, listen); err != nil {
			return nil, fmt.Errorf("receive the replies of pods: %w", err)
		}
	}
	return alive, nil
}
