package nft

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/net/icmp"
	"golang.org/x/net/ipv4"
	"golang.org/x/net/ipv6"
	"golang.org/x/sys/unix"

	"heraldlb.io/herald/e2etest/lab"
	"heraldlb.io/herald/e2etest/nettest"
	"heraldlb.io/herald/e2etest/parts"
	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/steering"
	"heraldlb.io/herald/internal/steering/conntrack"
	"heraldlb.io/herald/internal/steering/rules"
)

func TestMain(m *testing.M) {
	nettest.Main(m, func() { parts.InstallForTests(parts.NFT, parts.IPTables) })
}

// wholeTest is how long rules last in tests that do not renew them. On a busy machine, a test can take minutes.
const wholeTest = time.Hour

var vips = []netip.Addr{netip.MustParseAddr("192.0.2.100"), netip.MustParseAddr("2001:db8:1::100")}

// cluster is three nodes with a pod each. Like with kube-proxy, their kernels forward packets for the addresses to the
// pod. The nodes have a second network, and are hardened: they accept packets only on the interface that leads to the
// sender, and send only packets of known and new connections. If the kernel has the queueing discipline fq, they use it
// while a program requests timestamps, like ping does.
type cluster struct {
	testing.TB
	hosts   *lab.Hosts
	nodes   []string
	drivers map[string]*Driver
	lan     map[string]string // the interface on the LAN, if that is not eth0
	egress  map[string]steering.Egress
	others  []string // nodes that are dead
	hasUDP  bool     // all nodes ask each other for flows
	// search changes how a node searches. By default, it asks all other nodes.
	search func(node string, s *steering.Search)

	set     steering.Set // of the nodes that serve together
	setName string
}

func newCluster(t testing.TB) *cluster {
	nettest.NeedNamespaces(t)
	hosts, err := lab.NewHosts(t.Context(), lab.Options{Nodes: 3, Management: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(hosts.Close)
	c := &cluster{TB: t, hosts: hosts, nodes: []string{"n1", "n2", "n3"}, drivers: map[string]*Driver{},
		lan: map[string]string{}, egress: map[string]steering.Egress{}}
	for _, n := range c.nodes {
		c.drivers[n] = &Driver{Lasting: wholeTest}
		c.in(n, func() error {
			l, err := net.Listen("tcp", ":8080")
			if err != nil {
				return err
			}
			nettest.Serve(t, l, func(conn net.Conn) { answer(conn, n) })
			return errors.Join(os.WriteFile("/proc/sys/net/ipv4/conf/all/rp_filter", []byte("1"), 0o644),
				os.WriteFile("/proc/sys/net/ipv4/ip_forward", []byte("1"), 0o644), // required for pods
				c.usesFQ())
		})
		c.forwards(n)
		c.nft(n, `table inet firewall { chain output { type filter hook output priority 0; policy drop; oif lo accept; icmpv6 type != 0 accept; ct state established,related,new accept; }; }`)
	}
	return c
}

// usesFQ configures fq on the interface eth0 if the kernel has it, and sets SO_TIMESTAMP on a socket.
func (c *cluster) usesFQ() error {
	eth0, err := netlink.LinkByName("eth0")
	if err != nil {
		return err
	}
	root := netlink.QdiscAttrs{LinkIndex: eth0.Attrs().Index, Handle: netlink.MakeHandle(1, 0), Parent: netlink.HANDLE_ROOT}
	if err := netlink.QdiscReplace(&netlink.GenericQdisc{QdiscAttrs: root, QdiscType: "fq"}); err != nil && !errors.Is(err, unix.ENOENT) {
		return fmt.Errorf("queueing discipline fq: %w", err)
	}
	socket, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM, 0)
	if err != nil {
		return err
	}
	c.Cleanup(func() { unix.Close(socket) })
	return unix.SetsockoptInt(socket, unix.SOL_SOCKET, unix.SO_TIMESTAMP, 1)
}

// forwards adds the rules with which a node's kernel forwards packets for the addresses to its pod.
func (c *cluster) forwards(node string) {
	c.Helper()
	h := c.hosts.Host(node)
	c.nft(node, fmt.Sprintf(`
table ip pods { chain prerouting { type nat hook prerouting priority -100; ip daddr %s tcp dport 80 dnat to %s:8080; }; }
table ip6 pods { chain prerouting { type nat hook prerouting priority -100; ip6 daddr %s tcp dport 80 dnat to [%s]:8080; }; }
`, vips[0], h.IPv4, vips[1], h.IPv6))
}

// nft adds rules to a node's packet filter.
func (c *cluster) nft(node, rules string) {
	c.Helper()
	c.in(node, func() error {
		cmd := exec.Command("nft", "-f", "-")
		cmd.Stdin = strings.NewReader(rules)
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("nft: %w: %s", err, out)
		}
		return nil
	})
}

