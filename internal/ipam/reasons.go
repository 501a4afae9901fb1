package ipam

import (
	"strings"

	"heraldlb.io/herald/internal/service"
)

// Reasons why a Service gets no address, in addition to those of package service.
const (
	// NoPools means that no pool is in force.
	NoPools service.Reason = "NoPools"
	// NoEligiblePool means that pools have addresses of the family, but the Service would have to request one of them by name.
	NoEligiblePool service.Reason = "NoEligiblePool"
	// FamilyUnavailable means that no pool has addresses of a requested family.
	FamilyUnavailable service.Reason = "FamilyUnavailable"
	// PrefixUnknown means that a pool has host parts, and no node has reported a prefix for them yet.
	PrefixUnknown service.Reason = "PrefixUnknown"
	// PoolExhausted means that all addresses of the suitable pools are in use.
	PoolExhausted service.Reason = "PoolExhausted"
	// WaitingForDHCP means that the Service has placed an order with a pool whose source is DHCP.
	WaitingForDHCP service.Reason = "WaitingForDHCP"
	// QuotaExceeded means that the Service's namespace has used up the pools' quotas.
	QuotaExceeded service.Reason = "QuotaExceeded"
	// PoolDraining means that the suitable pools are draining.
	PoolDraining service.Reason = "PoolDraining"
	// NamespaceUnknown means that pools select namespaces by labels, and those of the Service's namespace are not known yet.
	NamespaceUnknown service.Reason = "NamespaceUnknown"
	// PoolNotFound means that the requested pool does not exist.
	PoolNotFound service.Reason = "PoolNotFound"
	// PoolNotAccepted means that the requested pool is not in force.
	PoolNotAccepted service.Reason = "PoolNotAccepted"
	// PoolNotAllowed means that the requested pool does not select the Service.
	PoolNotAllowed service.Reason = "PoolNotAllowed"
	// AddressOutsidePool means that the requested address is in no pool, or not in the requested one.
	AddressOutsidePool service.Reason = "AddressOutsidePool"
	// AddressInUse means that another Service holds the address.
	AddressInUse service.Reason = "AddressInUse"
	// AddressUsed means that something else uses the address, for example a node.
	AddressUsed service.Reason = "AddressUsed"
	// SharingConflict means that a Service with the same sharing key holds the address, but another rule forbids sharing.
	SharingConflict service.Reason = "SharingConflict"
	// PortNotAllowed means that the Service may not have one of its ports on the addresses of nodes.
	PortNotAllowed service.Reason = "PortNotAllowed"
	// PortInUse means that another Service or the API server has one of its ports on the addresses of nodes.
	PortInUse service.Reason = "PortInUse"
	// NoNodes means that no selected node has an address for the Service.
	NoNodes service.Reason = "NoNodes"
	// ProxyUsesIPVS means that the addresses of nodes in a Service would cut nodes off from each other.
	ProxyUsesIPVS service.Reason = "ProxyUsesIPVS"
	// WaitingForNodes means that it is not known yet whether addresses of nodes in a Service would harm the cluster.
	WaitingForNodes service.Reason = "WaitingForNodes"
)

// Additional reasons of an Unseated address.
const (
	// PoolGone means that no pool contains the address, and its previous pool no longer exists.
	PoolGone service.Reason = "PoolGone"
	// ExtraAddress means that the Service already has as many addresses of this family as it can have.
	ExtraAddress service.Reason = "ExtraAddress"
)

// waitingFor begins the reasons that are Pending.
const waitingFor = "WaitingFor"

// Pending reports whether a reason means that the Service waits for the pool that it has selected. That is no failure.
func Pending(r service.Reason) bool { return strings.HasPrefix(string(r), waitingFor) }

// LacksFamily reports whether a reason means that the pools have no addresses of a family at all.
func LacksFamily(r service.Reason) bool { return r == FamilyUnavailable || r == NoNodes }
