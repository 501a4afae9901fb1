package migrate

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/internal/service"
	"heraldlb.io/herald/internal/text"
)

const gatewayGroup = "gateway.networking.k8s.io"

// Labels by which implementations name the Gateway of a Service.
const (
	gatewayLabel        = gatewayGroup + "/gateway-name"
	ciliumGatewayLabel  = "io.cilium.gateway/owning-gateway"
	envoyGatewayLabel   = "gateway.envoyproxy.io/owning-gateway-name"
	envoyNamespaceLabel = "gateway.envoyproxy.io/owning-gateway-namespace"
)

// gateway is a Gateway of the Gateway API. Its implementation creates a Service and may overwrite the annotations of
// that Service, so the new annotations belong in the Gateway.
type gateway struct {
	metav1.ObjectMeta `json:"metadata"`
	Spec              struct {
		GatewayClassName string
		Addresses        []gatewayAddress
		Infrastructure   struct{ Labels, Annotations map[string]string }
		Listeners        []struct {
			Port     int32
			Protocol string
		}
	}
	Status struct{ Addresses []gatewayAddress }

	s *source // nil if only its Service is in the input
}

type gatewayAddress struct{ Type, Value string }

func (a gatewayAddress) isIP() bool { return a.Type == "" || a.Type == "IPAddress" }

// gatewayOf returns the Gateway for which a Service was created. The name is empty if there is none.
func gatewayOf(svc *corev1.Service) types.NamespacedName {
	for _, owner := range svc.OwnerReferences {
		if owner.Kind == "Gateway" && strings.HasPrefix(owner.APIVersion, gatewayGroup+"/") {
			return types.NamespacedName{Namespace: svc.Namespace, Name: owner.Name}
		}
	}
	// Envoy Gateway creates the Service in its own namespace, where the Gateway cannot be its owner.
	return types.NamespacedName{Namespace: svc.Labels[envoyNamespaceLabel], Name: svc.Labels[envoyGatewayLabel]}
}

// withGateways links Services to their Gateways, and adds a Service for each Gateway whose own is not in the input.
func (c *conversion) withGateways(all []loadBalancer) []loadBalancer {
	owned := map[types.NamespacedName][]int{} // indexes of all
	for i, b := range all {
		if key := gatewayOf(b.Service); key.Name != "" {
			owned[key] = append(owned[key], i)
			all[i].gateway = &gateway{ObjectMeta: metav1.ObjectMeta{Namespace: key.Namespace, Name: key.Name}}
		}
	}
	// If the Services of a cluster are in the input, a Gateway of that cluster has no others.
	exported := slices.ContainsFunc(c.services, func(s *source) bool { return Text(s.node, "metadata", "uid") != "" })
	for _, s := range c.gateways {
		g := &gateway{s: s}
		if err := decode(s.node, g); err != nil {
			c.report(s, s.node.Line, "", Refused, "the Gateway cannot be read: %v", err)
			continue
		}
		g.Namespace = c.namespaceOf(s)
		c.reportNames(g)
		services := owned[types.NamespacedName{Namespace: g.Namespace, Name: g.Name}]
		for _, i := range services {
			all[i].gateway = g
			c.convertAddresses(all[i])
		}
		if len(services) > 0 {
			continue
		}
		b, requests := c.expectedService(g)
		switch ref := Child(s.node, "spec", "infrastructure", "parametersRef"); {
		case !requests && ref != nil:
			c.report(s, ref.Line, "spec.infrastructure.parametersRef", Check, "%s %s may request an address, which was not "+
				"converted: add the Gateway's Service to the input", Text(ref, "kind"), Text(ref, "name"))
		case !requests:
			c.report(s, s.node.Line, "", Ignored, "the Gateway requests no IP address and no pool")
		case exported && g.UID != "" || g.Spec.GatewayClassName == "traefik":
			c.report(s, s.node.Line, "", Check, "it has no Service of type LoadBalancer of its own, so its "+
				"request was not converted: annotate the Service that receives its traffic")
		default:
			all = append(all, b)
		}
	}
	return all
}

// inherits reports whether the Service gets the Gateway's metadata.annotations. Istio copies them until there are
// spec.infrastructure.annotations, so adding one of those would remove all others from the Service.
func (g *gateway) inherits() bool {
	isIstio := strings.HasPrefix(g.Spec.GatewayClassName, "istio")
	return isIstio && g.Spec.Infrastructure.Annotations == nil && len(g.Annotations) > 0
}