func (c *cluster) in(host string, f func() error) {
	c.Helper()
	if err := c.hosts.InNet(host, f); err != nil {
		c.Fatal(err)
	}
}

// bridged creates or replaces a bridge, and makes it the node's interface on the LAN.
func (c *cluster) bridged(node string) {
	c.Helper()
	c.lan[node] = "br0"
	h := c.hosts.Host(node)
	c.in(node, func() error {
		out, err := exec.Command("sh", "-ec", fmt.Sprintf(`
ip link delete br0 2>/dev/null || ip address flush dev eth0
ip link add br0 address %s type bridge
ip link set eth0 master br0
ip link set br0 up
ip address add %s/24 dev br0
ip address add %s/64 dev br0 nodad
sysctl -q --ignore net.bridge.bridge-nf-call-iptables=0 net.bridge.bridge-nf-call-ip6tables=0`, h.MAC, h.IPv4, h.IPv6)).CombinedOutput()
		if err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		return nil
	})
}

// answer returns each line with the name of the node in front of it.
func answer(conn net.Conn, node string) {
	for lines := bufio.NewScanner(conn); lines.Scan(); {
		fmt.Fprintf(conn, "%s %s\n", node, lines.Text())
	}
}

// owned makes a node the owner of the addresses: the client and the other nodes send their packets to it.
func (c *cluster) owned(by string) {
	c.Helper()
	for _, host := range append([]string{lab.Client}, c.nodes...) {
		c.sendsTo(host, by)
	}
}

// sendsTo makes a host send its packets for the addresses to a node.
func (c *cluster) sendsTo(host, node string) {
	c.Helper()
	c.in(host, func() error {
		lan, err := netlink.LinkByName(cmp.Or(c.lan[host], "eth0"))
		if err != nil {
			return err
		}
		for _, a := range vips {
			n := &netlink.Neigh{LinkIndex: lan.Attrs().Index, IP: a.AsSlice(), State: netlink.NUD_PERMANENT}
			n.HardwareAddr = c.hosts.Host(node).MAC
			if err := netlink.NeighSet(n); err != nil {
				return err
			}
		}
		return nil
	})
}

// steers makes all nodes steer to the serving ones. If there are none, the entry node serves.
func (c *cluster) steers(serving ...string) {
	c.Helper()
	set, name := steering.Set{}, steering.EntryNode
	for _, n := range serving {
		set.Nodes = append(set.Nodes, steering.Node{Name: n})
		name = set.Name()
	}
	c.set, c.setName = set, name
	for _, n := range c.nodes {
		t := c.table(n)
		c.in(n, func() error { return c.drivers[n].Apply(t) })
	}
}

