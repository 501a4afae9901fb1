package speaker

import (
	"fmt"
	"net/netip"
	"slices"

	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/election"
	"heraldlb.io/herald/internal/layer2"
	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/planner/owner"
)

// announcements returns what this node reports on an address: for which Services it announces the address, by L2 and by BGP. If no node announces it
// for a Service, one node reports that, with the reason. conflicts are all of this node, by address, and sessions has the address families of each
// established BGP session, by peer.
func (s *shared) announcements(addr netip.Addr, conflicts []layer2.Conflict, sessions map[string][]v1beta1.IPFamily) (out []v1beta1.Announcement) {
	report := func(services []types.NamespacedName, a v1beta1.Announcement) {
		a.Address = addr.String()
		for _, key := range services {
			a.Namespace, a.Name = key.Namespace, key.Name
			out = append(out, a)
		}
	}
	holders := s.state.Holders[addr]
	var lost []types.NamespacedName
	switch d := s.owner.Decision(addr); s.node {
	case d.Owner:
		served, dropped := s.state.Divide(s.node, addr, holders)
		report(served, s.owned(d, conflicts))
		if d.Heir == "" { // else the address is about to move to a node that serves them
			lost = dropped
		}
	case d.StandIn:
		report(holders, v1beta1.Announcement{Role: v1beta1.RoleStandIn, Protocol: v1beta1.ProtocolL2, Interfaces: s.interfacesIn(d.Scope, addr)})
	default:
		if d.Owner == "" && d.Heir == "" && s.first(addr) == s.node {
			lost = s.unrouted(addr)
		}
	}
	none := func(reason, message string) v1beta1.Announcement {
		return v1beta1.Announcement{Role: v1beta1.RoleNone, Reason: reason, Message: message}
	}
	if len(lost) > 0 && len(lost) == len(holders) {
		report(lost, none(unannounced(s.state, addr)))
	} else {
		for i := range lost {
			report(lost[i:i+1], none(unserved(s.state, lost[i], addr)))
		}
	}
	if s.routes.Announces(addr) || s.routes.Yields(addr) { // a resumed yield comes before its route
		served, _ := s.state.Divide(s.node, addr, holders)
		a := v1beta1.Announcement{Role: v1beta1.RoleOwner, Protocol: v1beta1.ProtocolBGP, Peers: s.routes.Receivers(addr, sessions)}
		if s.routes.Yields(addr) {
			a.Stays = v1beta1.StaysAvoided
		}
		report(served, a)
	}
	return out
}

// owned returns the report on an address that this node owns. It is not announced on links where another host had it first.
func (s *shared) owned(d owner.Decision, conflicts []layer2.Conflict) v1beta1.Announcement {
	a := v1beta1.Announcement{Role: v1beta1.RoleOwner, Protocol: v1beta1.ProtocolL2, Interfaces: s.interfacesIn(d.Scope, d.Addr)}
	a.Stays = s.owner.WhyKept(d.Addr)
	first, _ := slices.BinarySearchFunc(conflicts, d.Addr, func(c layer2.Conflict, addr netip.Addr) int { return c.Addr.Compare(addr) })
	for _, c := range conflicts[first:] {
		if c.Addr != d.Addr {
			break
		}
		does := "also uses it"
		if c.Held {
			does = "had it first"
			a.Interfaces = slices.DeleteFunc(a.Interfaces, func(name string) bool { return name == c.Interface })
		}
		a.Reason = v1beta1.ReasonAddressConflict
		a.Message = fmt.Sprintf("%s %s on the link of %s of node %s: change the address of that host, or %s",
			c.MAC, does, c.Interface, s.node, s.state.Config.Vacate(s.state.PoolOf(d.Addr)))
	}
	if a.Reason != "" && len(a.Interfaces) == 0 {
		a.Role, a.Protocol = v1beta1.RoleNone, ""
	}
	return a
}

// interfacesIn returns the interfaces of this node that a scope includes, up to the limit of an Announcement.
func (s *shared) interfacesIn(scope network.Scope, addr netip.Addr) (out []string) {
	for _, i := range s.state.Members[s.node].Health.Interfaces {
		if scope.Includes(i, addr) && len(out) < v1beta1.MaxAnnouncedInterfaces {
			out = append(out, i.Name)
		}
	}
	return out
}

// first returns the member that reports an address that no node announces.
func (s *shared) first(addr netip.Addr) (node string) {
	for name, m := range s.state.Members {
		if !m.Away && (node == "" || election.Prefer(addr, name, node)) {
			node = name
		}
	}
	return node
}

// unrouted returns the Services of an address for which no node announces it by BGP.
func (s *shared) unrouted(addr netip.Addr) []types.NamespacedName {
	left := s.state.Holders[addr]
	if !advertisedByBGP(s.state, addr) {
		return left
	}
	for name := range s.state.Members {
		if len(left) == 0 {
			break
		}
		if _, why, _ := s.routes.Eligible(addr, name, true); why == election.Fit {
			_, left = s.state.Divide(name, addr, left)
		}
	}
	return left
}
