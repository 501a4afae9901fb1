package layer2

import (
	"bytes"
	"encoding/hex"
	"maps"
	"net"
	"net/netip"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/mdlayher/ethernet"
	"github.com/mdlayher/packet"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"heraldlb.io/herald/e2etest/wait"
)

// A MACVLAN filters groups like hardware does. It receives the groups that it has joined, and some others by chance.
func TestInterfaceWithManyGroupsReceivesAllGroups(t *testing.T) {
	n := newNeighbor(t)
	n.connect("lan0", ourMAC, nil, nil)
	addLink(t, &netlink.Macvlan{LinkAttrs: netlink.LinkAttrs{Name: "mv0", ParentIndex: linkOf(t, "lan0").Attrs().Index}, Mode: netlink.MACVLAN_MODE_BRIDGE}, "2001:db8::11/64")
	a := start(t)
	usesInterface(t, a, "mv0", true)
	ifi, err := net.InterfaceByName("mv0")
	check(t, err)
	here, err := packet.Listen(ifi, packet.Raw, unix.ETH_P_ALL, nil)
	check(t, err)
	defer here.Close()
	w := n.tap("lan0")
	const foreign = 40
	receives := func() (groups int) {
		for i := range foreign {
			w.send(probe(nil, hw(theirMAC), netip.AddrFrom16([16]byte{0: 0xfd, 15: byte(i)})))
		}
		w.askARP("192.0.2.2", "192.0.2.3", ethernet.Broadcast)
		check(t, here.SetReadDeadline(time.Now().Add(patience)))
		for frame := make([]byte, 2048); ; {
			_, _, err := here.ReadFrom(frame)
			check(t, err)
			if MAC(frame) == broadcast {
				return groups
			}
			if m, ok := parseNDP(frame); ok && m.requested.IsValid() && m.requested.As16()[0] == 0xfd {
				groups++
			}
		}
	}
	first := netip.MustParseAddr("2001:db8::100")
	a.Set(manyOnSubnet(first, maxGroups))
	wait.For(t, "all groups are joined", func() bool {
		return solicitedGroups(t, "mv0", netip.MustParsePrefix("ff02::1:ff00:100/120")) == maxGroups
	})
	if got := receives(); got == foreign {
		t.Errorf("with %d addresses it receives all groups", maxGroups)
	}
	a.Set(manyOnSubnet(first, maxGroups+1))
	wait.For(t, "it receives all groups", func() bool { return receives() == foreign })
}

func TestMoreGroupsThanOneSocketHolds(t *testing.T) {
	n, a := startOnLink(t)
	many := map[netip.Addr]Scope{}
	last := netip.MustParseAddr("2001:db8::1:0")
	for range 5000 {
		many[last] = Scope{BySubnet: true}
		last = last.Next()
	}
	last = last.Prev()
	a.Set(many)
	if mac := n.resolve(last.String()); !bytes.Equal(mac, ourMAC) {
		t.Errorf("%s is at %v, want %v", last, mac, ourMAC)
	}
	groups := func() int { return solicitedGroups(t, "lan0", netip.MustParsePrefix("ff02::1:ff01:0/112")) }
	wait.For(t, "it has joined 5000 groups", func() bool { return groups() == 5000 })
	fewer := maps.Clone(many)
	delete(fewer, last)
	a.Set(fewer)
	wait.For(t, "it has left one", func() bool { return groups() == 4999 })
	// Groups of addresses that are withdrawn before they were joined are left too.
	a.Set(nil)
	a.Set(many)
	a.Set(nil)
	wait.For(t, "it has left all", func() bool { return groups() == 0 })
}

// solicitedGroups counts the groups within a prefix that an interface has joined.
func solicitedGroups(t *testing.T, ifname string, within netip.Prefix) (n int) {
	t.Helper()
	data, err := os.ReadFile("/proc/thread-self/net/igmp6")
	check(t, err)
	for line := range strings.Lines(string(data)) {
		fields := strings.Fields(line)
		if len(fields) < 3 || fields[1] != ifname {
			continue
		}
		raw, err := hex.DecodeString(fields[2])
		check(t, err)
		if group, ok := netip.AddrFromSlice(raw); ok && within.Contains(group) {
			n++
		}
	}
	return n
}
