package migrate

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/internal/service"
)

// loadBalancer is a Service of type LoadBalancer in the input, and the annotations to add.
type loadBalancer struct {
	*corev1.Service
	s       *source
	gateway *gateway // for which the Service is created, or nil
	set     map[string]string
}

// loadBalancers returns the Services of type LoadBalancer, including those of Gateways, sorted by namespace and name.
func (c *conversion) loadBalancers() (all []loadBalancer) {
	for _, s := range c.services {
		if b, ok := c.loadBalancer(s); ok {
			all = append(all, b)
		}
	}
	all = c.withGateways(all)
	slices.SortStableFunc(all, func(x, y loadBalancer) int {
		return cmp.Or(cmp.Compare(x.Namespace, y.Namespace), cmp.Compare(x.Name, y.Name))
	})
	return all
}

// annotations returns the annotations with which Services and Gateways request the same from Herald as from the
// product.
func (c *conversion) annotations(all []loadBalancer) (services, gateways []Annotations) {
	for _, share := range c.product.share {
		share(all)
	}
	for _, b := range all {
		switch g := b.gateway; {
		case len(b.set) == 0:
		case g != nil:
			a := Annotations{Namespace: g.Namespace, Name: g.Name, Set: b.set, Infrastructure: !g.inherits()}
			gateways = append(gateways, a)
			c.reportGateway(b, a)
		default:
			services = append(services, Annotations{Namespace: b.Namespace, Name: b.Name, Set: b.set})
			if owners := b.OwnerReferences; len(owners) > 0 {
				c.reportOn(b, "metadata.ownerReferences", Check, "the controller of %s %s may remove the new "+
					"annotations: add them to its settings for this Service", owners[0].Kind, owners[0].Name)
			}
		}
	}
	return services, gateways
}

// loadBalancer converts a Service. It returns false if the Service has another type or is invalid.
func (c *conversion) loadBalancer(s *source) (loadBalancer, bool) {
	svc := &corev1.Service{}
	if err := decode(s.node, svc); err != nil {
		c.report(s, s.node.Line, "", Refused, "the Service cannot be read: %v", err)
		return loadBalancer{}, false
	}
	if svc.Spec.Type != corev1.ServiceTypeLoadBalancer || svc.DeletionTimestamp != nil {
		return loadBalancer{}, false
	}
	svc.Namespace = c.namespaceOf(s)
	b := loadBalancer{Service: svc, s: s, set: map[string]string{}}
	if notes := Child(s.node, "metadata", "annotations"); notes != nil {
		c.translate(b, notes)
	}
	c.reportMisplaced(s, Child(s.node, "metadata", "labels"),
		"it is a label here, which neither "+c.product.Title+" nor Herald reads: write it as an annotation")
	return b, true
}

// namespace records the labels of a Namespace, by which pools select it.
func (c *conversion) namespace(s *source) {
	labels := map[string]string{corev1.LabelMetadataName: s.name}
	node := Child(s.node, "metadata", "labels")
	for i := 0; node != nil && i+1 < len(node.Content); i += 2 {
		labels[node.Content[i].Value] = node.Content[i+1].Value
	}
	c.namespaces[s.name] = labels
}

// reportMisplaced reports annotations of the product in a mapping where they have no effect. The mapping may be nil.
func (c *conversion) reportMisplaced(s *source, mapping *yaml.Node, message string) {
	for i := 0; mapping != nil && i+1 < len(mapping.Content); i += 2 {
		key := mapping.Content[i]
		if slices.ContainsFunc(c.product.annotations, func(r rule) bool { return r.from == key.Value }) {
			c.report(s, key.Line, key.Value, Check, "%s", message)
		}
	}
}

// translate converts the product's annotations to Herald's.
func (c *conversion) translate(b loadBalancer, notes *yaml.Node) {
	for i := 0; i+1 < len(notes.Content); i += 2 {
		key, node := notes.Content[i].Value, notes.Content[i+1]
		prefix, _, _ := strings.Cut(key, "/")
		if !slices.ContainsFunc(c.product.annotations, func(r rule) bool { return strings.HasPrefix(r.from, prefix+"/") }) {
			continue // not the product's
		}
		f := &field{c: c, s: b.s, path: key, node: node, value: node.Value}
		at := slices.IndexFunc(c.product.annotations, func(r rule) bool { return r.from == key })
		if at < 0 {
			f.report(NoEqual, "unknown annotation, ignored")
			continue
		}
		r := c.product.annotations[at]
		if r.level != "" && node.Value != "false" {
			f.report(r.level, "%s", r.note)
		}
		value := f.value
		if r.convert != nil {
			value = r.convert(f)
		}
		if text, ok := value.(string); ok && r.to != "" && b.Annotations[r.to] == "" {
			b.set[r.to] = text
		}
		if name, renamed := c.pools[node.Value]; renamed && strings.HasSuffix(key, "/address-pool") {
			b.set[service.AnnotationAddressPool] = name
		}
	}
}

