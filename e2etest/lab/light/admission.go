package light

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"heraldlb.io/herald/internal/kube/kubetest/apiserver"
)

// The range of node ports, both included.
const firstNodePort, lastNodePort = 30000, 32767

// admission sets defaults and allocates cluster IPs and node ports, as Kubernetes' API server does.
type admission struct {
	services4, services6 netip.Prefix
	services             map[string]corev1.Service // by resource version, because it takes long to decode thousands of them for each request
}

func (a *admission) admit(all func(string) []apiserver.Object, resource string, before, after apiserver.Object) error {
	switch resource {
	case "services":
		var svc, old corev1.Service
		if err := apiserver.Decode(after, &svc); err != nil {
			return err
		}
		if err := apiserver.Decode(before, &old); err != nil {
			return err
		}
		if svc.Spec.Type == corev1.ServiceTypeExternalName {
			return nil
		}
		others := a.otherServices(all, &svc)
		completeService(&svc)
		a.allocateClusterIPs(&svc, &old, others)
		if err := allocateNodePorts(&svc, &old, others); err != nil {
			return err
		}
		completed, err := apiserver.Encode(svc)
		if err != nil {
			return err
		}
		after["spec"] = completed["spec"]
	case "customresourcedefinitions":
		yes := func(condition string) any { return apiserver.Object{"type": condition, "status": "True"} }
		after["status"] = apiserver.Object{"conditions": []any{yes("Established"), yes("NamesAccepted")}}
	default:
		for _, d := range all("customresourcedefinitions") {
			if apiserver.Field(d, "spec", "names", "plural") == resource {
				setDefaults(schemaOf(d), after)
			}
		}
	}
	return nil
}

// otherServices returns all Services but one.
func (a *admission) otherServices(all func(string) []apiserver.Object, svc *corev1.Service) (out []corev1.Service) {
	services := map[string]corev1.Service{}
	for _, obj := range all("services") {
		version := apiserver.Field(obj, "metadata", "resourceVersion")
		o, known := a.services[version]
		if !known && apiserver.Decode(obj, &o) != nil {
			continue
		}
		services[version] = o
		if o.Name != svc.Name || o.Namespace != svc.Namespace {
			out = append(out, o)
		}
	}
	a.services = services
	return out
}

func orDefault[T comparable](to *T, value T) {
	if *to == *new(T) {
		*to = value
	}
}

func completeService(svc *corev1.Service) {
	s := &svc.Spec
	orDefault(&s.Type, corev1.ServiceTypeClusterIP)
	orDefault(&s.SessionAffinity, corev1.ServiceAffinityNone)
	completeAffinity(s)
	orDefault(&s.InternalTrafficPolicy, new(corev1.ServiceInternalTrafficPolicyCluster))
	if s.Type != corev1.ServiceTypeClusterIP {
		orDefault(&s.ExternalTrafficPolicy, corev1.ServiceExternalTrafficPolicyCluster)
	}
	for i := range s.Ports {
		p := &s.Ports[i]
		orDefault(&p.Protocol, corev1.ProtocolTCP)
		orDefault(&p.TargetPort, intstr.FromInt32(p.Port))
	}
	if len(s.IPFamilies) == 0 {
		s.IPFamilies = []corev1.IPFamily{corev1.IPv4Protocol}
	}
	orDefault(&s.IPFamilyPolicy, new(corev1.IPFamilyPolicySingleStack))
	if *s.IPFamilyPolicy == corev1.IPFamilyPolicySingleStack {
		s.IPFamilies = s.IPFamilies[:1]
	} else if len(s.IPFamilies) == 1 {
		other := map[corev1.IPFamily]corev1.IPFamily{corev1.IPv4Protocol: corev1.IPv6Protocol, corev1.IPv6Protocol: corev1.IPv4Protocol}
		s.IPFamilies = append(s.IPFamilies, other[s.IPFamilies[0]])
	}
}

// completeAffinity sets the timeout of the affinity ClientIP, without which kube-proxy panics. Other Services have none.
func completeAffinity(s *corev1.ServiceSpec) {
	if s.SessionAffinity != corev1.ServiceAffinityClientIP {
		s.SessionAffinityConfig = nil
		return
	}
	orDefault(&s.SessionAffinityConfig, &corev1.SessionAffinityConfig{})
	orDefault(&s.SessionAffinityConfig.ClientIP, &corev1.ClientIPConfig{})
	orDefault(&s.SessionAffinityConfig.ClientIP.TimeoutSeconds, new(corev1.DefaultClientIPServiceAffinitySeconds))
}

