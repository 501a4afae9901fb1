package layer2

import (
	"bytes"
	"net"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-kit/log"
	"github.com/mdlayher/arp"
	"github.com/mdlayher/ethernet"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"

	"heraldlb.io/herald/e2etest/nettest"
	"heraldlb.io/herald/e2etest/wait"
	"heraldlb.io/herald/internal/network"
)

// fresh announces addresses that are new to the cluster.
func fresh(s ...string) map[netip.Addr]Scope {
	out := onSubnet(s...)
	for a, scope := range out {
		scope.Probe = true
		out[a] = scope
	}
	return out
}

// claim sends an ARP announcement or a neighbor advertisement that says that addr is at mac.
func (w *wire) claim(addr string, mac net.HardwareAddr) {
	w.t.Helper()
	frame := announcement(nil, hw(mac), netip.MustParseAddr(addr), 0)
	w.send(frame)
}

// isProbe reports whether a frame is a probe for addr (RFC 5227, RFC 4862).
func isProbe(frame []byte, addr string) bool {
	m, ok := parse(frame)
	return ok && m.probe && m.requested == netip.MustParseAddr(addr)
}

func (n *neighbor) addAddress(name, addr string) {
	n.T.Helper()
	l, err := n.NL.LinkByName(name)
	check(n.T, err)
	check(n.T, n.NL.AddrAdd(l, nettest.Address(n.T, addr)))
}

func (n *neighbor) removeAddress(name, addr string) {
	n.T.Helper()
	l, err := n.NL.LinkByName(name)
	check(n.T, err)
	check(n.T, n.NL.AddrDel(l, nettest.Address(n.T, addr)))
}

// dual connects a link with IPv4 and IPv6 addresses.
func dual(t testing.TB) *neighbor {
	t.Helper()
	n := newNeighbor(t)
	n.connect("lan0", ourMAC, []string{"192.0.2.11/24", "2001:db8::11/64"}, []string{"192.0.2.2/24", "2001:db8::2/64"})
	return n
}

// startOnLink starts an Announcer that uses such a link.
func startOnLink(t testing.TB) (*neighbor, *Announcer) {
	t.Helper()
	n := dual(t)
	a := start(t)
	usesInterface(t, a, "lan0", true)
	return n, a
}

func TestNewAddressesAreProbedFirst(t *testing.T) {
	n, a := startOnLink(t)
	a.SetPeers(nil)
	w := n.tap("lan0")
	for _, addr := range []string{"192.0.2.100", "2001:db8::100"} {
		began := time.Now()
		a.Set(fresh(addr))
		asked := 0
		for _, f := range w.until("the first announcement of "+addr, func(f []byte) bool { return gratuitous(f, addr) }) {
			if isProbe(f, addr) {
				asked++
			}
		}
		if asked == 0 || asked > probes { // a busy machine leaves some out; the queue's tests have the time in hand
			t.Errorf("%s was probed %d times, want 1 to %d", addr, asked, probes)
		}
		if took := time.Since(began); took < probes*probeInterval {
			t.Errorf("%s was announced after %v", addr, took)
		}
		if mac := n.resolve(addr); !bytes.Equal(mac, ourMAC) {
			t.Errorf("%s is at %v, want %v", addr, mac, ourMAC)
		}
	}
	if got := a.Conflicts(); len(got) > 0 {
		t.Errorf("conflicts: %v", got)
	}
}

func TestTakeoversAreNotDelayedByProbes(t *testing.T) {
	n, a := startOnLink(t)
	a.SetPeers(nil)
	w := n.tap("lan0")
	a.Set(onSubnet("192.0.2.100"))
	for _, f := range w.until("its announcement", func(f []byte) bool { return gratuitous(f, "192.0.2.100") }) {
		if isProbe(f, "192.0.2.100") {
			t.Error("it was probed before it was announced")
		}
	}
	w.until("a probe afterwards", func(f []byte) bool { return isProbe(f, "192.0.2.100") })
}

