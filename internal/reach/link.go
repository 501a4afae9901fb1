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

	"github.com/mdlayher/arp"
	"github.com/mdlayher/ndp"
	"github.com/mdlayher/packet"
	"golang.org/x/net/bpf"
	"golang.org/x/net/ipv6"
	"golang.org/x/sys/unix"

	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/privilege"
	"heraldlb.io/herald/internal/sockets"
)

// patience are the times after which a packet without an answer is repeated, and the last one after which it counts as unanswered. A client's
// kernel repeats it after a second; this node has less time, and tries again soon.
var patience = []time.Duration{200 * time.Millisecond, 600 * time.Millisecond, 1200 * time.Millisecond}

// Ask asks all hosts on an interface who has an address, by ARP or NDP. The MAC is zero if nobody answers.
func Ask(ifi *net.Interface, addr netip.Addr) (mac network.MAC, err error) {
	if addr.Is4() {
		mac, err = askARP(ifi, addr)
	} else {
		mac, err = askNDP(ifi, addr)
	}
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return network.MAC{}, nil
	}
	if err != nil {
		return network.MAC{}, fmt.Errorf("ask for %s on %s: %w", addr, ifi.Name, err)
	}
	return mac, nil
}

func askARP(ifi *net.Interface, addr netip.Addr) (mac network.MAC, err error) {
	var c *arp.Client
	err = privilege.With(privilege.NetRaw, func() (err error) {
		c, err = arp.Dial(ifi)
		return err
	})
	if err != nil {
		return mac, err
	}
	defer c.Close()
	began := time.Now()
	for _, within := range patience {
		if err = c.SetDeadline(began.Add(within)); err != nil {
			return mac, err
		}
		var answer net.HardwareAddr
		if answer, err = c.Resolve(addr); !errors.Is(err, os.ErrDeadlineExceeded) {
			return network.MACFrom(answer), err
		}
	}
	return mac, err
}

func askNDP(ifi *net.Interface, addr netip.Addr) (mac network.MAC, err error) {
	var c *ndp.Conn
	err = privilege.With(privilege.NetRaw, func() (err error) {
		c, _, err = ndp.Listen(ifi, ndp.LinkLocal)
		return err
	})
	if err != nil {
		return mac, err
	}
	defer c.Close()
	var only ipv6.ICMPFilter
	only.SetAll(true)
	only.Accept(ipv6.ICMPTypeNeighborAdvertisement)
	if err := c.SetICMPFilter(&only); err != nil {
		return mac, err
	}
	group, err := ndp.SolicitedNodeMulticast(addr)
	if err != nil {
		return mac, err
	}
	question := &ndp.NeighborSolicitation{TargetAddress: addr, Options: []ndp.Option{&ndp.LinkLayerAddress{Direction: ndp.Source, Addr: ifi.HardwareAddr}}}
	began := time.Now()
	for _, within := range patience {
		if err = errors.Join(c.SetDeadline(began.Add(within)), c.WriteTo(question, nil, group)); err != nil {
			return mac, err
		}
		for {
			var answer ndp.Message
			if answer, _, _, err = c.ReadFrom(); err != nil {
				break
			}
			if a, ok := answer.(*ndp.NeighborAdvertisement); ok && a.TargetAddress == addr {
				for _, o := range a.Options {
					if link, ok := o.(*ndp.LinkLayerAddress); ok {
						return network.MACFrom(link.Addr), nil
					}
				}
			}
		}
		if !errors.Is(err, os.ErrDeadlineExceeded) {
			return mac, err
		}
	}
	return mac, err
}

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
}

// Result counts what became of the flows to a Target. Flows that came back to this node count as neither: a router or the owner chose this node
// to serve them, and its kernel drops packets from its own address.
type Result struct {
	Answered int // by an application
	Refused  int // reset: the address is served, but nobody listens
	Silent   int
}

// flow is one connection that is tried.
type flow struct {
	*Target
	*Result
	syn   segment
	ended bool
}

// receive evaluates a segment with the flow's ports, and returns the segment that ends the connection, if there is one to be ended.
func (f *flow) receive(s segment) (reset segment, ok bool) {
	switch {
	case f.ended:
	case s.from == f.syn.from && s.to == f.syn.to: // see Result
		f.ended = true
	case s.from != f.syn.to || s.to != f.syn.from || s.flags&flagACK == 0 || s.answer != f.syn.sequence+1:
	case s.flags&flagRST != 0:
		f.ended = true
		f.Refused++
	case s.flags&flagSYN != 0:
		f.ended = true
		f.Answered++
		return segment{from: f.syn.from, to: f.syn.to, sequence: s.answer, flags: flagRST, ttl: f.syn.ttl}, true
	}
	return reset, false
}