// allocateClusterIPs sets an address for each family of a Service, and keeps those that it had.
func (a *admission) allocateClusterIPs(svc, old *corev1.Service, others []corev1.Service) {
	s := &svc.Spec
	if s.ClusterIP == corev1.ClusterIPNone {
		s.ClusterIPs = []string{corev1.ClusterIPNone}
		return
	}
	used := map[string]bool{}
	for _, o := range others {
		for _, ip := range o.Spec.ClusterIPs {
			used[ip] = true
		}
	}
	wanted := slices.Concat(s.ClusterIPs, []string{s.ClusterIP}, old.Spec.ClusterIPs)
	s.ClusterIPs = nil
	for _, family := range s.IPFamilies {
		from := a.services4
		if family == corev1.IPv6Protocol {
			from = a.services6
		}
		ip := from.Addr().Next().Next() // the first one is the API server's
		for used[ip.String()] {
			ip = ip.Next()
		}
		for _, w := range slices.Backward(wanted) {
			if had, err := netip.ParseAddr(w); err == nil && from.Contains(had) && !used[w] {
				ip = had
			}
		}
		s.ClusterIPs = append(s.ClusterIPs, ip.String())
	}
	s.ClusterIP = s.ClusterIPs[0]
}

// allocateNodePorts sets the node ports of a Service whose type has them: the requested ones, those that it had, or
// free ones.
func allocateNodePorts(svc, old *corev1.Service, others []corev1.Service) error {
	s := &svc.Spec
	external := s.Type == corev1.ServiceTypeLoadBalancer || s.Type == corev1.ServiceTypeNodePort
	if s.Type == corev1.ServiceTypeLoadBalancer {
		orDefault(&s.AllocateLoadBalancerNodePorts, new(true))
		external = *s.AllocateLoadBalancerNodePorts
	}
	used := map[int32]string{}
	for _, o := range others {
		used[o.Spec.HealthCheckNodePort] = o.Name
		for _, p := range o.Spec.Ports {
			used[p.NodePort] = o.Name
		}
	}
	delete(used, 0)
	next := func() int32 {
		for port := int32(firstNodePort); port <= lastNodePort; port++ {
			if _, taken := used[port]; !taken {
				used[port] = svc.Name
				return port
			}
		}
		return 0
	}
	for _, p := range s.Ports {
		if by, taken := used[p.NodePort]; taken {
			return fmt.Errorf("spec.ports: node port %d is already allocated to Service %s", p.NodePort, by)
		}
	}
	for _, p := range slices.Concat(s.Ports, old.Spec.Ports) {
		if p.NodePort != 0 {
			used[p.NodePort] = svc.Name
		}
	}
	for i := range s.Ports {
		p := &s.Ports[i]
		if !external {
			p.NodePort = 0
			continue
		}
		for _, had := range old.Spec.Ports {
			if had.Port == p.Port && had.Protocol == p.Protocol {
				orDefault(&p.NodePort, had.NodePort)
			}
		}
		if p.NodePort == 0 {
			p.NodePort = next()
		}
	}
	if s.Type == corev1.ServiceTypeLoadBalancer && s.ExternalTrafficPolicy == corev1.ServiceExternalTrafficPolicyLocal {
		orDefault(&s.HealthCheckNodePort, old.Spec.HealthCheckNodePort)
		if s.HealthCheckNodePort == 0 {
			s.HealthCheckNodePort = next()
		}
	}
	return nil
}

func schemaOf(definition apiserver.Object) apiserver.Object {
	spec, _ := definition["spec"].(apiserver.Object)
	versions, _ := spec["versions"].([]any)
	if len(versions) == 0 {
		return nil
	}
	schema, _ := versions[0].(apiserver.Object)["schema"].(apiserver.Object)
	openAPI, _ := schema["openAPIV3Schema"].(apiserver.Object)
	return openAPI
}

// setDefaults sets missing fields to the defaults of a CustomResourceDefinition's schema.
func setDefaults(schema apiserver.Object, value any) {
	switch value := value.(type) {
	case apiserver.Object:
		properties, _ := schema["properties"].(apiserver.Object)
		for name, p := range properties {
			property := p.(apiserver.Object)
			if preset, ok := property["default"]; ok && value[name] == nil {
				if o, is := preset.(apiserver.Object); is {
					preset = maps.Clone(o)
				}
				value[name] = preset
			}
			setDefaults(property, value[name])
		}
	case []any:
		items, _ := schema["items"].(apiserver.Object)
		for _, v := range value {
			setDefaults(items, v)
		}
	}
}
