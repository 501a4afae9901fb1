package config

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"sort"
	"strings"

	"heraldlb.io/herald/internal/text"

	"go4.org/netipx"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/validation"

	"heraldlb.io/herald/api/v1beta1"
)

// AnnotationRenumber with the value "true" on an IPAddressPool moves Services away from addresses that the pool no longer
// contains, and from leases that have lost their subnet, as soon as others are available.
const AnnotationRenumber = "heraldlb.io/renumber"

// Pool is a set of addresses for Services.
type Pool struct {
	Name string

	// Addresses do not include the excluded ones. They include those that AvoidBuggyIPs avoids. If the pool has host parts, they
	// include theirs only after WithPrefixes.
	Addresses *netipx.IPSet

	// DHCP is nil unless a DHCP server supplies the addresses. Then Addresses is empty.
	DHCP *DHCP
	// Nodes is nil unless Services use the addresses of nodes. Then Addresses is empty.
	Nodes *PoolNodes

	AutoAssign     bool
	AvoidBuggyIPs  bool
	Drain          bool
	Renumber       bool // see AnnotationRenumber
	NamespaceQuota int  // addresses per namespace; 0 means no limit
	Priority       int  // see ComparePools

	// Egress is whether pods use the addresses of their Services for connections out of the cluster, except to these
	// destinations.
	Egress       v1beta1.EgressPolicy
	EgressExcept []netip.Prefix

	labels     labels.Set
	ranges     []netipx.IPRange // of Addresses
	blocks     []netipx.IPRange // including the excluded addresses, and the host parts
	hosts      *hostParts       // nil if there are none
	restricted bool
	namespaces namespaces
	services   selectors
}

// namespaces selects the namespaces that a pool serves. The zero value selects all.
type namespaces struct {
	names    []string // sorted
	matching selectors
}

// Selects reports whether the pool's serviceAllocation selects a Service, and whether the pool is restricted to the Services
// that it selects. An unrestricted pool serves all Services, but selects none.
func (p Pool) Selects(namespace string, namespaceLabels, serviceLabels labels.Set) (selected, restricted bool) {
	if !p.restricted {
		return false, false
	}
	n := p.namespaces
	if n.names != nil || n.matching != nil {
		_, named := slices.BinarySearch(n.names, namespace)
		if !named && !n.matching.match(namespaceLabels) {
			return false, true
		}
	}
	return p.services == nil || p.services.match(serviceLabels), true
}

// SelectsNamespaces reports whether the pool selects namespaces by labels.
func (p Pool) SelectsNamespaces() bool { return p.namespaces.matching != nil }

// ComparePools compares pools by the order in which they are used: by priority, with 0 last, then by name.
func ComparePools(x, y Pool) int {
	return cmp.Or(cmp.Compare(uint(x.Priority)-1, uint(y.Priority)-1), cmp.Compare(x.Name, y.Name))
}

// pool validates a pool and adds it.
func (b *builder) pool(p *v1beta1.IPAddressPool) {
	v := b.validator(KindIPAddressPool, p)
	out := Pool{
		Name:          p.Name,
		AutoAssign:    p.Spec.AutoAssign == nil || *p.Spec.AutoAssign,
		AvoidBuggyIPs: p.Spec.AvoidBuggyIPs,
		Drain:         p.Spec.Drain,
		Renumber:      p.Annotations[AnnotationRenumber] == "true",
		labels:        p.Labels,
	}
	switch {
	case p.Spec.Nodes != nil:
		v.poolNodes(p.Spec, &out)
	case p.Spec.DHCP != nil:
		b.dhcp(v, p, &out)
	default:
		b.addresses(v, p, &out)
	}
	if q := p.Spec.NamespaceQuota; q != nil {
		if *q < 1 {
			v.refuse("spec.namespaceQuota", ReasonInvalidValue, "%d would allow no addresses at all: use 1 or more, or omit it for no limit", *q)
		}
		out.NamespaceQuota = int(*q)
	}
	if a := p.Spec.ServiceAllocation; a != nil {
		v.allocation(*a, &out)
	}
	v.egress(p.Spec.Egress, &out)
	if v.refused {
		b.config.refused[p.Name] = p.Labels
		return
	}
	b.config.Pools = append(b.config.Pools, out)
	for _, r := range out.ranges {
		at := firstUpTo(b.taken, r.From())
		b.taken = slices.Insert(b.taken, at, ownedRange{IPRange: r, name: p.Name})
	}
}

