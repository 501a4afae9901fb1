package nft

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/e2etest/lab"
	"heraldlb.io/herald/e2etest/nettest"
	"heraldlb.io/herald/internal/steering"
)

// These tests ask what the return path can make worse.

// withoutFirewalls makes both routers forward all answers, so that clients are served without a return path too.
func (c twoNetworks) withoutFirewalls() {
	c.Helper()
	c.run(lab.Router, "nft flush ruleset")
	c.run(lab.Gateway, "nft flush ruleset")
}

// A speaker tries the address of another node, after its own node has served clients behind a router.
func TestAnswersForTheNodeItselfAreNotRelayed(t *testing.T) {
	c := newTwoNetworks(t)
	c.apply("n1")
	if err := c.reach(lab.Remote); err != nil {
		t.Fatal(err)
	}
	for _, a := range vips {
		c.run("n1", fmt.Sprintf("ip neigh replace %s lladdr %s dev eth0 nud permanent", a, c.Host("n2").MAC))
	}
	if err := c.reach("n1"); err != nil {
		t.Errorf("n1 does not reach the address on n2: %v", err)
	}
}

func TestReturnPathStepsBackIfTheKernelSkipsAWrite(t *testing.T) {
	for _, endsRule := range []bool{false, true} {
		t.Run(fmt.Sprintf("the rule ends there: %t", endsRule), func(t *testing.T) {
			c := newTwoNetworks(t)
			c.withoutFirewalls()
			c.apply("n1")
			if err := c.reach(lab.Remote); err != nil { // n1 now knows its router, so that probes do not wait for it
				t.Fatal(err)
			}
			apply := func() (fault steering.Fault) {
				c.in("n1", func() error {
					c.returns["n1"].probed = time.Time{}
					if err := c.returns["n1"].Apply(c.table("n1", steering.Set{})); !errors.As(err, &fault) {
						return err
					}
					return nil
				})
				return fault
			}
			c.in("n1", func() error { return skipWrites(nettest.MACWrites, endsRule) })
			if got := apply(); got.Reason != v1beta1.ReasonKernelSkipsWrites || len(c.returns["n1"].Interfaces()) > 0 {
				t.Errorf("the fault is %+v, and answers leave by %v", got, c.returns["n1"].Interfaces())
			}
			if err := c.reach(lab.Remote); err != nil {
				t.Errorf("answers do not follow the routes: %v", err)
			}
			c.run("n1", "nft delete table netdev herald-return")
			if got := apply(); got.Exists() || len(c.returns["n1"].Interfaces()) != 2 {
				t.Errorf("with working rules, the fault is %+v, and answers leave by %v", got, c.returns["n1"].Interfaces())
			}
		})
	}
}

// withJumboDefaultRoute gives the way from n1 to the remote client by the default route an MTU of 9000.
func (c twoNetworks) withJumboDefaultRoute() {
	c.Helper()
	c.run(lab.Switch, "ip link set n1-mgmt mtu 9000; ip link set gateway-mgmt mtu 9000")
	c.run("n1", "ip link set mgmt0 mtu 9000")
	c.run(lab.Gateway, "ip link set mgmt0 mtu 9000; ip link set eth1 mtu 9000")
	c.run(lab.Remote, "ip link set eth1 mtu 9000")
}

// download sends a megabyte from the server to the client.
func (s session) download() error {
	const size = 1 << 20
	go s.server.Write(make([]byte, size))
	if err := s.client.SetReadDeadline(time.Now().Add(5 * time.Second)); err != nil {
		return err
	}
	_, err := io.CopyN(io.Discard, s.client, size)
	return err
}

func (c twoNetworks) downloads(when string) {
	c.Helper()
	for _, a := range vips {
		s, err := c.open(lab.Remote, a)
		if err == nil {
			err = s.download()
		}
		if err != nil {
			c.Errorf("%s, a download from %s: %v", when, a, err)
		}
	}
}

func TestSegmentsThatDoNotFitFollowTheRoutes(t *testing.T) {
	c := newTwoNetworks(t)
	c.withJumboDefaultRoute()
	c.apply("n1")
	c.downloads("with firewalls, and a client whose segments fit")

	c.withoutFirewalls()
	c.run(lab.Remote, "ip link set eth0 mtu 9000")
	c.run(lab.Router, `nft 'add table inet small; add chain inet small forward { type filter hook forward priority 0; };
		add rule inet small forward tcp sport 80 drop'`) // virtual links carry large segments that a cable would not
	c.downloads("with a client that accepts larger segments")
}

