package kube

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/api/v1beta1"
)

// StatusPatch returns the merge patch for subresource status that changes have to want, or nil if they are equal. Both have the
// type of a pool's status; other kinds have no counts. Conditions that want does not contain stay. A merge patch replaces the
// whole list of conditions, so it contains the resourceVersion: if the object has changed, the API server rejects the patch
// with status 409.
func StatusPatch(obj metav1.Object, have, want v1beta1.IPAddressPoolStatus, now time.Time) ([]byte, error) {
	status := map[string]any{}
	if conditions, changed := NextConditions(obj.GetGeneration(), have.Conditions, want.Conditions, now); changed {
		status["conditions"] = conditions
	}
	if !equality.Semantic.DeepEqual(have.IPv4, want.IPv4) {
		status["ipv4"] = want.IPv4 // nil becomes null, which removes the field
	}
	if !equality.Semantic.DeepEqual(have.IPv6, want.IPv6) {
		status["ipv6"] = want.IPv6
	}
	if !slices.Equal(have.UsedByHosts, want.UsedByHosts) {
		status["usedByHosts"] = want.UsedByHosts
	}
	if !equality.Semantic.DeepEqual(have.Leases, want.Leases) {
		status["leases"] = want.Leases
	}
	if !equality.Semantic.DeepEqual(have.Declined, want.Declined) {
		status["declined"] = want.Declined
	}
	if !equality.Semantic.DeepEqual(have.PortsInUse, want.PortsInUse) {
		status["portsInUse"] = want.PortsInUse
	}
	if len(status) == 0 {
		return nil, nil
	}
	data, err := json.Marshal(map[string]any{
		"metadata": map[string]any{"resourceVersion": obj.GetResourceVersion()},
		"status":   status,
	})
	if err != nil {
		return nil, fmt.Errorf("make the status patch of %s: %w", obj.GetName(), err)
	}
	return data, nil
}

// NextConditions updates the conditions in have with those of want, and reports whether anything has changed. The transition
// time changes only with the status.
func NextConditions(generation int64, have, want []metav1.Condition, now time.Time) (next []metav1.Condition, changed bool) {
	next = slices.Clone(have)
	for _, c := range want {
		c.ObservedGeneration = generation
		c.LastTransitionTime = metav1.NewTime(now)
		changed = meta.SetStatusCondition(&next, c) || changed
	}
	return next, changed
}

// PatchStatus applies a StatusPatch to an object of group heraldlb.io. It stores the updated object in result.
func (c *Client) PatchStatus(ctx context.Context, resource, name string, patch []byte, result runtime.Object) error {
	err := c.Herald.Patch(types.MergePatchType).Resource(resource).Name(name).SubResource("status").
		Param("fieldManager", fieldManager).Body(patch).Do(ctx).Into(result)
	if err != nil {
		return fmt.Errorf("write the status of %s %s: %w", resource, name, err)
	}
	return nil
}
