package serving

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"
	"time"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/steering"
)

// portUser is a node whose pods have connections to one server.
type portUser struct {
	speaker
	open network.PortRanges // as its kernel knows it
	used network.PortRanges
	told network.SourcePorts // the last that the others have heard
	has  bool                // the kernel has a table of this speaker
}

// Nodes join, leave, and restart their speakers, and hear of it at different times, while pods hold connections. Two nodes never have connections
// from the same range. When nothing happens any more, each range has a node.
func TestRangeOfPortsChangesHandsWhenItIsFree(t *testing.T) {
	for seed := range uint64(200) {
		r := rand.New(rand.NewPCG(seed, 0))
		nodes, now := map[string]*portUser{}, epoch
		known := func(u *portUser) (out []network.Member) { // the members as a node has heard of them
			for name, other := range nodes {
				m := alive(name, on("eth0", "192.0.2.0/24"))
				m.Health.Steers, m.Health.Ports = true, other.told
				m.Health.Interfaces[0].IPv4, m.Health.Interfaces[0].MAC = netip.AddrFrom4([4]byte{192, 0, 2, name[1]}), network.MAC{2, 5: name[1]}
				out = append(out, m)
			}
			return out
		}
		start := func(name string) *portUser {
			u := &portUser{speaker: newSpeaker(name), told: network.SourcePorts{Among: network.Unknown, ByAddress: true}}
			distribute(t, u.speaker, v1beta1.DistributionEntryNode)
			svc := anywhere(vip)
			svc.Egress, svc.Ports = v1beta1.EgressPreferred, []int32{443, 8080}
			u.SetService(shop, svc)
			return u
		}
		step := func(u *portUser) {
			var all []string
			for name := range nodes {
				all = append(all, name)
			}
			facts := nodeFacts(readyNode("n0"))
			for _, name := range all {
				facts[name] = facts["n0"]
			}
			if nodes["n0"] == nil {
				delete(facts, "n0")
			}
			u.SetNodes(facts)
			u.SetMembers(known(u))
			table, _ := u.Update(now)
			e, _ := u.Egress(table.Links, now)
			u.open, u.has = e.Open, true
		}
		check := func(what string) {
			t.Helper()
			for x, one := range nodes {
				for y, other := range nodes {
					if both := one.used.And(other.used); x < y && both.Len() > 0 {
						t.Fatalf("seed %d, %s: pods of %s and %s have connections from %d common ranges", seed, what, x, y, both.Len())
					}
				}
			}
		}
		any := func() *portUser { names := slices.Sorted(maps.Keys(nodes)); return nodes[names[r.IntN(len(names))]] }
		for i := range 3 {
			nodes[fmt.Sprint("n", i)] = start(fmt.Sprint("n", i))
		}
		next := 3
		for range 150 {
			now = now.Add(time.Second)
			u := any()
			switch r.IntN(12) {
			case 0: // a node joins
				if next < 8 {
					nodes[fmt.Sprint("n", next)] = start(fmt.Sprint("n", next))
					next++
				}
			case 1: // a speaker is restarted; its node goes on
				again := start(u.Self)
				again.open, again.used = u.open, u.used
				nodes[u.Self] = again
			case 2: // a node is deleted, and its connections end
				if len(nodes) > 2 {
					delete(nodes, u.Self)
				}
			case 3, 4: // some connections end
				for x := range u.used.All() {
					if r.IntN(2) == 0 {
						one := network.PortRanges{}
						one.Add(x)
						u.used = u.used.Without(one)
					}
				}
			case 5, 6:
				if u.has {
					u.SetPortsElsewhere(u.used.Without(u.open))
				}
			case 7, 8:
				u.told = u.SourcePorts()
			default:
				step(u)
			}
			for _, u := range nodes { // pods open connections all the time
				u.used = u.used.Or(u.open)
			}
			check("while nodes come and go")
		}
		for _, u := range nodes {
			u.used = network.PortRanges{}
		}
		settle := func() {
			for range 3 {
				for _, u := range nodes {
					step(u)
					u.SetPortsElsewhere(u.used.Without(u.open))
					u.told = u.SourcePorts()
				}
			}
			for _, u := range nodes {
				step(u)
			}
		}
		settle()
		count := 0
		for _, u := range nodes {
			count += u.ports.open.Len()
			u.used = u.open
		}
		if want := steering.UsableRanges(nil); count != want {
			t.Errorf("seed %d: in the end, %d nodes have %d ranges, want %d", seed, len(nodes), count, want)
		}
		last := start("n9")
		nodes["n9"] = last
		settle()
		if last.used = last.open; last.open.Len() < 5 {
			t.Errorf("seed %d: pods of the other nodes have connections from all their ranges, and a new node can use %d", seed, last.open.Len())
		}
		check("a node has joined")
	}
}
