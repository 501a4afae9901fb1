package layer2

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/mdlayher/arp"
	"github.com/mdlayher/ethernet"
	"github.com/mdlayher/ndp"
	"github.com/vishvananda/netlink"

	"heraldlb.io/herald/e2etest/nettest"
	"heraldlb.io/herald/e2etest/wait"
)

var nobody = net.HardwareAddr{2, 0, 0, 0, 0, 0xee}

// isARP reports whether a frame is an ARP packet with this operation and sender.
func isARP(frame []byte, op arp.Operation, sender string) (arp.Packet, bool) {
	var f ethernet.Frame
	var p arp.Packet
	if f.UnmarshalBinary(frame) != nil || f.EtherType != ethernet.EtherTypeARP || p.UnmarshalBinary(f.Payload) != nil {
		return p, false
	}
	return p, p.Operation == op && p.SenderIP == netip.MustParseAddr(sender)
}

// isNA reports whether a frame is a neighbor advertisement for target; to is the IPv6 destination.
func isNA(frame []byte, target string) (na *ndp.NeighborAdvertisement, to netip.Addr, ok bool) {
	if len(frame) < 78 || binary.BigEndian.Uint16(frame[12:]) != 0x86dd || frame[20] != icmpv6 || frame[21] != 255 {
		return nil, to, false
	}
	m, err := ndp.ParseMessage(frame[54:])
	if err != nil {
		return nil, to, false
	}
	na, ok = m.(*ndp.NeighborAdvertisement)
	return na, netip.AddrFrom16([16]byte(frame[38:54])), ok && na.TargetAddress == netip.MustParseAddr(target)
}

func (w *wire) askARP(sender, target string, to net.HardwareAddr) {
	w.t.Helper()
	w.send(appendARP(nil, hw(to), hw(w.mac), arpRequest, hw(w.mac), netip.MustParseAddr(sender), MAC{}, netip.MustParseAddr(target)))
}

func (w *wire) askNDP(sender, target string, toIP netip.Addr, to net.HardwareAddr) {
	w.t.Helper()
	w.send(appendNDP(nil, hw(to), hw(w.mac), netip.MustParseAddr(sender), toIP, neighborSolicitation, 0, netip.MustParseAddr(target)))
}

// answersBefore returns how often requests for addr were answered so far. To know that earlier requests are handled, it
// sends a request for the address fence and waits for the answer.
func (w *wire) answersBefore(fence, addr string) int {
	w.t.Helper()
	const asker = "192.0.2.99" // the neighbor's kernel has the same MAC, and may have asked for the fence too
	// Like a client: a speaker that has not heard any host for a while does not answer.
	w.again = func() { w.askARP(asker, fence, ethernet.Broadcast) }
	defer func() { w.again = nil }()
	w.again()
	n := 0
	for _, f := range w.until("the answer for "+fence, func(f []byte) bool {
		p, ok := isARP(f, arp.OperationReply, fence)
		return ok && bytes.Equal(p.TargetHardwareAddr, w.mac) && p.TargetIP.String() == asker
	}) {
		if p, ok := isARP(f, arp.OperationReply, addr); ok && bytes.Equal(p.TargetHardwareAddr, w.mac) {
			n++
		}
	}
	return n
}

func TestKernelResolvesAnnouncedAddresses(t *testing.T) {
	n, a := startOnLink(t)
	check(t, a.Ready())
	a.Set(onSubnet("192.0.2.100", "2001:db8::100"))
	for _, addr := range []string{"192.0.2.100", "2001:db8::100"} {
		if mac := n.resolve(addr); !bytes.Equal(mac, ourMAC) {
			t.Errorf("%s is at %v, want %v", addr, mac, ourMAC)
		}
	}
}

func TestTakeoverUpdatesNeighborTables(t *testing.T) {
	n, a := startOnLink(t)
	vips := []string{"192.0.2.100", "2001:db8::100"}
	for _, addr := range vips {
		n.setEntry("lan0", addr, nobody)
	}
	a.Set(onSubnet(vips...))
	for _, addr := range vips {
		wait.For(t, "the neighbor knows the new owner of "+addr, func() bool { return bytes.Equal(n.knows(addr), ourMAC) })
	}
}

