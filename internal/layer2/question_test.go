package layer2

import (
	"bytes"
	"net"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/mdlayher/ethernet"
	"github.com/vishvananda/netlink"

	"heraldlb.io/herald/e2etest/nettest"
	"heraldlb.io/herald/e2etest/wait"
	"heraldlb.io/herald/internal/network"
)

func ask(take bool, s ...string) (out []Question) {
	for _, addr := range addrs(s...) {
		out = append(out, Question{Addr: addr, Scope: Scope{BySubnet: true}, Take: take})
	}
	return out
}

// answered waits until all of these addresses have the same answer: free, or the MAC of the host that has them.
func answered(t *testing.T, a *Announcer, mac net.HardwareAddr, s ...string) {
	t.Helper()
	wait.For(t, "the answer is "+mac.String(), func() bool {
		got := a.Answers()
		for _, addr := range addrs(s...) {
			if one, ok := got[addr]; !ok || one.Free != (mac == nil) || one.MAC != network.MACFrom(mac) {
				return false
			}
		}
		return true
	})
}

func TestAnswersSayWhetherAnAddressIsFree(t *testing.T) {
	vips := []string{"192.0.2.100", "2001:db8::100"}
	for _, take := range []bool{true, false} {
		n, a := startOnLink(t)
		w := n.tap("lan0")
		w.introduces(a, "lan0", "192.0.2.2", "192.0.2.11")
		n.addAddress("lan0", "192.0.2.100/24")
		n.addAddress("lan0", "2001:db8::100/64")
		changes(a)
		a.Ask(ask(take, vips...))
		for _, vip := range vips {
			w.until("a request for "+vip, func(f []byte) bool {
				if isProbe(f, vip) != take {
					return false
				}
				m, ok := parse(f)
				return ok && m.requested.String() == vip
			})
		}
		answered(t, a, theirs(ourMAC), vips...)
		if !changes(a) {
			t.Error("Changed was not signaled")
		}
		n.removeAddress("lan0", "192.0.2.100/24")
		n.removeAddress("lan0", "2001:db8::100/64")
		answered(t, a, nil, vips...)
		n.addAddress("lan0", "192.0.2.100/24")
		answered(t, a, theirs(ourMAC), "192.0.2.100") // for as long as the Question is open
		a.Ask(ask(take, vips[1]))
		if _, ok := a.Answers()[netip.MustParseAddr(vips[0])]; ok {
			t.Error("there is an answer to a Question that is no longer open")
		}
		a.Ask(nil)
		if got := a.Answers(); len(got) > 0 {
			t.Errorf("there are answers without Questions: %v", got)
		}
		a.mu.Lock()
		for _, p := range a.ports {
			if len(p.inquiries)+len(p.queue.entries) > 0 {
				t.Errorf("%d inquiries and %d entries are left", len(p.inquiries), len(p.queue.entries))
			}
		}
		a.mu.Unlock()
		check(t, netlink.LinkDel(linkOf(t, "lan0")))
	}
}

func TestQuestionCanGoToOneHost(t *testing.T) {
	n, a := startOnLink(t)
	w := n.tap("lan0")
	to := network.MACFrom(w.mac)
	a.Ask([]Question{{Addr: netip.MustParseAddr("192.0.2.2"), Scope: Scope{BySubnet: true}, To: to}})
	w.until("a request to the neighbor alone", isRequestTo(to, "192.0.2.2"))
	answered(t, a, w.mac, "192.0.2.2")
}

func TestSilentLinkGivesNoAnswer(t *testing.T) {
	n, a := startOnLink(t)
	w := n.tap("lan0")
	w.introduces(a, "lan0", "192.0.2.2", "192.0.2.11")
	n.removeAddress("lan0", "192.0.2.2/24")
	a.Ask(ask(true, "192.0.2.100"))
	for asked := 0; asked < 3*takeProbes; {
		w.until("a probe", func(f []byte) bool { return isProbe(f, "192.0.2.100") })
		asked++
	}
	if got := a.Answers(); len(got) > 0 {
		t.Errorf("there is an answer, although no host is heard: %v", got)
	}
	n.addAddress("lan0", "192.0.2.2/24")
	answered(t, a, nil, "192.0.2.100")
}

