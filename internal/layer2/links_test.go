package layer2

import (
	"bytes"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/mdlayher/ethernet"
	"github.com/vishvananda/netlink"

	"heraldlb.io/herald/e2etest/nettest"
	"heraldlb.io/herald/e2etest/wait"
	"heraldlb.io/herald/internal/netmon"
)

func linkOf(t testing.TB, name string) netlink.Link {
	t.Helper()
	l, err := netlink.LinkByName(name)
	check(t, err)
	return l
}

func TestRenamedInterfaceStillAnswers(t *testing.T) {
	n, a := startOnLink(t)
	a.Set(map[netip.Addr]Scope{netip.MustParseAddr("192.0.2.100"): {BySubnet: true}, netip.MustParseAddr("203.0.113.1"): {Interfaces: []string{"wan*"}}})
	l := linkOf(t, "lan0")
	check(t, netlink.LinkSetDown(l)) // older kernels rename interfaces only while they are down
	check(t, netlink.LinkSetName(l, "wan0"))
	check(t, netlink.LinkSetUp(l))
	usesInterface(t, a, "lan0", false)
	usesInterface(t, a, "wan0", true)
	if mac := n.resolve("192.0.2.100"); !bytes.Equal(mac, ourMAC) {
		t.Errorf("the address is at %v, want %v", mac, ourMAC)
	}
	w := n.tap("lan0")
	w.answersBefore("192.0.2.100", "192.0.2.100") // the first requests on a link that has just come up can be lost
	w.askARP("192.0.2.2", "203.0.113.1", ethernet.Broadcast)
	if got := w.answersBefore("192.0.2.100", "203.0.113.1"); got != 1 {
		t.Errorf("the address for the new name was answered %d times, want once", got)
	}
}

func TestInterfaceIsNotUsedWhileItIsDown(t *testing.T) {
	n, a := startOnLink(t)
	a.Set(onSubnet("192.0.2.100"))
	check(t, netlink.LinkSetDown(linkOf(t, "lan0")))
	usesInterface(t, a, "lan0", false)
	check(t, netlink.LinkSetUp(linkOf(t, "lan0")))
	usesInterface(t, a, "lan0", true)
	if mac := n.resolve("192.0.2.100"); !bytes.Equal(mac, ourMAC) {
		t.Errorf("the address is at %v, want %v", mac, ourMAC)
	}
}

// The interface has no address left, as after a change by a network manager. Its events matter only because it was used.
func TestInterfaceIsAttachedUntilItIsAPortOrRemoved(t *testing.T) {
	n := newNeighbor(t)
	n.connect("lan0", ourMAC, []string{"192.0.2.11/24"}, nil)
	bridge := &netlink.Bridge{LinkAttrs: netlink.LinkAttrs{Name: "br0"}}
	check(t, netlink.LinkAdd(bridge))
	t.Cleanup(func() { check(t, netlink.LinkDel(bridge)) })
	a, lan := start(t), linkOf(t, "lan0")
	usesInterface(t, a, "lan0", true)
	attached := "[lan0]" // as of the last signal
	expect := func(what, want string) {
		t.Helper()
		wait.For(t, what+": "+want, func() bool {
			select {
			case <-a.Changed():
				attached = fmt.Sprint(a.Attached())
			default:
			}
			return attached == want
		})
	}
	check(t, netlink.AddrDel(lan, nettest.Address(t, "192.0.2.11/24")))
	n.carrier("lan0", false)
	usesInterface(t, a, "lan0", false)
	expect("without carrier", "[lan0]")
	check(t, netlink.LinkSetMaster(lan, bridge))
	expect("in a bridge", "[]")
	check(t, netlink.LinkSetNoMaster(lan))
	expect("released", "[lan0]")
	check(t, netlink.LinkDel(lan))
	expect("removed", "[]")
}

func TestBlockedLinkDelaysNoOther(t *testing.T) {
	dual(t)
	a := start(t)
	usesInterface(t, a, "lan0", true)
	check(t, netlink.QdiscAdd(&netlink.Tbf{
		QdiscAttrs: netlink.QdiscAttrs{LinkIndex: linkOf(t, "lan0").Attrs().Index, Handle: netlink.MakeHandle(1, 0), Parent: netlink.HANDLE_ROOT},
		Rate:       100, Limit: 64 << 20, Buffer: netlink.Xmittime(100, 1600),
	}))
	p := (*a.watched.Load())[0]
	full := make(chan struct{})
	go func() {
		for p.write(protocolARP, probe(nil, p.link.MAC, netip.MustParseAddr("192.0.2.100"))) == nil {
		}
		close(full)
	}()
	select {
	case <-full:
	case <-time.After(10 * time.Second):
		t.Error("a frame waits until the link takes it")
	}
}

