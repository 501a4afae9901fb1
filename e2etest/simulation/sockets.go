package simulation

import (
	"bytes"
	"context"
	"net"
	"net/netip"
	"slices"
	"sync/atomic"

	"github.com/go-kit/log"
	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"

	"heraldlb.io/herald/e2etest/simulation/script"
	"heraldlb.io/herald/internal/layer2"
	"heraldlb.io/herald/internal/netmon"
	"heraldlb.io/herald/internal/network"
)

// inbox is the receive buffer of a socket. It drops what does not fit.
type inbox[T any] struct {
	items  chan T
	unread atomic.Int32 // also the one that is being handled
}

func newInbox[T any](size int) *inbox[T] { return &inbox[T]{items: make(chan T, size)} }

func (b *inbox[T]) put(item T) {
	if len(b.items) < cap(b.items) {
		b.unread.Add(1)
		b.items <- item
	}
}

func (b *inbox[T]) Unread() bool { return b.unread.Load() > 0 }

// read passes what arrives to a speaker, until items is closed. The lock is not held.
func (b *inbox[T]) read(p *process, handle func(T)) error {
	for item := range b.items {
		p.awaitResume()
		handle(item)
		b.unread.Add(-1)
	}
	return net.ErrClosed
}

// kernel is the layer2.System of a speaker, and its layer2.Monitor.
type kernel struct{ *process }

func (k kernel) Monitor(_ log.Logger, hooks netmon.Hooks) layer2.Monitor {
	k.w.locked(func() { k.linksChanged = hooks.LinksChanged })
	return k
}

func (k kernel) Run(context.Context)          { k.linksChanged() }
func (k kernel) Addresses() *netmon.Addresses { return new(netmon.Addresses) }
func (k kernel) FollowRouters(bool)           {}

func (k kernel) List() (netmon.Inventory, error) {
	k.w.mu.Lock()
	defer k.w.mu.Unlock()
	all := netmon.Inventory{Interfaces: map[int]netmon.Interface{}}
	for index, p := range k.ports {
		i, own := netmon.Interface{Index: index, Name: string(p.network), MAC: p.mac}, netip.PrefixFrom(p.addr, 24)
		all.Interfaces[index], all.MACs = i, append(all.MACs, p.mac)
		if !p.has(script.Unplug) {
			link := netmon.Link{Interface: i, Own: []netip.Prefix{own}, Subnets: []netip.Prefix{own.Masked()}}
			all.Links = append(all.Links, link)
		}
	}
	return all, nil
}

func (k kernel) Gateway(index int, _ bool) netip.Addr {
	if k.ports[index] != k.lan {
		return netip.Addr{}
	}
	return k.w.gateway.addr
}

func (k kernel) Open(l netmon.Link, etherType int, filter []bpf.Instruction) (layer2.Socket, error) {
	return k.open(l.Index, etherType, filter, 280)
}

func (k kernel) OpenPolled(index, etherType int, filter []bpf.Instruction) (layer2.PolledSocket, error) {
	return k.open(index, etherType, filter, 40)
}

// open opens a socket with room for some frames.
func (k kernel) open(index, etherType int, filter []bpf.Instruction, frames int) (*packetSocket, error) {
	s := &packetSocket{inbox: newInbox[[]byte](frames), process: k.process, port: k.ports[index]}
	err := s.SetFilter(filter)
	if err == nil && etherType == unix.ETH_P_ARP { // the world has no IPv6
		k.w.locked(func() { k.sockets = append(k.sockets, s) })
	}
	return s, err
}

// packetSocket is a layer2.Socket or a layer2.PolledSocket. It runs the speaker's filter, because each frame that passes
// counts as a sign of life.
type packetSocket struct {
	*inbox[[]byte]
	process *process
	port    *port

	unicasts, broadcasts *bpf.VM
}

func (p *process) receiveARP(on *port, frame []byte) {
	for _, s := range p.sockets {
		filter := s.unicasts
		if network.MAC(frame) == broadcast {
			filter = s.broadcasts
		}
		if s.port == on && must(filter.Run(frame)) > 0 {
			s.put(frame)
		}
	}
}

func (s *packetSocket) SetFilter(filter []bpf.Instruction) (err error) {
	s.port.w.mu.Lock()
	defer s.port.w.mu.Unlock()
	if s.unicasts, err = filterFor(unix.PACKET_HOST, filter); err == nil {
		s.broadcasts, err = filterFor(unix.PACKET_BROADCAST, filter)
	}
	return err
}

// filterFor compiles a filter for one type of packets, because the library cannot load that type.
func filterFor(packetType uint32, filter []bpf.Instruction) (*bpf.VM, error) {
	filter = slices.Clone(filter)
	for i := range filter {
		if filter[i] == (bpf.LoadExtension{Num: bpf.ExtType}) {
			filter[i] = bpf.LoadConstant{Dst: bpf.RegA, Val: packetType}
		}
	}
	return bpf.NewVM(filter)
}

func (s *packetSocket) Read(handle func([]byte)) error { return s.read(s.process, handle) }
func (s *packetSocket) AllMulticast() error            { return nil }
func (s *packetSocket) Counts() (passed, dropped int)  { return 0, 0 }

func (s *packetSocket) Poll(handle func([]byte)) {
	for range len(s.items) {
		handle(<-s.items)
	}
}

func (s *packetSocket) Write(frame []byte) error {
	s.port.w.mu.Lock()
	defer s.port.w.mu.Unlock()
	frame = bytes.Clone(frame)
	s.process.send(func() {
		s.port.w.observe(s.port, frame)
		s.port.sendARP(frame)
	})
	return nil
}

func (s *packetSocket) Close() {
	s.port.w.mu.Lock()
	defer s.port.w.mu.Unlock()
	s.process.sockets = slices.DeleteFunc(s.process.sockets, func(o *packetSocket) bool { return o == s })
	close(s.items)
}
