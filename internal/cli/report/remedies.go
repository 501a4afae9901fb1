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
	if remedy := f.problem.Variant(append(s.installation(), s.kindOfPool(f.pool))...); remedy != "" {
		f.Remedy = s.FillIn(remedy)
	}
	return f
}

// installation returns how Herald was installed.
func (s *Snapshot) installation() []problem.Case {
	switch d := s.Deployment; {
	case s.HelmRelease() != "" && d.Labels["helm.sh/chart"] == "herald-0.0.0-dev":
		return []problem.Case{problem.WithClonedChart, problem.WithHelm}
	case s.HelmRelease() != "":
		return []problem.Case{problem.WithHelm}
	case d != nil && d.Annotations[AnnotationManifest] != "":
		return []problem.Case{problem.WithMakeInstall}
	}
	return nil
}

// FillIn replaces the placeholders for facts of the installation in a command.
func (s *Snapshot) FillIn(command string) string {
	registry := s.UsersRegistry()
	if registry != "" {
		registry = " REGISTRY=" + registry
	}
	return strings.NewReplacer(problem.Registry, registry, problem.Release, s.HelmRelease()+" --namespace "+s.Namespace).Replace(command)
}

// HelmRelease returns the name of the release that manages Herald, or an empty text.
func (s *Snapshot) HelmRelease() string {
	if s.Deployment == nil {
		return ""
	}
	return s.Deployment.Annotations[AnnotationRelease]
}

// NodeRegistry is the registry that make install runs on each node if the user names none.
const NodeRegistry = "localhost:7485"

// UsersRegistry returns the host and path from which nodes pull Herald. It is empty if the images are on the nodes.
func (s *Snapshot) UsersRegistry() string {
	if s.Deployment == nil {
		return ""
	}
	for _, c := range s.Deployment.Spec.Template.Spec.Containers {
		end := strings.LastIndex(c.Image, "/"+ownImage)
		if end > 0 && c.Image[:end] != NodeRegistry && c.Image[:end] != "localhost" {
			return c.Image[:end]
		}
	}
	return ""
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
