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

// No speaker runs here, so only a kernel that has the address answers.
func TestKernelDoesNotRouteThePingsThatTheSpeakerAnswers(t *testing.T) {
	for _, addr := range vips {
		c := newCluster(t)
		c.owned("n1")
		c.nft("n1", `table inet seen { counter routed {}; chain through { type filter hook forward priority 0
			icmp type echo-request counter name routed; icmpv6 type echo-request counter name routed; }; }`)
		ping := func(answered []netip.Addr, patience time.Duration) (replies, isRouted bool) {
			table := c.table("n1")
			table.Pinged = answered
			c.in("n1", func() error { return c.drivers["n1"].Apply(table) })
			c.in(lab.Client, func() error {
				ctx, cancel := context.WithTimeout(t.Context(), patience)
				defer cancel()
				replies = probe.Ping(ctx, addr) == nil
				return nil
			})
			c.in("n1", func() error {
				counter, err := exec.Command("nft", "reset counter inet seen routed").Output()
				isRouted = !strings.Contains(string(counter), "packets 0 ")
				return err
			})
			return replies, isRouted
		}
		c.in("n1", exec.Command("sysctl", "net.ipv6.conf.all.forwarding=1").Run)
		if _, isRouted := ping(nil, time.Second); !isRouted {
			t.Errorf("pings of %s are dropped although the speaker does not answer them", addr)
		}
		if _, isRouted := ping(vips, time.Second); isRouted {
			t.Errorf("pings of %s are routed although the speaker answers them", addr)
		}
		c.in("n1", exec.Command("ip", "address", "add", addr.String(), "dev", "lo").Run) // as kube-proxy does in mode IPVS
		if replies, _ := ping(vips, 5*time.Second); !replies {
			t.Errorf("the kernel has %s, and does not answer", addr)
		}
	}
}
