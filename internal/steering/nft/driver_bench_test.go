package nft

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"heraldlb.io/herald/e2etest/lab"
	"heraldlb.io/herald/e2etest/nettest"
	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/steering"
	"heraldlb.io/herald/internal/steering/rules"
)

// BenchmarkApply measures the cost of 2,000 Services, a tenth of which have the policy Local: to create the tables, to
// change one Service, and to remove a dead node from all.
func BenchmarkApply(b *testing.B) {
	nettest.NeedNamespaces(b)
	hosts, err := lab.NewHosts(b.Context(), lab.Options{Nodes: 3})
	if err != nil {
		b.Fatal(err)
	}
	defer hosts.Close()
	table := func(changed int, nodes ...string) steering.Table {
		t := steering.Table{Self: "n1", Nodes: []string{"n1", "n2", "n3"}, Sets: map[string]steering.Set{}, Addresses: map[netip.Addr]string{}}
		l := steering.Link{Interface: "eth0", MAC: network.MACFrom(hosts.Host("n1").MAC)}
		for _, n := range nodes[1:] {
			l.Peers = append(l.Peers, steering.Peer{Node: n, MAC: network.MACFrom(hosts.Host(n).MAC), HasIPv4: true, HasIPv6: true})
		}
		t.Links, t.Searches = []steering.Link{l}, []steering.Search{{Ask: nodes[1:]}}
		for i := range 2000 {
			set := steering.Set{}
			for j, n := range nodes {
				set.Nodes = append(set.Nodes, steering.Node{Name: n})
				if i%10 == 0 { // pods are spread in many ways
					set.Nodes[j].Weight = 1 + (i/10>>j)%8
				}
			}
			if i == changed {
				set.Nodes[0].Weight = 9
			}
			t.Sets[set.Name()] = set
			addr := netip.AddrFrom4([4]byte{198, 18, byte(i >> 8), byte(i)})
			t.Addresses[addr], t.Searches[0].Addresses = set.Name(), append(t.Searches[0].Addresses, addr)
		}
		return t
	}
	all, one, less := table(-1, "n1", "n2", "n3"), table(10, "n1", "n2", "n3"), table(-1, "n1", "n2")
	err = hosts.InNet("n1", func() error {
		d := &Driver{Lasting: wholeTest}
		defer d.Remove()
		var first, change, avoided, death time.Duration
		rounds := 0
		for b.Loop() {
			for _, step := range []struct {
				t    steering.Table
				took *time.Duration
			}{{all, &first}, {one, &change}, {all, new(time.Duration)}, {less, &death}} {
				began := time.Now()
				if step.took == &death { // as Apply begins. From then on, packets go to other nodes
					if err := d.applier.Amend(rules.Bypass(d.tables[0], all, less)); err != nil {
						return err
					}
					avoided += time.Since(began)
				}
				if err := d.Apply(step.t); err != nil {
					return err
				}
				*step.took += time.Since(began)
			}
			if err := d.Remove(); err != nil {
				return err
			}
			rounds++
		}
		b.ReportMetric(float64(first.Milliseconds())/float64(rounds), "ms/all")
		b.ReportMetric(float64(change.Microseconds())/1000/float64(rounds), "ms/change")
		b.ReportMetric(float64(avoided.Microseconds())/1000/float64(rounds), "ms/death")
		b.ReportMetric(float64(death.Milliseconds())/float64(rounds), "ms/death-tidied")
		b.ReportMetric(float64(len(all.Sets)), "sets")
		return nil
	})
	if err != nil {
		b.Fatal(err)
	}
}

// BenchmarkApplyInALargeCluster measures the cost of 100 nodes that serve an address together: to create the tables, to drain a node, and to remove a
// dead one.
func BenchmarkApplyInALargeCluster(b *testing.B) {
	c := newCluster(b)
	table := func(alive, serving int) steering.Table {
		t := steering.Table{Self: "n001", Links: []steering.Link{{Interface: "eth0", MAC: c.mac("n1")}}}
		var set steering.Set
		for i := range 100 {
			name := fmt.Sprintf("n%03d", i+1)
			t.Nodes = append(t.Nodes, name)
			if i > 0 && i < alive {
				t.Links[0].Peers = append(t.Links[0].Peers, steering.Peer{Node: name, MAC: network.MAC{2, 5: byte(i)}, HasIPv4: true, HasIPv6: true})
			}
			if i < serving {
				set.Nodes = append(set.Nodes, steering.Node{Name: name})
			}
		}
		t.Sets, t.Addresses = map[string]steering.Set{set.Name(): set}, map[netip.Addr]string{vips[0]: set.Name(), vips[1]: set.Name()}
		t.Searches = []steering.Search{{Addresses: vips, Ask: t.Nodes[1:alive]}}
		return t
	}
	took, d := map[string]time.Duration{}, c.drivers["n1"]
	for b.Loop() {
		for _, step := range []struct {
			unit           string
			alive, serving int
		}{{"ms/all", 100, 100}, {"ms/drain", 100, 99}, {"ms/death", 99, 99}} {
			t, began := table(step.alive, step.serving), time.Now()
			c.in("n1", func() error { return d.Apply(t) })
			took[step.unit] += time.Since(began)
		}
		c.in("n1", d.Remove)
	}
	for unit, sum := range took {
		b.ReportMetric(sum.Seconds()*1000/float64(b.N), unit)
	}
}
