package nft

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"heraldlb.io/herald/e2etest/lab"
	"heraldlb.io/herald/e2etest/nettest"
	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/steering"
)

// twoNetworks is two nodes whose default routes lead to another router than the one behind which a client is. Both routers are firewalls. A server
// on each node answers for the addresses.
type twoNetworks struct {
	testing.TB
	*lab.Hosts
	returns map[string]*Return
	served  chan session
}

// session is a connection to an address, with both ends.
type session struct {
	client, server net.Conn
	node           string
}

func newTwoNetworks(t testing.TB) twoNetworks {
	nettest.NeedNamespaces(t)
	hosts, err := lab.NewHosts(t.Context(), lab.Options{Nodes: 2, Gateway: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(hosts.Close)
	c := twoNetworks{t, hosts, map[string]*Return{}, make(chan session, 100)}
	for _, n := range []string{"n1", "n2"} {
		c.returns[n] = &Return{Lasting: wholeTest}
		h := hosts.Host(n)
		c.run(n, fmt.Sprintf(`nft -f - <<END
table ip pods { chain prerouting { type nat hook prerouting priority -100; ip daddr %s tcp dport 80 dnat to %s:8080; }; }
table ip6 pods { chain prerouting { type nat hook prerouting priority -100; ip6 daddr %s tcp dport 80 dnat to [%s]:8080; }; }
END`, vips[0], h.IPv4, vips[1], h.IPv6))
		c.in(n, func() error {
			l, err := net.Listen("tcp", ":8080")
			if err != nil {
				return err
			}
			nettest.Serve(t, l, func(conn net.Conn) {
				c.served <- session{server: conn, node: n}
				answer(conn, n)
			})
			return nil
		})
	}
	c.owned("n1")
	return c
}

func (c twoNetworks) in(host string, f func() error) {
	c.Helper()
	if err := c.InNet(host, f); err != nil {
		c.Fatalf("%s: %v", host, err)
	}
}

func (c twoNetworks) run(host, script string) {
	c.Helper()
	c.in(host, func() error {
		out, err := exec.Command("sh", "-ec", script).CombinedOutput()
		if err != nil {
			return fmt.Errorf("%s: %w: %s", script, err, out)
		}
		return nil
	})
}

// owned makes a node the owner of the addresses.
func (c twoNetworks) owned(by string) {
	c.Helper()
	for _, host := range []string{lab.Client, lab.Router} {
		for _, a := range vips {
			c.run(host, fmt.Sprintf("ip neigh replace %s lladdr %s dev eth0 nud permanent", a, c.Host(by).MAC))
		}
	}
}

// table is that of a node. set has the nodes that serve the addresses together, if the entry node does not.
func (c twoNetworks) table(node string, set steering.Set) steering.Table {
	t := steering.Table{Self: node, Nodes: []string{"n1", "n2"}, Addresses: map[netip.Addr]string{}, Sets: map[string]steering.Set{},
		Return: steering.Return{Interfaces: []string{"eth0"}}}
	name := steering.EntryNode
	if len(set.Nodes) > 0 {
		name = set.Name()
		t.Sets[name] = set
	}
	for _, a := range vips {
		t.Addresses[a] = name
	}
	other := map[string]string{"n1": "n2", "n2": "n1"}[node]
	t.Links = []steering.Link{{Interface: "eth0", MAC: network.MACFrom(c.Host(node).MAC),
		Peers: []steering.Peer{{Node: other, MAC: network.MACFrom(c.Host(other).MAC), HasIPv4: true, HasIPv6: true}}}}
	t.Searches = []steering.Search{{Addresses: vips, Ask: []string{other}}}
	return t
}

func (c twoNetworks) apply(node string) {
	c.Helper()
	c.in(node, func() (err error) { return c.returns[node].Apply(c.table(node, steering.Set{})) })
}

func (c twoNetworks) open(from string, to netip.Addr) (session, error) {
	ctx, cancel := context.WithTimeout(c.Context(), 2*time.Second)
	defer cancel()
	client, err := c.Dialer(from)(ctx, "tcp", netip.AddrPortFrom(to, 80).String())
	if err != nil {
		return session{}, err
	}
	c.Cleanup(func() { client.Close() })
	s := <-c.served
	s.client = client
	return s, nil
}

// reach opens a connection to each address.
func (c twoNetworks) reach(from string) (err error) {
	for _, a := range vips {
		if _, err = c.open(from, a); err != nil {
			return err
		}
	}
	return nil
}

// speak sends a line from the server to a client that is silent.
func (s session) speak() error {
	if _, err := fmt.Fprintln(s.server, "news"); err != nil {
		return err
	}
	if err := s.client.SetReadDeadline(time.Now().Add(10 * time.Second)); err != nil {
		return err
	}
	_, err := bufio.NewReader(s.client).ReadString('\n')
	return err
}

func TestAnswersLeaveByTheWayRequestsCame(t *testing.T) {
	c := newTwoNetworks(t)
	if err := c.reach(lab.Client); err != nil {
		t.Errorf("a client on the link: %v", err)
	}
	fails := func(when string) {
		t.Helper()
		if err := c.reach(lab.Remote); err == nil || !strings.Contains(err.Error(), "timeout") {
			t.Errorf("a client behind the second router, %s: %v, want a timeout", when, err)
		}
	}
	fails("without the rules")
	c.apply("n1")
	if got := c.returns["n1"].Interfaces(); len(got) != 2 || !slices.Contains(got, "eth0") {
		t.Errorf("answers can leave by %v, want eth0 and the interface of the default route", got)
	}
	for _, from := range []string{lab.Client, lab.Remote} {
		if err := c.reach(from); err != nil {
			t.Errorf("from %s: %v", from, err)
		}
	}
	c.returns["n1"].Lasting = 0
	c.apply("n1")
	fails("after the rules have expired")

	c.returns["n1"].Lasting = wholeTest
	c.apply("n1")
	c.run("n1", "ip route del default; ip -6 route del default")
	c.apply("n1")
	c.run("n1", "! nft list table netdev herald-return 2>/dev/null") // there is only one way
}

// The server of an established connection speaks first after something has changed.
func TestAnswersFindSilentClients(t *testing.T) {
	c := newTwoNetworks(t)
	c.apply("n1")
	// Other clients continue to open connections.
	others := func() {
		if err := c.reach(lab.Remote); err != nil {
			t.Error(err)
		}
	}
	for _, now := range []struct {
		happens string
		do      func()
	}{
		{"the container is restarted", func() {
			c.returns["n1"] = &Return{Lasting: wholeTest}
			c.apply("n1")
		}},
		{"a firewall is reloaded, and has removed the table", func() {
			c.run("n1", "nft delete table netdev herald-return")
			c.apply("n1")
			others()
		}},
		{"the container replaces that of build 9a0b47c, which knew the last router", func() {
			c.run("n1", fmt.Sprintf(`nft delete table netdev herald-return; nft -f - <<END
table netdev herald-return {
	map last4-eth0 { type ipv4_addr : ether_addr; flags dynamic,timeout; elements = { %s timeout 1h : %s }; }
	map last6-eth0 { type ipv6_addr : ether_addr; flags dynamic,timeout; elements = { %s timeout 1h : %[2]s }; }
}
END`, vips[0], c.Host(lab.Router).MAC, vips[1]))
			c.returns["n1"] = &Return{Lasting: wholeTest}
			c.apply("n1")
		}},
		{"the router is replaced", func() {
			c.run(lab.Router, "ip link set eth0 address 02:00:00:00:09:01")
			c.owned("n1")                                                // the new router does not know its neighbors
			c.run("n1", "nft flush set netdev herald-return alive-hops") // as after five seconds
			others()
		}},
	} {
		for _, a := range vips {
			s, err := c.open(lab.Remote, a)
			if err != nil {
				t.Fatalf("before %s: %v", now.happens, err)
			}
			if now.do(); s.speak() != nil {
				t.Errorf("%s: the client receives nothing from %s", now.happens, a)
			}
		}
	}
}

func TestAnswersOfOtherNodesLeaveByTheWayRequestsCame(t *testing.T) {
	c := newTwoNetworks(t)
	set := steering.Set{Nodes: []steering.Node{{Name: "n1"}, {Name: "n2"}}}
	steer := func(n string) {
		t.Helper()
		c.in(n, func() error {
			return errors.Join((&Driver{Lasting: wholeTest}).Apply(c.table(n, set)), c.returns[n].Apply(c.table(n, set)))
		})
	}
	steer("n1")
	steer("n2")
	on := map[string][]session{}
	for range 10 {
		for _, a := range vips {
			s, err := c.open(lab.Remote, a)
			if err != nil {
				t.Fatal(err)
			}
			on[s.node] = append(on[s.node], s)
		}
	}
	if len(on) < 2 {
		t.Fatal("one node serves all connections")
	}
	speak := func(when string) {
		for n, all := range on {
			for _, s := range all {
				if err := s.speak(); err != nil {
					t.Errorf("%s: a client receives nothing from %s: %v", when, n, err)
				}
			}
		}
	}
	speak("the entry node is alive")
	if err := c.Cut(t.Context(), "n1"); err != nil {
		t.Fatal(err)
	}
	delete(on, "n1")
	set.Nodes = set.Nodes[1:]
	steer("n2")
	c.owned("n2")
	c.run("n2", "nft flush set netdev herald-return alive-hops") // as after five seconds
	if err := c.reach(lab.Remote); err != nil {
		t.Error(err)
	}
	speak("the entry node is dead")
}

// The speaker still names an interface that has become the port of a bridge. Answers would go back and forth between the two.
func TestPortOfABridgeIsNoWay(t *testing.T) {
	c := newTwoNetworks(t)
	c.run("n1", "ip link add br0 type bridge; ip link set eth0 master br0")
	if c.apply("n1"); len(c.returns["n1"].Interfaces()) > 0 {
		t.Errorf("answers leave by %v, want no rules", c.returns["n1"].Interfaces())
	}
}