func TestDatagramsThatDoNotFitFollowTheRoutes(t *testing.T) {
	c := newTwoNetworks(t)
	c.withJumboDefaultRoute()
	c.withoutFirewalls()
	h := c.Host("n1")
	c.run("n1", fmt.Sprintf(`nft add rule ip pods prerouting ip daddr %s udp dport 53 dnat to %s:5353
		nft add rule ip6 pods prerouting ip6 daddr %s udp dport 53 dnat to [%s]:5353`, vips[0], h.IPv4, vips[1], h.IPv6))
	c.apply("n1")
	for i, own := range []netip.Addr{h.IPv4, h.IPv6} {
		var server *net.UDPConn
		c.in("n1", func() (err error) {
			server, err = net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.AddrPortFrom(own, 5353)))
			return err
		})
		defer server.Close()
		client, err := c.Dialer(lab.Remote)(context.Background(), "udp", netip.AddrPortFrom(vips[i], 53).String())
		if err != nil {
			t.Fatal(err)
		}
		defer client.Close()
		deadline, buffer := time.Now().Add(5*time.Second), make([]byte, 1<<16)
		_, err = client.Write([]byte("question"))
		err = errors.Join(err, server.SetDeadline(deadline), client.SetDeadline(deadline))
		_, from, errRead := server.ReadFrom(buffer)
		if err := errors.Join(err, errRead); err != nil {
			t.Fatal(err)
		}
		for _, size := range []int{100, 4000, 9100} { // the last fragment of the last one would fit
			_, errWrite := server.WriteTo(make([]byte, size), from)
			if n, err := client.Read(buffer); n != size {
				t.Errorf("an answer of %d bytes from %s: %d arrive: %v", size, vips[i], n, errors.Join(errWrite, err))
			}
		}
	}
}

// steeredSession returns a connection that enters at n1 and is served by n2, and the set that does so.
func (c twoNetworks) steeredSession() (session, steering.Set) {
	c.Helper()
	set := steering.Set{Nodes: []steering.Node{{Name: "n2"}}}
	for _, n := range []string{"n1", "n2"} {
		c.in(n, func() error {
			return errors.Join((&Driver{Lasting: wholeTest}).Apply(c.table(n, set)), c.returns[n].Apply(c.table(n, set)))
		})
	}
	s, err := c.open(lab.Remote, vips[0])
	if err != nil {
		c.Fatal(err)
	}
	return s, set
}

func TestAnswersLeaveACircleOfHops(t *testing.T) {
	c := newTwoNetworks(t)
	s, _ := c.steeredSession()
	client := s.client.LocalAddr().(*net.TCPAddr)
	key := fmt.Sprintf("%d . %s . %s", client.Port, vips[0], client.IP)
	c.run("n1", fmt.Sprintf(`nft 'delete element netdev herald-return hops-tcp4-eth0 { %s };
		add element netdev herald-return hops-tcp4-eth0 { %[1]s timeout 1h : 0x%x }'`, key, []byte(c.Host("n2").MAC)))
	if err := s.speak(); err != nil {
		t.Errorf("n1 and n2 are each other's hop: %v", err)
	}
}

// The container of the entry node is removed. An answer that it tracked as a new connection would keep its kernel from
// resetting the client.
func TestAnswersAreNotSentToANodeWithoutRules(t *testing.T) {
	c := newTwoNetworks(t)
	c.withoutFirewalls()
	s, set := c.steeredSession()
	without := c.table("n2", set)
	without.Links[0].Peers[0].NoRelay = true
	c.in("n2", func() error { return c.returns["n2"].Apply(without) })
	c.in("n1", func() error { return errors.Join((&Driver{}).Remove(), c.returns["n1"].Remove()) })
	if err := s.speak(); err != nil {
		t.Errorf("the answer does not follow the routes of n2: %v", err)
	}
	if _, err := s.client.Read(make([]byte, 1)); err == nil || !strings.Contains(err.Error(), "reset") {
		t.Errorf("n1 does not know the connection, and the client learns: %v", err)
	}
}