func TestAddressesOfOtherHostsAreNotAnnounced(t *testing.T) {
	n, a := startOnLink(t)
	a.SetPeers(macs(absentMAC))
	vips := []string{"192.0.2.100", "2001:db8::100"}
	n.addAddress("lan0", "192.0.2.100/24")
	n.addAddress("lan0", "2001:db8::100/64")
	w := n.tap("lan0")
	a.Set(fresh(vips...))
	theirs := net.HardwareAddr{2, 0, 0, 0, 0xff, ourMAC[5]}
	wait.For(t, "both conflicts are reported", func() bool {
		got := a.Conflicts()
		return len(got) == 2 && !slices.ContainsFunc(got, func(c Conflict) bool {
			return !c.Held || c.Interface != "lan0" || c.MAC != network.MACFrom(theirs)
		})
	})
	wait.For(t, "both are counted", func() bool { return testutil.ToFloat64(a.metrics.conflicts) >= 2 })
	if got := testutil.ToFloat64(a.metrics.conflicts); got != 2 {
		t.Errorf("herald_layer2_conflicts_total is %v, want 2", got)
	}
	for _, addr := range vips {
		if got := w.announcementsBefore(a, "192.0.2.20"+addr[len(addr)-1:], addr); got != 0 {
			t.Errorf("%s was announced %d times", addr, got)
		}
		a.change(nil, addrs("192.0.2.20"+addr[len(addr)-1:]))
	}
	w.askARP("192.0.2.2", "192.0.2.100", ethernet.Broadcast)
	if got := w.answersBefore2(a, "192.0.2.210", "192.0.2.100"); got != 0 {
		t.Errorf("answered %d times", got)
	}
}

// answersBefore2 calls answersBefore after announcing the fence.
func (w *wire) answersBefore2(a *Announcer, fence, addr string) int {
	w.t.Helper()
	a.change(onSubnet(fence), nil)
	return w.answersBefore(fence, addr)
}

// heldByAnotherHost announces the new address 192.0.2.100, which the neighbor already has.
func heldByAnotherHost(t *testing.T) (*neighbor, *Announcer) {
	t.Helper()
	n, a := startOnLink(t)
	a.SetPeers(nil)
	n.addAddress("lan0", "192.0.2.100/24")
	a.Set(fresh("192.0.2.100"))
	wait.For(t, "the conflict is reported", func() bool { return len(a.Conflicts()) == 1 })
	return n, a
}

func TestAddressIsUsedWhenAnotherHostReleasesIt(t *testing.T) {
	n, a := heldByAnotherHost(t)
	n.removeAddress("lan0", "192.0.2.100/24")
	a.mu.Lock()
	for _, p := range a.ports { // not in ten seconds, but now
		p.mu.Lock()
		p.queue.move(p.queue.entries[subject{addr: netip.MustParseAddr("192.0.2.100")}], probing, time.Now())
		p.mu.Unlock()
		p.wakeSender()
	}
	a.mu.Unlock()
	if mac := n.resolve("192.0.2.100"); !bytes.Equal(mac, ourMAC) {
		t.Errorf("the address is at %v, want %v", mac, ourMAC)
	}
	if got := a.Conflicts(); len(got) > 0 {
		t.Errorf("conflicts: %v", got)
	}
}

// A speaker that has just started does not know its peers yet.
func TestAddressIsProbedAgainWhenItsHolderTurnsOutToBeAPeer(t *testing.T) {
	n, a := heldByAnotherHost(t)
	began := time.Now()
	a.SetPeers([]Interface{{MAC: a.Conflicts()[0].MAC}})
	n.removeAddress("lan0", "192.0.2.100/24")
	wait.For(t, "the conflict is over", func() bool { return len(a.Conflicts()) == 0 })
	if took := time.Since(began); took > holdInterval/2 {
		t.Errorf("the address was not used for %v", took)
	}
}

func TestClaimsByOtherHostsAreReportedAndTheAddressIsDefended(t *testing.T) {
	n, a := startOnLink(t)
	a.SetPeers(nil)
	w := n.tap("lan0")
	for _, addr := range []string{"192.0.2.100", "2001:db8::100"} {
		vip := netip.MustParseAddr(addr)
		a.Set(onSubnet(addr))
		w.announced(1+len(repeats), addr)
		changes(a)
		w.claim(addr, strange)
		w.until("the defense", func(f []byte) bool { return gratuitous(f, addr) })
		w.until("the probe whether the other host still has it", func(f []byte) bool { return isProbe(f, addr) })
		want := Conflict{Addr: vip, MAC: network.MACFrom(strange), Interface: "lan0"}
		if got := a.Conflicts(); len(got) != 1 || got[0] != want {
			t.Errorf("conflicts: %v, want %v", got, want)
		}
		wait.For(t, "Changed is signaled", func() bool { return changes(a) }) // after the defense may have been sent
		if mac := n.resolve(addr); !bytes.Equal(mac, ourMAC) {
			t.Errorf("%s is at %v, want %v", addr, mac, ourMAC)
		}
		// Repeated claims are reported once, and answered once.
		for range 1000 {
			w.claim(addr, strange)
		}
		a.change(onSubnet("192.0.2.200"), nil)
		w.askARP("192.0.2.2", "192.0.2.200", ethernet.Broadcast)
		if got := w.announcementsBefore(a, "192.0.2.201", addr); got != 0 {
			t.Errorf("%s was announced %d times more", addr, got)
		}
		changes(a)
		a.Set(nil)
		if !changes(a) || len(a.Conflicts()) > 0 {
			t.Errorf("%s was withdrawn, but its conflict remains", addr)
		}
	}
	if got := testutil.ToFloat64(a.metrics.conflicts); got != 2 {
		t.Errorf("herald_layer2_conflicts_total is %v, want 2", got)
	}
}

