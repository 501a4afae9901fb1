package nft

import (
	"bufio"
	"net/netip"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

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

// expectRewritten runs the preflight test on n1.
func (c *cluster) expectRewritten(story string, want ...netip.Addr) {
	c.Helper()
	var got []netip.Addr
	c.in("n1", func() (err error) {
		got, err = preflight.Rewritten(c.table("n1"), vips)
		return err
	})
	if !slices.Equal(got, want) {
		c.Errorf("%s: the test fails for %v, want %v", story, got, want)
	}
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
			c.nft(lab.Switch, "table inet firewall { chain through { type filter hook forward priority 0; ct state invalid drop; }; }")
			c.expectRewritten("its firewall drops the other test packets", forwarded)
			c.alive("after the tests", all)
			c.expectNoTraces()

			c.owned("n2")
			c.alive("after a move", direct)
			c.expect("reset", "the test has predicted it", all[len(direct):])
		})
	}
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
		_, err := preflight.Rewritten(table, vips)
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
