package layer2

import (
	"bytes"
	"encoding/hex"
	"net"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/mdlayher/arp"
	"github.com/mdlayher/ethernet"
	"github.com/mdlayher/ndp"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"

	"heraldlb.io/herald/internal/netmon"
	"heraldlb.io/herald/internal/network"
)

var (
	ourMAC   = net.HardwareAddr{2, 0, 0, 0, 0, 1}
	theirMAC = net.HardwareAddr{2, 0, 0, 0, 0, 2}
	strange  = net.HardwareAddr{2, 0, 0, 0, 0, 0x66} // of a host outside of the cluster
)

func hw(mac net.HardwareAddr) MAC       { return network.MACFrom(mac) }
func hardware(mac MAC) net.HardwareAddr { return mac[:] }

// macs are for SetPeers.
func macs(all ...net.HardwareAddr) (out []Interface) {
	for _, mac := range all {
		out = append(out, Interface{MAC: network.MACFrom(mac)})
	}
	return out
}

func mustHex(t testing.TB, s string) []byte {
	t.Helper()
	b, err := hex.DecodeString(string(bytes.ReplaceAll([]byte(s), []byte(" "), nil)))
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// who has 192.0.2.1, tell 192.0.2.2
const arpFrame = "ffffffffffff 020000000002 0806 0001 0800 06 04 0001 020000000002 c0000202 000000000000 c0000201"

// who has 2001:db8::1, tell 2001:db8::2, with the source link-layer option
const nsFrame = "3333ff000001 020000000002 86dd 6000000000203aff" +
	"20010db8000000000000000000000002 ff0200000000000000000001ff000001" +
	"8700 0000 00000000 20010db8000000000000000000000001 0101020000000002"

func TestARPQuestions(t *testing.T) {
	change := func(at int, to ...byte) []byte {
		b := mustHex(t, arpFrame)
		copy(b[at:], to)
		return b
	}
	for _, tc := range []struct {
		name  string
		frame []byte
		ok    bool
	}{
		{"a request", change(0), true},
		{"a probe", change(28, 0, 0, 0, 0), true},
		{"a request with padding", append(change(0), make([]byte, 18)...), true},
		{"an announcement", change(28, 192, 0, 2, 1), false},
		{"a reply", change(20, 0, 2), false},
		{"a request from a group", change(22, 1), false},
		{"a request from the zero MAC", change(22, 0, 0, 0, 0, 0, 0), false},
		{"another hardware type", change(14, 0, 6), false},
		{"another protocol type", change(16, 0x86, 0xdd), false},
		{"other address lengths", change(18, 8), false},
		{"another EtherType", change(12, 8, 0), false},
		{"a truncated frame", change(0)[:41], false},
		{"an empty frame", nil, false},
	} {
		t.Run(tc.name, func(t *testing.T) {
			q, ok := parseARP(tc.frame)
			if ok := ok && q.requested.IsValid(); ok != tc.ok {
				t.Fatalf("is a request: %t, want %t", ok, tc.ok)
			}
			if tc.ok && (q.requested != netip.MustParseAddr("192.0.2.1") || !bytes.Equal(q.from[:], theirMAC)) {
				t.Errorf("got %v", q)
			}
		})
	}
}

func TestNeighborSolicitations(t *testing.T) {
	const sender, to, target, option = 14 + 8, 14 + 24, 14 + 40 + 8, 14 + 40 + 24
	change := func(at int, with ...byte) []byte {
		b := mustHex(t, nsFrame)
		copy(b[at:], with)
		return b
	}
	unspecified := make([]byte, 16)
	noOption := change(19, 24)[:option]
	for _, tc := range []struct {
		name  string
		frame []byte
		ok    bool
	}{
		{"a solicitation", change(0), true},
		{"without options", noOption, true},
		{"unicast", change(to, mustHex(t, "20010db8000000000000000000000001")...), true},
		{"after other options", append(change(19, 40)[:option], mustHex(t, "0e01000000000000 0101020000000002")...), true},
		{"duplicate address detection", append(append([]byte{}, noOption[:sender]...), append(unspecified, noOption[sender+16:]...)...), true},
		{"duplicate address detection with a source option", change(sender, unspecified...), false},
		{"from another link", change(21, 254), false},
		{"with a code", change(55, 1), false},
		{"an advertisement", change(54, 136), false},
		{"for a group", change(target, 0xff), false},
		{"from a group", change(sender, 0xff), false},
		{"an option of length 0", change(option+1, 0), false},
		{"an option longer than the message", change(option+1, 2), false},
		{"a source option with a group", change(option+2, 1), false},
		{"a length beyond the frame", change(18, 1), false},
		{"a length below that of a solicitation", change(19, 16), false},
		{"IPv4", change(14, 0x40), false},
		{"a truncated frame", change(0)[:77], false},
		{"an empty frame", nil, false},
	} {
		t.Run(tc.name, func(t *testing.T) {
			q, ok := parseNDP(tc.frame)
			if ok := ok && q.requested.IsValid(); ok != tc.ok {
				t.Fatalf("is a request: %t, want %t", ok, tc.ok)
			}
			if tc.ok && (q.requested != netip.MustParseAddr("2001:db8::1") || !bytes.Equal(q.from[:], theirMAC)) {
				t.Errorf("got %v", q)
			}
		})
	}
}

func TestDuplicateAddressDetectionMustBeSentToTheGroup(t *testing.T) {
	b := mustHex(t, nsFrame)[:14+40+24]
	b[19] = 24
	copy(b[14+8:], make([]byte, 16))
	if _, ok := parseNDP(b); !ok {
		t.Fatal("a probe to the group was rejected")
	}
	b[14+39] = 9
	if _, ok := parseNDP(b); ok {
		t.Error("a probe to another group was accepted")
	}
}

func TestAnotherImplementationParsesARPFrames(t *testing.T) {
	addr, asker := netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("192.0.2.2")
	none := netip.IPv4Unspecified()
	zero := net.HardwareAddr{0, 0, 0, 0, 0, 0}
	all := net.HardwareAddr(ethernet.Broadcast)
	q := message{from: hw(theirMAC), claimed: asker, requested: addr}
	for _, tc := range []struct {
		name                   string
		frame                  []byte
		to                     net.HardwareAddr
		op                     arp.Operation
		senderMAC, targetMAC   net.HardwareAddr
		senderAddr, targetAddr netip.Addr
	}{
		{"an announcement", announcement(nil, hw(ourMAC), addr, 0), all, arp.OperationRequest, ourMAC, zero, addr, addr},
		{"its repeat, in the other form", announcement(nil, hw(ourMAC), addr, 1), all, arp.OperationReply, ourMAC, ourMAC, addr, addr},
		{"the one after it", announcement(nil, hw(ourMAC), addr, 2), all, arp.OperationRequest, ourMAC, zero, addr, addr},
		{"a probe", probe(nil, hw(ourMAC), addr), all, arp.OperationRequest, ourMAC, zero, none, addr},
		{"an answer", answer(nil, hw(ourMAC), hw(ourMAC), q), theirMAC, arp.OperationReply, ourMAC, theirMAC, addr, asker},
		{"an answer as a stand-in", answer(nil, hw(ourMAC), hw(absentMAC), q), theirMAC, arp.OperationReply, absentMAC, theirMAC, addr, asker},
	} {
		t.Run(tc.name, func(t *testing.T) {
			var f ethernet.Frame
			var p arp.Packet
			check(t, f.UnmarshalBinary(tc.frame))
			check(t, p.UnmarshalBinary(f.Payload))
			if p.Operation != tc.op || p.SenderIP != tc.senderAddr || p.TargetIP != tc.targetAddr ||
				!bytes.Equal(p.SenderHardwareAddr, tc.senderMAC) || !bytes.Equal(p.TargetHardwareAddr, tc.targetMAC) {
				t.Errorf("got %+v", p)
			}
			if !bytes.Equal(f.Destination, tc.to) || !bytes.Equal(f.Source, ourMAC) || f.EtherType != ethernet.EtherTypeARP {
				t.Errorf("got a frame from %v to %v of type %v", f.Source, f.Destination, f.EtherType)
			}
		})
	}
}

func TestAnotherImplementationParsesNDPFrames(t *testing.T) {
	addr, asker := netip.MustParseAddr("2001:db8::1:2"), netip.MustParseAddr("2001:db8::2")
	target := func(mac net.HardwareAddr) []ndp.Option {
		return []ndp.Option{&ndp.LinkLayerAddress{Direction: ndp.Target, Addr: mac}}
	}
	q := message{from: hw(theirMAC), claimed: asker, requested: addr}
	dad := message{from: hw(theirMAC), requested: addr, probe: true}
	groupOf := groupMAC(solicitedNode(addr))
	for _, tc := range []struct {
		name     string
		frame    []byte
		toMAC    net.HardwareAddr
		from, to netip.Addr
		want     ndp.Message
	}{
		{"an announcement", announcement(nil, hw(ourMAC), addr, 0), allNodesMAC[:], addr, allNodes,
			&ndp.NeighborAdvertisement{Override: true, TargetAddress: addr, Options: target(ourMAC)}},
		{"an answer", answer(nil, hw(ourMAC), hw(ourMAC), q), theirMAC, addr, asker,
			&ndp.NeighborAdvertisement{Override: true, Solicited: true, TargetAddress: addr, Options: target(ourMAC)}},
		{"an answer as a stand-in", answer(nil, hw(ourMAC), hw(absentMAC), q), theirMAC, addr, asker,
			&ndp.NeighborAdvertisement{Override: true, Solicited: true, TargetAddress: addr, Options: target(absentMAC)}},
		{"an answer to duplicate address detection", answer(nil, hw(ourMAC), hw(ourMAC), dad), allNodesMAC[:], addr, allNodes,
			&ndp.NeighborAdvertisement{Override: true, TargetAddress: addr, Options: target(ourMAC)}},
		{"a probe", probe(nil, hw(ourMAC), addr), groupOf[:], netip.IPv6Unspecified(), solicitedNode(addr),
			&ndp.NeighborSolicitation{TargetAddress: addr, Options: []ndp.Option{&ndp.RawOption{Type: 14, Length: 1, Value: []byte("herald")}}}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			want, err := ndp.MarshalMessageChecksum(tc.want, tc.from, tc.to)
			check(t, err)
			if got := tc.frame[ndpOff:]; !bytes.Equal(got, want) {
				t.Errorf("the message is %x, want %x", got, want)
			}
			header := slices.Concat([]byte{0x60, 0, 0, 0, 0, byte(len(want)), 58, 255}, tc.from.AsSlice(), tc.to.AsSlice())
			if got := tc.frame[ipv6Off:ndpOff]; !bytes.Equal(got, header) {
				t.Errorf("the IPv6 header is %x, want %x", got, header)
			}
			if got, want := tc.frame[:ipv6Off], slices.Concat(tc.toMAC, ourMAC, []byte{0x86, 0xdd}); !bytes.Equal(got, want) {
				t.Errorf("the Ethernet header is %x, want %x", got, want)
			}
		})
	}
}

