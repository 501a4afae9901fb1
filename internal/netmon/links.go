package netmon

import (
	"bytes"
	"net/netip"
	"slices"
	"strings"

	"heraldlb.io/herald/internal/network"
)

// Link is an interface that can announce addresses. It is up, has carrier, is like Ethernet and resolves addresses. A port
// of a bridge or bond is not one.
type Link struct {
	Interface
	Own []netip.Prefix // its addresses, sorted

	// These are as in network.Interface.
	Subnets    []netip.Prefix
	Deprecated []netip.Prefix
	PortMACs   []network.MAC
	Secondary  bool
}

// Inventory is the kernel's list of the node's interfaces.
type Inventory struct {
	Interfaces map[int]Interface // all, by index
	MACs       []network.MAC     // of all interfaces
	Links      []Link            // sorted by name
}

// List lists the interfaces. It also lists their addresses if events about them were missed. It makes one attempt: after
// ErrInterrupted, the caller should try again soon.
func (m *Monitor) List() (Inventory, error) {
	if m.missed.Swap(false) {
		if err := m.addresses.load(); err != nil {
			m.missed.Store(true)
			return Inventory{}, err
		}
		m.hooks.AddressesChanged()
	}
	all, err := listInterfaces()
	if err != nil {
		return Inventory{}, err
	}
	inv, bonds := Inventory{Interfaces: make(map[int]Interface, len(all))}, map[int][]network.MAC{}
	for _, i := range all {
		inv.Interfaces[i.Index] = i
		if i.MAC.IsUnicast() {
			inv.MACs = append(inv.MACs, i.MAC)
		}
		if i.bond != 0 {
			bonds[i.bond] = append(bonds[i.bond], i.MAC)
		}
	}
	for _, i := range all {
		if !i.usable() {
			continue
		}
		l := Link{Interface: i, Own: m.addresses.Of(i.Index), PortMACs: portMACs(i.MAC, bonds)}
		slices.SortFunc(l.Own, netip.Prefix.Compare)
		l.Subnets = subnets(l.Own, func(four bool) []netip.Prefix { return m.routes.of(i.Index, four) })
		l.Deprecated = m.addresses.deprecated(i.Index, l.Subnets, m.advertised.isLost)
		inv.Links = append(inv.Links, l)
	}
	for i, l := range inv.Links {
		inv.Links[i].Secondary = m.isSecondary(l, inv.Links)
	}
	slices.SortFunc(inv.Links, func(x, y Link) int { return strings.Compare(x.Name, y.Name) })
	return inv, nil
}

// isSecondary reports whether the routes prefer another one of the links for each subnet of a link. Only the main table
// counts: in a VRF, the same subnet can be another network.
func (m *Monitor) isSecondary(l Link, all []Link) bool {
	for _, subnet := range l.Subnets {
		isPreferred := func(o Link) bool {
			return o.Index != l.Index && slices.Contains(o.Subnets, subnet) &&
				slices.Contains(m.routes.of(l.Index, subnet.Addr().Is4()), subnet) && m.routes.preferredFor(subnet) == o.Index
		}
		if !slices.ContainsFunc(all, isPreferred) {
			return false
		}
	}
	return len(l.Subnets) > 0
}

// portMACs returns the MACs of the ports of the bond through which an interface sends, except its own. The interface
// can be the bond, or a VLAN or bridge above it: its MAC is that of one of the ports. The kernel uses the same rule to
// choose the replies whose MAC it changes.
func portMACs(mac network.MAC, bonds map[int][]network.MAC) []network.MAC {
	for _, ports := range bonds {
		if slices.Contains(ports, mac) {
			others := slices.DeleteFunc(slices.Clone(ports), func(m network.MAC) bool { return m == mac || !m.IsUnicast() })
			slices.SortFunc(others, func(x, y network.MAC) int { return bytes.Compare(x[:], y[:]) })
			return slices.Compact(others)
		}
	}
	return nil
}

// subnets returns the subnets of an interface: the prefixes of its addresses. If all addresses of a family are host
// addresses, as with DHCPv6, the interface's on-link routes define the subnets of that family.
func subnets(own []netip.Prefix, onLink func(four bool) []netip.Prefix) (out []netip.Prefix) {
	for _, four := range []bool{true, false} {
		hosts, spanned := false, false
		for _, p := range own {
			switch {
			case p.Addr().Is4() != four || !p.Addr().IsGlobalUnicast():
			case p.IsSingleIP():
				hosts = true
			default:
				spanned = true
				out = append(out, p.Masked())
			}
		}
		if hosts && !spanned {
			out = append(out, onLink(four)...)
		}
	}
	slices.SortFunc(out, netip.Prefix.Compare)
	return slices.Compact(out)
}
