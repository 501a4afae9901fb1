package report

import (
	"net/netip"
	"slices"

	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/planner"
)

// sceneInputs are the parts of a Snapshot that predictions require.
var sceneInputs = []Input{InputSpeakers, InputAnnouncements, InputNodes, InputEndpointSlices}

// scene returns what the speakers know, for predictions with their code.
func (s *Snapshot) scene(cfg *config.Config) planner.Scene {
	out := planner.Scene{News: cluster.News{Config: cfg, Nodes: map[string]cluster.Node{}, Services: s.served(s.EndpointSlices)},
		Members: s.speakers().Members(Pointers(s.Speakers)), Claims: map[netip.Addr]string{}}
	features := map[string]*v1beta1.Features{}
	for i := range s.Speakers {
		features[s.Speakers[i].Name] = s.Speakers[i].Status.Features
	}
	for i, m := range out.Members {
		if m.Health.Steers {
			out.Members[i].Health.Rules = rulesOf(features[m.Node])
		}
		if f := features[m.Node]; f != nil {
			out.Memory = max(out.Memory, f.DividedMemory)
		}
	}
	for i := range s.Nodes {
		out.Nodes[s.Nodes[i].Name] = cluster.NodeOf(&s.Nodes[i])
	}
	for _, a := range announcements(s) {
		if a.ownsL2() {
			out.Claims[a.source.Addr] = a.Node
		}
	}
	return out
}

// outlooksOf returns the Survey of a Scene, by address.
func outlooksOf(scene planner.Scene) map[netip.Addr]planner.Outlook {
	out := map[netip.Addr]planner.Outlook{}
	for _, o := range planner.Survey(scene) {
		out[o.Addr] = o
	}
	return out
}

// served returns the Services with these endpoints, as the speakers read them.
func (s *Snapshot) served(all []discoveryv1.EndpointSlice) map[types.NamespacedName]cluster.Service {
	observes := slices.ContainsFunc(s.Speakers, func(sp v1beta1.Speaker) bool { return sp.Status.Observing })
	endpoints := cluster.EndpointsByService(all)
	out := map[types.NamespacedName]cluster.Service{}
	for i := range s.Services {
		key := types.NamespacedName{Namespace: s.Services[i].Namespace, Name: s.Services[i].Name}
		out[key] = cluster.ServiceOf(&s.Services[i], observes).With(endpoints[key])
	}
	return out
}
