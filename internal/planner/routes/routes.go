// Package routes decides which prefixes this node announces to which BGP peers, and with which attributes. An address has no owner here: each node
// that can serve it announces it, and the routers distribute connections among them.
package routes

import (
	"fmt"
	"iter"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/election"
	"heraldlb.io/herald/internal/network"
)

// Planner computes the routes of this node. An address is announced as one or more prefixes, for example as part of an aggregate. Update evaluates
// only addresses that a change can affect, and returns only prefixes whose routes changed.
type Planner struct {
	cluster *cluster.State

	peers      []string      // the names of this node's peers, sorted
	drainDelay time.Duration // how long a draining node keeps its routes, so that routers can choose others

	pending     map[netip.Addr]struct{}                  // addresses to evaluate
	allPrefixes bool                                     // the advertisements or the peers changed
	announced   map[netip.Addr]map[netip.Prefix][]int    // as which prefixes, each with the indices of its advertisements
	prefixes    map[netip.Prefix]map[netip.Addr]struct{} // the addresses that are announced as part of a prefix
	routes      map[netip.Prefix][]network.Route         // as Update last returned them
	withdrawals map[netip.Addr]withdrawal                // addresses that are still announced
	compared    map[netip.Addr]struct{}                  // addresses whose announcement depends on other nodes
	results     map[string]election.Result               // see judge; cleared when nodes, members or the configuration change

	yields   map[netip.Addr]bool     // addresses for which routers are to prefer other nodes
	waiting  map[netip.Addr]struct{} // addresses for which that changes as soon as traffic survives it
	overdue  map[netip.Addr]bool     // yields that cannot end, because their addresses may have got sessions meanwhile
	allSteer bool                    // all nodes with routers can pass packets to each other
	verdict  network.TestResult      // of all these nodes together; Failed unless they all steer
	tests    bool                    // a node waits for the test of this node's connections

	cutOffAt   time.Time // from when on this node counts as cut off; zero if it has the majority
	isCutOff   bool
	hadGateway bool
	fallbacks  map[netip.Addr]struct{} // see updateFallback

	unreported map[netip.Addr]struct{} // see TakeUnreported
}

// withdrawal is the planned end of an announcement.
type withdrawal struct {
	why election.Reason
	at  time.Time
}

// New returns a Planner that reads a State.
func New(cluster *cluster.State) *Planner {
	return &Planner{
		cluster:     cluster,
		pending:     map[netip.Addr]struct{}{},
		announced:   map[netip.Addr]map[netip.Prefix][]int{},
		prefixes:    map[netip.Prefix]map[netip.Addr]struct{}{},
		routes:      map[netip.Prefix][]network.Route{},
		withdrawals: map[netip.Addr]withdrawal{},
		compared:    map[netip.Addr]struct{}{},
		results:     map[string]election.Result{},
		yields:      map[netip.Addr]bool{},
		waiting:     map[netip.Addr]struct{}{},
		overdue:     map[netip.Addr]bool{},
		fallbacks:   map[netip.Addr]struct{}{},
		unreported:  map[netip.Addr]struct{}{},
	}
}

// SetPeers sets the names of this node's peers, sorted.
func (r *Planner) SetPeers(names []string) {
	if !slices.Equal(r.peers, names) {
		r.peers, r.allPrefixes = names, true
	}
}

// SetDrainDelay sets how long this node keeps its routes while it drains, so that routers can choose other nodes.
func (r *Planner) SetDrainDelay(d time.Duration) { r.drainDelay = d }

// SessionsChanged marks all announced addresses as changed for [Planner.TakeUnreported], because they list the peers with a session.
func (r *Planner) SessionsChanged() {
	for addr := range r.announced {
		r.unreported[addr] = struct{}{}
	}
}

// Changed marks the addresses for the next Update that a change of the cluster can affect.
func (r *Planner) Changed(c cluster.Changes) {
	maps.Copy(r.pending, c.Addresses)
	if !c.Config && len(c.Nodes) == 0 {
		return
	}
	clear(r.results)
	r.updateTests()
	r.allPrefixes = r.allPrefixes || c.Config || r.isCutOff
	if _, self := c.Nodes[r.cluster.Self]; !self && !c.Config {
		maps.Copy(r.pending, r.compared)
		return
	}
	for addr := range r.cluster.Holders {
		r.pending[addr] = struct{}{}
	}
}

// Pending returns the addresses whose routes the next Update may change.
func (r *Planner) Pending() []netip.Addr {
	out := slices.Collect(maps.Keys(r.pending))
	if r.allPrefixes {
		out = slices.AppendSeq(out, maps.Keys(r.announced))
	}
	return out
}

// Wake returns when to call Update although nothing happens. The zero time is never.
func (r *Planner) Wake() (at time.Time) {
	if !r.isCutOff {
		at = r.cutOffAt
	}
	for _, w := range r.withdrawals {
		if at.IsZero() || w.at.Before(at) {
			at = w.at
		}
	}
	return at
}

