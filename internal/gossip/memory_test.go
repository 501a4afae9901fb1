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

	"github.com/hashicorp/memberlist"
)

// memory connects members without sockets, so that they can run in virtual time.
type memory struct {
	ports sync.Map // the open memoryPorts, by address and port
}

// memoryPort is a gossip port in memory. It keeps the channels of the real transport, and its handling of packets.
type memoryPort struct {
	*transport
	network *memory
	addr    netip.AddrPort
	arrived chan datagram
}

type datagram struct {
	data []byte
	from netip.AddrPort
}

func (m *memory) listen(bind netip.AddrPort, r *Ring) (listener, error) {
	p := &memoryPort{
		transport: newTransport(r),
		network:   m,
		addr:      netip.AddrPortFrom(bind.Addr(), cmp.Or(bind.Port(), 7947)),
		arrived:   make(chan datagram, 1000),
	}
	if _, used := m.ports.LoadOrStore(p.addr.String(), p); used {
		return nil, syscall.EADDRINUSE
	}
	return p, nil
}

// find returns an open port, or nil.
func (m *memory) find(a memberlist.Address) *memoryPort {
	found, _ := m.ports.Load(a.Addr)
	p, _ := found.(*memoryPort)
	return p
}

func (p *memoryPort) port() int    { return int(p.addr.Port()) }
func (p *memoryPort) unread() bool { return len(p.arrived) > 0 }

func (p *memoryPort) receive() {
	p.running.Go(func() {
		for {
			select {
			case d := <-p.arrived:
				p.handlePacket(d.data, d.from)
			case <-p.done:
				return
			}
		}
	})
}

func (p *memoryPort) WriteToAddress(b []byte, a memberlist.Address) (time.Time, error) {
	if to := p.network.find(a); to != nil {
		select {
		case to.arrived <- datagram{bytes.Clone(b), p.addr}:
		default: // as with a full socket
		}
	}
	return time.Now(), nil
}

func (p *memoryPort) DialAddressTimeout(a memberlist.Address, timeout time.Duration) (net.Conn, error) {
	to := p.network.find(a)
	if to == nil {
		return nil, syscall.ECONNREFUSED
	}
	client, server := net.Pipe()
	select {
	case to.streams <- server:
		return client, nil
	case <-time.After(timeout):
		return nil, os.ErrDeadlineExceeded
	}
}

func (p *memoryPort) Shutdown() error {
	if p.network.ports.CompareAndDelete(p.addr.String(), p) {
		close(p.done)
	}
	p.running.Wait()
	return nil
}
