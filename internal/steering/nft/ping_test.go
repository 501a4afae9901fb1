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
)

func TestKernelDoesNotRouteThePingsThatTheSpeakerAnswers(t *testing.T) {
	for _, addr := range vips {
		c := newCluster(t)
		c.owned("n1")
		c.nft("n1", `table inet seen { counter routed {}; chain through { type filter hook forward priority 0
			icmp type echo-request counter name routed; icmpv6 type echo-request counter name routed; }; }`)
		routes := func(answered []netip.Addr) (isRouted bool) {
			table := c.table("n1")
			table.Pinged = answered
			c.in("n1", func() error { return c.drivers["n1"].Apply(table) })
			c.in(lab.Client, func() error {
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				defer cancel()
				probe.Ping(ctx, addr) // no speaker replies
				return nil
			})
			c.in("n1", func() error {
				counter, err := exec.Command("nft", "reset counter inet seen routed").Output()
				isRouted = !strings.Contains(string(counter), "packets 0 ")
				return err
			})
			return isRouted
		}
		c.in("n1", exec.Command("sysctl", "net.ipv6.conf.all.forwarding=1").Run)
		if !routes(nil) {
			t.Errorf("pings of %s are dropped although the speaker does not answer them", addr)
		}
		if routes(vips) {
			t.Errorf("pings of %s are routed although the speaker answers them", addr)
		}
	}
}
