package controller

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/ipam"
	"heraldlb.io/herald/internal/kube"
	"heraldlb.io/herald/internal/reports"
	"heraldlb.io/herald/internal/service"
)

// state contains what the controller knows and has decided about Services, including decisions that the API server does not
// show yet. It is pure: it writes nothing and reads no clock. Its methods add to changed each Service whose status may need a
// write.
//
// An address returns to its pool only when the API server no longer shows it on its Service, so no two Services ever show the
// same address. Addresses that another client wrote to a Service stay: see checkForeign.
type state struct {
	class       string // see service.Of
	hasSpeakers bool   // speakers report announcements, so Services have the condition service.ConditionAnnounced
	alloc       *ipam.Allocator
	parts       []part
	services    map[types.NamespacedName]*serviceState
	changed     []types.NamespacedName
	unreviewed  map[types.NamespacedName]bool // changed since the last call of updateParts
	// users are the Services with addresses that Herald did not assign: see setUses.
	users map[types.NamespacedName]bool
	// networks are the subnets in which nodes are or were.
	networks map[netip.Prefix]bool
	subnets  reports.KnownSubnets // from which networks come, if there are speakers
	// k3sServers are the Nodes that are servers of k3s, and whether each can run ServiceLB.
	k3sServers map[string]bool
	// replaced are the Services whose addresses another client has just replaced. recordReplaced clears it.
	replaced []*serviceState
	// endpoints returns those of a Service. It is nil until a part needs them and they have been read.
	endpoints func(types.NamespacedName) []cluster.Endpoints
}

func newState(class string) *state {
	b := &state{
		class: class, alloc: ipam.New(), services: map[types.NamespacedName]*serviceState{}, unreviewed: map[types.NamespacedName]bool{},
		users: map[types.NamespacedName]bool{}, networks: map[netip.Prefix]bool{}, k3sServers: map[string]bool{},
	}
	b.parts = newParts(b)
	return b
}

// read fills a new state that has its pools: first with the addresses that others use, then with the Services.
func (b *state) read(f facts, namespaces []*corev1.Namespace, apiServers []netip.Addr) {
	for _, n := range f.nodes {
		b.updateNode(n)
	}
	b.updateSpeakers(f.speakers)
	b.readSubnets(f)
	b.updateAPIServers(apiServers)
	for _, ns := range namespaces {
		b.updateNamespace(ns.Name, ns.Labels)
	}
	b.start(f.services(), f.now)
}

// start adds the Services that exist when the controller starts. All of them keep the addresses that they have before any gets
// a new one. If two may no longer share an address, the one that was edited last caused that, so it comes last and loses the
// address.
func (b *state) start(services []*corev1.Service, now time.Time) {
	services = slices.Clone(services)
	slices.SortFunc(services, older)
	var all []*serviceState
	for _, svc := range services {
		if e := b.addService(svc, now); e != nil {
			all = append(all, e)
		}
		b.setUses(svc, nil)
	}
	seated := slices.Clone(all)
	slices.SortStableFunc(seated, func(x, y *serviceState) int { return kube.Edited(x.svc).Compare(kube.Edited(y.svc)) })
	for _, e := range seated {
		b.keepAddresses(e)
	}
	for _, e := range all {
		b.checkForeign(e)
	}
	b.allocateAll(all)
}

// allocateAll allocates addresses to Services in the order in which waiting Services are served.
func (b *state) allocateAll(all []*serviceState) {
	slices.SortFunc(all, func(x, y *serviceState) int { return ipam.Before(&x.req, &y.req) })
	for _, e := range all {
		b.allocate(e)
		b.releaseUnwanted(e)
	}
	b.allocateWaiting()
}

// update applies a version of a Service from the informer or a write's response. Versions older than the known one are ignored,
// because the informer's cache may be stale.
func (b *state) update(svc *corev1.Service, now time.Time) {
	e := b.services[keyOf(svc)]
	switch {
	case e != nil && kube.Newer(e.svc, svc):
		return
	case e != nil && e.svc.UID != svc.UID: // it was deleted, and a new one has the same name
		b.forget(e)
		e = nil
	}
	if e == nil {
		if e = b.addService(svc, now); e == nil {
			b.setUses(svc, nil)
			b.allocateWaiting()
			return
		}
	} else if b.refresh(e, svc); e.leaving && len(b.alloc.Held(e.key)) == 0 && !b.hasOurStatus(e) {
		b.forget(e) // another Herald has replaced our status
		b.setUses(svc, nil)
		b.allocateWaiting()
		return
	}
	b.keepAddresses(e)
	b.checkForeign(e)
	b.allocate(e)
	b.releaseUnwanted(e)
	b.allocateWaiting()
}

