package scale

import (
	"encoding/binary"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/mdlayher/arp"
	"github.com/mdlayher/ethernet"
	"github.com/mdlayher/packet"
	"github.com/vishvananda/netlink"
	"golang.org/x/net/ipv4"
	"golang.org/x/sys/unix"

	"heraldlb.io/herald/e2etest/nettest"
	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/steering/rules"
)

// answerTTL is the TTL with which a node sends back a packet about which it was asked.
const answerTTL = 143

// wire is the far end of the real node's link. It plays what the kernels of the other nodes do there, each with its own MAC: they
// answer ARP requests, and send probes back. This process's kernel does the rest for all of them.
type wire struct {
	conn *packet.Conn
	// answers returns the played node that answers ARP requests for an address, if there is one.
	answers func(netip.Addr) (node, bool)

	mu        sync.Mutex
	echoed    int                          // probes that were sent back
	passedOn  map[netip.Addr]map[node]bool // where the client's packets went, by their destination
	announced map[netip.Addr]time.Time     // when the real node first announced an address, since forgetAnnouncements
}

// connect creates the link to the real node.
func connect(b *testing.B, host *nettest.Host, s setting) {
	onLAN := func(addr netip.Addr) string { return netip.PrefixFrom(addr, lan.Bits()).String() }
	here := []string{onLAN(routerAddr)}
	for n := observer; n < node(s.nodes); n++ {
		here = append(here, onLAN(n.addr()))
	}
	realMAC := realNode.mac()
	host.Connect(nettest.Wire{Name: link, MAC: routerMAC[:], PeerMAC: realMAC[:], Here: here, There: []string{onLAN(realNode.addr())}})
	check(b, host.NL.RouteAdd(&netlink.Route{Gw: routerAddr.AsSlice()}))
	host.In(func() error { return os.WriteFile("/proc/sys/net/ipv4/ip_forward", []byte("1"), 0) })
	host.In(func() error { return exec.Command("nft", "add table ip kube-proxy").Run() })

	script := `ip link set lo up
		ip route replace local $POOL dev lo
		ip neighbor replace $REAL lladdr $MAC dev eth0
		echo 8 >/proc/sys/net/ipv4/conf/eth0/arp_ignore
		nft 'add table netdev played; delete table netdev played
			table netdev played { chain in { type filter hook ingress device eth0 priority 0; meta pkttype other meta pkttype set host; }; }'`
	cmd := exec.Command("sh", "-ec", script)
	cmd.Env = append(os.Environ(), "POOL="+s.pool().String(), "REAL="+realNode.addr().String(), "MAC="+realMAC.String())
	if out, err := cmd.CombinedOutput(); err != nil {
		b.Fatalf("set up the link: %v: %s", err, out)
	}
	pods, err := net.Listen("tcp4", ":80") // for reachability checks
	check(b, err)
	nettest.Serve(b, pods, func(net.Conn) {})
}

func newWire(b *testing.B, answers func(netip.Addr) (node, bool)) *wire {
	ifi, err := net.InterfaceByName(link)
	check(b, err)
	conn, err := packet.Listen(ifi, packet.Raw, unix.ETH_P_ALL, nil)
	check(b, err)
	raw, err := conn.SyscallConn()
	check(b, err)
	check(b, raw.Control(func(fd uintptr) {
		err = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, 16<<20)
	}))
	check(b, err)
	w := &wire{conn: conn, answers: answers, passedOn: map[netip.Addr]map[node]bool{}, announced: map[netip.Addr]time.Time{}}
	var reading sync.WaitGroup
	reading.Go(w.read)
	b.Cleanup(func() {
		conn.Close()
		reading.Wait()
	})
	return w
}

func (w *wire) read() {
	buf := make([]byte, 2048)
	for {
		n, _, err := w.conn.ReadFrom(buf)
		if err != nil {
			return
		}
		var f ethernet.Frame
		if f.UnmarshalBinary(buf[:n]) != nil || network.MACFrom(f.Source) != realNode.mac() {
			continue
		}
		switch f.EtherType {
		case ethernet.EtherTypeARP:
			w.handleARP(f)
		case ethernet.EtherTypeIPv4:
			w.handleIP(f)
		}
	}
}