func TestInterfaceWithoutAddressesIsNotUsed(t *testing.T) {
	n := newNeighbor(t)
	n.connect("lan0", ourMAC, []string{"192.0.2.11/24"}, []string{"192.0.2.2/24"})
	a := start(t)
	usesInterface(t, a, "lan0", true)
	a.Set(onSubnet("192.0.2.100"))
	w := n.tap("lan0")
	check(t, netlink.AddrDel(linkOf(t, "lan0"), nettest.Address(t, "192.0.2.11/24")))
	usesInterface(t, a, "lan0", false)
	w.askARP("192.0.2.2", "192.0.2.100", ethernet.Broadcast)
	check(t, netlink.AddrAdd(linkOf(t, "lan0"), nettest.Address(t, "192.0.2.12/24")))
	usesInterface(t, a, "lan0", true)
	a.change(onSubnet("192.0.2.200"), nil)
	if got := w.answersBefore("192.0.2.200", "192.0.2.100"); got != 0 {
		t.Errorf("without a subnet it answered %d times", got)
	}
	if mac := n.resolve("192.0.2.100"); !bytes.Equal(mac, ourMAC) {
		t.Errorf("the address is at %v, want %v", mac, ourMAC)
	}
}

func TestSmallestMTU(t *testing.T) {
	n := newNeighbor(t)
	n.connect("lan0", ourMAC, []string{"192.0.2.11/24"}, []string{"192.0.2.2/24"})
	check(t, netlink.LinkSetMTU(linkOf(t, "lan0"), 1280))
	there, err := n.NL.LinkByName("lan0")
	check(t, err)
	check(t, n.NL.LinkSetMTU(there, 1280))
	check(t, netlink.AddrAdd(linkOf(t, "lan0"), nettest.Address(t, "2001:db8::11/64")))
	check(t, n.NL.AddrAdd(there, nettest.Address(t, "2001:db8::2/64")))
	a := start(t)
	usesInterface(t, a, "lan0", true)
	a.Set(onSubnet("192.0.2.100", "2001:db8::100"))
	for _, addr := range []string{"192.0.2.100", "2001:db8::100"} {
		if mac := n.resolve(addr); !bytes.Equal(mac, ourMAC) {
			t.Errorf("%s is at %v, want %v", addr, mac, ourMAC)
		}
	}
}

func TestVLANAnswersOnlyForItself(t *testing.T) {
	n := newNeighbor(t)
	n.connect("lan0", ourMAC, []string{"192.0.2.11/24"}, []string{"192.0.2.2/24"})
	vlan := &netlink.Vlan{LinkAttrs: netlink.LinkAttrs{Name: "lan0.7", ParentIndex: linkOf(t, "lan0").Attrs().Index}, VlanId: 7}
	addLink(t, vlan, "198.51.100.11/24")
	there, err := n.NL.LinkByName("lan0")
	check(t, err)
	theirs := &netlink.Vlan{LinkAttrs: netlink.LinkAttrs{Name: "lan0.7", ParentIndex: there.Attrs().Index}, VlanId: 7}
	check(t, n.NL.LinkAdd(theirs))
	check(t, n.NL.AddrAdd(theirs, nettest.Address(t, "198.51.100.2/24")))
	check(t, n.NL.LinkSetUp(theirs))

	a := start(t)
	usesInterface(t, a, "lan0.7", true)
	a.Set(onSubnet("192.0.2.100", "198.51.100.100"))
	for _, addr := range []string{"192.0.2.100", "198.51.100.100"} {
		if mac := n.resolve(addr); !bytes.Equal(mac, ourMAC) {
			t.Errorf("%s is at %v, want %v", addr, mac, ourMAC)
		}
	}
	w := n.tap("lan0")
	w.askARP("192.0.2.2", "198.51.100.100", ethernet.Broadcast)
	if got := w.answersBefore("192.0.2.100", "198.51.100.100"); got != 0 {
		t.Errorf("the VLAN's address was answered for %d times on its parent", got)
	}
}

