package serving

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/steering"
)

// peer is another node that may be alive, and so may have connections.
type peer struct {
	network.Health // as it was last, if the node's speaker is away
	// reports means that its speaker is there and steers, so that Lingering is up to date.
	reports bool
	// returned is when it began to report again; zero if it has always done so.
	returned time.Time
	// rules are those in its kernel. They stay there while its speaker or container is away.
	rules network.Rules
	// flows is what it has last reported as Flows. A speaker that starts does not know them yet.
	flows network.AddressFilter
	// reported is when that was last up to date; zero if it has never been.
	reported time.Time
	// lostRules is when it reported that they are removed; zero if it never has.
	lostRules time.Time
	// unknownRules means that it steers with a build before 9a0b47c. Nothing is known of what it does with a packet.
	unknownRules bool
	// echoes means that its speaker is there, and its kernel sends probes back.
	echoes bool
	// cutOff means that its kernel answers, but it has lost the cluster's network.
	cutOff bool
	// staysCutOff means that this has lasted for cluster.PassingTime. It may reboot unnoticed, so this lasts until its speaker knows
	// which rules it has.
	staysCutOff bool
	// untested means that it has neither a speaker nor a kubelet, nor rules with which probes could show that it still forwards.
	untested bool
	// mostInterfaces is how many interfaces it has had at the same time.
	mostInterfaces int
}

// holds returns the addresses for which the peer reports connections or flows. ICMP errors about both take the search for TCP.
func (p peer) holds() network.AddressFilter { return p.Lingering.Or(p.flows) }

// mayHaveFlows reports whether the peer may have lasting UDP flows to an address. If both speakers have just started, nothing is
// known of that yet.
func (p peer) mayHaveFlows(addr netip.Addr) bool { return p.reported.IsZero() || p.flows.MayHave(addr) }

func (p peer) hasLostLink() bool {
	isSilent := func(i network.Interface) bool { return i.Link == network.LinkSilent } // an island can have clients
	return len(p.Interfaces) < p.mostInterfaces || slices.ContainsFunc(p.Interfaces, isSilent)
}

// otherMACs returns the MACs from which the peer's frames can come on a link, except for its main one there.
func (p peer) otherMACs(link network.Interface, main network.MAC) (out []network.MAC) {
	for _, i := range p.Interfaces {
		for _, mac := range i.MACs() {
			if mac != main && link.SharesLink(i) {
				out = append(out, mac)
			}
		}
	}
	return out
}

// hasSteered reports whether the rules in a member's health are left from a speaker or container that has stopped. A speaker that
// starts only assumes that its node has rules.
func hasSteered(m network.Member) bool { return m.Away || m.Health.Outdated }

// updatePeers updates the other nodes. A node that was dead is new when it returns, because its kernel may have started anew.
func (s *Planner) updatePeers(now time.Time, soon func(time.Time)) {
	before := s.peers
	s.peers = map[string]peer{}
	updated := func(m network.Member, present bool) peer {
		p, known := before[m.Node]
		if p.rules != network.NoRules && m.Health.Rules == network.NoRules {
			p.lostRules = now
		}
		switch {
		case m.Health.Steers:
			p.rules, p.unknownRules = m.Health.Rules, m.Health.Rules == network.NoRules
		case !known && (s.justStarted(now) || hasSteered(m)):
			p.rules = m.Health.Rules
		default: // its container may have replaced them already. What suits earlier rules suits later ones too
			p.rules = min(p.rules, m.Health.Rules)
		}
		if !p.reports && (known || !s.justStarted(now)) {
			p.returned = now
		}
		p.Health, p.reports, p.echoes = m.Health, present && m.Health.Steers, present && m.Health.Echoes
		if p.flows = p.flows.Or(p.Flows); p.reports {
			p.flows, p.reported = p.Flows, now
		}
		isBack := present && (m.Health.Steers || m.Health.Rules == network.NoRules)
		p.staysCutOff = p.staysCutOff && !isBack
		p.cutOff, p.untested = p.staysCutOff, false
		p.mostInterfaces = max(p.mostInterfaces, len(p.Interfaces))
		return p
	}
	for _, g := range s.cluster.Gone {
		_, known := before[g.Node]
		if _, isBack := s.cluster.Members[g.Node]; isBack && !known {
			continue // it counted as dead, so its last health is outdated
		}
		if may, _ := s.cluster.MayServe(g); may {
			p, passed := updated(g.Member, false), g.Lost.At.Add(cluster.PassingTime)
			isLeftBehind, certain := s.cluster.IsLeftBehind(g, now)
			if soon(certain); isLeftBehind {
				p.cutOff, p.staysCutOff = true, !now.Before(passed)
				soon(passed)
			}
			s.peers[g.Node] = p
		}
	}
	for _, m := range s.cluster.Unattended { // they answer on the ring's network
		p := updated(m, false)
		p.untested = s.cluster.Nodes[m.Node].NotReady && !p.rules.Answer()
		s.peers[m.Node] = p
	}
	for name, m := range s.cluster.Members {
		if len(m.Health.Interfaces) > 0 && name != s.cluster.Self {
			s.peers[name] = updated(m, true)
		}
	}
}

// renewReports is updatePeers if only time has passed.
func (s *Planner) renewReports(now time.Time) {
	for name, p := range s.peers {
		if p.reports {
			p.reported = now
			s.peers[name] = p
		}
	}
}

// links returns the interfaces of this node on which it reaches other nodes, or did so. A node that returns there asks this
// one for connections, also while its rules cannot be changed.
func (s *Planner) links() (out []steering.Link) {
	names := slices.Sorted(maps.Keys(s.peers))
	for _, own := range s.cluster.Links {
		l := steering.Link{Interface: own.Name, MAC: own.MAC}
		for _, name := range names {
			if i := own.SameLink(s.peers[name].Interfaces); i != nil {
				l.Peers = append(l.Peers, steering.Peer{
					Node: name, MAC: i.MAC, PortMACs: s.peers[name].otherMACs(own, i.MAC),
					HasIPv4: i.IPv4.IsValid(), HasIPv6: i.IPv6.IsValid(),
					NoRelay: s.peers[name].rules == network.NoRules || s.peers[name].NoReturnPath,
				})
			}
		}
		wasShared := slices.ContainsFunc(s.lastLinks, func(l steering.Link) bool { return l.Interface == own.Name })
		if (len(l.Peers) > 0 || wasShared) && own.MAC != (network.MAC{}) {
			out = append(out, l)
		}
	}
	return out
}

// nodeAddresses returns the addresses that the other nodes have on the links of this one; sorted.
func (s *Planner) nodeAddresses() (out []netip.Addr) {
	for name, p := range s.peers {
		out = append(out, s.cluster.Nodes[name].Addresses...)
		for _, own := range s.cluster.Links {
			for _, i := range p.Interfaces {
				if own.SharesLink(i) {
					out = append(out, i.IPv4, i.IPv6)
				}
			}
		}
	}
	slices.SortFunc(out, netip.Addr.Compare)
	return slices.Compact(out)
}