func TestAnnouncementsOnTheWire(t *testing.T) {
	n, a := startOnLink(t)
	w := n.tap("lan0")
	a.Set(onSubnet("192.0.2.100"))
	w.until("an ARP announcement", func(f []byte) bool {
		p, ok := isARP(f, arp.OperationRequest, "192.0.2.100")
		return ok && p.TargetIP == p.SenderIP && bytes.Equal(f[:6], ethernet.Broadcast) && bytes.Equal(f[6:12], ourMAC)
	})
	w.until("its repeat in the other form", func(f []byte) bool {
		p, ok := isARP(f, arp.OperationReply, "192.0.2.100")
		return ok && p.TargetIP == p.SenderIP && bytes.Equal(f[:6], ethernet.Broadcast)
	})
	a.change(onSubnet("2001:db8::100"), nil)
	for range 2 {
		w.until("an unsolicited neighbor advertisement", func(f []byte) bool {
			na, to, ok := isNA(f, "2001:db8::100")
			return ok && na.Override && !na.Solicited && to == allNodes && MAC(f[:6]) == allNodesMAC
		})
	}
}

func TestEveryKindOfRequestIsAnswered(t *testing.T) {
	n, a := startOnLink(t)
	a.Set(onSubnet("192.0.2.100", "2001:db8::100"))
	w := n.tap("lan0")

	for _, tc := range []struct {
		name, sender string
		to           net.HardwareAddr
	}{
		{"a broadcast ARP request", "192.0.2.2", ethernet.Broadcast},
		{"a unicast ARP request", "192.0.2.2", ourMAC},
		{"an ARP probe", "0.0.0.0", ethernet.Broadcast},
	} {
		t.Run(tc.name, func(t *testing.T) {
			w.askARP(tc.sender, "192.0.2.100", tc.to)
			w.until("a reply to "+tc.name, func(f []byte) bool {
				p, ok := isARP(f, arp.OperationReply, "192.0.2.100")
				return ok && bytes.Equal(f[:6], w.mac) && p.TargetIP == netip.MustParseAddr(tc.sender) && bytes.Equal(p.SenderHardwareAddr, ourMAC)
			})
		})
	}
	vip := netip.MustParseAddr("2001:db8::100")
	group := solicitedNode(vip)
	for _, tc := range []struct {
		name, sender string
		toIP         netip.Addr
		to           net.HardwareAddr
	}{
		{"a solicitation to the group without source option", "2001:db8::2", group, hardware(groupMAC(group))},
		{"a unicast solicitation", "2001:db8::2", vip, ourMAC},
	} {
		t.Run(tc.name, func(t *testing.T) {
			w.askNDP(tc.sender, "2001:db8::100", tc.toIP, tc.to)
			w.until("an answer to "+tc.name, func(f []byte) bool {
				na, to, ok := isNA(f, "2001:db8::100")
				return ok && na.Solicited && na.Override && to == netip.MustParseAddr(tc.sender) && bytes.Equal(f[:6], w.mac)
			})
		})
	}
	t.Run("duplicate address detection", func(t *testing.T) {
		// Away from the announcements, which look the same as the answer.
		a.Quiesce()
		w.askARP("192.0.2.2", "192.0.2.100", ethernet.Broadcast)
		w.until("an answer that fences off earlier announcements", func(f []byte) bool {
			p, ok := isARP(f, arp.OperationReply, "192.0.2.100")
			return ok && bytes.Equal(p.TargetHardwareAddr, w.mac)
		})
		w.askNDP("::", "2001:db8::100", group, hardware(groupMAC(group)))
		w.until("an answer to all nodes", func(f []byte) bool {
			na, to, ok := isNA(f, "2001:db8::100")
			return ok && !na.Solicited && to == allNodes
		})
	})
}

