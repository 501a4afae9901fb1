package ipam

import (
	"math/bits"

	"k8s.io/apimachinery/pkg/labels"

	"heraldlb.io/herald/internal/service"
)

// choice contains the pools that may serve a Service that requests no address.
type choice struct {
	only  *pool     // the pool that the Service requests by name, or nil
	tiers [2]bitset // ranks of the pools that select the Service, then of those that serve any Service
}

// tier returns 0 for the preferred pools, 1 for the other ones of the choice, and 2 for pools that do not belong to it.
func (c *choice) tier(p *pool) int {
	switch {
	case c.only == p || c.tiers[0].has(p.rank):
		return 0
	case c.tiers[1].has(p.rank):
		return 1
	default:
		return 2
	}
}

func (c *choice) has(p *pool) bool { return c.tier(p) < 2 }

// before reports whether pool x is preferred to pool y.
func (c *choice) before(x, y *pool) bool {
	if c.tier(x) != c.tier(y) {
		return c.tier(x) < c.tier(y)
	}
	return x.rank < y.rank
}

// choicesKnown is the number of cached choices by namespace and labels. Without the cache, each request would have to be
// compared with all restricted pools.
const choicesKnown = 4096

// choiceOf returns the choice of a Service whose namespace has these labels, or nil if it requests a pool that does not exist.
func (x *poolIndex) choiceOf(req *service.Request, namespace labels.Set) *choice {
	if req.Pool() != "" {
		if p := x.byName[req.Pool()]; p != nil {
			return p.alone
		}
		return nil
	}
	if len(x.restricted) == 0 {
		return x.everyone
	}
	key := req.Key.Namespace + "/" + req.Labels.String()
	if c := x.known[key]; c != nil {
		return c
	}
	c := x.everyone
	for _, p := range x.restricted {
		if !p.serves(req, namespace) {
			continue
		}
		if c == x.everyone {
			c = &choice{tiers: [2]bitset{newBitset(len(x.all)), x.everyone.tiers[1]}}
		}
		c.tiers[0].set(p.rank, true)
	}
	if len(x.known) >= choicesKnown {
		clear(x.known)
	}
	x.known[key] = c
	return c
}

// first returns the preferred pool of a choice that has free addresses of these families and suits, or nil.
func (x *poolIndex) first(c *choice, suits func(*pool) bool, families ...family) *pool {
	if c.only != nil {
		for _, f := range families {
			if !x.assigning[f].has(c.only.rank) {
				return nil
			}
		}
		if suits(c.only) {
			return c.only
		}
		return nil
	}
	for _, tier := range c.tiers {
		for i, word := range tier {
			for _, f := range families {
				word &= x.assigning[f][i]
			}
			for ; word != 0; word &= word - 1 {
				if p := x.all[i*64+bits.TrailingZeros64(word)]; suits(p) {
					return p
				}
			}
		}
	}
	return nil
}

// bitset is a set of small numbers. A nil bitset is empty.
type bitset []uint64

func newBitset(n int) bitset { return make(bitset, (n+63)/64) }

func (b bitset) has(i int) bool { return b != nil && b[i/64]&(1<<(i%64)) != 0 }

func (b bitset) set(i int, in bool) {
	b[i/64] &^= 1 << (i % 64)
	if in {
		b[i/64] |= 1 << (i % 64)
	}
}