// table returns the Table of a node.
func (c *cluster) table(n string) steering.Table {
	t := steering.Table{Self: n, Nodes: slices.Sorted(slices.Values(slices.Concat(c.nodes, c.others))), Sets: map[string]steering.Set{},
		Addresses: map[netip.Addr]string{vips[0]: c.setName, vips[1]: c.setName}, Egress: c.egress[n]}
	search := steering.Search{Addresses: vips, Ask: without(c.nodes, n)}
	if c.search != nil {
		c.search(n, &search)
	}
	t.Searches = []steering.Search{search}
	if c.hasUDP {
		t.UDP, t.FlowSearches, t.FindsFlows = vips, t.Searches, true
	}
	if c.setName != steering.EntryNode {
		t.Sets[c.setName] = c.set
	}
	if t.Egress.Addresses != nil {
		t.Egress.Holders = steering.HoldersOf(t.Nodes, nil)
		for r, node := range t.Egress.Holders {
			if node != steering.Nobody && t.Nodes[node] == n {
				t.Egress.Open.Add(r)
			}
		}
	}
	management, lan := steering.Link{Interface: "mgmt0", MAC: c.mac(n)}, steering.Link{Interface: cmp.Or(c.lan[n], "eth0"), MAC: c.mac(n)}
	for _, p := range c.nodes {
		if p != n {
			peer := steering.Peer{Node: p, MAC: c.mac(p), HasIPv4: true, HasIPv6: true}
			lan.Peers, management.Peers = append(lan.Peers, peer), append(management.Peers, peer)
		}
	}
	t.Links = []steering.Link{management, lan}
	next := slices.Index(c.nodes, n) + 1
	for _, v4 := range []bool{true, false} {
		others := without(slices.Concat(c.nodes[next:], c.nodes[:next]), n)
		t.Neighbors = append(t.Neighbors, steering.Neighbors{Subnet: steering.Subnet{Interface: lan.Interface, IPv4: v4}, Nodes: others})
	}
	return t
}

func without(nodes []string, node string) []string {
	return slices.DeleteFunc(slices.Clone(nodes), func(n string) bool { return n == node })
}

// askedLast makes all nodes take one for a node without rules.
func (c *cluster) askedLast(last string) {
	c.search = func(node string, s *steering.Search) {
		if node != last {
			s.Ask, s.Last = without(s.Ask, last), last
		}
	}
}

func (c *cluster) mac(node string) network.MAC { return network.MACFrom(c.hosts.Host(node).MAC) }

// conn is an established connection to one of the addresses.
type conn struct {
	net.Conn
	lines *bufio.Reader
	node  string // the serving node
	sent  int
}

// exchange sends a new line and waits for the answer.
func (c *conn) exchange() error {
	c.sent++
	c.SetDeadline(time.Now().Add(3 * time.Second))
	if _, err := fmt.Fprintln(c, c.sent); err != nil {
		return err
	}
	line, err := c.lines.ReadString('\n')
	if err != nil {
		return err
	}
	node, number, _ := strings.Cut(strings.TrimSpace(line), " ")
	if number != fmt.Sprint(c.sent) || c.node != "" && node != c.node {
		return fmt.Errorf("%q is the answer to %d of %s", line, c.sent, c.node)
	}
	c.node = node
	return nil
}

func (c *cluster) connect(n int) (out []*conn) {
	c.Helper()
	for i := range n {
		ctx, cancel := context.WithTimeout(c.Context(), 3*time.Second)
		raw, err := c.hosts.Dialer(lab.Client)(ctx, "tcp", netip.AddrPortFrom(vips[i%2], 80).String())
		cancel()
		if err != nil {
			c.Fatal(err)
		}
		c.Cleanup(func() { raw.Close() })
		one := &conn{Conn: raw, lines: bufio.NewReader(raw)}
		if err := one.exchange(); err != nil {
			c.Fatal(err)
		}
		out = append(out, one)
	}
	return out
}

// alive fails the test if connections are broken.
func (c *cluster) alive(when string, conns []*conn) {
	c.Helper()
	broken, first := 0, error(nil)
	for _, one := range conns {
		if err := one.exchange(); err != nil {
			if broken++; first == nil {
				first = fmt.Errorf("one that %s serves: %w", one.node, err)
			}
		}
	}
	if broken > 0 {
		c.Errorf("%s, %d of %d connections are broken, %v", when, broken, len(conns), first)
	}
}

func spread(conns []*conn) map[string]int {
	out := map[string]int{}
	for _, c := range conns {
		out[c.node]++
	}
	return out
}

// Planned changes break no connection: the address moves, and nodes cease to serve and return.
func TestConnectionsSurvive(t *testing.T) {
	for name, tee := range map[string]bool{"": false, " on Talos": true} {
		t.Run("what is planned"+name, func(t *testing.T) {
			c := newCluster(t)
			for _, d := range c.drivers {
				d.kernel.TEE, d.kernel.NoForward = tee, tee
			}
			c.connectionsSurvive()
		})
	}
}