func TestProbesOfSpeakersDifferFromOthers(t *testing.T) {
	four, six := netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("2001:db8::1")
	padded := func(frame []byte) []byte { return append(frame, make([]byte, 60-len(frame))...) }
	group := solicitedNode(six)
	ofLinux := appendNDP(nil, groupMAC(group), hw(strange), netip.IPv6Unspecified(), group,
		neighborSolicitation, 0, six, ndpOption{nonceOption, [6]byte{1, 2, 3, 4, 5, 6}})
	for _, c := range []struct {
		name      string
		frame     []byte
		bySpeaker bool
	}{
		{"ARP", padded(probe(nil, hw(strange), four)), true},
		{"ARP of another host", padded(probe(nil, hw(strange), four)[:arpFrameLen]), false},
		{"NDP", probe(nil, hw(strange), six), true},
		{"NDP with another nonce", ofLinux, false},
	} {
		if m, ok := parse(c.frame); !ok || !m.probe || m.bySpeaker != c.bySpeaker {
			t.Errorf("%s: got %+v, %t, want a probe with bySpeaker %t", c.name, m, ok, c.bySpeaker)
		}
	}
}

func TestMarkedRequestIsAnOrdinaryOneWithTheMark(t *testing.T) {
	for _, addr := range []netip.Addr{netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("2001:db8::1")} {
		want := message{from: hw(strange), claimed: addr.Next(), requested: addr}
		if got, ok := parse(request(nil, MAC{}, hw(strange), addr.Next(), addr)); !ok || got != want {
			t.Errorf("without the mark: got %+v, %t, want %+v", got, ok, want)
		}
		want.bySpeaker = true
		if got, ok := parse(markedRequest(nil, MAC{}, hw(strange), addr.Next(), addr)); !ok || got != want {
			t.Errorf("with the mark: got %+v, %t, want %+v", got, ok, want)
		}
	}
}

