package serving

import (
	"net/netip"
	"slices"
	"strings"
	"time"

	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/election"
	"heraldlb.io/herald/internal/steering"
)

// need counts the buckets and searches that an address requires with the settings of its advertisements.
type need struct {
	namespace string
	created   time.Time // of its first Service
	own       buckets   // those that its fallback saves
	common    buckets   // the others, which are the same for all addresses of a class
	searches  part
}

// buckets has those of each of steering.Set.Groups.
type buckets [4]part

// part is a number of buckets or searches. Addresses whose parts are equal share them.
type part struct {
	name uint64
	size int
}

// needOf returns the need of an address, which is zero for most.
func (s *Planner) needOf(addr netip.Addr, d *draft) (n need) {
	if d == nil {
		return n
	}
	if d.reach != cluster.ReachAll {
		n.searches = searchesAmong(d.class.receivers, d.pods.Protocols)
	}
	if d.asked.AllNodes {
		n.own, n.common = bucketsOf(s.forRules(d.set, d.pods), s.forRules(s.fallbackSet(addr, d), d.pods))
	}
	if n != (need{}) {
		first := s.cluster.Holders[addr][0]
		n.namespace, n.created = first.Namespace, s.cluster.Services[first].CreationTimestamp
	}
	return n
}

// bucketsOf returns the buckets that only the asked set has, and those that its fallback has too.
func bucketsOf(asked, fallback steering.Set) (own, common buckets) {
	groups := asked.Groups()
	for i, g := range groups {
		switch {
		case len(g.Nodes) == 0 || slices.ContainsFunc(groups[:i], g.Equal):
		case slices.ContainsFunc(fallback.Groups(), g.Equal):
			common[i] = partOf(g)
		default:
			own[i] = partOf(g)
		}
	}
	return own, common
}

func partOf(g steering.Group) part { return part{name: election.HashName(g.Name()), size: g.Size()} }

// searchesAmong returns the searches among some receivers. Former ones do not count, because nodes do not agree on them.
func searchesAmong(receivers []string, has cluster.Protocols) part {
	if len(receivers) == 0 {
		return part{}
	}
	p := part{name: election.HashName(strings.Join(receivers, " ")), size: 1}
	if has.UDP {
		p.size++
	}
	return p
}
