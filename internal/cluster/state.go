package cluster

import (
	"maps"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/service"
)

// State is the cluster as one node sees it. The exported fields are to be read only.
type State struct {
	Self     string
	Config   *config.Config
	Services map[types.NamespacedName]Service
	Holders  byAddress // of the addresses that speakers announce
	OnNodes  byAddress // of the addresses of nodes

	WithEgress EgressIndex

	Nodes   map[string]Node
	Members map[string]network.Member // of the gossip ring, by node
	Gone    map[string]*Absentee      // nodes that the ring has lost
	Back    map[string]*Absentee      // nodes that it had lost, for Settling after their return
	Links   []network.Interface       // of this node, by name; also those without carrier, because packets arrive as soon as it is back

	// Unattended are the nodes that have no speaker but still answer. They serve no new connections, and keep those that they have.
	Unattended []network.Member

	Steady   bool            // this node has seen the majority for PartingTime: a member that it loses now is lost to all
	Reunited time.Time       // when this node last began to see the majority
	Rejoined time.Time       // when it last left a minority
	sight    view            // how much of the cluster this node sees in the ring
	view     view            // the same, or viewMinority for a while after this speaker was suspended
	starting bool            // a member has not reported its interfaces yet
	attached map[string]bool // the names that Links may contain; nil until SetAttached is called
	Moments

	// RewrittenAt is the first member that has seen the network change packets between nodes, or empty.
	RewrittenAt string
	// FindsFlows means that searches find UDP flows on all nodes that steer. They do not during an upgrade from earlier rules.
	FindsFlows bool

	changes     Changes                 // since the last Update
	electorates map[string]*Electorate  // cleared when the configuration or the subnets change
	subnets     subnets                 // of the members
	beyondShare map[netip.Addr]struct{} // see SetBeyondShare
}

// New returns the State of a node that knows nothing yet.
func New(self string) *State {
	return &State{
		Self:        self,
		Config:      &config.Config{},
		Services:    map[types.NamespacedName]Service{},
		Holders:     byAddress{},
		OnNodes:     byAddress{},
		WithEgress:  newEgressIndex(),
		Nodes:       map[string]Node{},
		Members:     map[string]network.Member{},
		Gone:        map[string]*Absentee{},
		Back:        map[string]*Absentee{},
		beyondShare: map[netip.Addr]struct{}{},
		changes:     newChanges(),
		electorates: map[string]*Electorate{},
	}
}

// News is what changed in a cluster, apart from the members of the gossip ring. Fields are nil if nothing changed.
type News struct {
	Config   *config.Config
	Nodes    map[string]Node                  // all, by name
	Services map[types.NamespacedName]Service // only those that changed; the zero Service if it was deleted
	// Passwords are all passwords of routers, by the name of their Secret. Secrets that are still being read are absent.
	Passwords map[string]Password
}

// Password is the content of a BGPPeer's Secret.
type Password struct {
	Text       string
	Missing    bool // the Secret does not exist
	Unreadable bool // the API server refuses to show it, or does not answer
}

// Add adds later News.
func (n *News) Add(o News) {
	if o.Config != nil {
		n.Config = o.Config
	}
	if o.Nodes != nil {
		n.Nodes = o.Nodes
	}
	if o.Passwords != nil {
		n.Passwords = o.Passwords
	}
	if n.Services == nil {
		n.Services = map[types.NamespacedName]Service{}
	}
	maps.Copy(n.Services, o.Services)
}

// Read updates the state with the changes in n.
func (s *State) Read(n News) {
	if n.Config != nil {
		s.SetConfig(n.Config)
	}
	if n.Nodes != nil {
		s.SetNodes(n.Nodes)
	}
	for key, svc := range n.Services {
		s.SetService(key, svc)
	}
}

// SetConfig sets the configuration. Often only the status of an object changed, such as the counts of a pool, which is no change.
func (s *State) SetConfig(c *config.Config) {
	if reflect.DeepEqual(s.Config, c) {
		return
	}
	s.Config, s.changes.Config = c, true
	clear(s.electorates)
	s.WithEgress.updateAll(s)
}

