package netmon

import (
	"net"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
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

// Gateways returns the gateways of the default route of an IP version, sorted. These are several if the route has
// several next hops. If through names an interface, only routes and next hops there count. A link-local IPv6 address
// has its interface as zone. Gateways of the other IP version and those on links that are down are omitted.
func Gateways(v4 bool, through string) (gateways []netip.Addr) {
	for _, r := range defaultRoutes(v4, netlink.RouteGetOptions{FIBMatch: true, Oif: through}) {
		for _, hop := range append(r.MultiPath, &netlink.NexthopInfo{LinkIndex: r.LinkIndex, Gw: r.Gw}) {
			gateway, ok := netip.AddrFromSlice(hop.Gw)
			if !ok || hop.Flags&(unix.RTNH_F_DEAD|unix.RTNH_F_LINKDOWN) != 0 {
				continue
			}
			link, err := netlink.LinkByIndex(hop.LinkIndex)
			if err != nil || through != "" && link.Attrs().Name != through {
				continue
			}
			if gateway = gateway.Unmap(); gateway.IsLinkLocalUnicast() {
				gateway = gateway.WithZone(link.Attrs().Name) // IPv4 addresses take none
			}
			gateways = append(gateways, gateway)
		}
	}
	slices.SortFunc(gateways, netip.Addr.Compare)
	return gateways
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
