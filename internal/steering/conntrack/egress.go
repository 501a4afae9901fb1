package conntrack

import (
	"errors"
	"maps"
	"net/netip"
	"slices"

	"golang.org/x/sys/unix"

	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/steering"
)

// TranslateAgain removes entries of the kernel's table for packets of pods that have another source than new ones would have. The next packet
// then gets the right one. TCP connections keep their source, because a change would break them. before is the
// zero Table if this process has just started.
func TranslateAgain(before, now steering.Table) error {
	if !changesSources(before.Egress, now.Egress) {
		return nil
	}
	external := func(addr netip.Addr) bool {
		_, was := before.Egress.Addresses[addr]
		_, is := now.Egress.Addresses[addr]
		return was || is
	}
	var wrong [][]byte
	err := entries(false, func(e entry, raw []byte) {
		pod, source := e.from.Addr(), e.source.Addr()
		exit, leaves := now.Egress.Pods[pod]
		was, did := before.Egress.Pods[pod]
		if e.protocol == unix.IPPROTO_TCP || !leaves && !did || e.server.Addr() != e.to.Addr() { // the latter is a connection to a Service of the cluster
			return
		}
		right := leaves && source == exit.Address && (e.source.Port() == 0 || now.Holds(e.source.Port()) && !now.Egress.IsServicePort(e.source))
		if port, keeps := now.Egress.Servers[e.from]; keeps && e.protocol == unix.IPPROTO_UDP {
			right = e.source == netip.AddrPortFrom(exit.Address, port)
		}
		excepted := did && !slices.Equal(before.Egress.Addresses[exit.Address], now.Egress.Addresses[exit.Address])
		if excepted || !right && (external(source) || leaves != did || exit != was) {
			wrong = append(wrong, slices.Clone(raw))
		}
	})
	return errors.Join(err, forget(wrong))
}

// changesSources reports whether packets of this node's pods can have another source than before. To find out which ones do, the kernel's whole table is
// read. What changes for other nodes must not cause that, because in a large cluster there is always something.
func changesSources(before, now steering.Egress) bool {
	if !maps.Equal(before.Pods, now.Pods) || !maps.Equal(before.Servers, now.Servers) {
		return true
	}
	for _, exit := range now.Pods {
		if at := exit.Address; !slices.Equal(before.Addresses[at], now.Addresses[at]) || !slices.Equal(before.Ports[at], now.Ports[at]) {
			return true
		}
	}
	return false
}

// PortUse returns how connections of this node's pods use its source ports. It reads the kernel's whole table, which takes time if that is large.
func PortUse(t steering.Table) (out steering.PortUse, err error) {
	first, last := steering.PortsIn(0)
	perRange := int(last - first + 1)
	out.Ports, out.Elsewhere = t.Egress.Open.Len()*perRange, &network.PortRanges{}
	type use struct {
		from     netip.Addr
		to       netip.AddrPort
		protocol uint8
	}
	used := map[use]int{}
	err = entries(false, func(e entry, _ []byte) {
		_, external := t.Egress.Addresses[e.source.Addr()]
		if external && e.from.Addr() != e.source.Addr() && e.source.Port() != 0 && !t.Egress.IsServicePort(e.source) {
			used[use{e.source.Addr(), e.to, e.protocol}]++
			if r := steering.RangeOf(e.source.Port()); !t.Egress.Open.Has(r) {
				out.Elsewhere.Add(r)
			}
		}
	})
	var busiest netip.Addr
	for u, n := range used {
		if n > out.Used {
			out.Used, out.Destination, busiest = n, u.to.String(), u.from
		}
	}
	if open := t.Egress.OpenAt(busiest).Len(); open > 0 {
		out.Ports = open * perRange
	}
	return out, err
}
