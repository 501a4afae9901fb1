package nft

import (
	"fmt"
	"net"
	"os"
	"slices"
	"testing"

	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/steering"
)

// lostPaths probes the paths from n3 to the other nodes on an interface.
func (c *cluster) lostPaths(on string) (lost []steering.Path) {
	c.Helper()
	var paths []steering.Path
	for _, node := range without(c.nodes, "n3") {
		for _, v4 := range []bool{true, false} {
			paths = append(paths, steering.Path{Subnet: steering.Subnet{Interface: on, IPv4: v4}, Node: node})
		}
	}
	c.in("n3", func() (err error) {
		lost, err = c.drivers["n3"].ProbePaths(c.table("n3"), paths)
		return err
	})
	return slices.DeleteFunc(paths, func(p steering.Path) bool { return !slices.Contains(lost, p) })
}

func TestHolderThatSendsNothingBackIsFoundAndSkipped(t *testing.T) {
	c := newCluster(t)
	c.owned("n2")
	c.steers()
	conns := c.connect(10)
	if lost := c.lostPaths("eth0"); len(lost) > 0 {
		t.Errorf("all nodes have their rules, and probes are lost on %v", lost)
	}
	c.nft("n1", "flush ruleset")
	c.withoutPod("n1")
	table := c.table("n3")
	if table.Skipped = c.lostPaths("eth0"); fmt.Sprint(table.Skipped) != "[{{eth0 true} n1} {{eth0 false} n1}]" {
		t.Errorf("n1 has no rules, and probes are lost on %v", table.Skipped)
	}
	c.in("n3", func() error { return c.drivers["n3"].Apply(table) })
	c.owned("n3")
	c.expect("alive", "the address has moved", conns)

	c.in("n3", func() error {
		for node, want := range map[string]bool{"n1": false, "n2": true, "unknown": false} {
			for _, v4 := range []bool{true, false} {
				if path := (steering.Path{Subnet: steering.Subnet{IPv4: v4}, Node: node}); new(Driver).Asks(path) != want {
					t.Errorf("the next container would ask on %v: %t, want %t", path, !want, want)
				}
			}
		}
		return nil
	})
}

// The kernel gives each probe a random port, and remembers the ports of answers for seconds.
func TestAnswerOfAnEarlierRoundProvesNothing(t *testing.T) {
	c := newCluster(t)
	c.owned("n2")
	c.steers()
	c.in("n3", func() error { return os.WriteFile("/proc/sys/net/ipv4/ip_local_port_range", []byte("50000 50039"), 0) })
	for range 10 {
		c.lostPaths("eth0")
	}
	c.nft("n1", "flush ruleset")
	c.withoutPod("n1")
	if lost := c.lostPaths("eth0"); fmt.Sprint(lost) != "[{{eth0 true} n1} {{eth0 false} n1}]" {
		t.Errorf("n1 has no rules, and probes are lost on %v", lost)
	}
}

// The nodes share only their second network. IPv6 has no rp_filter.
func TestHolderThatWouldDropTheClientsPacketsSendsNoProbeBack(t *testing.T) {
	c := newCluster(t)
	for _, loose := range []string{"n2", "n3"} {
		c.in(loose, func() error { return os.WriteFile("/proc/sys/net/ipv4/conf/all/rp_filter", []byte("2"), 0) })
	}
	macs := map[string]network.MAC{}
	for _, n := range c.nodes {
		c.in(n, func() error {
			i, err := net.InterfaceByName("mgmt0")
			if err == nil {
				macs[n] = network.MACFrom(i.HardwareAddr)
			}
			return err
		})
	}
	for _, n := range c.nodes {
		table := c.table(n)
		table.Links = table.Links[:1]
		table.Links[0].MAC = macs[n]
		for i, p := range table.Links[0].Peers {
			table.Links[0].Peers[i].MAC = macs[p.Node]
		}
		c.in(n, func() error { return c.drivers[n].Apply(table) })
	}
	if lost := c.lostPaths("mgmt0"); fmt.Sprint(lost) != "[{{mgmt0 true} n1}]" {
		t.Errorf("only the filter of n1 is strict, and probes are lost on %v", lost)
	}
}
