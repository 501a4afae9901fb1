package nft

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/e2etest/lab"
	"heraldlb.io/herald/e2etest/wait"
	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/ruleset"
	"heraldlb.io/herald/internal/steering"
	"heraldlb.io/herald/internal/steering/conntrack"
	"heraldlb.io/herald/internal/steering/preflight"
	"heraldlb.io/herald/internal/steering/reset"
)

// gamePort is a UDP port of the addresses. Like that of DNS, it leads to the pod of each node.
const gamePort = 7100

// newUDPCluster returns a cluster whose pods answer each datagram with the name of their node. n1 owns the addresses.
func newUDPCluster(t *testing.T) *cluster {
	c := newCluster(t)
	c.hasUDP = true
	for _, n := range c.nodes {
		serveUDP(t, c.hosts, n)
	}
	c.owned("n1")
	c.steers()
	return c
}

// serveUDP runs such a pod on a node, and forwards the ports to it.
func serveUDP(t testing.TB, hosts *lab.Hosts, node string) {
	t.Helper()
	h := hosts.Host(node)
	forward := fmt.Sprintf(`add rule ip pods prerouting ip daddr %s udp dport { 53, 7100 } dnat to %s:8081
		add rule ip6 pods prerouting ip6 daddr %s udp dport { 53, 7100 } dnat to [%s]:8081`, vips[0], h.IPv4, vips[1], h.IPv6)
	err := hosts.InNet(node, func() error {
		for _, pod := range []netip.Addr{h.IPv4, h.IPv6} {
			server, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.AddrPortFrom(pod, 8081)))
			if err != nil {
				return err
			}
			t.Cleanup(func() { server.Close() })
			go answerDatagrams(server, node)
		}
		return exec.Command("nft", forward).Run()
	})
	if err != nil {
		t.Fatal(err)
	}
}

func answerDatagrams(server net.PacketConn, node string) {
	for data := make([]byte, 1<<16); ; {
		_, client, err := server.ReadFrom(data)
		if err != nil {
			return
		}
		server.WriteTo([]byte(node), client)
	}
}

// udpSession is a UDP flow of the client.
type udpSession struct {
	*net.UDPConn
	size int // of its datagrams
}

func (c *cluster) session(to netip.Addr, port uint16, size int) udpSession {
	c.Helper()
	raw, err := c.hosts.Dialer(lab.Client)(c.Context(), "udp", netip.AddrPortFrom(to, port).String())
	if err != nil {
		c.Fatal(err)
	}
	c.Cleanup(func() { raw.Close() })
	return udpSession{raw.(*net.UDPConn), size}
}

// sessions returns a flow to each address with small datagrams, and one with fragments.
func (c *cluster) sessions(port uint16) (out []udpSession) {
	for _, addr := range vips {
		out = append(out, c.session(addr, port, 40), c.session(addr, port, 4000))
	}
	return out
}

// ask sends a datagram, and returns the node that answers.
func (s udpSession) ask() (string, error) {
	s.SetDeadline(time.Now().Add(3 * time.Second))
	if _, err := s.Write(make([]byte, s.size)); err != nil {
		return "", err
	}
	node := make([]byte, 10)
	n, err := s.Read(node)
	return string(node[:n]), err
}

func (c *cluster) servedBy(want, when string, sessions ...udpSession) {
	c.Helper()
	for _, s := range sessions {
		if got, err := s.ask(); got != want {
			c.Errorf("%s, %d bytes to %s reach %q, want %s: %v", when, s.size, s.RemoteAddr(), got, want, err)
		}
	}
}

// flows returns the addresses for which a node reports lasting flows.
func (c *cluster) flows(node string) (out network.AddressFilter) {
	c.in(node, func() error {
		out = c.drivers[node].Flows()
		return nil
	})
	return out
}

func (c *cluster) expectFlows(when, node string, addrs ...netip.Addr) {
	c.Helper()
	got := c.flows(node)
	for _, addr := range vips {
		if want := slices.Contains(addrs, addr); got.MayHave(addr) != want {
			c.Errorf("%s, %s reports lasting flows to %s: %t, want %t", when, node, addr, !want, want)
		}
	}
}

