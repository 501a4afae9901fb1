package layer2

import (
	"net"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/mdlayher/arp"
	"github.com/mdlayher/ethernet"
	"github.com/vishvananda/netlink"

	"heraldlb.io/herald/e2etest/wait"
	"heraldlb.io/herald/internal/network"
)

// testLink is a link with simulated time, whose hosts answer at once.
type testLink struct {
	neighbors
	peers   []host // that gossip has
	start   time.Time
	now     time.Duration
	asked   map[int]int // number of requests, by host
	answers func(host int, at time.Duration) bool
}

func newTestLink(kinds ...hostKind) *testLink {
	s := &testLink{start: time.Unix(0, 0), asked: map[int]int{}, answers: func(int, time.Duration) bool { return true }}
	for i, kind := range kinds {
		s.recordHeard(MAC{5: byte(i)}, s.start)
		s.add(netip.AddrFrom4([4]byte{192, 0, 2, byte(i)}), MAC{5: byte(i)}, kind, s.start)
	}
	return s
}

// until checks the link up to a time, and returns when it first was silent, or 0.
func (s *testLink) until(end time.Duration) (first time.Duration) {
	for s.now < end {
		ask, hurry := s.next(s.start.Add(s.now), s.peers)
		if s.isSilent() && first == 0 {
			first = s.now
		}
		asked := s.now
		s.now += askEvery
		if hurry {
			s.now = asked + answerTime
		}
		for _, h := range ask {
			s.asked[int(h.mac[5])]++
			if s.answers(int(h.mac[5]), asked) {
				s.recordHeard(h.mac, s.start.Add(s.now)) // read by the next check
			}
		}
	}
	return first
}

func TestLinkIsSilentHalfASecondAfterTheLastSignOfLife(t *testing.T) {
	s := newTestLink(nodeHost, nodeHost, router)
	cut := 10 * time.Second
	s.answers = func(_ int, at time.Duration) bool { return at < cut }
	if first := s.until(20 * time.Second); first < cut+350*time.Millisecond || first > cut+550*time.Millisecond {
		t.Errorf("silent at %v, cut at %v", first, cut)
	}
	if !s.recordHeard(MAC{5: 1}, s.start.Add(s.now)) || s.isSilent() {
		t.Error("the first sign of life does not end the silence")
	}
}

func TestLinkIsNotSilentWhileOneNeighborAnswers(t *testing.T) {
	s := newTestLink(nodeHost, nodeHost, nodeHost, nodeHost, nodeHost, nodeHost, nodeHost, router)
	s.answers = func(host int, at time.Duration) bool { return host == 3 || at < time.Second }
	if first := s.until(10 * time.Second); first != 0 {
		t.Errorf("with one of eight neighbors left, the link is silent after %v", first)
	}
	if len(s.known) != 1 {
		t.Errorf("%d neighbors are known, want the one that is there", len(s.known))
	}
	s.answers = func(int, time.Duration) bool { return false }
	if first := s.until(20 * time.Second); first == 0 {
		t.Error("without any neighbor, the link is not silent")
	}
}

func TestLinkIsNotSilentWhileAPeerAnswersThatIsNoNeighbor(t *testing.T) {
	const survivor = 9
	s := newTestLink(nodeHost, nodeHost, nodeHost)
	s.peers = append(slices.Clone(s.known), host{mac: MAC{5: survivor}, kind: nodeHost})
	s.until(time.Second)
	if s.asked[survivor] > 0 {
		t.Error("the peer is asked while the neighbors answer")
	}
	s.answers = func(host int, _ time.Duration) bool { return host == survivor }
	if first := s.until(10 * time.Second); first != 0 {
		t.Errorf("the link is silent after %v", first)
	}
}

func TestClientsAreNotUsedAsNeighbors(t *testing.T) {
	s := newTestLink(clientHost, clientHost)
	s.answers = func(int, time.Duration) bool { return false }
	if first := s.until(10 * time.Second); first != 0 || len(s.asked) > 0 {
		t.Errorf("silent after %v, asked %v", first, s.asked)
	}
}

func TestFramesFromClientsEndASilence(t *testing.T) {
	s := newTestLink(nodeHost, clientHost)
	s.answers = func(host int, _ time.Duration) bool { return host == 1 }
	if first := s.until(10 * time.Second); first != 0 {
		t.Errorf("silent after %v", first)
	}
}

// All nodes of a link have the same router, and should not all send requests to it.
func TestRouterIsNotAskedWhilePeersAnswer(t *testing.T) {
	s := newTestLink(router, nodeHost, nodeHost)
	s.until(10 * time.Second)
	if s.asked[0] != 0 {
		t.Errorf("it was asked %d times", s.asked[0])
	}
	if a, b := s.asked[1], s.asked[2]; a+b > 70 || a-b > 1 || b-a > 1 {
		t.Errorf("the peers were asked %d and %d times in 10 s, want 33 each", a, b)
	}
}

