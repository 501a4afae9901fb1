package reach

import (
	"errors"
	"net/netip"

	"golang.org/x/sys/unix"

	"heraldlb.io/herald/internal/sockets"
)

// bypassed reports whether the answer to a flow has bypassed its router, and the flow can be used to check the router.
func (f *flow) bypassed() bool { return f.muted && f.answered() && f.server != f.Via }

// checkRouter finds routers that pass the first packet of a connection and drop the next. A stateful firewall does so
// if it has not seen the answer. It resets all connections whose answer has bypassed the router.
//
// The next packet is an ACK with a number that is too low. It completes no connection, and the server answers it with
// a reset (RFC 9293, section 3.10.7.4). Silence alone proves nothing, because a server or its node may ignore such a
// packet. Therefore a router is blamed only if the server answers an ACK that is sent to it directly.
func (e *exchange) checkRouter() error {
	var flows []*flow
	for _, f := range e.flows {
		if f.bypassed() {
			f.send(f.next(sockets.ACK, f.synACK.Seq-1), f.Via)
			flows = append(flows, f)
		}
	}
	routed := e.repeat()
	passes := map[*Target]bool{}
	for _, f := range flows {
		passes[f.Target] = passes[f.Target] || f.reset
	}
	for _, f := range flows {
		if f.waiting = false; !passes[f.Target] {
			f.send(f.next(sockets.ACK, f.synACK.Seq), f.server) // another number, so that no late answer counts
		}
	}
	direct := e.repeat()
	for _, f := range flows {
		e.write(f.next(sockets.RST, 0), f.Via)
		if !passes[f.Target] {
			e.write(f.next(sockets.RST, 0), f.server)
			f.Stalled = f.Stalled || f.reset
		}
	}
	return errors.Join(routed, direct)
}

// mute keeps this node's kernel from resetting the flows through routers, until the result is called. Its reset would
// close the connection in the router's firewall, which then lets the next packet pass.
func mute(flows []*flow) (undo func()) {
	var open []int
	for _, f := range flows {
		if !f.Routed {
			continue
		}
		if fd, err := discardAt(f.syn.From); err == nil { // if the port is in use, the other flows are enough
			open, f.muted = append(open, fd), true
		}
	}
	return func() {
		for _, fd := range open {
			unix.Close(fd)
		}
	}
}

// discardAt returns a socket that drops the answers to a port, because it requires the highest TTL (RFC 5082). A socket
// filter would need NET_ADMIN on newer kernels.
func discardAt(port netip.AddrPort) (fd int, err error) {
	family, addr := sockets.Address(port)
	if fd, err = unix.Socket(family, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0); err != nil {
		return 0, err
	}
	level, minimum := unix.IPPROTO_IP, unix.IP_MINTTL
	if family == unix.AF_INET6 {
		level, minimum = unix.IPPROTO_IPV6, unix.IPV6_MINHOPCOUNT
	}
	if err = unix.SetsockoptInt(fd, level, minimum, 255); err == nil {
		err = unix.Bind(fd, addr)
	}
	if err == nil {
		err = unix.Listen(fd, 0)
	}
	if err != nil {
		unix.Close(fd)
	}
	return fd, err
}