// During an upgrade, the address moves from a node that has no steering container yet.
func TestConnectionsOfANodeWithoutRulesSurvive(t *testing.T) {
	c := newCluster(t)
	c.owned("n2")
	conns := c.connect(20)
	c.askedLast("n2")
	c.steers()
	c.in("n2", c.drivers["n2"].Remove)
	c.owned("n1")
	c.alive("the address has moved", conns)
}

func (c *cluster) connectionsSurvive() {
	t := c.TB
	for i := range 97 { // most nodes of the cluster are not on the link
		c.others = append(c.others, fmt.Sprint("other", i))
	}
	c.owned("n1")
	c.steers("n1", "n2", "n3")
	conns := c.connect(60)
	for _, n := range c.nodes {
		if got := spread(conns)[n]; got < 3 {
			t.Errorf("%s serves %d of 60 connections: %v", n, got, spread(conns))
		}
	}
	c.owned("n2")
	c.alive("the address has moved", conns)
	c.steers("n1", "n2")
	c.alive("n3 serves no new connections", conns)
	later := c.connect(20)
	if spread(later)["n3"] > 0 {
		t.Errorf("n3 serves new connections: %v", spread(later))
	}
	c.askedLast("n3")
	c.steers("n1", "n2")
	c.alive("n3 is taken for a node without rules", append(conns, later...))
	c.search = nil
	c.steers("n2")
	c.owned("n3")
	c.alive("n1 serves no new connections either, and the address is at n3", append(conns, later...))
	c.in("n1", func() error { return exec.Command("nft", "flush", "ruleset").Run() })
	c.forwards("n1")
	c.steers("n1", "n2", "n3")
	c.alive("all serve again, and a firewall was reloaded", append(conns, later...))
	if t.Failed() {
		for _, n := range c.nodes {
			c.in(n, func() error {
				out, _ := exec.Command("sh", "-c", "nft list table netdev herald | grep -v ' : ' ; nft list table ip herald | grep -v ' : '").CombinedOutput()
				t.Logf("%s\n%s", n, out)
				return nil
			})
		}
	}
}

// passedOn returns how many packets of unknown connections each node has passed to another one, by "from>to".
func (c *cluster) passedOn() map[string]uint64 {
	c.Helper()
	out := map[string]uint64{}
	for _, n := range c.nodes {
		c.in(n, func() error {
			p, err := c.drivers[n].Packets()
			for to, packets := range p.PassedOn {
				out[n+">"+to] = packets
			}
			return err
		})
	}
	return out
}

func TestConnectionsLingerOnANodeThatServesNoNewOnes(t *testing.T) {
	c := newCluster(t)
	c.owned("n1")
	c.steers()
	c.connect(len(vips))
	for node, want := range map[string][]bool{"n1": {false, true}, "n2": {false, false}} {
		table := c.table(node)
		table.Served = map[netip.Addr]bool{vips[0]: true}
		c.in(node, func() error {
			f, err := conntrack.Lingering(table)
			if got := []bool{f.MayHave(vips[0]), f.MayHave(vips[1])}; !slices.Equal(got, want) {
				t.Errorf("%s serves %s. Connections to %v linger: %v, want %v", node, vips[0], vips, got, want)
			}
			return err
		})
	}
}

// Connection tracking takes a delayed or forged segment for invalid. The server answers it (RFC 9293, section
// 3.10.7.4), and the connection continues.
func TestSegmentOutsideTheWindowBreaksNoConnection(t *testing.T) {
	c := newCluster(t)
	c.owned("n1")
	c.steers("n1", "n2", "n3")
	conns := c.connect(20)
	raw := c.rawTCP()
	for i, conn := range conns {
		if vips[i%2].Is4() {
			sent, received := sequences(t, conn)
			send(t, raw, segment(conn.LocalAddr().(*net.TCPAddr).AddrPort(), conn.RemoteAddr().(*net.TCPAddr).AddrPort(), sent+100_000_000, received, ackPSH))
		}
	}
	time.Sleep(100 * time.Millisecond) // a reset would arrive at once
	c.alive("a segment was outside of the window", conns)
}

