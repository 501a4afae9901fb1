package kube

import (
	"context"
	"encoding/json"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"heraldlb.io/herald/internal/text"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/internal/service"
)

// fieldManager is the field manager of the controller's writes.
const fieldManager = service.FieldManager

// WriteTimeout limits a write of the controller. An admission webhook may take up to 30 s. If it does not answer by then, most
// failure policies permit the write, so a shorter timeout could prevent it forever. Package leader ensures that a former leader
// does not write.
const WriteTimeout = 35 * time.Second

// ServiceStatus is everything that Herald writes to a Service. The zero value removes all of it.
type ServiceStatus struct {
	// Addresses are the addresses that Herald assigns. They are written to status.loadBalancer.ingress and
	// service.AnnotationAllocated, in this order.
	Addresses []netip.Addr
	// Pool is the value of service.AnnotationPool. If it is empty, the annotation is removed.
	Pool string
	// Conditions have the type, status, reason and message. Those of service.ConditionTypes that are absent are removed.
	Conditions []metav1.Condition
	// OthersIngress means that another client wrote status.loadBalancer, so it stays unchanged.
	OthersIngress bool
	// Finalize removes service.CleanupFinalizer.
	Finalize bool
}

// Condition returns the condition of a type, or nil.
func (s ServiceStatus) Condition(kind string) *metav1.Condition {
	return meta.FindStatusCondition(s.Conditions, kind)
}

// AnnotationField is the prefix of annotations in the result of Fields.
const AnnotationField = "the annotation "

// Fields returns the names and new values of the fields that a status patch changes: annotations, conditions without their
// times, and other parts of the status. shown are the object's conditions, which a merge patch repeats without a change.
func Fields(patch []byte, shown ...metav1.Condition) map[string]string {
	var p struct {
		Metadata struct{ Annotations map[string]any }
		Status   map[string]json.RawMessage
	}
	if json.Unmarshal(patch, &p) != nil {
		return nil // not a status patch
	}
	fields := map[string]string{}
	for name, value := range p.Metadata.Annotations {
		fields[AnnotationField+name] = fmt.Sprint(value)
	}
	for name, value := range p.Status {
		var conditions []metav1.Condition
		if name != "conditions" || json.Unmarshal(value, &conditions) != nil {
			fields["status."+name] = string(value)
		}
		for _, c := range conditions {
			if had := meta.FindStatusCondition(shown, c.Type); had == nil || valueOf(*had) != valueOf(c) {
				fields["the condition "+c.Type] = valueOf(c)
			}
		}
	}
	return fields
}

func valueOf(c metav1.Condition) string {
	return fmt.Sprint(c.ObservedGeneration, c.Status, c.Reason, c.Message)
}

// ServicePatch returns the strategic merge patch for subresource status that sets svc's status to want, or nil if it is equal.
// The patch contains svc's resourceVersion: if the Service has changed, the API server rejects the patch with status 409. A
// strategic merge patch contains only our own conditions, and does not affect others.
func ServicePatch(svc *corev1.Service, want ServiceStatus, now time.Time) ([]byte, error) {
	status := map[string]any{}
	if !want.OthersIngress && !showsExactly(svc.Status.LoadBalancer.Ingress, want.Addresses) {
		status["loadBalancer"] = map[string]any{"ingress": ingress(want.Addresses)}
	}
	var conditions []any
	for _, kind := range service.ConditionTypes {
		have := meta.FindStatusCondition(svc.Status.Conditions, kind)
		if patch := conditionPatch(kind, have, want.Condition(kind), now); patch != nil {
			conditions = append(conditions, patch)
		}
	}
	if len(conditions) > 0 {
		status["conditions"] = conditions
	}
	metadata := map[string]any{}
	annotations := map[string]any{}
	for name, value := range map[string]string{service.AnnotationPool: want.Pool, service.AnnotationAllocated: text.Join(want.Addresses, ",")} {
		switch have, annotated := svc.Annotations[name]; {
		case value == "" && annotated:
			annotations[name] = nil // null removes it
		case value != have:
			annotations[name] = value
		}
	}
	if len(annotations) > 0 {
		metadata["annotations"] = annotations
	}
	if want.Finalize {
		metadata["$deleteFromPrimitiveList/finalizers"] = []string{service.CleanupFinalizer}
	}
	if len(status) == 0 && len(metadata) == 0 {
		return nil, nil
	}
	metadata["resourceVersion"] = svc.ResourceVersion
	patch := map[string]any{"metadata": metadata}
	if len(status) > 0 {
		patch["status"] = status
	}
	data, err := json.Marshal(patch)
	if err != nil {
		return nil, fmt.Errorf("make the status patch of Service %s/%s: %w", svc.Namespace, svc.Name, err)
	}
	return data, nil
}

// WroteIngress reports whether Herald was the last client to write a Service's addresses.
func WroteIngress(svc *corev1.Service) bool { return IngressManager(svc) == fieldManager }

