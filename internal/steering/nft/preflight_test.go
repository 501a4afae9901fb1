package nft

import (
	"bufio"
	"maps"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"strings"
	"testing"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/e2etest/lab"
	"heraldlb.io/herald/internal/steering"
	"heraldlb.io/herald/internal/steering/preflight"
)

// forwardedPort leads to port 80 after forwardsPort.
const forwardedPort = 8000

// forwardsPort makes the switch track connections and translate a port, as a host of virtual machines does.
func (c *cluster) forwardsPort() {
	c.Helper()
	if _, err := os.Stat("/proc/sys/net/bridge"); err != nil {
		c.Skip("the module br_netfilter is not loaded")
	}
	c.in(lab.Switch, func() error {
		return exec.Command("sysctl", "net.bridge.bridge-nf-call-iptables=1", "net.bridge.bridge-nf-call-ip6tables=1").Run()
	})
	for _, family := range []string{"ip", "ip6"} {
		c.nft(lab.Switch, "table "+family+" host { chain in { type nat hook prerouting priority -100; tcp dport 8000 dnat to :80; }; }")
	}
}

func (c *cluster) connectForwarded(to netip.Addr) *conn {
	c.Helper()
	raw, err := c.hosts.Dialer(lab.Client)(c.Context(), "tcp", netip.AddrPortFrom(to, forwardedPort).String())
	if err != nil {
		c.Fatal(err)
	}
	c.Cleanup(func() { raw.Close() })
	return &conn{Conn: raw, lines: bufio.NewReader(raw)}
}

// allLeave asks for a test of all addresses.
var allLeave = steering.Leaving{vips[0]: 0, vips[1]: 0}

// expectStays runs the preflight test on n1, and checks that it keeps exactly some addresses there.
func (c *cluster) expectStays(story, reason string, addrs ...netip.Addr) {
	c.Helper()
	want := steering.Preflight{}
	for _, addr := range addrs {
		want[addr] = steering.Finding{Stays: reason}
	}
	c.in("n1", func() error {
		got, err := preflight.Test(c.table("n1"), allLeave)
		if !maps.EqualFunc(got, want, steering.Finding.Equal) {
			c.Errorf("%s: the findings are %v, want %v", story, got, want)
		}
		return err
	})
}

func (c *cluster) expectRewritten(story string, addrs ...netip.Addr) {
	c.Helper()
	c.expectStays(story, v1beta1.StaysPacketsRewritten, addrs...)
}

// firewall makes the switch drop some packets. It must track connections.
func (c *cluster) firewall(drops string) {
	c.Helper()
	c.nft(lab.Switch, "table inet firewall { chain through { type filter hook forward priority 0; "+drops+" drop; }; }")
}

// expectNoTraces checks that no pod has answered a test packet, and that none counts as evidence against a client.
func (c *cluster) expectNoTraces() {
	c.Helper()
	for _, host := range append([]string{lab.Switch}, c.nodes...) {
		c.in(host, func() error {
			listing, err := exec.Command("nft", "list ruleset").Output()
			if text := string(listing); strings.Contains(text, "timeout 1h expires") {
				c.Errorf("%s blames clients: %s", host, text)
			} else if host == lab.Switch && !strings.Contains(text, "counter packets 0 ") {
				c.Errorf("clients have got resets: %s", text)
			}
			return err
		})
	}
}

func TestPreflightFindsAForwardedConnectionAndHarmsNone(t *testing.T) {
	for _, forwarded := range vips {
		t.Run(forwarded.String(), func(t *testing.T) {
			c := newCluster(t)
			c.owned("n1")
			c.steers()
			c.forwardsPort()
			c.expectRewritten("there is no connection")
			direct := c.connect(20)
			c.nft(lab.Switch, "table bridge resets { chain seen { type filter hook prerouting priority -300; tcp flags rst counter; }; }")
			c.expectRewritten("the switch only tracks the connections")
			c.in("n3", func() error { return c.drivers["n3"].Apply(c.table("n3").Withhold()) })
			c.expectRewritten("a neighbor does not steer")
			c.steers()

			all := append(direct, c.connectForwarded(forwarded))
			c.alive("before the test", all)
			c.expectRewritten("it translates one", forwarded)
			c.firewall("ct state invalid")
			c.expectRewritten("its firewall drops the other test packets", forwarded)
			c.alive("after the tests", all)
			c.expectNoTraces()

			c.owned("n2")
			c.alive("after a move", direct)
			c.expect("reset", "the test has predicted it", all[len(direct):])
		})
	}
}