// refresh applies a newer version of a Service.
func (b *state) refresh(e *serviceState, svc *corev1.Service) {
	was := e.leaving
	e.svc, e.staleSince = svc, time.Time{}
	req, ours := service.Of(svc, b.class)
	e.req, e.leaving = req, !ours
	if was || ours {
		return
	}
	why := "the Service no longer has type LoadBalancer and Herald's class"
	if svc.DeletionTimestamp != nil {
		why = "the Service is being deleted"
	}
	for _, l := range b.alloc.Held(e.key) {
		e.note(eventAddressReleased, "%v is released: "+why, l.Addr)
	}
}

// addService adds a Service that Herald serves, or one that still has the status that Herald wrote. It returns nil for any other
// Service.
func (b *state) addService(svc *corev1.Service, now time.Time) *serviceState {
	req, ours := service.Of(svc, b.class)
	e := &serviceState{key: req.Key, svc: svc, req: req, addresses: req.Held.Assigned(), leaving: !ours}
	if !ours && !b.hasOurStatus(e) {
		return nil
	}
	if b.hasSpeakers { // until they report a change
		e.reported = reported{service.Announced(svc), service.Reachable(svc)}
	}
	if len(req.Held) == 0 {
		e.since = now
	}
	b.services[e.key] = e
	return e
}

// hasOurStatus reports whether a Service that is not ours still has the status that a controller of this class wrote. A Service
// of another class may belong to another Herald, unless its condition lists addresses of Herald and its ingress was written by
// another client. A Service that waits for its last finalizer counts too.
func (b *state) hasOurStatus(e *serviceState) bool {
	switch svc := e.svc; {
	case b.mustFinalize(e):
		return true
	case !service.Marked(svc):
		return false
	case svc.Spec.Type != corev1.ServiceTypeLoadBalancer || service.OfClass(svc, b.class):
		return true
	default:
		return len(e.req.Recorded.Addresses) > 0 && service.IngressManager(svc) != "" && !kube.WroteIngress(svc)
	}
}

// keepAddresses lets a Service keep the addresses in its status that Herald assigned.
func (b *state) keepAddresses(e *serviceState) {
	if len(e.req.Held) == 0 {
		return
	}
	req := e.req
	req.Held = req.Held.Assigned()
	for _, u := range b.alloc.Seat(req) {
		switch u.Reason {
		case ipam.AddressInUse:
			e.note(eventAddressConflict, "%v is already held by Service %s: assigning another address if one is free", u.Held.Addr, u.Holder)
		case ipam.AddressUsed:
			e.note(eventAddressConflict, "%v is already used by %s: assigning another address if one is free", u.Held.Addr, u.User)
		case ipam.PoolGone:
			e.note(eventAddressReleased, "%v is withdrawn: it is not in any IPAddressPool", u.Held.Addr)
		}
	}
}

// allocate assigns the available addresses that a Service requests, and lets it wait for the others.
func (b *state) allocate(e *serviceState) {
	b.markChanged(e.key)
	switch {
	case e.leaving:
		b.alloc.Cancel(e.key)
		e.setResult(ipam.Result{})
	case len(e.foreign) > 0:
		b.alloc.Cancel(e.key)
		for _, l := range b.alloc.Held(e.key) {
			if !e.shows(l.Addr) {
				b.alloc.ReleaseAddress(e.key, l.Addr)
			}
		}
		e.setResult(ipam.Result{Addresses: b.alloc.Held(e.key), Refusal: b.servedByOther(e)})
	default:
		b.applyResult(e, b.alloc.Allocate(e.req))
	}
}

// applyResult applies the result of a Service's request.
func (b *state) applyResult(e *serviceState, r ipam.Result) {
	b.notePassed(e, r.Addresses)
	for _, p := range b.parts {
		r.Addresses = append(r.Addresses, p.keeps(e)...)
	}
	e.setResult(r)
}

// notePassed remembers why a new address is not from the pool that the Service would use first, such as that of its team.
func (b *state) notePassed(e *serviceState, addresses service.Addresses) {
	if len(e.req.Pools) > 0 || len(e.req.Addresses) > 0 {
		e.passed = ""
		return
	}
	for _, l := range addresses {
		if !slices.Contains(e.addresses, l) && !e.shows(l.Addr) {
			e.passed = b.alloc.PassedOver(e.req, l.Pool, service.FamilyOf(l.Addr))
		}
	}
}

// releaseUnwanted releases the addresses that a Service neither requests nor shows any more. It drops a leaving Service whose
// status is clean.
func (b *state) releaseUnwanted(e *serviceState) {
	unwanted := b.alloc.Unwanted(e.key)
	if e.leaving {
		unwanted = b.alloc.Held(e.key)
	}
	for _, l := range unwanted {
		if !e.shows(l.Addr) {
			b.alloc.ReleaseAddress(e.key, l.Addr)
		}
	}
	if e.leaving && hasStatus(e.svc, b.desired(e)) {
		b.forget(e)
		b.setUses(e.svc, nil)
	}
}