// IngressManager returns the field manager of the last client to write a Service's addresses: see package service.
func IngressManager(svc *corev1.Service) string { return service.IngressManager(svc) }

// Edited returns when a Service was last changed, except for its status.
func Edited(svc *corev1.Service) (last time.Time) {
	for _, m := range svc.ManagedFields {
		if m.Subresource == "" && m.Time != nil && m.Time.After(last) {
			last = m.Time.Time
		}
	}
	return last
}

// trimService removes what the controller does not need. Of the managed fields, which use most of the memory, it keeps the
// client that wrote the addresses and the time of the last edit. Of a Service that is not a load balancer, it keeps the name
// and spec.externalIPs with their ports.
func trimService(svc *corev1.Service) *corev1.Service {
	if svc.Spec.Type != corev1.ServiceTypeLoadBalancer && !service.Marked(svc) {
		trimmed := &corev1.Service{
			ObjectMeta: metav1.ObjectMeta{Namespace: svc.Namespace, Name: svc.Name, UID: svc.UID, ResourceVersion: svc.ResourceVersion},
			Spec:       corev1.ServiceSpec{Type: svc.Spec.Type, ExternalIPs: service.ExternalIPs(svc)},
		}
		if len(trimmed.Spec.ExternalIPs) > 0 {
			trimmed.Spec.Ports = svc.Spec.Ports
		}
		return trimmed
	}
	edited := Edited(svc)
	service.TrimManagers(svc)
	if !edited.IsZero() {
		svc.ManagedFields = append(svc.ManagedFields, metav1.ManagedFieldsEntry{Time: &metav1.Time{Time: edited}})
	}
	return svc
}

// PatchService applies a ServicePatch and returns the updated Service.
func (c *Client) PatchService(ctx context.Context, key types.NamespacedName, patch []byte) (*corev1.Service, error) {
	var svc corev1.Service
	err := c.Core.Patch(types.StrategicMergePatchType).Namespace(key.Namespace).Resource("services").Name(key.Name).SubResource("status").
		Param("fieldManager", fieldManager).Body(patch).Do(ctx).Into(&svc)
	if err != nil {
		return nil, fmt.Errorf("write the status of Service %s: %w", key, err)
	}
	return trimService(&svc), nil
}

// PatchIngress sets only the addresses in the status of a Service. It fails if the Service has changed since svc.
func (c *Client) PatchIngress(ctx context.Context, svc *corev1.Service, addresses []netip.Addr) error {
	key := types.NamespacedName{Namespace: svc.Namespace, Name: svc.Name}
	patch, err := json.Marshal(map[string]any{
		"metadata": map[string]any{"resourceVersion": svc.ResourceVersion},
		"status":   map[string]any{"loadBalancer": map[string]any{"ingress": ingress(addresses)}},
	})
	if err != nil {
		return fmt.Errorf("make the status patch of Service %s: %w", key, err)
	}
	ctx, cancel := context.WithTimeout(ctx, WriteTimeout)
	defer cancel()
	_, err = c.PatchService(ctx, key, patch)
	return err
}

// GetService reads a Service of any type from the API server.
func (c *Client) GetService(ctx context.Context, key types.NamespacedName) (*corev1.Service, error) {
	var svc corev1.Service
	if err := c.Core.Get().Namespace(key.Namespace).Resource("services").Name(key.Name).Do(ctx).Into(&svc); err != nil {
		return nil, fmt.Errorf("read Service %s: %w", key, err)
	}
	return trimService(&svc), nil
}

func ingress(addresses []netip.Addr) []corev1.LoadBalancerIngress {
	if len(addresses) == 0 {
		return nil // null removes all entries
	}
	mode := corev1.LoadBalancerIPModeVIP
	out := make([]corev1.LoadBalancerIngress, len(addresses))
	for i, a := range addresses {
		out[i] = corev1.LoadBalancerIngress{IP: a.String(), IPMode: &mode}
	}
	return out
}

func showsExactly(have []corev1.LoadBalancerIngress, want []netip.Addr) bool {
	return slices.EqualFunc(have, want, func(h corev1.LoadBalancerIngress, w netip.Addr) bool {
		return h.IP == w.String() && h.Hostname == "" && h.IPMode != nil && *h.IPMode == corev1.LoadBalancerIPModeVIP
	})
}

// conditionPatch returns the entry of a strategic merge patch that changes have to want, or nil if they are equal.
func conditionPatch(kind string, have, want *metav1.Condition, now time.Time) any {
	switch {
	case want == nil && have == nil:
		return nil
	case want == nil:
		return map[string]any{"$patch": "delete", "type": kind}
	case have != nil && have.Status == want.Status && have.Reason == want.Reason && have.Message == want.Message:
		return nil
	}
	next := *want
	next.LastTransitionTime = metav1.NewTime(now)
	if have != nil && have.Status == want.Status {
		next.LastTransitionTime = have.LastTransitionTime
	}
	return next
}
