package report

import (
	"cmp"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/problem"
	"heraldlb.io/herald/internal/service"
)

// This file fits remedies to the kind of pool, and to the way in which Herald was installed.

// Annotations of the controllers' Deployment.
const (
	// AnnotationManifest is the path of the manifest that make install has applied.
	AnnotationManifest = "heraldlb.io/manifest"
	// AnnotationRelease is the name of the Helm release.
	AnnotationRelease = "meta.helm.sh/release-name"
)

// remedyFor returns what to do if an object has a problem.
func remedyFor(p problem.Problem, o object) string {
	return strings.NewReplacer("NAMESPACE", o.namespace, "NAME", o.name).Replace(p.Remedy)
}

// fitted returns a Finding with the remedy for this cluster.
func (s *Snapshot) fitted(f Finding) Finding {
	way, names := s.installation()
	if remedy := f.problem.Variant(way, s.kindOfPool(f.pool)); remedy != "" {
		f.Remedy = strings.NewReplacer(names...).Replace(remedy)
	}
	return f
}

// installation returns how Herald was installed, and pairs of placeholders and their values.
func (s *Snapshot) installation() (way problem.Case, names []string) {
	d := s.Deployment
	switch {
	case d == nil:
		return "", nil
	case d.Annotations[AnnotationRelease] != "":
		return problem.WithHelm, []string{problem.Release, d.Annotations[AnnotationRelease] + " --namespace " + s.Namespace}
	case d.Annotations[AnnotationManifest] == "":
		return "", nil
	}
	for _, c := range d.Spec.Template.Spec.Containers {
		if end := strings.LastIndex(c.Image, "/"+ownImage); end > 0 {
			names = []string{problem.Registry, c.Image[:end]}
		}
	}
	return problem.WithMakeInstall, names
}

// kindOfPool returns the kind of a pool. Without a name, it considers all pools that Services get without a request.
// Then the advice for listed addresses comes first, and that for DHCP second.
func (s *Snapshot) kindOfPool(name string) (kind problem.Case) {
	automatic := func(p *v1beta1.IPAddressPool) bool { return p.Spec.AutoAssign == nil || *p.Spec.AutoAssign }
	for _, p := range s.Resources.Pools {
		switch {
		case p.Name != name && (name != "" || !automatic(p)):
		case p.Spec.DHCP != nil:
			kind = problem.WithDHCP
		case p.Spec.Nodes == nil:
			return ""
		case kind == "":
			kind = problem.WithNodes
		}
	}
	return kind
}

// requestedPool returns the pool that a Service requests, or an empty text if it requests none or several.
func requestedPool(svc *corev1.Service) string {
	if req, _ := service.Of(svc, *cmp.Or(svc.Spec.LoadBalancerClass, new(""))); len(req.Pools) == 1 {
		return req.Pools[0]
	}
	return ""
}
