// Package config converts configuration objects to one validated, immutable Config. The controller, the speaker and all tools
// use it.
//
// The package is pure: the same objects always have the same Config and the same problems, in any order. An invalid object
// affects no other: it is omitted, and a Problem contains the reason. All problems are reported, not only the first. The
// package also rejects everything that the API server rejects because of the schemas, because objects from a ConfigMap or a
// file are not checked by an API server.
package config

import (
	"cmp"
	"net/netip"
	"slices"

	apivalidation "k8s.io/apimachinery/pkg/api/validation"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	metavalidation "k8s.io/apimachinery/pkg/apis/meta/v1/validation"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"heraldlb.io/herald/api/v1beta1"
)

// Resources are the configuration objects. Names are unique within a kind. New does not change them.
type Resources struct {
	Pools             []*v1beta1.IPAddressPool
	L2Advertisements  []*v1beta1.L2Advertisement
	BGPAdvertisements []*v1beta1.BGPAdvertisement
	BGPPeers          []*v1beta1.BGPPeer
	BFDProfiles       []*v1beta1.BFDProfile
	Communities       []*v1beta1.Community

	// InForce are the versions that were in force before. It is nil unless the configuration is a ConfigMap: its documents have
	// no status that contains this.
	InForce *Resources
	// FromConfigMap means that the objects are documents of a ConfigMap.
	FromConfigMap bool
}

// Config contains the valid objects, sorted by name. It is immutable.
type Config struct {
	Pools             []Pool
	L2Advertisements  []L2Advertisement
	BGPAdvertisements []BGPAdvertisement
	BGPPeers          []BGPPeer
	BFDProfiles       []BFDProfile
	Leases            []Lease // from the status of the pools

	ranges    []ownedRange          // of all pools, sorted
	following []int                 // indexes of the pools with host parts
	refused   map[string]labels.Set // labels of rejected pools
}

// New validates the resources. It knows only from their status what was in force before. Processes that validate repeatedly use
// a Memory.
func New(r Resources) (*Config, []Problem) { return new(Memory).New(r) }

// build creates a Config from the resources. Of two objects that conflict, the first in order is accepted.
func build(r Resources, order order) (*Config, []Problem) {
	c, problems := buildWithout(r, order, nil)
	if routed := c.onlyRouted(); len(routed) > 0 { // known only after the advertisements, which refer to the pools
		return buildWithout(r, order, routed)
	}
	return c, problems
}

// buildWithout is build, but rejects the pools in a result of onlyRouted.
func buildWithout(r Resources, order order, onlyRouted map[string]string) (*Config, []Problem) {
	b := builder{
		config: Config{refused: map[string]labels.Set{}}, aliases: map[string]alias{},
		fromConfigMap: r.FromConfigMap, leased: leasedPools(r.Pools), onlyRouted: onlyRouted,
	}
	for _, p := range inOrder(KindIPAddressPool, r.Pools, order) {
		b.pool(p)
	}
	sortByName(b.config.Pools, func(p Pool) string { return p.Name })
	b.config.index()
	for _, a := range inOrder(KindL2Advertisement, r.L2Advertisements, order) {
		b.l2Advertisement(a)
	}
	sortByName(b.config.L2Advertisements, func(a L2Advertisement) string { return a.Name })
	for _, p := range inOrder(KindBFDProfile, r.BFDProfiles, order) {
		b.bfdProfile(p)
	}
	sortByName(b.config.BFDProfiles, func(p BFDProfile) string { return p.Name })
	for rank, p := range inOrder(KindBGPPeer, r.BGPPeers, order) {
		b.bgpPeer(p, rank)
	}
	sortByName(b.config.BGPPeers, func(p BGPPeer) string { return p.Name })
	for _, c := range inOrder(KindCommunity, r.Communities, order) {
		b.community(c)
	}
	for rank, a := range inOrder(KindBGPAdvertisement, r.BGPAdvertisements, order) {
		b.bgpAdvertisement(a, rank)
	}
	sortByName(b.config.BGPAdvertisements, func(a BGPAdvertisement) string { return a.Name })
	sortProblems(b.problems)
	return &b.config, b.problems
}

// Pool returns the pool with this name.
func (c *Config) Pool(name string) (Pool, bool) {
	i, ok := find(c.Pools, name, func(p Pool) string { return p.Name })
	if !ok {
		return Pool{}, false
	}
	return c.Pools[i], true
}

// HasPool reports whether a pool with this name exists, even if it is rejected. If no earlier version of a rejected pool is
// known, Services keep their addresses of it, but get no new ones.
func (c *Config) HasPool(name string) bool {
	_, refused := c.refused[name]
	_, ok := c.Pool(name)
	return ok || refused
}

// PoolOf returns the pool that contains an address. Pools do not overlap, so there is at most one. An address that no pool contains
// belongs to the one with its host part, whatever the current prefix is: while it changes, Services have addresses with both.
func (c *Config) PoolOf(a netip.Addr) (Pool, bool) {
	if i := firstUpTo(c.ranges, a); i < len(c.ranges) && c.ranges[i].Contains(a) {
		return c.Pools[c.ranges[i].pool], true
	}
	for _, i := range c.following {
		if c.Pools[i].HasHostPart(a) {
			return c.Pools[i], true
		}
	}
	return Pool{}, false
}

// builder collects a Config and its problems.
type builder struct {
	config    Config
	problems  []Problem
	taken     []ownedRange     // ranges of the pools accepted so far, sorted
	aliases   map[string]alias // by community name
	announced []announced      // by the BGPAdvertisements accepted so far

	fromConfigMap bool
	leased        []string          // see leasedPools
	onlyRouted    map[string]string // see Config.onlyRouted
}

func (b *builder) validator(kind string, o metav1.Object) *validator {
	v := &validator{kind: kind, name: o.GetName(), problems: &b.problems}
	metadata := field.NewPath("metadata")
	for _, fault := range slices.Concat(metavalidation.ValidateLabels(o.GetLabels(), metadata.Child("labels")),
		apivalidation.ValidateAnnotations(o.GetAnnotations(), metadata.Child("annotations"))) {
		v.add(fault.Field, ConditionStorable, ReasonInvalidValue, "%s", fault.ErrorBody())
	}
	return v
}

// find searches a list that is sorted by name.
func find[T any](list []T, wanted string, name func(T) string) (int, bool) {
	return slices.BinarySearchFunc(list, wanted, func(x T, n string) int { return cmp.Compare(name(x), n) })
}

func sortByName[T any](list []T, name func(T) string) {
	slices.SortFunc(list, func(x, y T) int { return cmp.Compare(name(x), name(y)) })
}

// sorted returns a sorted copy without duplicates, or nil for an empty list.
func sorted(in []string) []string {
	if len(in) == 0 {
		return nil
	}
	out := slices.Clone(in)
	slices.Sort(out)
	return slices.Compact(out)
}