func TestPreflightFindsOneForwardedConnectionAmongThousands(t *testing.T) {
	c := newCluster(t)
	c.owned("n1")
	c.steers()
	c.forwardsPort()
	direct := c.connect(4200) // more than one group for each IP version
	c.expectRewritten("all are direct")
	for range 3 { // the order of the kernel's table is random
		forwarded := c.connectForwarded(vips[0])
		c.alive("before the test", []*conn{forwarded})
		c.expectRewritten("one is forwarded", vips[0])
		forwarded.Conn.(*net.TCPConn).SetLinger(0)
		forwarded.Close()
	}
	c.alive("after the tests", direct)
}

func TestPreflightNeedsANeighborOnTheLink(t *testing.T) {
	c := newCluster(t)
	c.owned("n1")
	c.steers()
	c.forwardsPort()
	table := c.table("n1")
	test := func(neighbors []steering.Neighbors) (findings steering.Preflight, err error) {
		table.Neighbors = neighbors
		c.in("n1", func() error {
			findings, err = preflight.Test(table, allLeave)
			return nil
		})
		return findings, err
	}
	if _, err := test(nil); err != nil {
		t.Errorf("without connections: %v", err)
	}
	c.alive("before the test", []*conn{c.connectForwarded(vips[1])})
	if _, err := test(nil); err == nil {
		t.Error("a connection passes although no neighbor was asked")
	}
	if _, err := test([]steering.Neighbors{{Subnet: bothSubnets[1], Nodes: []string{"n2"}, SteppedBack: 1}}); err == nil {
		t.Error("a connection passes although no neighbor steers")
	}
	onlyIPv4 := []steering.Neighbors{{Subnet: bothSubnets[0], Nodes: []string{"n2"}}}
	if findings, err := test(onlyIPv4); !findings.SawRewrite() {
		t.Errorf("a neighbor without an IPv6 address shows %v: %v", findings, err)
	}
}

func TestPreflightTellsHarmlessFirewallsFromHarmfulOnes(t *testing.T) {
	c := newCluster(t)
	c.owned("n1")
	c.steers()
	c.forwardsPort()
	direct := c.connect(4)
	c.firewall("ct state invalid")
	c.expectStays("the firewall checks sequence numbers", "")
	c.owned("n2")
	c.alive("after a move", direct)
	c.owned("n1")

	forwarded := []*conn{c.connectForwarded(vips[0]), c.connectForwarded(vips[1])}
	c.firewall("ct state new tcp flags != syn")
	c.probesReturn("although it drops connections whose start it has not seen", "n1")
	c.expectStays("it drops these too", v1beta1.StaysUntested, vips...)
	c.alive("after the test", append(direct, forwarded...))
}

func TestPreflightChangesNoReturnPath(t *testing.T) {
	c := newTwoNetworks(t)
	s, err := c.open(lab.Client, vips[0])
	if err != nil {
		t.Fatal(err)
	}
	for _, node := range []string{"n1", "n2"} { // they know no hop for the connection, as after an idle hour
		c.apply(node)
		c.in(node, func() error { return (&Driver{Lasting: wholeTest}).Apply(c.table(node, steering.Set{})) })
	}
	table := c.table("n1", steering.Set{})
	table.Neighbors = []steering.Neighbors{{Subnet: steering.Subnet{Interface: "eth0", IPv4: true}, Nodes: []string{"n2"}}}
	c.in("n1", func() error {
		_, err := preflight.Test(table, allLeave)
		return err
	})
	for _, node := range []string{"n1", "n2"} {
		c.in(node, func() error {
			hops, err := exec.Command("nft", "list map netdev herald-return hops-tcp4-eth0").Output()
			if strings.Contains(string(hops), "elements") {
				t.Errorf("%s takes the other node for the hop of %s: %s", node, s.client.LocalAddr(), hops)
			}
			return err
		})
	}
}
