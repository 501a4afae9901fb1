package config

import (
	"cmp"
	"net/netip"
	"regexp"
	"slices"

	"go4.org/netipx"
	"k8s.io/apimachinery/pkg/util/validation"

	"heraldlb.io/herald/api/v1beta1"
)

// DHCP is how a pool gets its addresses from a DHCP server.
type DHCP struct {
	MaxLeases   int
	Hostname    string // with {name} and {namespace}
	ClusterName string // empty for the UID of kube-system
}

// Source returns the name of what supplies the pool's IPv4 addresses one by one, and how many the pool may have. The
// name is empty if the pool lists its addresses.
func (p Pool) Source() (name string, limit int) {
	if p.DHCP == nil {
		return "", 0
	}
	return "DHCP", p.DHCP.MaxLeases
}

const (
	defaultMaxLeases = 20
	defaultHostname  = "{name}-{namespace}"
	maxLabel         = validation.DNS1123LabelMaxLength
)

var hostnamePattern = regexp.MustCompile(`^([a-z0-9]|\{name\}|\{namespace\})(-*([a-z0-9]|\{name\}|\{namespace\}))*$`)

// dhcp validates a pool that has spec.dhcp.
func (b *builder) dhcp(v *validator, p *v1beta1.IPAddressPool, out *Pool) {
	const field = "spec.dhcp"
	spec := p.Spec.DHCP
	out.Addresses = &netipx.IPSet{}
	out.DHCP = &DHCP{
		MaxLeases:   v.number(field+".maxLeases", spec.MaxLeases, defaultMaxLeases, 1, v1beta1.MaxLeases),
		Hostname:    cmp.Or(spec.Hostname, defaultHostname),
		ClusterName: spec.ClusterName,
	}
	if !hostnamePattern.MatchString(out.DHCP.Hostname) || len(out.DHCP.Hostname) > maxLabel {
		v.refuse(field+".hostname", ReasonInvalidValue, "must be a host name without dots, of at most %d characters: "+
			"use lower case letters, digits, {name} and {namespace}, and hyphens between them", maxLabel)
	}
	v.limit(field+".clusterName", len([]rune(spec.ClusterName)), maxLabel, "characters")
	if p.Spec.Addresses != nil || p.Spec.Exclude != nil || p.Spec.PrefixWithin != "" || p.Spec.AvoidBuggyIPs {
		v.refuse(field, ReasonConflictingFields, "the server chooses the addresses: "+
			"remove addresses, exclude, prefixWithin and avoidBuggyIPs, or move them to another pool")
	}
	if b.fromConfigMap {
		v.refuse(field, ReasonDHCPUnsupported, "speakers cannot report leases if the configuration is a ConfigMap: "+
			"list the addresses in spec.addresses, or install Herald with its CustomResourceDefinitions")
	}
	if by := b.onlyRouted[p.Name]; by != "" {
		v.refuse(field, ReasonDHCPUnsupported, "only BGPAdvertisement %s selects the pool, but leases are addresses "+
			"of the nodes' own network: create an L2Advertisement for the pool, or use spec.addresses", by)
	}
}

// onlyRouted returns the pools with DHCP that a BGPAdvertisement would select and no L2Advertisement does, each with
// the name of such a BGPAdvertisement.
func (c *Config) onlyRouted() map[string]string {
	out := map[string]string{}
	for _, p := range c.Pools {
		byL2 := func(a L2Advertisement) bool { return a.SelectsPool(p.Name) }
		if p.DHCP == nil || slices.ContainsFunc(c.L2Advertisements, byL2) {
			continue
		}
		byBGP := func(a BGPAdvertisement) bool { return a.Pools == nil || has(a.Pools, p.Name) }
		if i := slices.IndexFunc(c.BGPAdvertisements, byBGP); i >= 0 {
			out[p.Name] = c.BGPAdvertisements[i].Name
		}
	}
	return out
}

// skipLeased makes a BGPAdvertisement ignore the pools with DHCP, and reports those that it selects by name or label.
func (b *builder) skipLeased(v *validator, a *BGPAdvertisement) {
	a.except = b.leased
	for _, name := range b.leased {
		if has(a.Pools, name) {
			v.unresolved("spec", ReasonDHCPUnsupported, "IPAddressPool %s is not announced by BGP, because its "+
				"addresses come from DHCP: select it only in an L2Advertisement", name)
		}
	}
}

// leasedPools returns the sorted names of the pools with DHCP, whether or not they are valid.
func leasedPools(pools []*v1beta1.IPAddressPool) (names []string) {
	for _, p := range pools {
		if p.Spec.DHCP != nil {
			names = append(names, p.Name)
		}
	}
	return sorted(names)
}

// Lease is what the controller asks of the speakers in the status of a pool: see v1beta1.PoolLease.
type Lease struct {
	Pool     string
	MAC      string
	Hostname string
	Addr     netip.Addr
	Declined netip.Addr
	MoveTo   netip.Prefix
	Assist   bool
	Released bool
}

// leasesOf returns the leases of all pools, sorted by MAC. Those of a pool that is rejected count too, because its
// Services keep their addresses.
func leasesOf(pools []*v1beta1.IPAddressPool) (all []Lease) {
	for _, p := range pools {
		for _, l := range p.Status.Leases {
			lease := Lease{Pool: p.Name, MAC: l.MAC, Hostname: l.Hostname, Assist: l.Assist, Released: l.ReleasedAt != nil}
			lease.Addr, _ = netip.ParseAddr(l.Address) // the zero Addr means none
			lease.Declined, _ = netip.ParseAddr(l.Declined)
			lease.MoveTo, _ = netip.ParsePrefix(l.MoveTo)
			all = append(all, lease)
		}
	}
	slices.SortFunc(all, func(x, y Lease) int { return cmp.Or(cmp.Compare(x.MAC, y.MAC), cmp.Compare(x.Pool, y.Pool)) })
	return all
}

// Overlaps reports whether a subnet can contain addresses of a pool. For a pool with DHCP, it must contain a lease.
func (c *Config) Overlaps(p Pool, subnet netip.Prefix) bool {
	inSubnet := func(l Lease) bool { return l.Pool == p.Name && subnet.Contains(l.Addr) }
	return p.Overlaps(subnet) || p.DHCP != nil && slices.ContainsFunc(c.Leases, inSubnet)
}
