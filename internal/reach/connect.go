package reach

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"slices"
	"time"

	"github.com/mdlayher/packet"
	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"

	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/privilege"
	"heraldlb.io/herald/internal/sockets"
)

// Target is a TCP port that is tried from this node.
type Target struct {
	Source netip.Addr  // of this node on the link
	Via    network.MAC // of the host that gets the frames: the owner of the address, or a router
	Addr   netip.Addr
	Port   uint16
	// Flows is how many connections are tried, each from another port. A service proxy sends them to different pods.
	Flows int
	// Steered means that the host passes the flows to the nodes that serve them, as it does with those of clients.
	Steered bool
	// Routed means that Via is a router. If answers bypass it, Connect checks that it passes further packets.
	Routed bool
}

// Result counts what became of the flows to a Target. Flows that came back to this node count as neither: a router or
// the owner chose this node to serve them, and its kernel drops packets from its own address.
type Result struct {
	Answered int // by an application
	Refused  int // reset: the address is served, but nobody listens
	Silent   int
	// Stalled means that connections are answered, but the router drops their next packet. See checkRouter.
	Stalled bool
}

// flow is one connection that is tried. It sends one segment at a time, until that is answered.
type flow struct {
	*Target
	*Result
	syn sockets.Segment

	sent    sockets.Segment
	to      network.MAC
	waiting bool

	muted  bool            // this node's kernel ignores its segments, see mute
	synACK sockets.Segment // zero until it arrives
	server network.MAC     // from which it came
	reset  bool            // sent was an ACK, and is answered
}

// send makes a segment the one that awaits an answer.
func (f *flow) send(s sockets.Segment, to network.MAC) {
	f.sent, f.to, f.waiting, f.reset = s, to, true, false
}

// next returns a segment that follows the SYN.
func (f *flow) next(flags byte, answer uint32) sockets.Segment {
	s := f.syn
	s.Seq, s.Ack, s.Flags = s.Seq+1, answer, flags
	return s
}

// answered reports whether an application has answered the SYN.
func (f *flow) answered() bool { return f.synACK != sockets.Segment{} }

// receive evaluates a segment with the flow's ports.
func (f *flow) receive(s sockets.Segment, from network.MAC) {
	switch {
	case !f.waiting:
	case s.From == f.syn.From && s.To == f.syn.To: // see Result
		// Nobody chooses this node for other flows. The owner has no rule for them, and sends them to an earlier owner.
		f.waiting = !f.Routed && !f.Steered
	case s.From != f.syn.To || s.To != f.syn.From:
	case f.sent.Flags == sockets.ACK:
		f.reset = s.Flags&sockets.RST != 0 && s.Seq == f.sent.Ack
		f.waiting = !f.reset
	case s.Flags&sockets.ACK == 0 || s.Ack != f.syn.Seq+1:
	case s.Flags&sockets.RST != 0:
		f.waiting = false
		f.Refused++
	case s.Flags&sockets.SYN != 0:
		f.waiting, f.synACK, f.server = false, s, from
		f.Answered++
	}
}

// flowsOf returns the flows to all targets, in the order of their source ports from first on.
func flowsOf(targets []Target, results []Result, first int) (flows []*flow) {
	for i, t := range targets {
		for range t.Flows {
			from := netip.AddrPortFrom(t.Source, uint16(first+len(flows)))
			syn := sockets.Segment{From: from, To: netip.AddrPortFrom(t.Addr, t.Port), Seq: rand.Uint32(), Flags: sockets.SYN}
			if t.Steered {
				syn.TTL = network.ClientTTL
			}
			flows = append(flows, &flow{Target: &targets[i], Result: &results[i], syn: syn})
		}
	}
	return flows
}

// Connect tries Targets of one address family on an interface. It returns a Result for each, as soon as all flows
// are answered.
func Connect(ifi *net.Interface, targets []Target) ([]Result, error) {
	results := make([]Result, len(targets))
	// The next attempt uses other ports, so that it meets no remains of this one.
	first := firstPort + rand.IntN(maxFlows)
	flows := flowsOf(targets, results, first)
	if len(flows) == 0 {
		return results, nil
	}
	if len(flows) > maxFlows {
		return nil, fmt.Errorf("%d connections at once are more than %d", len(flows), maxFlows)
	}
	c, err := listen(ifi, targets[0].Addr.Is4(), first, first+len(flows)-1)
	if err != nil {
		return nil, fmt.Errorf("check connections on %s: %w", ifi.Name, err)
	}
	defer c.Close()
	defer mute(flows)()
	e := &exchange{conn: c, own: network.MACFrom(ifi.HardwareAddr), flows: flows, first: first}
	if err := e.connect(); err != nil {
		return nil, fmt.Errorf("check connections on %s: %w", ifi.Name, err)
	}
	return results, nil
}

