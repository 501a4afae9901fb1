package ipam

import (
	"cmp"
	"net/netip"
	"slices"

	"go4.org/netipx"

	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/service"
)

// resolve returns the requested addresses, with the prefix of a pool for each that is only a host part. The Service keeps an address with
// this host part while its pool has it. Otherwise pools that select the Service precede those for any Service, and of these, pools that
// follow the prefix of the nodes precede others. A host part stays as it is if no pool has it.
func (a *assignments) resolve(req *service.Request, h *holder) []netip.Addr {
	if !slices.ContainsFunc(req.Addresses, config.IsHostPart) {
		return req.Addresses
	}
	var out []netip.Addr
	for _, addr := range req.Addresses {
		if config.IsHostPart(addr) {
			addr = a.withHostPart(addr, req, h)
		}
		if !slices.Contains(out, addr) { // the request may also have it with its prefix
			out = append(out, addr)
		}
	}
	return out
}

func (a *assignments) withHostPart(host netip.Addr, req *service.Request, h *holder) netip.Addr {
	for _, t := range h.wanted(ipv6) {
		if config.HostPart(t.addr) == host && t.owner == t.pool && (req.Pool() == "" || req.Pool() == t.pool.Name) {
			return t.addr
		}
	}
	found, best := host, (*pool)(nil)
	for _, r := range a.pools.ranges[ipv6] {
		addr := within(r.IPRange, host)
		if addr.IsValid() && (req.Pool() == "" || req.Pool() == r.pool.Name) && (best == nil || a.compareForHost(req, r.pool, best) < 0) {
			found, best = addr, r.pool
		}
	}
	return found
}

// compareForHost compares two pools that have the requested host part.
func (a *assignments) compareForHost(req *service.Request, x, y *pool) int {
	rank := func(p *pool) (rank int) {
		selected, restricted := p.Selects(req.Key.Namespace, a.namespaces[req.Key.Namespace].labels, req.Labels)
		if restricted && !selected || p.Drain {
			return 4
		}
		if !selected {
			rank += 2
		}
		if !p.FollowsNodes() {
			rank++
		}
		return rank
	}
	return cmp.Or(rank(x)-rank(y), x.rank-y.rank)
}

// within returns the first address of a range with this host part, or the zero Addr.
func within(r netipx.IPRange, host netip.Addr) netip.Addr {
	addr := config.InPrefix(config.PrefixOfHost(r.From()), host)
	if addr.Less(r.From()) { // then the next prefix has it
		next := netipx.PrefixLastIP(config.PrefixOfHost(r.From())).Next()
		if !next.IsValid() {
			return next
		}
		addr = config.InPrefix(config.PrefixOfHost(next), host)
	}
	if r.To().Less(addr) {
		return netip.Addr{}
	}
	return addr
}