func TestLateChecksDetectNoSilence(t *testing.T) {
	s := newTestLink(nodeHost)
	for range 100 { // the machine is paused before each check
		s.now += askEvery + 2*maxLateness
		if s.next(s.start.Add(s.now), nil); s.isSilent() {
			t.Fatalf("silent after %v", s.now)
		}
	}
}

func TestPeersReplaceClientsAsNeighbors(t *testing.T) {
	s := newTestLink(clientHost, clientHost, clientHost, nodeHost)
	for i := range 1000 {
		s.add(netip.AddrFrom4([4]byte{10, 0, byte(i >> 8), byte(i)}), MAC{1, 4: byte(i >> 8), 5: byte(i)}, nodeHost, s.start)
	}
	s.add(netip.MustParseAddr("192.0.2.200"), MAC{5: 200}, clientHost, s.start.Add(time.Hour))
	for _, h := range s.known {
		if h.kind != nodeHost {
			t.Errorf("%v is known, although there are enough peers", h.addr)
		}
	}
	if len(s.known) != maxNeighbors {
		t.Errorf("%d are known, want %d", len(s.known), maxNeighbors)
	}
}

// theirs is the MAC of the neighbor's end of a link that connect made with our MAC.
func theirs(ours net.HardwareAddr) net.HardwareAddr {
	return net.HardwareAddr{2, 0, 0, 0, 0xff, ours[5]}
}

// introduces makes the neighbor known to a's node, like a peer's request does.
func (w *wire) introduces(a *Announcer, ifname, own, to string) {
	w.t.Helper()
	a.SetPeers(macs(w.mac))
	wait.For(w.t, "the neighbor is heard", func() bool {
		if netip.MustParseAddr(own).Is4() {
			w.askARP(own, to, ourMAC)
		} else {
			w.askNDP(own, to, netip.MustParseAddr(to), ourMAC)
		}
		return !lastHeard(a, ifname).IsZero()
	})
}

func lastHeard(a *Announcer, ifname string) (at time.Time) {
	for _, p := range *a.watched.Load() {
		if p.mu.Lock(); p.link.Name == ifname {
			at = p.neighbors.heard
		}
		p.mu.Unlock()
	}
	return at
}

func silent(a *Announcer, name string) bool {
	for _, i := range a.Interfaces() {
		if i.Name == name {
			return i.Link == network.LinkSilent
		}
	}
	return false
}

func TestLinkIsSilentWhenItsNeighborStopsAnswering(t *testing.T) {
	for _, tc := range []struct{ ours, theirs string }{{"192.0.2.11", "192.0.2.2"}, {"2001:db8::11", "2001:db8::2"}} {
		t.Run(protocolOf(netip.MustParseAddr(tc.ours)).String(), func(t *testing.T) {
			bits := map[bool]string{true: "/24", false: "/64"}[netip.MustParseAddr(tc.ours).Is4()]
			n := newNeighbor(t)
			n.connect("lan0", ourMAC, []string{tc.ours + bits}, []string{tc.theirs + bits})
			a := start(t)
			usesInterface(t, a, "lan0", true)
			if !lastHeard(a, "lan0").IsZero() {
				t.Error("a neighbor was heard before there was any")
			}
			n.tap("lan0").introduces(a, "lan0", tc.theirs, tc.ours)
			heard := lastHeard(a, "lan0")
			wait.For(t, "it answers again and again", func() bool { return lastHeard(a, "lan0").Sub(heard) > time.Second })
			if silent(a, "lan0") {
				t.Error("the link is silent, although a neighbor answers")
			}
			changes(a)
			n.removeAddress("lan0", tc.theirs+bits) // its kernel answers no more
			wait.For(t, "the link is silent", func() bool { return silent(a, "lan0") })
			if !changes(a) {
				t.Error("Changed was not signaled")
			}
			n.addAddress("lan0", tc.theirs+bits)
			wait.For(t, "the link is not silent any more", func() bool { return !silent(a, "lan0") })
		})
	}
}

// A port that was down starts with the neighbors that it knew: its switch may be up again without forwarding frames.
func TestInterfaceThatComesBackIsSilentUntilANeighborAnswers(t *testing.T) {
	n, a := startOnLink(t)
	n.tap("lan0").introduces(a, "lan0", "192.0.2.2", "192.0.2.11")
	n.removeAddress("lan0", "192.0.2.2/24")
	n.carrier("lan0", false)
	usesInterface(t, a, "lan0", false)
	n.carrier("lan0", true)
	wait.For(t, "the link is silent", func() bool { return silent(a, "lan0") })
}

func TestSpeakersIntroduceThemselvesToPeers(t *testing.T) {
	n, a := startOnLink(t)
	w := n.tap("lan0")
	a.SetPeers(macs(theirMAC, w.mac))
	w.until("our introduction", func(f []byte) bool {
		p, ok := isARP(f, arp.OperationRequest, "192.0.2.11")
		return ok && p.TargetIP == p.SenderIP && MAC(f) == hw(w.mac)
	})
	w.send(introduction(nil, hw(ourMAC), hw(w.mac), netip.MustParseAddr("192.0.2.2")))
	w.until("our request to it", func(f []byte) bool {
		p, ok := isARP(f, arp.OperationRequest, "192.0.2.11")
		return ok && p.TargetIP == netip.MustParseAddr("192.0.2.2") && MAC(f) == hw(w.mac)
	})
	wait.For(t, "the neighbor is heard", func() bool { return !lastHeard(a, "lan0").IsZero() })
}

