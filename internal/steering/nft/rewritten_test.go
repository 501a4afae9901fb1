package nft

import (
	"context"
	"net/netip"
	"sync"
	"testing"

	"heraldlb.io/herald/e2etest/lab"
	"heraldlb.io/herald/e2etest/wait"
	"heraldlb.io/herald/internal/steering"
)

// rewritesPorts makes the switch change the source port of packets that nodes pass on, except for probes.
func (c *cluster) rewritesPorts() {
	c.Helper()
	c.nft(lab.Switch, `table bridge host { chain ports { type filter hook prerouting priority 0
		iifname n1 tcp dport 80 tcp sport set 1001; iifname n2 tcp dport 80 tcp sport set 1002; }; }`)
}

func TestSearchFindsANetworkThatRewritesPorts(t *testing.T) {
	c := newCluster(t)
	c.owned("n1")
	c.steers()
	conns := c.connect(10)
	c.rewritesPorts()
	c.owned("n2")
	c.expect("reset", "the address has moved", conns)
	c.in("n2", func() error { return c.drivers["n2"].Apply(c.table("n2").Withhold()) })
	if got := c.probe("n2").Fault; got != steering.Rewritten("n2") {
		t.Errorf("the node has stepped back, and its probes show %+v", got)
	}
	c.drivers["n2"] = &Driver{Lasting: wholeTest}
	c.steers()
	c.probesReturn("after a restart of the container", "n2")
}

func TestRepeatedSYNFindsANetworkThatRewritesPorts(t *testing.T) {
	c := newCluster(t)
	c.owned("n1")
	c.steers("n2")
	c.nft(lab.Client, `table inet lossy { set seen { type inet_service; flags dynamic; }
		chain in { type filter hook input priority 0; tcp dport 1001 drop; tcp flags syn tcp dport != @seen drop; }
		chain out { type filter hook output priority 0; ct state established tcp flags syn add @seen { tcp sport }; }; }`)
	c.connect(len(vips))
	c.probesReturn("after SYNs were repeated because their answers were lost", "n2")

	c.rewritesPorts()
	ctx, cancel := context.WithCancel(t.Context())
	var client sync.WaitGroup
	defer client.Wait()
	defer cancel()
	client.Go(func() { c.hosts.Dialer(lab.Client)(ctx, "tcp", netip.AddrPortFrom(vips[0], 80).String()) })
	wait.For(t, "n2 has seen it", func() bool { return c.probe("n2").Fault == steering.Rewritten("n2") })
}
