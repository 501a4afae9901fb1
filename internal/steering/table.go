package steering

import (
	"net/netip"
	"slices"
	"strconv"
	"time"

	"heraldlb.io/herald/internal/election"
	"heraldlb.io/herald/internal/network"
)

// Table is what a node needs for steering. Nodes is the same on all nodes, and so are the Sets for distribution AllNodes.
type Table struct {
	Self string
	// Memory is the Status.Memory for which the Table was planned.
	Memory int64 `json:",omitempty"`
	// Nodes are all nodes of the cluster, sorted.
	Nodes []string
	// Links are the interfaces of this node on which packets for the addresses arrive.
	Links []Link
	// Sets are the sets of serving nodes, by [Set.Name]. While any address has one, there can be some that none has.
	Sets map[string]Set
	// Addresses are all addresses that the cluster announces, with the name of their set or EntryNode.
	Addresses map[netip.Addr]string
	// Searches say which nodes this one asks for connections that it does not know. An address that no other node holds has none.
	// They are sorted by their nodes.
	Searches []Search
	// UDP are those of the Addresses that have other UDP ports than that of DNS; sorted.
	UDP []netip.Addr `json:",omitempty"`
	// FlowSearches are like Searches, for the flows to these ports. They only Ask, and only nodes that the Searches ask too.
	FlowSearches []Search `json:",omitempty"`
	// FindsFlows means that all nodes that steer answer such searches.
	FindsFlows bool `json:",omitempty"`
	// Pinged are the addresses for which the speaker answers pings; sorted.
	Pinged []netip.Addr `json:",omitempty"`
	// NodeLost means that a node was lost a moment ago. Searches for its connections fail, and are not taken for a flood.
	NodeLost bool `json:",omitempty"`
	// Served are the addresses for which this node can get new connections.
	Served map[netip.Addr]bool
	// Neighbors get probes. Only links on which requests arrive are probed.
	Neighbors []Neighbors `json:",omitempty"`
	// Paths get probes too. They lead to the nodes in the Searches for the Served addresses.
	Paths []Path `json:",omitempty"`
	// Unattended are the nodes that answer, but have no speaker.
	Unattended []string `json:",omitempty"`
	// Away are the nodes whose speaker is expected back soon, as in a restart.
	Away []string `json:",omitempty"`
	// Skipped are the Paths that are not known to work. Searches skip their nodes. The container sets it.
	Skipped []Path `json:"-"`
	// Flushed means that the rules of kube-proxy are gone. The container sets it.
	Flushed bool `json:"-"`
	// Age is the time since the speaker last sent or renewed the Table. The rules expire that much sooner. The container sets it.
	Age time.Duration `json:"-"`
	// Amended means that the Table differs from the one before only in the addresses Changed. The container sets both.
	Amended bool         `json:"-"`
	Changed []netip.Addr `json:"-"`
	// RewrittenAt is a node that has seen the network rewrite packets, or empty. If there is one, the entry node serves new
	// TCP connections, unless they have session affinity.
	RewrittenAt string `json:",omitempty"`
	// NodeAddresses are those of the other nodes, sorted. Any program there can send packets that look rewritten.
	NodeAddresses []netip.Addr `json:",omitempty"`
	// Kept are the addresses to which this node may have connections that only steering keeps alive. It also has to end them.
	Kept map[netip.Addr]Pods `json:",omitempty"`
	// EndsKept means that a user has asked to reset these connections now.
	EndsKept bool `json:",omitempty"`
	// Withheld means that this node neither searches nor answers searches (see Withhold).
	Withheld bool `json:"-"`
	Egress   Egress
	Return   Return
}

// HasUDP reports whether an address is in UDP.
func (t Table) HasUDP(addr netip.Addr) bool { return has(t.UDP, addr) }

// LacksSpeaker reports whether nobody updates the rules of a node at present.
func (t Table) LacksSpeaker(node string) bool {
	return slices.Contains(t.Unattended, node) || slices.Contains(t.Away, node)
}

// Pods are the pods behind an address. Both lists are sorted.
type Pods struct {
	Listed []netip.Addr `json:",omitempty"` // in an EndpointSlice, ready or not
	OnNode []netip.Addr `json:",omitempty"` // those of them on this node
}

// EntryNode replaces the name of a set: the entry node serves the address.
const EntryNode = ""

// Set contains the nodes that serve the same addresses.
type Set struct {
	// Nodes serve all other traffic than that of TCP and UDP below. If they are nil, the entry node does.
	Nodes []Node `json:",omitempty"`
	// TCP and UDP are the nodes that serve new connections and flows instead; nil if these are Nodes. They can change often, because
	// searches find the established ones. SCTP associations would move.
	TCP, UDP []Node `json:",omitempty"`
	// ByClient: one node serves all connections of a client, as session affinity requires.
	ByClient bool `json:",omitempty"`
}

// IsEmpty reports whether the set has no nodes, so that the entry node serves all traffic.
func (s Set) IsEmpty() bool { return len(s.Nodes)+len(s.TCP)+len(s.UDP) == 0 }

// ForTCP returns the nodes that serve new TCP connections.
func (s Set) ForTCP() []Node {
	if s.TCP == nil {
		return s.Nodes
	}
	return s.TCP
}

// ForUDP returns the nodes that serve new UDP flows.
func (s Set) ForUDP() []Node {
	if s.UDP == nil {
		return s.Nodes
	}
	return s.UDP
}

// Name returns a name that depends only on the content of the set.
func (s Set) Name() string {
	var sum uint64
	if s.ByClient {
		sum = 1
	}
	for _, nodes := range [][]Node{s.Nodes, s.TCP, s.UDP} {
		sum = election.Mix(sum + uint64(len(nodes)))
		for _, n := range nodes {
			sum = election.Mix(sum^election.HashName(n.Name)) + uint64(n.Weight)
		}
	}
	return strconv.FormatUint(sum, 36)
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
	// PortMACs are the other addresses from which its frames can come (see network.Interface).
	PortMACs []network.MAC `json:",omitempty"`
	// HasIPv4 and HasIPv6 report whether the node has an address of the family on the link.
	HasIPv4, HasIPv6 bool
	// NoRelay means that it would not relay answers (see Return).
	NoRelay bool `json:",omitempty"`
}

// Has reports whether the node has an address of the same family on the link.
func (p Peer) Has(addr netip.Addr) bool { return addr.Is4() && p.HasIPv4 || addr.Is6() && p.HasIPv6 }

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
}