// FuzzARP and FuzzNDP pass any frame to a port that has one address and probes for another.
func FuzzARP(f *testing.F) {
	f.Add(mustHex(f, arpFrame))
	f.Add(announcement(nil, hw(strange), netip.MustParseAddr("192.0.2.1"), 0))
	f.Add(announcement(nil, hw(strange), netip.MustParseAddr("192.0.2.2"), 1))
	f.Add(probe(nil, hw(strange), netip.MustParseAddr("192.0.2.2")))
	f.Add([]byte{})
	p := deafPort("192.0.2.1", "192.0.2.2")
	handle := p.handler()
	f.Fuzz(func(t *testing.T, frame []byte) {
		handle(frame)
		checkBounds(t, p)
		if m, ok := parseARP(frame); ok && m.requested.IsValid() {
			answer, ok := parseARP(answer(nil, hw(ourMAC), hw(ourMAC), m))
			if !ok || answer.claimed != m.requested && !m.requested.IsUnspecified() || answer.requested.IsValid() {
				t.Errorf("the request %+v is answered by %+v, %t", m, answer, ok)
			}
		}
	})
}

func FuzzNDP(f *testing.F) {
	f.Add(mustHex(f, nsFrame))
	f.Add(mustHex(f, nsFrame)[:ndpFrameLen])
	f.Add(announcement(nil, hw(strange), netip.MustParseAddr("2001:db8::1"), 0))
	f.Add(announcement(nil, hw(strange), netip.MustParseAddr("2001:db8::2"), 0))
	f.Add(probe(nil, hw(strange), netip.MustParseAddr("2001:db8::2")))
	f.Add(make([]byte, maxEthernetLen))
	f.Add([]byte{})
	p := deafPort("2001:db8::1", "2001:db8::2")
	handle := p.handler()
	f.Fuzz(func(t *testing.T, frame []byte) {
		handle(frame)
		checkBounds(t, p)
		if m, ok := parseNDP(frame); ok && m.requested.IsValid() {
			answer, ok := parseNDP(answer(nil, hw(ourMAC), hw(ourMAC), m))
			if !ok || answer.claimed != m.requested || answer.requested.IsValid() {
				t.Errorf("the request %+v is answered by %+v, %t", m, answer, ok)
			}
		}
	})
}

