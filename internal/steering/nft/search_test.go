package nft

import (
	"bufio"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"heraldlb.io/herald/e2etest/lab"
	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/steering"
)

// socketOption is set on a socket before it connects.
type socketOption struct{ level, name, value int }

// beginningAt returns the options that choose the first sequence number of a connection.
func beginningAt(sequence uint32) []socketOption {
	return []socketOption{
		{unix.IPPROTO_TCP, unix.TCP_REPAIR, repairOn}, {unix.IPPROTO_TCP, unix.TCP_REPAIR_QUEUE, sendQueue},
		{unix.IPPROTO_TCP, unix.TCP_QUEUE_SEQ, int(sequence)}, {unix.IPPROTO_TCP, unix.TCP_REPAIR, repairOff},
	}
}

// dial opens a connection whose packets leave with a TTL, from a port unless that is 0.
func (c *cluster) dial(to netip.Addr, ttl, port int, options ...socketOption) *conn {
	c.Helper()
	hops := socketOption{unix.IPPROTO_IP, unix.IP_TTL, ttl}
	if to.Is6() {
		hops = socketOption{unix.IPPROTO_IPV6, unix.IPV6_UNICAST_HOPS, ttl}
	}
	options = append(options, hops, socketOption{unix.SOL_SOCKET, unix.SO_REUSEADDR, 1})
	d := net.Dialer{Timeout: 3 * time.Second, LocalAddr: &net.TCPAddr{Port: port}}
	d.Control = func(_, _ string, socket syscall.RawConn) (err error) {
		failed := socket.Control(func(fd uintptr) {
			for _, o := range options {
				err = errors.Join(err, unix.SetsockoptInt(int(fd), o.level, o.name, o.value))
			}
		})
		return errors.Join(failed, err)
	}
	one := &conn{}
	c.in(lab.Client, func() (err error) {
		one.Conn, err = d.Dial("tcp", netip.AddrPortFrom(to, 80).String())
		return err
	})
	c.Cleanup(func() { one.Close() })
	one.lines = bufio.NewReader(one)
	if err := one.exchange(); err != nil {
		c.Fatalf("with TTL %d: %v", ttl, err)
	}
	return one
}

// expect exchanges a line on all connections at once, and fails the test unless all are alive, or all are reset.
func (c *cluster) expect(want, when string, conns []*conn) {
	c.Helper()
	fates, got := make(chan string), map[string]int{}
	for _, one := range conns {
		go func() {
			switch err := one.exchange(); {
			case err == nil:
				fates <- "alive"
			case errors.Is(err, os.ErrDeadlineExceeded):
				fates <- "hanging"
			default:
				fates <- "reset"
			}
		}()
	}
	for range conns {
		got[<-fates]++
	}
	if got[want] < len(conns) {
		c.Errorf("%s, the connections are %v, want all %s", when, got, want)
	}
}

// withoutPod makes a node drop the packets for the addresses, as kube-proxy does with externalTrafficPolicy Local.
func (c *cluster) withoutPod(node string) {
	c.Helper()
	c.nft(node, fmt.Sprintf(`table inet local { chain prerouting { type filter hook prerouting priority -110
		ip daddr %s drop; ip6 daddr %s drop; }; }`, vips[0], vips[1]))
}

func (c *cluster) forgetConnections(node string) {
	c.Helper()
	c.in(node, func() error { return netlink.ConntrackTableFlush(netlink.ConntrackTable) })
}

// countFrames counts the TCP packets for the first address that enter the switch from now on.
func (c *cluster) countFrames() (frames func() int) {
	c.Helper()
	c.nft(lab.Switch, fmt.Sprintf(`table netdev count { chain ports { type filter hook ingress devices = { %s, %s } priority 0
		ip daddr %s ip protocol tcp counter; }; }`, lab.Client, strings.Join(c.nodes, ", "), vips[0]))
	return func() (n int) {
		c.in(lab.Switch, func() error {
			out, err := exec.Command("nft", "list", "table", "netdev", "count").Output()
			if err == nil {
				n, err = strconv.Atoi(string(regexp.MustCompile(`packets (\d+)`).FindSubmatch(out)[1]))
			}
			return err
		})
		return n
	}
}

