package network

import (
	"slices"

	"heraldlb.io/herald/internal/config"
)

// Route says how a prefix is advertised to BGP peers.
type Route struct {
	// Peers are the names of the peers; nil means all, including later ones.
	Peers []string

	config.Attributes
	Communities config.Communities
}

// Equal reports whether two routes have the same peers and attributes.
func (r Route) Equal(o Route) bool {
	return (r.Peers == nil) == (o.Peers == nil) && slices.Equal(r.Peers, o.Peers) && r.Attributes == o.Attributes && r.Communities.Equal(o.Communities)
}

// gracefulShutdown asks routers to prefer other routes (RFC 8326).
const gracefulShutdown = 0xffff0000

// Leaving returns the route of a node that may stop soon, so that routers prefer others. Some ignore the community unless they
// are configured for it, but all prefer a shorter AS path.
func (r Route) Leaving() Route {
	r.LocalPref = config.Optional{Set: true} // the lowest
	r.Prepend++
	r.Communities.Add(config.Communities{Standard: []uint32{gracefulShutdown}})
	return r
}
