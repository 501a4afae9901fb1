package service

import (
	"bytes"
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// FieldManager is the field manager of the controller's writes.
const FieldManager = "herald-controller"

// Origin is where an address of a Service comes from.
type Origin uint8

const (
	// Foreign means that another client wrote the address.
	Foreign Origin = iota
	// Virtual means that Herald assigned the address, from a list or a DHCP lease. Speakers announce it.
	Virtual
	// OnNode means that a node has the address, and Herald assigned ports there. It must never be announced.
	OnNode
)

// WhyLost returns the usual reason why a Service loses such an address, as the rest of a sentence about the address.
func (o Origin) WhyLost() string {
	if o == OnNode {
		return "is removed: its node no longer serves the Service"
	}
	return "is released: the Service no longer requests it"
}

// Held is an address of a Service, and the pool that it was assigned from, if any.
type Held struct {
	Addr   netip.Addr
	Pool   string
	Origin Origin
}

// Addresses are the addresses of a Service.
type Addresses []Held

// From returns the addresses with one of these origins, or nil.
func (all Addresses) From(origins ...Origin) (some Addresses) {
	for _, h := range all {
		if slices.Contains(origins, h.Origin) {
			some = append(some, h)
		}
	}
	return some
}

// Assigned returns the addresses that Herald assigned, or nil.
func (all Addresses) Assigned() Addresses { return all.From(Virtual, OnNode) }

// Index returns the position of an address, or -1.
func (all Addresses) Index(addr netip.Addr) int {
	return slices.IndexFunc(all, func(h Held) bool { return h.Addr == addr })
}

// Has reports whether an address is one of them.
func (all Addresses) Has(addr netip.Addr) bool { return all.Index(addr) >= 0 }

// Addrs returns the addresses without their pools and origins.
func (all Addresses) Addrs() (addrs []netip.Addr) {
	for _, h := range all {
		addrs = append(addrs, h.Addr)
	}
	return addrs
}

// AddressesOf returns the addresses in a Service's status. It ignores host names.
//
// ConditionAllocated decides their origin. Like the addresses it is part of the status, which does not change when users
// apply a Service from a file. Annotations do.
func AddressesOf(svc *corev1.Service) Addresses { return allocationOf(svc).shownBy(svc) }

// shownBy returns the addresses in the status of the Service that has this allocation.
func (a Allocation) shownBy(svc *corev1.Service) (all Addresses) {
	others := Foreign
	if a.Replaced && IngressManager(svc) == FieldManager {
		// No other client has replaced anything: an earlier release could not read the clause alsoUsesNodes.
		others = OnNode
	}
	for _, ingress := range svc.Status.LoadBalancer.Ingress {
		addr, err := netip.ParseAddr(ingress.IP)
		if err != nil {
			continue
		}
		h := Held{Addr: addr.Unmap(), Origin: others}
		if i := a.Addresses.Index(h.Addr); i >= 0 {
			h = a.Addresses[i]
		}
		all = append(all, h)
	}
	return all
}

// allocationOf returns what Herald has recorded in a Service's ConditionAllocated, or else in its annotations.
func allocationOf(svc *corev1.Service) Allocation {
	if c := Condition(svc); c != nil && c.Message != "" {
		return parseAllocation(c)
	}
	if who := IngressManager(svc); who != "" && who != FieldManager {
		return Allocation{}
	}
	return Allocation{Addresses: inAnnotations(svc)}
}

// inAnnotations returns the addresses that Herald assigned according to the annotations. If they contain no list of addresses,
// those in the status count.
func inAnnotations(svc *corev1.Service) (all Addresses) {
	names, known := svc.Annotations[AnnotationPool]
	list, listed := svc.Annotations[AnnotationAllocated]
	if !known && !listed {
		return nil
	}
	texts, pools := strings.Split(list, ","), strings.Split(names, ",")
	if !listed {
		texts = nil
		for _, ingress := range svc.Status.LoadBalancer.Ingress {
			texts = append(texts, ingress.IP)
		}
	}
	for i, text := range texts {
		a, err := netip.ParseAddr(strings.TrimSpace(text))
		if err != nil {
			continue
		}
		h := Held{Addr: a.Unmap(), Origin: Virtual}
		if len(pools) == 1 {
			h.Pool = pools[0]
		} else if i < len(pools) {
			h.Pool = pools[i]
		}
		all = append(all, h)
	}
	return all
}

// IngressManager returns the field manager of the last client that wrote a Service's addresses, or an empty text. It needs the
// managed fields, or what TrimManagers keeps of them.
func IngressManager(svc *corev1.Service) string {
	for _, m := range svc.ManagedFields {
		if m.Subresource == "status" && (m.FieldsV1 == nil || bytes.Contains(m.FieldsV1.GetRawBytes(), []byte(`"f:ingress"`))) {
			return m.Manager
		}
	}
	return ""
}

// TrimManagers removes all managed fields, which use most of the memory, except the client that wrote the addresses.
func TrimManagers(svc *corev1.Service) {
	who := IngressManager(svc)
	if svc.ManagedFields = nil; who != "" {
		svc.ManagedFields = []metav1.ManagedFieldsEntry{{Subresource: "status", Manager: who}}
	}
}