func TestSessionsStayOnTheirNodesWhereverTheyEnter(t *testing.T) {
	c := newUDPCluster(t)
	began := map[string][]udpSession{}
	for _, owner := range []string{"n1", "n3", "n2", "n1"} {
		c.owned(owner)
		began[owner] = append(began[owner], c.sessions(gamePort)...)
		for node, sessions := range began {
			c.servedBy(node, "the owner is "+owner, sessions...)
		}
	}
	c.steers("n3")
	began["n3"] = append(began["n3"], c.sessions(gamePort)...)
	for node, sessions := range began {
		c.servedBy(node, "n3 serves all new flows", sessions...)
	}
}

func TestOnlyFlowsThatGoOnAreReported(t *testing.T) {
	c := newUDPCluster(t)
	game, queries := c.sessions(gamePort), c.sessions(network.DNSPort)
	for range 2 {
		c.servedBy("n1", "at first", queries...)
	}
	c.servedBy("n1", "at first", game...)
	c.expectFlows("after one datagram of each flow, and several of DNS", "n1")
	c.servedBy("n1", "at first", game[0])
	c.expectFlows("after a second one by IPv4", "n1", vips[0])
	c.expectFlows("after it was only asked", "n2")

	c.drivers["n1"] = &Driver{Lasting: wholeTest}
	c.steers()
	c.expectFlows("after a restart of the container", "n1", vips[0])
	c.nft("n1", "delete table ip herald; delete table ip6 herald")
	c.expectFlows("while a firewall reloads", "n1", vips[0])
	c.steers()
	c.expectFlows("after the rules have missed some time", "n1", vips...)

	c.owned("n2")
	c.servedBy("n2", "DNS is not searched for", queries...)
}

func TestAddressWhoseFlowsHaveAllEndedIsNoLongerReported(t *testing.T) {
	c := newUDPCluster(t)
	game := c.sessions(gamePort)
	for range 2 {
		c.servedBy("n1", "at first", game...)
	}
	forget := func() error { return c.drivers["n1"].ForgetEndedFlows(c.table("n1")) }
	c.in("n1", forget)
	c.expectFlows("while the sessions are silent", "n1", vips...)

	ended := c.table("n1")
	ended.Kept = map[netip.Addr]steering.Pods{vips[0]: {}}
	c.in("n1", func() error { return conntrack.ForgetFlows(ended) })
	c.in("n1", forget)
	c.expectFlows("after the flows by IPv4 have ended", "n1", vips[1])

	c.nft("n1", "delete table ip6 herald")
	c.in("n1", forget) // the reload of a firewall is no error
}

func TestDatagramsKeepDontFragmentAsTheirClientHasSetIt(t *testing.T) {
	c := newUDPCluster(t)
	pod := c.hosts.Host("n3").IPv4
	for _, n := range []string{"n1", "n2"} { // they reach it through a tunnel
		c.nft(n, fmt.Sprintf(`insert rule ip pods prerouting ip daddr %s udp dport 7100 dnat to %s:8081
			table ip tunnel { chain out { type nat hook postrouting priority 100; udp dport 8081 masquerade; }; }`, vips[0], pod))
		c.in(n, exec.Command("ip", "route", "add", pod.String(), "dev", "eth0", "mtu", "1450").Run)
	}
	sending := func(size, discovery int) udpSession {
		s := c.session(vips[0], gamePort, size)
		raw, _ := s.SyscallConn()
		raw.Control(func(fd uintptr) { unix.SetsockoptInt(int(fd), unix.IPPROTO_IP, unix.IP_MTU_DISCOVER, discovery) })
		return s
	}
	fragmentable := func() []udpSession {
		return []udpSession{sending(1472, unix.IP_PMTUDISC_OMIT), sending(4000, unix.IP_PMTUDISC_OMIT)}
	}
	old := fragmentable()
	c.servedBy("n3", "a search has found nothing", old...)
	c.owned("n2")
	c.servedBy("n3", "a search has found the flows", old...)
	c.steers("n1")
	c.servedBy("n3", "the entry node has passed them on", fragmentable()...)
	if _, err := sending(1472, unix.IP_PMTUDISC_PROBE).ask(); !errors.Is(err, syscall.EMSGSIZE) {
		t.Errorf("a datagram that must not be fragmented gets %v, want an ICMP error", err)
	}
}

