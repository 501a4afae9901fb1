package nft

import (
	"time"

	"heraldlb.io/herald/internal/netfilter"
	"heraldlb.io/herald/internal/ruleset"
	"heraldlb.io/herald/internal/steering"
	"heraldlb.io/herald/internal/steering/rules"
)

// writer writes the tables for one steering.Table after the other. If only some addresses have changed, it builds and writes only
// their part. That leaves unused searches and buckets behind, until it writes the whole tables again.
type writer struct {
	applier  netfilter.Applier
	tables   []ruleset.Table // the last ones, without sets; nil if the kernel may not have them
	deadline time.Time       // of their rules
	amended  int             // how many addresses have changed since the whole tables were written
}

// builder returns the tables for a Table, or parts of them if it is Amended.
type builder func(t steering.Table, deadline time.Time) []ruleset.Table

// write writes the tables for a Table. A part keeps the deadline that the rules have.
func (w *writer) write(t steering.Table, deadline time.Time, build builder) error {
	w.amended += len(t.Changed)
	if t.Amended && w.tables != nil && !steering.AreMany(w.amended, len(t.Addresses)) {
		if parts := build(t, w.deadline); w.applier.Extends(parts...) && w.applier.Amend(parts...) == nil {
			return nil
		}
	}
	t.Amended, t.Changed = false, nil
	tables := build(t, deadline)
	w.tables, w.deadline, w.amended = nil, deadline, 0
	if err := w.applier.Apply(tables...); err != nil {
		return err
	}
	for _, table := range tables {
		if table.Sets = nil; !table.Absent() {
			w.tables = append(w.tables, table)
		}
	}
	return nil
}

// renew gives the rules another deadline.
func (w *writer) renew(deadline time.Time) error {
	w.deadline = deadline
	return w.applier.Amend(rules.Deadlines(w.tables, deadline)...)
}
