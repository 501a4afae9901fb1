package config

import (
	"fmt"
	"net/netip"
	"slices"

	"heraldlb.io/herald/internal/text"

	"go4.org/netipx"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/utils/ptr"

	"heraldlb.io/herald/api/v1beta1"
)

// BGPAdvertisement selects the addresses to announce by BGP, the nodes and peers for it, and the attributes of the routes.
type BGPAdvertisement struct {
	Name string
	Selection

	// Peers are the names of the BGPPeers that get the routes, sorted. Nil means all peers.
	Peers []string

	// AggregationLength and AggregationLengthV6 are the lengths of the announced prefixes.
	AggregationLength, AggregationLengthV6 int

	// Attributes must be the same in all advertisements of one prefix from the same node to the same peer. This is checked as
	// far as the objects alone show it. Where labels decide, the advertisement with the lower Rank wins.
	Attributes
	Rank int // by age, 0 is the oldest

	// Communities of all advertisements of a prefix are combined.
	Communities Communities
}

// Attributes are those of a route that can have one value only. They are compared with ==, so that a field added here counts everywhere.
type Attributes struct {
	LocalPref Optional // unset is the default of BGP
	MED       Optional
	Prepend   int // how often the own ASN is put into the path once more
}

// Optional is a number that may be unset.
type Optional struct {
	Value uint32
	Set   bool
}

// SelectsPeer reports whether a peer gets the routes.
func (a BGPAdvertisement) SelectsPeer(name string) bool { return a.Peers == nil || has(a.Peers, name) }

// PrefixOf returns the prefix that an advertisement announces for an address of a pool: the aggregate if the pool in force
// contains all of it, otherwise the address alone. A larger aggregate would attract traffic for addresses outside the pool.
func (c *Config) PrefixOf(a BGPAdvertisement, pool string, addr netip.Addr) netip.Prefix {
	aggregate := netipx.RangeOfPrefix(a.aggregate(addr))
	p, _ := c.Pool(pool)
	contains := func(r netipx.IPRange) bool {
		return slices.ContainsFunc(p.blocks, func(b netipx.IPRange) bool { return b.Contains(r.From()) && b.Contains(r.To()) })
	}
	if contains(aggregate) || p.HasHostPart(addr) && a.length(addr) >= prefixBits && contains(netipx.IPRangeFrom(HostPart(aggregate.From()), HostPart(aggregate.To()))) {
		return a.aggregate(addr)
	}
	return netip.PrefixFrom(addr, addr.BitLen())
}

func (a BGPAdvertisement) aggregate(addr netip.Addr) netip.Prefix {
	return netip.PrefixFrom(addr, a.length(addr)).Masked()
}

func (a BGPAdvertisement) length(addr netip.Addr) int {
	if addr.Is4() {
		return a.AggregationLength
	}
	return a.AggregationLengthV6
}

// bgpAdvertisement validates an advertisement and adds it.
func (b *builder) bgpAdvertisement(a *v1beta1.BGPAdvertisement, rank int) {
	v := b.validator(KindBGPAdvertisement, a)
	out := BGPAdvertisement{
		Name:                a.Name,
		Rank:                rank,
		Selection:           v.selection(a.Spec.NodeSelectors, a.Spec.ServiceSelectors, a.Spec.Distribution, a.Spec.ReturnPath),
		Peers:               sorted(a.Spec.Peers),
		AggregationLength:   v.number("spec.aggregationLength", a.Spec.AggregationLength, 32, 1, 32),
		AggregationLengthV6: v.number("spec.aggregationLengthV6", a.Spec.AggregationLengthV6, 128, 1, 128),
		Attributes: Attributes{
			LocalPref: v.optional32("spec.localPref", a.Spec.LocalPref),
			MED:       v.optional32("spec.med", a.Spec.MED),
			Prepend:   int(a.Spec.ASPathPrepend),
		},
	}
	v.within("spec.asPathPrepend", int64(a.Spec.ASPathPrepend), 0, 32)
	v.checkNames("spec.peers", a.Spec.Peers, validation.DNS1123SubdomainMaxLength, everyPeer)
	out.Communities = b.communities(v, a.Spec.Communities)
	out.IgnoresPods = !ptr.Deref(a.Spec.FollowPods, true)
	out.Pools = b.pools(v, a.Spec.IPAddressPools, a.Spec.IPAddressPoolSelectors)
	if v.refused {
		return
	}
	for i, name := range a.Spec.Peers {
		if _, ok := find(b.config.BGPPeers, name, func(p BGPPeer) string { return p.Name }); !ok {
			v.unresolved(fmt.Sprintf("spec.peers[%d]", i), ReasonPeerNotFound, "BGPPeer %s not found or not accepted: create it, or see its condition Accepted", name)
		}
	}
	b.skipLeased(v, &out)
	pools := b.fit(v, &out)
	var clashing []string
	for i, other := range b.config.BGPAdvertisements {
		if clash(other, out) && b.announced[i].shares(pools, other, out) {
			clashing = append(clashing, other.Name)
		}
	}
	if len(clashing) > 0 {
		v.refuse("spec", ReasonConflict, "other advertisements announce the same prefixes to the same peers with another localPref, med or asPathPrepend (%s): "+
			"use the same values, or select different pools, peers, nodes or Services", text.First(clashing, 3))
		return
	}
	b.config.BGPAdvertisements = append(b.config.BGPAdvertisements, out)
	b.announced = append(b.announced, pools)
}