// SetNodes sets all Nodes, by name.
func (s *State) SetNodes(nodes map[string]Node) {
	for name := range s.Nodes {
		if _, there := nodes[name]; !there {
			delete(s.Nodes, name)
			delete(s.Gone, name)
			s.changes.Nodes[name] = struct{}{}
		}
	}
	for name, n := range nodes {
		if old, known := s.Nodes[name]; !known || !old.equal(n) {
			s.changes.Nodes[name] = struct{}{}
		}
		s.Nodes[name] = n
	}
}

// SetService sets a Service; the zero Service deletes it.
func (s *State) SetService(key types.NamespacedName, c Service) {
	old := s.Services[key]
	if old.equal(c) {
		return
	}
	before, now := old.addrs(), c.addrs()
	reindex(s.Holders, key, before, now, s.changes.Addresses)
	reindex(s.OnNodes, key, old.OnNodes, c.OnNodes, s.changes.OnNodes)
	if len(now)+len(c.OnNodes)+len(c.Pods) == 0 {
		delete(s.Services, key)
	} else {
		s.Services[key] = c
	}
	s.WithEgress.update(s, key, old, c)
}

// byAddress has the Services that share each address, sorted. Each slice is replaced and never changed.
type byAddress = map[netip.Addr][]types.NamespacedName

// reindex replaces the addresses of a Service in an index, and adds all of them to changed.
func reindex(index byAddress, key types.NamespacedName, before, now []netip.Addr, changed map[netip.Addr]struct{}) {
	for _, addr := range before {
		index[addr] = slices.DeleteFunc(slices.Clone(index[addr]), func(k types.NamespacedName) bool { return k == key })
		if len(index[addr]) == 0 {
			delete(index, addr)
		}
		changed[addr] = struct{}{}
	}
	for _, addr := range now {
		all := append(slices.Clone(index[addr]), key)
		slices.SortFunc(all, func(x, y types.NamespacedName) int { return strings.Compare(x.String(), y.String()) })
		index[addr], changed[addr] = all, struct{}{}
	}
}

// Changes is what changed between two Updates. Whoever decides on announcements decides again on what it can affect.
type Changes struct {
	At        time.Time               // of the Update
	Config    bool                    // the configuration
	Addresses map[netip.Addr]struct{} // whose Services changed, or that began or ceased to exceed a share
	OnNodes   map[netip.Addr]struct{} // the same for addresses of nodes
	Nodes     map[string]struct{}     // nodes and members
	Subnets   bool                    // a subnet that contains a Service's address was added to the members, or removed
	Eligible  map[string]struct{}     // the nodes whose eligibility changed for any address; nil with Subnets, which can concern all
}

func newChanges() Changes {
	return Changes{Addresses: map[netip.Addr]struct{}{}, OnNodes: map[netip.Addr]struct{}{}, Nodes: map[string]struct{}{}}
}

// Update evaluates what was set since the last call, and returns what changed.
func (s *State) Update(now time.Time) Changes {
	c := s.changes
	c.At = now
	s.updateView(now)
	s.changes = newChanges()
	if len(c.Nodes) > 0 && allFindFlows(s.Members) != s.FindsFlows {
		s.FindsFlows = !s.FindsFlows
		for addr := range s.Holders {
			if s.PodsOf(addr).Protocols.UDP {
				c.Addresses[addr] = struct{}{}
			}
		}
	}
	if c.Subnets = len(c.Nodes) > 0 && s.updateSubnets(); c.Subnets {
		clear(s.electorates)
	} else if len(c.Nodes) > 0 {
		c.Eligible = s.updateElectorates(c.Nodes)
	}
	return c
}

