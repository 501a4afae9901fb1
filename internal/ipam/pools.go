package ipam

import (
	"cmp"
	"encoding/binary"
	"math/big"
	"net/netip"
	"slices"

	"go4.org/netipx"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"

	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/service"
)

// family is an index into arrays with the state of both families.
type family int

const (
	ipv4 family = iota
	ipv6
	families
)

var familyNames = [families]corev1.IPFamily{corev1.IPv4Protocol, corev1.IPv6Protocol}

func familyOf(name corev1.IPFamily) family {
	if name == corev1.IPv6Protocol {
		return ipv6
	}
	return ipv4
}

func familyOfAddr(a netip.Addr) family { return familyOf(service.FamilyOf(a)) }

// pool is a configured pool with the state of its addresses.
type pool struct {
	config.Pool
	// inForce is false for a pool without addresses. It exists only so that Services keep their addresses.
	inForce bool
	supply  supply
	// source and limit are the result of config.Pool.Source, and orders is the number of open orders: see source.go.
	source        string
	limit, orders int

	rank  int     // position in the order of config.ComparePools
	alone *choice // the choice of Services that request it by name
	free  [families]*stock
	total [families]*big.Int

	taken    [families]int // allocated addresses of its ranges, for whichever pool they count
	assigned [families]int // allocated addresses that count for it
	outside  [families]int // those of assigned that are not in its ranges
	reserved [families]int // addresses of its ranges that others use: see Use
}

// serves reports whether the pool may serve a Service whose namespace has these labels.
func (p *pool) serves(req *service.Request, namespace labels.Set) bool {
	selected, restricted := p.Selects(req.Key.Namespace, namespace, req.Labels)
	return selected || !restricted
}

// poolRange is a range of a pool's addresses.
type poolRange struct {
	netipx.IPRange
	pool *pool
}

// poolIndex finds pools by name, by address, and by the Services that they serve.
type poolIndex struct {
	all        []*pool // by rank
	byName     map[string]*pool
	ranges     [families][]poolRange // sorted by address
	assigning  [families]bitset      // ranks of the pools with an address for a new Service
	restricted []*pool               // pools with AutoAssign that serve only the Services that they select
	labelled   bool                  // a pool selects namespaces by labels
	particular bool                  // a pool can refuse one Service and serve another one with the same choice
	onNodes    []*nodeSupply         // of the pools with addresses of nodes, by rank
	sourced    bool                  // a pool has a source

	everyone *choice            // choice of the Services that no restricted pool selects
	known    map[string]*choice // by namespace and labels
}

// newPoolIndex returns the index of these pools, all of whose addresses are free.
func newPoolIndex(pools []config.Pool) *poolIndex {
	pools = slices.SortedFunc(slices.Values(pools), config.ComparePools)
	x := &poolIndex{byName: map[string]*pool{}, known: map[string]*choice{}}
	everyone := newBitset(len(pools))
	for _, from := range pools {
		p := x.add(from)
		if !p.AutoAssign {
			continue
		}
		// No Service matches the empty namespace: only whether the pool is restricted matters here.
		if _, restricted := p.Selects("", nil, nil); restricted {
			x.restricted = append(x.restricted, p)
		} else {
			everyone.set(p.rank, true)
		}
	}
	x.everyone = &choice{tiers: [2]bitset{nil, everyone}}
	for f := range families {
		slices.SortFunc(x.ranges[f], func(x, y poolRange) int { return x.From().Compare(y.From()) })
		x.assigning[f] = newBitset(len(pools))
	}
	return x
}

func (x *poolIndex) add(from config.Pool) *pool {
	p := &pool{Pool: from, rank: len(x.all)}
	p.alone = &choice{only: p}
	for f := range families {
		p.free[f], p.total[f] = newStock(p.AvoidBuggyIPs), new(big.Int)
	}
	p.supply = newSupply(x, p)
	x.labelled = x.labelled || p.SelectsNamespaces()
	x.all = append(x.all, p)
	x.byName[p.Name] = p
	return p
}

// of returns the pool that contains an address, or nil.
func (x *poolIndex) of(addr netip.Addr) *pool {
	ranges := x.ranges[familyOfAddr(addr)]
	after, exact := slices.BinarySearchFunc(ranges, addr, func(r poolRange, a netip.Addr) int { return r.From().Compare(a) })
	if !exact {
		if after--; after < 0 || !ranges[after].Contains(addr) {
			return nil
		}
	}
	if p := ranges[after].pool; !p.AvoidBuggyIPs || !buggy(addr) {
		return p
	}
	return nil
}

// owner returns the pool that contains an address, or else home if its source can have supplied the address.
func (x *poolIndex) owner(addr netip.Addr, home *pool) *pool {
	owner := x.of(addr)
	if owner == nil && home.source != "" && addr.Is4() {
		return home
	}
	return owner
}

