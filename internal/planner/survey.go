// Package planner predicts what the speakers of a cluster will announce, with the code by which they decide: packages owner, routes and serving.
package planner

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/election"
	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/planner/owner"
	"heraldlb.io/herald/internal/planner/routes"
	"heraldlb.io/herald/internal/planner/serving"
	"heraldlb.io/herald/internal/steering"
)

// Scene is the input of a Survey: a cluster as its speakers see it.
type Scene struct {
	cluster.News
	Members []network.Member
	Claims  map[netip.Addr]string // the node that announces an address by ARP and NDP
	Memory  int64                 // see serving.Shares
}

// Outlook is the predicted state of one address, once all speakers have reacted to a Scene.
type Outlook struct {
	Addr     netip.Addr
	Services []types.NamespacedName
	Pool     string // empty when no pool has the address

	// L2 and BGP are the names of the advertisements that announce the address, from any node.
	L2, BGP []string

	// Owner is the node that announces the address by ARP and NDP, or empty.
	Owner    string
	Verdicts []election.Verdict // why each node owns it or does not, by node
	Mismatch string             // see owner.Mismatch
	Routes   []Route            // by node

	// AllNodes is true if an advertisement of the address has distribution AllNodes. Serving are the nodes that get its new TCP
	// connections and UDP sessions. If there are none, each node serves the connections that reach it.
	AllNodes bool
	Serving  []steering.Node
	// Hashed are the nodes that get the traffic for which steering does not search, such as SCTP.
	Hashed []steering.Node

	// FollowsPods is false if an advertisement of the address has followPods false.
	FollowsPods bool

	// BeyondShare is true if the address exceeds the share of its namespace. AllNodes or FollowsPods is false then.
	BeyondShare bool

	// Routed is true if an advertisement of the address has returnPath Routed.
	Routed bool
}

// Route is a node that announces an address to routers.
type Route struct {
	Node  string
	Peers []string // of the node that receive a route to the address; may be empty
}

// speaker decides as a speaker does.
type speaker struct {
	*cluster.State
	owner   *owner.Planner
	routes  *routes.Planner
	serving *serving.Planner
}

// speaker returns the speaker of a node that has just read the Scene.
func (s Scene) speaker(node string) speaker {
	state := cluster.New(node)
	p := speaker{state, owner.New(state), routes.New(state), serving.New(state)}
	p.Read(s.News)
	p.SetMembers(s.Members)
	var claims []election.Claim
	for addr, node := range s.Claims {
		claims = append(claims, election.Claim{Addr: addr, Node: node, Epoch: 1})
	}
	p.owner.SetClaims(claims, time.Time{})
	changes := p.Update(time.Time{})
	if s.Memory != steering.Unlimited {
		s.divide(state)
	}
	p.owner.Changed(changes)
	return p
}

// divide lets a state know which addresses exceed a share, and returns the Load.
func (s Scene) divide(state *cluster.State) serving.Load {
	p := serving.New(state)
	p.Shares.Memory = s.Memory
	p.Update(time.Time{}.Add(time.Hour)) // the members have steered since the zero time
	return p.Shares.Load()
}

// Stays returns why an address would not stay at a node if a user moved it there; Fit if it would.
func (s Scene) Stays(addr netip.Addr, node string) election.Reason {
	return s.speaker(node).owner.Stays(addr)
}

// Load predicts the size of the steering rules if all members steer. One whose container lacks memory does not.
// Unlike Survey, it does not compare each address with each node.
func (s Scene) Load() serving.Load {
	s.Members, s.Memory = slices.Clone(s.Members), steering.Unlimited
	for i := range s.Members {
		if h := &s.Members[i].Health; !h.Steers {
			h.Steers, h.Rules = true, network.FlowRules
		}
	}
	return s.divide(s.speaker("").State)
}

// Survey predicts the state of every address with the speakers' own code. The result is sorted by address.
func Survey(s Scene) []Outlook {
	p := s.speaker("") // it belongs to no node
	p.owner.Step(time.Time{}, owner.Facts{})

	steers, peers := map[string]bool{}, map[string][]config.BGPPeer{} // of each member
	for name, m := range p.Members {
		steers[name] = m.Health.Steers
	}
	for name, n := range s.Nodes {
		if _, alive := p.Members[name]; alive {
			node := config.Node{Name: name, Labels: n.Labels, Annotations: n.Annotations, Addresses: n.Addresses}
			peers[name], _ = p.Config.PeersOn(node)
		}
	}
	out := make([]Outlook, 0, len(p.Holders))
	for _, addr := range slices.SortedFunc(maps.Keys(p.Holders), netip.Addr.Compare) {
		out = append(out, p.outlook(addr, steers, peers))
	}
	return out
}

// outlook returns the Outlook of an address. steers has the members whose kernel steers connections.
func (p speaker) outlook(addr netip.Addr, steers map[string]bool, peers map[string][]config.BGPPeer) Outlook {
	o := Outlook{Addr: addr, Services: p.Holders[addr], Pool: p.PoolOf(addr)}
	for _, a := range p.ElectorateOf(addr).Advertisements {
		o.L2 = append(o.L2, a.Name)
	}
	for _, i := range p.RoutedBy(addr, o.Services) {
		o.BGP = append(o.BGP, p.Config.BGPAdvertisements[i].Name)
	}
	o.Owner = p.owner.Expected(addr)
	o.Verdicts, o.Mismatch = election.Explain(p.Candidates(addr), o.Owner), owner.Mismatch(p.State, addr)
	set := p.serving.SetOf(addr, steers)
	granted := p.Granted(addr)
	o.AllNodes, o.Serving, o.Hashed = granted.AllNodes, set.ForTCP(), set.Nodes
	o.FollowsPods, o.BeyondShare, o.Routed = granted.FollowsPods, granted != p.Asked(addr), granted.Routed
	for _, node := range slices.Sorted(maps.Keys(peers)) {
		prefixes, why, _ := p.routes.Eligible(addr, node, true)
		if why != election.Fit {
			continue
		}
		route := Route{Node: node}
		for _, peer := range peers[node] {
			selected := func(a int) bool { return p.Config.BGPAdvertisements[a].SelectsPeer(peer.Name) }
			if slices.ContainsFunc(slices.Concat(slices.Collect(maps.Values(prefixes))...), selected) {
				route.Peers = append(route.Peers, peer.Name)
			}
		}
		o.Routes = append(o.Routes, route)
	}
	return o
}
