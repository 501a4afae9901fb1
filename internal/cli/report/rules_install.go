package report

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/version"

	"heraldlb.io/herald/internal/kube"
	"heraldlb.io/herald/internal/kube/leader"
	"heraldlb.io/herald/internal/problem"
	"heraldlb.io/herald/internal/service"
)

// This file contains the rules about Herald's installation and the cluster around it.

// Controllers is the state of the controllers, one of which leads.
type Controllers struct {
	Desired   int32     `json:"desired"`
	Ready     int32     `json:"ready"`
	Leader    string    `json:"leader,omitempty"`
	Version   string    `json:"version,omitempty"`   // that the leader reports
	Renewed   time.Time `json:"renewed"`             // when the leader last renewed its Lease
	Observing bool      `json:"observing,omitempty"` // they run with --observe
}

func controllers(s *Snapshot) Controllers {
	c := Controllers{Observing: s.Observes()}
	if d := s.Deployment; d != nil {
		c.Desired, c.Ready = 1, d.Status.ReadyReplicas
		if d.Spec.Replicas != nil {
			c.Desired = *d.Spec.Replicas
		}
	}
	if l := s.Lease; l != nil && l.Spec.HolderIdentity != nil && l.Spec.RenewTime != nil {
		c.Leader, c.Version = leader.ParseIdentity(*l.Spec.HolderIdentity)
		c.Renewed = l.Spec.RenewTime.Time
		if written := renewalWritten(l); !written.IsZero() && written.Sub(c.Renewed).Abs() > maxLeaseAge {
			c.Renewed = written // the leader's clock is wrong
		}
	}
	return c
}

// maxLeaseAge is the maximum age of a Lease whose holder is alive. It renews the Lease every two seconds.
const maxLeaseAge = 30 * time.Second

// renewalWritten returns when the API server last noted that a Lease was renewed, or the zero time. The Lease itself contains the time
// of the leader's clock.
func renewalWritten(l *coordinationv1.Lease) (last time.Time) {
	for _, m := range l.ManagedFields {
		if m.Time != nil && m.FieldsV1 != nil && bytes.Contains(m.FieldsV1.GetRawBytes(), []byte(`"f:renewTime"`)) && m.Time.After(last) {
			last = m.Time.Time
		}
	}
	return last
}

// The objects of Herald's installation.
func (s *Snapshot) deployment() object { return object{"Deployment", s.Namespace, "herald-controller"} }
func (s *Snapshot) daemonSet() object  { return object{"DaemonSet", s.Namespace, "herald-speaker"} }
func (s *Snapshot) lease() object      { return object{"Lease", s.Namespace, "herald-controller"} }

func controllerProblems(s *Snapshot, st *Status) (out []Finding) {
	c := st.Controllers
	switch {
	case s.Deployment == nil:
	case c.Ready == 0:
		out = append(out, found(problem.NoControllerReady, s.deployment(), problem.NoControllerReady.Meaning))
	case c.Ready < c.Desired:
		message := fmt.Sprintf("%d of %d controllers are ready", c.Ready, c.Desired)
		out = append(out, found(problem.ControllerNotReady, s.deployment(), message))
	}
	if c.Renewed.IsZero() {
		return out
	}
	if clock := s.Lease.Spec.RenewTime.Time; !clock.Equal(c.Renewed) {
		how := Age(c.Renewed, clock) + " behind"
		if clock.After(c.Renewed) {
			how = Age(clock, c.Renewed) + " ahead of"
		}
		const format = "the clock of controller %s is %s the API server's: " +
			"times and ages are displayed wrongly; nothing else is affected"
		out = append(out, found(problem.ClockSkew, s.lease(), fmt.Sprintf(format, c.Leader, how)))
	}
	if s.Now.Sub(c.Renewed) > maxLeaseAge {
		out = append(out, found(problem.NoLeader, s.lease(), problem.NoLeader.Meaning).since(c.Renewed))
	}
	return out
}

// oldestKubernetes is the oldest release with all APIs that Herald uses.
const oldestKubernetes = "1.32"

func kubernetesVersion(s *Snapshot, _ *Status) []Finding {
	v, err := version.ParseGeneric(s.ServerVersion)
	if err != nil || v.AtLeast(version.MustParseGeneric(oldestKubernetes)) {
		return nil
	}
	kubernetes := object{kind: "Kubernetes", name: s.ServerVersion}
	return []Finding{found(problem.UnsupportedKubernetes, kubernetes, "Herald requires Kubernetes "+oldestKubernetes)}
}

