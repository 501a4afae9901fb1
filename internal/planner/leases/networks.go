package leases

import (
	"fmt"
	"net/netip"
	"slices"

	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/network"
)

// networks says on which interfaces of the nodes a lease can be.
type networks struct {
	state   *cluster.State
	uplinks func() []string // of this node
	// private are addresses that several nodes have. Each then has a network of its own, such as docker0.
	private map[netip.Addr]bool
}

func networksOf(s *cluster.State, uplinks func() []string) networks {
	n, nodeOf := networks{s, uplinks, map[netip.Addr]bool{}}, map[netip.Addr]string{}
	for name, m := range s.Members {
		for _, i := range m.Health.Interfaces {
			if other := nodeOf[i.IPv4]; other != "" && other != name {
				n.private[i.IPv4] = true
			}
			nodeOf[i.IPv4] = name
		}
	}
	return n
}

// of returns the interfaces of a node that work with IPv4, and meet a condition.
func (n networks) of(node string, suits func(network.Interface) bool) (out []network.Interface) {
	for _, i := range n.state.Members[node].Health.Interfaces {
		if i.ARP && i.IPv4.IsValid() && !i.Link.Failed() && suits(i) {
			out = append(out, i)
		}
	}
	return out
}

func (n networks) inSubnet(node string, addr netip.Addr) []network.Interface {
	return n.of(node, func(i network.Interface) bool { return i.HasSubnetOf(addr) })
}

// permits reports whether a pool can have leases on an interface.
func (n networks) permits(pool, node string, i network.Interface) bool {
	return !n.private[i.IPv4] && n.state.Config.AnnouncesOn(pool, n.state.Nodes[node].Labels, i.Name)
}

// candidates returns the interfaces of a node on which a lease can get a new address.
func (n networks) candidates(node string, l config.Lease) []network.Interface {
	return n.of(node, func(i network.Interface) bool {
		return n.permits(l.Pool, node, i) && (!l.MoveTo.IsValid() || slices.ContainsFunc(i.Subnets, l.MoveTo.Overlaps))
	})
}

// forNew returns the interface on which this node asks for a new address, or else why it cannot ask, as a clause.
func (n networks) forNew(node string, l config.Lease) (on network.Interface, why string) {
	all := n.candidates(node, l)
	if len(all) == 0 {
		return on, "the L2Advertisements of the pool select no interface with an IPv4 address on a network that nodes share"
	}
	if at := slices.IndexFunc(all, func(i network.Interface) bool { return n.isDefault(node, i) }); at >= 0 {
		return all[at], ""
	}
	names := func(a config.L2Advertisement) bool { return a.SelectsPool(l.Pool) && a.Interfaces != nil }
	if l.MoveTo.Bits() > 0 || slices.ContainsFunc(n.state.Config.L2Advertisements, names) {
		return all[0], ""
	}
	return on, "the network of its default route is down, or only this node is on it"
}

// isDefault reports whether an interface of this node has the default route. If that is missing, or leads to a
// network of this node alone, the interface with the Node's address is the default.
func (n networks) isDefault(node string, i network.Interface) bool {
	uplinks := slices.Clone(n.uplinks())
	for _, own := range n.state.Members[node].Health.Interfaces {
		if n.isIsolated(own) {
			uplinks = slices.DeleteFunc(uplinks, func(name string) bool { return name == own.Name })
		}
	}
	if len(uplinks) > 0 {
		return slices.Contains(uplinks, i.Name)
	}
	return !n.isIsolated(i) && slices.Contains(n.state.Nodes[node].Addresses, i.IPv4)
}

// behindNAT is the address that VirtualBox and QEMU give to each VM on its own NAT network.
var behindNAT = netip.MustParseAddr("10.0.2.15")

// isIsolated reports whether no client can be on the network of an interface.
func (n networks) isIsolated(i network.Interface) bool {
	if i.IPv4 != behindNAT || n.private[i.IPv4] {
		return n.private[i.IPv4]
	}
	for _, m := range n.state.Members { // the cluster may have only one node
		if i.SameLink(m.Health.Interfaces) != nil {
			return false
		}
	}
	return true
}

// whyLost returns why the address of a lease is on no network of its pool, as a clause, or an empty text.
func (n networks) whyLost(l config.Lease) string {
	if !l.Addr.IsValid() {
		return ""
	}
	var exists, shared, hasOther bool
	for node, m := range n.state.Members {
		for _, i := range m.Health.Interfaces {
			has, permitted := i.HasSubnetOf(l.Addr), n.permits(l.Pool, node, i)
			if has && permitted {
				return ""
			}
			exists, shared, hasOther = exists || has, shared || has && !n.private[i.IPv4], hasOther || permitted
		}
	}
	switch {
	case !exists:
		return fmt.Sprintf("no node has the subnet of %v", l.Addr)
	case !shared:
		return fmt.Sprintf("%v is on a network that the nodes do not share", l.Addr)
	case hasOther:
		return fmt.Sprintf("the L2Advertisements of the pool select no interface in the subnet of %v", l.Addr)
	}
	return "" // they select nothing, which the condition Announced reports
}
