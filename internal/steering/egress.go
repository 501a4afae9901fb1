package steering

import (
	"net/netip"
	"reflect"
	"slices"

	"heraldlb.io/herald/internal/election"
	"heraldlb.io/herald/internal/network"
)

// Egress describes connections that pods open to the outside with the external address of their Service. Each node
// translates the connections of its own pods, with source ports that no other node uses. Thus, the port of an answer
// shows which node has to receive it, and any node can be the entry node of the answers.
type Egress struct {
	// Pods are the pods of this node that use an external address.
	Pods map[netip.Addr]Exit
	// Servers are UDP sockets of these pods that keep the port of their Service, with this port. All its packets reach the pod.
	Servers map[netip.AddrPort]uint16 `json:",omitempty"`
	// Addresses are the external addresses that pods of any node use, with the destinations to which pods keep their own
	// address.
	Addresses map[netip.Addr][]netip.Prefix
	// Ports are the ports of Services at these addresses that could be taken for source ports; sorted. Packets to them are not
	// answers. Pods with such an address open no connections in their ranges.
	Ports map[netip.Addr][]uint16 `json:",omitempty"`
	// Holders has for each range of source ports the node whose pods have connections from it, as an index into Table.Nodes, or Nobody.
	Holders []int
	// Open are the ranges of this node in which its pods open new connections.
	Open network.PortRanges
	// Hosts are the addresses of all nodes. If the next hop of a connection is a node, it stays in the cluster.
	Hosts []netip.Addr
}

// HasPortsOf reports whether pods open connections from the same addresses and ports as with another Egress.
func (e Egress) HasPortsOf(other Egress) bool {
	return e.Open == other.Open && reflect.DeepEqual(e.Addresses, other.Addresses)
}

// OpenAt returns the ranges in which the pods of this node open connections from an address.
func (e Egress) OpenAt(addr netip.Addr) network.PortRanges {
	var taken network.PortRanges
	for _, port := range e.Ports[addr] {
		taken.Add(RangeOf(port))
	}
	return e.Open.Without(taken)
}

// IsServicePort reports whether a port is in Ports.
func (e Egress) IsServicePort(at netip.AddrPort) bool {
	_, is := slices.BinarySearch(e.Ports[at.Addr()], at.Port())
	return is
}

// Holds reports whether connections from this source port belong to pods of this node.
func (t Table) Holds(port uint16) bool {
	holders := t.Egress.Holders
	return len(holders) > 0 && holders[RangeOf(port)] != Nobody && t.Nodes[holders[RangeOf(port)]] == t.Self
}

// Exit is how the connections of a pod leave the cluster.
type Exit struct {
	Address  netip.Addr // of its Service; the zero Addr while that has none
	Required bool       // packets with another source do not leave
	Closed   bool       // the pod cannot use the address now. With Required, nothing leaves
}

// PortUse is how connections of a node's pods use its source ports.
type PortUse struct {
	// Used is how many ports of Ports are in use for the destination to which the pods have the most connections. Two connections to one
	// destination cannot have the same port.
	Used, Ports int
	Destination string
	// Elsewhere are ranges other than Egress.Open from which the pods have connections; nil if that is not known since Open has changed.
	Elsewhere *network.PortRanges `json:",omitempty"`
}

// The source ports are divided into Buckets ranges of the same size. Ports below firstPort are not used: servers may treat them as privileged.
const (
	portsPerRange = 1 << 16 / Buckets
	firstPort     = 1024
)

// AmongSourcePorts returns those of some sorted ports that nodes can use as source ports.
func AmongSourcePorts(ports []uint16) []uint16 {
	first, _ := slices.BinarySearch(ports, firstPort)
	return ports[first:]
}

// RangeOf returns the range that a port belongs to, and PortsIn the first and last port of a range.
func RangeOf(port uint16) int { return int(port) / portsPerRange }
func PortsIn(r int) (first, last uint16) {
	return uint16(r * portsPerRange), uint16((r+1)*portsPerRange - 1)
}

// Nobody replaces the index of a node that has a range.
const Nobody = -1

// UsableRanges returns how many ranges nodes can use. Those with a reserved port are not among them.
func UsableRanges(reserved []uint16) (n int) {
	for _, usable := range usableRanges(reserved) {
		if usable {
			n++
		}
	}
	return n
}

func usableRanges(reserved []uint16) (out [Buckets]bool) {
	for r := firstPort / portsPerRange; r < Buckets; r++ {
		out[r] = true
	}
	for _, port := range reserved {
		out[RangeOf(port)] = false
	}
	return out
}

// HoldersOf divides the ranges of source ports among nodes, which are sorted. It returns the index of each range's node, or Nobody. Each node has at
// least half of the mean, and one range, unless there are fewer ranges than nodes. If a node is added or removed, hardly more than its ranges change
// their node. The result must be the same in all versions.
func HoldersOf(nodes []string, reserved []uint16) []int {
	out, count := make([]int, Buckets), 0
	all, has := make([]Node, len(nodes)), make([]int, len(nodes))
	for i, name := range nodes {
		all[i].Name = name
	}
	serving := Serving(all)
	for r, usable := range usableRanges(reserved) {
		out[r] = Nobody
		if usable && len(nodes) > 0 {
			out[r] = serving[r]
			has[serving[r]]++
			count++
		}
	}
	least := max(count/max(len(nodes), 1)/2, 1)
	for node, name := range nodes {
		from := election.HashName(name)
		for has[node] < least {
			given, best := Nobody, uint64(0) // the one that this node would serve first
			for r, holder := range out {
				if holder == Nobody || has[holder] <= least {
					continue
				}
				if rank := rank(from, r, 0); rank > best {
					given, best = r, rank
				}
			}
			if given == Nobody {
				return out
			}
			has[out[given]]--
			has[node]++
			out[given] = node
		}
	}
	return out
}