// exchange sends and receives the segments of flows.
type exchange struct {
	conn  *packet.Conn
	own   network.MAC
	flows []*flow
	first int // the source port of the first flow
}

// connect begins all connections, and resets those that are answered.
func (e *exchange) connect() error {
	for _, f := range e.flows {
		f.send(f.syn, f.Via)
	}
	if err := e.repeat(); err != nil {
		return err
	}
	for _, f := range e.flows {
		if f.waiting {
			f.waiting = false
			f.Silent++
		}
	}
	return e.checkRouter()
}

// write sends a segment. A frame that cannot be sent is like one that the network drops.
func (e *exchange) write(s sockets.Segment, to network.MAC) {
	_, _ = e.conn.WriteTo(frameWith(s, e.own, to), &packet.Addr{HardwareAddr: to[:]})
}

// repeat sends the segments of all flows that wait, until they are answered or patience is over.
func (e *exchange) repeat() error {
	began := time.Now()
	for _, within := range patience {
		for _, f := range e.flows {
			if f.waiting {
				e.write(f.sent, f.to)
			}
		}
		if err := e.conn.SetReadDeadline(began.Add(within)); err != nil {
			return err
		}
		if err := e.receive(); err != nil {
			return err
		}
	}
	return nil
}

// receive evaluates segments until no flow waits or the deadline has passed. It resets the connections that are
// answered, unless checkRouter needs them.
func (e *exchange) receive() error {
	buf := make([]byte, 2048)
	for slices.ContainsFunc(e.flows, func(f *flow) bool { return f.waiting }) {
		n, _, err := e.conn.ReadFrom(buf)
		if errors.Is(err, os.ErrDeadlineExceeded) {
			return nil
		}
		if err != nil {
			return err
		}
		s, _ := parse(buf[:n])
		for _, port := range []uint16{s.To.Port(), s.From.Port()} {
			if i := int(port) - e.first; i >= 0 && i < len(e.flows) && e.flows[i].waiting {
				f := e.flows[i]
				if f.receive(s, sender(buf)); f.answered() && !f.bypassed() {
					e.write(f.next(sockets.RST, 0), f.Via)
				}
			}
		}
	}
	return nil
}

// The source ports of attempts are in the range that IANA assigns to nobody (RFC 6335, section 6).
const (
	firstPort = 49152
	maxFlows  = 8000
)

// listen opens a socket for TCP segments of one address family that have a port in a range. It receives no frames that
// this node sends.
func listen(ifi *net.Interface, v4 bool, first, last int) (c *packet.Conn, err error) {
	etherType, protocol, tcp := uint32(unix.ETH_P_IPV6), uint32(ethernetLen+6), uint32(ethernetLen+sockets.IPv6Len)
	if v4 {
		etherType, protocol, tcp = unix.ETH_P_IP, ethernetLen+9, ethernetLen+sockets.IPv4Len
	}
	filter := slices.Concat(
		[]bpf.Instruction{bpf.LoadExtension{Num: bpf.ExtProto}}, sockets.Require(etherType),
		[]bpf.Instruction{bpf.LoadAbsolute{Off: protocol, Size: 1}}, sockets.Require(unix.IPPROTO_TCP),
	)
	for _, port := range []uint32{tcp, tcp + 2} {
		filter = append(filter,
			bpf.LoadAbsolute{Off: port, Size: 2},
			bpf.JumpIf{Cond: bpf.JumpLessThan, Val: uint32(first), SkipTrue: 2},
			bpf.JumpIf{Cond: bpf.JumpGreaterThan, Val: uint32(last), SkipTrue: 1},
			bpf.RetConstant{Val: 2048},
		)
	}
	err = privilege.With(privilege.NetRaw, func() (err error) {
		c, err = sockets.Incoming(ifi, packet.Raw, append(filter, bpf.RetConstant{Val: 0}))
		return err
	})
	return c, err
}
