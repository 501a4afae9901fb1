package steering

import (
	"fmt"
	"hash/fnv"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"heraldlb.io/herald/internal/network"
)

// Table is what a node needs for steering. Nodes, Sets and Addresses are the same on all nodes.
type Table struct {
	Self string
	// Nodes are all nodes of the cluster, sorted, for [Order].
	Nodes []string
	// Links are the interfaces of this node on which packets for the addresses arrive.
	Links []Link
	// Sets are the sets of serving nodes, by [Set.Name].
	Sets map[string]Set
	// Addresses are all addresses that the cluster announces, with the name of their set or EntryNode.
	Addresses map[netip.Addr]string
	// Before are the nodes from which this one has taken over addresses that the entry node serves. They are asked first for connections to
	// these addresses.
	Before map[netip.Addr]string
	// Likely are the nodes that are asked next, for the addresses that have few of them.
	Likely map[netip.Addr]Likely
	// Served are the addresses to which this node serves new connections.
	Served map[netip.Addr]bool
	Egress Egress
	Return Return
}

// EntryNode replaces the name of a set: the entry node serves the address.
const EntryNode = ""

// Set contains the nodes that serve the same addresses.
type Set struct {
	Nodes []Node
	// ByClient: one node serves all connections of a client, as session affinity requires.
	ByClient bool
}

// Name returns a name that depends only on the content of the set.
func (s Set) Name() string {
	h := fnv.New64a()
	fmt.Fprint(h, s)
	return strconv.FormatUint(h.Sum64(), 36)
}

// Link is an interface of this node, with the other nodes on its network.
type Link struct {
	Interface string
	MAC       network.MAC
	Peers     []Peer
}

// Peer is another node on a link.
type Peer struct {
	Node string
	MAC  network.MAC
	// HasIPv4 and HasIPv6 report whether the node has an address of the family on the link.
	HasIPv4, HasIPv6 bool
	Turn             Turn
	// Marks: the node runs an earlier version. It reads how far the search for a connection is from a mark in the TCP header, and not from the TTL.
	Marks bool `json:",omitempty"`
}

// Has reports whether the node has an address of the same family on the link.
func (p Peer) Has(addr netip.Addr) bool { return addr.Is4() && p.HasIPv4 || addr.Is6() && p.HasIPv6 }

// Asked lists for users the nodes to which this node passes packets of unknown connections.
func (t Table) Asked() string {
	var out []string
	for _, l := range t.Links {
		for _, p := range l.Peers {
			name := p.Node
			if p.Turn&InTurn == 0 {
				name += " (last)"
			}
			if !slices.Contains(out, name) {
				out = append(out, name)
			}
		}
	}
	return strings.Join(out, ", ")
}

// Lacks reports whether a node of the Table before is missing in this one.
func (t Table) Lacks(before Table) bool {
	there := map[string]bool{}
	for _, l := range t.Links {
		for _, p := range l.Peers {
			there[p.Node] = true
		}
	}
	return slices.ContainsFunc(before.Links, func(l Link) bool {
		return slices.ContainsFunc(l.Peers, func(p Peer) bool { return !there[p.Node] })
	})
}

// Packets contains the number of packets that a node has sent to each other node.
type Packets struct {
	Steered  map[string]uint64 // the other node serves them
	PassedOn map[string]uint64 // this node does not know their connections
	// Blocked is an address to which this node cannot pass packets on, because a firewall drops them on the loopback interface.
	Blocked string `json:",omitempty"`
}
