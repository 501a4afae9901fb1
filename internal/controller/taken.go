package controller

import (
	"net/netip"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/ipam"
	"heraldlb.io/herald/internal/reports"
)

// maxReplaced limits how often a Service gets another address because a host has the one before. If there are more, something answers for all
// addresses, and the next one would be no better.
const maxReplaced = 3

// outsideHost is who uses an address that was replaced.
const outsideHost = "a host outside the cluster"

// freshAddress is an address that Herald has chosen for a Service, and its first owner.
type freshAddress struct {
	addr  netip.Addr
	owner string // a node; empty if there was none
	since time.Time
}

// probing is how soon after a node's first report about an address its next one can say that a host had the address first. The probes take
// 300 ms, and the reports of a busy speaker seconds.
const probing = 5 * time.Second

// unknown reports whether clients cannot know the address, because its first owner found another host there and never announced it.
func (f freshAddress) unknown(conflict reports.Announcement) bool {
	return f.owner == "" || f.owner == conflict.Slice.NodeName && conflict.Since.Sub(f.since) < probing
}

// announcedByOthers reports whether another node announces the address of a conflict. Clients can then know it, whatever the node with
// the conflict says about the time.
func announcedByOthers(conflict reports.Announcement, all []reports.Announcement) bool {
	return slices.ContainsFunc(all, func(a reports.Announcement) bool {
		announces := a.Role == v1beta1.RoleOwner && a.State != reports.Gone
		return announces && a.Address == conflict.Address && a.Slice.NodeName != conflict.Slice.NodeName
	})
}

// replaceTaken gives a Service another address if a host outside the cluster had a fresh one first. Requested addresses stay, and those that the
// Service has from another load balancer. Until another controller leads, a Service only gets the address again if it requests it. replaceTaken
// reports whether the Service has other addresses now.
func (b *state) replaceTaken(e *serviceState, all []reports.Announcement) bool {
	for _, a := range all {
		for i := range e.fresh {
			if f := &e.fresh[i]; a.Role != v1beta1.RoleNone && f.owner == "" && f.addr.String() == a.Address {
				f.owner, f.since = a.Slice.NodeName, a.Since.Time
			}
		}
	}
	for _, a := range all {
		addr, err := netip.ParseAddr(a.Address)
		if err != nil || a.State != reports.Current || a.Role != v1beta1.RoleNone || a.Reason != v1beta1.ReasonAddressConflict || e.replaced == maxReplaced ||
			!slices.ContainsFunc(e.fresh, func(f freshAddress) bool { return f.addr == addr && f.unknown(a) }) || e.requests(addr) || !slices.Equal(b.alloc.Holders(addr), []types.NamespacedName{e.key}) {
			continue
		}
		if announcedByOthers(a, all) {
			continue
		}
		e.replaced++
		before := e.addresses
		b.setUser(ipam.User{ID: "host/" + a.Address, Name: outsideHost, OnRequest: true}, []string{a.Address})
		if slices.ContainsFunc(b.parts, func(p part) bool { return p.replaces(addr) }) {
			e.fresh = slices.DeleteFunc(e.fresh, func(f freshAddress) bool { return f.addr == addr }) // once is enough
			b.markChanged(e.key)
			return false
		}
		b.alloc.ReleaseAddress(e.key, addr)
		if b.allocate(e); len(e.addresses) < len(before) { // there is no other one
			b.keepAddresses(e)
			b.allocate(e)
			return false
		}
		e.note(eventAddressConflict, "%v is used by a host outside the cluster: assigned another address before any node announced it", addr)
		return true
	}
	return false
}

// requests reports whether a Service requests this address, or its host part.
func (e *serviceState) requests(addr netip.Addr) bool {
	return slices.Contains(e.req.Addresses, addr) || addr.Is6() && slices.Contains(e.req.Addresses, config.HostPart(addr))
}
