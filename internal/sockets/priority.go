// Package sockets contains what several of Herald's own sockets need: a priority for their packets, filters that
// drop unwanted ones in the kernel, and the format of TCP segments.
package sockets

import (
	"fmt"
	"syscall"

	"golang.org/x/sys/unix"
)

const (
	// networkControl is the DSCP CS6, by which switches and routers recognize such packets (RFC 4594, section 3.1).
	networkControl = 0xc0
	// Priority is Linux' highest priority without a capability (TC_PRIO_INTERACTIVE). The node's own queues use it.
	Priority = 6
)

// Prioritize makes a socket send its packets before the traffic of users. Nodes detect by these packets that others are
// alive. On a busy link, they would otherwise be delayed until the node is considered dead.
func Prioritize(fd int) error {
	domain, err := unix.GetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_DOMAIN)
	if err == nil && domain == unix.AF_INET {
		err = unix.SetsockoptInt(fd, unix.IPPROTO_IP, unix.IP_TOS, networkControl)
	}
	if err == nil && domain == unix.AF_INET6 {
		err = unix.SetsockoptInt(fd, unix.IPPROTO_IPV6, unix.IPV6_TCLASS, networkControl)
	}
	if err == nil { // after the DSCP, which changes it too
		err = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_PRIORITY, Priority)
	}
	if err != nil {
		return fmt.Errorf("have a socket's packets sent first: %w", err)
	}
	return nil
}

// Control calls Prioritize for a new socket. It is for [net.Dialer] and [net.ListenConfig].
func Control(_, _ string, c syscall.RawConn) (err error) {
	if failed := c.Control(func(fd uintptr) { err = Prioritize(int(fd)) }); failed != nil {
		return failed
	}
	return err
}
