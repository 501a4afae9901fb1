package bgp

import (
	"maps"
	"net/netip"
	"slices"
	"strings"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/network"
)

// MaxPassword is the maximum length of a password in bytes, by the kernel and RFC 2385.
const MaxPassword = 80

// Peer is a router, as config.Config.PeersOn returns it for this node, with its password.
type Peer struct {
	config.BGPPeer
	Password string // empty means none
}

// Route says to which peers a prefix is advertised, and with which attributes.
type Route = network.Route

// advertisement is a list of routes that several prefixes share.
type advertisement struct {
	id       uint32
	routes   []Route
	prefixes map[v1beta1.IPFamily]int // number of prefixes that have it
}

// count adds n to the number of prefixes in the family of prefix.
func (ad *advertisement) count(prefix netip.Prefix, n int) {
	ad.prefixes[v1beta1.FamilyOf(prefix.Addr())] += n
}

type table struct {
	byPrefix       map[netip.Prefix]*advertisement
	advertisements []*advertisement // sorted by id
	lastID         uint32
	drained        bool
}

type pathChange struct {
	prefix netip.Prefix
	to     *advertisement // nil withdraws the prefix
}

// set replaces all routes, and returns the changed paths like change.
func (t *table) set(all map[netip.Prefix][]Route) []pathChange {
	changed := make(map[netip.Prefix][]Route, len(all))
	for prefix := range t.byPrefix {
		changed[prefix] = nil
	}
	maps.Copy(changed, all)
	return t.change(changed)
}

// change replaces the routes of some prefixes, and returns the changed paths, sorted by prefix. Advertisements that are no longer
// used are kept until removeUnused is called: GoBGP needs their policies to withdraw a path.
func (t *table) change(changed map[netip.Prefix][]Route) (changes []pathChange) {
	for prefix, routes := range changed {
		var ad *advertisement
		if len(routes) > 0 {
			ad = t.advertisement(routes)
		}
		old := t.byPrefix[prefix]
		if ad == old {
			continue
		}
		if old != nil {
			old.count(prefix, -1)
		}
		if ad != nil {
			ad.count(prefix, 1)
			t.byPrefix[prefix] = ad
		} else {
			delete(t.byPrefix, prefix)
		}
		changes = append(changes, pathChange{prefix, ad})
	}
	slices.SortFunc(changes, comparePrefixes)
	return changes
}

// all returns the paths of all prefixes, for a new engine.
func (t *table) all() []pathChange {
	changes := make([]pathChange, 0, len(t.byPrefix))
	for prefix, ad := range t.byPrefix {
		changes = append(changes, pathChange{prefix, ad})
	}
	slices.SortFunc(changes, comparePrefixes)
	return changes
}

// drain changes all routes, including later ones, to those of a node that is being drained.
func (t *table) drain() []pathChange {
	t.drained = true
	all := make(map[netip.Prefix][]Route, len(t.byPrefix))
	for prefix, ad := range t.byPrefix {
		all[prefix] = ad.routes
	}
	return t.change(all)
}

// advertisement returns the advertisement with these routes. It adds a missing one.
func (t *table) advertisement(routes []Route) *advertisement {
	if t.drained {
		routes = slices.Clone(routes)
		for i, r := range routes {
			routes[i] = r.Leaving()
		}
	}
	for _, ad := range t.advertisements {
		if slices.EqualFunc(ad.routes, routes, Route.Equal) {
			return ad
		}
	}
	t.lastID++
	ad := &advertisement{id: t.lastID, routes: routes, prefixes: map[v1beta1.IPFamily]int{}}
	t.advertisements = append(t.advertisements, ad)
	return ad
}

// removeUnused removes the advertisements that no prefix uses, and reports whether there were any.
func (t *table) removeUnused() bool {
	before := len(t.advertisements)
	t.advertisements = slices.DeleteFunc(t.advertisements, func(ad *advertisement) bool {
		return ad.prefixes[v1beta1.IPv4]+ad.prefixes[v1beta1.IPv6] == 0
	})
	return len(t.advertisements) < before
}

func comparePrefixes(x, y pathChange) int { return x.prefix.Compare(y.prefix) }

func comparePeers(x, y Peer) int { return strings.Compare(x.Name, y.Name) }
