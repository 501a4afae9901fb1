package layer2

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"github.com/vishvananda/netlink"

	"heraldlb.io/herald/e2etest/wait"
	"heraldlb.io/herald/internal/network"
)

// isRequestTo matches a request for an address that only one host receives.
func isRequestTo(mac MAC, addr string) func([]byte) bool {
	return func(frame []byte) bool {
		m, ok := parse(frame)
		return ok && MAC(frame[:len(mac)]) == mac && m.requested.String() == addr && !m.probe
	}
}

// otherNode is a node that does not exist. The neighbor's kernel shows that the link works.
var otherNode = Neighbor{Interface: "lan0", MAC: network.MACFrom(strange)}

func suspectWith(own, announced string) Suspect {
	return Suspect{Own: netip.MustParseAddr(own), Announced: netip.MustParseAddr(announced)}
}

func TestSuspectIsSilentUntilItGivesASignOfLife(t *testing.T) {
	for _, sign := range []string{"192.0.2.12", "192.0.2.100", "2001:db8::100"} {
		n, a := startOnLink(t)
		w := n.tap("lan0")
		w.introduces(a, "lan0", "192.0.2.2", "192.0.2.11")
		announced := "192.0.2.100"
		if netip.MustParseAddr(sign).Is6() {
			announced = sign
		}
		changes(a)
		began := time.Now()
		a.Watch(map[Neighbor]Suspect{otherNode: suspectWith("192.0.2.12", announced)})
		wait.For(t, "the suspect is silent", func() bool { return changes(a) && a.Silent()[otherNode] })
		if took := time.Since(began); took < suspectRequests*suspectInterval {
			t.Errorf("the suspect is silent after %v, before it could answer all requests", took)
		}
		for range suspectRequests {
			w.until("a request to its kernel", isRequestTo(otherNode.MAC, "192.0.2.12"))
			w.until("a request to its speaker", isRequestTo(otherNode.MAC, announced))
		}
		w.claim(sign, strange)
		wait.For(t, "an answer for "+sign+" ends the silence", func() bool { return !a.Silent()[otherNode] })

		a.Watch(nil)
		a.mu.Lock()
		for _, p := range a.ports {
			if p.asks() || p.knows(netip.MustParseAddr(announced)) {
				t.Errorf("the port still asks for %s", announced)
			}
		}
		a.mu.Unlock()
		check(t, netlink.LinkDel(linkOf(t, "lan0")))
	}
}

// The node's speaker hangs, so that only its kernel answers.
func TestSuspectWhoseKernelAnswersIsNotSilent(t *testing.T) {
	n, a := startOnLink(t)
	w := n.tap("lan0")
	w.introduces(a, "lan0", "192.0.2.2", "192.0.2.11")
	alive := Neighbor{Interface: "lan0", MAC: network.MACFrom(w.mac)}
	a.Watch(map[Neighbor]Suspect{alive: suspectWith("192.0.2.2", "192.0.2.101"), otherNode: suspectWith("192.0.2.12", "192.0.2.100")})
	wait.For(t, "the other suspect is silent", func() bool { return a.Silent()[otherNode] })
	if a.Silent()[alive] {
		t.Error("the suspect is silent although its kernel answers")
	}
}

// A rack has failed. Switches drop ARP packets above their limit, and some then turn the port off.
func TestRequestsToSuspectsKeepToTheRateLimit(t *testing.T) {
	const perSecond, rack = 200, 10
	n := dual(t)
	a := startWith(t, Config{PacketsPerSecond: perSecond})
	usesInterface(t, a, "lan0", true)
	w := n.tap("lan0")
	w.introduces(a, "lan0", "192.0.2.2", "192.0.2.11")
	all := map[Neighbor]Suspect{}
	for i := range rack {
		node := otherNode
		node.MAC[len(node.MAC)-1] = byte(i)
		all[node] = suspectWith(fmt.Sprintf("192.0.2.%d", 20+i), fmt.Sprintf("192.0.2.%d", 100+i))
	}
	began := time.Now()
	a.Watch(all)
	wait.For(t, "all suspects are silent", func() bool { return len(a.Silent()) == rack })
	requests := rack * suspectRequests * 2 // to its kernel and its speaker
	if took, least := time.Since(began), time.Duration(requests)*time.Second/perSecond; took < least {
		t.Errorf("%d requests took %v, want at least %v", requests, took, least)
	}
}

