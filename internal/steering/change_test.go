package steering

import (
	"maps"
	"math/rand/v2"
	"net/netip"
	"reflect"
	"testing"
)

func randomEntry(random *rand.Rand) *Entry {
	maybe := func() bool { return random.IntN(2) == 0 }
	if random.IntN(4) == 0 {
		return nil
	}
	e := &Entry{UDP: maybe(), Served: maybe(), Pinged: maybe(), Routed: maybe()}
	if maybe() {
		e.Set.TCP = []Node{{"n1", random.IntN(1000)}}
	}
	if maybe() {
		e.Search.Ask, e.Search.Last = []string{"n2", "n3"}[:1+random.IntN(2)], []string{"", "n4"}[random.IntN(2)]
	}
	if maybe() {
		e.FlowSearch.Ask = []string{"n2"}
	}
	if maybe() {
		e.Kept = &Pods{Listed: []netip.Addr{netip.IPv6Loopback()}}
	}
	return e
}

func TestTableSaysWhatWasPutLast(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	var table Table
	all := Entries{}
	for range 2000 {
		some := Entries{}
		for range 1 + random.IntN(1+random.IntN(12)) {
			some[netip.AddrFrom4([4]byte{192, 0, 2, byte(random.IntN(20))})] = randomEntry(random)
		}
		clone, before := table.Clone(), maps.Clone(all)
		table.Put(some)
		maps.Copy(all, some)
		for addr, want := range all {
			if got := table.Entry(addr); !reflect.DeepEqual(got, want) {
				t.Fatalf("%s has %+v, want %+v", addr, got, want)
			}
			if got := clone.Entry(addr); !reflect.DeepEqual(got, before[addr]) {
				t.Fatalf("in an earlier clone, %s has %+v, want %+v", addr, got, before[addr])
			}
		}
		if len(table.Sets) > 50 || len(table.Searches) > 4 {
			t.Fatalf("20 addresses have left %d sets and %d searches", len(table.Sets), len(table.Searches))
		}
	}
}

// With a set, the rules look at each packet that arrives.
func TestLastSetGoesWithItsAddress(t *testing.T) {
	var table Table
	addr := netip.MustParseAddr("192.0.2.1")
	table.Put(Entries{addr: {Set: Set{Nodes: numbered(2)}}, addr.Next(): {}})
	if table.Put(Entries{addr: nil}); len(table.Sets) > 0 {
		t.Errorf("the sets are %v", table.Sets)
	}
}