// home returns the pool that an allocated address counts for, or nil: the pool that contains it, or its previous pool if that
// is requested by name.
func (x *poolIndex) home(addr netip.Addr, from string, requested bool) *pool {
	owner, old := x.of(addr), x.byName[from]
	if owner == nil || old != nil && requested {
		return old
	}
	return owner
}

// outdated reports whether an address has an earlier prefix of a pool, which may be nil.
func (x *poolIndex) outdated(addr netip.Addr, p *pool) bool {
	return p != nil && p.IsOutdated(addr) && x.of(addr) != p
}

// update updates whether a pool has an address for a new Service. It returns true if this is so from now on.
func (x *poolIndex) update(p *pool, f family) (gained bool) {
	has := !p.Drain && p.supply.hasRoom(f)
	gained = has && !x.assigning[f].has(p.rank)
	x.assigning[f].set(p.rank, has)
	return gained
}

// Count contains the number of addresses of a pool in one family.
type Count struct {
	Pool   string
	Family corev1.IPFamily
	// Total is the number of addresses that the pool can assign, in use or not.
	Total *big.Int
	// Assigned is the number of addresses that Services hold and that count for the pool, including Outside.
	Assigned int
	// Available is the number of free addresses. A draining pool does not assign them.
	Available *big.Int
	// Outside is the number of assigned addresses that are no longer in the pool. Services keep them until they release them.
	Outside int
	// Reserved is the number of addresses that the pool does not assign because others use them: see Allocator.Reserved.
	Reserved int
	// Source is the name of what supplies the addresses, if the pool does not list them. Then Total is its limit.
	Source string
	// OnlyPorts means that the pool assigns ports, so that assigned addresses stay available.
	OnlyPorts bool
	// Refusal is why the pool serves no further Service whatever the numbers are, or nil.
	Refusal *service.Refusal
	// Draining means that the pool assigns no new addresses.
	Draining bool
	// Prefix is that of the pool's host parts, if it has any. AwaitsPrefix means that it is unknown.
	Prefix       netip.Prefix
	AwaitsPrefix bool
	// Outdated is the number of those of Outside that have an earlier prefix.
	Outdated int
}

// Free reports whether the pool has an address for a new Service.
func (c Count) Free() bool { return c.Available.Sign() > 0 && !c.Draining && c.Refusal == nil }

// Empty reports whether the pool has nothing of this family.
func (c Count) Empty() bool {
	return c.Total.Sign() == 0 && c.Assigned == 0 && !c.AwaitsPrefix && !c.Prefix.IsValid()
}

// Counts returns the counts of all pools, sorted by name, for each family with addresses or a Refusal.
func (a *Allocator) Counts() []Count {
	var counts []Count
	onNodes := a.ports.listedByPool()
	for _, p := range slices.SortedFunc(slices.Values(a.pools.all), func(x, y *pool) int { return cmp.Compare(x.Name, y.Name) }) {
		for f := range families {
			n := Count{
				Pool: p.Name, Family: familyNames[f], Total: new(big.Int).Set(p.total[f]),
				Assigned:  p.assigned[f] + onNodes[p.Name][f],
				Available: new(big.Int).Sub(p.total[f], big.NewInt(int64(p.taken[f]+p.reserved[f]))), Outside: p.outside[f],
				Reserved: p.reserved[f], Draining: p.Drain,
			}
			p.supply.count(&a.assignments, &n)
			if f == ipv6 && p.FollowsNodes() {
				n.Prefix, n.AwaitsPrefix, n.Outdated = p.Prefix(), !p.Prefix().IsValid(), a.countOutdated(p)
			}
			if !n.Empty() || n.Refusal != nil {
				counts = append(counts, n)
			}
		}
	}
	return counts
}

func (a *assignments) countOutdated(p *pool) (n int) {
	for _, t := range a.allocations {
		if t.pool == p && t.outdated() {
			n++
		}
	}
	return n
}

// size returns the number of addresses of a range. With avoid, buggy ones do not count.
func size(r netipx.IPRange, avoid bool) *big.Int {
	first, last := r.From().As16(), r.To().As16()
	n := new(big.Int).SetBytes(last[:])
	n.Sub(n, new(big.Int).SetBytes(first[:]))
	n.Add(n, big.NewInt(1))
	if avoid && r.From().Is4() {
		n.Sub(n, big.NewInt(buggyBelow(int64(binary.BigEndian.Uint32(last[12:]))+1)-buggyBelow(int64(binary.BigEndian.Uint32(first[12:])))))
	}
	return n
}

// buggyBelow returns the number of buggy addresses below an IPv4 address.
func buggyBelow(addr int64) int64 { return (addr+255)/256 + addr/256 }