// settled returns a count as soon as it stays the same, or after three seconds.
func (c *cluster) settled(count func() int) int {
	c.Helper()
	before, deadline := -1, time.Now().Add(3*time.Second)
	for now := count(); now != before && time.Now().Before(deadline); now = count() {
		before = now
		time.Sleep(20 * time.Millisecond)
	}
	return count()
}

// strays sends packets of connections that do not exist to a port of the first address.
func strays(t *testing.T, c *cluster, n int, port uint16, flags byte) {
	raw, client := c.rawTCP(), c.hosts.Host(lab.Client).IPv4
	// The limit on searches counts them when they end. With the usual buffer, hundreds can begin before ksoftirqd ends one.
	if err := unix.SetsockoptInt(raw, unix.SOL_SOCKET, unix.SO_SNDBUF, 2048); err != nil {
		t.Fatal(err)
	}
	for i := range n {
		send(t, raw, segment(netip.AddrPortFrom(client, uint16(1024+i)), netip.AddrPortFrom(vips[0], port), 1, 1, flags))
	}
}

func TestSearchThatFindsNothingEndsAsWithoutSteering(t *testing.T) {
	c := newCluster(t)
	c.withoutPod("n3")
	c.owned("n1")
	c.steers()
	conns := c.connect(20)
	c.forgetConnections("n1")
	c.expect("alive", "the owner has forgotten its connections, and picks them up", conns)

	if err := c.hosts.Cut(t.Context(), "n1"); err != nil {
		t.Fatal(err)
	}
	c.nodes, c.others = c.nodes[1:], c.nodes[:1]
	c.steers()
	c.owned("n2")
	c.expect("reset", "their node is dead", conns)
}

func TestOnlyHoldersAreAsked(t *testing.T) {
	c := newCluster(t)
	c.owned("n2")
	c.steers()
	conns := c.connect(20)
	c.owned("n3")
	for _, step := range []struct {
		holders, hops []string
	}{
		{[]string{"n2"}, []string{"n3>n2"}},
		{[]string{"n1", "n2"}, []string{"n1>n3", "n3>n1", "n3>n2"}},
	} {
		c.search = func(node string, s *steering.Search) {
			if s.Ask = nil; node == "n3" { // the others need to know nothing
				s.Ask = step.holders
			}
		}
		c.steers()
		c.alive("the address has moved", conns)
		hops := c.passedOn()
		maps.DeleteFunc(hops, func(_ string, packets uint64) bool { return packets == 0 })
		if got := slices.Sorted(maps.Keys(hops)); !slices.Equal(got, step.hops) {
			t.Errorf("%v hold the address, and packets took the hops %v, want %v", step.holders, got, step.hops)
		}
	}
}

// Clients open new connections from the ports of old ones, which the first owner and a node that is asked still have in their tables.
func TestOldEntriesCaptureNoNewConnections(t *testing.T) {
	c := newCluster(t)
	c.steers()
	var conns []*conn
	for _, owner := range c.nodes {
		for _, old := range conns {
			if err := old.Conn.(*net.TCPConn).CloseWrite(); err != nil {
				t.Fatal(err)
			}
			if _, err := old.lines.ReadByte(); err == nil { // the server closes too
				t.Fatal("the connection is still open")
			}
			old.Close()
		}
		c.owned(owner)
		conns = nil
		for i := range 20 {
			conns = append(conns, c.dial(vips[i%2], 64, 20000+i))
		}
	}
	c.owned("n1")
	c.expect("alive", "the address is back on the first node", conns)
}