func TestProbesCountOnlyBetweenSignsOfLife(t *testing.T) {
	for _, c := range []struct {
		name          string
		probes, heard []int // in milliseconds
		want          bool
	}{
		{"one probe on a working link", []int{10}, []int{9, 11}, true},
		{"the link fails just before the only probe", []int{10}, []int{9}, false},
		{"the link fails just before the first probe", []int{10, 110}, []int{9}, false},
		{"the link fails just before the second probe", []int{10, 110}, []int{9, 109}, true},
		{"the link returns after the second probe", []int{100, 200}, []int{9, 201}, false},
	} {
		var n neighbors
		q := trial{began: time.Now()}
		for ms := range 300 {
			now := q.began.Add(time.Duration(ms) * time.Millisecond)
			if slices.Contains(c.heard, ms) {
				n.recordHeard(otherNode.MAC, now)
			}
			if slices.Contains(c.probes, ms) {
				q.recordProbe(n.heard, now)
			}
		}
		if got := q.reachedLink(n.heard); got != c.want {
			t.Errorf("%s: reachedLink = %v, want %v", c.name, got, c.want)
		}
	}
}

// The owner is there, and the link begins to work just after a probe was lost.
func TestLostProbeGivesNoAnswer(t *testing.T) {
	n, a := startOnLink(t)
	w := n.tap("lan0")
	w.introduces(a, "lan0", "192.0.2.2", "192.0.2.11")
	n.removeAddress("lan0", "192.0.2.2/24")
	a.Ask(ask(true, "192.0.2.100"))
	for range 2 * takeProbes {
		w.until("a probe", func(f []byte) bool { return isProbe(f, "192.0.2.100") })
	}
	n.addAddress("lan0", "192.0.2.100/24")
	n.addAddress("lan0", "192.0.2.2/24")
	w.askARP("192.0.2.2", "192.0.2.11", ethernet.Broadcast)
	wait.For(t, "the owner answers", func() bool {
		got := a.Answers()[netip.MustParseAddr("192.0.2.100")]
		if got.Free {
			t.Fatal("the address counted as free")
		}
		return got.MAC != MAC{}
	})
}

func TestQuestionsAreAskedOnNewInterfaces(t *testing.T) {
	n := newNeighbor(t)
	a := start(t)
	a.Ask(ask(false, "192.0.2.2"))
	n.connect("late0", ourMAC, []string{"192.0.2.11/24"}, []string{"192.0.2.2/24"})
	answered(t, a, theirs(ourMAC), "192.0.2.2")
}

// The node is cut off from the other nodes, but not from clients.
func TestNodeInAMinorityYieldsToAPeersProbe(t *testing.T) {
	n, a := startOnLink(t)
	w := n.tap("lan0")
	w.introduces(a, "lan0", "192.0.2.2", "192.0.2.11")
	a.Set(onSubnet("192.0.2.100", "192.0.2.200"))
	vip := netip.MustParseAddr("192.0.2.100")
	probed := func(from net.HardwareAddr) int {
		w.t.Helper()
		w.send(probe(nil, hw(from), vip))
		w.askARP("192.0.2.2", "192.0.2.100", ethernet.Broadcast)
		return w.answersBefore("192.0.2.200", "192.0.2.100")
	}
	if got := probed(w.mac); got != 2 {
		t.Errorf("with majority it answered %d times, want 2", got)
	}
	a.SetMinority(true)
	if got := probed(strange); got != 1 { // the answer to the other host is not seen here
		t.Errorf("after another host's probe, it answered %d times, want 1", got)
	}
	if got := probed(w.mac); got != 0 {
		t.Errorf("after a peer's probe it answered %d times, want 0", got)
	}
	w.until("its request to check whether the peer has the address", func(f []byte) bool {
		m, ok := parseARP(f)
		return ok && m.requested == vip && m.claimed == netip.MustParseAddr("192.0.2.11") // not a probe: no other node gives up the address because of it
	})
	w.untilARPAnswer("192.0.2.200", ourMAC)
	wait.For(t, "it answers again, since the peer did not take it", func() bool {
		w.askARP("192.0.2.2", "192.0.2.100", ethernet.Broadcast)
		return w.answersBefore("192.0.2.200", "192.0.2.100") == 1
	})
	if got := a.Conflicts(); len(got) > 0 {
		t.Errorf("a conflict is reported: %v", got)
	}

	n.addAddress("lan0", "192.0.2.100/24") // now the peer takes it
	probed(w.mac)
	wait.For(t, "it reports that the peer has the address", func() bool {
		got := a.Conflicts()
		return len(got) == 1 && got[0].Addr == vip && got[0].Held && got[0].MAC == network.MACFrom(w.mac)
	})
	w = n.tap("lan0")
	w.askARP("192.0.2.2", "192.0.2.100", ethernet.Broadcast)
	if got := w.answersBefore("192.0.2.200", "192.0.2.100"); got != 0 {
		t.Errorf("it answered %d times beside the peer", got)
	}
}

