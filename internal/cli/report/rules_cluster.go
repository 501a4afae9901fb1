package report

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"heraldlb.io/herald/internal/kube"
	"heraldlb.io/herald/internal/problem"
	"heraldlb.io/herald/internal/service"
)

// This file contains the rules about the cluster around Herald.

// loadBalancerImages are parts of the image names of other load balancers.
var loadBalancerImages = map[string]string{
	"metallb/controller": "MetalLB", "kube-vip/kube-vip-cloud-provider": "kube-vip", "purelb/allocator": "PureLB",
	"kubesphere/openelb": "OpenELB", "rancher/klipper-lb": "ServiceLB", "loxilb/kube-loxilb": "loxilb",
	cloudImage: "a cloud controller manager", ownImage: "another Herald",
}

// ownImage is part of the name of the controller's image. In another namespace, it belongs to another Herald.
const ownImage = "herald-controller"

// cloudImage is part of the image name of most cloud controller managers.
const cloudImage = "cloud-controller-manager"

// HasImage reports whether the name of one of a workload's images contains a text.
func (w Workload) HasImage(part string) bool {
	return slices.ContainsFunc(w.Images, func(image string) bool { return strings.Contains(image, part) })
}

// IsHerald reports whether a workload is a controller of Herald.
func (w Workload) IsHerald() bool { return w.HasImage(ownImage) }

// IsCloudController reports whether a workload is a cloud controller manager. Many of these only manage nodes.
func (w Workload) IsCloudController() bool { return w.HasImage(cloudImage) }

// onlyManagesNodes reports whether a cloud controller manager is known to ignore Services.
func (w Workload) onlyManagesNodes() bool {
	if w.HasImage("talos-"+cloudImage) || w.HasImage("proxmox-"+cloudImage) {
		return true
	}
	controllers := strings.Split(cmp.Or(w.Controllers, "*"), ",")
	for _, c := range controllers {
		if name, off := strings.CutPrefix(c, "-"); name == "service" || name == "service-lb-controller" {
			return off
		}
	}
	return !slices.Contains(controllers, "*")
}

// otherLoadBalancers finds programs that also assign addresses to Services without a class.
func otherLoadBalancers(s *Snapshot, _ *Status) (out []Finding) {
	if s.Class != "" || s.Observes() {
		return nil // Herald does not serve Services without a class
	}
	for _, w := range s.Workloads {
		hasOtherClass := w.Class != "" && w.Class != service.Class
		if hasOtherClass || w.IsCloudController() && w.onlyManagesNodes() {
			continue
		}
		for _, part := range slices.Sorted(maps.Keys(loadBalancerImages)) {
			if w.Namespace == s.Namespace && part == ownImage {
				continue
			}
			if w.HasImage(part) {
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