func TestOnlyAnnouncedAddressesAreAnswered(t *testing.T) {
	n, a := startOnLink(t)
	w := n.tap("lan0")
	const fence = "192.0.2.200"

	t.Run("an address of another subnet is not answered", func(t *testing.T) {
		a.Set(onSubnet(fence, "203.0.113.1"))
		w.askARP("192.0.2.2", "203.0.113.1", ethernet.Broadcast)
		if got := w.answersBefore(fence, "203.0.113.1"); got != 0 {
			t.Errorf("answered %d times", got)
		}
	})
	t.Run("unless the interface is named", func(t *testing.T) {
		a.change(map[netip.Addr]Scope{netip.MustParseAddr("203.0.113.1"): {Interfaces: []string{"lan0"}}}, nil)
		w.askARP("192.0.2.2", "203.0.113.1", ethernet.Broadcast)
		if got := w.answersBefore(fence, "203.0.113.1"); got != 1 {
			t.Errorf("answered %d times", got)
		}
	})
	t.Run("or another interface is", func(t *testing.T) {
		a.change(map[netip.Addr]Scope{netip.MustParseAddr("203.0.113.1"): {Interfaces: []string{"lan9"}}}, nil)
		w.askARP("192.0.2.2", "203.0.113.1", ethernet.Broadcast)
		if got := w.answersBefore(fence, "203.0.113.1"); got != 0 {
			t.Errorf("answered %d times", got)
		}
	})
	t.Run("an address that was never announced is not answered", func(t *testing.T) {
		w.askARP("192.0.2.2", "192.0.2.55", ethernet.Broadcast)
		if got := w.answersBefore(fence, "192.0.2.55"); got != 0 {
			t.Errorf("answered %d times", got)
		}
	})
	t.Run("a request for another host is not answered", func(t *testing.T) {
		w.askARP("192.0.2.2", fence, nobody)
		if got := w.answersBefore(fence, fence); got != 1 {
			t.Errorf("answered %d times, want once for the fence itself", got)
		}
	})
	t.Run("an announced address is answered until it is withdrawn", func(t *testing.T) {
		a.change(onSubnet("192.0.2.100"), nil)
		w.askARP("192.0.2.2", "192.0.2.100", ethernet.Broadcast)
		if got := w.answersBefore(fence, "192.0.2.100"); got != 1 {
			t.Fatalf("answered %d times, want 1", got)
		}
		a.change(nil, addrs("192.0.2.100"))
		w.askARP("192.0.2.2", "192.0.2.100", ethernet.Broadcast)
		if got := w.answersBefore(fence, "192.0.2.100"); got != 0 {
			t.Errorf("answered %d times after it was withdrawn", got)
		}
	})
}

func TestInterfacesThatAreAddedLaterAreUsed(t *testing.T) {
	n := newNeighbor(t)
	a := start(t)
	wait.For(t, "readiness says that there is no interface", func() bool {
		err := a.Ready()
		return err != nil && strings.Contains(err.Error(), "no interface")
	})
	a.Set(onSubnet("192.0.2.100", "2001:db8::100"))
	n.connect("late0", ourMAC, []string{"192.0.2.11/24", "2001:db8::11/64"}, []string{"192.0.2.2/24", "2001:db8::2/64"})
	for _, addr := range []string{"192.0.2.100", "2001:db8::100"} {
		if mac := n.resolve(addr); !bytes.Equal(mac, ourMAC) {
			t.Errorf("%s is at %v, want %v", addr, mac, ourMAC)
		}
	}
	check(t, a.Ready())

	late, err := netlink.LinkByName("late0")
	check(t, err)
	check(t, netlink.LinkDel(late))
	usesInterface(t, a, "late0", false)
	n.connect("late0", net.HardwareAddr{2, 0, 0, 0, 0, 9}, []string{"192.0.2.11/24"}, []string{"192.0.2.2/24"})
	if mac := n.resolve("192.0.2.100"); mac[5] != 9 {
		t.Errorf("after the interface was added again, the address is at %v", mac)
	}
}

func TestInterfaceWithoutCarrierIsNotUsed(t *testing.T) {
	n, a := startOnLink(t)
	a.Set(onSubnet("192.0.2.100"))
	n.carrier("lan0", false)
	usesInterface(t, a, "lan0", false)
	n.carrier("lan0", true)
	w := n.tap("lan0")
	usesInterface(t, a, "lan0", true)
	w.until("an announcement, because the switch may have forgotten the address", func(f []byte) bool {
		_, ok := isARP(f, arp.OperationRequest, "192.0.2.100")
		return ok
	})
}

func TestFailedSocketIsOpenedAgain(t *testing.T) {
	n, a := startOnLink(t)
	a.Set(onSubnet("192.0.2.100"))
	closed := map[Socket]bool{}
	wait.For(t, "readiness says so", func() bool {
		if a.Ready() != nil {
			return true
		}
		a.mu.Lock()
		defer a.mu.Unlock()
		for _, p := range a.ports { // again if it is open already: on a busy machine, this test can miss the time without it
			if s := p.socket(protocolARP); s != nil && !closed[s] {
				closed[s] = true
				s.Close()
			}
		}
		return false
	})
	wait.For(t, "it works again", func() bool { return a.Ready() == nil })
	if mac := n.resolve("192.0.2.100"); !bytes.Equal(mac, ourMAC) {
		t.Errorf("the address is at %v, want %v", mac, ourMAC)
	}
}

