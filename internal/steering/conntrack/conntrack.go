// Package conntrack reads the kernel's table of connections for steering, and removes entries that would send packets the wrong
// way. It never removes an established TCP connection. It needs CAP_NET_ADMIN.
package conntrack

import (
	"errors"
	"slices"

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

// Connections returns the number of open TCP connections to the addresses that this node serves. Connections that it only
// forwards are not in the kernel's table.
func Connections(t steering.Table) (n int, err error) {
	err = entries(false, func(e entry, _ []byte) {
		if e.isTCPTo(t) && e.isOpen() {
			n++
		}
	})
	return n, err
}

// Lingering returns the addresses to which this node has open TCP connections although it gets no new ones. It removes the closed
// ones. Their clients can use the same ports for connections on other nodes, and the kernel does not always see that such packets
// do not fit an entry.
func Lingering(t steering.Table) (out network.AddressFilter, err error) {
	if len(t.Served) == len(t.Addresses) {
		return out, nil
	}
	var closed [][]byte
	err = entries(false, func(e entry, raw []byte) {
		switch {
		case !e.isTCPTo(t) || !t.Lingers(e.to.Addr()):
		case e.isOpen():
			out.Add(e.to.Addr())
		case e.state == tcpTimeWait:
			closed = append(closed, slices.Clone(raw))
		}
	})
	return out, errors.Join(err, forget(closed))
}

// isOpen reports whether a TCP connection has finished its handshake, and can still send in at least one direction.
func (e entry) isOpen() bool { return e.state >= tcpEstablished && e.state <= tcpCloseWait }

func (e entry) isTCPTo(t steering.Table) bool {
	_, ours := t.Addresses[e.to.Addr()]
	return ours && e.protocol == unix.IPPROTO_TCP
}

// Unanswered finds connections whose first packet has had no answer for a while. It is not safe for concurrent use.
type Unanswered struct {
	waiting map[flow]bool // at the last call
}

// Forget removes connections to the addresses from the kernel's table if they already had no answer at the last call. The kernel
// remembers for two minutes to which pod it has sent the first packet. If that pod's node is dead, the client's next packet would
// go to the same pod.
func (u *Unanswered) Forget(t steering.Table) error {
	before := u.waiting
	u.waiting = map[flow]bool{}
	var old [][]byte
	err := entries(true, func(e entry, raw []byte) {
		switch {
		case !e.isTCPTo(t) || e.state != tcpSynSent:
		case before[e.flow]:
			old = append(old, slices.Clone(raw))
		default:
			u.waiting[e.flow] = true
		}
	})
	return errors.Join(err, forget(old))
}
