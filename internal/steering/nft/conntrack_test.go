package nft

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/vishvananda/netlink"

	"heraldlb.io/herald/e2etest/lab"
	"heraldlb.io/herald/e2etest/probe"
	"heraldlb.io/herald/e2etest/wait"
	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/steering"
	"heraldlb.io/herald/internal/steering/conntrack"
)

func TestConnectionsAreCountedAndUnansweredOnesAreRemoved(t *testing.T) {
	c := newCluster(t)
	c.owned("n1")
	table := steering.Table{Addresses: map[netip.Addr]string{vips[0]: steering.EntryNode, vips[1]: steering.EntryNode}}
	c.connect(6)
	c.sendsTo("n1", "n2")
	strays(t, c, 3, 82, ackPSH) // no Service has this port
	// A pod on a dead node.
	c.nft("n1", fmt.Sprintf("table ip dead { chain prerouting { type nat hook prerouting priority -101; ip daddr %s tcp dport 81 dnat to 192.0.2.250:80; }; }", vips[0]))
	c.in("n1", func() error { return os.WriteFile("/proc/sys/net/ipv4/ip_forward", []byte("1"), 0o644) })
	ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	if _, err := c.hosts.Dialer(lab.Client)(ctx, "tcp", netip.AddrPortFrom(vips[0], 81).String()); err == nil {
		t.Fatal("there is an answer")
	}
	c.in("n1", func() error {
		var unanswered conntrack.Unanswered
		for _, want := range []int{1, 1, 0} {
			open, err := conntrack.Count(table, network.AddressFilter{})
			if err != nil {
				return err
			}
			all, err := netlink.ConntrackTableList(netlink.ConntrackTable, netlink.FAMILY_V4)
			waiting := slices.DeleteFunc(all, func(f *netlink.ConntrackFlow) bool { return f.Forward.DstPort != 81 })
			if open != 6 || len(waiting) != want {
				t.Errorf("%d connections are open and %v wait, want 6 and %d", open, waiting, want)
			}
			if err := errors.Join(err, unanswered.Forget(table)); err != nil {
				return err
			}
		}
		return nil
	})
}

// A SYN goes to a pod of n1 that has just ended. The client repeats it after the address has moved, and n2 answers.
func TestUnansweredSYNOnAFormerOwnerLeavesNoClientHanging(t *testing.T) {
	const port = 20000
	c := newCluster(t)
	c.steers()
	c.owned("n1")
	older := c.connect(4)
	c.nft("n1", fmt.Sprintf("table ip ended { chain out { type filter hook output priority -300; tcp dport %d drop; }; }", port))
	c.in(lab.Client, func() error {
		d := net.Dialer{Timeout: 200 * time.Millisecond, LocalAddr: &net.TCPAddr{Port: port}}
		if _, err := d.Dial("tcp", netip.AddrPortFrom(vips[0], 80).String()); err == nil {
			return errors.New("the first SYN has an answer")
		}
		return nil
	})
	c.owned("n2")
	repeated := []*conn{c.dial(vips[0], 64, port)}
	c.in("n1", func() error {
		_, err := conntrack.Lingering(c.table("n1"))
		return err
	})

	c.search = func(_ string, s *steering.Search) { s.Ask = without(s.Ask, "n2") }
	c.steers()
	c.owned("n3")
	c.expect("reset", "n2 is no longer asked", repeated)
	c.expect("alive", "n1 has removed the SYN", older)
}