func TestFloodOfUDPEndsNoSearchForTCP(t *testing.T) {
	c := newUDPCluster(t)
	conns, found, notFound := c.connect(10), c.session(vips[0], gamePort, 40), c.session(vips[0], gamePort, 40)
	c.servedBy("n1", "at first", found, notFound)
	c.owned("n2")
	c.servedBy("n1", "after a move", found)
	var flood *net.UDPConn
	c.in(lab.Client, func() (err error) {
		flood, err = net.ListenUDP("udp4", nil)
		return err
	})
	defer flood.Close()
	c.nft("n2", "table ip closed { chain in { type filter hook prerouting priority -110; udp dport 9 drop; }; }")
	for range 3000 { // far above the limit for TCP
		flood.WriteToUDPAddrPort(nil, netip.AddrPortFrom(vips[0], 9))
	}
	c.in("n2", func() error {
		recent, err := exec.Command("nft", "list set ip herald recent").Output()
		if strings.Contains(string(recent), "elements") {
			t.Errorf("the flood fills the memory for TCP: %s", recent)
		}
		return err
	})
	c.nft("n2", fmt.Sprintf("add element ip herald udp-flooded { %s timeout 1h }", vips[0])) // a slow machine cannot reach that limit
	c.servedBy("n2", "in the flood, no search begins", notFound)
	c.alive("in the flood", conns)
	c.servedBy("n1", "in the flood", found)
}

func TestDrainWaitsOnlyForSessionsThatAreInUse(t *testing.T) {
	c := newUDPCluster(t)
	expect := func(want int, when string) {
		t.Helper()
		lasting := c.flows("n1")
		c.in("n1", func() error {
			got, err := conntrack.Count(c.table("n1"), lasting)
			if got != want {
				t.Errorf("%s, %d sessions count, want %d", when, got, want)
			}
			return err
		})
	}
	game := c.sessions(gamePort)
	c.servedBy("n1", "at first", append(c.sessions(network.DNSPort), game...)...)
	expect(0, "after single datagrams")
	c.servedBy("n1", "at first", game...)
	expect(len(game), "after further ones")

	// With longer timeouts, the entries look as if their last packet was 35 s ago.
	for name, seconds := range map[string]string{"udp_timeout": "65", "udp_timeout_stream": "155"} {
		c.in("n1", func() error {
			return os.WriteFile("/proc/sys/net/netfilter/nf_conntrack_"+name, []byte(seconds), 0o644)
		})
	}
	expect(0, "after a silence")
	c.owned("n2")
	c.servedBy("n1", "after a silence", game[0])
	expect(1, "after one has sent again")

	drained := c.table("n1")
	drained.Kept = map[netip.Addr]steering.Pods{vips[0]: {}, vips[1]: {}}
	c.in("n1", func() error {
		_, err := reset.All(drained)
		return err
	})
	c.servedBy("n2", "after a user has ended them", game...)
}

func TestPreflightFindsAForwardedFlow(t *testing.T) {
	c := newUDPCluster(t)
	c.forwardsPort()
	for _, family := range []string{"ip", "ip6"} {
		c.nft(lab.Switch, "add rule "+family+" host in udp dport 8000 dnat to :7100")
	}
	expect := func(reason string) {
		t.Helper()
		c.in("n1", func() error {
			found, err := preflight.Test(c.table("n1"), allLeave)
			for _, addr := range vips {
				if got := found[addr]; got.Stays != reason || len(got.Flows) != 1 {
					t.Errorf("the finding for %s is %+v, want the flows of one pod and the reason %q", addr, got, reason)
				}
			}
			return err
		})
	}
	c.search = func(node string, s *steering.Search) {
		if node == "n1" { // it is the only holder
			s.Ask = nil
		}
	}
	c.steers()
	direct := c.sessions(gamePort)
	c.servedBy("n1", "at first", direct...)
	expect("")
	forwarded := []udpSession{c.session(vips[0], forwardedPort, 40), c.session(vips[1], forwardedPort, 40)}
	c.servedBy("n1", "at first", forwarded...)
	expect(v1beta1.StaysPacketsRewritten)
	c.owned("n2")
	c.servedBy("n1", "no other node has taken a test packet for a flow", direct...)
	for _, s := range forwarded {
		s.Write(nil) // it comes back with another port, and is dropped
		wait.For(t, "the client is served as without steering", func() bool {
			node, _ := s.ask()
			return node == "n2"
		})
	}
}

