package nft

import (
	"context"
	"net/netip"
	"os/exec"
	"strings"
	"testing"
	"time"

	"heraldlb.io/herald/e2etest/lab"
	"heraldlb.io/herald/e2etest/probe"
	"heraldlb.io/herald/internal/steering"
)

// routesPing reports whether n1 routes a client's ping on when it has the rules for a Table.
func (c *cluster) routesPing(table steering.Table, addr netip.Addr) (isRouted bool) {
	c.Helper()
	c.owned("n1")
	c.in("n1", exec.Command("sysctl", "net.ipv6.conf.all.forwarding=1").Run)
	c.nft("n1", `table inet seen { counter routed {}; chain through { type filter hook forward priority 10
		icmp type echo-request counter name routed; icmpv6 type echo-request counter name routed; }; }`)
	defer c.nft("n1", "delete table inet seen")
	c.in("n1", func() error { return c.drivers["n1"].Apply(table) })
	c.in(lab.Client, func() error {
		ctx, cancel := context.WithTimeout(c.Context(), time.Second)
		defer cancel()
		probe.Ping(ctx, addr) // no speaker replies
		return nil
	})
	c.in("n1", func() error {
		counter, err := exec.Command("nft", "list counter inet seen routed").Output()
		isRouted = !strings.Contains(string(counter), "packets 0 ")
		return err
	})
	return isRouted
}

func TestKernelDoesNotRouteThePingsThatTheSpeakerAnswers(t *testing.T) {
	for _, addr := range vips {
		c := newCluster(t)
		table := c.table("n1")
		if !c.routesPing(table, addr) {
			t.Errorf("pings of %s are dropped although the speaker does not answer them", addr)
		}
		if table.Pinged = vips; c.routesPing(table, addr) {
			t.Errorf("pings of %s are routed although the speaker answers them", addr)
		}
	}
}

// kube-proxy translates no pings, so these stand for all packets on a node without its rules.
func TestNodeWithoutTheRulesOfKubeProxyDoesNotRouteItsOwnAddresses(t *testing.T) {
	for _, addr := range vips {
		c := newCluster(t)
		table := c.table("n1")
		if table.Flushed = true; !c.routesPing(table, addr) {
			t.Errorf("packets for %s are dropped although another node serves it", addr)
		}
		if table.Served = map[netip.Addr]bool{addr: true}; c.routesPing(table, addr) {
			t.Errorf("packets for %s are routed although no other node serves it", addr)
		}
		c.expect("alive", "the rules of kube-proxy are back, and the container has not noticed it", c.connect(4))
	}
}
