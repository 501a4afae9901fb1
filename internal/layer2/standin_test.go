package layer2

import (
	"bytes"
	"fmt"
	"net"
	"net/netip"
	"testing"

	"github.com/mdlayher/arp"
	"github.com/mdlayher/ethernet"

	"heraldlb.io/herald/e2etest/wait"
	"heraldlb.io/herald/internal/network"
)

// absentMAC is the MAC of the absent node for which this node stands in.
var absentMAC = net.HardwareAddr{2, 0, 0, 0, 0, 0xab}

// inPlace returns scopes that make this node a stand-in for the node with absentMAC.
func inPlace(s ...string) map[netip.Addr]Scope {
	out := onSubnet(s...)
	for a, scope := range out {
		scope.Absent = []Absent{{Name: "lan0", MAC: network.MACFrom(absentMAC)}}
		out[a] = scope
	}
	return out
}

// gratuitous reports whether a frame is an unsolicited announcement of addr.
func gratuitous(frame []byte, addr string) bool {
	if p, ok := isARP(frame, arp.OperationRequest, addr); ok {
		return p.TargetIP == p.SenderIP
	}
	if p, ok := isARP(frame, arp.OperationReply, addr); ok {
		return p.TargetIP == p.SenderIP
	}
	na, _, ok := isNA(frame, addr)
	return ok && !na.Solicited
}

// announced returns the frames up to the given number of announcements of an address.
func (w *wire) announced(number int, addr string) [][]byte {
	w.t.Helper()
	seen := 0
	return w.until(fmt.Sprintf("announcement %d of %s", number, addr), func(f []byte) bool {
		if gratuitous(f, addr) {
			seen++
		}
		return seen == number
	})
}

// announcementsBefore announces the address fence and returns the number of announcements of addr before its third one.
// An address that was announced at the same time is announced three times until then.
func (w *wire) announcementsBefore(a *Announcer, fence, addr string) int {
	w.t.Helper()
	a.change(onSubnet(fence), nil)
	n := 0
	for _, f := range w.announced(3, fence) {
		if gratuitous(f, addr) {
			n++
		}
	}
	return n
}

func (w *wire) untilARPAnswer(addr string, mac net.HardwareAddr) {
	w.t.Helper()
	w.askARP("192.0.2.2", addr, ethernet.Broadcast)
	w.until("the answer that "+addr+" is at "+mac.String(), func(f []byte) bool {
		p, ok := isARP(f, arp.OperationReply, addr)
		return ok && bytes.Equal(p.TargetHardwareAddr, w.mac) && bytes.Equal(p.SenderHardwareAddr, mac)
	})
}

// Switches learn the port of a MAC from the source of each frame. The absent node's MAC is not on this port.
func TestStandInSendsFromItsOwnMAC(t *testing.T) {
	n, a := startOnLink(t)
	w := n.tap("lan0")
	a.Set(inPlace("192.0.2.100", "2001:db8::100"))
	w.askARP("192.0.2.2", "192.0.2.100", ethernet.Broadcast)
	vip := netip.MustParseAddr("2001:db8::100")
	group := solicitedNode(vip)
	w.askNDP("2001:db8::2", vip.String(), group, hardware(groupMAC(group)))
	sawARP, sawNA := false, false
	for _, f := range w.until("both answers", func(f []byte) bool {
		if _, ok := isARP(f, arp.OperationReply, "192.0.2.100"); ok {
			sawARP = true
		}
		if _, _, ok := isNA(f, vip.String()); ok {
			sawNA = true
		}
		return sawARP && sawNA
	}) {
		if bytes.Equal(f[6:12], absentMAC) {
			t.Errorf("a frame comes from the absent node's MAC: %x", f)
		}
	}
}

func TestStandInAnnouncesNothing(t *testing.T) {
	n, a := startOnLink(t)
	w := n.tap("lan0")
	a.Set(inPlace("192.0.2.100", "2001:db8::100"))
	if got := w.announcementsBefore(a, "192.0.2.200", "192.0.2.100"); got != 0 {
		t.Errorf("the IPv4 address was announced %d times", got)
	}
	if got := w.announcementsBefore(a, "2001:db8::200", "2001:db8::100"); got != 0 {
		t.Errorf("the IPv6 address was announced %d times", got)
	}
	// Owned addresses are announced again when the interface is back. This one must not be.
	n.carrier("lan0", false)
	usesInterface(t, a, "lan0", false)
	n.carrier("lan0", true)
	w = n.tap("lan0")
	usesInterface(t, a, "lan0", true)
	if got := w.announcementsBefore(a, "192.0.2.201", "192.0.2.100"); got != 0 {
		t.Errorf("after the interface was down, it was announced %d times", got)
	}
}

