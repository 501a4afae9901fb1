package migrate

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"heraldlb.io/herald/internal/config"
)

// source is an object of another product in the input, or a part of it.
type source struct {
	file        string
	id          string // for remarks: kind and name
	group, kind string
	namespace   string
	name        string
	node        *yaml.Node
	offset      int // added to the line numbers of node; -1 if these are unknown
}

// at converts a line number of the node to one of the file. It is 0 for an object of a cluster.
func (s *source) at(line int) int {
	if line == 0 || s.offset < 0 {
		return 0
	}
	return s.offset + line
}

func (s *source) part(id string, node *yaml.Node) *source {
	p := *s
	p.id, p.node = id, node
	return &p
}

// read returns the objects of an input, including those in lists.
func (c *conversion) read(in Input) []*source {
	if in.Object != nil {
		var node yaml.Node
		if err := node.Encode(in.Object); err != nil {
			c.refuse(in.Name, 0, "the object cannot be read: %v", err)
			return nil
		}
		return c.objects(in, &node)
	}
	var out []*source
	for decoder := yaml.NewDecoder(strings.NewReader(in.Text)); ; {
		var doc yaml.Node
		err := decoder.Decode(&doc)
		if errors.Is(err, io.EOF) {
			return out
		}
		if err != nil {
			line, message := config.SyntaxError(in.Text, err)
			if near := strings.Split(in.Text, "\n"); strings.Contains(strings.Join(near[max(line-2, 0):min(line+1, len(near))], "\n"), "{{") {
				c.template(in)
				return out
			}
			c.refuse(in.Name, line, "invalid YAML, so the rest of the file was not read: %s", message)
			return out
		}
		if len(doc.Content) == 1 && doc.Content[0].Tag != "!!null" {
			if err := resolveYAMLAliases(&doc); err != nil {
				c.refuse(in.Name, doc.Content[0].Line, "%v", err)
				continue
			}
			out = append(out, c.objects(in, doc.Content[0])...)
		}
	}
}

func (c *conversion) refuse(file string, line int, format string, args ...any) {
	c.report(&source{file: file}, line, "", Refused, format, args...)
}

// kindValues is used as the kind of values for MetalLB's chart before 0.13, whose configuration is below this key.
const kindValues = "configInline"

// start matches the first lines of an object.
var start = regexp.MustCompile(`apiVersion: *["']?([^/\s]+)/\S+\s+kind: *["']?(\w+)`)

var kustomization = regexp.MustCompile(`(^|[/\\])kustomization\.ya?ml$`)

const notRendered = "templates and values of Helm charts are not rendered: if they contain configuration, convert the output of helm template"

// isTemplate reports whether an object has values such as {{ .Values.range }}. To YAML, these are mappings whose key is a mapping.
func isTemplate(n *yaml.Node) bool {
	for i, child := range n.Content {
		if n.Kind == yaml.MappingNode && i%2 == 0 && child.Kind == yaml.MappingNode || isTemplate(child) {
			return true
		}
	}
	return false
}

// template reports a template of a Helm chart that is not valid YAML. It is refused if it contains configuration of the product.
func (c *conversion) template(in Input) {
	whole := &source{file: in.Name, node: &yaml.Node{Value: in.Text}}
	for _, m := range start.FindAllStringSubmatch(in.Text, -1) {
		if owner, known := ProductOf(m[1], m[2]); known && owner.Name == c.product.Name {
			c.report(whole, 0, "", Refused, notRendered)
			return
		}
	}
	c.skip(whole, 0, Ignored, notRendered)
}

// notAnObject reports a document without an object. In a directory, this can be any file.
func (c *conversion) notAnObject(in Input, node *yaml.Node, message string) []*source {
	damaged, cause := config.NoBreakSpace(node)
	switch {
	case cause != "":
		c.refuse(in.Name, damaged, "%s", cause)
	case kustomization.MatchString(in.Name): // it needs no kind
		c.skip(&source{file: in.Name, node: node}, node.Line, Check, notBuilt)
	case in.Found:
		c.skip(&source{file: in.Name, node: node}, 0, Ignored, notRendered)
	default:
		c.refuse(in.Name, node.Line, "%s", message)
	}
	return nil
}

const notBuilt = "kustomizations are not built: if their patches or variables change this configuration, convert the output of kubectl kustomize"