func TestMACVLANAnswersOnlyForItself(t *testing.T) {
	n := newNeighbor(t)
	n.connect("lan0", ourMAC, []string{"192.0.2.11/24"}, []string{"192.0.2.2/24", "203.0.113.2/24"})
	mac := net.HardwareAddr{2, 0, 0, 0, 0, 8}
	addLink(t, &netlink.Macvlan{
		LinkAttrs: netlink.LinkAttrs{Name: "mv0", ParentIndex: linkOf(t, "lan0").Attrs().Index, HardwareAddr: mac},
		Mode:      netlink.MACVLAN_MODE_BRIDGE,
	}, "203.0.113.11/24")
	a := start(t)
	usesInterface(t, a, "mv0", true)
	a.Set(onSubnet("192.0.2.100", "203.0.113.100"))
	for addr, want := range map[string]net.HardwareAddr{"192.0.2.100": ourMAC, "203.0.113.100": mac} {
		if got := n.resolve(addr); !bytes.Equal(got, want) {
			t.Errorf("%s is at %v, want %v", addr, got, want)
		}
	}

	// Frames for the MACVLAN or a VLAN are no sign of life on the parent interface.
	below, err := linux{}.OpenPolled(linkOf(t, "lan0").Attrs().Index, protocolARP.etherType(), protocolARP.direct())
	check(t, err)
	defer below.Close()
	w := n.tap("lan0")
	var heard []MAC
	for _, to := range []net.HardwareAddr{mac, ourMAC} {
		w.send(appendARP(nil, hw(to), hw(theirMAC), arpReply, hw(theirMAC), netip.MustParseAddr("192.0.2.2"), hw(to), netip.MustParseAddr("192.0.2.11")))
	}
	wait.For(t, "the interface below is heard on", func() bool {
		below.Poll(func(frame []byte) { heard = append(heard, MAC(frame)) })
		return slices.Contains(heard, hw(ourMAC))
	})
	if slices.Contains(heard, hw(mac)) {
		t.Error("the parent interface counts frames for the MACVLAN")
	}
}

// addLink adds an interface with an address until the test ends. It skips the test if the kernel does not support it.
func addLink(t *testing.T, l netlink.Link, addr string) {
	t.Helper()
	if err := netlink.LinkAdd(l); err != nil {
		t.Skipf("this kernel has no %s: %v", l.Type(), err)
	}
	t.Cleanup(func() { _ = netlink.LinkDel(l) }) // it may be gone with its parent
	check(t, netlink.AddrAdd(l, nettest.Address(t, addr)))
	check(t, netlink.LinkSetUp(l))
}

func TestLastStateAfterABurstOfInterfaceEventsCounts(t *testing.T) {
	n, a := startOnLink(t)
	// A bridge without ports has no connection to the link, like the dummy interface of kube-proxy in IPVS mode.
	dummy := &netlink.Bridge{LinkAttrs: netlink.LinkAttrs{Name: "ipvs0"}}
	check(t, netlink.LinkAdd(dummy))
	t.Cleanup(func() { check(t, netlink.LinkDel(dummy)) })
	last := netip.MustParseAddr("10.96.0.0")
	for range 2000 {
		last = last.Next()
		check(t, netlink.AddrAdd(dummy, nettest.Address(t, last.String()+"/32")))
	}
	wait.For(t, "the last address is known", func() bool {
		return len(a.KernelAddresses(func(addr netip.Addr) bool { return addr == last }, everywhere)) == 1
	})
	a.Set(onSubnet("192.0.2.100"))
	if mac := n.resolve("192.0.2.100"); !bytes.Equal(mac, ourMAC) {
		t.Errorf("the address is at %v, want %v", mac, ourMAC)
	}
}

func everywhere(Interface) bool { return true }

func TestKernelAnswersOnTheInterfaceOfClients(t *testing.T) {
	link := func(name, subnet string, ignore int, clients bool) kernelLink {
		return kernelLink{Interface{Name: name, Subnets: []netip.Prefix{netip.MustParsePrefix(subnet)}}, ignore, clients}
	}
	pods, guests := link("cni0", "10.244.1.0/24", 0, false), link("dmz0", "198.51.100.0/24", 0, true)
	for _, c := range []struct {
		story string
		links []kernelLink
		want  string
	}{
		{"the subnet of the address comes first", []kernelLink{pods, guests, link("eth0", "192.0.2.0/24", 0, false)}, "eth0"},
		{"an advertisement names an interface with another subnet", []kernelLink{pods, guests}, "dmz0"},
		{"strict ARP on the clients' interface is enough", []kernelLink{pods, link("eth0", "192.0.2.0/24", 1, true)}, ""},
	} {
		if got := answeringInterface(c.links, netip.MustParseAddr("192.0.2.100"), "kube-ipvs0"); got != c.want {
			t.Errorf("%s: got %q, want %q", c.story, got, c.want)
		}
	}
}

