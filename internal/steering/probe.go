package steering

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"heraldlb.io/herald/api/v1beta1"
)

// Neighbors are nodes on a link that send probes back. A probe is a packet with a foreign source that takes the way of a search.
type Neighbors struct {
	Subnet
	Nodes []string // at most MaxNeighbors
	// SteppedBack is how many of these do not steer, because their own probes are lost. They come last.
	SteppedBack int `json:",omitempty"`
}

// SteeringPeers returns those of some Neighbors that steer, with their MAC addresses.
func (t Table) SteeringPeers(n Neighbors) (out []Peer) {
	nodes := n.Nodes[:len(n.Nodes)-n.SteppedBack]
	for _, l := range t.Links {
		for _, p := range l.Peers {
			if l.Interface == n.Interface && slices.Contains(nodes, p.Node) {
				out = append(out, p)
			}
		}
	}
	return out
}

// MaxNeighbors is how many nodes of a link are tried before the link counts as failing.
const MaxNeighbors = 3

// Subnet is the part of a link that has one IP version.
type Subnet struct {
	Interface string
	IPv4      bool
}

func (s Subnet) family() v1beta1.IPFamily {
	if s.IPv4 {
		return v1beta1.IPv4
	}
	return v1beta1.IPv6
}

// ProbeAddresses returns the destinations of probes: the first address of each IP version.
func (t Table) ProbeAddresses() []netip.Addr {
	first := map[bool]netip.Addr{}
	for addr := range t.Addresses {
		if before, has := first[addr.Is4()]; !has || addr.Less(before) {
			first[addr.Is4()] = addr
		}
	}
	return slices.SortedFunc(maps.Values(first), netip.Addr.Compare)
}

// Withhold returns the Table of a node that serves what reaches it. Only probes are passed to other nodes.
func (t Table) Withhold() Table {
	t = t.Undistributed()
	t.Searches, t.FlowSearches, t.UDP, t.Withheld = nil, nil, nil, true
	return t
}

// Undistributed returns the Table of a node that serves the new connections that reach it.
func (t Table) Undistributed() Table {
	addresses := make(map[netip.Addr]string, len(t.Addresses))
	for addr := range t.Addresses {
		addresses[addr] = EntryNode
	}
	t.Addresses, t.Sets = addresses, nil
	return t
}

// Outcome is what has become of the probes of one round.
type Outcome struct {
	// Fault is why this node must not steer, whatever its neighbors answer. No probes were sent to neighbors then.
	Fault Fault
	// Returned are the subnets on which a probe has come back.
	Returned []Subnet
	// Lost are the neighbors on the first subnet on which none has, or nil.
	Lost *Neighbors
	Evidence
}

// Evidence is what a node has lately seen of a network that changes packets between nodes. Nothing authenticates it. Steering works
// for all other clients.
type Evidence struct {
	// SawChanges means that this has happened to several connections. The node reports it.
	SawChanges bool `json:"sawChanges,omitempty"`
	// SawRewrite means that it has happened to several clients. All nodes then avoid passing packets on, which one sender must
	// not be able to cause.
	SawRewrite bool `json:"sawRewrite,omitempty"`
}

// Verdict is what the rounds of probes have shown.
type Verdict struct {
	// Works means that the node may steer. Otherwise it serves what reaches it.
	Works bool `json:"works,omitempty"`
	// Fault is why it may not. It is the zero Fault until the cause is certain.
	Fault Fault `json:"fault,omitzero"`
	// Echoes means that the node sends the probes of other nodes back.
	Echoes bool `json:"echoes,omitempty"`
	Evidence
}

// Patience is how long probes must be lost before the network is blamed. A neighbor needs up to 5 s to restore rules that the reload
// of its firewall has removed, and less to learn of a new node.
const Patience = 7 * time.Second

// Judge turns Outcomes into a Verdict. A subnet on which no probe has ever come back gets no patience.
//
//	does not work ── probes come back ──> works ── probes are lost, for Patience or on a new subnet ──> does not work
//	                                      works ── a fault of this node ──> does not work
type Judge struct {
	Verdict
	proven  map[Subnet]bool // a probe has come back
	failing time.Time       // since when probes are lost; zero if they are not
}

// Add adds the outcome of a round.
func (j *Judge) Add(o Outcome, now time.Time) {
	if j.proven == nil {
		j.proven = map[Subnet]bool{}
	}
	for _, subnet := range o.Returned {
		j.proven[subnet] = true
	}
	if o.Lost == nil {
		j.failing = time.Time{}
		j.Verdict = Verdict{Works: !o.Fault.Exists(), Fault: o.Fault, Echoes: !o.Fault.Exists(), Evidence: o.Evidence}
		return
	}
	if j.failing.IsZero() {
		j.failing = now
	}
	j.Verdict = Verdict{Works: j.Works && j.proven[o.Lost.Subnet], Echoes: true, Evidence: o.Evidence}
	if now.Sub(j.failing) >= Patience {
		j.Works, j.Fault = false, o.Lost.fault()
	}
}

// Undecided reports whether probes are lost, and the network is not blamed yet.
func (j *Judge) Undecided() bool { return !j.failing.IsZero() && !j.Fault.Exists() }

func (n Neighbors) fault() Fault {
	const format = "the network of %s drops %s packets with a foreign source address, as port security or IP source guard does: " +
		"none came back from %s"
	return Fault{v1beta1.ReasonSourceFiltered, fmt.Sprintf(format, n.Interface, n.family(), strings.Join(n.Nodes, ", "))}
}

// Rewritten returns the fault of a network on which a node has seen packets come back with another source port.
func Rewritten(witness string) Fault {
	const format = "the network changes the source ports of some packets between nodes, as node %s has seen: " +
		"a host of virtual machines does that if it forwards ports and has bridge-nf-call-iptables=1"
	return Fault{v1beta1.ReasonPacketsRewritten, fmt.Sprintf(format, witness)}
}
