package steering

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

func numbered(n int) (out []Node) {
	for i := range n {
		out = append(out, Node{Name: fmt.Sprint("n", i+1)})
	}
	return out
}

// shares counts the buckets of each node.
func shares(ns []Node) map[string]int {
	out := map[string]int{}
	for _, i := range Serving(ns) {
		out[ns[i].Name]++
	}
	return out
}

func TestEachNodeServesItsShare(t *testing.T) {
	for n, most := range map[int]float64{2: 1.05, 3: 1.1, 7: 1.25, 30: 1.6} {
		for name, got := range shares(numbered(n)) {
			if mean := float64(Buckets) / float64(n); float64(got) > most*mean {
				t.Errorf("of %d nodes %s serves %d buckets, the mean is %.0f", n, name, got, mean)
			}
		}
	}
	got := shares([]Node{{"a", 30}, {"b", 10}})
	if share := float64(got["a"]) / float64(got["a"]+got["b"]); share < 700./1024 || share > 830./1024 {
		t.Errorf("a node with three quarters of the pods serves %.2f of the buckets", share)
	}
}

func TestOnlyTheBucketsOfAChangedNodeMove(t *testing.T) {
	all := numbered(9)
	before := Serving(all)
	for gone := range all {
		left := slices.Delete(slices.Clone(all), gone, gone+1)
		for b, i := range Serving(left) {
			if was := all[before[b]].Name; was != left[i].Name && was != all[gone].Name {
				t.Fatalf("%s leaves, and bucket %d of %s goes to %s", all[gone].Name, b, was, left[i].Name)
			}
		}
	}
	more := slices.Clone(all)
	more[3].Weight = 5
	for b, i := range Serving(more) {
		if more[i].Name != all[before[b]].Name && i != 3 {
			t.Fatalf("%s gets more pods, and bucket %d goes to %s", more[3].Name, b, more[i].Name)
		}
	}
}

func TestTheOrderOfNodesDoesNotMatter(t *testing.T) {
	ns := numbered(5)
	want := Serving(ns)
	rand.Shuffle(len(ns), func(i, j int) { ns[i], ns[j] = ns[j], ns[i] })
	for b, i := range Serving(ns) {
		if ns[i].Name != numbered(5)[want[b]].Name {
			t.Fatalf("bucket %d is served by %s", b, ns[i].Name)
		}
	}
}

func BenchmarkServing(b *testing.B) {
	ns := numbered(200)
	for b.Loop() {
		Serving(ns)
	}
}