func (w *wire) handleARP(f ethernet.Frame) {
	var p arp.Packet
	if p.UnmarshalBinary(f.Payload) != nil {
		return
	}
	if p.SenderIP == p.TargetIP {
		w.mu.Lock()
		defer w.mu.Unlock()
		if w.announced[p.SenderIP].IsZero() {
			w.announced[p.SenderIP] = time.Now()
		}
		return
	}
	n, answers := w.answers(p.TargetIP)
	mac := n.mac()
	if p.TargetIP == routerAddr {
		mac, answers = routerMAC, true
	}
	if !answers || p.Operation != arp.OperationRequest {
		return
	}
	reply := arp.Packet{
		HardwareType: p.HardwareType, ProtocolType: p.ProtocolType, HardwareAddrLength: p.HardwareAddrLength, IPLength: p.IPLength,
		Operation: arp.OperationReply, SenderHardwareAddr: mac[:], SenderIP: p.TargetIP,
		TargetHardwareAddr: p.SenderHardwareAddr, TargetIP: p.SenderIP,
	}
	payload, _ := reply.MarshalBinary() // it has the sizes of the request
	w.send(mac, ethernet.EtherTypeARP, payload)
}

func (w *wire) handleIP(f ethernet.Frame) {
	to, isNode := nodeWithMAC(network.MACFrom(f.Destination))
	h, err := ipv4.ParseHeader(f.Payload)
	if !isNode || err != nil {
		return
	}
	source, _ := netip.AddrFromSlice(h.Src.To4())
	destination, _ := netip.AddrFromSlice(h.Dst.To4())
	_, isAlive := w.answers(to.addr())
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case source == clientAddr && w.passedOn[destination] != nil:
		w.passedOn[destination][to] = true
	case h.TTL == rules.ProbeTTL && isAlive: // a probe, or a test before a move
		h.TTL = answerTTL
		w.sendIP(to.mac(), h, f.Payload[h.Len:])
		w.echoed++
	}
}

func (w *wire) sendIP(from network.MAC, h *ipv4.Header, payload []byte) {
	h.Checksum = 0
	header, _ := h.Marshal() // it has both addresses
	binary.BigEndian.PutUint16(header[10:], checksum(header))
	w.send(from, ethernet.EtherTypeIPv4, append(header, payload...))
}

// send sends a frame to the real node. If it is lost, a check fails.
func (w *wire) send(from network.MAC, kind ethernet.EtherType, payload []byte) {
	to := realNode.mac()
	frame, _ := (&ethernet.Frame{Destination: to[:], Source: from[:], EtherType: kind, Payload: payload}).MarshalBinary()
	_, _ = w.conn.WriteTo(frame, &packet.Addr{HardwareAddr: to[:]})
}

// checksum is that of RFC 1071, for an even number of bytes.
func checksum(data []byte) uint16 {
	sum := 0
	for pair := range slices.Chunk(data, 2) {
		sum += int(binary.BigEndian.Uint16(pair))
	}
	return uint16(0xffff - sum%0xffff)
}

// The flags of a packet that opens a connection, and of one that belongs to an unknown connection.
const (
	syn = 0x02
	ack = 0x10
)

// passesOn sends packets of a client to the real node, and returns the nodes to which its kernel passes them on.
func (w *wire) passesOn(addr netip.Addr, flags byte) map[node]bool {
	w.mu.Lock()
	w.passedOn[addr] = map[node]bool{}
	w.mu.Unlock()
	const packets, tcpLen = 48, 20
	for range packets {
		segment := make([]byte, tcpLen)
		binary.BigEndian.PutUint16(segment, uint16(1024+rand.IntN(60_000)))
		binary.BigEndian.PutUint16(segment[2:], 80)
		segment[12], segment[13] = tcpLen/4<<4, flags
		pseudoHeader := slices.Concat(clientAddr.AsSlice(), addr.AsSlice(), []byte{0, unix.IPPROTO_TCP, 0, tcpLen})
		binary.BigEndian.PutUint16(segment[16:], checksum(append(pseudoHeader, segment...)))
		w.sendIP(routerMAC, &ipv4.Header{
			Version: ipv4.Version, Len: ipv4.HeaderLen, TotalLen: ipv4.HeaderLen + tcpLen, TTL: 60, Protocol: unix.IPPROTO_TCP,
			Src: clientAddr.AsSlice(), Dst: addr.AsSlice(),
		}, segment)
	}
	time.Sleep(50 * time.Millisecond) // a packet that the node serves itself has no visible effect
	w.mu.Lock()
	defer w.mu.Unlock()
	defer delete(w.passedOn, addr)
	return w.passedOn[addr]
}

func (w *wire) hasEchoed() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.echoed > 0
}

func (w *wire) forgetAnnouncements() {
	w.mu.Lock()
	defer w.mu.Unlock()
	clear(w.announced)
}

// firstAnnouncement returns when the real node announced the first of some addresses; zero if it has not.
func (w *wire) firstAnnouncement(addrs []netip.Addr) (first time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, addr := range addrs {
		if at, has := w.announced[addr]; has && (first.IsZero() || at.Before(first)) {
			first = at
		}
	}
	return first
}