func TestSubnetsFollowTheAddresses(t *testing.T) {
	n := newNeighbor(t)
	n.connect("lan0", ourMAC, []string{"192.0.2.11/24", "192.0.2.12/24", "198.51.100.1/32", "2001:db8::11/64"}, nil)
	a := start(t)
	subnets := func() string {
		for _, i := range a.Interfaces() {
			if i.Name == "lan0" && i.ARP && i.NDP {
				return fmt.Sprint(i.Subnets)
			}
		}
		return "none"
	}
	wait.For(t, "both subnets once, and neither host prefix nor link-local", func() bool { return subnets() == "[192.0.2.0/24 2001:db8::/64]" })
	here, err := netlink.LinkByName("lan0")
	check(t, err)
	check(t, netlink.AddrDel(here, nettest.Address(t, "2001:db8::11/64")))
	wait.For(t, "the removed one is gone", func() bool { return subnets() == "[192.0.2.0/24]" })
	check(t, netlink.AddrAdd(here, nettest.Address(t, "203.0.113.1/24")))
	wait.For(t, "the added one is there", func() bool { return subnets() == "[192.0.2.0/24 203.0.113.0/24]" })
}

func TestBridgeAnswersOnceForItsPorts(t *testing.T) {
	n := newNeighbor(t)
	bridge := &netlink.Bridge{LinkAttrs: netlink.LinkAttrs{Name: "br0", HardwareAddr: net.HardwareAddr{2, 0, 0, 0, 0, 7}}}
	check(t, netlink.LinkAdd(bridge))
	t.Cleanup(func() { check(t, netlink.LinkDel(bridge)) })
	for i, port := range []string{"port0", "port1"} {
		n.connect(port, net.HardwareAddr{2, 0, 0, 0, 1, byte(i)}, []string{fmt.Sprintf("192.0.2.%d/24", 20+i)}, nil)
		l, err := netlink.LinkByName(port)
		check(t, err)
		check(t, netlink.LinkSetMaster(l, bridge))
	}
	check(t, netlink.AddrAdd(bridge, nettest.Address(t, "192.0.2.11/24")))
	check(t, netlink.LinkSetUp(bridge))
	a := start(t)
	usesInterface(t, a, "br0", true)
	usesInterface(t, a, "port0", false)
	a.Set(onSubnet("192.0.2.100", "192.0.2.200"))
	w := n.tap("port0")
	w.askARP("192.0.2.2", "192.0.2.100", ethernet.Broadcast)
	if got := w.answersBefore("192.0.2.200", "192.0.2.100"); got != 1 {
		t.Errorf("answered %d times, want 1", got)
	}
}

func TestMissingNetRawIsReported(t *testing.T) {
	const child = "HERALD_TEST_WITHOUT_NET_RAW"
	if os.Getenv(child) == "" {
		n := newNeighbor(t)
		n.connect("lan0", ourMAC, []string{"192.0.2.11/24"}, nil)
		exe, err := os.CreateTemp("/tmp", "layer2-*.test") // the user nobody cannot read the test's own directory
		check(t, err)
		t.Cleanup(func() { os.Remove(exe.Name()) })
		self, err := os.ReadFile("/proc/self/exe")
		check(t, err)
		_, err = exe.Write(self)
		check(t, err)
		check(t, exe.Chmod(0o755))
		check(t, exe.Close())
		cmd := exec.CommandContext(t.Context(), exe.Name(), "-test.run=^TestMissingNetRawIsReported$", "-test.v")
		cmd.Dir = "/"
		cmd.Env = append(os.Environ(), child+"=1")
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: 65534, Gid: 65534}, Pdeathsig: syscall.SIGKILL}
		out, err := cmd.CombinedOutput()
		if err != nil || !strings.Contains(string(out), "--- PASS: TestMissingNetRawIsReported") {
			t.Errorf("%v: %s", err, out)
		}
		return
	}
	a := start(t)
	wait.For(t, "readiness names the interface and the reason", func() bool {
		err := a.Ready()
		return err != nil && strings.Contains(err.Error(), "arp on lan0") && strings.Contains(err.Error(), "operation not permitted")
	})
	if got := a.Interfaces(); len(got) != 0 {
		t.Errorf("it offers %v", got)
	}
}
