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

func TestFewNodesGetEvenSharesOfFewBuckets(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		nodes, weights := numbered(1+random.IntN(fewNodes)), 0
		for i := range nodes {
			nodes[i].Weight = 1 + random.IntN(1+random.IntN(3))
			weights += nodes[i].Weight
		}
		serving, got := Evenly(nodes), make([]int, len(nodes))
		for _, i := range serving {
			got[i]++
		}
		for i, n := range nodes {
			if share := float64(len(serving)*n.Weight) / float64(weights); got[i] == 0 || float64(got[i]) > share+1 {
				t.Fatalf("%v get %v of the buckets", nodes, got)
			}
		}
		shuffled := slices.Clone(nodes)
		random.Shuffle(len(nodes), func(i, j int) { shuffled[i], shuffled[j] = shuffled[j], shuffled[i] })
		for b, i := range Evenly(shuffled) {
			if shuffled[i] != nodes[serving[b]] {
				t.Fatalf("bucket %d of %v depends on their order", b, nodes)
			}
		}
	}
	if got := len(Evenly(numbered(3))); got != fewestBuckets {
		t.Errorf("three nodes have %d buckets", got)
	}
}

// A connection whose bucket moves is searched for as long as it lasts.
func TestFewBucketsMoveLittleMoreThanTheyMust(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for _, count := range []int{2, 3, 4, 5, 8, 15} {
		const rounds = 200
		moved := 0.0
		for range rounds {
			var more []Node
			for _, i := range random.Perm(100)[:count+1] {
				more = append(more, Node{Name: fmt.Sprint("n", i)})
			}
			before, after := Evenly(more[:count]), Evenly(more)
			for b := range before {
				if before[b] != after[b] {
					moved += 1 / float64(len(before)*rounds)
				}
			}
		}
		if least := 1 / float64(count+1); moved > least+0.15 {
			t.Errorf("a node joins %d others, and %.2f of the buckets move: %.2f must", count, moved, least)
		}
	}
}
