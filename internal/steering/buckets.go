package steering

import (
	"strings"
	"time"

	"heraldlb.io/herald/internal/election"
)

// Buckets is the number of buckets. The share of a node differs from the mean by a twentieth with three nodes, and by a
// third with a hundred.
const Buckets = 1024

// fewBuckets is their number for nodes with weights. There can be such a set for each Service, and the kernel's table has
// an entry for each bucket.
const fewBuckets = Buckets / 4

// BucketsOf returns the number of buckets for a set of nodes.
func BucketsOf(nodes []Node) int {
	if len(nodes) > 0 && nodes[0].Weight > 0 {
		return fewBuckets
	}
	return Buckets
}

// maxWeight limits the effect of a weight, and the time that it takes.
const maxWeight = 64

// Node is a node that can serve an address.
type Node struct {
	Name string
	// Weight is its share relative to others, the number of its pods. It is 0 for all nodes of a set without weights.
	Weight int
}

// Serving returns the serving node of each bucket, as an index into nodes, or nil without nodes. The order of the nodes
// does not matter. If a node is removed, only its buckets move. If one is added, only its share moves.
func Serving(nodes []Node) []int {
	if len(nodes) == 0 {
		return nil
	}
	out := make([]int, BucketsOf(nodes))
	for b := range out {
		out[b] = servingOf(b*Buckets/len(out), nodes)
	}
	return out
}

// servingOf returns the serving node of one bucket.
func servingOf(bucket int, nodes []Node) (node int) {
	var best uint64
	for i, n := range nodes {
		from := election.HashName(n.Name)
		for replica := range min(max(n.Weight, 1), maxWeight) {
			r := rank(from, bucket, replica)
			if r > best || r == best && strings.Compare(n.Name, nodes[node].Name) < 0 {
				best, node = r, i
			}
		}
	}
	return node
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
