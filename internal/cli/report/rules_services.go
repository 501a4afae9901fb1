package report

import (
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/ipam"
	"heraldlb.io/herald/internal/problem"
	"heraldlb.io/herald/internal/service"
)

// This file contains the rules about the configuration, pools and Services.

func invalidConfiguration(s *Snapshot, _ *Status) (out []Finding) {
	_, problems := config.New(s.Resources)
	for _, p := range problems {
		out = append(out, invalidObject(p))
	}
	if c := condition(s.Documents, config.ConditionAccepted); c.Status == metav1.ConditionFalse {
		f := found(problem.Rejected.Of(c.Reason), object{config.KindConfigMap, s.Namespace, s.ConfigMap}, c.Message)
		out = append(out, f.alone())
	}
	return out
}

func invalidObject(p config.Problem) Finding {
	reasons := problem.Rejected
	if p.Condition != config.ConditionAccepted {
		reasons = problem.Unresolved
	}
	f := found(reasons.Of(p.Reason), object{kind: p.Kind, name: p.Name}, p.Text())
	f.cause.subject = f.Message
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
		if p.State == StateAvailable || !p.accepted || p.State == string(ipam.PoolExhausted) && single && !waiting {
			continue
		}
		kind := problem.PoolUnavailable.Of(p.State)
		if p.State == problem.PoolNotConsidered.ID {
			kind = problem.PoolNotConsidered
		}
		f := found(kind, object{kind: KindPool, name: p.Name}, p.Message).since(p.since)
		f.pool, f.cause.subject = p.Name, p.Name
		out = append(out, f)
	}
	return out
}

// usedAddresses finds addresses that are not assigned any more, because a host outside the cluster uses them.
func usedAddresses(s *Snapshot, _ *Status) (out []Finding) {
	for _, p := range s.Resources.Pools {
		for _, addr := range p.Status.UsedByHosts {
			message := addr + " is not assigned, because a host outside the cluster uses it"
			out = append(out, found(problem.AddressUsed, object{kind: KindPool, name: p.Name}, message).alone())
		}
	}
	return out
}

// waitingServices finds Services without an address or an announcement.
func waitingServices(_ *Snapshot, st *Status) []Finding { return st.waiting }

// ignoredAnnotations finds Services whose requests have no effect.
func ignoredAnnotations(s *Snapshot, _ *Status) (out []Finding) {
	for i := range s.Services {
		svc := &s.Services[i]
		if !service.OfClass(svc, s.Class) {
			continue
		}
		for _, ignored := range service.Ignored(svc) {
			f := found(problem.AnnotationIgnored, serviceObject(svc), ignored.Why)
			f.Remedy, f.cause.subject = ignored.Remedy, ignored.Why
			out = append(out, f)
		}
	}
	return out
}

func serviceObject(svc *corev1.Service) object {
	return object{problem.KindService, svc.Namespace, svc.Name}
}