// changes drains Changed and reports whether there was one.
func changes(a *Announcer) bool {
	select {
	case <-a.Changed():
		return true
	default:
		return false
	}
}

func TestClaimsByTheClustersNodesAreNoConflicts(t *testing.T) {
	n := dual(t)
	second := net.HardwareAddr{2, 0, 0, 0, 0, 0x12} // of this node
	n.connect("lan1", second, []string{"198.51.100.11/24"}, nil)
	a := start(t)
	usesInterface(t, a, "lan0", true)
	usesInterface(t, a, "lan1", true)
	a.Set(onSubnet("192.0.2.100", "192.0.2.200", "2001:db8::100"))
	w := n.tap("lan0")
	claims := func(mac net.HardwareAddr) []Conflict {
		w.claim("192.0.2.100", mac)
		w.claim("2001:db8::100", mac)
		w.send(appendARP(nil, broadcast, hw(mac), arpReply, hw(mac), netip.MustParseAddr("192.0.2.100"), broadcast, netip.MustParseAddr("192.0.2.2")))
		w.answersBefore("192.0.2.200", "192.0.2.100")
		group := solicitedNode(netip.MustParseAddr("2001:db8::100"))
		w.askNDP("2001:db8::2", "2001:db8::100", group, hardware(groupMAC(group)))
		w.until("the fence of NDP", func(f []byte) bool {
			na, _, ok := isNA(f, "2001:db8::100")
			return ok && na.Solicited
		})
		return a.Conflicts()
	}
	for _, tc := range []struct {
		name string
		mac  net.HardwareAddr
	}{
		{"another host's, before SetPeers", strange},
		{"a peer's", theirMAC},
		{"this node's, sent by a stand-in", ourMAC},
		{"that of another interface of this node", second},
	} {
		if tc.mac[5] != strange[5] {
			a.SetPeers(macs(theirMAC))
		}
		if got := claims(tc.mac); len(got) > 0 {
			t.Errorf("%s: conflicts %v", tc.name, got)
		}
	}
	if got := claims(strange); len(got) != 2 {
		t.Errorf("another host's: conflicts %v, want 2", got)
	}
}

// The peer is about to learn that it has lost the address.
func TestOwnerAnnouncesAnAddressAfterAPeerHas(t *testing.T) {
	const vip = "192.0.2.100"
	n, a := startOnLink(t)
	w := n.tap("lan0")
	a.SetPeers(macs(theirMAC))
	a.Set(onSubnet(vip))
	w.announced(1+len(repeats), vip)
	w.claim(vip, theirMAC)
	w.announced(1, vip)
}

func TestOwnerProbesAgainstAPeerOnlyIfThatIsLost(t *testing.T) {
	vip, start := netip.MustParseAddr("192.0.2.100"), time.Now()
	lost, inRing := start.Add(peerMemory), time.Time{}
	for name, c := range map[string]struct {
		peerUntil time.Time
		minority  bool
		claimAt   time.Duration // after the probe that has ended a pause
		probes    bool
	}{
		"a member of the ring":                               {inRing, false, 10 * time.Second, false},
		"a lost peer":                                        {lost, false, 10 * time.Second, true},
		"a lost peer, during first announcements":            {lost, false, 300 * time.Millisecond, true},
		"a lost peer with a higher MAC, heard by a minority": {lost, true, 10 * time.Second, true},
		"a member of the ring, heard by a minority":          {inRing, true, 10 * time.Second, false},
	} {
		p := deafPort(vip.String(), "192.0.2.9")
		p.node.roster.Store(&roster{peers: map[MAC]time.Time{hw(theirMAC): c.peerUntil}})
		p.node.minority.Store(c.minority)
		p.queue.probe(subject{addr: vip}, start, 1, false)
		drain(p.queue, start, 0, c.claimAt)
		p.handleClaim(vip, hw(theirMAC), peer, start.Add(c.claimAt))
		if s, _ := p.queue.next(start.Add(c.claimAt + 2*settleInterval)); s.addr != vip || s.probe != c.probes {
			t.Errorf("%s: the next step is %+v, want an announcement with probe=%t", name, s, c.probes)
		}
	}
}

