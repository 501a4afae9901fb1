package steering

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"heraldlb.io/herald/internal/election"
)

// Buckets is the number of buckets. The share of a node differs from the mean by a twentieth with three nodes, and by a
// third with a hundred.
const Buckets = 1024

// weightedBuckets is their number for nodes with weights. There can be such a set for each Service, and the kernel's table has
// an entry for each bucket.
const weightedBuckets = Buckets / 4

// The numbers of buckets for [Evenly], and the most nodes for which they are used. A node gets at most a third more than its share.
const (
	fewestBuckets, fewestNodes = 12, 6
	fewBuckets, fewNodes       = 48, 16
)

// BucketCounts are all numbers of buckets that a set of nodes can have.
var BucketCounts = []int{fewestBuckets, fewBuckets, weightedBuckets, Buckets}

// maxWeight limits the effect of a weight, and the time that it takes.
const maxWeight = 64

// Node is a node that can serve an address.
type Node struct {
	Name string
	// Weight is its share relative to others, the number of its pods. It is 0 for all nodes of a set without weights.
	Weight int
}

func (n Node) weight() int { return min(max(n.Weight, 1), maxWeight) }

// Serving returns the serving node of each bucket, as an index into nodes, or nil without nodes. The order of the nodes
// does not matter. If a node is removed, only its buckets move. If one is added, only its share moves.
func Serving(nodes []Node) []int {
	if len(nodes) == 0 {
		return nil
	}
	out := make([]int, bucketsToServe(nodes))
	for b := range out {
		out[b] = servingOf(b*Buckets/len(out), nodes)
	}
	return out
}

func bucketsToServe(nodes []Node) int {
	switch {
	case len(nodes) == 0:
		return 0
	case nodes[0].Weight > 0:
		return weightedBuckets
	}
	return Buckets
}

// servingOf returns the serving node of one bucket.
func servingOf(bucket int, nodes []Node) (node int) {
	var best uint64
	for i, n := range nodes {
		from := election.HashName(n.Name)
		for replica := range n.weight() {
			r := rank(from, bucket, replica)
			if r > best || r == best && strings.Compare(n.Name, nodes[node].Name) < 0 {
				best, node = r, i
			}
		}
	}
	return node
}

// Evenly is like Serving, with few buckets for few nodes. Chance would spread these badly, so each node gets a fixed number. Therefore
// a change can also move some buckets between nodes that stay. Only TCP is sure to survive that.
func Evenly(nodes []Node) []int {
	buckets := bucketsToServeEvenly(nodes)
	if buckets == bucketsToServe(nodes) {
		return Serving(nodes)
	}
	type wish struct {
		rank         uint64
		bucket, node int
	}
	wishes := make([]wish, 0, buckets*len(nodes))
	for i, n := range nodes {
		from := election.HashName(n.Name)
		for b := range buckets {
			wishes = append(wishes, wish{rank(from, b, 0), b, i})
		}
	}
	slices.SortFunc(wishes, func(x, y wish) int { return cmp.Compare(y.rank, x.rank) })
	out, left := slices.Repeat([]int{Nobody}, buckets), apportion(buckets, nodes)
	for _, w := range wishes {
		if out[w.bucket] == Nobody && left[w.node] > 0 {
			out[w.bucket] = w.node
			left[w.node]--
		}
	}
	return out
}

func bucketsToServeEvenly(nodes []Node) int {
	weights := 0
	for _, n := range nodes {
		weights += n.weight()
	}
	switch {
	case len(nodes) == 0 || len(nodes) > fewNodes:
		return bucketsToServe(nodes)
	case weights <= fewestNodes:
		return fewestBuckets
	}
	return fewBuckets
}

// apportion returns how many buckets each node gets. The next bucket always goes to the node with the fewest for its weight.
func apportion(buckets int, nodes []Node) []int {
	out := make([]int, len(nodes))
	for range buckets {
		next := 0
		for i, n := range nodes {
			fewer := cmp.Compare(out[i]*nodes[next].weight(), out[next]*n.weight())
			if cmp.Or(fewer, strings.Compare(n.Name, nodes[next].Name)) < 0 {
				next = i
			}
		}
		out[next]++
	}
	return out
}

// rank must be the same in all versions. Otherwise, nodes would disagree about the serving node during an update.
func rank(node uint64, bucket, replica int) uint64 {
	return election.Mix(node ^ uint64(bucket)<<32 ^ uint64(replica))
}

// Settling is how long a new node must be known before it serves. By then, all nodes know it, and pass packets to it.
const Settling = time.Second

// Lasting is how long a node's kernel continues to steer without a speaker. Upgrades take less.
const Lasting = time.Minute

// SearchesLast is that time for searches.
const SearchesLast = 2 * Lasting

// Settled reports whether a node that has been known for this long may serve.
func Settled(known time.Duration) bool { return known >= Settling }