func TestRouterIsANeighbor(t *testing.T) {
	n := dual(t)
	_, everywhere, err := net.ParseCIDR("0.0.0.0/0")
	check(t, err)
	check(t, netlink.RouteAdd(&netlink.Route{LinkIndex: linkOf(t, "lan0").Attrs().Index, Dst: everywhere, Gw: net.ParseIP("192.0.2.2")}))
	a := start(t)
	usesInterface(t, a, "lan0", true)
	a.SetPeers(nil)
	wait.For(t, "it is heard", func() bool { return !lastHeard(a, "lan0").IsZero() })
	n.removeAddress("lan0", "192.0.2.2/24")
	wait.For(t, "the link is silent without it", func() bool { return silent(a, "lan0") })
}

func TestRouterOfBGPShowsThatALinkWithoutAGatewayWorks(t *testing.T) {
	const router = "192.0.2.1"
	n, a := startOnLink(t)
	w := n.tap("lan0")
	w.introduces(a, "lan0", "192.0.2.2", "192.0.2.11")
	n.removeAddress("lan0", "192.0.2.2/24")
	wait.For(t, "the link is silent without the peer", func() bool { return silent(a, "lan0") })

	a.SetRouters([]netip.Addr{netip.MustParseAddr(router)})
	n.addAddress("lan0", router+"/24")
	wait.For(t, "the router ends the silence", func() bool { return !silent(a, "lan0") })
	heard := lastHeard(a, "lan0")
	wait.For(t, "it answers again and again", func() bool { return lastHeard(a, "lan0").Sub(heard) > time.Second })
	n.removeAddress("lan0", router+"/24")
	wait.For(t, "the link is silent without it", func() bool { return silent(a, "lan0") })
}

func TestRoutersOfBGPAreAskedOnlyIfNoOtherHostShowsThatTheLinkWorks(t *testing.T) {
	gateway, onLink := netip.MustParseAddr("192.0.2.254"), netip.MustParseAddr("192.0.2.1")
	own := netip.MustParsePrefix("192.0.2.11/24")
	var n node
	n.routers.Store(&[]netip.Addr{onLink, own.Addr(), netip.MustParseAddr("198.51.100.1"), {}})
	for name, c := range map[string]struct {
		gateway netip.Addr
		missed  int
		want    []netip.Addr
	}{
		"the neighbors answer":   {netip.Addr{}, 0, nil},
		"a neighbor has not":     {netip.Addr{}, 1, []netip.Addr{onLink}},
		"the link has a gateway": {gateway, 1, []netip.Addr{gateway}},
	} {
		w := linkWatch{neighbors: neighbors{missed: c.missed}}
		w.uplink.setGateway(c.gateway)
		if got := w.seekRouters(n.routersIn([]netip.Prefix{own})); !slices.Equal(got, c.want) {
			t.Errorf("%s: %v are asked, want %v", name, got, c.want)
		}
	}
}

// Other nodes may have taken over the addresses during the silence.
func TestAddressesAreProbedAfterASilence(t *testing.T) {
	n, a := startOnLink(t)
	w := n.tap("lan0")
	w.introduces(a, "lan0", "192.0.2.2", "192.0.2.11")
	a.Set(onSubnet("192.0.2.100", "192.0.2.200"))
	w.askARP("192.0.2.2", "192.0.2.100", ethernet.Broadcast)
	if got := w.answersBefore("192.0.2.200", "192.0.2.100"); got != 1 {
		t.Fatalf("answered %d times, want once", got)
	}
	n.removeAddress("lan0", "192.0.2.2/24")
	wait.For(t, "the link is silent", func() bool { return silent(a, "lan0") })
	n.addAddress("lan0", "192.0.2.100/24") // a peer has taken it over
	w = n.tap("lan0")
	w.askARP("192.0.2.2", "192.0.2.100", ethernet.Broadcast)
	w.askARP("192.0.2.2", "192.0.2.100", ethernet.Broadcast)
	w.until("the other address in use again", func(f []byte) bool { return gratuitous(f, "192.0.2.200") })
	w.askARP("192.0.2.2", "192.0.2.100", ethernet.Broadcast)
	if got := w.answersBefore("192.0.2.200", "192.0.2.100"); got != 0 {
		t.Errorf("it answered %d times for an address that a peer has", got)
	}
	wait.For(t, "it reports which host has the address", func() bool {
		got := a.Conflicts()
		return len(got) == 1 && got[0].Held && got[0].MAC == network.MACFrom(theirs(ourMAC))
	})
}
