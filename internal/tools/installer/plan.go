package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/component-helpers/scheduling/corev1/nodeaffinity"

	"heraldlb.io/herald/internal/cli/report"
	clusterstate "heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/kube"
	"heraldlb.io/herald/internal/problem"
	"heraldlb.io/herald/internal/tools/oci/images"
)

// plan is what the installer will do in a cluster.
type plan struct {
	manifest       *manifest
	upgrade        bool
	forHelm        bool // the manifest only describes the pods, and is not applied
	form           images.Form
	registryInUse  bool          // nodes have pulled the installed Herald from this registry of the user
	nodes          []corev1.Node // on which Herald's pods may run
	architectures  []string
	pullSecret     string
	speakerSecrets []string // the names of those that speakers need
	// unconfigured means that the configuration is a ConfigMap which does not exist yet. Pods wait for it.
	unconfigured bool
	warnings     []string
}

// newPlan decides what to install. It returns an error if that would fail, or harm the cluster.
func newPlan(o options, s *report.Snapshot) (*plan, error) {
	p := &plan{upgrade: s.Deployment != nil}
	path, err := manifestPath(o, s)
	if err != nil {
		return nil, err
	}
	if p.manifest, err = readManifest(path); err != nil {
		return nil, err
	}
	p.pullSecret = pullSecretName(o, s, p.manifest)
	if err := p.planImages(o, s); err != nil {
		return nil, err
	}
	for _, u := range s.Unread {
		if u.What == report.InputConfiguration && !u.NoKind && u.Cause != report.NotFound {
			return nil, errors.New(u.Why) // speakers could lose the permission for their passwords
		}
	}

	// heraldctl's rules judge the cluster as it will be.
	next, pod := *s, p.manifest.controller.Spec.Template.Spec
	next.Deployment, next.DaemonSet, next.Class = &p.manifest.controller, &p.manifest.speaker, report.Setting(pod, "lb-class", "")
	p.speakerSecrets = next.SpeakerSecrets()
	p.unconfigured = report.Setting(pod, "config-source", "") == kube.ConfigFromConfigMap && s.ConfigMap == ""
	if old := findings(&next, problem.CheckKubernetes); old != nil {
		return nil, errors.New(old[0])
	}
	p.warnings = findings(&next, problem.CheckOthers)
	// Whether a cloud has load balancers is unknown until a Service has an address from it.
	next.Workloads = slices.DeleteFunc(slices.Clone(s.Workloads), report.Workload.IsCloudController)
	competitors := findings(&next, problem.CheckOthers)
	servesAlready := p.upgrade && s.Class == "" && !s.Observes()
	if competitors != nil && !servesAlready && !o.force {
		return nil, fmt.Errorf("another load balancer would compete with Herald:\n  %s\n"+
			"To migrate, begin with MANIFEST=manifests/herald-observe.yaml (docs/migration.md). To install anyway, add FORCE=1",
			strings.Join(competitors, "\n  "))
	}
	return p, nil
}

// newHelmPlan decides how to deliver images to the installed pods, or else to those of the default installation.
func newHelmPlan(o options, s *report.Snapshot) (*plan, error) {
	m, err := readManifest(defaultManifest)
	if err != nil {
		return nil, err
	}
	m.namespaces = nil
	p := &plan{manifest: m, forHelm: true, upgrade: s.Deployment != nil && s.DaemonSet != nil}
	if p.upgrade {
		m.controller, m.speaker = *s.Deployment, *s.DaemonSet
	}
	if o.pullSecret != "none" {
		p.pullSecret = o.pullSecret
	}
	return p, p.planImages(o, s)
}

// hasNamespace reports whether Herald's namespace exists when the images are tried. Helm creates it later.
func (p *plan) hasNamespace() bool { return p.upgrade || !p.forHelm }

// planImages decides which images to build, and where to push them.
func (p *plan) planImages(o options, s *report.Snapshot) error {
	if err := p.selectNodes(s.Nodes, images.ParseArchitectures(o.architectures)); err != nil {
		return err
	}
	p.form = images.Form{Registry: report.NodeRegistry, Tag: o.release.Version, Gzip: true}
	switch installed := s.UsersRegistry(); o.release.Registry {
	case "none":
	case "", images.Checkout.Registry: // the user has named none
		if installed != "" {
			return fmt.Errorf("nodes pull Herald from a registry: add REGISTRY=%s to keep it, "+
				"or REGISTRY=none to run one on each node instead", installed)
		}
	default:
		p.form.Registry, p.registryInUse = o.release.Registry, o.release.Registry == installed
		return nil
	}
	if o.pullSecret != "" && o.pullSecret != "none" {
		return errors.New("PULL_SECRET is for a registry of your own: add REGISTRY=HOST/PATH, or omit it")
	}
	// A node that is down now would return to a new pod without its image.
	down := slices.IndexFunc(p.nodes, func(n corev1.Node) bool { return !nodeReady(n) })
	thisBuild := p.form.Ref(images.Program{Name: "controller"}) + "@"
	if down >= 0 && p.upgrade && !strings.HasPrefix(s.Deployment.Spec.Template.Spec.Containers[0].Image, thisBuild) {
		return fmt.Errorf("node %s is not ready, so it cannot get the new images: start the node, or delete it", p.nodes[down].Name)
	}
	return nil
}