// expectedService converts the Service that an implementation would create. It reports whether that requests anything.
func (c *conversion) expectedService(g *gateway) (b loadBalancer, requests bool) {
	svc := &corev1.Service{Spec: corev1.ServiceSpec{Type: corev1.ServiceTypeLoadBalancer}}
	svc.Namespace, svc.Name = g.Namespace, g.Name+" (Gateway)" // no real Service has this name
	svc.Labels = map[string]string{
		gatewayLabel: g.Name, ciliumGatewayLabel: g.Name, envoyGatewayLabel: g.Name, envoyNamespaceLabel: g.Namespace,
	}
	maps.Copy(svc.Labels, g.Spec.Infrastructure.Labels)
	for _, listener := range g.Spec.Listeners {
		port := corev1.ServicePort{Port: listener.Port, Protocol: corev1.ProtocolTCP}
		if listener.Protocol == string(corev1.ProtocolUDP) {
			port.Protocol = corev1.ProtocolUDP
		}
		svc.Spec.Ports = append(svc.Spec.Ports, port)
	}
	for _, address := range g.Status.Addresses { // host names are skipped later
		status := &svc.Status.LoadBalancer
		status.Ingress = append(status.Ingress, corev1.LoadBalancerIngress{IP: address.Value})
	}
	svc.Annotations = g.Spec.Infrastructure.Annotations
	notes := Child(g.s.node, "spec", "infrastructure", "annotations")
	if g.inherits() {
		svc.Annotations, notes = g.Annotations, Child(g.s.node, "metadata", "annotations")
	} else {
		c.reportMisplaced(g.s, Child(g.s.node, "metadata", "annotations"),
			"it is in metadata.annotations, and may not reach the Service: move it to spec.infrastructure.annotations")
	}
	b = loadBalancer{Service: svc, s: g.s, gateway: g, set: map[string]string{}}
	if notes != nil {
		c.translate(b, notes)
	}
	c.convertAddresses(b)
	req := b.request()
	return b, len(b.set)+len(req.Addresses)+len(req.Pools) > 0 || req.Sharing.Key != "" || req.Fault != nil
}

// reportNames reports the entries of spec.addresses that are not IP addresses.
func (c *conversion) reportNames(g *gateway) {
	for _, address := range g.Spec.Addresses {
		switch {
		case address.isIP():
		case address.Type == "Hostname":
			c.reportAddresses(g, Check, "%s is a host name, which Herald does not assign: check that it still leads "+
				"to the address of the Gateway's Service", address.Value)
		default:
			c.reportAddresses(g, NoEqual, "%s has the type %s, and Herald assigns only IP addresses: request the "+
				"address with %s in spec.infrastructure.annotations",
				address.Value, address.Type, service.AnnotationAddresses)
		}
	}
}

func (c *conversion) reportAddresses(g *gateway, level Level, format string, args ...any) {
	line := cmp.Or(Child(g.s.node, "spec", "addresses"), g.s.node).Line
	c.report(g.s, line, "spec.addresses", level, format, args...)
}

// convertAddresses requests spec.addresses of a Gateway for its Service. An annotation takes precedence, as in Cilium.
// So does the address that the Service holds: some implementations only write spec.addresses to spec.externalIPs.
func (c *conversion) convertAddresses(b loadBalancer) {
	var values []string
	var listed []netip.Addr
	for _, address := range b.gateway.Spec.Addresses {
		if address.isIP() && address.Value != "" { // without a value, any address will do
			addr, _ := netip.ParseAddr(address.Value) // reportLosses reports invalid ones
			values, listed = append(values, address.Value), append(listed, addr)
		}
	}
	req := b.request()
	current := req.Addresses
	if len(current) == 0 {
		current = b.held()
	}
	switch {
	case len(values) == 0 || req.Fault != nil:
	case len(current) > 0 && missing(listed, current) != nil:
		c.reportAddresses(b.gateway, Check, "the Gateway's Service has or requests %s, so %s was not converted: to "+
			"use it instead, set %s in spec.infrastructure.annotations",
			text.Join(current, ", "), strings.Join(values, ", "), service.AnnotationAddresses)
	case len(req.Addresses) == 0:
		b.set[service.AnnotationAddresses] = strings.Join(values, ",")
	}
}

// reportGateway says which annotations a Gateway gets, and where.
func (c *conversion) reportGateway(b loadBalancer, a Annotations) {
	field := "metadata.annotations"
	if a.Infrastructure {
		field = "spec.infrastructure.annotations"
	}
	pairs := strings.Join(a.pairs(), " ")
	if s := b.gateway.s; s != nil {
		c.report(s, s.node.Line, field, Check, "its Service needs %s: add that here, as annotate.sh does. "+
			"The Gateway's pods may restart", pairs)
		return
	}
	c.reportOn(b, "", Check, "it needs %s: add that to %s of its Gateway %s/%s, as annotate.sh does. To have the "+
		"Gateway checked, add it to the input", pairs, field, a.Namespace, a.Name)
}
