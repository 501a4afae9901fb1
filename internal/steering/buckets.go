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

// LastHop marks a packet that its receiver must not pass on. For earlier versions, a mark has to fit into the three unused reserved bits of the TCP
// header (RFC 9293, section 3.1; AccECN uses the fourth).
const LastHop = 7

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

// Order returns the order in which nodes receive packets of a bucket's unknown connections, as indices into names. These
// must be all nodes of the cluster, including dead ones, so that positions are the same on all nodes. The first one is
// the serving node if all nodes serve. Thus, previous serving nodes are among the first.
func Order(names []string, bucket int) []int {
	type ranked struct {
		index int
		rank  uint64
	}
	all := make([]ranked, len(names))
	for i, name := range names {
		all[i] = ranked{i, rank(election.HashName(name), bucket, 0)}
	}
	slices.SortFunc(all, func(x, y ranked) int {
		return cmp.Or(cmp.Compare(y.rank, x.rank), strings.Compare(names[x.index], names[y.index]))
	})
	out := make([]int, len(all))
	for i, r := range all {
		out[i] = r.index
	}
	return out
}

// Turn says when a node receives packets of connections that another node does not know: in turn, as the last one, or
// both. It is 0 for dead nodes and for the node itself.
type Turn int

const (
	InTurn Turn = 1 << iota // it passes on packets of connections that it does not know
	Last                    // it may not do so yet, or other nodes may not know that it does
)

// TurnOf returns the Turn of a node that was dead, and has been steering for some time.
func TurnOf(steers time.Duration) (t Turn) {
	if Settled(steers) {
		t |= InTurn
	}
	if steers < 2*Settling {
		t |= Last
	}
	return t
}

// Next returns the next node for a packet of an unknown connection, and the packet's new mark. A packet from a client goes to the first node in
// order, and one that was passed on to self goes to a node after self. Thus, no packet loops, even if nodes disagree about who is alive. If ok is
// false, self handles the packet.
//
// The mark is LastHop, or the position of the node in order, counted from 1. Earlier versions need that position. It is at most LastHop-1: these
// versions ask no nodes beyond.
func Next(order []int, self int, passed bool, turn func(node int) Turn) (mark, node int, ok bool) {
	first := 0
	if passed {
		first = slices.Index(order, self) + 1
	}
	for p, n := range order[first:] {
		if turn(n)&InTurn != 0 {
			return min(first+p+1, LastHop-1), n, true
		}
	}
	for _, n := range order {
		if turn(n)&Last != 0 {
			return LastHop, n, true
		}
	}
	return 0, 0, false
}

// rank must be the same in all versions. Otherwise, nodes would disagree about the serving node during an update.
func rank(node uint64, bucket, replica int) uint64 {
	return election.Mix(node ^ uint64(bucket)<<32 ^ uint64(replica))
}

// Settling is how long a new node must be known before it serves. By then, all nodes know it, and pass packets to it.
const Settling = time.Second

// Lasting is how long a node's kernel continues to steer without a speaker. Upgrades take less.
const Lasting = time.Minute

// Settled reports whether a node that has been known for this long may serve.
func Settled(known time.Duration) bool { return known >= Settling }
