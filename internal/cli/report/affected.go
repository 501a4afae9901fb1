package report

import "heraldlb.io/herald/internal/problem"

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
		}
		return nil
	}
}
