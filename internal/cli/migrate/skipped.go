package migrate

import (
	"regexp"
	"strings"

	"go.yaml.in/yaml/v3"
	corev1 "k8s.io/api/core/v1"
)

// This file reports what is skipped or guessed, so that no Service loses its address without a remark.

// addressAnnotation matches the names of annotations that request an address or a pool.
var addressAnnotation = regexp.MustCompile(`(?i)(ips|addresses|address-pool|service-group)$`)

// requestPattern returns a pattern for lines that request an address from the product. Its first group is the key.
func (p Product) requestPattern() *regexp.Regexp {
	keys := []string{"loadBalancerIP"}
	for _, r := range p.annotations {
		if addressAnnotation.MatchString(r.from) {
			keys = append(keys, regexp.QuoteMeta(r.from))
		}
	}
	return regexp.MustCompile(`(?m)^[^#\n]*?(` + strings.Join(keys, "|") + `)["']?[:=] *["']?([\w$]|\{\{)`)
}

// requestIn returns the key and the line of the first request for an address in a node, also within texts such as
// patches. Without a request, the key is empty.
func (c *conversion) requestIn(n *yaml.Node) (key string, line int) {
	if m := c.requests.FindStringSubmatch(n.Value); m != nil {
		return m[1], n.Line
	}
	for i, child := range n.Content {
		if n.Kind == yaml.MappingNode && i%2 == 1 && child.Kind == yaml.ScalarNode && child.Tag != "!!null" {
			child = &yaml.Node{Line: child.Line, Value: n.Content[i-1].Value + ": " + child.Value}
		}
		if key, line = c.requestIn(child); key != "" {
			return key, line
		}
	}
	return "", 0
}

// skip reports a document that is not converted. One that requests an address has a remark of its own, which summarize
// does not hide.
func (c *conversion) skip(s *source, line int, level Level, why string) {
	if key, at := c.requestIn(s.node); key != "" {
		c.report(s, at, key, Check, "this request for an address was neither converted nor checked: add the Service "+
			"that results from it to the input, or run heraldctl migrate without -f, which reads the cluster")
		return
	}
	c.report(s, line, "", level, "%s", why)
}

// namespaceOf returns the namespace of a Service or Gateway, and reports if that is a guess.
func (c *conversion) namespaceOf(s *source) string {
	if s.namespace != "" {
		return s.namespace
	}
	c.report(s, s.node.Line, "metadata.namespace", Check, "it is missing, so the namespace default is assumed: if a "+
		"kustomization or chart sets another one, convert its output instead")
	return corev1.NamespaceDefault
}
