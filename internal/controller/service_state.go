package controller

import (
	"net/netip"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/internal/ipam"
	"heraldlb.io/herald/internal/service"
)

// serviceState is a Service that Herald serves, or one that still has the status that Herald wrote.
type serviceState struct {
	key       types.NamespacedName
	svc       *corev1.Service // the newest known version
	req       service.Request // what this version requests and shows
	since     time.Time       // when the controller first saw it without addresses; zero if it came with them
	addresses service.Addresses
	refusal   *service.Refusal
	// impaired means that the refusal is about addresses that it has.
	impaired bool
	// notes are events that the next write records.
	notes []event

	reported
	// unsettledSince is since when the reported conditions may be about to change; zero if they are settled.
	unsettledSince time.Time

	// fresh are addresses that Herald has chosen.
	fresh []freshAddress
	// replaced is how often it got another address because a host had the one before: see replaceTaken.
	replaced int
	// passed is why its last new address is from another pool than the preferred one: see notePassed.
	passed string
	// foreign are the addresses and host names in its status that another client wrote and that stay.
	foreign []string
	// staleSince is since when the informer has shown an older version than svc; zero if it does not.
	staleSince time.Time

	// leaving means that Herald no longer serves the Service. Its addresses are free when the status that Herald wrote is
	// removed.
	leaving bool
}

// reported are the desired conditions that depend on the speakers' reports, while the Service has addresses.
// Each is nil for no condition.
type reported struct {
	announced *metav1.Condition // service.ConditionAnnounced
	reachable *metav1.Condition // service.ConditionReachable
}

// setResult sets the addresses of a Service, and why it lacks others. Reports about earlier addresses no longer count.
func (e *serviceState) setResult(r ipam.Result) {
	if !slices.Equal(r.Addresses.Addrs(), e.addresses.Addrs()) {
		e.reachable, e.unsettledSince = nil, time.Time{}
		virtual := r.Addresses.From(service.Virtual)
		if !slices.Equal(virtual.Addrs(), e.addresses.From(service.Virtual).Addrs()) {
			e.announced = nil
		}
		for _, h := range virtual {
			if !e.addresses.Has(h.Addr) && !e.shows(h.Addr) {
				e.fresh = append(e.fresh, freshAddress{addr: h.Addr})
			}
		}
		e.fresh = slices.DeleteFunc(e.fresh, func(f freshAddress) bool { return !virtual.Has(f.addr) })
	}
	e.addresses, e.refusal, e.impaired = r.Addresses, r.Refusal, r.Impaired
}

// shows reports whether the status of the Service has an address.
func (e *serviceState) shows(addr netip.Addr) bool { return e.req.Held.Has(addr) }

// showsOurs reports whether it has addresses that Herald wrote.
func (e *serviceState) showsOurs() bool { return len(e.req.Held.Assigned()) > 0 }