// The node that would serve the packet sends the reset.
func TestUnknownConnectionIsReset(t *testing.T) {
	c := newCluster(t)
	c.owned("n1")
	c.steers("n1", "n2", "n3")
	raw, client := c.rawTCP(), c.hosts.Host(lab.Client).IPv4
	want := map[uint16]bool{}
	for port := uint16(1001); port <= 1020; port++ {
		send(t, raw, segment(netip.AddrPortFrom(client, port), netip.AddrPortFrom(vips[0], 80), 1, 1, ackPSH))
		want[port] = true
	}
	for b := make([]byte, 1500); len(want) > 0; {
		n, err := unix.Read(raw, b)
		if err != nil {
			t.Fatalf("no reset for the connections from ports %v: %v", slices.Sorted(maps.Keys(want)), err)
		}
		const header = 20
		if tcp := b[min(n, header):n]; len(tcp) > tcpFlags && tcp[tcpFlags]&rst != 0 {
			delete(want, binary.BigEndian.Uint16(tcp[2:]))
		}
	}
}

// rawTCP returns a socket on the client for TCP segments. A read ends after three seconds.
func (c *cluster) rawTCP() (socket int) {
	c.Helper()
	c.in(lab.Client, func() (err error) {
		if socket, err = unix.Socket(unix.AF_INET, unix.SOCK_RAW, unix.IPPROTO_TCP); err != nil {
			return err
		}
		c.Cleanup(func() { unix.Close(socket) })
		return unix.SetsockoptTimeval(socket, unix.SOL_SOCKET, unix.SO_RCVTIMEO, &unix.Timeval{Sec: 3})
	})
	return socket
}

func send(t *testing.T, raw int, segment []byte) {
	t.Helper()
	// A raw socket fails instead of waiting while its buffer is full. That happens when ksoftirqd delivers the packets.
	for writable := []unix.PollFd{{Fd: int32(raw), Events: unix.POLLOUT}}; ; {
		if _, err := unix.Poll(writable, 3000); !errors.Is(err, unix.EINTR) {
			break
		}
	}
	if err := unix.Sendto(raw, segment, 0, &unix.SockaddrInet4{Addr: vips[0].As4()}); err != nil {
		t.Fatal(err)
	}
}

// sequences returns the next sequence numbers of a connection in both directions.
func sequences(t *testing.T, c *conn) (sent, received int) {
	t.Helper()
	socket, err := c.Conn.(*net.TCPConn).SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	failed := socket.Control(func(fd uintptr) {
		set := func(option, value int) {
			err = errors.Join(err, unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, option, value))
		}
		get := func(queue int) (sequence int) {
			set(unix.TCP_REPAIR_QUEUE, queue)
			sequence, e := unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_QUEUE_SEQ)
			err = errors.Join(err, e)
			return sequence
		}
		set(unix.TCP_REPAIR, repairOn)
		sent, received = get(sendQueue), get(receiveQueue)
		set(unix.TCP_REPAIR, repairOff)
	})
	if err := errors.Join(failed, err); err != nil {
		t.Fatal(err)
	}
	return sent, received
}

// Values of the socket options TCP_REPAIR and TCP_REPAIR_QUEUE (linux/tcp.h).
const repairOn, repairOff, receiveQueue, sendQueue = 1, -1, 1, 2

// Flags of TCP segments.
const syn, ackPSH, rst = 0x02, 0x18, 0x04

// Offsets in the TCP header.
const tcpFlags, tcpChecksum = 13, 16

// segment returns a TCP segment of an established connection over IPv4.
func segment(from, to netip.AddrPort, sequence, acknowledged int, flags byte) []byte {
	out := binary.BigEndian.AppendUint16(nil, from.Port())
	out = binary.BigEndian.AppendUint16(out, to.Port())
	out = binary.BigEndian.AppendUint32(out, uint32(sequence))
	out = binary.BigEndian.AppendUint32(out, uint32(acknowledged))
	out = append(out, 5<<4, flags, 1, 0, 0, 0, 0, 0, 's', 't', 'r', 'a', 'y', '\n')
	pseudo := slices.Concat(from.Addr().AsSlice(), to.Addr().AsSlice(), []byte{0, unix.IPPROTO_TCP, 0, byte(len(out))}, out)
	sum := 0
	for i := 0; i < len(pseudo); i += 2 {
		sum += int(binary.BigEndian.Uint16(pseudo[i:]))
	}
	for sum > 0xffff {
		sum = sum>>16 + sum&0xffff
	}
	binary.BigEndian.PutUint16(out[tcpChecksum:], ^uint16(sum))
	return out
}

