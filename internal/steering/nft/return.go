package nft

import (
	"slices"
	"time"

	"heraldlb.io/herald/internal/netfilter"
	"heraldlb.io/herald/internal/netmon"
	"heraldlb.io/herald/internal/ruleset"
	"heraldlb.io/herald/internal/steering"
	"heraldlb.io/herald/internal/steering/rules"
)

// Return makes answers leave by the way that the requests came. It has a table of its own, and none if there is only one way. It is not safe for
// concurrent use.
type Return struct {
	// Lasting is how long the rules work after Apply.
	Lasting time.Duration

	applier netfilter.Applier
	ways    []rules.Way // of the kernel's table
}

// Apply changes the kernel's table to match a steering.Table. It must be called again and again, because the rules expire, and because the default
// routes change. What the kernel remembers outlives changes and this process.
func (r *Return) Apply(t steering.Table) (err error) {
	var ways []rules.Way
	if len(t.Return.Interfaces) > 0 && len(t.Returned()) > 0 {
		if ways, err = waysOf(t.Return.Interfaces); err != nil {
			return err
		}
	}
	table := rules.ReturnPath(t, ways, time.Now().Add(r.Lasting))
	r.ways = nil
	err = r.applier.Apply(table)
	if err == nil && !table.Absent() {
		r.ways = ways
	}
	return err
}

// Interfaces returns the interfaces of the table, or nothing if there is no table.
func (r *Return) Interfaces() (names []string) {
	for _, w := range r.ways {
		names = append(names, w.Name)
	}
	return names
}

// Remove deletes the table, if there is one.
func (r *Return) Remove() error { return r.Apply(steering.Table{}) }

// waysOf returns the interfaces by which requests come, which are given, and those of the default routes, by which answers leave.
func waysOf(entries []string) (out []rules.Way, err error) {
	names := append(netmon.AllUplinks(), entries...)
	if slices.Sort(names); len(slices.Compact(slices.Clone(names))) < 2 {
		return nil, nil
	}
	all, err := netmon.Interfaces()
	for _, i := range all {
		if !slices.Contains(names, i.Name) || !i.MAC.IsUnicast() || i.Port { // tunnels have no routers with MAC addresses
			continue
		}
		w := rules.Way{Interface: ruleset.Interface{Name: i.Name, Index: i.Index}, MAC: i.MAC}
		for _, a := range i.Addresses() {
			w.Subnets = append(w.Subnets, a.Masked())
		}
		out = append(out, w)
	}
	return out, err
}
