package nft

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"heraldlb.io/herald/internal/netfilter"
	"heraldlb.io/herald/internal/steering"
	"heraldlb.io/herald/internal/steering/rules"
)

// tryExpressions adds to k which expressions the kernel has.
func tryExpressions(k rules.Kernel) (rules.Kernel, error) {
	err := netfilter.Try(rules.TryCopy(k))
	if errors.Is(err, unix.ENOENT) && !k.TEE {
		withTEE := k
		withTEE.TEE = true
		if err = netfilter.Try(rules.TryCopy(withTEE)); err == nil {
			k = withTEE
		}
	}
	if err != nil {
		return k, fmt.Errorf("nftables cannot copy packets (kernel options NFT_DUP_IPV4, or NFT_COMPAT and NETFILTER_XT_TARGET_TEE): %w",
			err)
	}
	k.NoRandom = netfilter.Try(rules.TryRandom()) != nil
	return k, nil
}

// withInterfaces adds to k the interfaces of the links and of the default routes.
func withInterfaces(k rules.Kernel, links []steering.Link) (rules.Kernel, error) {
	all, err := net.Interfaces()
	if err != nil {
		return k, fmt.Errorf("list interfaces: %w", err)
	}
	uplinks := defaultRoutes()
	k.Interfaces, k.Uplinks = map[string]int{}, nil
	for _, i := range all {
		isUplink := slices.Contains(uplinks, i.Index)
		if isUplink {
			k.Uplinks = append(k.Uplinks, i.Name)
		}
		if isUplink || slices.ContainsFunc(links, func(l steering.Link) bool { return l.Interface == i.Name }) {
			k.Interfaces[i.Name] = i.Index
		}
	}
	slices.Sort(k.Uplinks)
	return k, nil
}

// defaultRoutes returns the interfaces of the default routes, sorted.
func defaultRoutes() (out []int) {
	// Only a default route leads to these reserved addresses. Looking up one route is cheap, however many there are.
	for _, beyond := range []string{"240.0.0.1", "3fff::1"} {
		found, err := netlink.RouteGetWithOptions(netip.MustParseAddr(beyond).AsSlice(), &netlink.RouteGetOptions{FIBMatch: true})
		if err != nil {
			continue // this family has no default route
		}
		for _, r := range found {
			out = append(out, r.LinkIndex)
			for _, hop := range r.MultiPath {
				out = append(out, hop.LinkIndex)
			}
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}
