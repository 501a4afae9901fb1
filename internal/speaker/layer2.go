package speaker

import (
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/go-kit/log/level"
	"github.com/prometheus/client_golang/prometheus"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/bgp"
	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/gossip"
	"heraldlb.io/herald/internal/layer2"
	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/planner/owner"
	"heraldlb.io/herald/internal/problem"
)

// Layer2 is the driver that announces with ARP and NDP; *layer2.Announcer is one.
type Layer2 interface {
	Use(interfaces []string)
	FollowRouters(bool)
	SetPeers([]layer2.Interface)
	AddFormerPeers([]layer2.MAC)
	SetRouters([]netip.Addr)
	Interfaces() []layer2.Interface
	Attached() []string // also the interfaces without carrier, but no ports of bridges or bonds
	Conflicts() []layer2.Conflict
	HasAddress(netip.Addr) (has, known bool)
	KernelAddresses(ours func(netip.Addr) bool, clients func(layer2.Interface) bool) []layer2.KernelAddress
	FilteredInterfaces(clients func(layer2.Interface) bool) ([]layer2.Filtered, error)
	Changed() <-chan struct{} // for all of these, and for Answers and Silent

	// Ask replaces the questions to the links. Answers returns the answers so far.
	Ask([]layer2.Question)
	Answers() map[netip.Addr]layer2.Answer
	// Watch replaces the nodes that are asked for a sign of life. Silent returns those that give none.
	Watch(map[layer2.Neighbor]layer2.Suspect)
	Silent() map[layer2.Neighbor]bool
	// TakeChecked returns the addresses that were found free since the last call.
	TakeChecked() []netip.Addr
	// SetMinority sets whether this node sees no more than half of the cluster. Then it gives up addresses that other nodes claim on the link.
	SetMinority(bool)
	// SetUnmet sets whether a host with an unknown MAC may be a node.
	SetUnmet(bool)

	// Set replaces all addresses that are announced or answered for.
	Set(map[netip.Addr]layer2.Scope)
	Remind()
	Repeat([]netip.Addr)
	Quiesce()
	Ready() error
}

// layer2Part announces the addresses that this node owns, and those for which it stands in.
type layer2Part struct {
	basePart
	metrics *metrics
	stale   bool // the interfaces, or other hosts there, may have changed

	standsFor map[string]int    // the number of addresses for which this node stands in, by their owner
	rivals    []layer2.Conflict // other hosts that use addresses of this node; see recordConflicts
}

func newLayer2(base basePart, reg prometheus.Registerer) *layer2Part {
	return &layer2Part{basePart: base, metrics: newMetrics(reg), stale: true, standsFor: map[string]int{}}
}

func (l *layer2Part) wakeup() (<-chan struct{}, func()) {
	return l.announcer.Changed(), func() { l.stale = true }
}

func (l *layer2Part) read(c *changes) {
	if c.Config != nil {
		l.announcer.Use(namedInterfaces(c.Config))
		l.announcer.FollowRouters(slices.ContainsFunc(c.Config.Pools, config.Pool.FollowsNodes))
	}
	if l.stale {
		l.readInterfaces(c)
	}
}

func (l *layer2Part) readInterfaces(c *changes) {
	c.links = true
	l.rivals = l.announcer.Conflicts()
	now := l.announcer.Interfaces()
	if l.started && cluster.Gained(l.published.links.given, now) {
		// The interface may be the one that leads to the peers. If this node considered itself alone now, it would take
		// over their addresses.
		l.ring.Recheck()
	}
	l.published.links.update(l.state.Config, now)
	if l.state.SetAttached(l.announcer.Attached()) {
		c.steering = true // its table names the links, and the ring does not change if the interface had no carrier
	}
}

func (l *layer2Part) update(c *changes) time.Time {
	if !c.joined {
		return time.Time{}
	}
	l.stale = false // not earlier, because the first step in the ring must see the links as changed
	if c.returned {
		l.announcer.Remind()
	}
	if c.ring {
		l.announcer.SetPeers(interfacesOfOthers(c.members, l.node))
		l.announcer.AddFormerPeers(l.ring.TakeMACs())
	}
	if c.ring || c.Nodes != nil {
		l.announcer.SetUnmet(l.state.MissesUnmetNode())
	}
	suspected := l.ring.Suspected()
	p := l.owner.Step(c.now, owner.Facts{
		Answers: l.announcer.Answers(), Silent: l.announcer.Silent(), Checked: l.announcer.TakeChecked(), Conflicts: l.announcer.Conflicts(),
		Suspected: suspected, Stopped: l.published.stopped,
	})
	c.steering = c.steering || p.Dead
	for _, addr := range p.Decided {
		c.announced[addr] = struct{}{}
	}
	l.announcer.SetMinority(l.isInMinority(suspected, c.now))
	l.apply(p, c)
	l.recordConflicts(c)
	return p.Wake
}

// isInMinority reports whether this node gives way to others on the link. Absent members count only while their kernels answer,
// because gossip is slow to give them up. Other suspicions may be those of another side, which passes them on when it returns.
func (l *layer2Part) isInMinority(suspected []string, now time.Time) bool {
	if now.Before(l.state.Arrived.At.Add(cluster.Settling)) {
		return !l.state.SeesMajority()
	}
	isPresent := func(node string) bool { return l.state.Fate(node) == cluster.Present }
	return !l.state.SeesMajority(slices.DeleteFunc(slices.Clone(suspected), isPresent)...)
}

