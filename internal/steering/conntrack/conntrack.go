// Package conntrack reads the kernel's table of connections for steering, and removes entries that would send packets the wrong
// way. Only Forget removes established TCP connections. The package needs CAP_NET_ADMIN.
package conntrack

import (
	"errors"
	"net/netip"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/steering"
)

// The states of TCP connections in the kernel's table (enum tcp_conntrack).
const (
	tcpSynSent     = 1 // no answer yet
	tcpEstablished = 3
	tcpCloseWait   = 5 // one direction is closed. In the states after this one, both are
	tcpTimeWait    = 7
)

// The flags of one direction of a TCP connection (IP_CT_TCP_FLAG_*).
const (
	closedFirst    = 0x04
	unacknowledged = 0x10
)

// Count returns the number of TCP connections and UDP sessions that this node serves at the addresses. Those that it only forwards
// are not in the kernel's table. A UDP flow counts while it is in use, and only if its address has lasting ones.
func Count(t steering.Table, lasting network.AddressFilter) (n int, err error) {
	timeouts := FlowTimeouts()
	err = entries(false, func(e entry, _ []byte) {
		isSession := e.isFlowTo(t) && lasting.MayHave(e.to.Addr()) && e.idleFor(timeouts) < idleTime
		if isSession || e.isTCPTo(t) && e.isAwaited() {
			n++
		}
	})
	return n, err
}

// Connection is a TCP connection that this node serves.
type Connection struct {
	Client, Service netip.AddrPort // as the client sees them
	Source, Pod     netip.AddrPort // the same two ends, as the pod sees them
	raw             []byte
}

// maxKept limits the result of Kept, to about 50 MB.
const maxKept = 100_000

// Kept returns those connections to the addresses in Table.Kept that would break with this node, and for which selects returns true.
func Kept(t steering.Table, selects func(pod netip.Addr, among steering.Pods) bool) (out []Connection, err error) {
	err = entries(false, func(e entry, raw []byte) {
		pods, isKept := t.Kept[e.to.Addr()]
		if isKept && e.isTCPTo(t) && e.isAwaited() && selects(e.server.Addr(), pods) && len(out) < maxKept {
			out = append(out, Connection{Client: e.from, Service: e.to, Source: e.source, Pod: e.server, raw: slices.Clone(raw)})
		}
	})
	return out, err
}

// Traffic passes on the TCP connections to some addresses, and their flows of other protocols that may be sessions.
func Traffic(to steering.Leaving, each func(protocol uint8, client, service netip.AddrPort, pod netip.Addr)) error {
	return entries(false, func(e entry, _ []byte) {
		_, isWanted := to[e.to.Addr()]
		if isTCP := e.protocol == unix.IPPROTO_TCP; isWanted && (isTCP && e.isAwaited() || !isTCP && e.mayBeSession()) {
			each(e.protocol, e.from, e.to, e.server.Addr())
		}
	})
}

// Forget removes connections from the kernel's table. Newer ones with the same ports stay.
func Forget(connections []Connection) error {
	raw := make([][]byte, len(connections))
	for i, c := range connections {
		raw[i] = c.raw
	}
	return forget(raw)
}

// Lingering returns the addresses to which this node has open TCP connections although it gets no new ones. It removes the closed
// ones, and those whose SYN gets no answer. Their clients can use the same ports on other nodes. Such an entry may then capture
// their packets, or keep a search from ending with a reset.
func Lingering(t steering.Table) (out network.AddressFilter, err error) {
	if len(t.Served) == len(t.Addresses) {
		return out, nil
	}
	var closed [][]byte
	unanswered := Unanswered{waiting: map[flow]bool{}}
	err = entries(false, func(e entry, raw []byte) {
		switch {
		case !e.isTCPTo(t) || !t.Lingers(e.to.Addr()):
		case e.isOpen():
			out.Add(e.to.Addr())
		case e.state == tcpTimeWait:
			closed = append(closed, slices.Clone(raw))
		case e.mayBeStuck():
			unanswered.waiting[e.flow] = true
		}
	})
	err = errors.Join(err, forget(closed))
	if len(unanswered.waiting) > 0 {
		time.Sleep(AnswerTime)
		err = errors.Join(err, unanswered.Forget(t))
	}
	return out, err
}

// isOpen reports whether a TCP connection has finished its handshake, and can still send in at least one direction.
func (e entry) isOpen() bool { return e.state >= tcpEstablished && e.state <= tcpCloseWait }

// isAwaited reports whether the client of a TCP connection can still expect data. It cannot after it has acknowledged the
// server's FIN. An entry without an answer is that of a stray packet, although the kernel calls it established.
func (e entry) isAwaited() bool {
	return e.isOpen() && e.answered && e.serverFlags&(closedFirst|unacknowledged) != closedFirst
}

func (e entry) isTCPTo(t steering.Table) bool {
	_, ours := t.Addresses[e.to.Addr()]
	return ours && e.protocol == unix.IPPROTO_TCP
}

// mayBeStuck reports whether a connection has had no answer, and loses nothing if it begins again. That is so if it has no pod,
// or has sent only its SYN. A UDP flow that has a pod may need no answers, and could get another pod.
func (e entry) mayBeStuck() bool {
	reachesNoPod := !e.answered && e.server == e.to && e.source == e.from
	if e.protocol == unix.IPPROTO_TCP {
		return e.state == tcpSynSent || reachesNoPod
	}
	return e.protocol == unix.IPPROTO_UDP && reachesNoPod
}

// AnswerTime is how long a pod may take to answer the first packet of a connection.
const AnswerTime = 300 * time.Millisecond

// Unanswered finds connections whose first packet has had no answer for a while. It is not safe for concurrent use.
type Unanswered struct {
	waiting map[flow]bool // at the last call
}

// Forget removes connections to the addresses from the kernel's table if they already had no answer at the last call. The kernel
// sends all packets where it has sent the first one. That may be a pod on a dead node, or no pod if kube-proxy had no rules.
func (u *Unanswered) Forget(t steering.Table) error {
	before := u.waiting
	u.waiting = map[flow]bool{}
	var old [][]byte
	err := entries(true, func(e entry, raw []byte) {
		switch _, ours := t.Addresses[e.to.Addr()]; {
		case !ours || !e.mayBeStuck():
		case before[e.flow]:
			old = append(old, slices.Clone(raw))
		default:
			u.waiting[e.flow] = true
		}
	})
	return errors.Join(err, forget(old))
}
