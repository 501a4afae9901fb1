package speaker

import (
	"net/netip"
	"slices"
	"strings"

	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/gossip"
)

// offer has the interfaces that this node reports in its health. Those on which an address can be announced come first. If not all fit into
// a gossip message, the last ones are left out; usually these are container bridges. They are not left out before, because a pool for their
// subnet may be added, and then the first node that reports such an interface would get all its addresses.
type offer struct {
	interfaces []gossip.Interface
	used       int // the number of those that come first

	// The input of the last update.
	config *config.Config
	given  []gossip.Interface
}

// update updates the offer. It returns at once if nothing changed.
func (o *offer) update(c *config.Config, all []gossip.Interface) {
	if o.config == c && (gossip.Health{Interfaces: o.given}).Equal(gossip.Health{Interfaces: all}) {
		return
	}
	*o = offer{config: c, given: all}
	var others []gossip.Interface
	for _, i := range all {
		if isUsed(c.L2Advertisements, c, i) {
			o.interfaces = append(o.interfaces, i)
		} else {
			others = append(others, i)
		}
	}
	o.used = len(o.interfaces)
	o.interfaces = append(o.interfaces, others...)
}

// isUsed reports whether an address can be announced on an interface: an advertisement names the interface, or selects a pool with
// addresses of its subnets.
func isUsed(advertisements []config.L2Advertisement, c *config.Config, i gossip.Interface) bool {
	return slices.ContainsFunc(advertisements, func(a config.L2Advertisement) bool {
		if a.Interfaces != nil {
			return a.NamesInterface(i.Name)
		}
		return slices.ContainsFunc(c.Pools, func(p config.Pool) bool {
			overlaps := func(subnet netip.Prefix) bool { return c.Overlaps(p, subnet) }
			return a.SelectsPool(p.Name) && slices.ContainsFunc(i.Subnets, overlaps)
		})
	})
}

// truncatedHealth says which part of this node's health does not fit into gossip messages; "" if all that matters does. told is what others receive.
func truncatedHealth(o offer, held []netip.Addr, told gossip.Health) string {
	var parts, names []string
	for _, i := range o.interfaces[:o.used] {
		if !slices.ContainsFunc(told.Interfaces, func(t gossip.Interface) bool { return t.Name == i.Name }) {
			names = append(names, i.Name)
		}
	}
	if len(names) > 0 {
		parts = append(parts, "no address is announced on these interfaces: "+strings.Join(names, ", "))
	}
	if len(told.Held) < len(held) {
		parts = append(parts, "other nodes do not know all addresses that hosts outside the cluster use")
	}
	if len(parts) == 0 {
		return ""
	}
	return "The node's state does not fit into gossip messages, so " + strings.Join(parts, "; and ")
}
