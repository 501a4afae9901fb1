package nft

import (
	"context"
	"fmt"
	"net/netip"
	"os/exec"
	"strings"
	"testing"
	"time"

	"heraldlb.io/herald/e2etest/lab"
	"heraldlb.io/herald/internal/steering"
	"heraldlb.io/herald/internal/steering/rules"
)

// rewritesPorts makes the switch change the source port of the IPv4 packets that nodes pass on, except for probes. It does
// so again when they come back.
func (c *cluster) rewritesPorts() {
	c.Helper()
	c.nft(lab.Switch, `table bridge host { chain ports { type filter hook prerouting priority 0; meta protocol ip6 accept
		iifname n1 tcp dport 80 tcp sport set 1001; iifname n2 tcp dport 80 tcp sport set 1002
		ip ttl 143-144 tcp dport 80 tcp sport set 1003; }; }`)
}

func TestRewrittenPacketsCostOnlyTheirClient(t *testing.T) {
	c := newCluster(t)
	c.owned("n1")
	c.steers()
	var changed, others []*conn
	for range several {
		both := c.connect(len(vips))
		changed, others = append(changed, both[0]), append(others, both[1])
	}
	c.rewritesPorts()
	c.owned("n2")
	c.expect("reset", "the address has moved", changed[:1])
	if c.probe("n2").Evidence != (steering.Evidence{}) {
		t.Error("one connection is enough to blame the network")
	}
	c.expect("reset", "the address has moved", changed[1:])
	if got := c.probe("n2"); !got.SawChanges || got.SawRewrite || got.Fault.Exists() {
		t.Errorf("after several connections of one client, the probes show %+v", got)
	}

	table := c.table("n2")
	table.RewrittenAt, table.NodeAddresses = "n2", []netip.Addr{c.hosts.Host(lab.Client).IPv4}
	c.in("n2", func() error { return c.drivers["n2"].Apply(table) })
	c.alive("while the network is blamed", others)
	c.in("n2", func() error {
		saw, err := c.drivers["n2"].evidence(table)
		if saw.SawChanges {
			t.Error("packets with the address of a node count")
		}
		return err
	})
	c.in("n2", func() error {
		evidence, err := exec.Command("nft", "list set ip herald "+rules.Changed).Output()
		if strings.Count(string(evidence), "timeout 1h expires") < several {
			t.Errorf("the evidence does not expire: %s", evidence)
		}
		return err
	})
	c.nft("n2", "flush set ip herald "+rules.Changed)
	if c.probe("n2").SawChanges {
		t.Error("the verdict outlasts its evidence")
	}
}

func TestOnlySeveralClientsMakeAllNodesBlameTheNetwork(t *testing.T) {
	c := newCluster(t)
	c.owned("n1")
	c.steers()
	var conns []*conn // of a different client each
	for i := range several {
		client := fmt.Sprint("192.0.2.", 61+i)
		c.in(lab.Client, func() error { return exec.Command("ip", "address", "add", client+"/32", "dev", "eth0").Run() })
		c.nft(lab.Client, fmt.Sprintf("table ip client%d { chain out { type nat hook postrouting priority %d; snat to %s; }; }", i, 100-i, client))
		conns = append(conns, c.connect(1)...)
	}
	c.rewritesPorts()
	c.owned("n2")
	for i := range conns {
		c.expect("reset", "the address has moved", conns[i:i+1])
		if got := c.probe("n2").SawRewrite; got != (i+1 == several) {
			t.Errorf("after the packets of %d clients, all nodes are to blame the network: %v", i+1, got)
		}
	}
	c.in("n2", func() error {
		evidence, err := exec.Command("nft", "list set ip herald "+rules.ChangedClients).Output()
		if strings.Count(string(evidence), "timeout 1h expires") != several {
			t.Errorf("the evidence does not expire: %s", evidence)
		}
		return err
	})
}

func TestEntryNodeServesAClientWhosePacketsAreRewritten(t *testing.T) {
	c := newCluster(t)
	c.owned("n1")
	c.steers("n2")
	servedBy := func(story, ipv4, ipv6 string) {
		t.Helper()
		if both := c.connect(len(vips)); both[0].node != ipv4 || both[1].node != ipv6 {
			t.Errorf("%s: %s serves IPv4, and %s IPv6", story, both[0].node, both[1].node)
		}
	}
	c.nft(lab.Client, `table inet lossy { set seen { type inet_service; flags dynamic; }
		chain in { type filter hook input priority 0; tcp dport 1001 drop; tcp flags syn tcp dport != @seen drop; }
		chain out { type filter hook output priority 0; ct state established tcp flags syn add @seen { tcp sport }; }; }`)
	servedBy("SYNs are repeated because their answers are lost", "n2", "n2")

	c.rewritesPorts()
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	first, err := c.hosts.Dialer(lab.Client)(ctx, "tcp", netip.AddrPortFrom(vips[0], 80).String())
	if err != nil {
		t.Fatal(err)
	}
	first.Close()
	c.nft(lab.Client, "delete table inet lossy")
	servedBy("the network changes IPv4", "n1", "n2")
	exempt := c.connect(1)

	c.nft("n1", "flush set netdev herald exempt4")
	c.alive("after the entry node has forgotten the client", exempt)

	before, table := c.connect(len(vips)), c.table("n1")
	table.RewrittenAt = "n2"
	c.in("n1", func() error { return c.drivers["n1"].Apply(table) })
	servedBy("the network is blamed", "n1", "n1")
	c.alive("after that", before)
}