// The TCP connections began on another node, so this one has not seen their SYNs.
func TestOnlyFlowsWithoutAPodBeginAgain(t *testing.T) {
	c := newCluster(t)
	c.owned("n1")
	c.in("n1", func() error { return os.WriteFile("/proc/sys/net/ipv4/ip_forward", []byte("1"), 0o644) })
	// Port 81 has a pod that never answers. Port 82 has no rule.
	c.nft("n1", fmt.Sprintf("add rule ip pods prerouting ip daddr %s meta l4proto { tcp, udp } th dport 81 dnat to 192.0.2.250:8081", vips[0]))
	send := func(port uint16) {
		client, err := c.hosts.Dialer(lab.Client)(t.Context(), "udp", netip.AddrPortFrom(vips[0], port).String())
		if err != nil {
			t.Fatal(err)
		}
		defer client.Close()
		client.Write([]byte("?"))
		c.in(lab.Client, func() error { return probe.StrayACK(vips[0], 20000, port) })
	}
	portsWithFlows := func() (ports []uint16) {
		c.in("n1", func() error {
			all, err := netlink.ConntrackTableList(netlink.ConntrackTable, netlink.FAMILY_V4)
			for _, f := range all {
				if f.Forward.DstIP.Equal(vips[0].AsSlice()) && f.Forward.DstPort >= 81 && f.Forward.DstPort <= 82 {
					ports = append(ports, f.Forward.DstPort)
				}
			}
			return err
		})
		return ports
	}
	send(81)
	send(82)
	wait.For(t, "the kernel has all four flows", func() bool { return len(portsWithFlows()) == 4 })
	var unanswered conntrack.Unanswered
	for range 2 {
		c.in("n1", func() error { return unanswered.Forget(c.table("n1")) })
	}
	if left := portsWithFlows(); !slices.Equal(left, []uint16{81, 81}) {
		t.Errorf("the kernel keeps flows to the ports %v, want 81 for both TCP and UDP", left)
	}
}

// bothEnds opens a connection to port 81, which n1 serves.
func (c *cluster) bothEnds() (client, server net.Conn) {
	t := c.TB
	c.owned("n1")
	var listener net.Listener
	c.in("n1", func() (err error) {
		listener, err = net.Listen("tcp", ":8081")
		return err
	})
	defer listener.Close()
	c.nft("n1", fmt.Sprintf("add rule ip pods prerouting ip daddr %s tcp dport 81 dnat to %s:8081", vips[0], c.hosts.Host("n1").IPv4))
	client, err := c.hosts.Dialer(lab.Client)(t.Context(), "tcp", netip.AddrPortFrom(vips[0], 81).String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })
	server, err = listener.Accept()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { server.Close() })
	return client, server
}

// A client with a pool of connections does not look at them until it needs one.
func TestConnectionThatTheServerHasClosedCountsUntilTheClientKnows(t *testing.T) {
	c := newCluster(t)
	_, server := c.bothEnds()
	counts := func() (does bool) {
		c.in("n1", func() error {
			open, err := conntrack.Count(c.table("n1"), network.AddressFilter{})
			does = open > 0
			return err
		})
		return does
	}
	c.nft(lab.Client, "table inet lossy { chain in { type filter hook input priority 0; tcp flags fin drop; }; }")
	if server.Close(); !counts() {
		t.Error("the FIN is lost, and the connection does not count")
	}
	c.nft(lab.Client, "delete table inet lossy")
	wait.For(t, "the connection no longer counts", func() bool { return !counts() })
}

// A client that has closed its direction can still receive, so a drain waits for it.
func TestConnectionCountsUntilBothDirectionsAreClosed(t *testing.T) {
	c := newCluster(t)
	client, server := c.bothEnds()
	for _, step := range []struct {
		closes, reads net.Conn
		want          int
	}{{client, server, 1}, {server, client, 0}} {
		if err := step.closes.(*net.TCPConn).CloseWrite(); err != nil {
			t.Fatal(err)
		}
		if _, err := io.ReadAll(step.reads); err != nil {
			t.Fatal(err)
		}
		c.in("n1", func() error {
			open, err := conntrack.Count(c.table("n1"), network.AddressFilter{})
			if open != step.want {
				t.Errorf("%s has closed its direction, and %d connections are open, want %d", step.closes.LocalAddr(), open, step.want)
			}
			return err
		})
	}
	c.in("n1", func() error { // the node gets no connections any more, and forgets the closed one
		lingering, err := conntrack.Lingering(c.table("n1"))
		all, failed := netlink.ConntrackTableList(netlink.ConntrackTable, netlink.FAMILY_V4)
		if lingering.MayHave(vips[0]) || slices.ContainsFunc(all, func(f *netlink.ConntrackFlow) bool { return f.Forward.DstPort == 81 }) {
			t.Errorf("the closed connection lingers: %t, and the kernel has %v", lingering.MayHave(vips[0]), all)
		}
		return errors.Join(err, failed)
	})
}