// announced are the pools with IPv4 and with IPv6 addresses that an advertisement selects, as bit sets of their indexes in the
// Config.
type announced struct{ v4, v6 []uint64 }

// shares reports whether two advertisements announce a common prefix.
func (a announced) shares(b announced, of, and BGPAdvertisement) bool {
	return of.AggregationLength == and.AggregationLength && intersect(a.v4, b.v4) ||
		of.AggregationLengthV6 == and.AggregationLengthV6 && intersect(a.v6, b.v6)
}

func intersect(x, y []uint64) bool {
	for i, word := range x {
		if word&y[i] != 0 {
			return true
		}
	}
	return false
}

// fit returns the pools that are announced only as aggregates, and reports those with addresses outside of an aggregate: see
// PrefixOf.
func (b *builder) fit(v *validator, a *BGPAdvertisement) announced {
	words := (len(b.config.Pools) + 63) / 64
	pools := announced{make([]uint64, words), make([]uint64, words)}
	for i, p := range b.config.Pools {
		if !a.SelectsPool(p.Name) {
			continue
		}
		if field, outer, block := a.beyondBlock(p); field != "" {
			v.unresolved(field, ReasonAggregateBeyondPool, "some addresses of pool %s are announced individually: %v is not completely within its addresses (%v): "+
				"use a longer prefix length, or give the pool complete prefixes of this length", p.Name, outer, block)
			continue
		}
		for _, r := range p.ranges {
			set := pools.v6
			if r.From().Is4() {
				set = pools.v4
			}
			set[i/64] |= 1 << (i % 64)
		}
	}
	return pools
}

// beyondBlock returns an aggregate that exceeds the pool's ranges, the range that it exceeds, and the field with its length.
// field is empty if there is none.
func (a BGPAdvertisement) beyondBlock(p Pool) (field string, outer netip.Prefix, block netipx.IPRange) {
	for _, r := range p.blocks {
		first, last := a.aggregate(r.From()), a.aggregate(r.To())
		switch {
		case first.Addr() != r.From():
			outer = first
		case netipx.RangeOfPrefix(last).To() != r.To():
			outer = last
		default:
			continue
		}
		if r.From().Is4() {
			return "spec.aggregationLength", outer, r
		}
		return "spec.aggregationLengthV6", outer, r
	}
	return "", outer, block
}

// clash reports whether two advertisements certainly announce a common prefix to the same peer with different attributes.
func clash(x, y BGPAdvertisement) bool {
	return x.Attributes != y.Attributes && (x.Peers == nil || slices.ContainsFunc(x.Peers, y.SelectsPeer)) && meet(x.nodes, y.nodes) && meet(x.services, y.services)
}

// optional32 validates a number of 32 bits.
func (v *validator) optional32(field string, n *int64) Optional {
	if n == nil {
		return Optional{}
	}
	v.within(field, *n, 0, 1<<32-1)
	return Optional{Value: uint32(*n), Set: true}
}
