package gossip

import (
	"bytes"
	"cmp"
	"net"
	"net/netip"
	"os"
	"sync"
	"syscall"
	"time"
)

// memory connects members without sockets, so that they can run in virtual time.
type memory struct {
	ports sync.Map // the open memoryPorts, by address and port
}

// memoryPort is a Port in memory.
type memoryPort struct {
	network *memory
	addr    netip.AddrPort
	arrived chan datagram
	streams chan net.Conn
	done    chan struct{}
}

type datagram struct {
	data []byte
	from netip.AddrPort
}

func (m *memory) listen(bind netip.AddrPort) (Port, error) {
	p := &memoryPort{
		network: m,
		addr:    netip.AddrPortFrom(bind.Addr(), cmp.Or(bind.Port(), 7947)),
		arrived: make(chan datagram, 1000),
		streams: make(chan net.Conn),
		done:    make(chan struct{}),
	}
	if _, used := m.ports.LoadOrStore(p.addr, p); used {
		return nil, syscall.EADDRINUSE
	}
	return p, nil
}

// find returns an open port, or nil.
func (m *memory) find(a netip.AddrPort) *memoryPort {
	found, _ := m.ports.Load(a)
	p, _ := found.(*memoryPort)
	return p
}

func (p *memoryPort) Addr() netip.AddrPort { return p.addr }
func (p *memoryPort) Unread() bool         { return len(p.arrived) > 0 }

func (p *memoryPort) Read(handle func([]byte, netip.AddrPort)) error {
	for {
		select {
		case d := <-p.arrived:
			handle(d.data, d.from)
		case <-p.done:
			return net.ErrClosed
		}
	}
}

func (p *memoryPort) Accept() (net.Conn, error) {
	select {
	case conn := <-p.streams:
		return conn, nil
	case <-p.done:
		return nil, net.ErrClosed
	}
}

func (p *memoryPort) Write(b []byte, a netip.AddrPort) error {
	if to := p.network.find(a); to != nil {
		select {
		case to.arrived <- datagram{bytes.Clone(b), p.addr}:
		default: // as with a full socket
		}
	}
	return nil
}

func (p *memoryPort) Dial(a netip.AddrPort, timeout time.Duration) (net.Conn, error) {
	to := p.network.find(a)
	if to == nil {
		return nil, syscall.ECONNREFUSED
	}
	client, server := net.Pipe()
	select {
	case to.streams <- pipeFrom{server, p.addr}:
		return client, nil
	case <-time.After(timeout):
		return nil, os.ErrDeadlineExceeded
	}
}

// pipeFrom is a connection that a port has accepted from an address.
type pipeFrom struct {
	net.Conn
	from netip.AddrPort
}

func (p pipeFrom) RemoteAddr() net.Addr { return net.TCPAddrFromAddrPort(p.from) }

func (p *memoryPort) Close() {
	if p.network.ports.CompareAndDelete(p.addr, p) {
		close(p.done)
	}
}
