package netmon

import (
	"net"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
)

// defaultRoutes asks the kernel for the route to a reserved address, to which only a default route leads. Looking up one route is
// cheap, however many there are.
func defaultRoutes(v4 bool, options netlink.RouteGetOptions) []netlink.Route {
	beyond := net.IPv4(240, 0, 0, 1)
	if !v4 {
		beyond = net.ParseIP("3fff::1")
	}
	routes, _ := netlink.RouteGetWithOptions(beyond, &options) // fails without a route
	return routes
}

// Gateway returns the default router of an interface, or the zero Addr if the interface has no default route.
func Gateway(index int, v4 bool) netip.Addr {
	routes := defaultRoutes(v4, netlink.RouteGetOptions{OifIndex: index})
	if len(routes) == 0 {
		return netip.Addr{}
	}
	gw, _ := netip.AddrFromSlice(routes[0].Gw)
	return gw.Unmap()
}

// Uplinks returns the names of the interfaces by which packets of an IP version leave for distant hosts, sorted. These are
// several if the default route has several next hops, and none if there is no such route.
func Uplinks(v4 bool) (names []string) {
	for _, r := range defaultRoutes(v4, netlink.RouteGetOptions{FIBMatch: true}) {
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
