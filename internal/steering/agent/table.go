package agent

import (
	"net/netip"
	"reflect"
	"slices"
	"time"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/idle"
	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/steering"
)

// This file keeps the server's Table, and gives it to the kernel. All methods are called with the lock held.

// difference is what a request has changed in the Table.
type difference struct {
	all   bool
	addrs []netip.Addr // unless all
}

// markIn returns a Table that tells the kernel of the difference.
func (d difference) markIn(t steering.Table) steering.Table {
	t.Amended, t.Changed = !d.all, d.addrs
	return t
}

// follow updates the Table as a request says.
func (s *server) follow(r request) (d difference) {
	before, hadAddresses := s.table, len(s.table.Addresses) > 0
	var after steering.Table
	switch {
	case r.Table != nil:
		d.all, s.table, after = true, *r.Table, *r.Table
	case r.Change != nil:
		d.addrs = r.Change.Entries.Addresses()
		before = s.table.Only(d.addrs)
		s.table.Put(r.Change.Entries)
		s.table.Paths = r.Change.Paths
		after = s.table.Only(d.addrs)
	default:
		return d
	}
	if !s.kernel.Steers() {
		return d
	}
	if r.Table != nil {
		s.renewed = time.Now()
	}
	if !reflect.DeepEqual(before.Neighbors, after.Neighbors) || hadAddresses != (len(s.table.Addresses) > 0) {
		idle.Notify(s.unprobed)
	}
	s.wakeFor(before, after)
	skipped := s.paths.Skipped()
	s.paths = s.paths.Of(s.table, s.kernel.Asks)
	if !slices.Equal(skipped, s.paths.Skipped()) { // that changes the searches for all addresses
		return difference{all: true}
	}
	return d
}

// wakeFor wakes the goroutines whose work a change affects. Both Tables can lack the addresses that have not changed.
func (s *server) wakeFor(before, t steering.Table) {
	if t.Lacks(before) {
		idle.Notify(s.stuck)
	}
	if may := t.MayLinger(before); may != (network.AddressFilter{}) {
		s.unread = s.unread.Or(may)
		idle.Notify(s.stopped)
		s.recount(s.count.wanted) // connections may have begun since the last count, and a drain ends with the last address
	}
	if !t.Egress.HasPortsOf(before.Egress) {
		s.portUse.Elsewhere = nil
		s.ranges++
	}
	if len(t.Kept) > 0 && (t.EndsKept != before.EndsKept || !reflect.DeepEqual(t.Kept, before.Kept)) {
		idle.Notify(s.podsChanged)
	}
	if len(t.Egress.Addresses) > 0 {
		idle.Notify(s.egress)
	}
}

// optionPause is the time between two attempts on a kernel that lacks an option. Each one makes the node run modprobe.
const optionPause = time.Minute

// applyTable gives the whole Table to the kernel.
func (s *server) applyTable() error { return s.applyChanged(difference{all: true}) }

// applyChanged gives the Table to the kernel. It steers only with rules that are known to work.
func (s *server) applyChanged(d difference) error {
	if time.Now().Before(s.lacksUntil) {
		return s.lacks
	}
	if d.all || !s.written.Fits(s.table, d.addrs) {
		d = difference{all: true}
		s.written.Reset(s.table)
	}
	table := d.markIn(s.table)
	table.Skipped, table.Flushed, table.Age = s.paths.Skipped(), s.flushed, time.Since(s.renewed).Truncate(time.Second)
	if !s.judge.Works {
		table = table.Withhold()
	} else if s.unknown {
		table = table.Undistributed()
	}
	err := s.kernel.Apply(table)
	s.unapplied = err != nil
	if faultOf(err).Reason == v1beta1.ReasonKernelOptionMissing {
		s.lacks, s.lacksUntil = err, time.Now().Add(optionPause)
	}
	return err
}
