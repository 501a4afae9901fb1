package controller

import (
	"cmp"
	"time"

	"heraldlb.io/herald/api/v1beta1"
)

// This file lets leases follow the nodes to another subnet. Each lease records one interface that has its subnet. In an
// outage, that interface or its node is down. With a new router, the interface has another subnet.

// subnetPatience is how long a lease waits for its subnet to return. Some modems assign another one while they start.
const subnetPatience = 3 * time.Minute

// anySubnet lets a lease move to the network on which speakers ask for new ones.
const anySubnet = "0.0.0.0/0"

// lost reports whether the address of a lease is on no network of its pool.
func (l *lease) lost() bool {
	grantedElsewhere := l.MoveTo != "" && l.report.State == v1beta1.LeaseBound && l.report.Address != l.Address
	return l.Address != "" && (l.report.State == v1beta1.LeaseSubnetLost || grantedElsewhere)
}

// followSubnet decides whether the speakers ask for a lease in another subnet.
func (l *lease) followSubnet(f leaseFacts) {
	if l.Address != "" && !f.subnets.Has(l.Interface, l.addr()) {
		l.Interface = cmp.Or(f.subnets.InterfaceOf(l.addr()), l.Interface)
	}
	present := f.subnets[l.Interface]
	if replaced := l.lost() && len(present) > 0 && !f.subnets.Has(l.Interface, l.addr()); replaced {
		l.replacedSince = cmp.Or(l.replacedSince, f.now)
	} else {
		l.replacedSince = time.Time{}
	}
	switch {
	case l.lost() && (l.table.renumber || l.ordered): // a Service that waits has nothing to lose
		l.MoveTo = anySubnet
	case !l.replacedSince.IsZero() && f.now.Sub(l.replacedSince) >= subnetPatience:
		l.MoveTo = present[0].String()
	default:
		l.MoveTo = ""
	}
}
