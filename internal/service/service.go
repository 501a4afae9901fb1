// Package service reads what a Service requests from Herald: whether Herald serves it, its IP families, pool, addresses and
// sharing rules, and the addresses that it holds. It also defines the names of the annotations and conditions that Herald reads
// and writes.
//
// The package is pure. It never changes a Service, and does not select addresses. It refuses requests that contradict
// themselves; package ipam refuses those that it cannot meet.
package service

import (
	"net/netip"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// Class is Herald's value of spec.loadBalancerClass.
const Class = "heraldlb.io/herald"

// AnnotationPool is written together with a Service's addresses. It contains the name of their pool, or one name per address,
// separated by commas, if their pools differ.
const AnnotationPool = "heraldlb.io/pool"

// AnnotationAllocated contains the addresses that Herald assigned, separated by commas. Like AnnotationPool it is for users and
// tools. They can change both, so Herald does not rely on them: see AddressesOf and Request.Restored.
const AnnotationAllocated = "heraldlb.io/allocated-addresses"

// AnnotationEgress sets whether the Service's pods use its addresses for connections out of the cluster: a
// v1beta1.EgressPolicy, or "true" or "false". Without it, the pool of the addresses decides.
const AnnotationEgress = "heraldlb.io/egress"

// AnnotationTry is "false" for a Service whose ports other nodes must not try, for example because its NetworkPolicies admit clients and no nodes.
const AnnotationTry = "heraldlb.io/try"

// ConditionTypes are the types of all conditions that Herald writes to Services.
var ConditionTypes = []string{ConditionAllocated, ConditionAnnounced, ConditionReachable, ConditionEgress, ConditionLeased}

// ConditionAllocated is the type of the condition with the Service's addresses, or with the reason why it lacks some.
const ConditionAllocated = "heraldlb.io/Allocated"

// ConditionAnnounced is the type of the condition that tells where and how the Service's addresses are announced, or why they
// are not.
const ConditionAnnounced = "heraldlb.io/Announced"

// ConditionReachable is the type of the condition that tells whether other nodes reach the Service's addresses as clients would. A Service has it
// only if they have tried.
const ConditionReachable = "heraldlb.io/Reachable"

// Reasons of ConditionReachable, in addition to each v1beta1.AttemptResult.
const (
	// ReasonNotTried means that no node can try the addresses.
	ReasonNotTried = "NotTried"
	// ReasonNoClients means that the Service's source ranges admit no client.
	ReasonNoClients = "NoClientsAdmitted"
)

// ConditionEgress is the type of the condition that reports whether the Service's pods use its addresses for connections out of
// the cluster. A Service has it only if they are to do so.
const ConditionEgress = "heraldlb.io/Egress"

// Reasons of ConditionEgress.
const (
	// ReasonEgress means that all pods use the addresses.
	ReasonEgress = "PodsUseAddresses"
	// ReasonEgressIncomplete means that some pods do not use the addresses.
	ReasonEgressIncomplete = "SomePodsDoNot"
	// ReasonEgressInvalid means that AnnotationEgress has an invalid value.
	ReasonEgressInvalid Reason = "InvalidAnnotation"
)

// ConditionLeased is the type of the condition about a Service's lease of a DHCP server. A Service has it only if it
// holds or waits for an address of a pool with DHCP.
const ConditionLeased = "heraldlb.io/Leased"

// Reasons of ConditionLeased, in addition to each v1beta1.LeaseState and ReasonNotReported.
const (
	// ReasonRequesting means that there is no result yet.
	ReasonRequesting = "Requesting"
	// ReasonLeaseExpired means that the lease has ended. The Service keeps its address.
	ReasonLeaseExpired = "LeaseExpired"
)

// Reasons of ConditionAnnounced, in addition to those that speakers report for addresses that no node announces.
const (
	// ReasonAnnounced means that all addresses of the Service are announced.
	ReasonAnnounced = "Announced"
	// ReasonNoSession means that nodes would announce an address by BGP, but have no session with a router.
	ReasonNoSession = "NoSession"
	// ReasonNodesNotReady means that the speakers or nodes that announced an address are gone, so their reports may be outdated.
	ReasonNodesNotReady = "NodesNotReady"
	// ReasonObserving means that speakers would announce an address, but run with --observe.
	ReasonObserving = "Observing"
	// ReasonNotReported means that no speaker has reported an address.
	ReasonNotReported = "NotReported"
)

// Reasons of ConditionAllocated if it is True. Package ipam has those for False.
const (
	// ReasonAssigned means that the Service has an address of each requested family.
	ReasonAssigned = "AddressAssigned"
	// ReasonPartlyAssigned means that a PreferDualStack Service has only one of two addresses.
	ReasonPartlyAssigned = "AddressPartlyAssigned"
)

// OfClass reports whether a Service has type LoadBalancer and this class. See Of for the meaning of class.
func OfClass(svc *corev1.Service, class string) bool {
	if svc.Spec.Type != corev1.ServiceTypeLoadBalancer {
		return false
	}
	named := svc.Spec.LoadBalancerClass
	switch {
	case class != "":
		return named != nil && *named == class
	case named == nil:
		return true
	default:
		return *named == Class
	}
}

// maxArrival is the longest usual time between a Service's creation and its first event, including a change of the leader. If it
// takes longer, the Service had another type or class before.
const maxArrival = time.Minute

// WaitingSince returns when a Service started to wait for Herald: at its creation, or when it was first seen. The creation time
// is rounded down to a second.
func WaitingSince(created, seen time.Time) time.Time {
	if created.Before(seen) && seen.Sub(created) <= maxArrival {
		return created
	}
	return seen
}

// Marked reports whether a Service has Herald's pool annotation or condition.
func Marked(svc *corev1.Service) bool {
	_, annotated := svc.Annotations[AnnotationPool]
	return annotated || Condition(svc) != nil
}

// Condition returns the Service's ConditionAllocated, or nil. It points into svc.
func Condition(svc *corev1.Service) *metav1.Condition {
	return meta.FindStatusCondition(svc.Status.Conditions, ConditionAllocated)
}

// Announced returns the Service's ConditionAnnounced, or nil. It points into svc.
func Announced(svc *corev1.Service) *metav1.Condition {
	return meta.FindStatusCondition(svc.Status.Conditions, ConditionAnnounced)
}

// Reachable returns the Service's ConditionReachable, or nil. It points into svc.
func Reachable(svc *corev1.Service) *metav1.Condition {
	return meta.FindStatusCondition(svc.Status.Conditions, ConditionReachable)
}

// AdmitsNobody reports whether the Service's loadBalancerSourceRanges contain only addresses that no client on a network has.
func AdmitsNobody(svc *corev1.Service) bool {
	ranges := svc.Spec.LoadBalancerSourceRanges
	return len(ranges) > 0 && !slices.ContainsFunc(ranges, func(text string) bool {
		p, err := netip.ParsePrefix(strings.TrimSpace(text))
		return err != nil || !p.Addr().IsLoopback() && !(p.Addr().IsUnspecified() && p.IsSingleIP())
	})
}

// EgressCondition returns the Service's ConditionEgress, or nil. It points into svc.
func EgressCondition(svc *corev1.Service) *metav1.Condition {
	return meta.FindStatusCondition(svc.Status.Conditions, ConditionEgress)
}

// Leased returns the Service's ConditionLeased, or nil. It points into svc.
func Leased(svc *corev1.Service) *metav1.Condition {
	return meta.FindStatusCondition(svc.Status.Conditions, ConditionLeased)
}

// Families returns the families that the Service requests, the primary one first. The API server has already adapted
// spec.ipFamilies to the cluster: a PreferDualStack Service has two only if the cluster supports both.
func Families(svc *corev1.Service) []corev1.IPFamily {
	families := svc.Spec.IPFamilies
	if len(families) == 0 {
		families = familiesOf(svc.Spec.ClusterIPs)
	}
	if policy(svc) == corev1.IPFamilyPolicySingleStack && len(families) > 1 {
		families = families[:1]
	}
	return slices.Clone(families)
}

// ExternalIPs returns the effective spec.externalIPs. Service proxies ignore them for headless Services and those of type
// ExternalName.
func ExternalIPs(svc *corev1.Service) []string {
	if svc.Spec.Type == corev1.ServiceTypeExternalName || svc.Spec.ClusterIP == corev1.ClusterIPNone {
		return nil
	}
	return svc.Spec.ExternalIPs
}

// PoolAnnotation returns the value of AnnotationPool for addresses from these pools, in the order of the addresses.
func PoolAnnotation(pools []string) string {
	if len(slices.Compact(slices.Clone(pools))) == 1 {
		return pools[0]
	}
	return strings.Join(pools, ",")
}

func FamilyOf(a netip.Addr) corev1.IPFamily {
	if a.Unmap().Is4() {
		return corev1.IPv4Protocol
	}
	return corev1.IPv6Protocol
}

func policy(svc *corev1.Service) corev1.IPFamilyPolicy {
	if svc.Spec.IPFamilyPolicy == nil {
		return corev1.IPFamilyPolicySingleStack
	}
	return *svc.Spec.IPFamilyPolicy
}

func familiesOf(clusterIPs []string) []corev1.IPFamily {
	var families []corev1.IPFamily
	for _, ip := range clusterIPs {
		if a, err := netip.ParseAddr(ip); err == nil {
			families = append(families, FamilyOf(a))
		}
	}
	return families
}
