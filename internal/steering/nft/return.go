package nft

import (
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/vishvananda/netlink"

	"heraldlb.io/herald/internal/netfilter"
	"heraldlb.io/herald/internal/network"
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
func (r *Return) Apply(t steering.Table) error {
	var ways []rules.Way
	if len(t.Return.Interfaces) > 0 && len(t.Returned()) > 0 {
		ways = waysOf(t.Return.Interfaces)
	}
	table := rules.ReturnPath(t, ways, time.Now().Add(r.Lasting))
	r.ways = nil
	err := r.applier.Apply(table)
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
func waysOf(entries []string) (out []rules.Way) {
	interfaces := defaultRoutes()
	for _, name := range entries {
		if i, err := net.InterfaceByName(name); err == nil { // otherwise, it has been removed
			interfaces = append(interfaces, i.Index)
		}
	}
	slices.Sort(interfaces)
	for _, index := range slices.Compact(interfaces) {
		i, err := net.InterfaceByIndex(index)
		if err != nil || !network.MACFrom(i.HardwareAddr).IsUnicast() || isPort(index) { // tunnels have no routers with MAC addresses
			continue
		}
		w := rules.Way{Interface: ruleset.Interface{Name: i.Name, Index: i.Index}, MAC: network.MACFrom(i.HardwareAddr)}
		addresses, _ := i.Addrs() // fails if the interface was removed
		for _, a := range addresses {
			if subnet, err := netip.ParsePrefix(a.String()); err == nil {
				w.Subnets = append(w.Subnets, subnet.Masked())
			}
		}
		slices.SortFunc(w.Subnets, netip.Prefix.Compare)
		out = append(out, w)
	}
	return out
}

// isPort reports whether an interface has become the port of a bridge or a bond. Its packets are those of that interface then.
func isPort(index int) bool {
	link, err := netlink.LinkByIndex(index)
	if err != nil || link.Attrs().MasterIndex == 0 {
		return false
	}
	master, err := netlink.LinkByIndex(link.Attrs().MasterIndex)
	return err == nil && master.Type() != "vrf"
}
