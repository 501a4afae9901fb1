package speaker

import (
	"maps"
	"net/netip"
	"slices"
	"strconv"

	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/election"
	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/reach"
)

// This file selects the way on which this node tries an address. A result counts only for clients that take the same.

// routedGroups is the number of groups of addresses that are tried through routers.
const routedGroups = 16

// path is a link that this node shares with another one. A node whose link has failed has none there, and is no witness.
type path struct {
	own, theirs network.Interface
	witness     bool // this node tries the addresses that the other one announces there all the time
}

func (p path) equal(o path) bool {
	return p.witness == o.witness && p.own.Equal(o.own) && p.theirs.Equal(o.theirs)
}

// updatePaths finds out which links this node shares with others, and for which links and groups it is a witness. All
// nodes agree on the latter, because they know the same members. It reports whether anything changed.
func (r *reachPart) updatePaths() (changed bool) {
	paths, routed, members := map[string][]path{}, map[string]bool{}, r.state.Members
	for name, m := range members {
		if name == r.node {
			continue
		}
		for _, theirs := range m.Health.Interfaces {
			own := theirs.SameLink(r.published.links.interfaces)
			if own == nil || own.Link.Failed() || theirs.MAC == (network.MAC{}) {
				continue
			}
			onLink := func(other string) bool {
				i := theirs.SameLink(members[other].Health.Interfaces)
				return members[other].Offers() && i != nil && !i.Link.Failed()
			}
			witness := election.WitnessWhere(name, r.node, maps.Keys(members), onLink)
			paths[name] = append(paths[name], path{*own, theirs, witness})
		}
	}
	hasPeer := func(node string) bool { return members[node].Offers() && r.state.HasPeer(node) }
	canCheck := func(node string) bool { return hasPeer(node) && r.mayHavePeerOnLink(node) }
	for group := range routedGroups {
		name := strconv.Itoa(group)
		routed[name] = hasPeer(r.node) && election.WitnessWhere(name, r.node, maps.Keys(members), canCheck)
	}
	same := func(x, y []path) bool { return slices.EqualFunc(x, y, path.equal) }
	changed = !maps.Equal(routed, r.routed) || !maps.EqualFunc(paths, r.paths, same)
	r.paths, r.routed = paths, routed
	return changed
}

// mayHavePeerOnLink reports whether a node has a peer in one of its subnets, or one whose address only the node knows.
func (r *reachPart) mayHavePeerOnLink(node string) bool {
	return r.state.HasPeerWith(node, func(peer config.BGPPeer) bool {
		hasIt := func(i network.Interface) bool { return i.HasSubnetOf(peer.Address) }
		return !peer.Address.IsValid() || slices.ContainsFunc(r.state.Members[node].Health.Interfaces, hasIt)
	})
}

// mayWitness reports whether this node can be a witness on any way to an address. It is cheaper than wayTo.
func (r *reachPart) mayWitness(addr netip.Addr) bool {
	if r.state.OnNodes[addr] != nil {
		return true // there are few
	}
	if owner := r.owner.Decision(addr).Owner; owner != "" {
		return slices.ContainsFunc(r.paths[owner], func(p path) bool { return p.witness })
	}
	return r.routed[strconv.Itoa(int(election.Mix(election.HashName(addr.String()))%routedGroups))]
}

// way is how this node can try an address.
type way struct {
	reach.Attempt                        // without ports and request
	services      []types.NamespacedName // for which the address is announced
	witness       bool                   // this node tries it all the time
}

// wayTo returns how this node can try an address, or why it cannot.
func (r *reachPart) wayTo(addr netip.Addr) (w way, skipped v1beta1.AttemptReason) {
	switch d := r.owner.Decision(addr); {
	case r.state.OnNodes[addr] != nil:
		return r.wayToNode(addr)
	case d.Owner == "":
		return r.wayThroughRouter(addr)
	case d.Owner == r.node:
		return w, v1beta1.AttemptOwner
	default:
		w, skipped = r.wayToOwner(addr, d.Owner)
		w.Ask = w.Ask && d.StandIn != r.node // a node does not answer its own ARP requests
		return w, skipped
	}
}

