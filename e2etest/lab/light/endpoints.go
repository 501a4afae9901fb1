package light

import (
	"strings"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/utils/net"

	"heraldlb.io/herald/internal/kube/kubetest/apiserver"
)

// writeEndpoints reconciles an EndpointSlice per family for each Service with a selector.
func (c controllers) writeEndpoints() {
	pods := list[corev1.Pod](c.Server, "pods")
	zones := map[string]string{}
	for _, n := range list[corev1.Node](c.Server, "nodes") {
		zones[n.Name] = n.Labels[corev1.LabelTopologyZone]
	}
	for _, svc := range list[corev1.Service](c.Server, "services") {
		if len(svc.Spec.Selector) == 0 {
			continue
		}
		for _, family := range svc.Spec.IPFamilies {
			ref := apiserver.Ref{Resource: "endpointslices", Namespace: svc.Namespace, Name: svc.Name + "-" + strings.ToLower(string(family))}
			wanted := endpointsOf(svc, family, pods)
			addTopology(wanted, svc, zones)
			if c.Get(ref) == nil {
				wanted.Name, wanted.Namespace = ref.Name, ref.Namespace
				_ = c.Create(ref.Resource, wanted) // retried with the next change
				continue
			}
			edit(c.Server, ref, func(s *discoveryv1.EndpointSlice) {
				s.Labels, s.Endpoints, s.Ports = wanted.Labels, wanted.Endpoints, wanted.Ports
			})
		}
	}
}

func endpointsOf(svc *corev1.Service, family corev1.IPFamily, pods []*corev1.Pod) *discoveryv1.EndpointSlice {
	s := &discoveryv1.EndpointSlice{AddressType: discoveryv1.AddressType(family), Endpoints: []discoveryv1.Endpoint{}}
	s.Labels = map[string]string{discoveryv1.LabelServiceName: svc.Name, discoveryv1.LabelManagedBy: "endpointslice-controller.k8s.io"}
	s.OwnerReferences = []metav1.OwnerReference{{APIVersion: "v1", Kind: "Service", Name: svc.Name, UID: svc.UID}}
	if svc.Spec.ClusterIP == corev1.ClusterIPNone {
		s.Labels[corev1.IsHeadlessService] = ""
	}
	for _, p := range pods {
		if p.Namespace != svc.Namespace || !labels.SelectorFromSet(svc.Spec.Selector).Matches(labels.Set(p.Labels)) {
			continue
		}
		serving, terminating := podReady(p), p.DeletionTimestamp != nil
		ready := serving && !terminating || svc.Spec.PublishNotReadyAddresses
		for _, ip := range p.Status.PodIPs {
			if net.IsIPv6String(ip.IP) != (family == corev1.IPv6Protocol) {
				continue
			}
			s.Endpoints = append(s.Endpoints, discoveryv1.Endpoint{
				Addresses: []string{ip.IP}, NodeName: &p.Spec.NodeName,
				Conditions: discoveryv1.EndpointConditions{Ready: &ready, Serving: &serving, Terminating: &terminating},
				TargetRef:  &corev1.ObjectReference{Kind: "Pod", Namespace: p.Namespace, Name: p.Name, UID: p.UID},
			})
			if len(s.Ports) == 0 {
				s.Ports = portsOf(svc, p)
			}
		}
	}
	return s
}

// addTopology adds the zones of endpoints, and the hints by which kube-proxy follows a Service's trafficDistribution. zones
// has the zone of each node.
func addTopology(s *discoveryv1.EndpointSlice, svc *corev1.Service, zones map[string]string) {
	distribution := svc.Spec.TrafficDistribution
	if strings.EqualFold(svc.Annotations[corev1.AnnotationTopologyMode], "Auto") {
		distribution = nil // Kubernetes then writes at most hints for zones, which this lab omits
	}
	for i := range s.Endpoints {
		e := &s.Endpoints[i]
		var hints discoveryv1.EndpointHints
		if zone := zones[*e.NodeName]; zone != "" {
			e.Zone, hints.ForZones = &zone, []discoveryv1.ForZone{{Name: zone}}
		}
		if distribution == nil || !*e.Conditions.Ready {
			continue
		}
		if *distribution == corev1.ServiceTrafficDistributionPreferSameNode {
			hints.ForNodes = []discoveryv1.ForNode{{Name: *e.NodeName}}
		}
		if hints.ForZones != nil || hints.ForNodes != nil {
			e.Hints = &hints
		}
	}
}

// portsOf returns the ports on which a pod serves a Service.
func portsOf(svc *corev1.Service, p *corev1.Pod) (ports []discoveryv1.EndpointPort) {
	for _, sp := range svc.Spec.Ports {
		number := sp.TargetPort.IntVal
		for _, c := range p.Spec.Containers {
			for _, cp := range c.Ports {
				if sp.TargetPort.Type == intstr.String && cp.Name == sp.TargetPort.StrVal {
					number = cp.ContainerPort
				}
			}
		}
		if number != 0 {
			ports = append(ports, discoveryv1.EndpointPort{Name: &sp.Name, Protocol: &sp.Protocol, Port: &number, AppProtocol: sp.AppProtocol})
		}
	}
	return ports
}
