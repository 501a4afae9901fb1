package service

import (
	"net/netip"
	"slices"
	"strings"
	"time"

	"heraldlb.io/herald/internal/text"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/validation"
)

// Annotations of Services that users write.
const (
	// AnnotationAddressPool contains the name of the requested pool.
	AnnotationAddressPool = "heraldlb.io/address-pool"
	// AnnotationAddresses contains the requested addresses, at most one per family, separated by commas.
	AnnotationAddresses = "heraldlb.io/addresses"
	// AnnotationAllowSharedIP contains a key chosen by the user. Services with the same key may share addresses.
	AnnotationAllowSharedIP = "heraldlb.io/allow-shared-ip"
	// AnnotationAllowSharedNamespaces contains the other namespaces whose Services may share an address, separated by commas, or
	// * for all. The Services of both namespaces need it.
	AnnotationAllowSharedNamespaces = "heraldlb.io/allow-shared-namespaces"
)

// equivalents are the annotations of MetalLB and kube-vip with the same meaning. The first existing one is used if ours is absent.
var equivalents = map[string][]string{
	AnnotationAddressPool:   {"metallb.io/address-pool", "metallb.universe.tf/address-pool"},
	AnnotationAddresses:     {"metallb.io/loadBalancerIPs", "metallb.universe.tf/loadBalancerIPs"},
	AnnotationAllowSharedIP: {"metallb.io/allow-shared-ip", "metallb.universe.tf/allow-shared-ip"},
	AnnotationEgress:        {"kube-vip.io/egress"},
}

// Request is what a Service requests, and the addresses that it holds according to its status.
type Request struct {
	Key types.NamespacedName

	// Created is the Service's creation time. The oldest waiting Service is served first.
	Created time.Time

	// Labels are the Service's labels. Pools select Services by them.
	Labels labels.Set

	// Families are the requested IP families, the primary one first.
	Families []corev1.IPFamily

	// AllFamilies means that the Service needs an address of each family. Otherwise one of them is enough.
	AllFamilies bool

	// Pool is the name of the requested pool, or empty.
	Pool string

	// Addresses are the requested addresses, at most one per family.
	Addresses []netip.Addr

	// Sharing decides which Services may share the addresses.
	Sharing Sharing

	// Held are the addresses in status.loadBalancer.
	Held []Held

	// Restored are the addresses that Herald's annotations name, if the Service has no status yet. It may come from a
	// backup, or from a user who has copied another Service.
	Restored []Held

	// Fault is the reason why the request is invalid, or nil. With a fault, Pool and Addresses are empty, so that a mistake in
	// an annotation does not release an address.
	Fault *Refusal
}

// Of returns a Service's request, and whether Herald serves the Service. It does not if the Service has another type or class,
// or is being deleted. Then the request contains only the addresses that Herald assigned, and the sharing rules. class is the
// only load balancer class to serve. Empty means Class and Services without a class.
func Of(svc *corev1.Service, class string) (Request, bool) {
	key := types.NamespacedName{Namespace: svc.Namespace, Name: svc.Name}
	if !OfClass(svc, class) || svc.DeletionTimestamp != nil {
		sharing, _ := sharingOf(svc)
		return Request{Key: key, Sharing: sharing, Held: GivenTo(svc)}, false
	}
	families := Families(svc)
	req := Request{
		Key:         key,
		Created:     svc.CreationTimestamp.Time,
		Labels:      svc.Labels,
		Families:    families,
		AllFamilies: len(families) < 2 || policy(svc) == corev1.IPFamilyPolicyRequireDualStack,
		Held:        HeldBy(svc),
	}
	if len(req.Held) == 0 && Condition(svc) == nil {
		req.Restored = inAnnotations(svc)
	}
	var faults [3]*Refusal
	req.Pool, faults[0] = poolOf(svc)
	req.Addresses, faults[1] = addressesOf(svc, families)
	req.Sharing, faults[2] = sharingOf(svc)
	for _, fault := range faults {
		if fault != nil {
			req.Fault, req.Pool, req.Addresses = fault, "", nil
			break
		}
	}
	return req, true
}

