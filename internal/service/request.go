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
	// AnnotationAddressPool contains the name of the requested pool. Several names, separated by commas, request
	// addresses from each of them.
	AnnotationAddressPool = "heraldlb.io/address-pool"
	// AnnotationAddresses contains the requested addresses, separated by commas.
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

	// Pools are the names of the requested pools. A name can occur more than once. If there are several, Addresses is
	// empty.
	Pools []string

	// Addresses are the requested addresses, each once.
	Addresses []netip.Addr

	// Sharing decides which Services may share the addresses.
	Sharing Sharing

	// Ports are the Service's ports, sorted.
	Ports []Port

	// Selector selects the Service's pods.
	Selector labels.Set

	// Held are the addresses in status.loadBalancer.
	Held Addresses

	// Recorded is what Herald last wrote about its addresses.
	Recorded Allocation

	// Ignored are the annotations that have no effect.
	Ignored []IgnoredAnnotation

	// Restored are the addresses that Herald's annotations name, if the Service has no status yet. It may come from a
	// backup, or from a user who has copied another Service.
	Restored []Held

	// Fault is the reason why the request is invalid, or nil. With a fault, Pools and Addresses are empty, so that a mistake in
	// an annotation does not release an address.
	Fault *Refusal
}

// Of returns a Service's request, and whether Herald serves the Service. It does not if the Service has another type or class,
// or is being deleted. Then the request contains only its status, ports and sharing rules. class is the
// only load balancer class to serve. Empty means Class and Services without a class.
func Of(svc *corev1.Service, class string) (Request, bool) {
	req := Request{
		Key:      types.NamespacedName{Namespace: svc.Namespace, Name: svc.Name},
		Ports:    Ports(svc),
		Selector: svc.Spec.Selector,
		Recorded: allocationOf(svc),
	}
	req.Held = req.Recorded.shownBy(svc)
	if !OfClass(svc, class) || svc.DeletionTimestamp != nil {
		req.Sharing, _ = sharingOf(svc)
		return req, false
	}
	req.Created, req.Labels, req.Ignored = svc.CreationTimestamp.Time, svc.Labels, Ignored(svc)
	req.Families = Families(svc)
	req.AllFamilies = len(req.Families) < 2 || policy(svc) == corev1.IPFamilyPolicyRequireDualStack
	if len(req.Held) == 0 && Condition(svc) == nil {
		req.Restored = inAnnotations(svc)
	}
	var faults [4]*Refusal
	req.Pools, faults[0] = poolsOf(svc)
	req.Addresses, faults[1] = requestedAddresses(svc, req.Families)
	req.Sharing, faults[2] = sharingOf(svc)
	if len(req.Pools) > 1 && len(req.Addresses) > 0 {
		faults[3] = refuse(ConflictingAddresses, "the Service requests both several pools and specific addresses: "+
			"request only the pools, or only the addresses")
	}
	for _, fault := range faults {
		if fault != nil {
			req.Fault, req.Pools, req.Addresses = fault, nil, nil
			break
		}
	}
	return req, true
}

// Parts divides a request into requests for at most one address of each family: one for each requested pool, or else
// one for the first requested address of each family, one for the second, and so on. Most requests have one part.
func (r *Request) Parts() []*Request {
	if len(r.Pools) < 2 && len(r.Addresses) < 2 {
		return []*Request{r}
	}
	var parts []*Request
	if len(r.Pools) > 1 {
		for i := range r.Pools {
			part := *r
			part.Pools = r.Pools[i : i+1]
			parts = append(parts, &part)
		}
		return parts
	}
	seen := map[corev1.IPFamily]int{}
	for _, addr := range r.Addresses {
		family := FamilyOf(addr)
		i := seen[family]
		seen[family]++
		if i == len(parts) {
			part := *r
			part.Addresses = nil
			if i > 0 { // nothing ties these addresses to each other
				part.Families, part.AllFamilies = nil, false
			}
			parts = append(parts, &part)
		}
		parts[i].Addresses = append(parts[i].Addresses, addr)
		if i > 0 {
			parts[i].Families = append(parts[i].Families, family)
		}
	}
	return parts
}

// Pool returns the first requested pool, or an empty text.
func (r *Request) Pool() string {
	if len(r.Pools) == 0 {
		return ""
	}
	return r.Pools[0]
}

// Address returns the first requested address of a family, or the zero Addr.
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

// MaxAddresses is how many addresses or pools a Service can request. Without a limit, one annotation could empty a
// pool.
const MaxAddresses = 16

// entriesOf returns the name of an annotation, and the entries of the list in its value.
func entriesOf(svc *corev1.Service, ours string) (name string, entries []string, fault *Refusal) {
	name, value := annotation(svc, ours)
	if n := strings.Count(value, ",") + 1; n > MaxAddresses {
		const format = "%s requests %d addresses, but a Service can request at most %d: remove some"
		return name, nil, refuse(TooManyAddresses, format, name, n, MaxAddresses)
	}
	if value == "" {
		return name, nil, nil
	}
	for entry := range strings.SplitSeq(value, ",") {
		entries = append(entries, strings.TrimSpace(entry))
	}
	return name, entries, nil
}

func poolsOf(svc *corev1.Service) ([]string, *Refusal) {
	name, pools, fault := entriesOf(svc, AnnotationAddressPool)
	for _, pool := range pools {
		if len(validation.IsDNS1123Subdomain(pool)) > 0 {
			return nil, refuse(InvalidPool, "%s names %s, which is not a valid name of an IPAddressPool: "+
				"name one pool, or several separated by commas", name, Quote(pool))
		}
	}
	return pools, fault
}

// requestedAddresses returns the addresses that the annotation and spec.loadBalancerIP request.
func requestedAddresses(svc *corev1.Service, families []corev1.IPFamily) ([]netip.Addr, *Refusal) {
	name, entries, fault := entriesOf(svc, AnnotationAddresses)
	if fault != nil {
		return nil, fault
	}
	var addrs []netip.Addr
	for _, entry := range entries {
		addr, fault := parseFor(families, entry, name)
		if fault != nil {
			return nil, fault
		}
		if !slices.Contains(addrs, addr) {
			addrs = append(addrs, addr)
		}
	}
	if svc.Spec.LoadBalancerIP == "" {
		return addrs, nil
	}
	addr, fault := parseFor(families, svc.Spec.LoadBalancerIP, "spec.loadBalancerIP")
	if fault != nil {
		return nil, fault
	}
	if slices.Contains(addrs, addr) {
		return addrs, nil
	}
	if i := slices.IndexFunc(addrs, func(a netip.Addr) bool { return FamilyOf(a) == FamilyOf(addr) }); i >= 0 {
		return nil, refuse(ConflictingAddresses, "%s requests %v and spec.loadBalancerIP requests %v: "+
			"remove spec.loadBalancerIP, and list all addresses in the annotation", name, addrs[i], addr)
	}
	return append(addrs, addr), nil
}

// parseFor returns a requested address of a Service with these families. where is the field that requests it.
func parseFor(families []corev1.IPFamily, entry, where string) (netip.Addr, *Refusal) {
	addr, fault := parse(entry, where)
	if fault == nil && !slices.Contains(families, FamilyOf(addr)) {
		const format = "%s requests %v, but the Service's IP family is %s: request an address of this family, " +
			"or change spec.ipFamilies and spec.ipFamilyPolicy"
		fault = refuse(FamilyMismatch, format, where, addr, spell(families))
	}
	return addr, fault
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
