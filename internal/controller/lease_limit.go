package controller

import (
	"cmp"
	"slices"
	"time"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/ipam"
)

// This file keeps a pool within maxLeases. A lease counts from when speakers can see it until they report its release,
// because the server may have granted an address of which nobody knows.

const (
	// keepUnused is how long a lease is kept without a Service. After a release, Kea gives a Service that is created
	// again another address.
	keepUnused = 10 * time.Minute
	// releaseTime is how long a released lease counts in any case. A speaker that reads of it late still renews it.
	releaseTime = 3 * time.Second
	// releasePatience is how long it counts if no server answers. Most leases have ended by then.
	releasePatience = 24 * time.Hour
)

// retire releases and removes the leases without Services. They make room early if others wait for it.
func (t *leaseTable) retire(f leaseFacts) {
	var unused []*lease
	excess := -t.dhcp.MaxLeases
	for _, l := range t.sorted() {
		switch {
		case l.services != nil:
			l.UnusedSince, l.ReleasedAt = nil, nil
			excess++
		case l.queued || l.isReleased(f):
			delete(t.leases, l.MAC)
		case l.ReleasedAt != nil || l.Address == "":
			l.release(f.now)
		default:
			l.UnusedSince = cmp.Or(l.UnusedSince, stamp(f.now))
			unused = append(unused, l)
			excess++
		}
	}
	slices.SortStableFunc(unused, func(x, y *lease) int { return x.UnusedSince.Compare(y.UnusedSince.Time) })
	for i, l := range unused {
		if i < excess || f.now.Sub(l.UnusedSince.Time) >= keepUnused {
			l.release(f.now)
		}
	}
}

func (l *lease) release(now time.Time) {
	l.UnusedSince, l.ReleasedAt = cmp.Or(l.UnusedSince, stamp(now)), cmp.Or(l.ReleasedAt, stamp(now))
}

// isReleased reports whether the server no longer has a lease.
func (l *lease) isReleased(f leaseFacts) bool {
	if l.ReleasedAt == nil {
		return false
	}
	age := f.now.Sub(l.ReleasedAt.Time).Abs() // a clock that is set back must not block the pool
	return age >= releaseTime && f.reports.Released(l.MAC) || age >= releasePatience
}

// admit lists the queued leases for which there is room. The others show why a release fails, if one does.
func (t *leaseTable) admit(now time.Time) {
	var queue []*lease
	var failed *lease
	for _, l := range t.sorted() {
		if l.queued {
			queue = append(queue, l)
		} else if l.ReleasedAt != nil && l.fails() {
			failed = l
		}
	}
	slices.SortFunc(queue, inTurn)
	room := t.dhcp.MaxLeases - (len(t.leases) - len(queue))
	for i, l := range queue {
		if i < room {
			l.queued, l.progress = false, progress{unreported: now}
		} else if failed != nil {
			l.report.Node = failed.report.Node
			l.report.LeaseReport = v1beta1.LeaseReport{State: failed.report.State, Message: failed.report.Message}
		}
	}
}

// inTurn compares leases by the order in which their Services are served.
func inTurn(x, y *lease) int { return ipam.Before(&x.services[0].req, &y.services[0].req) }
