package steering

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"heraldlb.io/herald/api/v1beta1"
)

// defaultMemory is what Go may use of the default limit.
const defaultMemory = (256 << 20) / 10 * 9

// tenants has a Table whose Services each have pods on other nodes.
type tenants struct {
	Table
	last netip.Addr
	sets int
}

func (t *tenants) newSet(affinity bool) Set {
	t.sets++
	return Set{TCP: []Node{{Name: "n1"}, {Name: fmt.Sprint("n", t.sets+1)}}, ByClient: affinity}
}

// add adds Services, and returns their addresses. One has 12 buckets, or 1,024 with session affinity.
func (t *tenants) add(namespace string, services int, affinity bool) []netip.Addr {
	entries := Entries{}
	for range services {
		if t.last = t.last.Next(); !t.last.IsValid() {
			t.last = netip.MustParseAddr("10.0.0.1")
		}
		entries[t.last] = &Entry{Set: t.newSet(affinity), Namespace: namespace}
	}
	t.Put(entries)
	return entries.Addresses()
}

func refusedByNamespace(b Budget) map[string]int {
	out := map[string]int{}
	for _, namespace := range b.Refused() {
		out[namespace]++
	}
	return out
}

func TestNothingIsRefusedWhileAllBucketsFit(t *testing.T) {
	for story, c := range map[string]struct {
		memory   int64
		services int
		affinity bool
	}{
		"one namespace has all Services":    {defaultMemory, 10_000, false},
		"it has nearly all memory":          {defaultMemory, 300, true},
		"the limit was raised":              {4 * defaultMemory, 1000, true},
		"there is no limit":                 {1<<63 - 1, 1000, true},
		"a small cluster has a small limit": {16 << 20, 15, true},
	} {
		var all tenants
		all.add("shop", c.services, c.affinity)
		b := Budget{Memory: c.memory}
		if b.Divide(all.Table); b.Fault().Exists() {
			t.Errorf("%s: %v", story, b.Fault())
		}
	}
}

func TestEachNamespaceHasAShareOfTheBuckets(t *testing.T) {
	var all tenants
	all.add("greedy", 2000, true)
	all.add("many", 5000, false)
	all.add("few", 10, true)
	b := Budget{Memory: defaultMemory}
	b.Divide(all.Table)
	if refused := refusedByNamespace(b); len(refused) != 1 || refused["greedy"] > 1800 {
		t.Errorf("these are refused: %v, want only most of namespace greedy", refused)
	}
	if f := b.Fault(); f.Reason != v1beta1.ReasonShareExceeded || !strings.HasPrefix(f.Message, "namespace greedy exceeds") {
		t.Errorf("the fault is %+v", f)
	}

	all.add("second", 2000, true)
	b.Divide(all.Table)
	refused := refusedByNamespace(b)
	if difference := refused["greedy"] - refused["second"]; len(refused) != 2 || difference < -1 || difference > 1 {
		t.Errorf("these are refused: %v, want as many of namespace greedy as of second", refused)
	}
}

// All nodes serve such addresses, or the others stand in for a cordoned one.
func TestSharedBucketsCountOnce(t *testing.T) {
	var all tenants
	shared := all.newSet(true)
	for i := range 1000 {
		namespace := fmt.Sprint("team-", i)
		all.Put(Entries{all.add(namespace, 1, true)[0]: {Set: shared, Namespace: namespace}})
	}
	all.add("greedy", 1000, true)
	b := Budget{Memory: defaultMemory}
	if b.Divide(all.Table); len(refusedByNamespace(b)) != 1 {
		t.Errorf("addresses of %d namespaces are refused, want one", len(refusedByNamespace(b)))
	}
}

// Services come and go, and pods move. The kernel keeps the buckets of each change until it gets a whole Table.
func TestKernelNeverGetsMoreBucketsThanFit(t *testing.T) {
	var all tenants
	random, b := rand.New(rand.NewPCG(1, 2)), Budget{Memory: 1}
	modest := all.add("modest", 20, false)
	var greedy []netip.Addr
	var kernel []Set
	const changes = 1000
	wholes := 0
	for i := range changes {
		changed := Entries{}
		switch some := random.IntN(len(greedy) + 1); {
		case some == len(greedy):
			greedy = append(greedy, all.add("greedy", 1, true)...)
			changed[greedy[some]] = all.Entry(greedy[some])
		case i%50 == 0:
			changed[greedy[some]], greedy = nil, slices.Delete(greedy, some, some+1)
		case i%2 == 0:
			changed[greedy[some]] = &Entry{Set: all.newSet(true), Namespace: "greedy"}
		default:
			changed[modest[some%len(modest)]] = &Entry{Set: all.newSet(false), Namespace: "modest"}
		}
		all.Put(changed)
		written := changed.Addresses()
		if !b.Charge(all.Table, written) {
			b.Divide(all.Table)
			kernel, written = nil, slices.Collect(maps.Keys(all.Addresses))
			wholes++
		}
		all.Refused = b.Refused()
		for _, addr := range written {
			kernel = append(kernel, all.SetOf(addr))
		}
		if got := BucketsOf(kernel); got > leastRoom+leastRoom/8 {
			t.Fatalf("after change %d, the kernel has %d buckets", i, got)
		}
		for addr := range all.Refused {
			if all.Namespaces[addr] != "greedy" {
				t.Fatalf("after change %d, %s of namespace %q is refused", i, addr, all.Namespaces[addr])
			}
		}
	}
	if len(all.Refused) == 0 || wholes > changes/4 {
		t.Errorf("%d addresses are refused, and the kernel got %d whole Tables", len(all.Refused), wholes)
	}
}
