package serving

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/steering"
)

// reportTime is how long a node still holds an address after it has got its last connections, even if it does not report them. It
// reports them at once, so this only has to outlast a slow message.
const reportTime = 10 * time.Second

// returnTime is how long a node that returns holds all addresses. It may take itself for a serving node, and so report no
// connections, while the others let it settle.
const returnTime = 3 * steering.Settling

// catchUpTime is how long a node that returns holds all addresses with distribution AllNodes. It may be this node that was cut
// off. It gets its share of the connections after a second, but learns only later to which nodes the endpoints have moved.
const catchUpTime = time.Minute

// cacheTime is how long a client that has missed the announcement of a move can open connections through the former owner.
// Cisco's routers keep an ARP entry for so long. Reports cannot replace this: the entry may expire just after a connection has opened.
const cacheTime = 4 * time.Hour

// holders is what this node remembers of the nodes that may have connections to an address. A node holds an address while it can
// get connections, and then until it reports that it has none, or is dead. So a report that is missing costs hops, and breaks
// nothing.
type holders struct {
	receiving
	flows  flowHolders
	owner  string
	cached map[string]time.Time // former owners, and until when clients may have their MAC addresses
}

// receiving is which nodes get new traffic for an address, and which did until a moment ago.
type receiving struct {
	receivers []string             // sorted
	former    map[string]time.Time // when each one stopped being a receiver
}

// setOwner sets the owner, and forgets the former ones that no client can use any more.
func (h *holders) setOwner(owner string, peers map[string]peer, now time.Time, soon func(time.Time)) {
	if h.owner != owner && h.owner != "" {
		h.cached[h.owner] = now.Add(cacheTime)
	}
	h.owner = owner
	for node, until := range h.cached {
		if !peers[node].rules.Answer() || !now.Before(until) {
			delete(h.cached, node)
		} else {
			soon(until)
		}
	}
}

// update sets the receivers, and forgets the former ones whose reports are to be trusted.
func (r *receiving) update(receivers []string, peers map[string]peer, now time.Time, soon func(time.Time)) {
	if r.former == nil {
		r.former = map[string]time.Time{}
	}
	if !slices.Equal(r.receivers, receivers) {
		for _, node := range r.receivers {
			if _, stays := slices.BinarySearch(receivers, node); !stays {
				r.former[node] = now
			}
		}
	}
	r.receivers = receivers
	for node, since := range r.former {
		if p, alive := peers[node]; !alive || p.reports && now.Sub(since) >= reportTime {
			delete(r.former, node)
		} else {
			soon(since.Add(reportTime))
		}
	}
}

// search finds the holders of addresses, while the nodes stay as they are.
type search struct {
	*Planner
	silent    []string            // peers with rules and without a current report: they can have connections to any address
	returned  []string            // peers that have returned within catchUpTime
	lingering []lingerer          // peers that have reported connections or UDP flows
	routed    map[string][]string // see selected, by the indices of the advertisements
	classes   map[classKey]*class
	// uniform means that each peer is asked alike for all addresses of a class.
	uniform bool
}

type lingerer struct {
	node  string
	holds network.AddressFilter
}

func (s *Planner) newSearch(now time.Time, soon func(time.Time)) search {
	f := search{Planner: s, routed: map[string][]string{}, classes: map[classKey]*class{}, uniform: true}
	withoutRules := 0
	for name, p := range s.peers {
		if p.rules == network.NoRules {
			withoutRules++
		}
		f.uniform = f.uniform && !p.cutOff && withoutRules <= 1
		trusted := p.reports && now.Sub(p.returned) >= returnTime
		if p.reports && now.Sub(p.returned) < catchUpTime {
			f.returned = append(f.returned, name)
			soon(p.returned.Add(returnTime))
			soon(p.returned.Add(catchUpTime))
		}
		// Build 9a0b47c reports its connections late.
		if p.rules == network.PassingRules || p.rules.Answer() && !trusted {
			f.silent = append(f.silent, name)
		} else if p.holds() != (network.AddressFilter{}) {
			f.lingering = append(f.lingering, lingerer{name, p.holds()})
		}
	}
	return f
}

