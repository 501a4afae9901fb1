package controller

import (
	"net/netip"
	"slices"
	"time"

	"heraldlb.io/herald/api/v1beta1"
)

// This file limits how many addresses a pool declines. Kea blocks each for a day, for all hosts on the network. Speakers
// decline only what a lease names, and the count is in the pool's status, so neither new Services nor restarts reset it.

const (
	maxDeclines = 3
	// blockTime is how long a server can block a declined address.
	blockTime = 24 * time.Hour
	// declineRefresh is how often the time of an address is updated while speakers may decline it again.
	declineRefresh = time.Hour
	// declineTime is how long speakers have to decline an address to which only they object, such as the gateway's.
	declineTime = time.Minute
)

// declineOf returns the record of a declined address, or nil.
func (t *leaseTable) declineOf(address string) *v1beta1.DeclinedAddress {
	for i := range t.declined {
		if t.declined[i].Address == address {
			return &t.declined[i]
		}
	}
	return nil
}

func (t *leaseTable) mayDecline(addr netip.Addr) bool {
	return len(t.declined) < maxDeclines || t.declineOf(addr.String()) != nil
}

// isNew reports whether an offered address has not been declined yet, and belongs to no lease. A server that has forgotten
// a lease must still be able to grant it.
func (t *leaseTable) isNew(offered netip.Addr) bool {
	return offered.IsValid() && t.declineOf(offered.String()) == nil && t.withAddress(offered) == nil
}

// decline lets the speakers decline an address for a lease, unless its pool has reached the limit.
func (l *lease) decline(addr netip.Addr, now time.Time) {
	t := l.table
	if !t.mayDecline(addr) {
		l.Declined = "" // an earlier version had no limit
		return
	}
	l.Declined = addr.String()
	if d := t.declineOf(l.Declined); d == nil {
		t.declined = append(t.declined, v1beta1.DeclinedAddress{Address: l.Declined, Time: *stamp(now)})
	} else if now.Sub(d.Time.Time) >= declineRefresh {
		d.Time = *stamp(now)
	}
}

// updateDeclined decides which address the speakers decline for a lease, if any.
func (p *leasePart) updateDeclined(l *lease, now time.Time) {
	reported, declined := addrOf(l.report.Address), addrOf(l.Declined)
	record := l.table.declineOf(l.Declined)
	switch state := l.report.State; {
	case l.services == nil:
		l.Declined = ""
	case state == v1beta1.LeaseBound && reported != l.addr(): // applyReport has found an obstacle
		l.decline(reported, now)
	case l.taken, l.ordered && l.Address != "" && !l.lost() && p.obstacle(l.addr()) != "":
		l.decline(l.addr(), now)
	case state == v1beta1.LeaseOfferDeclined && l.table.isNew(reported):
		l.decline(reported, now)
	case state == v1beta1.LeaseBound || !declined.IsValid():
		l.Declined = ""
	case p.obstacle(declined) != "" || record != nil && now.Sub(record.Time.Time) < declineTime:
		l.decline(declined, now)
	default:
		l.Declined = ""
	}
}

// forgetDeclines removes the addresses that no server blocks any more.
func (t *leaseTable) forgetDeclines(now time.Time) {
	t.declined = slices.DeleteFunc(t.declined, func(d v1beta1.DeclinedAddress) bool {
		return now.Sub(d.Time.Time) >= declineRefresh+blockTime
	})
}

// declineDeadlines returns the times at which the declined addresses need an update.
func (t *leaseTable) declineDeadlines() (all []time.Time) {
	for _, d := range t.declined {
		all = append(all, d.Time.Add(declineTime), d.Time.Add(declineRefresh), d.Time.Add(declineRefresh+blockTime))
	}
	return all
}

// replaces declines the lease of an address. Its Services move when the DHCP server grants another one.
func (p *leasePart) replaces(addr netip.Addr) bool {
	for _, t := range p.tables {
		if l := t.withAddress(addr); l != nil && l.services != nil {
			l.taken = t.mayDecline(addr) // a day later, clients may know the address
			return true
		}
	}
	return false
}
