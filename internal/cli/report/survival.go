package report

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/text"
)

// Connections is the subject of the sentence that Survival completes.
const Connections = "Connections"

// Survival says whether established connections survive when addresses move. The text is empty if no speaker announces.
// A cluster without steering has no fault, so the tone is never worse than Plain.
func Survival(s *Snapshot, speakers []Speaker) Cell {
	running := keep(speakers, func(sp Speaker) bool { return sp.State == SpeakerReady && !sp.Observing })
	var unknown, lacking, reasons []string
	active := 0
	for _, sp := range running {
		f := sp.steering()
		if f.State == v1beta1.FeatureActive {
			active++
		}
		if f.Reason != "" {
			lacking, reasons = append(lacking, sp.Node), append(reasons, f.Reason)
		} else if f.State != v1beta1.FeatureActive {
			unknown = append(unknown, sp.Node)
		}
	}
	slices.Sort(reasons)
	why := list(slices.Compact(reasons))
	switch {
	case len(running) == 0:
		return Cell{}
	case len(running) == 1:
		return Cell{Text: "stay on " + running[0].Node + ", the only node with a ready speaker"}
	case len(lacking) == len(running) && active == 0:
		return Cell{Text: fmt.Sprintf("break when an address moves: no node steers (%s)", why)}
	case len(lacking) > 0:
		return Cell{Text: fmt.Sprintf("can break when an address moves: steering fails on %s (%s)", text.First(lacking, 3), why)}
	case len(unknown) > 0:
		return Cell{Text: "are not known to survive moves: steering is not confirmed on " + text.First(unknown, 3)}
	case !shareSubnet(running):
		return Cell{Text: "survive moves only between nodes that share a subnet"}
	}
	works := fmt.Sprintf("survive moves: steering works on %d nodes", active)
	if except := exceptions(s, running); len(except) > 0 {
		return Cell{Text: works + ". A move or a drain can still break " + strings.Join(except, "; ")}
	}
	return Cell{works, Good}
}

// exceptions returns the traffic of the cluster's Services that the steering of these speakers does not keep.
func exceptions(s *Snapshot, running []Speaker) (out []string) {
	add := func(traffic, why string, has func(cluster.Service) bool) {
		if s.unread(InputServices) {
			out = append(out, traffic+why)
		} else if names := servicesWith(s, has); len(names) > 0 {
			out = append(out, traffic+" of "+text.First(names, 3)+why)
		}
	}
	add(TrafficSCTP, "", func(svc cluster.Service) bool { return svc.Protocols.SCTP })
	add(TrafficAffinity, "", func(svc cluster.Service) bool { return svc.Affinity })
	var earlier []string
	for _, sp := range running {
		if rulesOf(sp.Features).IgnoreFlows() {
			earlier = append(earlier, sp.Node)
		}
	}
	if len(earlier) > 0 {
		add(TrafficUDP, ", because "+earlierVersionOn(earlier), func(svc cluster.Service) bool { return svc.Protocols.UDP })
	}
	return out
}

// steering returns the state of steering on the node. It is zero if the speaker does not report it.
func (sp Speaker) steering() v1beta1.Feature {
	if sp.Features == nil {
		return v1beta1.Feature{}
	}
	return sp.Features.Steering
}

// shareSubnet reports whether one subnet has all nodes. There must be at least one node.
func shareSubnet(all []Speaker) bool {
	return slices.ContainsFunc(all[0].subnets, func(subnet netip.Prefix) bool {
		return !slices.ContainsFunc(all, func(sp Speaker) bool { return !slices.Contains(sp.subnets, subnet) })
	})
}
