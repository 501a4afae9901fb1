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
	WithClonedChart Case = "With the chart of a clone"
	WithHelm        Case = "With Helm"
)

// Placeholders for what heraldctl knows about an installation.
const (
	Registry = " [REGISTRY=...]" // omitted if the user has none
	Release  = "RELEASE"         // its name and the flag for its namespace
)

const (
	makeInstall = "make install" + Registry
	helmFlags   = " --reset-then-reuse-values --force-conflicts"
	helmUpgrade = "helm upgrade " + Release + " CHART" + helmFlags
	// UpgradeClonedChart is the command that follows make push.
	UpgradeClonedChart = "helm upgrade " + Release + " charts/herald --values dist/values.yaml" + helmFlags

	makeAgain = "run this again in your clone of Herald: " + makeInstall
	pushAgain = "run this in your clone of Herald: make push" + Registry + " && " + UpgradeClonedChart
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
	{ControllerSkew, WithClonedChart, pushAgain},
	{ControllerSkew, WithHelm, "name the images of one version in the chart's values, and upgrade the release"},
	{OutdatedProgram, WithMakeInstall, makeAgain},
	{OutdatedProgram, WithClonedChart, pushAgain},
	{OutdatedProgram, WithHelm, "use the images of the chart: " + helmUpgrade + " --set image.tag=,controller.image=,speaker.image="},
	{ImageNotPulled, WithMakeInstall, makeAgain},
	{ImageNotPulled, WithClonedChart, pushAgain},
	{Observing, WithMakeInstall, afterComparing + "run: " + makeInstall + " MANIFEST=manifests/herald.yaml"},
	{Observing, WithHelm, afterComparing + "run: " + helmUpgrade + " --set observe=false"},
}

// Variant returns the first remedy that replaces the problem's own in one of these cases, or an empty text.
func (p Problem) Variant(cases ...Case) string {
	for _, v := range variants {
		if v.of.ID == p.ID && v.of.Remedy == p.Remedy && slices.Contains(cases, v.when) {
			return v.remedy
		}
	}
	return ""
}