// Update decides again, and returns the routes of each prefix that changed. A prefix without routes is to be withdrawn.
func (r *Planner) Update(now time.Time) map[netip.Prefix][]network.Route {
	r.updateCutOff(now)
	for addr, w := range r.withdrawals {
		if !now.Before(w.at) {
			r.pending[addr] = struct{}{}
		}
	}
	dirty := map[netip.Prefix]struct{}{}
	for addr := range r.pending {
		r.announce(addr, r.prefixesOf(addr, now), dirty)
		r.updateYields(addr)
	}
	if len(r.pending) > 0 {
		r.pending = map[netip.Addr]struct{}{} // a map that was once large stays slow to walk and to clear
	}
	if r.allPrefixes {
		for prefix := range r.prefixes {
			dirty[prefix] = struct{}{}
		}
		r.allPrefixes = false
	}
	changed := map[netip.Prefix][]network.Route{}
	for prefix := range dirty {
		next := r.routesOf(prefix)
		if slices.EqualFunc(next, r.routes[prefix], network.Route.Equal) {
			continue
		}
		changed[prefix] = next
		for addr := range r.prefixes[prefix] {
			r.unreported[addr] = struct{}{}
		}
		if len(next) == 0 {
			delete(r.routes, prefix)
		} else {
			r.routes[prefix] = next
		}
	}
	return changed
}

// announce replaces the prefixes that an address is announced as. It adds the old and the new ones to dirty.
func (r *Planner) announce(addr netip.Addr, as map[netip.Prefix][]int, dirty map[netip.Prefix]struct{}) {
	before := r.announced[addr]
	for prefix := range before {
		dirty[prefix] = struct{}{}
		delete(r.prefixes[prefix], addr)
		if len(r.prefixes[prefix]) == 0 {
			delete(r.prefixes, prefix)
		}
	}
	for prefix := range as {
		dirty[prefix] = struct{}{}
		if r.prefixes[prefix] == nil {
			r.prefixes[prefix] = map[netip.Addr]struct{}{}
		}
		r.prefixes[prefix][addr] = struct{}{}
	}
	if (len(before) > 0) != (len(as) > 0) {
		r.unreported[addr] = struct{}{} // the route of an aggregate may stay the same
	}
	if len(as) > 0 {
		r.announced[addr] = as
	} else {
		delete(r.announced, addr)
	}
}

// prefixesOf returns as which prefixes this node announces an address, each with the indices of its advertisements. A withdrawal can be delayed.
func (r *Planner) prefixesOf(addr netip.Addr, now time.Time) map[netip.Prefix][]int {
	_, announced := r.announced[addr]
	as, why, compared := r.Eligible(addr, r.cluster.Self, announced)
	if compared {
		r.compared[addr] = struct{}{}
	} else {
		delete(r.compared, addr)
	}
	r.updateFallback(addr, why == election.Fit && compared)
	if why == election.Fit {
		delete(r.withdrawals, addr)
		return as
	}
	w, planned := r.withdrawals[addr]
	if !planned || w.why != why {
		w = withdrawal{why, now.Add(r.delay(why))}
	}
	if !announced || !now.Before(w.at) {
		delete(r.withdrawals, addr)
		return nil
	}
	r.withdrawals[addr] = w
	return as
}

// delay returns how long this node keeps announcing an address that it is to withdraw.
func (r *Planner) delay(why election.Reason) time.Duration {
	switch why {
	case election.Draining: // the routes ask routers to prefer other nodes, see network.Route.Leaving
		return r.drainDelay
	case election.ServicePathDown, election.Impaired:
		// All nodes may be about to detect the same fault, and then none of them must withdraw.
		return cluster.CommonFault
	}
	return 0
}

// Eligible returns as which prefixes a node can announce an address, each with the indices of its advertisements, and why it does not; Fit if it
// does. announced reports whether it announces the address now, and compared whether the result depends on other nodes.
//
// The rules are those for an owner. A node that announces the address continues if it would stay the owner. Any other node begins if it could
// become the owner.
func (r *Planner) Eligible(addr netip.Addr, name string, announced bool) (as map[netip.Prefix][]int, why election.Reason, compared bool) {
	c, as := r.cluster.Router(addr, name)
	c.Reachable = r.cluster.HasPeer(name) // without a session too: only other nodes take that into account
	if why = c.Unfit(); why != election.Fit || c.Faultless() {
		return as, why, false
	}
	result := r.judge(addr, name)
	if result.Why == election.Fit && !announced && !slices.Contains(result.Heirs, name) {
		return as, election.Claimed, true
	}
	return as, result.Why, true
}

