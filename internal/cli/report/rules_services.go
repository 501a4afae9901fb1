package report

import (
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/controller"
	"heraldlb.io/herald/internal/ipam"
	"heraldlb.io/herald/internal/service"
)

// This file contains the rules about the configuration, pools and Services.

func invalidConfiguration(s *Snapshot, _ *Status) (out []Finding) {
	_, problems := config.New(s.Resources)
	for _, p := range problems {
		out = append(out, invalidObject(p))
	}
	if c := condition(s.Documents, config.ConditionAccepted); c.Status == metav1.ConditionFalse {
		out = append(out, failure("ConfigMap/"+strings.TrimPrefix(s.Source, "ConfigMap "), c.Reason, c.Message, "correct it, and check it first with heraldctl validate -f FILE"))
	}
	return out
}

// invalidObject has no remedy: the message contains it.
func invalidObject(p config.Problem) Finding {
	f := failure(p.Kind+"/"+p.Name, p.Reason, p.Text(), "")
	if p.Condition != config.ConditionAccepted {
		f.Severity = SeverityWarning
	}
	return f
}

// emptyPools finds pools without addresses for new Services. The only address of a small pool can be in use without a problem.
func emptyPools(s *Snapshot, st *Status) (out []Finding) {
	waiting := slices.ContainsFunc(s.Services, func(svc corev1.Service) bool {
		c := service.Condition(&svc)
		return c != nil && c.Status != metav1.ConditionTrue && c.Reason == string(ipam.PoolExhausted)
	})
	for _, p := range st.Pools {
		single := !slices.ContainsFunc(p.Families, func(f Family) bool { return f.Total != "1" })
		if p.State != StateAvailable && p.accepted && !(p.State == string(ipam.PoolExhausted) && single && !waiting) {
			f := warning("IPAddressPool/"+p.Name, p.State, p.Message, "add addresses to spec.addresses, or create another pool").since(p.since)
			f.cause = p.State + " " + p.Name
			out = append(out, f)
		}
	}
	return out
}

// replacedAddress matches what the condition Available of a pool says about an address that a host outside the cluster had first.
var replacedAddress = regexp.MustCompile(`([0-9a-f.:]+) \(` + controller.OutsideHost + `\)`)

// replacedAddresses finds addresses that are not assigned any more, because a host outside the cluster uses them.
func replacedAddresses(s *Snapshot, _ *Status) (out []Finding) {
	for _, p := range s.Resources.Pools {
		for _, found := range replacedAddress.FindAllStringSubmatch(condition(p.Status.Conditions, "Available").Message, -1) {
			out = append(out, warning("IPAddressPool/"+p.Name, "AddressUsed", found[1]+" is not assigned, because "+controller.OutsideHost+" uses it",
				"add it to spec.exclude of the pool, or change the address of that host and restart the controllers"))
		}
	}
	return out
}

// waitingServices finds Services without an address or an announcement.
func waitingServices(_ *Snapshot, st *Status) []Finding { return st.waiting }

// ignoredAnnotations finds Services whose requests have no effect.
func ignoredAnnotations(s *Snapshot, _ *Status) (out []Finding) {
	for _, svc := range s.Services {
		if !service.OfClass(&svc, s.Class) {
			continue
		}
		for _, ignored := range service.Ignored(&svc) {
			out = append(out, warning("Service/"+svc.Namespace+"/"+svc.Name, "AnnotationIgnored", ignored.Why, ignored.Remedy))
		}
	}
	return out
}

// remedies are what users can do about the reasons of the condition Allocated.
var remedies = map[string]string{
	"NoPools":            "create an IPAddressPool, or fix one that is not accepted: heraldctl pools",
	"NoEligiblePool":     "request a pool with the annotation " + service.AnnotationAddressPool + ", or change serviceAllocation or autoAssign of a pool",
	"FamilyUnavailable":  "add addresses of this family to a pool, or change spec.ipFamilies of the Service",
	"PrefixUnknown":      "check the IPv6 addresses of the nodes, and spec.prefixWithin of the pool: kubectl get speakers -o yaml",
	"PoolExhausted":      "add addresses to a pool, or delete unused Services: heraldctl pools",
	"QuotaExceeded":      "raise spec.namespaceQuota of the pool, or delete Services of this namespace",
	"PoolDraining":       "set spec.drain: false on the pool, or add another pool",
	"PoolNotFound":       "create the pool, or request another one with the annotation " + service.AnnotationAddressPool,
	"PoolNotAccepted":    "check why the pool is not accepted: heraldctl pools",
	"PoolNotAllowed":     "request another pool, or change the serviceAllocation of this one",
	"AddressOutsidePool": "request an address of a pool: heraldctl pools",
	"AddressInUse":       "request another address, or find its current holder: heraldctl announcements --ip ADDRESS",
	"AddressUsed":        "request another address, or change the address of its current user",
	"ServedByOther": "stop the load balancer that serves it, which heraldctl doctor finds. On k3s, start each server with --disable=servicelb. Otherwise, clear its address: " +
		`kubectl patch service NAME --subresource=status --type=merge -p '{"status":{"loadBalancer":null}}'`,
	"SharingConflict": "change what the message names in one of the two Services, or request another address for it",
}