// deafPort returns a port without sockets that has one address and probes for another.
func deafPort(has, asks string) *port {
	return &port{
		link: netmon.Link{Interface: netmon.Interface{Name: "lan0", MAC: hw(ourMAC)}},
		addrs: map[netip.Addr]state{
			netip.MustParseAddr(has):  {mac: hw(ourMAC)},
			netip.MustParseAddr(asks): {mac: hw(ourMAC), probing: true},
		},
		conflicts: map[netip.Addr]*conflict{},
		inquiries: map[netip.Addr]*inquiry{},
		queue:     newQueue(Config{}, tenth),
		metrics:   newSeries(prometheus.NewRegistry()),
		node:      nodeWithoutPeers(),
		hooks:     hooks{conflict: func(Conflict, bool) {}, changed: func() {}},
		linkWatch: linkWatch{notify: func(_, _ network.LinkState) {}},
		checks:    checks{trials: map[netip.Addr]*trial{}},
		wake:      make(chan struct{}, 1),
		lastRun:   time.Now(),
	}
}

// nodeWithoutPeers returns a node in a cluster of one.
func nodeWithoutPeers() *node {
	n := &node{addresses: &netmon.Addresses{}}
	n.roster.Store(&roster{peers: map[MAC]time.Time{}})
	return n
}

// checkBounds fails if received frames made a port grow.
func checkBounds(t *testing.T, p *port) {
	t.Helper()
	if len(p.addrs) != 2 || len(p.conflicts) > 2 || len(p.queue.entries) > 2 || len(p.neighbors.known) > maxNeighbors {
		t.Fatalf("the port has %d addresses, %d conflicts, %d queued", len(p.addrs), len(p.conflicts), len(p.queue.entries))
	}
}

func TestAnswersAllocateNoMemory(t *testing.T) {
	p := deafPort("192.0.2.1", "192.0.2.9")
	p.addrs[netip.MustParseAddr("2001:db8::1")] = state{mac: hw(ourMAC)}
	handle := p.handler()
	a, n := mustHex(t, arpFrame), mustHex(t, nsFrame)
	if got := testing.AllocsPerRun(100, func() { handle(a); handle(n) }); got != 0 {
		t.Errorf("%v allocations per two requests, want 0", got)
	}
	if got := testutil.ToFloat64(p.metrics.sendErrors[protocolARP]); got == 0 {
		t.Error("no answer was attempted")
	}
}
