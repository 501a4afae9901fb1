package report

import (
	"slices"

	"heraldlb.io/herald/internal/problem"
	"heraldlb.io/herald/internal/service"
)

// sufferers returns a function with the Services that lose clients through a finding.
func sufferers(s *Snapshot) func(Finding) []string {
	byAddress, byNode := map[string][]string{}, map[string][]string{}
	for _, a := range announcements(s) {
		byAddress[a.Address] = append(byAddress[a.Address], a.Service)
		if a.Attracts() {
			byNode[a.Node] = append(byNode[a.Node], a.Service)
		}
	}
	return func(f Finding) []string {
		switch f.problem.Affects {
		case problem.TheService:
			return []string{f.Service()}
		case problem.Holders:
			return byAddress[f.address]
		case problem.Announced:
			return byNode[f.node]
		case problem.WithoutPod:
			return withoutPod(s, f.node)
		}
		return nil
	}
}

// withoutPod returns the Services that other nodes can serve, but not this one.
func withoutPod(s *Snapshot, node string) (names []string) {
	for key, svc := range s.served(s.EndpointSlices) {
		elsewhere := func(h service.Held) bool { return svc.Of(h.Addr).HasEndpoint() && !svc.Of(h.Addr).ServedBy(node) }
		if slices.ContainsFunc(svc.Held, elsewhere) {
			names = append(names, key.String())
		}
	}
	return names
}
