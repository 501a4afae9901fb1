package reports

import (
	"k8s.io/apimachinery/pkg/util/resourceversion"

	"heraldlb.io/herald/api/v1beta1"
)

// Lease is the report of a speaker about a DHCP lease.
type Lease struct {
	v1beta1.LeaseReport
	Node string

	version string // of the Speaker
}

// Leases are the current reports about DHCP leases, by MAC address.
type Leases map[string][]Lease

// Leases returns the reports of the speakers whose state is Current.
func (all Speakers) Leases() Leases {
	out := Leases{}
	for _, s := range all.objects {
		if all.States[s.Name] != Current {
			continue
		}
		for _, r := range s.Status.Leases {
			out[r.MAC] = append(out[r.MAC], Lease{r, s.Name, s.ResourceVersion})
		}
	}
	return out
}

// About returns the report that counts for a lease with this address, which is empty if it has none yet. Reports from
// before the lease had the address do not count: they would move it back.
func (all Leases) About(mac, address string) (best Lease, exists bool) {
	for _, r := range all[mac] {
		if r.Requested == address && (!exists || r.precedes(best)) {
			best, exists = r, true
		}
	}
	return best, exists
}

// precedes reports whether a report counts more than another one. Several nodes can ask for a first address, and one
// success is enough. Otherwise the Speaker that was written last counts: a former owner may be unable to update its own.
func (r Lease) precedes(o Lease) bool {
	bound := r.State == v1beta1.LeaseBound
	switch {
	case r.Requested != "":
		order, _ := resourceversion.CompareResourceVersion(r.version, o.version) // 0 for invalid ones
		return order > 0
	case bound != (o.State == v1beta1.LeaseBound):
		return bound
	}
	return r.Node < o.Node
}