// A node has missed the end of its connections. The kernel does not find a packet invalid if its sequence number and its
// acknowledgement are both below those of an entry. The server chooses the latter at random.
func TestEntriesOfConnectionsThatEndedUnseenCaptureNoNewOnes(t *testing.T) {
	for name, entry := range map[string]string{"on the entry node": "n1", "on a node that is asked": "n2"} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t)
			c.steers()
			c.owned("n1")
			var old []*conn
			for i := range 40 {
				old = append(old, c.dial(vips[i%2], 64, 20000+i, beginningAt(2_000_000_000)...))
			}
			c.nft("n3", "table inet away { chain in { type filter hook prerouting priority -300; tcp flags rst drop; }; }")
			c.owned("n3")
			var conns []*conn
			for i, one := range old {
				one.Conn.(*net.TCPConn).SetLinger(0)
				one.Close()
				conns = append(conns, c.dial(vips[i%2], 64, 20000+i, beginningAt(1_000_000_000)...))
			}
			c.owned(entry)
			c.expect("alive", "the first node is back", conns)
		})
	}
}

// The segment is invalid for the node that has the connection, and the new owner would answer it with a reset.
func TestSegmentOutsideTheWindowBreaksNoConnectionAfterAMove(t *testing.T) {
	c := newCluster(t)
	c.owned("n1")
	c.steers()
	conn := c.connect(1)[0]
	c.owned("n3")
	frames := c.countFrames()
	sent, received := sequences(t, conn)
	from, to := conn.LocalAddr().(*net.TCPAddr).AddrPort(), conn.RemoteAddr().(*net.TCPAddr).AddrPort()
	send(t, c.rawTCP(), segment(from, to, sent+100_000_000, received, ackPSH))
	c.settled(frames)
	if err := conn.exchange(); err != nil {
		t.Error(err)
	}
}

func TestNodesWithoutSpeakersKeepTheirConnections(t *testing.T) {
	c := newCluster(t)
	var conns []*conn
	for _, n := range []string{"n1", "n2"} {
		c.drivers[n].Lasting = 0
		c.owned(n)
		conns = append(conns, c.connect(10)...)
	}
	c.steers()
	c.owned("n3")
	c.expect("alive", "the rules of both former owners have expired", conns)
}

// n1 was dead when the speaker of n2 wrote its last rules. Now it is back, serves its share, and asks n2 before n3.
func TestNodeWithOldRulesAnswersANodeThatItDoesNotKnow(t *testing.T) {
	for name, lasting := range map[string]time.Duration{"they still work": wholeTest, "they have expired": 0} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t)
			c.owned("n3")
			c.nodes, c.others = c.nodes[1:], c.nodes[:1]
			c.steers("n2", "n3")
			conns, old := c.connect(20), c.table("n2")
			c.nodes, c.others = slices.Concat(c.others, c.nodes), nil
			c.drivers["n2"].Lasting = lasting
			c.steers("n1")
			c.in("n2", func() error { return c.drivers["n2"].Apply(old) })
			c.expect("alive", "n1 serves", conns)
		})
	}
}

// No other speaker has taken over its addresses yet.
func TestEntryNodeWhoseRulesHaveJustExpiredStillSearches(t *testing.T) {
	c := newCluster(t)
	c.owned("n1")
	c.steers("n2", "n3")
	conns := c.connect(20)
	c.drivers["n1"].Lasting = 0
	c.steers("n2", "n3")
	c.expect("alive", "the rules of the entry node have expired", conns)
	c.drivers["n1"].Lasting = -steering.Lasting
	c.steers("n2", "n3")
	c.expect("reset", "a minute later", conns)
}