// reportOn adds a remark about a Service.
func (c *conversion) reportOn(b loadBalancer, field string, level Level, format string, args ...any) {
	c.report(b.s, b.s.node.Line, field, level, format, args...)
}

func (b loadBalancer) key() types.NamespacedName {
	return types.NamespacedName{Namespace: b.Namespace, Name: b.Name}
}

// held returns the addresses in the Service's status.
func (b loadBalancer) held() []netip.Addr {
	return service.AddressesOf(b.Service).From(service.Virtual, service.Foreign).Addrs()
}

// otherClass returns the Service's class if Herald does not serve it by default.
func (b loadBalancer) otherClass() string {
	if service.OfClass(b.Service, "") {
		return ""
	}
	return *b.Spec.LoadBalancerClass
}

// converted returns the Service as Herald would serve it: with its new annotations, and without a class.
func (b loadBalancer) converted() *corev1.Service {
	svc := b.DeepCopy()
	if svc.Annotations == nil {
		svc.Annotations = map[string]string{}
	}
	maps.Copy(svc.Annotations, b.set)
	svc.Spec.LoadBalancerClass = nil
	if len(svc.Spec.IPFamilies) > 0 || len(svc.Spec.ClusterIPs) > 0 {
		return svc
	}
	// A Service from a file lacks the defaults of the API server. It has the families of its addresses, or else any.
	svc.Spec.IPFamilies = []corev1.IPFamily{corev1.IPv4Protocol, corev1.IPv6Protocol}
	svc.Spec.IPFamilyPolicy = new(corev1.IPFamilyPolicyPreferDualStack)
	req, _ := service.Of(svc, "")
	if addrs := slices.Concat(req.Addresses, b.held()); len(addrs) > 0 {
		svc.Spec.IPFamilies = slices.DeleteFunc(svc.Spec.IPFamilies, func(family corev1.IPFamily) bool {
			return !slices.ContainsFunc(addrs, func(a netip.Addr) bool { return service.FamilyOf(a) == family })
		})
	}
	return svc
}

// request returns what the Service requests from Herald with its new annotations.
func (b loadBalancer) request() service.Request {
	req, _ := service.Of(b.converted(), "")
	return req
}

// shareByAddress adds sharing keys to Services with the same address. kube-vip does not require them.
func shareByAddress(all []loadBalancer) {
	sharing := map[string][]loadBalancer{}
	for _, b := range all {
		for address := range strings.SplitSeq(b.set[service.AnnotationAddresses], ",") {
			if address = strings.TrimSpace(address); address != "" {
				sharing[address] = append(sharing[address], b)
			}
		}
	}
	for _, address := range slices.Sorted(maps.Keys(sharing)) {
		if len(sharing[address]) < 2 {
			continue
		}
		for _, b := range sharing[address] {
			if b.set[service.AnnotationAllowSharedIP] == "" {
				b.set[service.AnnotationAllowSharedIP] = "shared-" + address
			}
		}
	}
}

// shareAcrossNamespaces adds the namespaces that share an address. Other products do not require them.
func shareAcrossNamespaces(all []loadBalancer) {
	namespaces := map[string][]string{}
	keys := make([]string, len(all))
	for i, b := range all {
		sharing := b.request().Sharing
		if keys[i] = sharing.Key; keys[i] != "" {
			namespaces[keys[i]] = append(namespaces[keys[i]], b.Namespace)
		}
	}
	for i, b := range all {
		others := slices.Sorted(slices.Values(namespaces[keys[i]]))
		others = slices.DeleteFunc(slices.Compact(others), func(n string) bool { return n == b.Namespace })
		if len(others) > 0 && b.Annotations[service.AnnotationAllowSharedNamespaces] == "" {
			b.set[service.AnnotationAllowSharedNamespaces] = strings.Join(others, ",")
		}
	}
}
