package bgp

import (
	"fmt"
	"io"
	"net"
	"net/netip"
	"runtime"
	"strings"
	"testing"
	"time"

	wire "github.com/osrg/gobgp/v4/pkg/packet/bgp"

	"heraldlb.io/herald/e2etest/nettest"
	"heraldlb.io/herald/e2etest/wait"
)

// router calls play for each connection to port 179 of a host's address, until the test ends.
func router(h *host, address string, play func(c net.Conn)) {
	h.T.Helper()
	var l net.Listener
	h.In(func() (err error) {
		l, err = net.Listen("tcp", net.JoinHostPort(address, "179"))
		return err
	})
	nettest.Serve(h.T, l, play)
}

// open establishes a session as AS 64513.
func open(c net.Conn, hold uint16) {
	sendOpen(c, hold)
	send(c, wire.NewBGPKeepAliveMessage())
}

func sendOpen(c net.Conn, hold uint16) {
	capabilities := wire.NewOptionParameterCapability([]wire.ParameterCapabilityInterface{
		wire.NewCapMultiProtocol(wire.RF_IPv4_UC), wire.NewCapFourOctetASNumber(64513)})
	m, err := wire.NewBGPOpenMessage(64513, hold, netip.MustParseAddr("192.0.2.1"), []wire.OptionParameterInterface{capabilities})
	if err == nil {
		send(c, m)
	}
}

func send(c net.Conn, m *wire.BGPMessage) {
	if b, err := m.Serialize(); err == nil {
		_, _ = c.Write(b) // the other side may have had enough
	}
}

// fullTable sends many routes.
func fullTable(c net.Conn, routes int) {
	path := wire.NewPathAttributeAsPath([]wire.AsPathParamInterface{wire.NewAs4PathParam(2, []uint32{64513, 65550})})
	nextHop, err := wire.NewPathAttributeNextHop(netip.MustParseAddr("192.0.2.1"))
	if err != nil {
		return
	}
	attributes := []wire.PathAttributeInterface{wire.NewPathAttributeOrigin(0), path, nextHop}
	for sent := 0; sent < routes; {
		var nlri []wire.PathNLRI
		for range 500 {
			n, err := wire.NewIPAddrPrefix(netip.PrefixFrom(netip.AddrFrom4([4]byte{10, byte(sent >> 16), byte(sent >> 8), byte(sent)}), 32))
			if err != nil {
				return
			}
			nlri = append(nlri, wire.PathNLRI{NLRI: n})
			sent++
		}
		send(c, wire.NewBGPUpdateMessage(nil, attributes, nlri))
	}
}

