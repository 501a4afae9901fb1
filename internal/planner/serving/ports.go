package serving

import (
	"fmt"
	"hash/fnv"
	"net/netip"
	"slices"
	"time"

	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/steering"
)

// sourcePorts are the source ports from which pods of this node connect to the outside. All nodes divide the ports alike, but a range changes hands only
// when pods of its former node have no connections in it. Otherwise, two nodes could use the same port to the same server, which ends the older
// connection (RFC 5961, section 4.2).
//
// The division does not depend on Services. Pods only avoid the ranges with a port at their own address.
type sourcePorts struct {
	addresses egressAddresses

	nodes    []string
	reserved []uint16 // ports whose ranges no node has, see besideEarlier
	earlier  bool     // the last result of besideEarlier
	among    uint32   // identifies the nodes and the reserved ports

	holders []int                         // of each range, as all nodes divide them
	former  map[string]network.PortRanges // of each other node, if this one did not exist
	mine    network.PortRanges            // of this node, as all nodes divide them
	open    network.PortRanges            // those of mine that other nodes have released
	kept    network.PortRanges            // of other nodes, with connections of this node's pods
	known   bool                          // what the pods use; false until the first call of SetPortsElsewhere
}

// divide divides the ports among all nodes.
func (p *sourcePorts) divide(nodes []string, self string, reserved []uint16) {
	if slices.Equal(nodes, p.nodes) && slices.Equal(reserved, p.reserved) {
		return
	}
	h := fnv.New32a()
	fmt.Fprint(h, nodes, reserved)
	p.nodes, p.reserved, p.among = nodes, reserved, max(h.Sum32(), network.Unknown+1)
	p.holders, p.mine = steering.HoldersOf(nodes, reserved), network.PortRanges{}
	for r, node := range p.holders {
		if node != steering.Nobody && nodes[node] == self {
			p.mine.Add(r)
		}
	}
	others := slices.DeleteFunc(slices.Clone(nodes), func(name string) bool { return name == self })
	p.former = map[string]network.PortRanges{}
	for r, node := range steering.HoldersOf(others, reserved) {
		if node != steering.Nobody {
			ranges := p.former[others[node]]
			ranges.Add(r)
			p.former[others[node]] = ranges
		}
	}
}

// SetPortsElsewhere sets from which ranges other than Egress.Open the pods of this node have connections since the last Table is in force. It
// reports whether that changes anything.
func (s *Planner) SetPortsElsewhere(ranges network.PortRanges) (changed bool) {
	before := s.ports
	p := &s.ports
	if p.known { // pods open connections in no other ranges. A UDP server sends from the port of its Service, which must not take a range
		ranges = ranges.And(p.open.Or(p.kept))
	}
	p.known, p.open, p.kept = true, p.open.Or(ranges.And(p.mine)), ranges.Without(p.mine)
	return !before.known || p.open != before.open || p.kept != before.kept
}

// SourcePorts returns what other nodes have to know about the ports of this one.
func (s *Planner) SourcePorts() network.SourcePorts {
	if !s.ports.known {
		return network.SourcePorts{Among: network.Unknown, ByAddress: true}
	}
	return network.SourcePorts{Among: s.ports.among, Kept: s.ports.kept, ByAddress: true}
}

// besideEarlier reports whether a node has an earlier build. That passes on no answer to a range with a port of any Service with
// egress. All nodes then divide the ports as it does. A speaker that is away says nothing about its ports, while its rules go on.
func (s *Planner) besideEarlier() bool {
	for name, m := range s.cluster.Members {
		isEarlier := m.Health.Ports.Among != 0 && !m.Health.Ports.ByAddress
		if name != s.cluster.Self && (isEarlier || m.Away && s.ports.earlier) {
			return true
		}
	}
	return false
}

// lack returns why pods of this node have no source ports for an address, or "".
func (p *sourcePorts) lack(e steering.Egress, addr netip.Addr) string {
	ranges := steering.UsableRanges(p.reserved)
	switch {
	case ranges < len(p.nodes) && len(p.nodes) <= steering.UsableRanges(nil):
		return "the ports of Services with egress leave too few source ports for nodes with an earlier build: upgrade all speakers"
	case ranges < len(p.nodes):
		return fmt.Sprintf("the cluster has %d nodes, and source ports for %d", len(p.nodes), ranges)
	case e.Open.Len() == 0:
		return "pods of other nodes still have connections from all source ports of this node"
	case e.OpenAt(addr).Len() == 0:
		const format = "the %d ports of Services at %s leave this node no source ports: " +
			"use fewer or adjacent ports, or move them to another address"
		return fmt.Sprintf(format, len(e.Ports[addr]), addr)
	}
	return ""
}

// updatePorts returns who has connections from each range, and in which ones this node's pods open new ones.
func (s *Planner) updatePorts(nodes []string, now time.Time) (holders []int, open network.PortRanges) {
	p := &s.ports
	var reserved []uint16
	if p.earlier = s.besideEarlier(); p.earlier {
		reserved = p.addresses.allPorts
	}
	p.divide(nodes, s.cluster.Self, reserved)
	holders = slices.Clone(p.holders)
	keep := func(node string, kept network.PortRanges) {
		i, known := slices.BinarySearch(nodes, node)
		for r := range kept.All() {
			if known && holders[r] != steering.Nobody { // else clients connect to a port of the range
				holders[r] = i
			}
		}
	}
	var taken network.PortRanges // by others
	for name, m := range s.cluster.Members {
		k, ports := s.kernels[name], m.Health.Ports
		switch {
		case name == s.cluster.Self || ports.Among == 0: // it has no steering container
		case ports.Among == p.among:
			keep(name, ports.Kept)
			taken = taken.Or(ports.Kept)
		case k.steers || k.goesOn(now): // it may not know yet that ranges are no longer its own
			taken = p.mine
		}
	}
	for name, g := range s.cluster.Gone {
		if may, _ := s.cluster.MayServe(g); may { // without a speaker, it hands nothing over
			taken = taken.Or(g.Health.Ports.Kept).Or(p.former[name])
		}
	}
	for _, m := range s.cluster.Unattended { // nor does one that has been without a speaker for long, while its kernel goes on
		keep(m.Node, m.Health.Ports.Kept)
		taken = taken.Or(m.Health.Ports.Kept).Or(p.former[m.Node])
	}
	held := p.open.Or(p.kept)
	p.open, p.kept = held.And(p.mine).Or(p.mine.Without(taken)), held.Without(p.mine)
	keep(s.cluster.Self, p.kept)
	return holders, withoutSpare(p.open)
}

// withoutSpare returns the ranges in which pods open connections. Each node leaves an eighth of its ranges unused. Of these, a node that joins gets its part at
// once, however many connections pods of the other nodes have. While it has few others, it uses them.
func withoutSpare(open network.PortRanges) network.PortRanges {
	var spare network.PortRanges
	for i := range spare {
		spare[i] = 0x0101010101010101
	}
	if others := open.Without(spare); 2*others.Len() >= open.Len() {
		return others
	}
	return open
}