func TestUDPHasItsOwnServingNodes(t *testing.T) {
	c := newUDPCluster(t)
	n2, n3 := []steering.Node{{Name: "n2"}}, []steering.Node{{Name: "n3"}}
	for _, step := range []struct {
		set      steering.Set
		tcp, udp string
	}{
		{steering.Set{Nodes: n2, TCP: n3}, "n3", "n2"},
		{steering.Set{Nodes: n2, TCP: n3, UDP: n3}, "n3", "n3"},
		{steering.Set{Nodes: n2, ByClient: true}, "n2", "n2"},
		{steering.Set{Nodes: n2, TCP: n3, UDP: n3, ByClient: true}, "n3", "n3"},
	} {
		c.set, c.setName = step.set, step.set.Name()
		c.in("n1", func() error { return c.drivers["n1"].Apply(c.table("n1")) })
		if got := spread(c.connect(4)); got[step.tcp] != 4 {
			t.Errorf("with %+v, TCP connections are served by %v, want %s", step.set, got, step.tcp)
		}
		c.servedBy(step.udp, fmt.Sprintf("with %+v", step.set), c.sessions(gamePort)...)
	}
}

// The firewall of the default route drops replies, so these arrive only by the return path.
func TestRepliesOfSessionsThatWereSearchedForTakeTheReturnPath(t *testing.T) {
	c := newTwoNetworks(t)
	for _, n := range []string{"n1", "n2"} {
		serveUDP(t, c.Hosts, n)
		table := c.table(n, steering.Set{})
		table.UDP, table.FlowSearches = vips, table.Searches
		c.in(n, func() error {
			return errors.Join((&Driver{Lasting: wholeTest}).Apply(table), c.returns[n].Apply(table))
		})
	}
	began := map[string][]udpSession{}
	expect := func(when string) {
		t.Helper()
		for want, sessions := range began {
			for _, s := range sessions {
				if got, err := s.ask(); got != want {
					t.Errorf("%s, %q answers for %s, want %s: %v", when, got, s.RemoteAddr(), want, err)
				}
			}
		}
	}
	for _, owner := range []string{"n1", "n2", "n1"} {
		c.owned(owner)
		for _, addr := range vips {
			raw, err := c.Dialer(lab.Remote)(t.Context(), "udp", netip.AddrPortFrom(addr, gamePort).String())
			if err != nil {
				t.Fatal(err)
			}
			defer raw.Close()
			began[owner] = append(began[owner], udpSession{raw.(*net.UDPConn), 40})
		}
		for _, n := range []string{"n1", "n2"} { // as after five seconds
			c.run(n, "for set in alive-hops fresh-others4-eth0 fresh-others6-eth0; do nft flush set netdev herald-return $set; done")
		}
		expect("the owner is " + owner)
		router := ruleset.Raw(c.Host(lab.Router).MAC...) // with the other node as its hop, replies would take a detour
		c.run(owner, fmt.Sprintf("nft list map netdev herald-return hops-others4-eth0 | grep %s", router))
	}

	c.run("n2", fmt.Sprintf(`nft flush map netdev herald-return hops-others4-eth0; nft flush set netdev herald-return fresh-others4-eth0
		nft add element netdev herald-return hops-others4-eth0 '{ %s . %s timeout 5m : 0x020000000999 }'`, vips[0], c.Host(lab.Remote).IPv4))
	expect("n2 remembers an entry node that is dead")
}

// A rule at the priority of IPVS stands for it. The tests on other kernels have the real one.
func TestIPVSDoesNotTakeThePacketsOfASearch(t *testing.T) {
	c := newUDPCluster(t)
	for _, n := range c.nodes {
		c.drivers[n].kernel.IPVS = true
		c.nft(n, fmt.Sprintf(`table inet ipvs { chain out { type filter hook output priority -98
			ip daddr %s drop; ip6 daddr %s drop; }; }`, vips[0], vips[1]))
	}
	c.steers()
	sessions, conns := c.sessions(gamePort), c.connect(4)
	c.servedBy("n1", "at first", sessions...)
	c.owned("n3")
	c.servedBy("n1", "after a move", sessions...)
	c.alive("after a move", conns)
}