// A bond in mode balance-alb sends from the address of one of its ports.
func TestNodesWithBondsSendPacketsBack(t *testing.T) {
	c := newCluster(t)
	c.owned("n2")
	conns := c.connect(10)
	for _, n := range c.nodes {
		c.nft(n, fmt.Sprintf("table netdev bond { chain egress { type filter hook egress device eth0 priority 0; "+
			"meta l4proto tcp @ll,48,48 set 0x02000000009%s; }; }", n[1:]))
		table := c.table(n)
		for i, p := range table.Links[1].Peers {
			table.Links[1].Peers[i].PortMACs = []network.MAC{{2, 5: 0x90 + p.Node[1] - '0'}}
		}
		c.in(n, func() error { return c.drivers[n].Apply(table) })
	}
	c.owned("n3")
	c.expect("alive", "the address has moved", conns)
}

func TestAddressWithOneHolderHasNoSearch(t *testing.T) {
	const sent = 5000
	c := newCluster(t)
	c.withoutPod("n1")
	c.owned("n1")
	c.search = func(_ string, s *steering.Search) { s.Ask = nil }
	c.steers()
	frames := c.countFrames()
	strays(t, c, sent, 80, rst)
	if got := c.settled(frames); got != sent {
		t.Errorf("no other node holds the address, and %d packets cause %d frames", sent, got)
	}
}

func TestFloodIsNotSearchedFor(t *testing.T) {
	const sent, questionsPerSecond = 20000, 1000
	c := newCluster(t)
	c.withoutPod("n3")
	c.owned("n1")
	c.steers()
	conns := c.connect(10)
	c.owned("n3")
	c.alive("the address has moved", conns)
	frames, began := c.countFrames(), time.Now()
	strays(t, c, sent, 80, rst)
	limit := sent + int(2*questionsPerSecond*(1.2+time.Since(began).Seconds())) // with the burst; each question comes back
	c.alive("during a flood", conns)
	if got := c.settled(frames); got <= sent || got > limit {
		t.Errorf("%d packets cause %d frames, want up to %d", sent, got, limit)
	}
	c.probesReturn("after the flood, which must not pass for rewritten packets", "n3")
}

// n1 is unsure of many packets, as for some seconds after a change of its timeouts. The other connections have not been found yet.
func TestUnsureAnswersAreNoFlood(t *testing.T) {
	c := newCluster(t)
	c.owned("n1")
	c.steers()
	conns := c.connect(10)
	c.owned("n3")
	raw, frames := c.rawTCP(), c.countFrames()
	sent, received := sequences(t, conns[0])
	from, to := conns[0].LocalAddr().(*net.TCPAddr).AddrPort(), conns[0].RemoteAddr().(*net.TCPAddr).AddrPort()
	for range 3000 {
		send(t, raw, segment(from, to, sent+100_000_000, received, ackPSH))
	}
	c.settled(frames)
	c.expect("alive", "after these packets", conns)
}

// The kernel does not translate the address of a reset of an unknown connection, nor that of a packet for another port than the
// Service's. A node routes such a packet to the node that its ARP cache names, which lowers the TTL by one. That must not turn it
// into a packet that searches again, whatever rules the nodes have.
func TestPacketsOfUnknownConnectionsDoNotCircle(t *testing.T) {
	c := newCluster(t)
	for _, n := range c.nodes {
		c.nft(n, "delete table inet firewall")
	}
	c.owned("n1")
	dice := rand.New(rand.NewPCG(1, 2))
	pick := func(all ...string) string { return all[dice.IntN(len(all))] }
	raw, client, frames := c.rawTCP(), c.hosts.Host(lab.Client).IPv4, c.countFrames()
	for round := range 60 {
		var story []string
		for _, n := range c.nodes {
			rules := pick("current", "current", "expired", "none")
			other, routesTo := pick(without(c.nodes, n)...), pick(without(c.nodes, n)...)
			search := map[string]steering.Search{
				"nobody": {}, "one": {Ask: []string{other}}, "all": {Ask: without(c.nodes, n)},
				"last": {Ask: without(without(c.nodes, n), other), Last: other}, "copies": {Copy: without(c.nodes, n)},
			}
			asks := pick("nobody", "one", "all", "all", "last", "copies")
			story = append(story, fmt.Sprintf("%s: rules %s, %+v, routes to %s", n, rules, search[asks], routesTo))
			table := c.table(n)
			table.Searches = []steering.Search{search[asks]}
			table.Searches[0].Addresses = vips
			c.drivers[n].Lasting = map[string]time.Duration{"current": wholeTest}[rules]
			c.in(n, func() error {
				if rules == "none" {
					return c.drivers[n].Remove()
				}
				return c.drivers[n].Apply(table)
			})
			c.sendsTo(n, routesTo)
		}
		before := frames()
		send(t, raw, segment(netip.AddrPortFrom(client, uint16(2000+round)), netip.AddrPortFrom(vips[0], 80), 1, 1, rst))
		send(t, raw, segment(netip.AddrPortFrom(client, uint16(3000+round)), netip.AddrPortFrom(vips[0], 81), 1, 1, ackPSH))
		// Two nodes that only route a packet send it back and forth until its TTL ends, as they do without steering.
		if got := c.settled(frames) - before; got > 2*255 {
			t.Fatalf("2 packets cause %d frames:\n%s", got, strings.Join(story, "\n"))
		}
	}
}

