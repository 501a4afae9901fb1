package problem

import (
	"slices"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/service"
)

// This file declares the remedies that depend on the kind of pool, or on the way in which Herald was installed.

// Case is a fact that calls for another remedy. Its text begins a sentence of the reference.
type Case string

// The values of Case. A Problem's own Remedy is for pools that list addresses, and for any other installation.
const (
	WithDHCP        Case = "With DHCP"
	WithNodes       Case = "With addresses of nodes"
	WithMakeInstall Case = "After make install"
	WithHelm        Case = "With Helm"
)

// Placeholders for what heraldctl knows about an installation.
const (
	Registry = "YOUR-REGISTRY"
	Release  = "RELEASE" // its name and the flag for its namespace
)

const (
	makeInstall = "make install REGISTRY=" + Registry
	helmUpgrade = "helm upgrade " + Release + " CHART --reset-then-reuse-values --force-conflicts"

	makeAgain = "run this again in your clone of Herald: " + makeInstall
	helmAgain = "upgrade to the chart that you have installed: " + helmUpgrade

	removeRequest = "remove the requested address from the Service"
)

type variant struct {
	of     Problem
	when   Case
	remedy string
}

var variants = []variant{
	{PoolUnavailable.Of("PoolExhausted"), WithDHCP, "raise spec.dhcp.maxLeases, or create another pool"},
	{Unassigned.Of("PoolExhausted"), WithDHCP, "raise spec.dhcp.maxLeases of the pool, or delete unused Services" + listPools},
	{Unassigned.Of("FamilyUnavailable"), WithDHCP,
		"use a pool that lists IPv6 addresses, because leases are IPv4, or change spec.ipFamilies of the Service"},
	{Unassigned.Of("AddressOutsidePool"), WithDHCP, removeRequest +
		". For a fixed one, reserve it in the DHCP server for the MAC address in the condition " + service.ConditionLeased},
	{Unassigned.Of("AddressOutsidePool"), WithNodes, removeRequest + ", and select nodes with spec.nodes.selectors of the pool"},
	{Unannounced.Of(v1beta1.ReasonNoAdvertisement), WithDHCP, "create an L2Advertisement for the pool, or change one"},
	{Unannounced.Of(v1beta1.ReasonNoEligibleNode), WithNodes,
		"run a pod of the Service on a node that the pool selects, or set externalTrafficPolicy: Cluster"},

	{KindNotInstalled, WithMakeInstall, makeAgain},
	{KindNotInstalled, WithHelm, helmAgain},
	{NotAllowed, WithMakeInstall, makeAgain},
	{NotAllowed, WithHelm, helmAgain},
	{SecretNotAllowed, WithMakeInstall, makeAgain},
	{SecretNotAllowed, WithHelm, "add the Secret to the chart value bgp.passwordSecrets, and upgrade the release"},
	{ControllerSkew, WithMakeInstall, makeAgain},
	{ControllerSkew, WithHelm, "name the images of one version in the chart's values, and upgrade the release"},
	{ImageNotPulled, WithMakeInstall, "push the images again, and add PULL_SECRET if the registry needs a password: " + makeInstall},
	{Observing, WithMakeInstall, afterComparing + "run: " + makeInstall + " MANIFEST=manifests/herald.yaml"},
	{Observing, WithHelm, afterComparing + "run: " + helmUpgrade + " --set observe=false"},
}

// Variant returns the remedy that replaces the problem's own in one of these cases, or an empty text.
func (p Problem) Variant(cases ...Case) string {
	for _, v := range variants {
		if v.of.ID == p.ID && v.of.Remedy == p.Remedy && slices.Contains(cases, v.when) {
			return v.remedy
		}
	}
	return ""
}
