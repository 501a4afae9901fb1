package controller

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// This file ends the wait of Services for a lease: with its address, or with one of another pool.

// orderPatience is how long a Service still waits after its request for a lease has failed. A router may be
// restarting, and a server may offer another address after a declined one.
const orderPatience = 30 * time.Second

// fillOrders assigns the addresses of leases to the Services that wait for them, and reports whether there were any.
func (p *leasePart) fillOrders(all []*lease) (filled bool) {
	for _, l := range all {
		if !l.ordered || l.Address == "" || l.lost() || p.obstacle(l.addr()) != "" {
			continue
		}
		e := l.services[0]
		if r, ok := p.state.alloc.Supply(e.key, l.addr()); ok {
			p.state.applyResult(e, r)
			p.state.markChanged(e.key)
			filled, l.taken = true, false
		}
	}
	if filled {
		p.state.allocateWaiting() // those that share the addresses
	}
	return filled
}

// bypassFailedOrders assigns addresses of other pools to the Services that have waited in vain, so that a pool with
// DHCP is no worse than none. It reports whether there were any.
func (p *leasePart) bypassFailedOrders(all []*lease, now time.Time) (bypassed bool) {
	var overdue []*lease
	for _, l := range all {
		// fillOrders has used each report with a usable address.
		if failed := l.ordered && (l.report.State != "" || l.abandoned(now)); !failed {
			l.failedSince = time.Time{}
			continue
		}
		if l.failedSince = cmp.Or(l.failedSince, now); now.Sub(l.failedSince) >= orderPatience {
			overdue = append(overdue, l)
		}
	}
	slices.SortFunc(overdue, inTurn)
	for _, l := range overdue {
		e := l.services[0]
		if r, ok := p.state.alloc.Bypass(e.key); ok {
			p.state.applyResult(e, r)
			e.passed = fmt.Sprintf("there is no usable DHCP lease for MAC address %s", l.MAC)
			p.state.markChanged(e.key)
			p.state.allocateWaiting() // those that share the address
			bypassed = true
		}
	}
	return bypassed
}
