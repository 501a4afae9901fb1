package main

import (
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/cli/report"
	"heraldlb.io/herald/internal/tools/oci/gobuild"
)

func node(name, system, arch string, addresses ...string) corev1.Node {
	n := corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: name, Labels: map[string]string{corev1.LabelOSStable: system}}}
	n.Status.NodeInfo.Architecture = arch
	n.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}}
	for _, a := range addresses {
		n.Status.Addresses = append(n.Status.Addresses, corev1.NodeAddress{Type: corev1.NodeInternalIP, Address: a})
	}
	return n
}

func emptyCluster() *report.Snapshot {
	return &report.Snapshot{Namespace: defaultNamespace, ServerVersion: "v1.34.1", Nodes: []corev1.Node{node("n1", "linux", "arm64")}}
}

func TestPlan(t *testing.T) {
	t.Chdir("../../..")
	type change = func(*report.Snapshot)
	add := func(n corev1.Node) change { return func(s *report.Snapshot) { s.Nodes = append(s.Nodes, n) } }
	installed := func(annotation, value string, args ...string) change {
		return func(s *report.Snapshot) {
			s.Deployment = &appsv1.Deployment{ObjectMeta: metav1.ObjectMeta{Annotations: map[string]string{annotation: value}}}
			s.Deployment.Spec.Template.Spec.Containers = []corev1.Container{{Args: args}}
		}
	}
	metalLB := func(s *report.Snapshot) {
		s.Workloads = []report.Workload{{Kind: "Deployment", Name: "controller", Images: []string{"quay.io/metallb/controller:v0.16.1"}}}
	}
	image := func(ref string) change {
		return func(s *report.Snapshot) {
			installed(report.AnnotationManifest, defaultManifest)(s)
			s.Deployment.Spec.Template.Spec.Containers[0].Image = ref
		}
	}
	inRegistry, onNodes := image("r.example.com/me/herald-controller:v1@sha256:0"), image("localhost:7485/herald-controller:v1@sha256:0")
	build := func(version, registry string) options {
		return options{release: gobuild.Release{Version: version, Registry: registry}}
	}
	down := node("n2", "linux", "arm64")
	down.Status.Conditions[0].Status = corev1.ConditionUnknown
	cloud := func(s *report.Snapshot) {
		s.Workloads = []report.Workload{{Kind: "Deployment", Name: "cloud", Images: []string{"acme-cloud-controller-manager:1"}}}
	}
	servedByCloud := func(s *report.Snapshot) {
		s.Services = []corev1.Service{{Spec: corev1.ServiceSpec{Type: corev1.ServiceTypeLoadBalancer}}}
		s.Services[0].Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: "203.0.113.1"}}
	}
	const observe, layer2 = "manifests/herald-observe.yaml", "manifests/herald-layer2.yaml"
	for _, c := range []struct {
		name    string
		options options
		cluster []change
		want    string // part of the error, or of the manifest, the architectures and the registry
	}{
		{"a new cluster", options{}, nil, defaultManifest + " for arm64"},
		{"nodes of two architectures", options{}, []change{add(node("n2", "linux", "amd64"))}, " for amd64,arm64"},
		{"Windows gets no pods", options{}, []change{add(node("n2", "windows", "amd64"))}, " for arm64"},
		{"an architecture for later nodes", options{architectures: "arm64,amd64"}, nil, " for amd64,arm64"},
		{"an architecture that the nodes lack", options{architectures: "amd64"}, nil, "node n1 has the architecture arm64"},
		{"a node on which Herald does not run", options{}, []change{add(node("n2", "linux", "riscv64"))}, `n2 has the architecture "riscv64"`},
		{"no node is ready", options{}, []change{func(s *report.Snapshot) { s.Nodes[0].Status.Conditions = nil }}, "none of the nodes"},
		{"old Kubernetes", options{}, []change{func(s *report.Snapshot) { s.ServerVersion = "v1.29.0" }}, "requires Kubernetes"},
		{"a typo in the manifest's name", options{manifest: "layer2"}, nil, "or to one of manifests/"},
		{"a file that is no manifest", options{manifest: "config/samples/pool.yaml"}, nil, "names no image"},

		{"beside MetalLB", options{}, []change{metalLB}, "would compete"},
		{"beside it by force", options{force: true}, []change{metalLB}, defaultManifest + " for"},
		{"only observing it", options{manifest: observe}, []change{metalLB}, observe + " for"},
		{"no longer only observing it", options{manifest: defaultManifest},
			[]change{metalLB, installed(report.AnnotationManifest, observe, "--observe")}, "would compete"},
		{"an upgrade beside it changes nothing for the worse", options{}, []change{metalLB, installed(report.AnnotationManifest, layer2)}, layer2 + " for"},

		{"a cloud may have no load balancers", options{}, []change{cloud}, defaultManifest + " for"},
		{"but this one has", options{}, []change{cloud, servedByCloud}, "would compete"},

		{"no registry", build("v1", "localhost"), nil, " to localhost:7485"},
		{"the user has forgotten the registry", build("v2", "localhost"), []change{inRegistry}, "add REGISTRY=r.example.com/me to keep it"},
		{"or no longer wants it", build("v2", "none"), []change{inRegistry}, " to localhost:7485"},
		{"images were loaded by hand", build("v2", "localhost"), []change{image("localhost/herald-controller:dev")}, " to localhost:7485"},
		{"a node that is down would miss an upgrade", build("v2", "localhost"), []change{onNodes, add(down)}, "n2 is not ready"},
		{"unless it can pull later", build("v2", "r.example.com/me"), []change{onNodes, add(down)}, " to r.example.com/me"},
		{"it does not keep the installed build from a new node", build("v1", "localhost"), []change{onNodes, add(down)}, " to localhost:7485"},

		{"Helm has installed Herald", options{manifest: layer2}, []change{installed("meta.helm.sh/release-name", "lb")}, "Helm release herald-system/lb"},
		{"kubectl has", options{}, []change{installed("other", "")}, "settings that it does not know"},
		{"and the user names a manifest", options{manifest: layer2}, []change{installed("other", "")}, layer2 + " for"},
	} {
		s := emptyCluster()
		for _, change := range c.cluster {
			change(s)
		}
		var got string
		if p, err := newPlan(c.options, s); err != nil {
			got = err.Error()
		} else {
			got = p.manifest.path + " for " + strings.Join(p.architectures, ",") + " to " + p.form.Registry
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

func TestUpgradeKeepsThePullSecretUnlessToldOtherwise(t *testing.T) {
	s := &report.Snapshot{Deployment: &appsv1.Deployment{}}
	s.Deployment.Spec.Template.Spec.ImagePullSecrets = []corev1.LocalObjectReference{{Name: "old"}}
	for given, want := range map[string]string{"": "old", "new": "new", "none": ""} {
		if got := pullSecretName(options{pullSecret: given}, s, &manifest{}); got != want {
			t.Errorf("PULL_SECRET=%s: the pull secret is %q, want %q", given, got, want)
		}
	}
	if got := pullSecretName(options{}, s, &manifest{controller: *s.Deployment}); got != "" {
		t.Errorf("%q replaces the pull secrets of the user's manifest", got)
	}
}

func TestWithAPullSecretSpeakersReadOnlyTheSecretsThatTheyNeed(t *testing.T) {
	t.Chdir("../../..")
	s := emptyCluster()
	for _, secret := range []string{"tor", "tor", ""} {
		peer := &v1beta1.BGPPeer{Spec: v1beta1.BGPPeerSpec{PasswordSecret: &v1beta1.SecretReference{Name: secret}}}
		s.Resources.BGPPeers = append(s.Resources.BGPPeers, peer)
	}
	for o, want := range map[options][]string{
		{}:                    nil,
		{pullSecret: "login"}: {"herald-gossip", "tor"},
		{pullSecret: "login", manifest: "manifests/herald-layer2.yaml"}: {"herald-gossip"},
	} {
		o.release.Registry = "registry.example.com"
		p, err := newPlan(o, s)
		if err != nil {
			t.Fatal(err)
		}
		m, err := p.final(references{"controller": "r/controller", "speaker": "r/speaker"})
		if err != nil {
			t.Fatal(err)
		}
		var role rbacv1.Role
		for _, object := range m.objects {
			if is(object, "Role", speakerName) {
				err = runtime.DefaultUnstructuredConverter.FromUnstructured(object.Object, &role)
			}
		}
		if err != nil || !slices.Equal(role.Rules[0].ResourceNames, want) {
			t.Errorf("%+v: the speakers' Role has %v, %v; want the Secrets %v", o, role.Rules[0], err, want)
		}
	}
}