// toNodes reports whether the images go to a registry on each node.
func (p *plan) toNodes() bool { return p.form.Registry == report.NodeRegistry }

// manifestPath returns the manifest to apply. An upgrade must not replace settings without being asked.
func manifestPath(o options, s *report.Snapshot) (string, error) {
	if s.Deployment == nil {
		return cmp.Or(o.manifest, defaultManifest), nil
	}
	if release := s.HelmRelease(); release != "" {
		return "", fmt.Errorf("the Helm release %s/%s manages Herald: run %s, and then the command that it prints",
			s.Namespace, release, s.FillIn("make push"+problem.Registry))
	}
	path := cmp.Or(o.manifest, s.Deployment.Annotations[report.AnnotationManifest])
	if path == "" {
		return "", fmt.Errorf("namespace %s has a Herald that make install has not installed, with settings that it does not know: "+
			"name the manifest that replaces them, such as MANIFEST=%s", s.Namespace, defaultManifest)
	}
	return path, nil
}

// pullSecretName returns the pull secret to add to a manifest: the one asked for, or the one that is installed.
func pullSecretName(o options, s *report.Snapshot, m *manifest) string {
	switch {
	case o.pullSecret == "none":
		return ""
	case o.pullSecret != "" || s.Deployment == nil || m.controller.Spec.Template.Spec.ImagePullSecrets != nil:
		return o.pullSecret
	}
	if installed := s.Deployment.Spec.Template.Spec.ImagePullSecrets; len(installed) > 0 {
		return installed[0].Name
	}
	return ""
}

// selectNodes finds the nodes of Herald's pods, and the architectures to build for: those asked for, or the nodes'.
func (p *plan) selectNodes(all []corev1.Node, asked []string) error {
	supported := strings.Join(images.Architectures, " and ")
	for _, arch := range asked {
		if !slices.Contains(images.Architectures, arch) {
			return fmt.Errorf("ARCHS names the architecture %s, but Herald runs only on %s", arch, supported)
		}
	}
	p.architectures = asked
	for _, n := range all {
		if !selects(p.manifest.speaker.Spec.Template.Spec, &n) && !selects(p.manifest.controller.Spec.Template.Spec, &n) {
			continue
		}
		p.nodes = append(p.nodes, n)
		switch arch := cmp.Or(n.Status.NodeInfo.Architecture, n.Labels[corev1.LabelArchStable]); {
		case slices.Contains(p.architectures, arch):
		case !slices.Contains(images.Architectures, arch):
			return fmt.Errorf("node %s has the architecture %q, but Herald runs only on %s: "+
				"exclude the node with a nodeSelector for both programs, in a MANIFEST of your own", n.Name, arch, supported)
		case len(asked) > 0:
			return fmt.Errorf("node %s has the architecture %s, which ARCHS=%s lacks: add it, or omit ARCHS", n.Name, arch, strings.Join(asked, ","))
		default:
			p.architectures = append(p.architectures, arch)
		}
	}
	if len(p.readyNodes()) == 0 {
		return errors.New("none of the nodes that the manifest selects is ready: see kubectl get nodes. Herald needs Linux and a network plugin")
	}
	slices.Sort(p.architectures)
	return nil
}

func selects(pod corev1.PodSpec, n *corev1.Node) bool {
	matches, _ := nodeaffinity.GetRequiredNodeAffinity(&corev1.Pod{Spec: pod}).Match(n) // the API server reports invalid terms
	return matches
}

func (p *plan) readyNodes() []corev1.Node {
	return slices.DeleteFunc(slices.Clone(p.nodes), func(n corev1.Node) bool { return !nodeReady(n) })
}

func nodeReady(n corev1.Node) bool { return !clusterstate.NodeOf(&n).NotReady }

// findings returns what one check of heraldctl doctor finds, with the remedies.
func findings(s *report.Snapshot, check problem.Check) (texts []string) {
	for _, c := range report.Diagnose(s) {
		if c.ID != check.ID {
			continue
		}
		for _, cause := range c.Causes {
			texts = append(texts, cause.Object+": "+cause.Message+"\n    -> "+cause.Remedy)
		}
	}
	return texts
}

func (p *plan) print(out io.Writer) {
	fmt.Fprintf(out, "Nodes:     %d\n", len(p.nodes))
	for _, n := range p.nodes {
		switch {
		case nodeReady(n):
		case p.toNodes():
			fmt.Fprintf(out, "warning: node %s is not ready, and gets no images: repeat this command when it is back\n", n.Name)
		default:
			fmt.Fprintf(out, "warning: node %s is not ready\n", n.Name)
		}
	}
	for _, w := range p.warnings {
		fmt.Fprintln(out, "warning:", w)
	}
}
