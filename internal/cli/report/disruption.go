package report

import (
	"fmt"
	"slices"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/planner"
	"heraldlb.io/herald/internal/steering"
	"heraldlb.io/herald/internal/text"
)

// This file decides which traffic breaks when other nodes get the packets for an address. Survival says that of TCP, for the
// whole cluster. DNS has no sessions that could break.

// The values of Disruption.Traffic.
const (
	TrafficUDP      = "UDP sessions"
	TrafficSCTP     = "SCTP associations"
	TrafficAffinity = "session affinity"
)

// Disruption is traffic of a Service that a change would break.
type Disruption struct {
	Address string `json:"address"`
	Service string `json:"service"`
	Traffic string `json:"traffic"`
	Partly  bool   `json:"partly,omitempty"` // some clients keep their node
	Why     string `json:"why"`
}

// String completes a sentence such as "The move breaks".
func (d Disruption) String() string {
	share := ""
	if d.Partly {
		share = ", for some clients"
	}
	return fmt.Sprintf("the %s of Service %s at %s%s: %s", d.Traffic, d.Service, d.Address, share, d.Why)
}

// fragile is traffic that breaks when another node serves it.
type fragile struct {
	traffic, why string
	nodes        func(planner.Outlook) []string // that serve it; sorted
}

// forecast predicts Disruptions.
type forecast struct {
	scene    planner.Scene // before the change
	speakers map[string]Speaker
	steering map[string]bool // the nodes that steer
	earlier  []string        // nodes whose rules ignore UDP sessions. One of them stops all nodes from searching for these
	removed  []string        // nodes that stop with the change
}

func newForecast(scene planner.Scene, speakers []Speaker) forecast {
	f := forecast{scene: scene, speakers: map[string]Speaker{}, steering: map[string]bool{}}
	for _, sp := range speakers {
		f.speakers[sp.Node] = sp
	}
	for _, m := range scene.Members {
		f.steering[m.Node] = m.Health.Steers
		if m.Health.Rules.IgnoreFlows() {
			f.earlier = append(f.earlier, m.Node)
		}
	}
	slices.Sort(f.earlier)
	return f
}

// disruptions returns what breaks when an address changes from one Outlook to another. An address that is lost has none.
func (f forecast) disruptions(before, after planner.Outlook) (out []Disruption) {
	for _, key := range before.Services {
		svc := f.scene.Services[key]
		if !mayBeFragile(svc) || !slices.Contains(after.Services, key) {
			continue
		}
		if len(entryNodes(before)) == 0 || len(entryNodes(after)) == 0 {
			return nil
		}
		for _, t := range f.fragile(svc, before, entryNodes(after)) {
			if was, is := t.nodes(before), t.nodes(after); !slices.Equal(was, is) {
				partly := len(difference(was, is)) < len(was)
				out = append(out, Disruption{before.Addr.String(), key.String(), t.traffic, partly, t.why})
			}
		}
	}
	return out
}

// mayBeFragile reports whether a Service has more than TCP and DNS.
func mayBeFragile(svc cluster.Service) bool {
	return svc.Protocols.UDP || svc.Protocols.SCTP || svc.Affinity
}

// fragile returns the traffic of a Service that steering would not keep on its node, if packets entered through other nodes.
func (f forecast) fragile(svc cluster.Service, o planner.Outlook, others []string) (out []fragile) {
	if svc.Protocols.UDP {
		if why := f.whyUDPBreaks(o, others); why != "" {
			out = append(out, fragile{TrafficUDP, why, f.udpNodes})
		}
	}
	if svc.Protocols.SCTP {
		out = append(out, fragile{TrafficSCTP, "steering does not keep SCTP", f.hashedNodes})
	}
	if svc.Affinity {
		const why = "another node can choose another pod, or another source address, for new connections"
		out = append(out, fragile{TrafficAffinity, why, f.preferredNodes})
	}
	return out
}

