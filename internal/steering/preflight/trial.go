package preflight

import (
	"maps"
	"math/rand/v2"
	"net/netip"
	"time"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/steering"
)

const (
	// batchSize packets fit into the receive buffer of a socket. One batch is sent in each tick.
	batchSize = 50
	tick      = time.Millisecond
	// rounds is how often a packet is sent. One can be lost.
	rounds = 2
	// answerTime is the longest wait after a round. Only kernels handle the packets, so they usually return within a tick.
	answerTime = 100 * time.Millisecond
)

// connection is a TCP connection or a UDP flow, as its client sees it.
type connection struct {
	client, service netip.AddrPort
	isUDP           bool
}

// Where a test packet claims to come from.
func (c connection) itself() netip.AddrPort  { return c.client }
func (c connection) control() netip.AddrPort { return netip.AddrPortFrom(c.client.Addr(), unusedPort) }

// unusedPort is a port from which no client connects: that of the discard protocol.
const unusedPort = 9

// trial is the test of some connections on one subnet.
type trial struct {
	*wire
	waiting map[uint32]question   // by sequence number. These are random, so that no other host can answer
	stays   map[netip.Addr]string // see steering.Finding
}

// question is the test of a connection with one neighbor.
type question struct {
	connection
	neighbor steering.Peer
}

// testSubnet returns the reasons for which some connections keep their addresses on this node.
//
// A firewall that knows a connection drops its test packet for the sequence number, and passes the real ones. Another one drops
// all packets of connections whose start it has not seen. A control packet, from another port of the client, tells them apart.
func testSubnet(s steering.Subnet, neighbors []steering.Peer, connections []connection) (stays map[netip.Addr]string, err error) {
	tr := trial{waiting: map[uint32]question{}, stays: map[netip.Addr]string{}}
	for _, c := range connections {
		for _, neighbor := range neighbors {
			tr.waiting[rand.Uint32()] = question{c, neighbor}
		}
	}
	if tr.wire, err = openWire(s); err != nil {
		return nil, err
	}
	defer tr.close()
	for _, from := range []func(connection) netip.AddrPort{connection.itself, connection.control} {
		for range rounds {
			if err := tr.round(from); err != nil {
				return tr.stays, err
			}
		}
	}
	for _, q := range tr.waiting {
		tr.stays[q.service.Addr()] = v1beta1.StaysUntested
	}
	return tr.stays, nil
}

// round sends a packet for each question without an answer, and waits for them.
func (tr *trial) round(from func(connection) netip.AddrPort) error {
	sent := 0
	for seq, q := range tr.waiting {
		tr.send(q.testPacket(from(q.connection), seq), q.neighbor.MAC)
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
	return tr.receive(2*batchSize, func(from netip.AddrPort, seq uint32) {
		if q, isOurs := tr.waiting[seq]; isOurs && from != q.itself() && from != q.control() {
			tr.fail(q.service.Addr())
		}
		delete(tr.waiting, seq)
	})
}

// fail ends the test of an address. One changed connection is enough to keep it on this node.
func (tr *trial) fail(addr netip.Addr) {
	tr.stays[addr] = v1beta1.StaysPacketsRewritten
	maps.DeleteFunc(tr.waiting, func(_ uint32, q question) bool { return q.service.Addr() == addr })
}