// The Table does not change, and the node tries to renew its rules before it is applied again.
func TestRulesAreRestoredAfterTheKernelHasLostThem(t *testing.T) {
	c := newCluster(t)
	c.bridged("n1")
	c.owned("n1")
	c.steers("n1", "n2", "n3")
	for _, loss := range []struct {
		story string
		do    func()
	}{
		{"a firewall was reloaded", func() {
			c.in("n1", func() error { return exec.Command("nft", "flush", "ruleset").Run() })
			c.forwards("n1")
		}},
		{"the interface was replaced", func() { c.bridged("n1") }},
	} {
		loss.do()
		c.in("n1", func() error {
			if c.drivers["n1"].Renew() == nil {
				t.Errorf("%s: Renew reports no error", loss.story)
			}
			return nil
		})
		c.steers("n1", "n2", "n3")
		if got := spread(c.connect(30)); len(got) != 3 {
			t.Errorf("%s: connections are served by %v, want all three nodes", loss.story, got)
		}
	}
}

func TestDeadNodeIsBypassedBeforeItsBucketsMove(t *testing.T) {
	c := newCluster(t)
	c.owned("n1")
	c.steers(c.nodes...)
	before := c.table("n1")
	c.nodes = c.nodes[:2]
	d := c.drivers["n1"]
	c.in("n1", func() error { return d.applier.Amend(rules.Bypass(d.tables[0], before, c.table("n1"))) })
	if got := spread(c.connect(40)); got["n3"] > 0 || got["n2"] == 0 {
		t.Errorf("connections are served by %v, want n1 and n2", got)
	}
}

// An administrator has saved the firewall with Herald's tables, and reloads it when these are outdated.
func TestSavedRulesHaveNoEffectAndAreReplaced(t *testing.T) {
	for name, file := range map[string]struct{ begins, serving string }{
		"after a flush":           {"flush ruleset\n", "n2"},
		"beside the current ones": {"", "n3"},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t)
			c.owned("n1")
			c.drivers["n1"].Lasting = 0
			c.steers(file.serving)
			var saved []byte
			c.in("n1", func() (err error) {
				saved, err = exec.Command("nft", "list", "ruleset").Output()
				return err
			})
			c.drivers["n1"].Lasting = wholeTest
			c.steers("n3")
			c.nft("n1", file.begins+string(saved))
			if got := spread(c.connect(10)); got["n2"] > 0 {
				t.Errorf("with the saved rules, connections are served by %v", got)
			}
			c.in("n1", func() error {
				if c.drivers["n1"].Renew() == nil {
					t.Error("Renew reports no error")
				}
				return nil
			})
			c.steers("n3")
			if got := spread(c.connect(10)); got["n3"] < 10 {
				t.Errorf("after the next Apply, connections are served by %v, want n3", got)
			}
		})
	}
}

// A node reads the counters every few seconds for months.
func TestReadingCountersLeavesNoSocketOpen(t *testing.T) {
	c := newCluster(t)
	c.owned("n1")
	c.steers("n1", "n2", "n3")
	c.connect(30)
	c.in("n1", func() error {
		var open []int
		for range 10 {
			p, err := c.drivers["n1"].Packets()
			if err != nil {
				return err
			}
			if p.Steered["n2"] == 0 || p.Steered["n3"] == 0 {
				t.Errorf("the counters are %+v, want packets for n2 and n3", p)
			}
			files, err := os.ReadDir("/proc/self/fd")
			if err != nil {
				return err
			}
			open = append(open, len(files))
		}
		if open[0] != open[len(open)-1] {
			t.Errorf("the number of open files changes: %d", open)
		}
		return nil
	})
}