// addresses validates the addresses and exclusions of a pool.
func (b *builder) addresses(v *validator, p *v1beta1.IPAddressPool, out *Pool) {
	if len(p.Spec.Addresses) == 0 {
		v.refuse("spec.addresses", ReasonInvalidAddresses,
			`the pool has no addresses: add at least one prefix or range, or write dhcp: {} or nodes: {ports: ["80", "443"]}`)
	}
	v.limit("spec.addresses", len(p.Spec.Addresses), maxEntries, "entries")
	var excluded netipx.IPSetBuilder
	for i, entry := range p.Spec.Exclude {
		r, err := parseEntry(entry)
		if err != nil {
			v.refuse(fmt.Sprintf("spec.exclude[%d]", i), ReasonInvalidAddresses, "%v", err)
			continue
		}
		excluded.AddRange(r)
	}
	checkList(v, "spec.exclude", p.Spec.Exclude, maxEntries, "to exclude nothing")
	exclude := ipSet(&excluded)
	within := v.prefixWithin(p.Spec.PrefixWithin)
	var all netipx.IPSetBuilder
	var hosts []netipx.IPRange
	for i, entry := range p.Spec.Addresses {
		field := fmt.Sprintf("spec.addresses[%d]", i)
		r, err := ParseRange(entry)
		if err != nil {
			v.refuse(field, ReasonInvalidAddresses, "%v", err)
			continue
		}
		if IsHostPart(r.To()) {
			if others := b.overlappingHosts(r, exclude, within); len(others) > 0 {
				v.refuse(field, ReasonOverlap, "%s overlaps with accepted pools, which keep these host parts (%s): remove them from one of the pools, or select different prefixes with spec.prefixWithin", entry, text.First(others, 3))
			}
			hosts = append(hosts, r)
			continue
		}
		if others := b.overlapping(r, exclude); len(others) > 0 {
			v.refuse(field, ReasonOverlap, "%s overlaps with accepted pools, which keep these addresses (%s): remove them from one of the pools", entry, text.First(others, 3))
		}
		all.AddRange(r)
	}
	if hosts == nil && within.IsValid() && !v.refused {
		v.refuse("spec.prefixWithin", ReasonInvalidAddresses, "%v selects the prefix for host parts, and the pool has none: add one such as ::1:0/112 to spec.addresses, or remove this field", within)
	}
	if v.refused {
		return
	}
	out.blocks = append(ipSet(&all).Ranges(), hosts...)
	all.RemoveSet(exclude)
	out.Addresses = ipSet(&all)
	out.ranges = out.Addresses.Ranges()
	out.hosts = newHostParts(hosts, exclude, within)
	if len(out.ranges) == 0 && out.hosts == nil {
		v.refuse("spec.exclude", ReasonInvalidAddresses, "every address of the pool is excluded: exclude fewer, or delete the pool")
	}
}

// overlapping returns the sorted names of the accepted pools that contain an address of r that is not excluded.
func (b *builder) overlapping(r netipx.IPRange, exclude *netipx.IPSet) []string {
	var names []string
	for i := firstUpTo(b.taken, r.From()); i < len(b.taken) && b.taken[i].From().Compare(r.To()) <= 0; i++ {
		var common netipx.IPSetBuilder
		common.AddRange(b.taken[i].IPRange)
		common.Intersect(rangeSet(r))
		common.RemoveSet(exclude)
		if len(ipSet(&common).Ranges()) > 0 {
			names = append(names, b.taken[i].name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// allocation validates which Services a pool serves.
func (v *validator) allocation(a v1beta1.ServiceAllocation, out *Pool) {
	const field = "spec.serviceAllocation"
	if a.Priority < 0 {
		v.refuse(field+".priority", ReasonInvalidValue, "%d is negative: use 1 for the first pool and higher numbers for later ones", a.Priority)
	}
	out.Priority = int(a.Priority)
	v.checkNames(field+".namespaces", a.Namespaces, validation.DNS1123LabelMaxLength, everyNamespace)
	out.namespaces.names = sorted(a.Namespaces)
	out.namespaces.matching = v.selectors(field+".namespaceSelectors", a.NamespaceSelectors, everyNamespace)
	out.services = v.selectors(field+".serviceSelectors", a.ServiceSelectors, everyService)
	out.restricted = out.namespaces.names != nil || out.namespaces.matching != nil || out.services != nil
}

// egress validates how pods use the addresses of a pool.
func (v *validator) egress(e *v1beta1.PoolEgress, out *Pool) {
	const field = "spec.egress"
	out.Egress = v1beta1.EgressNone
	if e == nil {
		return
	}
	if e.Policy != "" {
		out.Egress = e.Policy
	}
	if !slices.Contains([]v1beta1.EgressPolicy{v1beta1.EgressNone, v1beta1.EgressPreferred, v1beta1.EgressRequired}, out.Egress) {
		v.refuse(field+".policy", ReasonInvalidValue, "%q: must be None, Preferred or Required", e.Policy)
	}
	const most = 64
	checkList(v, field+".except", e.Except, most, "for no exceptions")
	for i, entry := range e.Except {
		r, err := parseEntry(entry)
		if strings.Contains(entry, "-") {
			err = fmt.Errorf("%q: must be an address or a prefix such as 192.0.2.0/24", entry)
		}
		if err != nil {
			v.refuse(fmt.Sprintf("%s.except[%d]", field, i), ReasonInvalidAddresses, "%v", err)
			continue
		}
		out.EgressExcept = append(out.EgressExcept, r.Prefixes()...) // one
	}
}

// ownedRange is a range of a pool's addresses.
type ownedRange struct {
	netipx.IPRange
	name string // of the pool
	pool int    // index in Config.Pools
}

// firstUpTo returns the index of the first range that ends at or after an address.
func firstUpTo(ranges []ownedRange, a netip.Addr) int {
	return sort.Search(len(ranges), func(i int) bool { return ranges[i].To().Compare(a) >= 0 })
}

// index creates the index from addresses to pools.
func (c *Config) index() {
	for i, p := range c.Pools {
		if p.FollowsNodes() {
			c.following = append(c.following, i)
		}
		for _, r := range p.ranges {
			c.ranges = append(c.ranges, ownedRange{r, p.Name, i})
		}
	}
	slices.SortFunc(c.ranges, func(x, y ownedRange) int { return x.From().Compare(y.From()) })
}

// ipSet returns the set of a builder. There is no error, because all ranges are valid.
func ipSet(b *netipx.IPSetBuilder) *netipx.IPSet {
	s, err := b.IPSet()
	if err != nil {
		return &netipx.IPSet{}
	}
	return s
}

func rangeSet(r netipx.IPRange) *netipx.IPSet {
	var b netipx.IPSetBuilder
	b.AddRange(r)
	return ipSet(&b)
}
