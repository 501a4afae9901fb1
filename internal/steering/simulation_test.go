package steering

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

var histories = flag.Int("steering.histories", 60, "number of random histories in TestSimulation")

const (
	simSpread = 300 * time.Millisecond // until the last node knows a change
	simStep   = 50 * time.Millisecond
)

// simNode is a node, with what the other nodes know of it.
type simNode struct {
	name     string
	alive    bool
	draining bool
	since    time.Duration // when it was started, or died
	life     int           // how often it was started; it loses its connections each time
	earlier  bool          // it has the version that only asks the first LastHop nodes
	// learned is when each node learns of the last change. Until then, it uses the health in before.
	learned []time.Duration
	before  []health
	joined  []time.Duration // since when each node regards it as alive
	likely  []string        // the nodes that it takes for likely ones, rightly or not
}

type health struct{ alive, draining bool }

// simConn is an established connection.
type simConn struct {
	bucket, node, life int
}

type simulation struct {
	*rand.Rand
	now   time.Duration
	nodes []*simNode
	names []string
	order [][]int // by bucket
	conns []simConn
	log   []string
}

func (s *simulation) logf(format string, args ...any) {
	s.log = append(s.log, fmt.Sprintf("%5dms ", s.now.Milliseconds())+fmt.Sprintf(format, args...))
}

// known returns the health of a node, as another one knows it.
func (s *simulation) known(of, by int) health {
	n := s.nodes[of]
	if of != by && s.now < n.learned[by] {
		return n.before[by]
	}
	return health{n.alive, n.draining}
}

// change changes a node. The others learn of it one after the other.
func (s *simulation) change(i int, f func(n *simNode)) {
	n := s.nodes[i]
	was := make([]health, len(s.nodes))
	for by := range s.nodes {
		was[by] = s.known(i, by)
	}
	f(n)
	for by := range s.nodes {
		n.before[by], n.learned[by] = was[by], s.now+rand.N(simSpread)
		if n.alive && !was[by].alive {
			n.joined[by] = n.learned[by]
		}
	}
	n.learned[i] = s.now
}

// serves returns the serving node of a bucket, as a node computes it: a settled node, a draining one only if there is no
// other, and the node itself if it knows none.
func (s *simulation) serves(bucket, by int) (node int) {
	for _, draining := range []bool{false, true} {
		var all []Node
		var index []int
		for i, n := range s.nodes {
			if b := s.known(i, by); b.alive && b.draining == draining && Settled(s.now-n.joined[by]) {
				all, index = append(all, Node{Name: n.name}), append(index, i)
			}
		}
		if len(all) > 0 {
			return index[servingOf(bucket, all)]
		}
	}
	return by
}

// arrives sends a packet to an entry node. It returns the node that handles it, or -1 if it is lost, and the path.
func (s *simulation) arrives(entry, bucket int, knows func(node int) bool) (taker int, path []int) {
	at := s.serves(bucket, entry)
	path = []int{entry, at}
	if s.order[bucket] == nil {
		s.order[bucket] = Order(s.names, bucket)
	}
	order := s.order[bucket]
	for mark, amongLikely := 0, false; ; {
		if !s.nodes[at].alive {
			return -1, path
		}
		if knows(at) {
			return at, path
		}
		if mark == LastHop || !s.steers(at) { // it does not pass packets on yet
			return at, path
		}
		turn := func(i int) Turn {
			if i == at || !s.known(i, at).alive {
				return 0
			}
			return TurnOf(s.now - s.nodes[i].joined[at])
		}
		if next, ok := s.nextLikely(at, amongLikely, turn); ok && mark == 0 {
			at, amongLikely, path = next, true, append(path, next)
			continue
		}
		position, next, ok := Next(order, at, mark > 0, turn)
		if s.nodes[at].earlier {
			position, next, ok = earlierNext(order, mark, turn)
		}
		if !ok {
			return at, path
		}
		at, mark, path = next, position, append(path, next)
	}
}

// nextLikely returns the likely node to which a node passes a packet. passed says whether it has received the packet as a likely node.
func (s *simulation) nextLikely(at int, passed bool, turn func(node int) Turn) (node int, ok bool) {
	asked := slices.DeleteFunc(slices.Clone(s.nodes[at].likely), func(name string) bool { return turn(slices.Index(s.names, name))&InTurn == 0 })
	l := LikelyOf(s.names[at], slices.Values(asked))
	if passed {
		l.First = l.Next
	}
	return slices.Index(s.names, l.First), l.First != ""
}

// earlierNext is Next of the version that identifies a position by the mark alone.
func earlierNext(order []int, mark int, turn func(node int) Turn) (newMark, node int, ok bool) {
	for p := mark + 1; p <= min(len(order), LastHop); p++ {
		if turn(order[p-1])&InTurn != 0 {
			return p, order[p-1], true
		}
	}
	for _, n := range order {
		if turn(n)&Last != 0 {
			return LastHop, n, true
		}
	}
	return 0, 0, false
}