func TestFromStandInToOwnerAndBack(t *testing.T) {
	n, a := startOnLink(t)
	vips := []string{"192.0.2.100", "2001:db8::100"}
	a.Set(inPlace(vips...))
	for _, addr := range vips {
		if mac := n.resolve(addr); !bytes.Equal(mac, absentMAC) {
			t.Errorf("%s is at %v, want %v", addr, mac, absentMAC)
		}
	}
	if standsIn, owns := a.countAddresses(true), a.countAddresses(false); standsIn != 2 || owns != 0 {
		t.Errorf("the metrics count %v addresses as a stand-in and %v as owner, want 2 and 0", standsIn, owns)
	}
	a.Set(onSubnet(vips...))
	for _, addr := range vips {
		wait.For(t, "the neighbor is told that "+addr+" is here now", func() bool { return bytes.Equal(n.knows(addr), ourMAC) })
	}
	if got := a.countAddresses(true); got != 0 {
		t.Errorf("herald_layer2_stand_in_addresses is %v as owner, want 0", got)
	}

	w := n.tap("lan0")
	a.Set(inPlace(vips...))
	w.untilARPAnswer("192.0.2.100", absentMAC) // what was announced before is past
	if got := w.announcementsBefore(a, "192.0.2.200", "192.0.2.100"); got != 0 {
		t.Errorf("standing in again, it announced the address %d times", got)
	}
	a.Set(onSubnet("192.0.2.200"))
	w.askARP("192.0.2.2", "192.0.2.100", ethernet.Broadcast)
	if got := w.answersBefore("192.0.2.200", "192.0.2.100"); got != 0 {
		t.Errorf("withdrawn, it answered %d times", got)
	}
	if got := a.countAddresses(true); got != 0 {
		t.Errorf("herald_layer2_stand_in_addresses is %v in the end, want 0", got)
	}
}

func TestStandInMAC(t *testing.T) {
	other := net.HardwareAddr{2, 0, 0, 0, 0, 0xac}
	lan, storage := netip.MustParsePrefix("192.0.2.0/24"), netip.MustParsePrefix("198.51.100.0/24")
	absent := []Absent{{Name: "eth0", MAC: network.MACFrom(absentMAC), Subnets: []netip.Prefix{lan}}, {Name: "eth1", MAC: network.MACFrom(other), Subnets: []netip.Prefix{storage}}}
	for _, tc := range []struct {
		name, on string
		subnet   netip.Prefix
		absent   []Absent
		want     net.HardwareAddr
	}{
		{"its own, if no node is absent", "eth0", lan, nil, nil},
		{"that of the interface in the same subnet, whatever its name is", "ens2", storage, absent, other},
		{"that of the interface in the same subnet, although another one has the same name", "eth0", storage, absent, other},
		{"that of the interface with the same name, if none is in the subnet", "eth1", netip.MustParsePrefix("203.0.113.0/24"), absent, other},
		{"that of the first interface, if none matches", "lan0", netip.Prefix{}, absent, absentMAC},
	} {
		t.Run(tc.name, func(t *testing.T) {
			if got := standInMAC(Scope{Absent: tc.absent}, tc.on, []netip.Prefix{tc.subnet}); got != hw(tc.want) {
				t.Errorf("got %v, want %v", got, tc.want)
			}
		})
	}
	if (Scope{Absent: absent}).Equal(Scope{Absent: absent[:1]}) || (Scope{Absent: absent[:1]}).Equal(Scope{Absent: []Absent{{Name: "eth0", MAC: network.MACFrom(other)}}}) {
		t.Error("scopes with other MACs are equal")
	}
}

// A node that gossip has lost can take an address before the stand-in begins.
func TestStandInTakesAnAddressBackFromALostPeer(t *testing.T) {
	for _, vip := range []string{"192.0.2.100", "2001:db8::100"} {
		t.Run(vip, func(t *testing.T) {
			n, a := startOnLink(t)
			w := n.tap("lan0")
			a.SetPeers(macs(absentMAC, theirs(ourMAC)))
			a.SetPeers(macs(absentMAC))
			a.Set(inPlace(vip))
			w.until("a request for the address", func(f []byte) bool {
				m, ok := parse(f)
				return ok && !m.probe && m.requested == netip.MustParseAddr(vip)
			})
			w.claim(vip, theirs(ourMAC))
			w.until("the probe to which the peer yields", func(f []byte) bool { return isProbe(f, vip) })
			w.until("an announcement of the owner's MAC, from that of the stand-in", func(f []byte) bool {
				m, _ := parse(f)
				return gratuitous(f, vip) && m.from == hw(absentMAC) && MAC(f[6:]) == hw(ourMAC)
			})
		})
	}
}