func TestKernelAddresses(t *testing.T) {
	dual(t)
	a := start(t)
	usesInterface(t, a, "lan0", true)
	vips := addrs("192.0.2.100", "2001:db8::100")
	a.Set(onSubnet("192.0.2.100", "2001:db8::100"))
	found := func() string {
		var out []string
		for _, k := range a.KernelAddresses(func(addr netip.Addr) bool { return slices.Contains(vips, addr) }, everywhere) {
			out = append(out, fmt.Sprintf("%s at %s on %s", k.Addr, k.Bound, k.Interface))
		}
		return strings.Join(out, "; ")
	}
	if got := found(); got != "" {
		t.Fatalf("found %s before any address was added", got)
	}

	dummy := &netlink.Bridge{LinkAttrs: netlink.LinkAttrs{Name: "ipvs0"}} // like that of kube-proxy in IPVS mode
	check(t, netlink.LinkAdd(dummy))
	t.Cleanup(func() { check(t, netlink.LinkDel(dummy)) })
	for _, vip := range vips {
		check(t, netlink.AddrAdd(dummy, nettest.Address(t, netip.PrefixFrom(vip, vip.BitLen()).String())))
	}
	wait.For(t, "the IPv4 address is found, which the kernel answers for on every interface", func() bool {
		return found() == "192.0.2.100 at ipvs0 on lan0"
	})
	const ignore = "/proc/sys/net/ipv4/conf/all/arp_ignore"
	check(t, os.WriteFile(ignore, []byte("1"), 0o644)) // strict ARP
	t.Cleanup(func() { check(t, os.WriteFile(ignore, []byte("0"), 0o644)) })
	if got := found(); got != "" {
		t.Errorf("with strict ARP: found %s", got)
	}
	check(t, netlink.AddrAdd(linkOf(t, "lan0"), nettest.Address(t, "192.0.2.100/32")))
	check(t, netlink.AddrAdd(linkOf(t, "lan0"), nettest.Address(t, "2001:db8::100/128")))
	wait.For(t, "both are found on the interface itself", func() bool {
		return found() == "192.0.2.100 at lan0 on lan0; 2001:db8::100 at lan0 on lan0"
	})
	check(t, netlink.AddrDel(linkOf(t, "lan0"), nettest.Address(t, "192.0.2.100/32")))
	wait.For(t, "the one that is removed is found no more", func() bool { return found() == "2001:db8::100 at lan0 on lan0" })
}

func TestKernelAnswers(t *testing.T) {
	conf := t.TempDir()
	set := func(name, value string) {
		check(t, os.MkdirAll(filepath.Join(conf, name), 0o755))
		check(t, os.WriteFile(filepath.Join(conf, name, "arp_ignore"), []byte(value+"\n"), 0o644))
	}
	set("all", "1")
	set("eth0", "0")
	set("eth1", "2")
	set("eth0.100", "8")
	set("odd", "many")
	for name, want := range map[string]int{"eth0": 1, "eth1": 2, "eth0.100": 8, "odd": 1, "absent": 1} {
		if got := netmon.Setting(conf, name, "arp_ignore"); got != want {
			t.Errorf("%s: %d, want %d", name, got, want)
		}
	}
	v4, v6 := netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("2001:db8::1")
	for _, tc := range []struct {
		name   string
		addr   netip.Addr
		here   bool
		ignore int
		want   bool
	}{
		{"an IPv4 address of the interface", v4, true, 0, true},
		{"the same with strict ARP", v4, true, 1, true},
		{"the same when ARP is not answered at all", v4, true, 8, false},
		{"an IPv4 address of another interface", v4, false, 0, true},
		{"the same with strict ARP", v4, false, 1, false},
		{"an IPv6 address of the interface", v6, true, 0, true},
		{"an IPv6 address of another interface", v6, false, 0, false},
	} {
		if got := kernelAnswers(tc.addr, tc.here, tc.ignore); got != tc.want {
			t.Errorf("%s: %t, want %t", tc.name, got, tc.want)
		}
	}
}
