package reports

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/resourceversion"

	"heraldlb.io/herald/api/v1beta1"
)

// Lease is the report of a speaker about a DHCP lease.
type Lease struct {
	v1beta1.LeaseReport
	Node string

	version string // of the Speaker
	away    bool   // its speaker is restarting
}

// Leases are the reports about DHCP leases, by MAC address.
type Leases map[string][]Lease

// Leases returns the reports of the speakers that are not Gone. Those that are Away count only for OtherRenewer: one speaker
// can say that of all others.
func (all Speakers) Leases() Leases {
	out := Leases{}
	for _, s := range all.present() {
		for _, r := range s.Status.Leases {
			out[r.MAC] = append(out[r.MAC], Lease{r, s.Name, s.ResourceVersion, all.States[s.Name] == Away})
		}
	}
	return out
}

// About returns the report that counts for a lease with this address, which is empty if it has none yet. Reports from
// before the lease had the address do not count: they would move it back.
func (all Leases) About(mac, address string) (best Lease, exists bool) {
	var assisted []Lease
	for _, r := range all[mac] {
		switch {
		case r.away || r.Requested != address || r.State == v1beta1.LeaseReleased:
		case r.Assists:
			assisted = append(assisted, r)
		case !exists || r.precedes(best):
			best, exists = r, true
		}
	}
	for _, r := range assisted {
		switch {
		case best.State == v1beta1.LeaseBound:
		case r.State == v1beta1.LeaseBound:
			best, exists = r, true
		case best.Expires == nil || best.Expires.Before(r.Expires):
			best.Expires = r.Expires
		}
	}
	return best, exists
}

// OtherRenewer returns a node that contradicts a report: it renews the same address as its owner, and the server has granted it no
// other one. Without such a node, the result is empty.
func (all Leases) OtherRenewer(r Lease) (node string) {
	for _, o := range all[r.MAC] {
		renews := o.isRenewal() && o.Requested == r.Requested && !o.Assists && o.State != v1beta1.LeaseReleased
		moves := o.State == v1beta1.LeaseBound && o.Address != o.Requested
		if renews && !moves && o.Node != r.Node {
			node = max(node, o.Node) // the order of nodes must not matter
		}
	}
	return node
}

// precedes reports whether a report counts more than another one. Several nodes can ask for a new address, and the one
// that has come furthest counts. Of two renewals, the Speaker that was written last counts: a former owner may be unable
// to update its own.
func (r Lease) precedes(o Lease) bool {
	if r.isRenewal() && o.isRenewal() {
		order, _ := resourceversion.CompareResourceVersion(r.version, o.version) // 0 for invalid ones
		return order > 0
	}
	return cmp.Or(cmp.Compare(o.progress(), r.progress()), cmp.Compare(r.Node, o.Node)) < 0
}

func (r Lease) isRenewal() bool { return r.Requested != "" && r.State != v1beta1.LeaseSubnetLost }

// progress returns how far a speaker has come.
func (r Lease) progress() int {
	switch r.State {
	case v1beta1.LeaseNoNetwork, v1beta1.LeaseSubnetLost:
		return 0
	case v1beta1.LeaseNoServer, v1beta1.LeaseCannotSend:
		return 1
	case v1beta1.LeaseBound:
		return 3
	}
	return 2 // a server has answered
}

// Released reports whether a speaker has released a lease, and none still renews it.
func (all Leases) Released(mac string) bool {
	has := func(state v1beta1.LeaseState) bool {
		return slices.ContainsFunc(all[mac], func(r Lease) bool { return r.State == state && !r.away })
	}
	return has(v1beta1.LeaseReleased) && !has(v1beta1.LeaseBound)
}

// IPv4Subnets are the subnets of the nodes' interfaces, by NODE/NAME.
type IPv4Subnets map[string][]netip.Prefix

// IPv4Subnets returns those of the speakers that are not Gone.
func (all Speakers) IPv4Subnets() IPv4Subnets {
	out := IPv4Subnets{}
	for _, s := range all.present() {
		for _, i := range s.Status.Interfaces {
			out[s.Name+"/"+i.Name] = slices.DeleteFunc(Subnets(i), func(p netip.Prefix) bool { return !p.Addr().Is4() })
		}
	}
	return out
}

// Without returns the subnets of all nodes but one.
func (all IPv4Subnets) Without(node string) IPv4Subnets {
	out := maps.Clone(all)
	maps.DeleteFunc(out, func(name string, _ []netip.Prefix) bool { return strings.HasPrefix(name, node+"/") })
	return out
}

// Has reports whether an interface has the subnet of an address.
func (all IPv4Subnets) Has(name string, addr netip.Addr) bool {
	return slices.ContainsFunc(all[name], func(p netip.Prefix) bool { return p.Contains(addr) })
}

// InterfaceOf returns the first interface that has the subnet of an address, or an empty text.
func (all IPv4Subnets) InterfaceOf(addr netip.Addr) (first string) {
	for name := range all {
		if all.Has(name, addr) && (first == "" || name < first) {
			first = name
		}
	}
	return first
}
