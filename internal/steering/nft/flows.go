package nft

import (
	"net/netip"
	"slices"

	"heraldlb.io/herald/internal/netfilter"
	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/ruleset"
	"heraldlb.io/herald/internal/steering"
	"heraldlb.io/herald/internal/steering/conntrack"
	"heraldlb.io/herald/internal/steering/rules"
)

// Flows returns the addresses to which the rules have seen lasting UDP flows, and those of AssumeLasting. If a firewall has
// just removed the tables, the last result stands until they are back.
func (d *Driver) Flows() (out network.AddressFilter) {
	for _, family := range familiesOf(d.applied.UDP) {
		keys, err := netfilter.Keys(ruleset.Table{Family: family, Name: d.name()}, rules.LastingFlows)
		if err != nil {
			return d.flows
		}
		for _, key := range keys {
			addr, _ := netip.AddrFromSlice([]byte(key))
			out.Add(addr)
		}
	}
	d.flows = out
	return out
}

// AssumeLasting makes the present UDP flows to some addresses count as lasting, even if they have had only one packet. It can run
// at the same time as other methods.
func (d *Driver) AssumeLasting(addrs []netip.Addr) error {
	for _, family := range familiesOf(addrs) {
		var keys []ruleset.Value
		for _, addr := range addrs {
			if familyOf(addr) == family {
				keys = append(keys, ruleset.Address(addr))
			}
		}
		table := ruleset.Table{Family: family, Name: d.name()}
		if err := netfilter.AddKeys(table, rules.LastingFlows, keys, conntrack.FlowTimeouts().Longest()); err != nil {
			return err
		}
	}
	return nil
}

// hasMissedFlows reports whether a Table has rules that note lasting flows, and the kernel has none yet. That is so after an upgrade,
// and after a firewall has removed the tables.
func (d *Driver) hasMissedFlows(t steering.Table) bool {
	return slices.ContainsFunc(familiesOf(t.UDP), func(family ruleset.Family) bool {
		has, _ := netfilter.HasChain(ruleset.Table{Family: family, Name: d.name()}, rules.FlowChain) // Apply reports errors
		return !has
	})
}

// catchUpOnFlows assumes that the flows last which have begun before the rules. Some may be silent until after the next move.
func (d *Driver) catchUpOnFlows(t steering.Table) error {
	addrs, err := conntrack.WithFlows(t)
	if err != nil {
		return err
	}
	return d.AssumeLasting(addrs)
}

func familiesOf(addrs []netip.Addr) (out []ruleset.Family) {
	for _, addr := range addrs {
		if family := familyOf(addr); !slices.Contains(out, family) {
			out = append(out, family)
		}
	}
	return out
}

func familyOf(addr netip.Addr) ruleset.Family {
	if addr.Is4() {
		return ruleset.IPv4
	}
	return ruleset.IPv6
}
