package nft

import (
	"maps"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"heraldlb.io/herald/internal/steering"
)

// amends lets some nodes serve TCP, and changes only these addresses in the rules of each node.
func (c *cluster) amends(serving ...string) {
	c.Helper()
	var set steering.Set
	for _, n := range serving {
		set.TCP = append(set.TCP, steering.Node{Name: n, Weight: 1})
	}
	c.set, c.setName = set, set.Name()
	for _, n := range c.nodes {
		t := c.table(n)
		t.Amended, t.Changed = true, vips
		c.in(n, func() error { return c.drivers[n].Apply(t) })
	}
}

func TestConnectionsFollowPodsAndSurviveThat(t *testing.T) {
	c := newCluster(t)
	c.owned("n1")
	c.steers("n1")
	var all []*conn
	for _, nodes := range [][]string{{"n1", "n2"}, {"n1", "n2", "n3"}, {"n3"}, {"n2", "n3"}} {
		c.amends(nodes...)
		conns := c.connect(60)
		if got := slices.Sorted(maps.Keys(spread(conns))); !slices.Equal(got, nodes) {
			t.Errorf("new connections are served by %v, want %v", spread(conns), nodes)
		}
		all = append(all, conns...)
		c.alive("pods have moved", all)
	}
	if c.drivers["n1"].amended == 0 {
		t.Error("the whole tables were written")
	}
}

func TestChangeAfterAFlushWritesAllRules(t *testing.T) {
	c := newCluster(t)
	c.owned("n1")
	c.amends("n1")
	c.in("n1", func() error { return exec.Command("nft", "flush", "ruleset").Run() })
	c.forwards("n1")
	c.amends("n2")
	if got := spread(c.connect(10)); got["n2"] != 10 {
		t.Errorf("connections are served by %v, want n2", got)
	}
}

func TestUnusedBucketsDoNotPileUp(t *testing.T) {
	c := newCluster(t)
	table := c.table("n1").Clone()
	table.Amended, table.Changed = true, vips[:1]
	c.in("n1", func() error {
		for round := range 60 {
			set := steering.Set{TCP: []steering.Node{{Name: "n1", Weight: 1}, {Name: "n2", Weight: 10 + round}}}
			table.Put(steering.Entries{vips[0]: {Set: set}})
			if err := c.drivers["n1"].Apply(table); err != nil {
				return err
			}
		}
		listing, err := exec.Command("nft", "list", "map", "netdev", "herald", "buckets-48").Output()
		if groups := strings.Count(string(listing), " . 0 : "); groups == 0 || groups > 20 {
			t.Errorf("one address has left the buckets of %d groups", groups)
		}
		return err
	})
}
