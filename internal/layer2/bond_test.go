package layer2

import (
	"fmt"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/mdlayher/arp"
	"github.com/mdlayher/ethernet"
	"github.com/vishvananda/netlink"

	"heraldlb.io/herald/e2etest/nettest"
	"heraldlb.io/herald/e2etest/wait"
	"heraldlb.io/herald/internal/network"
)

// addBond makes bond0 of two links to the neighbor. It skips the test if the kernel has no bonds.
func (n *neighbor) addBond(t *testing.T, mode netlink.BondMode) {
	t.Helper()
	bond := netlink.NewLinkBond(netlink.LinkAttrs{Name: "bond0", HardwareAddr: net.HardwareAddr{2, 0, 0, 0, 0, 7}})
	bond.Mode = mode
	bond.Miimon = 10
	if err := netlink.LinkAdd(bond); err != nil {
		t.Skipf("this kernel has no bonds: %v", err)
	}
	t.Cleanup(func() { check(t, netlink.LinkDel(bond)) })
	for i, member := range []string{"member0", "member1"} {
		n.connect(member, net.HardwareAddr{2, 0, 0, 0, 1, byte(i)}, []string{fmt.Sprintf("192.0.2.%d/24", 20+i)}, nil)
		l := linkOf(t, member)
		check(t, netlink.LinkSetDown(l)) // as it must be to be enslaved
		check(t, netlink.LinkSetBondSlave(l, bond))
		check(t, netlink.LinkSetUp(l))
	}
	check(t, netlink.AddrAdd(bond, nettest.Address(t, "192.0.2.11/24")))
	check(t, netlink.LinkSetUp(bond))
}

func TestBondAnswersOnceForItsPorts(t *testing.T) {
	n := newNeighbor(t)
	n.addBond(t, netlink.BOND_MODE_ACTIVE_BACKUP)
	a := start(t)
	usesInterface(t, a, "bond0", true)
	usesInterface(t, a, "member0", false)
	usesInterface(t, a, "member1", false)
	a.Set(onSubnet("192.0.2.100", "192.0.2.200"))
	w := n.tap("member0")
	w.askARP("192.0.2.2", "192.0.2.100", ethernet.Broadcast)
	if got := w.answersBefore("192.0.2.200", "192.0.2.100"); got != 1 {
		t.Errorf("answered %d times, want 1", got)
	}
}

// In this mode, the kernel distributes clients over the ports: it chooses a port for each reply, and writes its MAC
// into it.
func TestInterfacesIncludesThePortMACsOfABond(t *testing.T) {
	n := newNeighbor(t)
	n.addBond(t, netlink.BOND_MODE_BALANCE_ALB)
	a := start(t)
	usesInterface(t, a, "bond0", true)
	reported := func() []MAC { return a.Interfaces()[0].MACs() }
	wait.For(t, "both ports' MACs are reported", func() bool { return len(reported()) == 2 })
	a.Set(onSubnet("192.0.2.100"))
	wires, seen := []*wire{n.tap("member0"), n.tap("member1")}, map[MAC]bool{}
	for client := range 16 {
		wires[0].askARP(fmt.Sprintf("192.0.2.%d", 30+client), "192.0.2.100", ethernet.Broadcast)
		for answered := false; !answered; {
			var f []byte
			select {
			case f = <-wires[0].frames:
			case f = <-wires[1].frames:
			case <-time.After(patience):
				t.Fatal("no answer")
			}
			if p, ok := isARP(f, arp.OperationReply, "192.0.2.100"); ok && p.TargetIP != p.SenderIP {
				seen[network.MACFrom(p.SenderHardwareAddr)], answered = true, true
			}
		}
	}
	if len(seen) != 2 {
		t.Errorf("replies have the MACs %v", seen)
	}
	for mac := range seen {
		if !slices.Contains(reported(), mac) {
			t.Errorf("a reply has the MAC %v, which is none of %v", mac, reported())
		}
	}
}
