package controller

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"heraldlb.io/herald/internal/ipam"
	"heraldlb.io/herald/internal/kube"
	"heraldlb.io/herald/internal/service"
)

// checkForeign decides about the addresses in a Service's status that another client wrote. If Herald has not served the Service
// yet and the addresses are free in pools, it adopts them, which is how clusters migrate to Herald. An address that another of our
// Services holds is replaced. Any other address belongs to another load balancer: then all of them stay, and Herald assigns none,
// because both would announce the Service. The exception are addresses that ServiceLB left: see abandoned.
func (b *state) checkForeign(e *serviceState) {
	had := len(e.foreign) == 0 && len(e.req.Recorded.Addresses) > 0 // only Herald removes this condition
	e.foreign = nil
	if e.leaving || b.abandoned(e.svc) {
		var left []string // the Service has its ports there for as long as it shows them
		for _, h := range e.req.Held.From(service.Foreign) {
			left = append(left, h.Addr.String())
		}
		b.setUses(e.svc, left)
		return
	}
	for _, ingress := range e.svc.Status.LoadBalancer.Ingress {
		if _, err := netip.ParseAddr(ingress.IP); err != nil {
			e.foreign = append(e.foreign, cmp.Or(ingress.Hostname, ingress.IP))
		}
	}
	foreign, served := e.req, e.wasServed()
	foreign.Held = e.req.Held.From(service.Foreign)
	replaced := served && len(foreign.Held) > 0 && !slices.ContainsFunc(foreign.Held, func(h service.Held) bool { return len(b.alloc.Holders(h.Addr)) > 0 })
	var refused []ipam.Unseated
	if !replaced {
		refused = b.alloc.Seat(foreign)
	}
	if len(e.foreign) > 0 || replaced || slices.ContainsFunc(refused, func(u ipam.Unseated) bool { return u.Reason != ipam.AddressInUse && u.Reason != ipam.ExtraAddress }) {
		for _, h := range foreign.Held {
			b.alloc.ReleaseAddress(e.key, h.Addr)
			e.foreign = append(e.foreign, h.Addr.String())
		}
		refused = nil
	}
	for _, u := range refused {
		if u.Reason == ipam.AddressInUse {
			e.note(eventAddressConflict, "%v is already held by Service %s: assigning another address if one is free", u.Held.Addr, u.Holder)
		} else if !served {
			b.replaceWithForeign(e, u.Held)
		}
	}
	b.setUses(e.svc, e.foreign)
	if had && len(e.foreign) > 0 {
		b.replaced = append(b.replaced, e)
	}
}

// abandoned reports whether ServiceLB, the load balancer of k3s, wrote a Service's addresses and has been disabled since. These are
// addresses of nodes, which no pool can contain, so Herald replaces them as soon as it has others.
func (b *state) abandoned(svc *corev1.Service) bool {
	return service.FromServiceLB(svc) && len(b.k3sServers) > 0 && !slices.Contains(slices.Collect(maps.Values(b.k3sServers)), true)
}

// updateServiceLB sets whether a Node can run ServiceLB, and decides again about the Services that it served.
func (b *state) updateServiceLB(n *corev1.Node) {
	runs, server := service.RunsServiceLB(n)
	if had, known := b.k3sServers[n.Name]; known == server && had == runs {
		return
	}
	delete(b.k3sServers, n.Name)
	if server {
		b.k3sServers[n.Name] = runs
	}
	var all []*serviceState
	for _, e := range b.services {
		if service.FromServiceLB(e.svc) {
			b.checkForeign(e)
			all = append(all, e)
		}
	}
	b.allocateAll(all)
}

// mustFinalize reports whether a Service cannot be deleted because a load balancer that no longer serves it has left a finalizer. A
// controller that still runs cleans up without the finalizer, too.
func (b *state) mustFinalize(e *serviceState) bool {
	svc := e.svc
	return svc.DeletionTimestamp != nil && slices.Contains(svc.Finalizers, service.CleanupFinalizer) && service.OfClass(svc, b.class) &&
		(e.showsOurs() || b.abandoned(svc))
}

// replaceWithForeign adopts an address that another client wrote in place of Herald's. If the status shows both, Herald's stays.
func (b *state) replaceWithForeign(e *serviceState, theirs service.Held) {
	for _, l := range b.alloc.Held(e.key) {
		if service.FamilyOf(l.Addr) == service.FamilyOf(theirs.Addr) && !e.shows(l.Addr) {
			b.alloc.ReleaseAddress(e.key, l.Addr)
		}
	}
	req := e.req
	req.Held = []service.Held{theirs}
	b.alloc.Seat(req)
}

// wasServed reports whether Herald has assigned addresses to a Service, even if another client has replaced them since.
func (e *serviceState) wasServed() bool {
	return len(e.req.Recorded.Addresses) > 0 || e.req.Recorded.Replaced
}

// servedByOther returns the refusal for a Service whose addresses another client wrote.
func (b *state) servedByOther(e *serviceState) *service.Refusal {
	remedy := fmt.Sprintf("stop the other load balancer and clear status.loadBalancer: "+
		`kubectl -n %s patch service %s --subresource=status --type=merge -p '{"status":{"loadBalancer":null}}'`, e.key.Namespace, e.key.Name)
	if service.FromServiceLB(e.svc) && len(b.k3sServers) > 0 {
		remedy = "start each server of k3s with --disable=servicelb"
	}
	return service.RefuseServedByOther(e.foreign, writerOf(e.svc), e.wasServed(), remedy)
}

// writerOf returns the name of the client that wrote the addresses in a Service's status.
func writerOf(svc *corev1.Service) string {
	if who := service.IngressManager(svc); who != "" && !kube.WroteIngress(svc) {
		return who
	}
	return "another client"
}