// Another program on that node may use it.
func TestNewAddressIsNotAnnouncedWhileAnotherNodeHasIt(t *testing.T) {
	n, a := startOnLink(t)
	w := n.tap("lan0")
	w.introduces(a, "lan0", "192.0.2.2", "192.0.2.11")
	n.addAddress("lan0", "192.0.2.100/24")
	a.Set(fresh("192.0.2.100"))
	wait.For(t, "the conflict is reported", func() bool {
		got := a.Conflicts()
		return len(got) == 1 && got[0].Held && got[0].MAC == network.MACFrom(w.mac)
	})
	if got := w.announcementsBefore(a, "192.0.2.200", "192.0.2.100"); got != 0 {
		t.Errorf("it was announced %d times", got)
	}

	// In IPVS mode, every node has the address.
	ipvs := &netlink.Bridge{LinkAttrs: netlink.LinkAttrs{Name: "ipvs0"}}
	check(t, netlink.LinkAdd(ipvs))
	t.Cleanup(func() { check(t, netlink.LinkDel(ipvs)) })
	check(t, netlink.AddrAdd(ipvs, nettest.Address(t, "192.0.2.100/32")))
	w.until("its announcement", func(f []byte) bool { return gratuitous(f, "192.0.2.100") })
	wait.For(t, "the conflict is over", func() bool { return len(a.Conflicts()) == 0 })
}

func TestStandInProbesForAnAddressThatAnotherHostHad(t *testing.T) {
	n, a := startOnLink(t)
	a.SetPeers(macs(absentMAC))
	n.addAddress("lan0", "192.0.2.100/24")
	scopes := inPlace("192.0.2.100", "192.0.2.200")
	for addr, scope := range scopes {
		scope.Probe = true
		scopes[addr] = scope
	}
	a.Set(scopes)
	wait.For(t, "the conflict is reported", func() bool { got := a.Conflicts(); return len(got) == 1 && got[0].Held })
	if mac := n.resolve("192.0.2.200"); !bytes.Equal(mac, absentMAC) {
		t.Errorf("the other address is at %v, want %v", mac, absentMAC)
	}
	w := n.tap("lan0")
	w.askARP("192.0.2.2", "192.0.2.100", ethernet.Broadcast)
	if got := w.answersBefore("192.0.2.200", "192.0.2.100"); got != 0 {
		t.Errorf("it was answered %d times", got)
	}
	w.until("an announcement of the other one, which its owner may never have sent", func(f []byte) bool {
		m, _ := parse(f)
		return gratuitous(f, "192.0.2.200") && m.from == hw(absentMAC)
	})
}

// After a shorter pause, the owner would continue to answer without noticing that another node does so too.
func TestNodeInDoubtOutwaitsAShortPauseOfTheOwner(t *testing.T) {
	n, a := startOnLink(t)
	w := n.tap("lan0")
	w.introduces(a, "lan0", "192.0.2.2", "192.0.2.11")
	a.Ask(ask(false, "192.0.2.100"))
	lastAnswer := time.Now()
	w.claim("192.0.2.100", w.mac)
	answered(t, a, w.mac, "192.0.2.100")
	answered(t, a, nil, "192.0.2.100")
	if silent := time.Since(lastAnswer); silent < maxPause+probeInterval {
		t.Errorf("the address is free %v after the last answer, but an owner can pause for %v", silent, maxPause)
	}
}