func TestMajorityTakesAnAddressBackFromALostPeer(t *testing.T) {
	const vip = "192.0.2.100"
	n, a := startOnLink(t)
	w := n.tap("lan0")
	a.SetPeers(macs(theirMAC))
	a.Set(onSubnet(vip))
	w.announced(1+len(repeats), vip)

	a.SetPeers(nil)
	w.claim(vip, theirMAC)
	w.until("the probe to which the peer yields", func(f []byte) bool { return isProbe(f, vip) })
	w.until("an announcement after that", func(f []byte) bool { return gratuitous(f, vip) })
	if got := a.Conflicts(); len(got) > 0 {
		t.Errorf("a conflict is reported: %v", got)
	}
}

// A host that boots probes for the address that it has used before.
func TestMinorityYieldsToAnUnknownHostOnlyIfItMayBeANode(t *testing.T) {
	const vip, fence = "192.0.2.100", "192.0.2.200"
	n, a := startOnLink(t)
	w := n.tap("lan0")
	a.SetPeers(nil)
	a.SetMinority(true)
	a.Set(onSubnet(vip, fence))
	ofSpeaker := probe(nil, hw(strange), netip.MustParseAddr(vip))
	for _, c := range []struct {
		story   string
		unmet   bool
		probe   []byte
		answers int
	}{
		{"it knows all nodes, and a speaker of another cluster probes", false, ofSpeaker, 1},
		{"it has never met one node, and an ordinary host probes", true, ofSpeaker[:arpFrameLen], 1},
		{"it has never met one node, and a speaker probes", true, ofSpeaker, 0},
	} {
		a.SetUnmet(c.unmet)
		w.send(c.probe)
		w.askARP("192.0.2.2", vip, ethernet.Broadcast)
		if got := w.answersBefore(fence, vip); got != c.answers {
			t.Errorf("%s: it has answered %d times, want %d", c.story, got, c.answers)
		}
	}
}

func TestFormerPeersCountAsPeersForAnHour(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := New(Config{}, log.NewNopLogger(), prometheus.NewRegistry())
		if a.node.originOf(hw(strange)) == outsider {
			t.Error("a host counts as outside the cluster before SetPeers")
		}
		a.SetPeers(macs(theirMAC, absentMAC))
		a.SetPeers(macs(absentMAC))
		time.Sleep(peerMemory - time.Second)
		if a.node.originOf(hw(theirMAC)) != peer {
			t.Error("a peer that left within the hour no longer counts as one")
		}
		time.Sleep(2 * time.Second)
		if a.node.originOf(hw(theirMAC)) != outsider {
			t.Error("a peer that left long ago still counts as one")
		}
		if a.node.originOf(hw(absentMAC)) != peer || a.node.originOf(hw(strange)) != outsider {
			t.Error("a current peer, or a host outside the cluster, is not recognized")
		}
	})
}

func TestConflictEndsWhenTheOtherHostIsSilent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		addr := netip.MustParseAddr("192.0.2.1")
		p := deafPort(addr.String(), "192.0.2.9")
		told := make(chan bool, 10)
		p.hooks.conflict = func(_ Conflict, begins bool) { told <- begins }
		p.done = make(chan struct{})
		p.enqueueForTest(addr)
		go p.send(t.Context())
		var a Announcer
		a.watched.Store(&[]*port{p})
		go a.watchNeighbors(t.Context())
		time.Sleep(5 * time.Second) // its first announcements are over
		p.handle(message{from: hw(strange), claimed: addr})
		time.Sleep(30 * time.Second)
		p.handle(message{from: hw(strange), claimed: addr})
		time.Sleep(30 * time.Second)
		if len(told) != 1 || !<-told {
			t.Fatal("want one report, that the conflict began")
		}
		time.Sleep(20 * time.Second)
		if len(told) != 1 || <-told {
			t.Error("the end of the conflict was not reported after 50 s of silence")
		}
		if got := p.listConflicts(nil); len(got) > 0 {
			t.Errorf("conflicts: %v", got)
		}
	})
}

