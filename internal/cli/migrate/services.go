package migrate

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
	corev1 "k8s.io/api/core/v1"

	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/service"
)

// loadBalancer is a Service of type LoadBalancer in the input, and the annotations to add.
type loadBalancer struct {
	*corev1.Service
	s   *source
	set map[string]string
}

// loadBalancers returns the Services of type LoadBalancer, sorted by namespace and name.
func (c *conversion) loadBalancers() (all []loadBalancer) {
	for _, s := range c.services {
		if b, ok := c.loadBalancer(s); ok {
			all = append(all, b)
		}
	}
	slices.SortFunc(all, func(x, y loadBalancer) int {
		return cmp.Or(cmp.Compare(x.Namespace, y.Namespace), cmp.Compare(x.Name, y.Name))
	})
	return all
}

// annotations returns the annotations with which Services request the same from Herald as from the product.
func (c *conversion) annotations(all []loadBalancer) []Annotations {
	for _, share := range c.product.share {
		share(all)
	}
	var out []Annotations
	for _, b := range all {
		if len(b.set) > 0 {
			out = append(out, Annotations{b.Namespace, b.Name, b.set})
		}
		c.checkRequest(b)
	}
	return out
}

// loadBalancer converts a Service. It returns false if the Service has another type or is invalid.
func (c *conversion) loadBalancer(s *source) (loadBalancer, bool) {
	svc := &corev1.Service{}
	var value any
	err := s.node.Decode(&value)
	if err == nil {
		var raw []byte
		if raw, err = json.Marshal(value); err == nil {
			err = json.Unmarshal(raw, svc)
		}
	}
	if err != nil {
		c.report(s, s.node.Line, "", Refused, "the Service cannot be read: %v", err)
		return loadBalancer{}, false
	}
	if svc.Spec.Type != corev1.ServiceTypeLoadBalancer {
		return loadBalancer{}, false
	}
	svc.Namespace = cmp.Or(svc.Namespace, corev1.NamespaceDefault)
	b := loadBalancer{svc, s, map[string]string{}}
	if notes := Child(s.node, "metadata", "annotations"); notes != nil {
		c.translate(b, notes)
	}
	if labels := Child(s.node, "metadata", "labels"); labels != nil {
		c.reportLabels(s, labels)
	}
	if class := svc.Spec.LoadBalancerClass; class != nil && *class != service.Class {
		c.report(s, s.node.Line, "spec.loadBalancerClass", Check,
			"the class %s is immutable: recreate the Service without it, or run Herald with --lb-class=%[1]s, which then serves no other", *class)
	}
	if c.product.Name == kubeVIPName && svc.Spec.LoadBalancerIP == "0.0.0.0" {
		c.report(s, s.node.Line, "spec.loadBalancerIP", Check, "0.0.0.0 asked kube-vip for an address of a DHCP server: remove it, and use a pool with spec.dhcp")
	}
	return b, true
}

// reportLabels reports annotations of the product that are labels by mistake.
func (c *conversion) reportLabels(s *source, labels *yaml.Node) {
	for i := 0; i+1 < len(labels.Content); i += 2 {
		key := labels.Content[i]
		if slices.ContainsFunc(c.product.annotations, func(r rule) bool { return r.from == key.Value }) {
			c.report(s, key.Line, key.Value, Check, "it is a label here, which neither %s nor Herald reads: write it as an annotation", c.product.Title)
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

// request returns what the Service requests from Herald with its new annotations.
func (b loadBalancer) request() service.Request {
	svc := b.DeepCopy()
	if svc.Annotations == nil {
		svc.Annotations = map[string]string{}
	}
	maps.Copy(svc.Annotations, b.set)
	class := ""
	if named := svc.Spec.LoadBalancerClass; named != nil && *named != service.Class {
		class = *named
	}
	if len(svc.Spec.IPFamilies) == 0 && len(svc.Spec.ClusterIPs) == 0 { // a Service from a file, without the defaults of the API server
		svc.Spec.IPFamilies = []corev1.IPFamily{corev1.IPv4Protocol, corev1.IPv6Protocol}
		svc.Spec.IPFamilyPolicy = new(corev1.IPFamilyPolicyRequireDualStack)
	}
	req, _ := service.Of(svc, class)
	return req
}

// checkRequest reports requests that Herald would reject.
func (c *conversion) checkRequest(b loadBalancer) {
	if fault := b.request().Fault; fault != nil {
		c.report(b.s, b.s.node.Line, "", Check, "Herald would give it no address: %s", fault.Message)
	}
}

// reportLostAddresses reports addresses of Services that are not in any new pool. If the input has no pools, they are elsewhere.
func (c *conversion) reportLostAddresses(all []loadBalancer, cfg *config.Config) {
	if !slices.ContainsFunc(c.drafts, func(d *draft) bool { return d.kind == config.KindIPAddressPool }) {
		return
	}
	for _, b := range all {
		for _, held := range service.HeldBy(b.Service) {
			if _, ok := cfg.PoolOf(held.Addr); !ok {
				c.report(b.s, b.s.node.Line, "status.loadBalancer", Refused, "no pool here has %v, so the Service would lose it: add it to a pool", held.Addr)
			}
		}
	}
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