// The rules of build 9a0b47c drop a packet of an unknown connection if its TTL is below 13.
func TestConnectionsOfEarlierVersionsSurvive(t *testing.T) {
	c := newCluster(t)
	var conns []*conn
	for _, n := range []string{"n1", "n2"} {
		c.nft(n, `table inet earlier { chain prerouting { type filter hook prerouting priority -150
			meta l4proto tcp ct state new,invalid ip ttl < 13 drop; meta l4proto tcp ct state new,invalid ip6 hoplimit < 13 drop; }; }`)
		c.owned(n)
		conns = append(conns, c.connect(10)...)
	}
	c.search = func(_ string, s *steering.Search) { s.Ask, s.Copy = nil, s.Ask }
	c.in("n3", func() error { return c.drivers["n3"].Apply(c.table("n3")) })
	c.owned("n3")
	c.expect("alive", "the address has moved", conns)
}

func TestTTLOfAClientChangesNothing(t *testing.T) {
	c := newCluster(t)
	c.owned("n1")
	c.steers("n2")
	var conns []*conn
	for ttl := 1; ttl <= 255; ttl++ {
		if moreThan100Hops := ttl > 128 && ttl < 155; !moreThan100Hops {
			conns = append(conns, c.dial(vips[ttl%2], ttl, 0))
		}
	}
	if got := spread(conns); got["n2"] < len(conns) {
		t.Errorf("the connections are served by %v, want n2", got)
	}
	c.steers()
	c.owned("n3")
	c.expect("alive", "the address has moved", conns)
}

// A server can check the TTL to accept only clients that are near (RFC 5082).
func TestServingNodeSeesTheTTLOfTheClient(t *testing.T) {
	c := newCluster(t)
	c.nft("n2", "table inet near { chain input { type filter hook input priority 0; tcp dport 8080 ip ttl != 255 drop; }; }")
	c.owned("n1")
	c.steers("n2")
	if got := c.dial(vips[0], 255, 0).node; got != "n2" {
		t.Errorf("%s serves the connection, want n2", got)
	}
}

// A switch floods frames to a MAC address that it has not learned, and a hypervisor in promiscuous mode shows them to all nodes.
func TestFramesForOtherHostsAreLeftAlone(t *testing.T) {
	c := newCluster(t)
	c.steers("n3")
	c.in(lab.Client, func() error {
		return exec.Command("ip", "neigh", "replace", vips[0].String(), "lladdr", "02:00:00:00:77:77", "dev", "eth0").Run()
	})
	frames := c.countFrames()
	strays(t, c, 10, 80, ackPSH)
	if got := c.settled(frames); got != 10 {
		t.Errorf("10 packets cause %d frames", got)
	}
}
