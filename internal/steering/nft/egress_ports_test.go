package nft

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/net/icmp"
	"golang.org/x/net/ipv4"

	"heraldlb.io/herald/e2etest/lab"
	"heraldlb.io/herald/internal/steering"
)

// each calls f for all connections, several at a time, and returns how many fail.
func each[T any](all []T, f func(T) error) int {
	var failed atomic.Int64
	var running sync.WaitGroup
	for part := range slices.Chunk(all, 1+len(all)/20) {
		running.Go(func() {
			for _, one := range part {
				if f(one) != nil {
					failed.Add(1)
				}
			}
		})
	}
	running.Wait()
	return int(failed.Load())
}

// A node joins and gets ports of other nodes, which have not yet said that they still use them.
func TestPortInUseByAnotherNodeBreaksNoConnection(t *testing.T) {
	c := newCluster(t)
	c.addPods()
	c.seen(lab.Client, 9000)
	all := c.nodes
	c.owned("n1")
	c.leaving(nil)
	c.nodes = all[:2]
	c.steers()
	to := netip.AddrPortFrom(c.hosts.Host(lab.Client).IPv4, 9000)
	open := func(n int, nodes ...string) (out []*leaver) {
		var mu sync.Mutex
		each(make([]struct{}, n), func(struct{}) error {
			mu.Lock()
			node := nodes[len(out)%len(nodes)]
			mu.Unlock()
			conn, err := c.open("tcp", node, podsOf(node)[0], to)
			if err == nil {
				_, err = conn.source()
			}
			if err == nil {
				mu.Lock()
				defer mu.Unlock()
				out = append(out, conn)
			}
			return err
		})
		return out
	}
	old := open(3000, "n1", "n2")
	if len(old) < 2990 {
		t.Fatalf("only %d connections are open", len(old))
	}
	c.nodes = all
	c.steers()
	broken := each(old, func(conn *leaver) error { _, err := conn.source(); return err })
	if broken > 0 {
		t.Errorf("a node has joined, and %d of %d connections of other nodes are broken", broken, len(old))
	}
}

// The Service has a port in each range but the last one of each node. The other address has none.
func TestPortsOfAServiceAreNoSourcePortsAtItsAddress(t *testing.T) {
	c := newCluster(t)
	c.addPods()
	c.seen(lab.Client, 9000)
	c.owned("n1")
	holders, last := steering.HoldersOf(c.nodes, nil), map[int]int{}
	for r, node := range holders {
		last[node] = r
	}
	var ports []uint16
	var ofN2 uint16
	for r, node := range holders {
		if first, _ := steering.PortsIn(r); node != steering.Nobody && r != last[node] {
			ports = append(ports, first)
			if c.nodes[node] == "n2" {
				ofN2 = first
			}
		}
	}
	c.leaving(func(_ string, e *steering.Egress) { e.Ports = map[netip.Addr][]uint16{vips[0]: ports} })
	c.steers()

	client := c.hosts.Host(lab.Client)
	for i, to := range []netip.Addr{client.IPv4, client.IPv6} {
		ranges := map[int]bool{}
		for range 20 {
			conn, err := c.open("tcp", "n2", podsOf("n2")[i], netip.AddrPortFrom(to, 9000))
			if err != nil {
				t.Fatal(err)
			}
			source, err := conn.source()
			if err != nil || source.Addr() != vips[i] {
				t.Fatalf("the server sees %v: %v", source, err)
			}
			ranges[steering.RangeOf(source.Port())] = true
		}
		if hasPorts := i == 0; hasPorts != (len(ranges) == 1) || hasPorts && !ranges[last[1]] {
			t.Errorf("connections from %v use the ranges %v", vips[i], ranges)
		}
	}

	c.nft("n2", fmt.Sprintf("table ip wrong { chain way { type filter hook prerouting priority -300; tcp dport %d drop; }; }", ofN2))
	c.nft("n1", fmt.Sprintf(`table ip further { chain ports { type nat hook prerouting priority -101
		ip daddr %v tcp dport %d redirect to 8080; }; }`, vips[0], ofN2))
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
	defer cancel()
	conn, err := c.hosts.Dialer(lab.Client)(ctx, "tcp", netip.AddrPortFrom(vips[0], ofN2).String())
	if err != nil {
		t.Fatalf("a client does not reach the entry node at a port in a range of n2: %v", err)
	}
	conn.Close()
}

// A server answers with datagrams that are larger than the MTU, as with DNSSEC, RADIUS and SIP.
func TestLargeAnswersArriveLikeSmallOnes(t *testing.T) {
	c := newCluster(t)
	c.addPods()
	c.in(lab.Client, func() error {
		u, err := net.ListenPacket("udp", ":9002")
		if err != nil {
			return err
		}
		c.Cleanup(func() { u.Close() })
		go func() {
			for b := make([]byte, 100); ; {
				n, from, err := u.ReadFrom(b)
				if err != nil {
					return
				}
				size, _ := strconv.Atoi(string(b[:n]))
				u.WriteTo(make([]byte, size), from)
			}
		}()
		return nil
	})
	c.leaving(nil)
	client := c.hosts.Host(lab.Client)
	for _, serving := range [][]string{nil, {"n1", "n2", "n3"}} {
		c.steers(serving...)
		for _, owner := range []string{"n1", "n2"} {
			c.owned(owner)
			for i, to := range []netip.Addr{client.IPv4, client.IPv6} {
				for _, size := range []int{500, 4000} {
					lost := each(make([]struct{}, 20), func(struct{}) error {
						conn, err := c.open("udp", "n1", podsOf("n1")[i], netip.AddrPortFrom(to, 9002))
						if err != nil {
							return err
						}
						conn.SetDeadline(time.Now().Add(time.Second))
						fmt.Fprint(conn, size)
						n, err := conn.Read(make([]byte, 5000))
						if err == nil && n != size {
							err = io.ErrUnexpectedEOF
						}
						return err
					})
					if lost > 0 {
						t.Errorf("the pod is on n1, %s owns the address, %v serve: of 20 answers of %d bytes from %v, %d are lost", owner, serving, size, to, lost)
					}
				}
			}
		}
	}
	if err := c.ping("n1", podsOf("n1")[0], client.IPv4, 4000); err != nil {
		t.Errorf("a large ping has no answer: %v", err)
	}
}

