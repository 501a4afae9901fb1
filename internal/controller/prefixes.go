package controller

import (
	"slices"
	"time"

	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/reports"
	"heraldlb.io/herald/internal/service"
)

// prefixPart moves Services to the current IPv6 prefix of the nodes, if their pool takes it from there. It releases
// their addresses with an earlier prefix when no node has that any more.
type prefixPart struct {
	basePart
	prefixes reports.Prefixes
}

func (p *prefixPart) configure(f *facts) []config.Pool {
	if slices.ContainsFunc(f.pools, config.Pool.FollowsNodes) {
		p.decide(f) // an update follows
	}
	return config.WithPrefixes(f.pools, p.prefixes.Current())
}

func (p *prefixPart) update(f *facts) time.Duration {
	if !slices.ContainsFunc(f.pools, config.Pool.FollowsNodes) {
		return 0 // as nearly always
	}
	changed, again := p.decide(f)
	if changed {
		p.state.configure(*f)
		return again
	}
	for _, e := range p.state.services {
		if len(p.keeps(e)) < len(p.state.alloc.Outdated(e.key)) {
			p.state.allocate(e)
		}
	}
	return again
}

// decide decides which prefix each pool has: see reports.Prefixes.Update.
func (p *prefixPart) decide(f *facts) (changed bool, again time.Duration) {
	nodes := f.speakers.Prefixes(f.nodes)
	if !p.state.hasSpeakers {
		for _, n := range f.nodes {
			nodes[n.Name] = reports.PrefixesOfNode(n)
		}
	}
	p.prefixes.Recall(f.config, f.services())
	return p.prefixes.Update(f.config, nodes, reports.PrefixSettles, f.now)
}

// keeps returns the addresses that clients may still use, because nodes also have the former prefix.
func (p *prefixPart) keeps(e *serviceState) service.Addresses {
	return slices.DeleteFunc(p.state.alloc.Outdated(e.key), func(h service.Held) bool {
		return !e.shows(h.Addr) || !p.prefixes.OnNodes(config.PrefixOfHost(h.Addr))
	})
}
