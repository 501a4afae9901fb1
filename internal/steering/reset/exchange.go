package reset

import (
	"fmt"
	"net/netip"
	"slices"
	"time"

	"heraldlb.io/herald/internal/sockets"
	"heraldlb.io/herald/internal/steering/conntrack"
	"heraldlb.io/herald/internal/steering/rules"
)

const (
	// batchSize connections are handled in each tick: 20,000 per second. Their clients connect again at that rate.
	batchSize = 100
	tick      = 5 * time.Millisecond
	// maxSegments limits how many are read in one tick. Other connections to the same addresses may be busy.
	maxSegments = 10_000
	// rounds is how often a client is asked. Each later round also repeats the resets, because nothing acknowledges them.
	rounds = 4
	// answerTime is the pause after a round. Linux answers one such SYN of a connection in 0.5 s (tcp_invalid_ratelimit).
	answerTime = 600 * time.Millisecond
)

// connection is a connection that is being reset.
//
// Its segments have the addresses with which the node receives them from either end. So the kernel translates them, and the node's
// firewall passes them.
type connection struct {
	*conntrack.Connection
	answered bool
	// clientExpects and podExpects are the next sequence numbers, if one of the two has answered.
	clientExpects, podExpects uint32
}

func (c *connection) toClient(flags byte) sockets.Segment {
	return sockets.Segment{From: c.Pod, To: c.Source, Seq: c.clientExpects, Flags: flags}
}

func (c *connection) toPod(flags byte) sockets.Segment {
	return sockets.Segment{From: c.Client, To: c.Service, Seq: c.podExpects, Flags: flags}
}

type ends struct{ client, service netip.AddrPort }

// exchange sends and receives the segments of connections.
type exchange struct {
	*wire
	all      []*connection
	byEnds   map[ends]*connection
	answered int
	// heard has the last segment of each connection in the current tick, and settling those of the tick before.
	heard, settling map[*connection]sockets.Segment
}

func newExchange(connections []conntrack.Connection) (e *exchange, err error) {
	e = &exchange{all: make([]*connection, len(connections)), byEnds: make(map[ends]*connection, len(connections))}
	var services sockets.AddressFilter
	for i, c := range connections {
		e.all[i] = &connection{Connection: &connections[i]}
		e.byEnds[ends{c.Client, c.Service}] = e.all[i]
		services.Add(c.Service.Addr())
	}
	if e.wire, err = openWire(&services); err != nil {
		return nil, fmt.Errorf("open sockets for resets: %w", err)
	}
	return e, nil
}

// resetAll resets connections, and returns for how many it has found the sequence numbers.
func resetAll(connections []conntrack.Connection) (sent int, err error) {
	e, err := newExchange(connections)
	if err != nil {
		return 0, err
	}
	defer e.close()
	for round := range rounds {
		onlyRepeats := e.answered == len(e.all)
		if err = e.round(func(c *connection) { e.ask(c, round > 0) }, e.answer); err != nil || onlyRepeats {
			break
		}
	}
	return e.answered, err
}

// round calls send for each connection, and waits for answerTime. It calls read at the end of each tick.
func (e *exchange) round(send func(*connection), read func() error) error {
	for batch := range slices.Chunk(e.all, batchSize) {
		next := time.Now().Add(tick)
		for _, c := range batch {
			send(c)
		}
		time.Sleep(time.Until(next))
		if err := read(); err != nil {
			return err
		}
	}
	for end := time.Now().Add(answerTime); time.Now().Before(end); {
		time.Sleep(tick)
		if err := read(); err != nil {
			return err
		}
	}
	return nil
}

// ask asks for the sequence numbers of a connection. If they are known, it repeats the reset.
func (e *exchange) ask(c *connection, alsoPod bool) {
	if c.answered {
		e.send(c.toClient(sockets.RST))
		return
	}
	e.send(c.toClient(sockets.SYN | sockets.ACK))
	if alsoPod {
		e.send(c.toPod(sockets.SYN))
	}
}

// answer reads the segments of a tick, and answers those of the tick before. It also answers connections that it has reset
// already, because data on its way outdates the numbers.
func (e *exchange) answer() error {
	e.settling, e.heard = e.heard, map[*connection]sockets.Segment{}
	if err := e.receive(maxSegments, e.hear); err != nil {
		return fmt.Errorf("receive the replies of clients: %w", err)
	}
	for c, s := range e.settling {
		e.reset(c, s)
	}
	return nil
}

// hear notes a segment that has the numbers of a connection. One of a client counts only if it stays on this node. If the rules
// pass it on, the node's entry is outdated, and the client uses its port for a connection of another node.
func (e *exchange) hear(s sockets.Segment, leaves bool) {
	fromClient, fromPod := e.byEnds[ends{s.From, s.To}], e.byEnds[ends{s.To, s.From}]
	switch {
	case !isOrdinary(s):
	case fromClient != nil && leaves:
		delete(e.heard, fromClient)
		delete(e.settling, fromClient)
	case fromClient != nil:
		e.heard[fromClient] = s
	case fromPod != nil:
		e.heard[fromPod] = s
	}
}

// isOrdinary reports whether a segment belongs to an established connection, and neither opens nor resets one. The test packet
// of a connection has made-up numbers.
func isOrdinary(s sockets.Segment) bool {
	return s.Flags&(sockets.SYN|sockets.RST|sockets.ACK) == sockets.ACK && s.Ack != rules.PreflightAck
}

// reset resets both ends of a connection, with the numbers of one of its segments.
func (e *exchange) reset(c *connection, s sockets.Segment) {
	c.clientExpects, c.podExpects = s.Seq, s.Ack
	if s.From == c.Client {
		c.clientExpects, c.podExpects = s.Ack, s.Seq
	}
	if !c.answered {
		c.answered = true
		e.answered++
	}
	e.send(c.toClient(sockets.RST))
	e.send(c.toPod(sockets.RST))
}