// whyUDPBreaks returns why the UDP sessions of an address would not stay on their nodes, or "" if they would.
func (f forecast) whyUDPBreaks(o planner.Outlook, others []string) string {
	serving := f.udpNodes(o)
	var involved []Speaker
	var without, failing, gone []string
	for _, node := range union(serving, entryNodes(o), others) {
		sp := f.speakers[node]
		involved = append(involved, sp)
		switch {
		case slices.Contains(f.removed, node) && slices.Contains(serving, node):
			gone = append(gone, node)
		case !f.steers(node):
			without = append(without, node)
		case sp.steering().Reason != "":
			failing = append(failing, fmt.Sprintf("%s (%s)", node, sp.steering().Reason))
		}
	}
	switch {
	case len(gone) > 0:
		return "they end with their serving node, " + text.First(gone, 3)
	case len(without) > 0:
		return "steering is not active on " + text.First(without, 3)
	case len(f.earlier) > 0:
		return earlierVersionOn(f.earlier)
	case len(failing) > 0:
		return "steering fails on " + text.First(failing, 3)
	case len(involved) > 1 && !shareSubnet(involved):
		return "the nodes share no subnet"
	}
	return ""
}

func earlierVersionOn(nodes []string) string {
	return "an earlier version of Herald runs on " + text.First(nodes, 3)
}

func (f forecast) steers(node string) bool { return f.steering[node] }

// preferredNodes returns the nodes that serve new TCP connections and DNS, and clients with session affinity.
func (f forecast) preferredNodes(o planner.Outlook) []string { return f.servedBy(o, o.Serving) }

// hashedNodes returns the nodes that serve SCTP.
func (f forecast) hashedNodes(o planner.Outlook) []string { return f.servedBy(o, o.Hashed) }

// hashed returns the protocols of a Service that distribution AllNodes sends to all nodes, with or without pods.
func (f forecast) hashed(svc cluster.Service) (protocols []string) {
	if (svc.Protocols.UDP || svc.Protocols.DNS) && len(f.earlier) > 0 {
		protocols = append(protocols, "UDP")
	}
	if svc.Protocols.SCTP {
		protocols = append(protocols, "SCTP")
	}
	return protocols
}

// udpNodes returns the nodes that serve new UDP sessions.
func (f forecast) udpNodes(o planner.Outlook) []string {
	if len(f.earlier) > 0 {
		return f.hashedNodes(o)
	}
	return f.preferredNodes(o)
}

// servedBy returns the nodes that serve an address if entry nodes distribute its traffic to a set. Those that do not steer, and
// all if the set is empty, serve what reaches them.
func (f forecast) servedBy(o planner.Outlook, set []steering.Node) []string {
	entry := entryNodes(o)
	if len(set) == 0 {
		return entry
	}
	alone := slices.DeleteFunc(slices.Clone(entry), f.steers)
	if len(alone) > 0 && len(alone) == len(entry) {
		return alone
	}
	return union(namesOf(set), alone)
}

// entryNodes returns the nodes through which the traffic of an address enters; sorted.
func entryNodes(o planner.Outlook) []string {
	if o.Owner == "" {
		return union(announcingToRouters(o))
	}
	return union(announcingToRouters(o), []string{o.Owner})
}

func namesOf(nodes []steering.Node) (names []string) {
	for _, n := range nodes {
		names = append(names, n.Name)
	}
	return names
}

// union returns each name once; sorted.
func union(lists ...[]string) []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(lists...))))
}

// rulesOf returns the kind of rules that a node with active steering has.
func rulesOf(f *v1beta1.Features) network.Rules {
	if f != nil && f.UDPSessions {
		return network.FlowRules
	}
	return network.AnsweringRules
}

// FragileServices returns the Services with traffic that a change of nodes may break even if TCP connections survive it.
func FragileServices(s *Snapshot) []string { return servicesWith(s, mayBeFragile) }

// servicesWith returns the names of the Services with announced addresses that have a property; sorted.
func servicesWith(s *Snapshot, has func(cluster.Service) bool) (names []string) {
	for i := range s.Services {
		if svc := cluster.ServiceOf(&s.Services[i], false); len(svc.Held) > 0 && has(svc) {
			names = append(names, s.Services[i].Namespace+"/"+s.Services[i].Name)
		}
	}
	slices.Sort(names)
	return names
}
