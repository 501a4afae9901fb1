package simulation

import (
	"bytes"
	"context"
	"net"
	"net/netip"
	"os"
	"slices"
	"syscall"
	"time"

	"heraldlb.io/herald/internal/gossip"
)

// Speakers call all functions of this file, so the lock is not held.

// The times after which Linux first repeats a SYN, and any other segment.
const (
	synTimeout     = time.Second
	segmentTimeout = 200 * time.Millisecond
)

// gossipPort is the gossip.Port of a speaker.
type gossipPort struct {
	*inbox[datagram]
	*process
	addr    netip.AddrPort
	streams *inbox[net.Conn]
}

type datagram struct {
	data []byte
	from netip.AddrPort
}

func (p *process) listen(addr netip.AddrPort) (gossip.Port, error) {
	g := &gossipPort{inbox: newInbox[datagram](1000), process: p, addr: addr, streams: newInbox[net.Conn](1000)}
	p.w.locked(func() { p.gossip = g })
	return g, nil
}

func (g *gossipPort) Addr() netip.AddrPort { return g.addr }

func (g *gossipPort) Close() {
	g.w.locked(func() { g.gossip = nil })
	close(g.items)
	close(g.streams.items)
}

func (w *world) nodeAt(addr netip.AddrPort) *node {
	return w.nodes[slices.IndexFunc(w.nodes, func(n *node) bool { return n.internal.addr == addr.Addr() })]
}

func (g *gossipPort) Read(handle func([]byte, netip.AddrPort)) error {
	return g.read(g.process, func(d datagram) { handle(d.data, d.from) })
}

func (g *gossipPort) Write(packet []byte, to netip.AddrPort) error {
	d, peer := datagram{bytes.Clone(packet), g.addr}, g.w.nodeAt(to)
	arrive := func() {
		if peer.listens() {
			peer.process.gossip.put(d)
		}
	}
	g.w.mu.Lock()
	defer g.w.mu.Unlock()
	g.send(func() { g.internal.send(peer.internal, arrive) })
	return nil
}

// probe replaces probe.Answers, which tries three connections.
func (p *process) probe(within time.Duration, ports ...netip.AddrPort) bool {
	return p.handshake(p.w.nodeAt(ports[0]), within/3, within)
}

// handshake sends a SYN in each interval, and reports whether the kernel of a node answers in time.
func (p *process) handshake(peer *node, interval, within time.Duration) bool {
	defer p.awaitResume()
	for ; within >= time.Millisecond; within -= interval {
		p.awaitResume()
		p.w.mu.Lock()
		there, arrives := p.internal.transit(peer.internal)
		back, returns := peer.internal.transit(p.internal)
		p.w.mu.Unlock()
		if arrives && returns && there+back <= within {
			time.Sleep(there + back)
			return true
		}
		time.Sleep(min(interval, within))
	}
	return false
}

func (g *gossipPort) Accept() (net.Conn, error) {
	conn, open := <-g.streams.items
	if g.awaitResume(); !open {
		return nil, net.ErrClosed
	}
	return conn, nil
}

func (g *gossipPort) Dial(to netip.AddrPort, timeout time.Duration) (net.Conn, error) {
	peer := g.w.nodeAt(to)
	if !g.handshake(peer, synTimeout, timeout) {
		return nil, os.ErrDeadlineExceeded
	}
	g.w.mu.Lock()
	defer g.w.mu.Unlock()
	if !peer.listens() || g.alive.Err() != nil {
		return nil, syscall.ECONNREFUSED
	}
	client, clientSide := net.Pipe()
	server, serverSide := net.Pipe()
	go carry(g.process, clientSide, peer.process, serverSide)
	go carry(peer.process, serverSide, g.process, clientSide)
	peer.process.gossip.streams.put(server)
	return dialed{client}, nil
}

// dialed is a connection whose deadline is never over when it is set. Memberlist begins a probe during a pause, which a real
// process cannot do. It would otherwise suspect a healthy member after each pause.
type dialed struct{ net.Conn }

func (d dialed) SetDeadline(t time.Time) error {
	return d.Conn.SetDeadline(time.Now().Add(max(time.Until(t), segmentTimeout)))
}

// carry copies one direction of a TCP connection, including its end.
func carry(sender *process, in net.Conn, receiver *process, out net.Conn) {
	defer out.Close()
	defer context.AfterFunc(sender.alive, func() { in.Close() })()
	defer context.AfterFunc(receiver.alive, func() { out.Close() })()
	segment := make([]byte, 1460)
	for {
		n, err := in.Read(segment)
		sender.awaitResume()
		if !sender.transmit(receiver.node) || err != nil {
			return
		}
		receiver.awaitResume()
		if _, err := out.Write(segment[:n]); err != nil {
			return
		}
	}
}

// transmit repeats a segment until it has arrived. It gives up long after memberlist has.
func (p *process) transmit(peer *node) (arrived bool) {
	for timeout := segmentTimeout; timeout < 5*time.Second; timeout *= 2 {
		var takes time.Duration
		if p.w.locked(func() { takes, arrived = p.internal.transit(peer.internal) }); arrived {
			time.Sleep(takes)
			return true
		}
		time.Sleep(timeout)
	}
	return false
}
