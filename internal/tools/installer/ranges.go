package main

import (
	"net/netip"
	"slices"

	"go4.org/netipx"
	corev1 "k8s.io/api/core/v1"

	"heraldlb.io/herald/internal/cli/report"
)

// suggested is the number of addresses in a suggested range.
const suggested = 10

// suggestRanges returns a range for each IP family of the nodes, in the subnet that has most of them.
func suggestRanges(s *report.Snapshot, taken []netipx.IPRange) (ranges []string) {
	var ipv4, ipv6 []netip.Addr
	for _, addr := range nodeAddresses(s) {
		taken = append(taken, netipx.IPRangeFrom(addr, addr))
		if addr.Is4() {
			ipv4 = append(ipv4, addr)
		} else {
			ipv6 = append(ipv6, addr)
		}
	}
	subnets := reportedSubnets(s)
	for _, nodes := range [][]netip.Addr{ipv4, ipv6} {
		var best netip.Prefix
		members := map[netip.Prefix]int{}
		for _, addr := range nodes {
			subnet := subnetOf(addr, subnets)
			if members[subnet]++; members[subnet] > members[best] {
				best = subnet
			}
		}
		if r := rangeIn(best, taken); r.IsValid() {
			ranges = append(ranges, r.String())
		}
	}
	return ranges
}

func nodeAddresses(s *report.Snapshot) (all []netip.Addr) {
	for _, n := range s.Nodes {
		for _, a := range n.Status.Addresses {
			if addr, err := netip.ParseAddr(a.Address); err == nil && a.Type == corev1.NodeInternalIP {
				all = append(all, addr)
			}
		}
	}
	return all
}

func reportedSubnets(s *report.Snapshot) (all []netip.Prefix) {
	for _, speaker := range s.Speakers {
		for _, i := range speaker.Status.Interfaces {
			for _, text := range i.Subnets {
				if subnet, err := netip.ParsePrefix(text); err == nil {
					all = append(all, subnet.Masked())
				}
			}
		}
	}
	return all
}

// subnetOf returns the subnet of an address, or the part of a large one that is around the address. It assumes the
// usual size if no speaker has reported the subnet, as with a ConfigMap.
func subnetOf(addr netip.Addr, reported []netip.Prefix) netip.Prefix {
	bits := 64
	if addr.Is4() {
		bits = 24
	}
	if i := slices.IndexFunc(reported, func(p netip.Prefix) bool { return p.Contains(addr) }); i >= 0 {
		bits = max(bits, reported[i].Bits())
	}
	return netip.PrefixFrom(addr, bits).Masked()
}

// rangeIn returns addresses of a subnet that are not taken, or an invalid range. In IPv4, they are near its end, but not
// the last ones, which routers often have. In IPv6, they begin at ::1:0, far from those that people give to hosts.
func rangeIn(subnet netip.Prefix, taken []netipx.IPRange) netipx.IPRange {
	if !subnet.IsValid() {
		return netipx.IPRange{}
	}
	first := step(netipx.PrefixLastIP(subnet), -5-suggested)
	if subnet.Addr().Is6() {
		first = step(subnet.Addr(), 1<<16)
	}
	for ; subnet.Contains(step(first, -2)); first = step(first, -suggested) { // the first two are the network and a router
		if r := netipx.IPRangeFrom(first, step(first, suggested-1)); !slices.ContainsFunc(taken, r.Overlaps) {
			return r
		}
	}
	return netipx.IPRange{}
}

// step returns the address n after another one.
func step(a netip.Addr, n int) netip.Addr {
	for ; n > 0; n-- {
		a = a.Next()
	}
	for ; n < 0; n++ {
		a = a.Prev()
	}
	return a
}