// ping sends an echo request from a pod, and waits for the answer.
func (c *cluster) ping(node string, pod, to netip.Addr, size int) (err error) {
	c.Helper()
	var socket *icmp.PacketConn
	c.in(node, func() (err error) {
		socket, err = icmp.ListenPacket("ip4:icmp", pod.String())
		return err
	})
	defer socket.Close()
	echo := icmp.Message{Type: ipv4.ICMPTypeEcho, Body: &icmp.Echo{ID: 4711, Data: make([]byte, size)}}
	request, err := echo.Marshal(nil)
	if err == nil {
		_, err = socket.WriteTo(request, &net.IPAddr{IP: to.AsSlice()})
	}
	for b := make([]byte, 2*size); err == nil; {
		socket.SetReadDeadline(time.Now().Add(time.Second))
		var n int
		if n, _, err = socket.ReadFrom(b); n == len(request) && b[0] == byte(ipv4.ICMPTypeEchoReply) {
			return nil
		}
	}
	return err
}

// Each node has an uplink to the router, where no other node is. The router sends the answers to another node than the pod's.
func TestAnswersArriveOnAnUplinkWithoutOtherNodes(t *testing.T) {
	c := newCluster(t)
	c.addPods()
	c.seen(lab.Client, 9000)
	for i, n := range c.nodes {
		up, host := fmt.Sprint("up", i), fmt.Sprintf("198.51.100.%d", 4*i+1)
		var namespace *os.File
		c.in(n, func() (err error) {
			namespace, err = os.Open("/proc/thread-self/ns/net")
			return err
		})
		defer namespace.Close()
		c.in(lab.Client, func() error {
			link := &netlink.Veth{LinkAttrs: netlink.LinkAttrs{Name: up}, PeerName: "uplink", PeerNamespace: netlink.NsFd(namespace.Fd())}
			if err := netlink.LinkAdd(link); err != nil {
				return err
			}
			return exec.Command("sh", "-ec", fmt.Sprintf("ip address add %s/30 dev %s; ip link set %[2]s up", host, up)).Run()
		})
		c.in(n, func() error {
			return exec.Command("sh", "-ec", fmt.Sprintf(`ip address add 198.51.100.%d/30 dev uplink; ip link set uplink up
ip route replace default via %s dev uplink; ip route add 203.0.113.1 via %[2]s; sysctl -qw net.ipv4.conf.all.rp_filter=2`, 4*i+2, host)).Run()
		})
	}
	server := netip.MustParseAddr("203.0.113.1")
	c.in(lab.Client, func() error { // the router has learned by BGP that n2 serves the address
		return exec.Command("sh", "-ec", fmt.Sprintf("ip address add %s/32 dev lo; ip route add %s via 198.51.100.6 src %[1]s", server, vips[0])).Run()
	})
	c.leaving(nil)
	for _, n := range c.nodes {
		table := c.table(n)
		table.Links = table.Links[1:] // the LAN
		c.in(n, func() error { return c.drivers[n].Apply(table) })
	}
	for _, network := range []string{"tcp", "udp"} {
		failed := each(make([]struct{}, 20), func(struct{}) error {
			conn, err := c.open(network, "n1", podsOf("n1")[0], netip.AddrPortFrom(server, 9000))
			if err != nil {
				return err
			}
			source, err := conn.source()
			if err == nil && source.Addr() != vips[0] {
				err = fmt.Errorf("the source is %v", source)
			}
			return err
		})
		if failed > 0 {
			t.Errorf("%s: %d of 20 connections get no answer, or have another address", network, failed)
		}
	}
}

// A server goes on sending to a pod that is gone. The pod's node routes these packets back to the owner of the address.
func TestAnswersToUnknownConnectionsDoNotCircle(t *testing.T) {
	const sent = 300 // to ports of all nodes
	c := newCluster(t)
	c.addPods()
	for _, n := range c.nodes {
		c.nft(n, "delete table inet firewall")
	}
	c.owned("n1")
	c.leaving(nil)
	c.steers()
	raw, server, frames := c.rawTCP(), netip.AddrPortFrom(c.hosts.Host(lab.Client).IPv4, 9000), c.countFrames()
	// A packet goes to the owner and to the node of its port, and each of them routes it once. A search asks two nodes.
	for flags, framesEach := range map[byte]int{syn: 4, ackPSH: 8} {
		before := frames()
		for i := range sent {
			send(t, raw, segment(server, netip.AddrPortFrom(vips[0], uint16(1024+200*i)+uint16(flags)), 1, 1, flags))
		}
		if got := c.settled(frames) - before; got <= sent || got > framesEach*sent {
			t.Errorf("%d packets with the flags %#x cause %d frames, want up to %d for each", sent, flags, got, framesEach)
		}
	}
}
