package nft

import (
	"maps"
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
func (d *Driver) Flows() network.AddressFilter {
	if addrs, err := d.lasting(d.applied); err == nil {
		d.flows = network.AddressFilter{}
		for _, addr := range addrs {
			d.flows.Add(addr)
		}
	}
	return d.flows
}

func (d *Driver) lasting(t steering.Table) (out []netip.Addr, err error) {
	for _, family := range familiesOf(t.UDP) {
		keys, err := netfilter.Keys(ruleset.Table{Family: family, Name: d.name()}, rules.LastingFlows)
		if err != nil {
			return nil, err
		}
		for _, key := range keys {
			addr, _ := netip.AddrFromSlice([]byte(key))
			out = append(out, addr)
		}
	}
	return out, nil
}

// AssumeLasting makes the present UDP flows to some addresses count as lasting, even if they have had only one packet. It can run
// at the same time as other methods.
func (d *Driver) AssumeLasting(addrs []netip.Addr) error {
	for family, keys := range byFamily(addrs) {
		table := ruleset.Table{Family: family, Name: d.name()}
		if err := netfilter.AddKeys(table, rules.LastingFlows, keys, conntrack.FlowTimeouts().Longest()); err != nil {
			return err
		}
	}
	return nil
}

// ForgetEndedFlows removes the addresses from Flows to which the kernel has no flow any more, as after their pods have left.
// Otherwise other nodes would ask this one for minutes, and lose the first packets of new flows when it reboots.
// It can run at the same time as other methods.
func (d *Driver) ForgetEndedFlows(t steering.Table) error {
	addrs, _ := d.lasting(t) // a firewall may just have removed the tables
	if len(addrs) == 0 {
		return nil
	}
	inUse, err := conntrack.WithFlows(t)
	if err != nil {
		return err
	}
	ended := slices.DeleteFunc(addrs, func(addr netip.Addr) bool { return inUse[addr] })
	for family, keys := range byFamily(ended) {
		if err := netfilter.DeleteKeys(ruleset.Table{Family: family, Name: d.name()}, rules.LastingFlows, keys); err != nil {
			return err
		}
	}
	return nil
}

// hasMissedFlows reports whether a Table has rules that note lasting flows, and the kernel has none yet. That is so after an upgrade,
// and after a firewall has removed the tables.
func (d *Driver) hasMissedFlows(t steering.Table) bool {
	for _, family := range familiesOf(t.UDP) {
		if has, _ := netfilter.HasChain(ruleset.Table{Family: family, Name: d.name()}, rules.FlowChain); !has { // Apply reports errors
			return true
		}
	}
	return false
}

// catchUpOnFlows assumes that the flows last which have begun before the rules. Some may be silent until after the next move.
func (d *Driver) catchUpOnFlows(t steering.Table) error {
	inUse, err := conntrack.WithFlows(t)
	if err != nil {
		return err
	}
	return d.AssumeLasting(slices.Collect(maps.Keys(inUse)))
}

// byFamily returns addresses as the keys for the table of each IP version.
func byFamily(addrs []netip.Addr) map[ruleset.Family][]ruleset.Value {
	out := map[ruleset.Family][]ruleset.Value{}
	for _, addr := range addrs {
		family := familyOf(addr.Is4())
		out[family] = append(out[family], ruleset.Address(addr))
	}
	return out
}

// familiesOf returns the IP versions of some sorted addresses.
func familiesOf(addrs []netip.Addr) []ruleset.Family {
	if len(addrs) == 0 {
		return nil
	}
	return slices.Compact([]ruleset.Family{familyOf(addrs[0].Is4()), familyOf(addrs[len(addrs)-1].Is4())})
}

func familyOf(v4 bool) ruleset.Family {
	if v4 {
		return ruleset.IPv4
	}
	return ruleset.IPv6
}