// PoolOf returns the name of the pool that an address belongs to, or "". If a pool has shrunk, addresses outside of it still belong to it: the
// pool was noted on the Service when the address was assigned.
func (s *State) PoolOf(addr netip.Addr) string {
	pool, ok := s.Config.PoolOf(addr)
	if ok && !pool.HasHostPart(addr) {
		return pool.Name
	}
	for _, key := range s.Holders[addr] {
		for _, h := range s.Services[key].Held {
			if h.Addr == addr && s.Config.HasPool(h.Pool) {
				return h.Pool
			}
		}
	}
	return pool.Name // of its host part, or ""
}

// Superseded reports whether a Service has another address instead of this one: the prefix of the pool has changed, and
// the Service lists an address with the new prefix first.
func (s *State) Superseded(key types.NamespacedName, addr netip.Addr) bool {
	pool, _ := s.Config.Pool(s.PoolOf(addr))
	if !addr.Is6() || !pool.FollowsNodes() {
		return false
	}
	held := s.Services[key].Held
	i := slices.IndexFunc(held, func(h service.Held) bool { return h.Addr.Is6() && h.Pool == pool.Name })
	return i >= 0 && !config.PrefixOfHost(held[i].Addr).Contains(addr)
}

// Siblings returns a name for the addresses that should have other owners than this one, and their number with this one: those of
// the same family in its first Service that has several. The name is empty if there are none.
func (s *State) Siblings(addr netip.Addr) (name string, n int) {
	for _, key := range s.Holders[addr] {
		n = 1
		for _, h := range s.Services[key].Held {
			if h.Addr != addr && h.Addr.Is4() == addr.Is4() {
				n++
			}
		}
		if n > 1 {
			return key.String() + " " + string(service.FamilyOf(addr)), n
		}
	}
	return "", 1
}

// selects reports whether an advertisement selects a pool and at least one of these Services. It selects no address outside of all pools, for
// which pool is "".
func (s *State) selects(by config.Selection, pool string, services []types.NamespacedName) bool {
	return pool != "" && by.SelectsPool(pool) &&
		slices.ContainsFunc(services, func(k types.NamespacedName) bool { return by.SelectsService(s.Services[k].Labels) })
}

// Serves reports whether a node can serve at least one of the Services that share an address. partial reports whether it would also drop the
// traffic of another one, which has endpoints elsewhere. A Service without endpoints counts neither for a node nor against it.
func (s *State) Serves(node string, addr netip.Addr) (some, partial bool) {
	for _, key := range s.Holders[addr] {
		b := s.Services[key].Of(addr)
		served := b.ServedBy(node)
		some = some || served
		partial = partial || !served && b.HasEndpoint()
	}
	return some, some && partial
}

// Divide separates the Services that a node can serve at an address from those whose traffic it would drop.
func (s *State) Divide(node string, addr netip.Addr, services []types.NamespacedName) (served, dropped []types.NamespacedName) {
	for _, key := range services {
		if s.Services[key].Of(addr).ServedBy(node) {
			served = append(served, key)
		} else {
			dropped = append(dropped, key)
		}
	}
	return served, dropped
}

// endsOn reports whether all endpoints of one of the Services on a node are terminating.
func (s *State) endsOn(node string, addr netip.Addr) bool {
	return slices.ContainsFunc(s.Holders[addr], func(key types.NamespacedName) bool { return s.Services[key].Of(addr).endsOn(node) })
}

// Reach is which nodes can serve the Services that share an address.
type Reach int

const (
	ReachSome  Reach = iota // those with endpoints
	ReachAll                // all alike
	ReachMixed              // all nodes serve some of the Services, and some nodes serve more of them
)

func (s *State) ReachOf(addr netip.Addr) Reach {
	anywhere, local := false, false
	for _, key := range s.Holders[addr] {
		c := s.Services[key].Of(addr)
		anywhere = anywhere || c.Anywhere
		local = local || !c.Anywhere && c.HasEndpoint()
	}
	switch {
	case !anywhere:
		return ReachSome
	case local:
		return ReachMixed
	}
	return ReachAll
}
