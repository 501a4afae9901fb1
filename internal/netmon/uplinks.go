package netmon

import (
	"net"
	"slices"

	"github.com/vishvananda/netlink"
)

// beyond returns a reserved address, to which only a default route leads. Looking up one route is cheap, however many there are.
func beyond(v4 bool) net.IP {
	if v4 {
		return net.IPv4(240, 0, 0, 1)
	}
	return net.ParseIP("3fff::1")
}

// Uplinks returns the names of the interfaces by which packets of an IP version leave for distant hosts, sorted. These are
// several if the default route has several next hops, and none if there is no such route.
func Uplinks(v4 bool) (names []string) {
	routes, _ := netlink.RouteGetWithOptions(beyond(v4), &netlink.RouteGetOptions{FIBMatch: true}) // fails without a route
	for _, r := range routes {
		indices := []int{r.LinkIndex}
		for _, hop := range r.MultiPath {
			indices = append(indices, hop.LinkIndex)
		}
		for _, index := range indices {
			if link, err := netlink.LinkByIndex(index); err == nil { // otherwise, it has been removed
				names = append(names, link.Attrs().Name)
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// AllUplinks returns the Uplinks of both IP versions, sorted.
func AllUplinks() []string {
	names := append(Uplinks(true), Uplinks(false)...)
	slices.Sort(names)
	return slices.Compact(names)
}
