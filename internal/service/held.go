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

// HeldBy returns the addresses in a Service's status. It ignores host names, and those of OnNodes.
//
// ConditionAllocated decides which of them Herald assigned. Like the addresses it is part of the status, which does not change
// when users apply a Service from a file. Annotations do.
func HeldBy(svc *corev1.Service) []Held {
	given, onNodes := Given(svc), OnNodes(svc)
	var held []Held
	for _, ingress := range svc.Status.LoadBalancer.Ingress {
		a, err := netip.ParseAddr(ingress.IP)
		if err != nil {
			continue
		}
		h := Held{Addr: a.Unmap()}
		if slices.ContainsFunc(onNodes, func(n Held) bool { return n.Addr == h.Addr }) {
			continue
		}
		if i := slices.IndexFunc(given, func(g Held) bool { return g.Addr == h.Addr }); i >= 0 {
			h = given[i]
		}
		held = append(held, h)
	}
	return held
}

// OnNodes returns the addresses of nodes that Herald lets a Service use, or nil. They all have the same pool.
func OnNodes(svc *corev1.Service) []Held {
	if c := Condition(svc); c == nil || !strings.HasPrefix(c.Message, usesNodes) {
		return nil // as nearly always
	}
	return AllocationOf(svc).OnNodes
}

// Listed returns the addresses of HeldBy and OnNodes.
func Listed(svc *corev1.Service) []Held { return append(HeldBy(svc), OnNodes(svc)...) }

// GivenTo returns the addresses in a Service's status that Herald assigned.
func GivenTo(svc *corev1.Service) []Held {
	return slices.DeleteFunc(HeldBy(svc), func(h Held) bool { return !h.Given })
}

// Given returns the addresses that Herald assigned, even if the status no longer contains them.
func Given(svc *corev1.Service) []Held {
	if c := Condition(svc); c != nil && c.Message != "" {
		return AllocationOf(svc).Addresses
	}
	if who := IngressManager(svc); who != "" && who != FieldManager {
		return nil
	}
	return inAnnotations(svc)
}

// inAnnotations returns the addresses that Herald assigned according to the annotations. If they contain no list of addresses,
// those in the status count.
func inAnnotations(svc *corev1.Service) (all []Held) {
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
		h := Held{Addr: a.Unmap(), Given: true}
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
