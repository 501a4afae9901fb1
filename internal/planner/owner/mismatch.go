package owner

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/service"
	"heraldlb.io/herald/internal/text"
)

// Mismatch returns which part of the configuration keeps every node from announcing an address by ARP and NDP, both sides of it, and what to
// change. It returns an empty text if the reason is another one.
func Mismatch(s *cluster.State, addr netip.Addr) string {
	e := s.ElectorateOf(addr)
	selected, known := false, false
	var subnets []string
	for name := range s.Nodes {
		f := e.Fact(name)
		if f == nil || !f.Candidate.Selected {
			continue
		}
		selected = true
		for _, i := range s.Members[name].Health.Interfaces {
			if known = true; f.Scope.Includes(i, addr) {
				return ""
			}
			for _, p := range i.Subnets {
				if p.Addr().Is4() == addr.Is4() {
					subnets = append(subnets, p.String())
				}
			}
		}
	}
	var names, interfaces []string
	bySubnet := false
	for _, a := range e.Advertisements {
		names, interfaces = append(names, a.Name), append(interfaces, a.Interfaces...)
		bySubnet = bySubnet || a.Interfaces == nil
	}
	by := "L2Advertisement " + strings.Join(names, ", ")
	slices.Sort(subnets)
	switch {
	case len(names) == 0 || len(s.Nodes) == 0:
		return ""
	case !selected:
		return "nodeSelectors of " + by + " match no node: correct them, or label a node"
	case !known:
		return ""
	case !bySubnet:
		return fmt.Sprintf("no node has an interface %s, which spec.interfaces of %s requires: correct it", strings.Join(interfaces, " or "), by)
	case subnets == nil:
		return fmt.Sprintf("the nodes' interfaces have no %s addresses: add some, or name the interfaces in %s", service.FamilyOf(addr), by)
	}
	return fmt.Sprintf("%s is in no subnet of the nodes (%s): %s",
		addr, text.First(slices.Compact(subnets), 5), s.Config.Relocate(s.PoolOf(addr)))
}
