// Fields updates the tables of fields in docs/configuration.md and, for objects that speakers write, in docs/status.md.
// They are generated from the CRDs, which are generated from the Go types and their comments. Fields is part of `make
// generate`, and nothing that runs in a cluster uses it.
package main

import (
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"sigs.k8s.io/yaml"

	"heraldlb.io/herald/internal/tools/genpage"
)

type schema = apiextensionsv1.JSONSchemaProps

func main() {
	crds := flag.String("crd", "config/crd", "the directory of the CRDs")
	reported := flag.Bool("reported", false, "the page is about the kinds that have no spec: nobody configures them")
	genpage.Main("fields", func(page string) (string, error) {
		schemas, err := read(*crds, *reported)
		if err != nil {
			return "", err
		}
		return fill(page, schemas)
	})
}

// read returns the schemas of the CRDs in a directory, by kind. With reported, it returns the kinds without a spec,
// which speakers write, otherwise those with one.
func read(dir string, reported bool) (map[string]schema, error) {
	files, err := filepath.Glob(filepath.Join(dir, "heraldlb.io_*.yaml"))
	if err != nil {
		return nil, err
	}
	out := map[string]schema{}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			return nil, err
		}
		var crd apiextensionsv1.CustomResourceDefinition
		if err := yaml.UnmarshalStrict(text, &crd); err != nil {
			return nil, fmt.Errorf("%s: %w", file, err)
		}
		s := *crd.Spec.Versions[0].Schema.OpenAPIV3Schema
		if _, configured := s.Properties["spec"]; configured != reported {
			out[crd.Spec.Names.Kind] = s
		}
	}
	return out, nil
}

var block = regexp.MustCompile(`(?s)<!-- fields: (\w+)(?:\.(\w+))? -->\n.*?<!-- end -->`)

// fill replaces the text between the marks "fields: Kind.part" and "end". The mark "fields: Kind" is for kinds whose
// fields are not in a part such as spec.
func fill(page string, schemas map[string]schema) (string, error) {
	var errs []error
	for kind := range schemas {
		place := kind + `\.spec -->`
		if _, configured := schemas[kind].Properties["spec"]; !configured {
			place = kind + `\b` // any part of it
		}
		if !regexp.MustCompile("<!-- fields: " + place).MatchString(page) {
			errs = append(errs, fmt.Errorf("there is no place for the fields of %[1]s: add <!-- fields: %[1]s.spec --> or another part of it, and <!-- end -->", kind))
		}
	}
	out := block.ReplaceAllStringFunc(page, func(old string) string {
		m := block.FindStringSubmatch(old)
		part, ok := schemas[m[1]]
		if m[2] != "" {
			part, ok = part.Properties[m[2]]
		} else {
			part.Properties = maps.Clone(part.Properties)
			for _, common := range []string{"apiVersion", "kind", "metadata"} {
				delete(part.Properties, common)
			}
		}
		if !ok {
			errs = append(errs, fmt.Errorf("no CRD has %s.%s", m[1], m[2]))
			return old
		}
		mark, _, _ := strings.Cut(old, "\n")
		return mark + "\n" + render(m[2], part) + "<!-- end -->"
	})
	return out, errors.Join(errs...)
}

// render returns a table of the fields of a schema.
func render(path string, s schema) string {
	var rows strings.Builder
	var walk func(path string, s schema, required bool)
	walk = func(path string, s schema, required bool) {
		if path != "" && path != "spec" && path != "status" && !strings.HasSuffix(path, "[]") {
			fmt.Fprintf(&rows, "| `%s` | %s | %s | %s | %s |\n", path, typeOf(s), preset(s, required), limits(s), cell(s.Description))
		}
		if opaque(s) {
			return
		}
		if s.Items != nil && s.Items.Schema != nil && !opaque(*s.Items.Schema) {
			walk(path+"[]", *s.Items.Schema, false)
		}
		for _, name := range slices.Sorted(maps.Keys(s.Properties)) {
			walk(strings.TrimPrefix(path+"."+name, "."), s.Properties[name], strings.HasPrefix(path, "spec") && slices.Contains(s.Required, name))
		}
	}
	walk(path, s, false)
	return "\n| field | type | default | limits | meaning |\n|---|---|---|---|---|\n" + rows.String() + "\n"
}

// opaque reports whether a schema is a well-known type of Kubernetes, whose fields are not listed.
func opaque(s schema) bool { return typeOf(s) == "label selector" || typeOf(s) == "condition" }

func typeOf(s schema) string {
	_, isSelector := s.Properties["matchLabels"]
	_, isCondition := s.Properties["lastTransitionTime"]
	switch {
	case isSelector:
		return "label selector"
	case isCondition:
		return "condition"
	case s.Type == "array" && s.Items != nil && s.Items.Schema != nil && s.Items.Schema.XIntOrString:
		return "list of integers or strings"
	case s.Type == "array" && s.Items != nil && s.Items.Schema != nil:
		return "list of " + typeOf(*s.Items.Schema) + "s"
	case s.Type == "string" && strings.Contains(s.Pattern, "[hms]"):
		return "time, such as 90s"
	}
	return s.Type
}

// preset returns the default, or that the field is required.
func preset(s schema, required bool) string {
	switch {
	case s.Default != nil:
		return "`" + strings.Trim(string(s.Default.Raw), `"`) + "`"
	case required:
		return "required"
	}
	return ""
}

// limits describes the allowed values of a field.
func limits(s schema) string {
	var out []string
	enum := s.Enum
	if s.Items != nil && s.Items.Schema != nil && enum == nil {
		enum = s.Items.Schema.Enum
	}
	var values []string
	for _, v := range enum {
		values = append(values, "`"+strings.Trim(string(v.Raw), `"`)+"`")
	}
	if len(values) > 0 {
		out = append(out, strings.Join(values, " or "))
	}
	switch {
	case s.Minimum != nil && s.Maximum != nil:
		out = append(out, fmt.Sprintf("%.0f to %.0f", *s.Minimum, *s.Maximum))
	case s.Minimum != nil:
		out = append(out, fmt.Sprintf("%.0f or more", *s.Minimum))
	}
	if s.MaxItems != nil {
		least := int64(0)
		if s.MinItems != nil {
			least = *s.MinItems
		}
		out = append(out, fmt.Sprintf("%d to %d entries", least, *s.MaxItems))
	}
	return strings.Join(out, ", ")
}

// cell converts a description to one cell of a table.
func cell(description string) string {
	return strings.ReplaceAll(strings.Join(strings.Fields(description), " "), "|", `\|`)
}