// A speaker that starts does not know a node without gossip. That node yields the address, and goes on asking for it.
func TestConflictEndsWhenTheOtherHostAsksForTheAddress(t *testing.T) {
	addr, its := netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("192.0.2.12")
	p := deafPort(addr.String(), "192.0.2.9")
	var reports []bool
	p.hooks.conflict = func(_ Conflict, begins bool) { reports = append(reports, begins) }
	p.handle(message{from: hw(strange), claimed: addr})
	for what, request := range map[string]message{
		"a client's request":         {from: hw(theirMAC), claimed: its, requested: addr},
		"a probe":                    {from: hw(strange), requested: addr, probe: true},
		"a request from the address": {from: hw(strange), claimed: addr, requested: addr},
	} {
		if p.handle(request); len(p.listConflicts(nil)) != 1 {
			t.Fatalf("%s ends the conflict", what)
		}
	}
	p.handle(message{from: hw(strange), claimed: its, requested: addr})
	if left := p.listConflicts(nil); len(left) > 0 || !slices.Equal(reports, []bool{true, false}) {
		t.Errorf("the conflicts are %v after the reports %v, want a begin and an end", left, reports)
	}
}

// While this node was paused, a host that claimed its address has taken it over.
func TestConflictIsReportedAgainWhenTheAddressIsLost(t *testing.T) {
	addr := netip.MustParseAddr("192.0.2.1")
	p := deafPort(addr.String(), "192.0.2.9")
	var told []bool
	p.hooks.conflict = func(c Conflict, _ bool) { told = append(told, c.Held) }
	claim := message{from: hw(strange), claimed: addr}
	p.handle(claim)
	p.handle(claim)
	p.probeAll(time.Now())
	p.handle(claim)
	p.handle(claim)
	if !slices.Equal(told, []bool{false, true}) {
		t.Errorf("reported conflicts with Held %v, want one that is defended, then one that is held", told)
	}
}

func (p *port) enqueueForTest(addr netip.Addr) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.enqueue(addr, p.addrs[addr])
}

func TestSimultaneousProbesOfPeersAreNoConflict(t *testing.T) {
	// Two speakers may probe for a new address at the same time. Neither must wait because of the other.
	n, a := startOnLink(t)
	a.SetPeers(macs(theirMAC))
	w := n.tap("lan0")
	a.Set(fresh("192.0.2.100"))
	w.until("our probe", func(f []byte) bool { return isProbe(f, "192.0.2.100") })
	w.send(probe(nil, hw(theirMAC), netip.MustParseAddr("192.0.2.100")))
	w.until("our announcement", func(f []byte) bool {
		_, ok := isARP(f, arp.OperationRequest, "192.0.2.100")
		return ok && gratuitous(f, "192.0.2.100")
	})
}

func TestSimultaneousProbeOfAnotherHostWins(t *testing.T) {
	n, a := startOnLink(t)
	a.SetPeers(nil)
	w := n.tap("lan0")
	for _, addr := range []string{"192.0.2.100", "2001:db8::100"} {
		a.Set(fresh(addr))
		w.until("our probe", func(f []byte) bool { return isProbe(f, addr) })
		w.send(probe(nil, hw(strange), netip.MustParseAddr(addr)))
		wait.For(t, "the conflict is reported", func() bool {
			got := a.Conflicts()
			return len(got) == 1 && got[0].Held
		})
		a.Set(nil)
	}
}

func TestUnicastProbesOfSwitchesAreNoConflicts(t *testing.T) {
	n, a := startOnLink(t)
	a.SetPeers(nil)
	w := n.tap("lan0")
	a.Set(fresh("192.0.2.100"))
	w.until("our probe", func(f []byte) bool { return isProbe(f, "192.0.2.100") })
	w.askARP("0.0.0.0", "192.0.2.100", ourMAC)
	w.until("our announcement", func(f []byte) bool { return gratuitous(f, "192.0.2.100") })
	if got := testutil.ToFloat64(a.metrics.conflicts); got != 0 {
		t.Errorf("%v conflicts were reported", got)
	}
}
