package simulation

import (
	"math/rand/v2"
	"net/netip"
	"slices"
	"time"

	"github.com/mdlayher/arp"

	"heraldlb.io/herald/e2etest/simulation/script"
	"heraldlb.io/herald/internal/network"
)

// Each network has a core switch. The gateway, the client and the stranger are on that of the LAN, and the API server is on
// that of the nodes' last network. Nodes reach it through switches of their own, whose uplinks can fail.

const (
	latency  = 100 * time.Microsecond // of a frame, at least
	lateness = 10 * time.Millisecond  // that script.Delay adds at most
	lossRate = 0.05                   // of script.Lose

	// clientPatience is how long the client uses an ARP entry. The gateway never asks again, as routers keep theirs for hours.
	clientPatience = 4100 * time.Millisecond

	ethernetHeader = 14
)

var broadcast = network.MAC{0xff, 0xff, 0xff, 0xff, 0xff, 0xff}

// port connects a host to a network. The host's kernel answers ARP for addr.
type port struct {
	w       *world
	host    string
	node    *node // nil for other hosts
	network script.Network
	addr    netip.Addr
	mac     network.MAC
	cache   map[netip.Addr]network.MAC // the ARP entries for Services; nil unless the host is a client
	losses  [3]time.Time               // when it last lost frames by script.Lose, the latest first
	busy    time.Duration              // until its last frame has arrived

	lostProbes int // requests for the stranger's address since its last answer that it would have answered on a link without loss
}

func addressOn(n script.Network, host byte) netip.Addr {
	if n == script.Management {
		return netip.AddrFrom4([4]byte{10, 0, 0, host})
	}
	return netip.AddrFrom4([4]byte{192, 0, 2, host})
}

func (w *world) addPort(host string, n script.Network, addr netip.Addr) *port {
	p := &port{w: w, host: host, network: n, addr: addr, mac: network.MAC(append([]byte{2, 0}, addr.AsSlice()...))}
	w.ports = append(w.ports, p)
	return p
}

func (w *world) addHosts() {
	w.gateway = w.addPort("the gateway", script.LAN, addressOn(script.LAN, 1))
	w.client = w.addPort("the client", script.LAN, addressOn(script.LAN, 2))
	w.gateway.cache, w.client.cache = map[netip.Addr]network.MAC{}, map[netip.Addr]network.MAC{}
	if w.script.Stranger != "" {
		w.stranger = w.addPort("the stranger", script.LAN, addressOf(w.script.Stranger))
	}
	w.after(clientPatience, w.resolve)
}

// resolve lets the clients ask for the addresses of Services, again and again.
func (w *world) resolve() {
	for _, s := range w.services {
		w.client.request(s.addr)
		if _, known := w.gateway.cache[s.addr]; !known {
			w.gateway.request(s.addr)
		}
	}
	w.after(clientPatience, w.resolve)
}

// nodeWith returns the node that has a MAC, or nil.
func (w *world) nodeWith(mac network.MAC) *node {
	for _, p := range w.ports {
		if p.mac == mac {
			return p.node
		}
	}
	return nil
}

func (p *port) has(actions ...script.Action) bool {
	return p.w.stepOn(p.host, p.network, actions...) != nil
}

// works reports whether frames pass between the host and its switch.
func (p *port) works() bool {
	return p.node == nil || !p.has(script.Block, script.Unplug) && !p.node.has(script.PowerOff, script.Pause)
}

// island identifies the switch without an uplink to which the port belongs. It is nil if the uplink works.
func (p *port) island() *script.Step { return p.w.stepOn(p.host, p.network, script.Isolate) }

func (p *port) reachesCore() bool { return p.works() && p.island() == nil }

func (p *port) reaches(to *port) bool {
	return p.network == to.network && p.works() && to.works() && p.island() == to.island()
}

func (p *port) hearsAny() bool {
	return slices.ContainsFunc(p.w.ports, func(o *port) bool { return o != p && p.reaches(o) })
}

// transit returns how long one frame takes to another port, and whether it arrives.
func (p *port) transit(to *port) (takes time.Duration, arrives bool) {
	takes = between(latency, 2*latency)
	if p.has(script.Delay) {
		takes += rand.N(lateness)
	}
	lost := (p.has(script.Lose) || to.has(script.Lose)) && rand.Float64() < lossRate
	return takes, p.reaches(to) && !lost
}

// send calls arrive when a frame has reached another port. The frames of a port keep their order.
func (p *port) send(to *port, arrive func()) (arrives bool) {
	takes, arrives := p.transit(to)
	if arrives {
		p.busy = max(p.busy+1, p.w.now()+takes)
		p.w.after(p.busy-p.w.now(), arrive)
	} else if p.reaches(to) {
		p.noteLoss()
		to.noteLoss()
	}
	return arrives
}

func (p *port) noteLoss() {
	copy(p.losses[1:], p.losses[:])
	p.losses[0] = time.Now()
}

// seemsSilent reports whether the port has just lost as many frames as make a link silent.
func (p *port) seemsSilent() bool {
	return p.has(script.Lose) && time.Since(p.losses[len(p.losses)-1]) <= time.Second
}

func (p *port) request(addr netip.Addr) { p.sendARP(p.frame(arp.OperationRequest, broadcast, addr)) }

func (p *port) sendARP(frame []byte) {
	destination, stranger := network.MAC(frame), p.w.stranger
	if stranger != nil && parseARP(frame).TargetIP == stranger.addr && p.has(script.Lose) && p.reaches(stranger) {
		p.lostProbes++ // until the answer arrives
	}
	for _, to := range p.w.ports {
		if to == p || destination != broadcast && destination != to.mac {
			continue
		}
		if arrives := p.send(to, func() { to.receiveARP(frame) }); !arrives && to.cache != nil && p.reaches(to) {
			p.w.noteLoss(frame)
		}
	}
}

// receiveARP does what RFC 826 asks of a host, and passes the frame to its speaker.
func (p *port) receiveARP(frame []byte) {
	packet := parseARP(frame)
	sender, isTarget := network.MAC(packet.SenderHardwareAddr), packet.TargetIP == p.addr
	if p.w.stranger != nil && sender == p.w.stranger.mac {
		p.lostProbes = 0
	}
	if _, known := p.cache[packet.SenderIP]; known || isTarget && p.cache != nil {
		p.cache[packet.SenderIP] = sender
	}
	if isTarget && packet.Operation == arp.OperationRequest && packet.SenderIP != p.addr {
		p.sendARP(p.frame(arp.OperationReply, sender, packet.SenderIP))
	}
	if p.node != nil && p.node.process != nil {
		p.node.process.receiveARP(p, frame)
	}
}

// frame returns an ARP packet from the host. It uses another encoder than Herald does.
func (p *port) frame(op arp.Operation, to network.MAC, target netip.Addr) []byte {
	packet := must(arp.NewPacket(op, p.mac[:], p.addr, to[:], target))
	return slices.Concat(to[:], p.mac[:], []byte{0x08, 0x06}, must(packet.MarshalBinary()))
}

func parseARP(frame []byte) (packet arp.Packet) {
	if err := packet.UnmarshalBinary(frame[ethernetHeader:]); err != nil {
		panic(err)
	}
	return packet
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}
