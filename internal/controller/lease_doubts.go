package controller

import (
	"fmt"
	"net/netip"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/reports"
)

// This file decides whether a node's report can give a lease another address. Each speaker's token can write any report, and
// the controller cannot see who owns an address: that is a report too. So it looks at what the other nodes say.

// credibleReport returns the report that counts for a lease, and records why it ignores another one.
func (l *lease) credibleReport(f leaseFacts) (report reports.Lease, exists bool) {
	var credible []reports.Lease
	l.ignored = ""
	for _, r := range f.reports[l.MAC] {
		why := l.doubt(r, f)
		if why == "" {
			credible = append(credible, r)
			continue
		}
		l.ignored = max(l.ignored, fmt.Sprintf("Herald ignores the address %v that node %s reports, because %s", addrOf(r.Address), r.Node, why))
	}
	return reports.Leases{l.MAC: credible}.About(l.MAC, l.Address)
}

// doubt returns why a report of another address does not count, as a clause with a remedy. It is empty for all other reports.
func (l *lease) doubt(r reports.Lease, f leaseFacts) string {
	granted := addrOf(r.Address)
	if r.State != v1beta1.LeaseBound || r.Requested != l.Address || !granted.IsValid() || granted == l.addr() {
		return ""
	}
	renewer := f.reports.OtherRenewer(r)
	switch {
	case l.Address == "" && !f.config.AnnouncesOn(l.table.pool, f.labels[r.Node], ""):
		return "no L2Advertisement of the pool selects this node: if this lasts, check who writes its Speaker"
	case l.Address == "":
		return ""
	case renewer != "":
		return "node " + renewer + " renews the lease: if this lasts, check that both reach the API server, and who writes their Speakers"
	case !l.canMoveTo(granted, f.subnets.Without(r.Node)):
		return fmt.Sprintf("no other node has this subnet on the network of %s: correct the DHCP server, or create the Service again", l.Address)
	}
	return ""
}

// canMoveTo reports whether the subnets of the other nodes agree with a move of the lease to an address.
func (l *lease) canMoveTo(granted netip.Addr, others reports.IPv4Subnets) bool {
	if l.MoveTo == anySubnet || others.InterfaceOf(l.addr()) == "" { // no other node can know better
		return true
	}
	for name := range others {
		if others.Has(name, granted) && (l.MoveTo != "" || others.Has(name, l.addr())) {
			return true
		}
	}
	return false
}