// among returns how to search the other holders of an address.
func (f search) among(addr netip.Addr, h *holders, c *class) steering.Search {
	further := slices.DeleteFunc(f.further(addr, h), func(node string) bool {
		_, receives := slices.BinarySearch(c.receivers, node)
		return receives
	})
	key := strings.Join(further, " ")
	out, known := c.searches[key]
	if !known {
		out = f.asking(addr, h, slices.Concat(c.receivers, further))
	}
	if f.uniform && c.searches != nil {
		c.searches[key] = out
	}
	return out
}

// further returns the nodes that may have connections to an address for other reasons than its class; sorted.
func (f search) further(addr netip.Addr, h *holders) []string {
	nodes := slices.AppendSeq(slices.Clone(f.silent), maps.Keys(h.former))
	if h.owner != "" {
		nodes = append(nodes, h.owner)
	}
	if h.owner == f.cluster.Self { // their clients come here next
		nodes = slices.AppendSeq(nodes, maps.Keys(h.cached))
	}
	if len(f.returned) > 0 && f.mayBeDistributed(addr) {
		nodes = append(nodes, f.returned...)
	}
	for _, l := range f.lingering {
		if l.holds.MayHave(addr) {
			nodes = append(nodes, l.node)
		}
	}
	slices.Sort(nodes)
	return slices.Compact(nodes)
}

// asking returns the search among some nodes.
func (f search) asking(addr netip.Addr, h *holders, nodes []string) (out steering.Search) {
	slices.Sort(nodes)
	for _, node := range nodes {
		switch p := f.peers[node]; {
		case !f.isAsked(node, addr):
		case p.rules.Answer():
			out.Ask = append(out.Ask, node)
		case p.rules == network.PassingRules:
			out.Copy = append(out.Copy, node)
		// Only one node without rules can be asked.
		case out.Last == "" || f.left(node, h).After(f.left(out.Last, h)):
			out.Last = node
		}
	}
	return out
}

// left returns when a node without rules last stopped getting connections, or lost its rules. For a moment after that, it still
// passes on packets of its own connections.
func (f search) left(node string, h *holders) time.Time {
	if lost := f.peers[node].lostRules; lost.After(h.former[node]) {
		return lost
	}
	return h.former[node]
}

// withEndpoints returns the nodes with endpoints for an address whose externalTrafficPolicy is Local; sorted.
func (s *Planner) withEndpoints(addr netip.Addr) (out []string) {
	for _, key := range s.cluster.Holders[addr] {
		out = slices.AppendSeq(out, maps.Keys(s.cluster.Services[key].Of(addr).Nodes))
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// receivers returns the nodes that can get new connections to an address, apart from its owner; sorted. The result must
// follow from what all nodes know: a node that finds itself here reports no connections, and relies on the others to ask it.
func (f search) receivers(addr netip.Addr, servers []steering.Node) []string {
	out := slices.Clone(f.announcers(addr))
	if f.mayBeDistributed(addr) {
		for _, n := range servers { // not only those for TCP and UDP: SCTP and nodes with earlier versions use them all
			out = append(out, n.Name)
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// announcers returns the nodes to which routers may send the packets for an address.
func (f search) announcers(addr netip.Addr) []string {
	selected := f.selected(f.cluster.RoutedBy(addr, f.cluster.Holders[addr]))
	if len(selected) == 0 || f.cluster.ReachOf(addr) != cluster.ReachSome {
		return selected
	}
	return slices.DeleteFunc(f.withEndpoints(addr), func(node string) bool {
		_, is := slices.BinarySearch(selected, node)
		return !is
	})
}

// selected returns the nodes that have a BGP peer, and that one of these BGPAdvertisements selects; sorted.
func (f search) selected(advertisements []int) []string {
	if len(advertisements) == 0 {
		return nil
	}
	key := fmt.Sprint(advertisements)
	out, known := f.routed[key]
	if known {
		return out
	}
	for name, n := range f.cluster.Nodes {
		selects := func(i int) bool { return f.cluster.Config.BGPAdvertisements[i].SelectsNode(n.Labels) }
		if !n.Excluded && f.cluster.HasPeer(name) && slices.ContainsFunc(advertisements, selects) {
			out = append(out, name)
		}
	}
	slices.Sort(out)
	f.routed[key] = out
	return out
}