// The speaker was away for longer than the rules last.
func TestRulesAreRestoredAfterTheyHaveExpired(t *testing.T) {
	c := newCluster(t)
	c.owned("n1")
	lasting := 100 * time.Millisecond
	c.drivers["n1"].Lasting = lasting
	c.steers("n1", "n2", "n3")
	time.Sleep(2 * lasting)
	if got := spread(c.connect(30)); len(got) != 1 {
		t.Errorf("the rules have expired, and connections are served by %v, want n1", got)
	}
	c.drivers["n1"].Lasting = wholeTest
	c.steers("n1", "n2", "n3")
	if got := spread(c.connect(30)); len(got) != 3 {
		t.Errorf("the speaker is back, and connections are served by %v, want all three nodes", got)
	}
}

// The container changes the rules by itself when probes are lost.
func TestChangeWithoutASpeakerDoesNotProlongTheRules(t *testing.T) {
	c := newCluster(t)
	c.owned("n1")
	c.steers("n1", "n2", "n3")
	old := c.table("n1")
	old.Age = c.drivers["n1"].Lasting + time.Second
	c.in("n1", func() error { return c.drivers["n1"].Apply(old) })
	if got := spread(c.connect(30)); len(got) != 1 {
		t.Errorf("the table has expired, and connections are served by %v, want n1", got)
	}
}

// An answer was too large for a router. The router informs the node to which it sends the address's packets. Something
// changes the source MAC addresses, so that nodes do not recognize each other by them.
func TestICMPErrorsReachTheServingNode(t *testing.T) {
	for _, serving := range [][]string{nil, {"n2"}} {
		c := newCluster(t)
		for _, n := range c.nodes {
			c.nft(n, "table netdev bond { chain egress { type filter hook egress device eth0 priority 0; ether saddr set 02:00:00:00:00:99; }; }")
		}
		c.owned("n2")
		c.steers(serving...)
		conns := c.connect(len(vips))
		c.owned("n1")
		for i, conn := range conns {
			var n2, client net.PacketConn
			protocol := []string{"ip4:icmp", "ip6:ipv6-icmp"}[i]
			c.in("n2", func() (err error) { n2, err = net.ListenPacket(protocol, ""); return err })
			defer n2.Close()
			c.in(lab.Client, func() (err error) { client, err = net.ListenPacket(protocol, ""); return err })
			defer client.Close()
			want := []byte{1, 2} // the kernel accepts a burst of 5
			for _, number := range want {
				if _, err := client.WriteTo(tooBig(conn, number), &net.IPAddr{IP: vips[i].AsSlice()}); err != nil {
					t.Fatal(err)
				}
			}
			var got []byte
			n2.SetReadDeadline(time.Now().Add(5 * time.Second))
			for b := make([]byte, 1500); len(got) == 0 || got[len(got)-1] != want[len(want)-1]; {
				n, _, err := n2.ReadFrom(b)
				if err != nil {
					break // too few have arrived
				}
				if b[0] == tooBig(conn, 0)[0] {
					got = append(got, b[n-1])
				}
			}
			if !bytes.Equal(got, want) {
				t.Errorf("served by %q: of the errors about %s n2 has received %v, want %v", serving, vips[i], got, want)
			}
		}
	}
}

// tooBig returns an ICMP error about a packet that was sent to the client. It ends with a number.
func tooBig(c *conn, number byte) []byte {
	from, to := c.RemoteAddr().(*net.TCPAddr).AddrPort(), c.LocalAddr().(*net.TCPAddr).AddrPort()
	m, packet := icmp.Message{Type: ipv6.ICMPTypePacketTooBig}, append(make([]byte, 8), from.Addr().AsSlice()...)
	packet[0], packet[6] = 6<<4, unix.IPPROTO_TCP
	if from.Addr().Is4() {
		m.Type, m.Code = ipv4.ICMPTypeDestinationUnreachable, 4
		packet = append(make([]byte, 12), from.Addr().AsSlice()...)
		packet[0], packet[9] = 4<<4|5, unix.IPPROTO_TCP
	}
	packet = append(packet, to.Addr().AsSlice()...)
	packet = binary.BigEndian.AppendUint16(packet, from.Port())
	packet = binary.BigEndian.AppendUint16(packet, to.Port())
	m.Body = &icmp.RawBody{Data: append(binary.BigEndian.AppendUint32(nil, 1400), append(packet, 0, 0, 0, number)...)}
	b, err := m.Marshal(nil)
	if err != nil {
		panic(err)
	}
	return b
}
