package layer2

import (
	"encoding/binary"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"

	"heraldlb.io/herald/e2etest/nettest"
	"heraldlb.io/herald/internal/sockets"
)

func manyOnSubnet(first netip.Addr, count int) map[netip.Addr]Scope {
	out := map[netip.Addr]Scope{}
	for range count {
		out[first] = Scope{BySubnet: true}
		first = first.Next()
	}
	return out
}

// BenchmarkTakeover takes over a thousand addresses at once, and reports when the last one is first
// announced.
func BenchmarkTakeover(b *testing.B) {
	for _, first := range []string{"198.18.1.0", "2001:db8::1:0"} {
		for _, count := range []int{1, 100, 1000} {
			b.Run(fmt.Sprintf("%s/%d", protocolOf(netip.MustParseAddr(first)), count), func(b *testing.B) {
				n := newNeighbor(b)
				n.connect("lan0", ourMAC, []string{"198.18.0.11/15", "2001:db8::11/64"}, nil)
				a := start(b)
				usesInterface(b, a, "lan0", true)
				w := n.tap("lan0")
				many := manyOnSubnet(netip.MustParseAddr(first), count)
				for b.Loop() {
					began := time.Now()
					a.Set(many)
					applied := time.Since(began)
					seen := map[netip.Addr]struct{}{}
					w.until("the last first announcement", func(f []byte) bool {
						if addr, ok := announcedIn(f); ok {
							seen[addr] = struct{}{}
						}
						return len(seen) == count
					})
					b.ReportMetric(time.Since(began).Seconds()*1000, "ms/last")
					b.ReportMetric(applied.Seconds()*1000, "ms/Set")
					a.Set(nil)
				}
				b.ReportMetric(0, "ns/op")
			})
		}
	}
}

// announcedIn returns the address that a frame announces.
func announcedIn(frame []byte) (netip.Addr, bool) {
	m, ok := parse(frame)
	return m.claimed, ok && m.unsolicited
}

// BenchmarkAnswers compares our answers to ARP requests with those of the kernel on the same interface: one request at
// a time, which is the latency, and 64 pending requests.
func BenchmarkAnswers(b *testing.B) {
	for _, window := range []int{1, 64} {
		for _, by := range []struct{ name, addr string }{{"kernel", "192.0.2.11"}, {"herald", "192.0.2.100"}} {
			b.Run(fmt.Sprintf("by=%s/window=%d", by.name, window), func(b *testing.B) {
				n, a := startOnLink(b)
				a.Set(onSubnet("192.0.2.100"))
				time.Sleep(3 * time.Second) // the first announcements are over
				fd := n.asker("lan0")
				frame := asking(hw(theirMAC), "192.0.2.2", addrs(by.addr))(0)
				buf := make([]byte, 128)
				under := 0
				for b.Loop() {
					for under < window {
						_, err := unix.Write(fd, frame)
						check(b, err)
						under++
					}
					_, err := unix.Read(fd, buf)
					for err == unix.EINTR { // by a signal of Go's own
						_, err = unix.Read(fd, buf)
					}
					check(b, err)
					under--
				}
				b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "replies/s")
			})
		}
	}
}

// asker is a socket at the neighbor's end that receives ARP replies only. A read ends after a second.
func (n *neighbor) asker(name string) (fd int) {
	n.T.Helper()
	n.In(func() (err error) {
		ifi, err := net.InterfaceByName(name)
		if err != nil {
			return err
		}
		fd, err = unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_CLOEXEC, 0)
		if err != nil {
			return err
		}
		if err := unix.SetsockoptSockFprog(fd, unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, repliesOnly(n.T)); err != nil {
			return err
		}
		if err := unix.SetsockoptTimeval(fd, unix.SOL_SOCKET, unix.SO_RCVTIMEO, &unix.Timeval{Sec: 1}); err != nil {
			return err
		}
		return unix.Bind(fd, &unix.SockaddrLinklayer{Ifindex: ifi.Index, Protocol: htons(unix.ETH_P_ARP)})
	})
	n.T.Cleanup(func() { unix.Close(fd) })
	return fd
}

// repliesOnly is a filter that passes unicast ARP replies.
func repliesOnly(t testing.TB) *unix.SockFprog {
	t.Helper()
	program := slices.Concat(
		[]bpf.Instruction{bpf.LoadAbsolute{Off: arpOff + 4, Size: 4}}, sockets.Require(0x0604_0000|arpReply),
		[]bpf.Instruction{bpf.LoadAbsolute{Off: 0, Size: 4}, bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: 0xffff_ffff, SkipTrue: 1}, bpf.RetConstant{Val: 0}, bpf.RetConstant{Val: 128}},
	)
	raw, err := bpf.Assemble(program)
	check(t, err)
	var out []unix.SockFilter
	for _, i := range raw {
		out = append(out, unix.SockFilter{Code: i.Op, Jt: i.Jt, Jf: i.Jf, K: i.K})
	}
	return &unix.SockFprog{Len: uint16(len(out)), Filter: &out[0]}
}

func htons(v uint16) uint16 {
	return binary.NativeEndian.Uint16(binary.BigEndian.AppendUint16(nil, v))
}

// BenchmarkInterfaces looks at the interfaces of a node in IPVS mode, as after each event, and for its kernel's
// answers, as in each step of the speaker.
func BenchmarkInterfaces(b *testing.B) {
	dual(b)
	ipvs := &netlink.Bridge{LinkAttrs: netlink.LinkAttrs{Name: "ipvs0"}}
	check(b, netlink.LinkAdd(ipvs))
	b.Cleanup(func() { check(b, netlink.LinkDel(ipvs)) })
	addr := netip.MustParseAddr("10.96.0.0")
	for range 10000 {
		addr = addr.Next()
		check(b, netlink.AddrAdd(ipvs, nettest.Address(b, addr.String()+"/32")))
	}
	const ignore = "/proc/sys/net/ipv4/conf/all/arp_ignore"
	check(b, os.WriteFile(ignore, []byte("1"), 0o644)) // strict ARP
	b.Cleanup(func() { check(b, os.WriteFile(ignore, []byte("0"), 0o644)) })
	a := start(b)
	usesInterface(b, a, "lan0", true)
	b.Run("look", func(b *testing.B) {
		for b.Loop() {
			a.reconcile(time.Now())
		}
	})
	b.Run("kernel", func(b *testing.B) {
		for b.Loop() {
			a.KernelAddresses(func(netip.Addr) bool { return true }, everywhere)
		}
	})
}