func TestNoSuspectIsSilentOnASilentLink(t *testing.T) {
	n, a := startOnLink(t)
	w := n.tap("lan0")
	w.introduces(a, "lan0", "192.0.2.2", "192.0.2.11")
	n.removeAddress("lan0", "192.0.2.2/24")
	a.Watch(map[Neighbor]Suspect{otherNode: suspectWith("192.0.2.12", "192.0.2.100")})
	for range 2 * suspectRequests { // the neighbor was heard just before the first one
		w.until("a request", isRequestTo(otherNode.MAC, "192.0.2.12"))
		if a.Silent()[otherNode] {
			t.Fatal("the suspect is silent, although no host is heard")
		}
	}
	n.addAddress("lan0", "192.0.2.2/24")
	wait.For(t, "the link works, and the suspect is silent", func() bool { return a.Silent()[otherNode] })
}

// Nodes notice the end of an absent peer one after the other.
func TestLateStandInIsNoSignOfLife(t *testing.T) {
	for _, vip := range []string{"192.0.2.100", "2001:db8::100"} {
		n, a := startOnLink(t)
		w := n.tap("lan0")
		w.introduces(a, "lan0", "192.0.2.2", "192.0.2.11")
		a.SetPeers(macs(theirMAC, strange))
		a.SetPeers(macs(theirMAC))
		a.Watch(map[Neighbor]Suspect{otherNode: suspectWith("192.0.2.12", vip)})
		frames := w.until("a request for "+vip, isRequestTo(otherNode.MAC, vip))
		request, _ := parse(frames[len(frames)-1])
		standIn := func() { w.send(answer(nil, hw(theirMAC), otherNode.MAC, request)) }
		wait.For(t, "the suspect is silent although the stand-in answers", func() bool {
			standIn()
			return a.Silent()[otherNode]
		})

		a.SetPeers(nil) // the stand-in may be on the side of the majority
		standIn()
		wait.For(t, "the answer of a stand-in outside of the ring counts", func() bool { return !a.Silent()[otherNode] })
		a.Watch(nil)
		check(t, netlink.LinkDel(linkOf(t, "lan0")))
	}
}

// A switch that isolates the nodes' ports from each other looks like the failure of an absent owner's link.
func TestAbsentOwnerMissesRequestsOnlyWhereNodesHaveJustAnswered(t *testing.T) {
	now, node := time.Now(), netip.MustParseAddr("192.0.2.12")
	for name, c := range map[string]struct {
		answers []time.Time
		missed  bool
	}{
		"no node has answered":         {nil, false},
		"a node has answered long ago": {[]time.Time{now.Add(-staleAfter)}, false},
		"a node has just answered":     {[]time.Time{now.Add(-staleAfter), now.Add(-askEvery)}, true},
	} {
		var w linkWatch
		w.neighbors.add(node, otherNode.MAC, nodeHost, now)
		for _, at := range c.answers {
			w.meet(message{from: otherNode.MAC, claimed: node}, peer, false, true, at)
		}
		w.neighbors.recordHeard(hw(theirMAC), now.Add(time.Millisecond))
		if got := w.missed(&suspect{Suspect: Suspect{Own: node, Away: true}, asked: now}); got != c.missed {
			t.Errorf("%s: missed is %t, want %t", name, got, c.missed)
		}
	}
}

// Two nodes on a switch without an uplink hear each other, but neither the suspect nor the gateway.
func TestSuspectMissesItsFirstRequestOnlyIfTheUplinkWorks(t *testing.T) {
	now, node, gateway := time.Now(), netip.MustParseAddr("192.0.2.12"), netip.MustParseAddr("192.0.2.1")
	answered, routed := now.Add(time.Millisecond), []host{{addr: node}}
	for name, c := range map[string]struct {
		routed     []host
		outsider   time.Time // when a host outside the cluster was last heard
		unanswered int
		missed     bool
	}{
		"only a node answers":           {routed, now.Add(-askEvery), 0, false},
		"the gateway answers too":       {routed, answered, 0, true},
		"the gateway answers only once": {routed, now.Add(-suspectInterval), 1, true},
		"no node hears the gateway":     {nil, now.Add(-time.Minute), 0, true},
	} {
		w := linkWatch{uplink: uplink{gateway: host{addr: gateway, mac: hw(theirMAC)}, routed: c.routed}}
		w.neighbors.heard, w.neighbors.heardOutsider = answered, c.outsider
		if got := w.missed(&suspect{Suspect: Suspect{Own: node}, asked: now, unanswered: c.unanswered}); got != c.missed {
			t.Errorf("%s: missed is %t, want %t", name, got, c.missed)
		}
	}
}