func TestMisbehavingPeersDoNotAffectOthers(t *testing.T) {
	theirs := append([]string{"192.0.2.2/24", "192.0.2.3/24", "192.0.2.4/24", "192.0.2.5/24"}, routerAddresses...)
	h := newHost(t, "up0", nodeAddresses, theirs)
	good := newBIRD(h, `protocol bgp good { strict bind; local 192.0.2.1 as 64513; neighbor 192.0.2.11 as 64512; passive; ipv4 { import all; export none; }; }`)
	router(h, "192.0.2.2", func(c net.Conn) { _, _ = io.Copy(io.Discard, c) })
	router(h, "192.0.2.3", func(c net.Conn) { _, _ = io.WriteString(c, strings.Repeat("HTTP/1.1 400 Bad Request\r\n", 100)) })
	router(h, "192.0.2.4", func(c net.Conn) {
		open(c, 90)
		go func() { _, _ = io.Copy(io.Discard, c) }()
		fullTable(c, 100_000)
		time.Sleep(time.Second)
	})
	router(h, "192.0.2.5", func(c net.Conn) {
		open(c, 3)
		_, _ = io.Copy(io.Discard, c)
	})
	s := newSpeaker(t)
	s.LimitPrefixes(5000)
	s.Set(peersOf(t,
		"garbage {peerAddress: 192.0.2.3, myASN: 64512, peerASN: 64513}",
		"good {peerAddress: 192.0.2.1, myASN: 64512, peerASN: 64513}",
		"silent {peerAddress: 192.0.2.2, myASN: 64512, peerASN: 64513}",
		"talker {peerAddress: 192.0.2.4, myASN: 64512, peerASN: 64513}",
		"tired {peerAddress: 192.0.2.5, myASN: 64512, peerASN: 64513}",
	), toAll("203.0.113.1/32"))
	has(t, good.route, "203.0.113.1/32")
	since := upSince(t, s, "good")
	for peer, why := range map[string]string{
		"garbage": "header",
		"talker":  "sends more than 5000 prefixes",
		"tired":   "hold timer expired",
	} {
		wait.For(t, peer+": "+why, func() bool { return strings.Contains(sessionOf(s, peer).LastError, why) })
	}
	s.change(s.peers, toAll("203.0.113.2/32"))
	has(t, good.route, "203.0.113.2/32")
	if got := sessionOf(s, "good"); got.State != Established || got.Since != since {
		t.Errorf("the good peer's session was affected: %+v", got)
	}
	if got := sessionOf(s, "silent").State; got == Established {
		t.Errorf("the state of a silent peer is %s", got)
	}
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	if m.HeapAlloc > 64<<20 {
		t.Errorf("%d MiB of heap are in use after a full table", m.HeapAlloc>>20)
	}
	t.Logf("%d MiB of heap in use", m.HeapAlloc>>20)
}

// After each refusal, GoBGP waits twice as long, up to two minutes.
func TestRetryIsQuickAfterManyRefusals(t *testing.T) {
	h := newHost(t, "refuse0", []string{"198.18.90.11/24"}, []string{"198.18.90.1/24"})
	refused := make(chan struct{})
	router(h, "198.18.90.1", func(c net.Conn) {
		sendOpen(c, 90)
		if _, _, err := read(c); err != nil {
			return
		}
		send(c, wire.NewBGPNotificationMessage(wire.BGP_ERROR_CEASE, wire.BGP_ERROR_SUB_CONNECTION_REJECTED, nil))
		select {
		case refused <- struct{}{}:
		case <-t.Context().Done():
		}
	})
	s := newSpeaker(t)
	s.Set(peersOf(t, "tor {peerAddress: 198.18.90.1, myASN: 64512, peerASN: 64513}"), nil)
	enough := time.After(testPatience)
	for n := range 7 {
		select {
		case <-refused:
		case <-enough:
			t.Fatalf("the router was tried %d times in %v", n, testPatience)
		}
		wait.For(t, "the session waits", func() bool { return sessionOf(s, "tor").State == Idle })
		s.resync()
	}
}

func TestSessionIsEstablishedAfterTheRoutersASNumberIsCorrected(t *testing.T) {
	h := newHost(t, "up0", nodeAddresses, routerAddresses)
	const conf = `protocol bgp four { local 192.0.2.1 as %d; neighbor 192.0.2.11 as 64512; passive; error wait time 1, 1; ipv4 { import all; export none; }; }`
	b := newBIRD(h, fmt.Sprintf(conf, 64512))
	s := newSpeaker(t)
	s.Set(peersOf(t, "four {peerAddress: 192.0.2.1, myASN: 64512, dynamicASN: external, connectTime: 1s}"), toAll("203.0.113.1/32"))
	wait.For(t, "the node's own AS number is refused", func() bool { return strings.Contains(sessionOf(s, "four").LastError, "own") })
	b.stop()
	b = newBIRD(h, fmt.Sprintf(conf, 64513))
	s.sessions.mu.Lock()
	s.sessions.now = func() time.Time { return time.Now().Add(pause) }
	s.sessions.mu.Unlock()
	s.resync()
	has(t, b.route, "203.0.113.1/32")
}