// objects returns the object in a node, or the objects of a list.
func (c *conversion) objects(in Input, node *yaml.Node) []*source {
	if node.Kind != yaml.MappingNode {
		return c.notAnObject(in, node, "this is not an object: write apiVersion, kind, metadata and spec")
	}
	file, version, kind := in.Name, Text(node, "apiVersion"), Text(node, "kind")
	inline := Child(node, kindValues)
	if kind == "HelmRelease" {
		inline = Child(node, "spec", "values", kindValues)
	}
	if inline != nil && (kind == "" || kind == "HelmRelease") {
		return []*source{{file: file, id: kindValues, kind: kindValues, node: inline}}
	}
	if kind == "" {
		return c.notAnObject(in, node, "the object has no kind: add apiVersion and kind, as in the output of kubectl get -o yaml")
	}
	if items := Child(node, "items"); strings.HasSuffix(kind, "List") && items != nil {
		var out []*source
		for _, item := range items.Content {
			out = append(out, c.objects(in, item)...)
		}
		return out
	}
	s := &source{file: file, kind: kind, node: node, namespace: Text(node, "metadata", "namespace"), name: Text(node, "metadata", "name")}
	if group, _, ok := strings.Cut(version, "/"); ok {
		s.group = group
	}
	s.id = kind + " " + s.name
	if s.namespace != "" {
		s.id = kind + " " + s.namespace + "/" + s.name
	}
	return []*source{s}
}

// within parses the value of a field as YAML, as in MetalLB's ConfigMap.
func (s *source) within(field *yaml.Node) (*source, error) {
	var doc yaml.Node
	inner := *s
	switch {
	case field.Line == 0:
		inner.offset = -1
	case field.Style&(yaml.LiteralStyle|yaml.FoldedStyle) != 0:
		inner.offset += field.Line
	default: // the value starts on the line of its key
		inner.offset += field.Line - 1
	}
	if err := yaml.Unmarshal([]byte(field.Value), &doc); err != nil {
		return &inner, err
	}
	if err := resolveYAMLAliases(&doc); err != nil {
		return &inner, err
	}
	inner.node = &yaml.Node{Kind: yaml.MappingNode}
	if len(doc.Content) == 1 {
		inner.node = doc.Content[0]
	}
	return &inner, nil
}

// maxAliased is the maximum number of values in a document that come from aliases.
const maxAliased = 100_000

// resolveYAMLAliases replaces aliases with their values. A short text can represent a huge document, or contain itself.
func resolveYAMLAliases(n *yaml.Node) error {
	left := maxAliased
	var resolve func(n *yaml.Node, copied bool) *yaml.Node
	resolve = func(n *yaml.Node, copied bool) *yaml.Node {
		if n.Kind == yaml.AliasNode {
			n, copied = n.Alias, true
		}
		if copied {
			if left--; left < 0 {
				return n
			}
			own := *n
			own.Anchor, own.Content = "", slices.Clone(n.Content)
			n = &own
		}
		for i := range n.Content {
			n.Content[i] = resolve(n.Content[i], copied)
		}
		return n
	}
	if resolve(n, false); left < 0 {
		return fmt.Errorf("the aliases stand for more than %d values: write the values out", maxAliased)
	}
	return nil
}

// decode reads a node into a type of the Kubernetes API, which has only tags for JSON.
func decode(n *yaml.Node, into any) error {
	var value any
	if err := n.Decode(&value); err != nil {
		return err
	}
	raw, err := json.Marshal(value)
	if err != nil {
		return err
	}
	return json.Unmarshal(raw, into)
}

// Child returns the node at a path of keys, or nil.
func Child(n *yaml.Node, path ...string) *yaml.Node {
	for _, key := range path {
		var next *yaml.Node
		if n.Kind == yaml.MappingNode {
			for i := 0; i+1 < len(n.Content); i += 2 {
				if n.Content[i].Value == key {
					next = n.Content[i+1]
				}
			}
		}
		if next == nil {
			return nil
		}
		n = next
	}
	return n
}

// Text returns the scalar at a path of keys, or an empty string.
func Text(n *yaml.Node, path ...string) string {
	if found := Child(n, path...); found != nil && found.Kind == yaml.ScalarNode && found.Tag != "!!null" {
		return found.Value
	}
	return ""
}
