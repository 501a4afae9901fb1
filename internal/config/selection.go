package config

import (
	"fmt"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/validation"

	"heraldlb.io/herald/api/v1beta1"
)

// Selection contains the addresses that an advertisement announces, and the nodes that do so.
type Selection struct {
	// Pools are the names of the selected pools, sorted. Nil means all pools, and an empty list none.
	Pools []string

	// AllNodes means that each node serves a share of the connections.
	AllNodes bool

	// IgnoresPods means that followPods is false.
	IgnoresPods bool

	// Routed means that answers follow the routes of the node, and not the way by which the requests came.
	Routed bool

	except   []string  // pools that it cannot announce, sorted
	nodes    selectors // nil means every node
	services selectors // nil means every Service
}

// SelectsPool reports whether the addresses of a pool are announced.
func (s Selection) SelectsPool(name string) bool {
	return (s.Pools == nil || has(s.Pools, name)) && !has(s.except, name)
}

// SelectsNode reports whether a node with these labels may announce.
func (s Selection) SelectsNode(node labels.Set) bool { return s.nodes == nil || s.nodes.match(node) }

// SelectsService reports whether the addresses of a Service with these labels are announced.
func (s Selection) SelectsService(service labels.Set) bool {
	return s.services == nil || s.services.match(service)
}

// selection validates the selected nodes and Services. The caller adds the pools once the advertisement is valid.
func (v *validator) selection(nodes, services []metav1.LabelSelector, distribution v1beta1.Distribution, path v1beta1.ReturnPath) Selection {
	switch distribution {
	case "", v1beta1.DistributionEntryNode, v1beta1.DistributionAllNodes:
	default:
		v.refuse("spec.distribution", ReasonInvalidValue, "%q: must be EntryNode or AllNodes", distribution)
	}
	switch path {
	case "", v1beta1.ReturnPathSymmetric, v1beta1.ReturnPathRouted:
	default:
		v.refuse("spec.returnPath", ReasonInvalidValue, "%q: must be Symmetric or Routed", path)
	}
	return Selection{
		AllNodes: distribution == v1beta1.DistributionAllNodes,
		Routed:   path == v1beta1.ReturnPathRouted,
		nodes:    v.selectors("spec.nodeSelectors", nodes, everyNode),
		services: v.selectors("spec.serviceSelectors", services, everyService),
	}
}

// pools returns the names of the selected pools. Nil means all pools.
func (b *builder) pools(v *validator, names []string, in []metav1.LabelSelector) []string {
	v.checkNames("spec.ipAddressPools", names, validation.DNS1123SubdomainMaxLength, everyPool)
	selecting := v.selectors("spec.ipAddressPoolSelectors", in, everyPool)
	if v.refused || names == nil && selecting == nil {
		return nil
	}
	pools := slices.Clone(names)
	for i, name := range names {
		if _, ok := b.config.Pool(name); !ok {
			v.unresolved(fmt.Sprintf("spec.ipAddressPools[%d]", i), ReasonPoolNotFound,
				"IPAddressPool %s not found or not accepted: create it, or see its condition Accepted", name)
		}
	}
	for i, s := range selecting {
		found := false
		for _, p := range b.config.Pools {
			if s.Matches(p.labels) {
				found = true
				pools = append(pools, p.Name)
			}
		}
		if !found {
			v.unresolved(fmt.Sprintf("spec.ipAddressPoolSelectors[%d]", i), ReasonPoolNotFound,
				"no accepted IPAddressPool has labels that match %s: label one, or change the selector", s.text)
		}
	}
	for name, set := range b.config.refused {
		if selecting.match(set) {
			pools = append(pools, name) // Services may still have addresses of a rejected pool
		}
	}
	if pools == nil {
		return []string{}
	}
	return sorted(pools)
}

// has reports whether a sorted list contains a name.
func has(sorted []string, name string) bool {
	_, ok := slices.BinarySearch(sorted, name)
	return ok
}
