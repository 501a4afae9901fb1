// Package probe finds out whether a node or pod is up although nothing on it answers requests: its kernel still accepts or
// refuses TCP connections.
package probe

import (
	"net/netip"
	"time"

	"golang.org/x/sys/unix"

	"heraldlb.io/herald/internal/sockets"
)

// tries is the number of connections to each port in one probe, because a single packet can be lost.
const tries = 3

// Answers reports whether a kernel answers at one of these TCP ports, with or without a program that listens there. A
// dead node neither accepts nor refuses connections, and takes as long as within. The final check is of the sockets and
// not of the clock, so that an answer counts that this process was too busy to read in time.
func Answers(within time.Duration, ports ...netip.AddrPort) bool {
	return len(try(within, ports, 1)) > 0
}

// Answering is like Answers for several hosts at once. It returns those that answer.
func Answering(within time.Duration, ports ...netip.AddrPort) map[netip.Addr]bool {
	hosts := map[netip.Addr]bool{}
	for _, port := range ports {
		hosts[port.Addr()] = true
	}
	return try(within, ports, len(hosts))
}

// attempt has the connections of a probe.
type attempt struct {
	fds      []unix.PollFd
	hosts    []netip.Addr // of each of them
	answered map[netip.Addr]bool
}

// try returns the hosts that answer, as soon as they are enough.
func try(within time.Duration, ports []netip.AddrPort, enough int) map[netip.Addr]bool {
	a := attempt{answered: map[netip.Addr]bool{}}
	defer a.close()
	for range tries {
		for _, port := range ports {
			if len(a.answered) < enough && !a.answered[port.Addr()] {
				a.begin(port)
			}
		}
		a.wait(within/tries, enough)
	}
	return a.answered
}

func (a *attempt) begin(port netip.AddrPort) {
	fd, err := connect(port)
	if err == unix.EINPROGRESS {
		a.fds, a.hosts = append(a.fds, unix.PollFd{Fd: int32(fd), Events: unix.POLLOUT}), append(a.hosts, port.Addr())
	} else if fd >= 0 {
		unix.Close(fd)
	}
	if err == nil || err == unix.ECONNREFUSED {
		a.answered[port.Addr()] = true
	}
}

func (a *attempt) close() {
	for _, p := range a.fds {
		if p.Fd >= 0 {
			unix.Close(int(p.Fd))
		}
	}
}

// connect starts a TCP connection. EINPROGRESS means that its result is not known yet.
func connect(addr netip.AddrPort) (fd int, err error) {
	family, to := sockets.Address(addr)
	fd, err = unix.Socket(family, unix.SOCK_STREAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return -1, err
	}
	_ = sockets.Prioritize(fd) // optional
	return fd, unix.Connect(fd, to)
}

// wait waits until enough hosts have accepted or refused a connection, or until the time is over.
func (a *attempt) wait(within time.Duration, enough int) {
	for deadline := time.Now().Add(within); len(a.answered) < enough; {
		left := max(0, time.Until(deadline))
		_, err := unix.Poll(a.fds, int(left.Milliseconds()))
		if err != nil && err != unix.EINTR {
			return
		}
		for i, p := range a.fds {
			if p.Revents == 0 {
				continue
			}
			// With another error, a router or this node's own kernel reports the host as unreachable.
			errno, err := unix.GetsockoptInt(int(p.Fd), unix.SOL_SOCKET, unix.SO_ERROR)
			if err == nil && (errno == 0 || unix.Errno(errno) == unix.ECONNREFUSED) {
				a.answered[a.hosts[i]] = true
			}
			unix.Close(int(p.Fd))
			a.fds[i] = unix.PollFd{Fd: -1}
		}
		if left < time.Millisecond {
			return
		}
	}
}