// wayToOwner selects a link on which the owner announces the address. It prefers one whose hosts ask for the address.
func (r *reachPart) wayToOwner(addr netip.Addr, owner string) (w way, skipped v1beta1.AttemptReason) {
	fact := r.state.ElectorateOf(addr).Fact(owner)
	paths := slices.DeleteFunc(slices.Clone(r.paths[owner]), func(p path) bool {
		return fact == nil || !fact.Scope.Includes(p.theirs, addr) || !p.own.Address(addr.Is4()).IsValid()
	})
	if len(paths) == 0 {
		return w, v1beta1.AttemptOtherNetwork
	}
	p := paths[max(0, slices.IndexFunc(paths, func(p path) bool { return p.own.HasSubnetOf(addr) }))]
	w = way{Attempt: attemptOn(p.own, addr), witness: p.witness}
	w.Via = p.theirs.MAC
	if r.state.Fate(owner) == cluster.Away {
		w.Absent = owner
	}
	// Steering is known to work only on links on which clients' packets arrive.
	w.Steered = r.state.Granted(addr).AllNodes && r.state.Members[owner].Health.Steers && r.announcesOn(p.own)
	w.services, _ = r.state.Divide(owner, addr, r.state.Holders[addr])
	return w, ""
}

// wayToNode selects the link on which another node has an address of its own.
func (r *reachPart) wayToNode(addr netip.Addr) (w way, skipped v1beta1.AttemptReason) {
	if self := r.state.Nodes[r.node]; slices.Contains(self.Addresses, addr) || slices.Contains(self.External, addr) {
		return w, v1beta1.AttemptOwner
	}
	for _, node := range slices.Sorted(maps.Keys(r.paths)) {
		for _, p := range r.paths[node] {
			has := p.theirs.Address(addr.Is4()) == addr || slices.Contains(r.state.Nodes[node].Addresses, addr)
			if has && p.own.HasSubnetOf(addr) && p.own.Address(addr.Is4()).IsValid() {
				w = way{Attempt: attemptOn(p.own, addr), witness: p.witness}
				w.Via, w.Ask = p.theirs.MAC, false // the node's kernel answers ARP and NDP, not Herald
				w.services, _ = r.state.Divide(node, addr, r.state.OnNodes[addr])
				return w, ""
			}
		}
	}
	return w, v1beta1.AttemptOtherNetwork
}

// wayThroughRouter selects a router for an address that only BGP announces.
func (r *reachPart) wayThroughRouter(addr netip.Addr) (w way, skipped v1beta1.AttemptReason) {
	unrouted := r.unrouted(addr)
	routed := slices.DeleteFunc(slices.Clone(r.state.Holders[addr]), func(key types.NamespacedName) bool {
		return slices.Contains(unrouted, key)
	})
	if len(routed) == 0 {
		return w, v1beta1.AttemptNotAnnounced
	}
	for _, own := range r.published.links.interfaces {
		for _, session := range r.published.sessions {
			// A daemon on this node is no router for clients, and the node does not answer its own ARP requests.
			onLink := !session.OnNode && session.Address.Is4() == addr.Is4() && own.HasSubnetOf(session.Address)
			if onLink && !own.Secondary && !own.Link.Failed() && own.Address(addr.Is4()).IsValid() {
				w = way{attemptOn(own, addr), routed, r.mayWitness(addr)}
				w.Router, w.Subnet = session.Address, own.SubnetOf(session.Address)
				return w, ""
			}
		}
	}
	return w, v1beta1.AttemptNoRouter
}

// attemptOn returns the part of an attempt that follows from this node's interface.
func attemptOn(own network.Interface, addr netip.Addr) reach.Attempt {
	a := reach.Attempt{Interface: own.Name, Source: own.Address(addr.Is4()), Subnet: own.SubnetOf(addr)}
	if a.Ask = a.Subnet.IsValid(); !a.Ask {
		a.Subnet = own.SubnetOf(a.Source)
	}
	return a
}