// judge compares a node with all others that can announce an address, as if the node were its owner.
func (r *Planner) judge(addr netip.Addr, name string) election.Result {
	holders := r.cluster.Holders[addr]
	alike := !slices.ContainsFunc(holders, func(k types.NamespacedName) bool { return len(r.cluster.Services[k].Of(addr).Nodes) > 0 })
	var key string // of all addresses with the same result
	if alike {
		served, _ := r.cluster.Divide(name, addr, holders)
		key = fmt.Sprint(name, r.cluster.RoutedBy(addr, served))
		if result, ok := r.results[key]; ok {
			return result
		}
	}
	var all []election.Candidate
	for other := range r.cluster.Nodes {
		if other != name && r.cluster.MayHaveLostRoutes(other) { // if all others left the address to it, it might have no route
			continue
		}
		if some, _ := r.cluster.Serves(other, addr); some {
			c, _ := r.cluster.Router(addr, other)
			all = append(all, c)
		}
	}
	result := election.Judge(all, name, false)
	if alike {
		r.results[key] = result
	}
	return result
}

// routesOf returns the routes of a prefix. Peers with the same advertisements share a route.
func (r *Planner) routesOf(prefix netip.Prefix) []network.Route {
	indices := map[int]struct{}{}
	leaving := true // all addresses that are announced as the prefix
	for addr := range r.prefixes[prefix] {
		for _, i := range r.announced[addr][prefix] {
			indices[i] = struct{}{}
		}
		_, isFallback := r.fallbacks[addr]
		isDrained := r.withdrawals[addr].why == election.Draining
		leaving = leaving && (r.yields[addr] && prefix.IsSingleIP() || isDrained || isFallback || r.isCutOffFrom(addr))
	}
	if len(indices) == 0 {
		return nil
	}
	advertisements := make([]config.BGPAdvertisement, 0, len(indices))
	for _, i := range slices.Sorted(maps.Keys(indices)) {
		advertisements = append(advertisements, r.cluster.Config.BGPAdvertisements[i])
	}
	if !slices.ContainsFunc(advertisements, func(a config.BGPAdvertisement) bool { return a.Peers != nil }) {
		return []network.Route{merged(advertisements, leaving)}
	}
	peers, chosen := map[string][]string{}, map[string][]config.BGPAdvertisement{} // by the names of the advertisements
	for _, peer := range r.peers {
		var mine []config.BGPAdvertisement
		var names strings.Builder
		for _, a := range advertisements {
			if a.SelectsPeer(peer) {
				mine = append(mine, a)
				names.WriteString(a.Name + " ")
			}
		}
		if mine != nil {
			peers[names.String()] = append(peers[names.String()], peer)
			chosen[names.String()] = mine
		}
	}
	var out []network.Route
	for _, names := range slices.Sorted(maps.Keys(peers)) {
		route := merged(chosen[names], leaving)
		route.Peers = peers[names]
		out = append(out, route)
	}
	return out
}

// merged returns the route of several advertisements: with the communities of all, and the attributes of the oldest.
func merged(advertisements []config.BGPAdvertisement, leaving bool) network.Route {
	var out network.Route
	oldest := advertisements[0]
	for _, a := range advertisements {
		if a.Rank < oldest.Rank {
			oldest = a
		}
		out.Communities.Add(a.Communities)
	}
	out.Attributes = oldest.Attributes
	if leaving {
		out = out.Leaving()
	}
	return out
}

// TakeUnreported returns the addresses whose announcement may have changed since the last call.
func (r *Planner) TakeUnreported() map[netip.Addr]struct{} {
	unreported := r.unreported
	r.unreported = map[netip.Addr]struct{}{}
	return unreported
}

// Routes returns the routes of each prefix. The caller must not change the map, nor use it after the next Update.
func (r *Planner) Routes() map[netip.Prefix][]network.Route { return r.routes }

// Announced returns the addresses that this node announces by BGP.
func (r *Planner) Announced() iter.Seq[netip.Addr] { return maps.Keys(r.announced) }

// Announces reports whether this node announces an address by BGP.
func (r *Planner) Announces(addr netip.Addr) bool { return len(r.announced[addr]) > 0 }

// Services returns the Services for which this node announces an address by BGP.
func (r *Planner) Services(addr netip.Addr) (out []types.NamespacedName) {
	var advertisements []config.BGPAdvertisement
	for prefix, indices := range r.announced[addr] {
		if len(r.routes[prefix]) == 0 {
			continue
		}
		for _, i := range indices {
			advertisements = append(advertisements, r.cluster.Config.BGPAdvertisements[i])
		}
	}
	for _, key := range r.cluster.Holders[addr] {
		c := r.cluster.Services[key]
		if c.Of(addr).ServedBy(r.cluster.Self) && slices.ContainsFunc(advertisements, func(a config.BGPAdvertisement) bool { return a.SelectsService(c.Labels) }) {
			out = append(out, key)
		}
	}
	return out
}

// Receivers returns the peers that receive a route to an address. sessions has the address families of each established session.
func (r *Planner) Receivers(addr netip.Addr, sessions map[string][]v1beta1.IPFamily) (out []string) {
	for name, families := range sessions {
		for prefix := range r.announced[addr] {
			toPeer := slices.ContainsFunc(r.routes[prefix], func(route network.Route) bool { return route.Peers == nil || slices.Contains(route.Peers, name) })
			if toPeer && slices.Contains(families, v1beta1.FamilyOf(addr)) {
				out = append(out, name)
				break
			}
		}
	}
	slices.Sort(out)
	return out
}
