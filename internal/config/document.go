package config

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"
)

// document is a YAML document and the line where it begins.
type document struct {
	text string
	line int
	tree *yaml.Node // set for an object within a document, which has no text of its own

	inConfigMap bool
}

// split splits a text into documents. It omits empty ones.
func split(text string) []document {
	text = withoutMarks(text)
	var out []document
	begin, beginLine, line := 0, 1, 1
	for at := 0; at < len(text); line++ {
		end := len(text)
		if i := strings.IndexByte(text[at:], '\n'); i >= 0 {
			end = at + i + 1
		}
		if rest, ok := strings.CutPrefix(text[at:end], "---"); ok && at > begin && (rest == "" || strings.ContainsAny(rest[:1], " \t\r\n")) {
			out = appendDocument(out, text[begin:at], beginLine)
			begin, beginLine = at, line
		}
		at = end
	}
	return appendDocument(out, text[begin:], beginLine)
}

func appendDocument(to []document, text string, line int) []document {
	if rest := strings.TrimSpace(strings.TrimPrefix(text, "---")); rest == "" {
		return to
	}
	return append(to, document{text: text, line: line})
}

// fault is a problem with the YAML of a document, whatever it means.
type fault struct {
	line    int
	message string
}

// read parses the document to find the lines of its fields. tree is nil for an empty document.
func (d document) read() (tree *yaml.Node, faults []fault) {
	if d.tree != nil {
		return d.object(d.tree)
	}
	decoder := yaml.NewDecoder(bytes.NewReader([]byte(d.text)))
	var doc, more yaml.Node
	if err := decoder.Decode(&doc); err != nil {
		if errors.Is(err, io.EOF) {
			return nil, nil
		}
		return nil, []fault{d.syntax(err)}
	}
	if err := decoder.Decode(&more); !errors.Is(err, io.EOF) {
		return nil, []fault{{d.line, cmp.Or(oldLineEnds(d.text), "there is text after the end of the document: separate documents with a line ---")}}
	}
	if len(doc.Content) != 1 || doc.Content[0].Tag == "!!null" {
		return nil, nil
	}
	if line, message := NoBreakSpace(doc.Content[0]); message != "" {
		return nil, []fault{{d.line + line - 1, message}}
	}
	if tree, faults = d.object(doc.Content[0]); tree != nil {
		faults = d.check(tree, nil)
	}
	return tree, faults
}

func (d document) object(tree *yaml.Node) (*yaml.Node, []fault) {
	if tree.Kind != yaml.MappingNode {
		return nil, []fault{{d.line + tree.Line - 1, "the document is not an object: write apiVersion, kind, metadata and spec"}}
	}
	return tree, nil
}

// syntax converts an error of the YAML parser.
func (d document) syntax(err error) fault {
	if f, found := d.missingQuotes(); found {
		return f
	}
	line, message := SyntaxError(d.text, err)
	return fault{d.line + max(line, 1) - 1, "the document is not valid YAML: " + message}
}

// check rejects anchors, because a small text with aliases can represent a huge one, and duplicate keys, because decoders
// handle them differently.
func (d document) check(n *yaml.Node, faults []fault) []fault {
	if n.Kind == yaml.AliasNode || n.Anchor != "" {
		return append(faults, fault{d.line + n.Line - 1, "anchors and aliases are not supported: write the value out"})
	}
	seen := map[string]bool{}
	for i, child := range n.Content {
		if n.Kind == yaml.MappingNode && i%2 == 0 && child.Kind == yaml.ScalarNode {
			if seen[child.Value] {
				faults = append(faults, fault{d.line + child.Line - 1, fmt.Sprintf("the key %q is listed twice: remove one", child.Value)})
			}
			seen[child.Value] = true
		}
		faults = d.check(child, faults)
	}
	return faults
}

// lineOf returns the line, within its document, of a path such as spec.nodeSelectors[0].matchLabels, or of its longest existing
// part.
func lineOf(n *yaml.Node, path string) int {
	_, line := follow(n, path)
	return line
}

// follow returns the node at a path, or nil, and the line of the longest existing part of the path.
func follow(n *yaml.Node, path string) (found *yaml.Node, line int) {
	line = n.Line
	for _, step := range strings.FieldsFunc(path, func(r rune) bool { return r == '.' || r == '[' || r == ']' }) {
		var next *yaml.Node
		switch n.Kind {
		case yaml.MappingNode:
			for i := 0; i+1 < len(n.Content); i += 2 {
				if n.Content[i].Value == step {
					line, next = n.Content[i].Line, n.Content[i+1]
				}
			}
		case yaml.SequenceNode:
			if i, err := strconv.Atoi(step); err == nil && i >= 0 && i < len(n.Content) {
				line, next = n.Content[i].Line, n.Content[i]
			}
		}
		if next == nil {
			return nil, line
		}
		n = next
	}
	return n, line
}
