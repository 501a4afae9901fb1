package lab

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"syscall"

	"golang.org/x/sys/unix"
	"k8s.io/client-go/rest"

	"heraldlb.io/herald/e2etest/lab/namespace"
)

// dialFunc opens a connection, as net.Dialer.DialContext does.
type dialFunc func(ctx context.Context, network, addr string) (net.Conn, error)

// errSecondSocket ends a dial for which package net opens a second socket: that one would be outside of the lab.
var errSecondSocket = errors.New("the address was not available; try again")

// openFunc opens a network namespace. The caller calls done when it no longer needs it.
type openFunc func() (ns namespace.Handle, done func(), err error)

// dialer is dialerFrom with the source port that has been unused for longest.
func dialer(open openFunc) dialFunc { return dialerFrom(open, bindNextPort) }

// dialerFrom returns a dialFunc whose sockets belong to the network namespace that open returns, and get their source
// port from bind. A thread is in that namespace only while it creates the socket, not while it connects. Otherwise a
// thousand pending connections would need a thousand threads.
func dialerFrom(open openFunc, bind func(socket int) error) dialFunc {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		// Names would be looked up by other goroutines, outside of the lab.
		if _, err := netip.ParseAddrPort(addr); err != nil {
			return nil, fmt.Errorf("dial %s in the lab: %w; there is no DNS, give an address and a port", addr, err)
		}
		ns, done, err := open()
		if err != nil {
			return nil, err
		}
		defer done()
		runtime.LockOSThread()
		home, err := os.Open("/proc/thread-self/ns/net")
		if err != nil {
			runtime.UnlockOSThread()
			return nil, err
		}
		defer home.Close()
		// If returning fails, the thread stays locked. It then ends with its goroutine and no other goroutine runs in
		// the wrong namespace.
		back := sync.OnceValue(func() error {
			if err := unix.Setns(int(home.Fd()), unix.CLONE_NEWNET); err != nil {
				return err
			}
			runtime.UnlockOSThread()
			return nil
		})
		defer back()
		if err := unix.Setns(int(ns.File.Fd()), unix.CLONE_NEWNET); err != nil {
			return nil, fmt.Errorf("enter network namespace: %w", err)
		}
		made := false
		d := net.Dialer{ControlContext: func(_ context.Context, _, _ string, c syscall.RawConn) error {
			if made {
				return errSecondSocket
			}
			made = true
			var unbound error
			err := c.Control(func(fd uintptr) { unbound = bind(int(fd)) })
			return errors.Join(err, unbound, back())
		}}
		return d.DialContext(ctx, network, addr)
	}
}

// The source ports of connections into the lab, and how many have been used.
const firstPort, ports = 20000, 40000

var portsUsed atomic.Uint32

func init() { portsUsed.Store(rand.Uint32N(ports)) }

// bindNextPort binds a socket to the source port that has been unused for longest. The kernel would reuse a port within
// seconds. A node that has forwarded a connection from that port to a pod remembers that for two minutes, even if the
// pod is dead by then. Since a lab's client represents a thousand users, ports must not repeat that soon.
func bindNextPort(socket int) (err error) {
	for range ports {
		if err = bindPort(socket, firstPort+int(portsUsed.Add(1)%ports)); err != unix.EADDRINUSE {
			break
		}
	}
	return err
}

// reusePort binds a socket to a source port, even if a closed connection from that port is still in TIME-WAIT.
func reusePort(socket, port int) error {
	if err := unix.SetsockoptInt(socket, unix.SOL_SOCKET, unix.SO_REUSEADDR, 1); err != nil {
		return err
	}
	return bindPort(socket, port)
}

func bindPort(socket, port int) error {
	family, err := unix.GetsockoptInt(socket, unix.SOL_SOCKET, unix.SO_DOMAIN)
	if err != nil {
		return err
	}
	if family == unix.AF_INET6 {
		return unix.Bind(socket, &unix.SockaddrInet6{Port: port})
	}
	return unix.Bind(socket, &unix.SockaddrInet4{Port: port})
}

// restConfig returns a configuration with an administrator's access to a lab's API.
func restConfig(p place, cp Host, dial dialFunc) (*rest.Config, error) {
	config := &rest.Config{
		Host:  apiURL(cp),
		Dial:  dial,
		QPS:   -1, // no limit
		Burst: -1,
	}
	for file, into := range map[string]*[]byte{
		"ca.crt": &config.CAData, "admin.crt": &config.CertData, "admin.key": &config.KeyData,
	} {
		data, err := os.ReadFile(p.path("pki", file))
		if err != nil {
			return nil, fmt.Errorf("lab %s: credentials: %w", p.name, err)
		}
		*into = data
	}
	return config, nil
}