func missingCRDs(s *Snapshot, _ *Status) (out []Finding) {
	for _, u := range s.Unread {
		if u.NoKind && !s.FromConfigMap {
			kind := object{kind: "Kind", name: string(u.What)}
			f := found(problem.KindNotInstalled, kind, "the API server does not serve "+kind.name)
			f.summary = problem.KindNotInstalled.Meaning
			out = append(out, f)
		}
	}
	return out
}

func missingRights(s *Snapshot, _ *Status) (out []Finding) {
	missing := map[string][]string{} // by service account
	lacksMore := map[string]bool{}   // than passwords
	for _, r := range s.Rights {
		if r.Reviewed && !r.Allowed {
			what := r.Verb + " " + r.Resource
			if r.Group != "" {
				what += "." + r.Group
			}
			if r.Name != "" {
				what += "/" + r.Name
			}
			missing[r.Account] = append(missing[r.Account], what)
			isPassword := r.Resource == "secrets" && r.Name != "" && r.Name != kube.GossipSecret
			lacksMore[r.Account] = lacksMore[r.Account] || !isPassword
		}
	}
	for _, account := range slices.Sorted(maps.Keys(missing)) {
		message := "missing permissions: " + strings.Join(missing[account], ", ")
		p := problem.SecretNotAllowed
		if lacksMore[account] {
			p = problem.NotAllowed
		}
		out = append(out, found(p, object{kind: "ServiceAccount", name: account}, message).alone())
	}
	return out
}

func podProblems(s *Snapshot, _ *Status) (out []Finding) {
	for i := range s.Pods {
		if p := &s.Pods[i]; !kube.PodReady(p) && p.DeletionTimestamp == nil {
			message := "not ready on node " + p.Spec.NodeName + ": " + PodState(p)
			kind := problem.PodNotReady
			if CannotPull(p) { // so there are no logs
				kind = problem.ImageNotPulled
			}
			f := found(kind, object{"Pod", p.Namespace, p.Name}, message).alone()
			for _, c := range p.Status.Conditions {
				if c.Type == corev1.PodReady {
					f.Since = c.LastTransitionTime.Time
				}
			}
			out = append(out, f)
		}
	}
	if d := s.DaemonSet; d != nil && d.Status.NumberReady < d.Status.DesiredNumberScheduled {
		message := fmt.Sprintf("%d of %d speakers are ready", d.Status.NumberReady, d.Status.DesiredNumberScheduled)
		out = append(out, found(problem.SpeakersNotReady, s.daemonSet(), message))
	}
	return out
}

// Versions returns the nodes that run each version of the speaker.
func Versions(s *Snapshot) map[string][]string {
	nodes := map[string][]string{}
	for _, sp := range s.Speakers {
		if v := sp.Status.Version; v != "" {
			nodes[v] = append(nodes[v], sp.Name)
		}
	}
	return nodes
}

// VersionLines returns a text for each version.
func VersionLines(nodes map[string][]string) (texts []string) {
	for _, v := range slices.Sorted(maps.Keys(nodes)) {
		slices.Sort(nodes[v])
		texts = append(texts, v+" on "+list(nodes[v]))
	}
	return texts
}

// ControllerVersion returns the version that the leading controller reports, or an empty text.
func ControllerVersion(s *Snapshot) string { return controllers(s).Version }

// versionSkew compares what programs report. The names of images prove nothing: several builds can have one tag.
func versionSkew(s *Snapshot, st *Status) (out []Finding) {
	nodes := Versions(s)
	speakers := strings.Join(VersionLines(nodes), "; ")
	if len(nodes) > 1 {
		out = append(out, found(problem.SpeakerSkew, s.daemonSet(), problem.SpeakerSkew.Meaning+": "+speakers))
	}
	if v := st.Controllers.Version; v != "" && len(nodes) > 0 && nodes[v] == nil {
		message := fmt.Sprintf("the leading controller has version %s, the speakers %s", v, speakers)
		out = append(out, found(problem.ControllerSkew, s.deployment(), message))
	}
	return out
}

const observingControllers = "the controllers run with --observe: they assign no addresses"

func observingPrograms(s *Snapshot, st *Status) (out []Finding) {
	if st.Controllers.Observing {
		out = append(out, found(problem.Observing, s.deployment(), observingControllers).alone())
	}
	n := 0
	for _, sp := range st.Speakers {
		if sp.Observing {
			n++
		}
	}
	if n > 0 {
		all := Count(len(st.Speakers), "speaker")
		message := fmt.Sprintf("%d of %s run with --observe: they announce nothing", n, all)
		out = append(out, found(problem.Observing, s.daemonSet(), message).alone())
	}
	return out
}

// loadBalancerImages are parts of the image names of other load balancers.
var loadBalancerImages = map[string]string{
	"metallb/controller": "MetalLB", "kube-vip/kube-vip-cloud-provider": "kube-vip", "purelb/allocator": "PureLB",
	"kubesphere/openelb": "OpenELB", "rancher/klipper-lb": "ServiceLB", "loxilb/kube-loxilb": "loxilb",
	"cloud-controller-manager": "a cloud controller manager", ownImage: "another Herald",
}