// flowsOf returns the flows to all targets, in the order of their source ports from first on.
func flowsOf(targets []Target, results []Result, first int) (flows []flow) {
	for i, t := range targets {
		for range t.Flows {
			syn := segment{from: netip.AddrPortFrom(t.Source, uint16(first+len(flows))), to: netip.AddrPortFrom(t.Addr, t.Port), sequence: rand.Uint32(), flags: flagSYN}
			if t.Steered {
				syn.ttl = network.ClientTTL
			}
			flows = append(flows, flow{Target: &targets[i], Result: &results[i], syn: syn})
		}
	}
	return flows
}

// Connect tries Targets of one address family on an interface. It returns a Result for each, as soon as all flows are answered.
func Connect(ifi *net.Interface, targets []Target) ([]Result, error) {
	results := make([]Result, len(targets))
	first := firstPort + rand.IntN(maxFlows) // the next attempt uses other ports, so that it meets no remains of this one
	flows := flowsOf(targets, results, first)
	if len(flows) == 0 {
		return results, nil
	}
	if len(flows) > maxFlows {
		return nil, fmt.Errorf("%d connections at once are more than %d", len(flows), maxFlows)
	}
	c, err := listen(ifi, targets[0].Addr.Is4(), first, first+len(flows)-1)
	if err != nil {
		return nil, fmt.Errorf("try connections on %s: %w", ifi.Name, err)
	}
	defer c.Close()
	send := func(to network.MAC, s segment) { // a frame that cannot be sent is like one that the network drops
		_, _ = c.WriteTo(s.appendFrame(nil, network.MACFrom(ifi.HardwareAddr), to), &packet.Addr{HardwareAddr: to[:]})
	}
	began := time.Now()
	for _, within := range patience {
		for _, f := range flows {
			if !f.ended {
				send(f.Via, f.syn)
			}
		}
		if err := c.SetReadDeadline(began.Add(within)); err != nil {
			return nil, err
		}
		if err := receive(c, flows, first, send); err != nil {
			return nil, fmt.Errorf("try connections on %s: %w", ifi.Name, err)
		}
	}
	for _, f := range flows {
		if !f.ended {
			f.Silent++
		}
	}
	return results, nil
}

// receive evaluates segments until all flows have ended or the connection's deadline has passed. It sends the segments that end connections.
func receive(c *packet.Conn, flows []flow, first int, send func(network.MAC, segment)) error {
	buf := make([]byte, 2048)
	for slices.ContainsFunc(flows, func(f flow) bool { return !f.ended }) {
		n, _, err := c.ReadFrom(buf)
		if errors.Is(err, os.ErrDeadlineExceeded) {
			return nil
		}
		if err != nil {
			return err
		}
		s, _ := parse(buf[:n])
		for _, port := range []uint16{s.to.Port(), s.from.Port()} {
			if i := int(port) - first; i >= 0 && i < len(flows) {
				if reset, ok := flows[i].receive(s); ok {
					send(flows[i].Via, reset)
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

// listen opens a socket for TCP segments of one address family that have a port in a range. It receives no frames that this node sends.
func listen(ifi *net.Interface, v4 bool, first, last int) (c *packet.Conn, err error) {
	etherType, protocol, tcp := unix.ETH_P_IPV6, uint32(ethernetLen+6), uint32(ethernetLen+ipv6Len)
	if v4 {
		etherType, protocol, tcp = unix.ETH_P_IP, ethernetLen+9, ethernetLen+ipv4Len
	}
	filter := append([]bpf.Instruction{bpf.LoadAbsolute{Off: protocol, Size: 1}}, sockets.Require(unix.IPPROTO_TCP)...)
	for _, port := range []uint32{tcp, tcp + 2} {
		filter = append(filter,
			bpf.LoadAbsolute{Off: port, Size: 2},
			bpf.JumpIf{Cond: bpf.JumpLessThan, Val: uint32(first), SkipTrue: 2},
			bpf.JumpIf{Cond: bpf.JumpGreaterThan, Val: uint32(last), SkipTrue: 1},
			bpf.RetConstant{Val: 2048},
		)
	}
	program, err := bpf.Assemble(append(filter, bpf.RetConstant{Val: 0}))
	if err != nil {
		return nil, err
	}
	err = privilege.With(privilege.NetRaw, func() (err error) {
		c, err = packet.Listen(ifi, packet.Raw, etherType, &packet.Config{Filter: program})
		return err
	})
	return c, err
}