// steers reports whether a node that was started has its rules. The others know the node later.
func (s *simulation) steers(node int) bool {
	return s.now-s.nodes[node].since >= simSpread || s.nodes[node].life == 0
}

func (s *simulation) some(f func(n *simNode) bool) (i int, ok bool) {
	var fit []int
	for i, n := range s.nodes {
		if f(n) {
			fit = append(fit, i)
		}
	}
	if len(fit) == 0 {
		return 0, false
	}
	return fit[s.IntN(len(fit))], true
}

func (s *simulation) fault() {
	alive := func(n *simNode) bool { return n.alive }
	living := 0
	for _, n := range s.nodes {
		if n.alive {
			living++
		}
	}
	switch s.IntN(4) {
	case 0:
		if i, ok := s.some(alive); ok && living > 1 {
			s.logf("%s dies", s.nodes[i].name)
			s.change(i, func(n *simNode) { n.alive, n.draining, n.since = false, false, s.now })
		}
	case 1:
		_, starting := s.some(func(n *simNode) bool { return n.alive && s.now-n.since < 2*Settling })                     // only one of two can be the last to receive a packet
		if i, ok := s.some(func(n *simNode) bool { return !n.alive && s.now-n.since > 2*time.Second }); ok && !starting { // a restart of a node takes longer
			s.logf("%s starts", s.nodes[i].name)
			s.change(i, func(n *simNode) { n.alive, n.life, n.since = true, n.life+1, s.now })
		}
	case 2:
		if i, ok := s.some(func(n *simNode) bool { return n.alive && !n.draining }); ok {
			s.logf("%s is drained", s.nodes[i].name)
			s.change(i, func(n *simNode) { n.draining = true })
		}
	case 3:
		if i, ok := s.some(func(n *simNode) bool { return n.draining }); ok {
			s.logf("%s serves again", s.nodes[i].name)
			s.change(i, func(n *simNode) { n.draining = false })
		}
	}
}

// Nodes die, start, drain and return at random, and the others learn of it one after the other. Each packet of a
// connection reaches the node that serves it if that node is alive, and no packet loops. Nodes disagree about the likely ones.
func TestSimulation(t *testing.T) {
	for seed := range uint64(*histories) {
		s := &simulation{Rand: rand.New(rand.NewPCG(seed, 1))}
		size, earlier := 2+s.IntN(LastHop-2), s.IntN(2) == 0 // with one more, an earlier version has two last nodes: that one, and one that was just started
		if seed%10 == 0 {
			size, earlier = []int{9, 30, 100}[seed/10%3], false
		}
		s.order = make([][]int, Buckets)
		for i := range size {
			n := &simNode{name: fmt.Sprint("n", i+1), alive: true, earlier: earlier && s.IntN(2) == 0}
			s.nodes, s.names = append(s.nodes, n), append(s.names, n.name)
		}
		for _, n := range s.nodes {
			n.since = -time.Hour
			n.learned, n.joined = make([]time.Duration, len(s.nodes)), slices.Repeat([]time.Duration{-time.Hour}, len(s.nodes))
			n.before = make([]health, len(s.nodes))
			for range s.IntN(4) {
				if !n.earlier {
					n.likely = append(n.likely, s.names[s.IntN(size)])
				}
			}
		}
		for s.now = 0; s.now < time.Minute && !t.Failed(); s.now += simStep {
			if s.IntN(20) == 0 {
				s.fault()
			}
			entry, ok := s.some(func(n *simNode) bool { return n.alive && s.now-n.since >= simSpread }) // before that, it announces nothing
			if !ok {
				continue
			}
			// The first packet of a connection is not passed on.
			if bucket := s.IntN(Buckets); len(s.conns) < 200 {
				if at := s.serves(bucket, entry); s.nodes[at].alive {
					s.conns = append(s.conns, simConn{bucket, at, s.nodes[at].life})
				}
			}
			s.conns = slices.DeleteFunc(s.conns, func(c simConn) bool { return !s.nodes[c.node].alive || s.nodes[c.node].life != c.life })
			for _, c := range s.conns {
				taker, path := s.arrives(entry, c.bucket, func(node int) bool { return node == c.node })
				if taker >= 0 && taker != c.node {
					t.Errorf("history %d: at %v, a packet of a connection of %s took the path %v, and the last node handled it", seed, s.now, s.names[c.node], path)
				}
				if len(path) > 2*len(s.nodes)+3 {
					t.Errorf("history %d: at %v, a packet took the path %v", seed, s.now, path)
				}
				if t.Failed() {
					for _, line := range s.log[max(0, len(s.log)-8):] {
						t.Log(line)
					}
					break
				}
			}
		}
		if t.Failed() {
			return
		}
	}
}