// ownImage is part of the name of the controller's image. In another namespace, it belongs to another Herald.
const ownImage = "herald-controller"

// otherLoadBalancers finds programs that also assign addresses to Services without a class.
func otherLoadBalancers(s *Snapshot, _ *Status) (out []Finding) {
	if s.Class != "" || s.Observes() {
		return nil // Herald does not serve Services without a class
	}
	for _, w := range s.Workloads {
		if w.Class != "" && w.Class != service.Class {
			continue
		}
		for _, part := range slices.Sorted(maps.Keys(loadBalancerImages)) {
			if w.Namespace == s.Namespace && part == ownImage {
				continue
			}
			if slices.ContainsFunc(w.Images, func(image string) bool { return strings.Contains(image, part) }) {
				const runs = " runs in this cluster and may also serve Services without a loadBalancerClass"
				f := found(problem.OtherLoadBalancer, object{w.Kind, w.Namespace, w.Name}, loadBalancerImages[part]+runs)
				f.cause.subject = part
				out = append(out, f)
			}
		}
	}
	for i := range s.Services {
		svc := &s.Services[i]
		ofAnother := len(service.AddressesOf(svc).Assigned()) == 0 && len(svc.Status.LoadBalancer.Ingress) > 0
		if svc.Spec.LoadBalancerClass == nil && service.OfClass(svc, "") && ofAnother {
			ingress := svc.Status.LoadBalancer.Ingress[0]
			message := cmp.Or(kube.IngressManager(svc), "another client") + " assigned " + ingress.IP + ingress.Hostname
			out = append(out, found(problem.AddressOfAnother, serviceObject(svc), message))
		}
	}
	return out
}

// assigningPlugins finds network plugins and distributions that assign addresses to Services without a class unless a setting prevents it.
// docs/migration.md lists them.
func assigningPlugins(s *Snapshot, _ *Status) (out []Finding) {
	if s.Class != "" || s.Observes() {
		return nil
	}
	add := func(kind, name, who, remedy string) {
		f := found(problem.OtherLoadBalancer, object{kind: kind, name: name},
			who+" to Services without a loadBalancerClass, and replaces those of Herald")
		f.Remedy, f.cause.subject = remedy, who
		out = append(out, f)
	}
	var cilium, calico string // their settings
	for _, o := range s.Assigners {
		switch o.GetKind() {
		case "ConfigMap":
			cilium, _, _ = unstructured.NestedString(o.Object, "data", "default-lb-service-ipam")
		case "KubeControllersConfiguration":
			calico, _, _ = unstructured.NestedString(o.Object, "spec", "controllers", "loadBalancer", "assignIPs")
		}
	}
	for _, o := range s.Assigners {
		switch o.GetKind() {
		case "CiliumLoadBalancerIPPool":
			if disabled, _, _ := unstructured.NestedBool(o.Object, "spec", "disabled"); !disabled && (cilium == "" || cilium == "lbipam") {
				add(o.GetKind(), o.GetName(), "Cilium assigns addresses of this pool",
					"set defaultLBServiceIPAM of Cilium's chart to none, and restart the Deployment cilium-operator")
			}
		case "IPPool":
			if uses, _, _ := unstructured.NestedStringSlice(o.Object, "spec", "allowedUses"); slices.Contains(uses, "LoadBalancer") && calico != "RequestedServicesOnly" {
				add(o.GetKind(), o.GetName(), "Calico assigns addresses of this pool",
					`kubectl patch kubecontrollersconfiguration default --type merge -p '{"spec":{"controllers":{"loadBalancer":{"assignIPs":"RequestedServicesOnly"}}}}'`)
			}
		}
	}
	for _, n := range s.Nodes {
		if runs, _ := service.RunsServiceLB(&n); runs {
			add(KindNode, n.Name, "k3s runs ServiceLB, which assigns nodes' addresses",
				"start each server of k3s with --disable=servicelb")
		}
	}
	return out
}

// excludedNodes checks the label that excludes nodes from external load balancers.
func excludedNodes(s *Snapshot, _ *Status) []Finding {
	const label = corev1.LabelNodeExcludeBalancers
	eligible := func(n corev1.Node) bool { _, excluded := n.Labels[label]; return !excluded }
	if len(s.Nodes) == 0 || slices.ContainsFunc(s.Nodes, eligible) {
		return nil
	}
	p := problem.EveryNodeExcluded
	return []Finding{found(p, object{kind: KindNode, name: s.Nodes[0].Name}, p.Meaning)}
}