// Address returns the requested address of a family, or the zero Addr.
func (r *Request) Address(family corev1.IPFamily) netip.Addr {
	for _, a := range r.Addresses {
		if FamilyOf(a) == family {
			return a
		}
	}
	return netip.Addr{}
}

// annotation returns the name and value of one of our annotations, or of an equivalent if ours is absent.
func annotation(svc *corev1.Service, ours string) (name, value string) {
	for _, name := range append([]string{ours}, equivalents[ours]...) {
		if value, there := svc.Annotations[name]; there {
			return name, strings.TrimSpace(value)
		}
	}
	return ours, ""
}

func poolOf(svc *corev1.Service) (string, *Refusal) {
	name, value := annotation(svc, AnnotationAddressPool)
	if value != "" && len(validation.IsDNS1123Subdomain(value)) > 0 {
		return "", refuse(InvalidPool, "%s is %s, which is not a valid name of an IPAddressPool: name one pool", name, Quote(value))
	}
	return value, nil
}

// requested is a requested address, and the field that requests it.
type requested struct {
	addr  netip.Addr
	where string
}

// maxAddresses is one per family.
const maxAddresses = 2

// addressesOf returns the addresses that the annotation and spec.loadBalancerIP request.
func addressesOf(svc *corev1.Service, families []corev1.IPFamily) ([]netip.Addr, *Refusal) {
	var all []requested
	name, value := annotation(svc, AnnotationAddresses)
	if n := strings.Count(value, ",") + 1; n > maxAddresses {
		return nil, refuse(TooManyAddresses, "%s requests %d addresses, but a Service has at most one per IP family: name one IPv4 and one IPv6 address", name, n)
	}
	if value != "" {
		for entry := range strings.SplitSeq(value, ",") {
			addr, fault := parse(entry, name)
			if fault != nil {
				return nil, fault
			}
			all = append(all, requested{addr, name})
		}
	}
	if ip := svc.Spec.LoadBalancerIP; ip != "" {
		addr, fault := parse(ip, "spec.loadBalancerIP")
		if fault != nil {
			return nil, fault
		}
		all = append(all, requested{addr, "spec.loadBalancerIP"})
	}
	var addrs []netip.Addr
	for i, x := range all {
		for _, y := range all[:i] {
			if FamilyOf(x.addr) == FamilyOf(y.addr) && x.addr != y.addr {
				return nil, refuse(ConflictingAddresses, "%s requests %v and %s requests %v, but a Service has only one %s address: request one of them", y.where, y.addr, x.where, x.addr, FamilyOf(x.addr))
			}
		}
		if !slices.Contains(families, FamilyOf(x.addr)) {
			return nil, refuse(FamilyMismatch, "%s requests %v, but the Service's IP family is %s: request an address of this family, or change spec.ipFamilies and spec.ipFamilyPolicy", x.where, x.addr, spell(families))
		}
		if !slices.Contains(addrs, x.addr) {
			addrs = append(addrs, x.addr)
		}
	}
	return addrs, nil
}

func parse(entry, where string) (netip.Addr, *Refusal) {
	entry = strings.TrimSpace(entry)
	addr, err := netip.ParseAddr(entry)
	switch {
	case err != nil:
		return addr, refuse(InvalidAddress, "%s requests %s, which is not an IP address: use one such as 192.0.2.1 or 2001:db8::1", where, Quote(entry))
	case addr.Zone() != "":
		return addr, refuse(InvalidAddress, "%s requests %s, which has a zone: use the address without it", where, Quote(entry))
	case addr.Is4In6():
		return addr, refuse(InvalidAddress, "%s requests %s, which is an IPv4-mapped IPv6 address: use %v", where, Quote(entry), addr.Unmap())
	}
	return addr, nil
}

func spell(families []corev1.IPFamily) string {
	if len(families) == 0 {
		return "not known yet"
	}
	return text.Join(families, " and ")
}
