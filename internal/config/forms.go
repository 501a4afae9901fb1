package config

import (
	"fmt"
	"reflect"
	"regexp"
	"strings"

	"go.yaml.in/yaml/v3"
)

// This file shows the correct form of what people have typed.

// correctForm returns how to write a field whose value has the wrong type, as a clause. typed may be nil.
func correctForm(path string, want reflect.Kind, typed *yaml.Node) string {
	key, value := path[strings.LastIndex(path, ".")+1:]+": ", typedValue(typed)
	if strings.HasSuffix(path, "]") { // an entry of a list
		key = "- "
	}
	switch kind := jsonType(want.String()); {
	case kind == "mapping" && (value == "false" || value == "no"):
		return "remove it"
	case kind == "mapping" && (value == "true" || value == "yes"):
		return fmt.Sprintf("write %s{}, or its fields in indented lines below it", key)
	case kind == "mapping":
		return fmt.Sprintf("write %s{FIELD: VALUE}", key)
	case path == "spec.nodes.ports": // earlier builds cannot read numbers
		return fmt.Sprintf("write %s[%q]", key, value)
	case kind == "list":
		return fmt.Sprintf("write %s[%s]", key, value)
	case kind == "string":
		return fmt.Sprintf("write one value in quotes, as in %s%q", key, value)
	case kind == "bool":
		return "write true or false, without quotes"
	}
	return "write only digits, without quotes"
}

// typedValue returns the single short value that was probably meant, or a placeholder.
func typedValue(n *yaml.Node) string {
	const longest = 100
	switch {
	case n == nil:
	case n.Kind == yaml.ScalarNode && len(n.Value) <= longest && !strings.Contains(n.Value, "\n"):
		return n.Value
	case n.Kind == yaml.SequenceNode && len(n.Content) == 1:
		return typedValue(n.Content[0])
	case n.Kind == yaml.MappingNode && len(n.Content) == 2 && n.Content[1].Tag == "!!null": // such as {name}
		return "{" + typedValue(n.Content[0]) + "}"
	}
	return "VALUE"
}

// unquotedHostname matches the template of a host name without quotes, outside of comments.
var unquotedHostname = regexp.MustCompile(`(?m)^[^#\n]*\bhostname: +([\w.-]*(?:\{\w+\}[\w.-]*)+)`)

// missingQuotes returns the fault of a document that would be valid YAML if its host name had quotes. The parser names
// another line.
func (d document) missingQuotes() (f fault, found bool) {
	m := unquotedHostname.FindStringSubmatchIndex(d.text)
	if m == nil {
		return f, false
	}
	before, quoted, after := d.text[:m[2]], `"`+d.text[m[2]:m[3]]+`"`, d.text[m[3]:]
	f = fault{d.line + strings.Count(before, "\n"), "a value with braces needs quotes: write hostname: " + quoted}
	return f, yaml.Unmarshal([]byte(before+quoted+after), new(yaml.Node)) == nil
}
