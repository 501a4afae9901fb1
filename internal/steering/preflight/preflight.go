// Package preflight tests whether other nodes could pass on the TCP connections of this node, before an address leaves it by choice.
// It must never affect a connection. It needs CAP_NET_ADMIN and CAP_NET_RAW.
//
// A host of virtual machines changes the source port of a packet between nodes only if it has translated this very connection. So
// a test packet has the addresses and ports of a real one. It takes the way of a search, and the rules drop it when it is back:
//
//	node ── test packet ──> network ──> neighbor, which does not know the connection ──> network ──> node
package preflight

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/netip"
	"time"

	"heraldlb.io/herald/internal/sockets"
	"heraldlb.io/herald/internal/steering"
	"heraldlb.io/herald/internal/steering/conntrack"
	"heraldlb.io/herald/internal/steering/rules"
)

const (
	// maxConnections is how many connections are tested, shared among the addresses. Each address gets at least one.
	maxConnections = 1000
	// batchSize packets fit into the receive buffer of a socket. One batch is sent in each tick.
	batchSize = 50
	tick      = time.Millisecond
	// rounds is how often a packet is sent. One can be lost.
	rounds = 2
	// answerTime is the longest wait after a round. Only kernels handle the packets, so they usually return within a tick.
	answerTime = 100 * time.Millisecond
)

// Rewritten returns those of some addresses that have a connection whose packets the network changes between nodes.
//
// A lost test packet shows nothing. A firewall that knows the connection drops it for its sequence number, and passes the real ones.
func Rewritten(t steering.Table, addrs []netip.Addr) (out []netip.Addr, err error) {
	connections, err := conntrack.Sample(addrs, max(maxConnections/len(addrs), 1))
	if err != nil {
		return nil, err
	}
	for _, n := range t.Neighbors {
		changed, testErr := testSubnet(t, n, connections)
		if out = append(out, changed...); testErr != nil {
			err = errors.Join(err, fmt.Errorf("test packets on %s: %w", n.Interface, testErr))
		}
	}
	return out, err
}

// trial is the test of some connections on one subnet.
type trial struct {
	*wire
	waiting map[uint32]question // by sequence number. These are random, so that no other host can answer
	changed []netip.Addr
}

// question is a test packet to one neighbor.
type question struct {
	sockets.Segment
	neighbor steering.Peer
}

func testSubnet(t steering.Table, n steering.Neighbors, connections []conntrack.Connection) (changed []netip.Addr, err error) {
	tr := trial{waiting: questions(t.PeersOf(n), n.IPv4, connections)}
	if len(tr.waiting) == 0 {
		return nil, nil
	}
	if tr.wire, err = openWire(n.Subnet); err != nil {
		return nil, err
	}
	defer tr.close()
	for range rounds {
		if err := tr.round(); err != nil {
			return tr.changed, err
		}
	}
	return tr.changed, nil
}

// questions returns a test packet for each neighbor and each connection of an IP version.
func questions(neighbors []steering.Peer, v4 bool, connections []conntrack.Connection) map[uint32]question {
	out := map[uint32]question{}
	for _, c := range connections {
		if c.Service.Addr().Is4() != v4 {
			continue
		}
		s := sockets.Segment{From: c.Client, To: c.Service, Flags: sockets.ACK, Ack: rules.PreflightAck, TTL: rules.ProbeTTL}
		for _, neighbor := range neighbors {
			s.Seq = rand.Uint32()
			out[s.Seq] = question{s, neighbor}
		}
	}
	return out
}

// round sends the packets that have not come back, and waits for them.
func (tr *trial) round() error {
	sent := 0
	for _, q := range tr.waiting {
		tr.send(q.Segment, q.neighbor.MAC)
		if sent++; sent%batchSize == 0 {
			if err := tr.listen(); err != nil {
				return err
			}
		}
	}
	for end := time.Now().Add(answerTime); len(tr.waiting) > 0 && time.Now().Before(end); {
		if err := tr.listen(); err != nil {
			return err
		}
	}
	return nil
}

// listen waits for a tick, and compares the packets that have come back with those that were sent.
func (tr *trial) listen() error {
	time.Sleep(tick)
	return tr.receive(2*batchSize, func(back sockets.Segment) {
		if q, isOurs := tr.waiting[back.Seq]; isOurs && back.From != q.From {
			tr.fail(q.To.Addr())
		}
		delete(tr.waiting, back.Seq)
	})
}

// fail ends the test of an address. One changed connection is enough to keep it on this node.
func (tr *trial) fail(addr netip.Addr) {
	tr.changed = append(tr.changed, addr)
	maps.DeleteFunc(tr.waiting, func(_ uint32, q question) bool { return q.To.Addr() == addr })
}