// deleteService removes a deleted Service.
func (b *state) deleteService(key types.NamespacedName) {
	if e := b.services[key]; e != nil {
		b.forget(e)
	}
	gone := &corev1.Service{}
	gone.Namespace, gone.Name = key.Namespace, key.Name
	b.setUses(gone, nil)
	b.allocateWaiting()
}

// restore applies a version that the API server returned although it is older than the known one: its database was restored.
func (b *state) restore(svc *corev1.Service, now time.Time) {
	if e := b.services[keyOf(svc)]; e != nil && e.svc.UID == svc.UID {
		e.svc = svc
	} else if e != nil {
		b.forget(e)
	}
	b.update(svc, now)
}

// forget removes a Service and releases its addresses.
func (b *state) forget(e *serviceState) {
	delete(b.services, e.key)
	e.addresses, e.refusal = nil, nil
	b.alloc.Release(e.key)
}

// allocateWaiting assigns free addresses to waiting Services, the oldest first.
func (b *state) allocateWaiting() {
	for {
		key, r, ok := b.alloc.Serve()
		if !ok {
			return
		}
		if e := b.services[key]; e != nil {
			b.applyResult(e, r)
			b.releaseUnwanted(e)
			b.markChanged(key)
		}
	}
}

// updateNamespace sets the labels of a namespace. They select the pools for its Services.
func (b *state) updateNamespace(name string, labels map[string]string) {
	b.alloc.SetNamespace(name, labels)
	b.allocateWaiting()
}

func (b *state) deleteNamespace(name string) {
	b.alloc.DeleteNamespace(name)
	b.allocateWaiting()
}

// updatePools replaces the pools. Services keep their addresses where possible. Then those that lack some get new ones.
func (b *state) updatePools(pools []config.Pool) {
	withdrawn := b.alloc.SetPools(pools)
	all := make([]*serviceState, 0, len(b.services))
	for _, e := range b.services {
		all = append(all, e)
	}
	slices.SortFunc(all, func(x, y *serviceState) int { return older(x.svc, y.svc) })
	for _, e := range all {
		for _, l := range withdrawn[e.key] {
			e.note(eventAddressReleased, "%v is withdrawn: IPAddressPool %s was deleted", l.Addr, l.Pool)
		}
		b.keepAddresses(e) // a Service keeps an address whose pool has returned
	}
	var outdated []*serviceState
	for _, e := range all {
		if b.checkForeign(e); b.alloc.IsOutdated(e.key) {
			outdated = append(outdated, e)
		}
	}
	b.allocateAll(outdated) // these keep their host parts, which others could get
	b.allocateWaiting()     // Services that were waiting come before those that have just lost an address
	b.allocateAll(all)
}

// desired returns the status that a Service should have.
func (b *state) desired(e *serviceState) kube.ServiceStatus {
	if e.leaving {
		// A Service of another class or type keeps its ingress, which belongs to another controller.
		return kube.ServiceStatus{OthersIngress: !service.OfClass(e.svc, b.class) || !e.showsOurs(), Finalize: b.mustFinalize(e)}
	}
	var pools []string
	for _, h := range e.addresses {
		pools = append(pools, h.Pool)
	}
	s := kube.ServiceStatus{
		Addresses: e.addresses.Addrs(), Pool: service.PoolAnnotation(pools),
		OthersIngress: len(e.foreign) > 0 || len(e.addresses) == 0 && b.abandoned(e.svc) && !e.showsOurs(),
	}
	add := func(c *metav1.Condition) {
		if c != nil && s.Condition(c.Type) == nil {
			s.Conditions = append(s.Conditions, *c)
		}
	}
	add(condition(e))
	for _, p := range b.parts {
		add(p.condition(e))
	}
	if len(e.addresses) > 0 {
		add(e.announced)
		add(e.reachable)
	}
	return s
}

// hasStatus reports whether a Service has this status.
func hasStatus(svc *corev1.Service, want kube.ServiceStatus) bool {
	patch, err := kube.ServicePatch(svc, want, time.Time{})
	return err == nil && patch == nil
}

func (b *state) markChanged(key types.NamespacedName) {
	b.changed, b.unreviewed[key] = append(b.changed, key), true
}

// takeChanged returns the Services that have changed since the last call.
func (b *state) takeChanged() []types.NamespacedName {
	out := b.changed
	b.changed = nil
	return out
}

func keyOf(svc *corev1.Service) types.NamespacedName {
	return types.NamespacedName{Namespace: svc.Namespace, Name: svc.Name}
}

// older orders Services by age, then by name, so that the order is the same at each start.
func older(x, y *corev1.Service) int {
	return cmp.Or(x.CreationTimestamp.Compare(y.CreationTimestamp.Time), cmp.Compare(x.Namespace, y.Namespace), cmp.Compare(x.Name, y.Name))
}