func (l *layer2Part) renewHealth(h *gossip.Health) {
	h.Interfaces, h.Held = l.published.links.interfaces, l.heldByOthers()
}

func (l *layer2Part) addStatus(s *v1beta1.SpeakerStatus) {
	interfaces, conflicts := l.published.links.interfaces, l.published.conflicts
	for _, i := range interfaces[:min(len(interfaces), mostInterfaces)] {
		one := v1beta1.SpeakerInterface{Name: i.Name, MAC: i.MAC.String(), ARP: i.ARP, NDP: i.NDP, Silent: i.Link.Failed()}
		for _, addr := range []netip.Addr{i.IPv4, i.IPv6} {
			if addr.IsValid() {
				one.Addresses = append(one.Addresses, addr.String())
			}
		}
		for _, subnet := range i.Subnets {
			one.Subnets = append(one.Subnets, subnet.String())
		}
		for _, subnet := range i.Deprecated {
			one.Deprecated = append(one.Deprecated, subnet.String())
		}
		s.Interfaces = append(s.Interfaces, one)
	}
	for _, c := range conflicts[:min(len(conflicts), mostListed)] {
		s.Conflicts = append(s.Conflicts, v1beta1.AddressConflict{
			Address: c.Addr.String(), MAC: c.MAC.String(), Interface: c.Interface, Held: c.Held,
		})
	}
	addProblems(s, problem.LinkSilent.Report(silentLinks(interfaces)))
}

func (l *layer2Part) leave(bgp.Departure) { l.announcer.Set(nil) }

// apply carries out a Plan: it announces, then claims, and then reports. The claim must come after the announcement, because the former
// owner stops when it receives the claim.
func (l *layer2Part) apply(p owner.Plan, changed *changes) {
	if slices.ContainsFunc(p.Changes, func(c owner.Change) bool { return c.Old.AnsweredBy(l.node) || c.New.AnsweredBy(l.node) }) {
		l.announcer.Set(l.owner.Announced())
	}
	if len(p.Announce) > 0 {
		l.announcer.Repeat(p.Announce)
	}
	if len(p.Claims) > 0 {
		l.ring.Claim(p.Claims)
	}
	if len(p.Forget) > 0 {
		l.ring.Forget(p.Forget)
	}
	l.announcer.Ask(p.Questions)
	l.announcer.Watch(p.Suspects)
	for _, c := range p.Changes {
		changed.steering = changed.steering || c.Old.Owner != c.New.Owner
		if !l.observes {
			l.services.owned(c, l.node, time.Now())
		}
		l.recordChange(c, p.First)
	}
	l.logStandIns(p.Changes)
}

// logStandIns logs when this node begins or ends to stand in for another one.
func (l *layer2Part) logStandIns(changes []owner.Change) {
	before := maps.Clone(l.standsFor)
	for _, c := range changes {
		if c.Old.StandIn == l.node {
			l.standsFor[c.Old.Owner]--
		}
		if c.New.StandIn == l.node {
			l.standsFor[c.New.Owner]++
		}
	}
	for _, absent := range slices.Sorted(maps.Keys(l.standsFor)) {
		switch was, now := before[absent], l.standsFor[absent]; {
		case was > 0 && now == 0:
			level.Info(l.logger).Log("msg", "stopped standing in for a node", "for", absent, "addresses", was, "node", l.node)
			delete(l.standsFor, absent)
		case was == 0 && now > 0:
			level.Info(l.logger).Log("msg", "standing in for a node whose speaker is away", "for", absent, "addresses", now, "node", l.node)
		}
	}
}

// namedInterfaces returns the interfaces that advertisements name, sorted.
func namedInterfaces(c *config.Config) (out []string) {
	for _, a := range c.L2Advertisements {
		out = append(out, a.Interfaces...)
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// heldByOthers returns the addresses that other hosts had first.
func (l *layer2Part) heldByOthers() (out []netip.Addr) {
	for _, c := range l.rivals {
		if c.Held {
			out = append(out, c.Addr)
		}
	}
	return slices.Compact(out)
}

func interfacesOfOthers(members []gossip.Member, self string) (out []layer2.Interface) {
	for _, m := range members {
		if m.Node == self {
			continue
		}
		for _, i := range m.Health.Interfaces {
			if m.Away && i.Link == network.LinkRouted { // it would not report the loss of its gateway
				i.Link = network.LinkWorks
			}
			out = append(out, i)
		}
	}
	return out
}

// silentLinks says on which interfaces the link has failed; "" if there are none.
func silentLinks(interfaces []gossip.Interface) string {
	var names []string
	for _, i := range interfaces {
		switch i.Link {
		case network.LinkSilent:
			names = append(names, i.Name)
		case network.LinkIsland:
			names = append(names, i.Name+" (beyond the uplink of its switch)")
		}
	}
	if len(names) == 0 {
		return ""
	}
	return "No neighbor answers on these interfaces, so other nodes announce the addresses of these networks: " +
		strings.Join(names, ", ")
}
