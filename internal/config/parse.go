package config

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
	"k8s.io/apimachinery/pkg/runtime"
	serializer "k8s.io/apimachinery/pkg/runtime/serializer/json"
	"k8s.io/apimachinery/pkg/util/validation"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/api/v1beta1"
)

// Limits for the input of Parse, so that it never takes more than a few seconds. A ConfigMap holds at most 1 MiB, and 10,000
// pools fit into that.
const (
	MaxBytes     = 4 << 20
	maxDocuments = 20_000
)

// Parse parses configuration objects from the documents of a ConfigMap with this name, or of files. A key contains one or more
// YAML documents, each with one object. Unknown fields, duplicate fields and duplicate names are problems. A document with a
// problem is omitted, and the others are returned. Like the API server, Parse ignores the status. Problems have KindConfigMap,
// and contain the key and the line.
func Parse(name string, data map[string]string) (Resources, []Problem) {
	return parse(name, data, func(d document, f func(document)) {
		d.inConfigMap = true
		f(d)
	})
}

// parse parses the objects that each finds in the documents.
func parse(name string, data map[string]string, each func(document, func(document))) (Resources, []Problem) {
	p := parser{name: name, seen: map[string]string{}}
	total, largest := 0, ""
	for _, key := range slices.Sorted(maps.Keys(data)) {
		if total += len(data[key]); len(data[key]) > len(data[largest]) {
			largest = key
		}
	}
	if total > MaxBytes {
		p.refuse(place(largest, 1), ReasonInvalidDocument, "the configuration has %d bytes, most of them here, and the limit is %d: remove what is not configuration", total, MaxBytes)
		return p.out, p.problems
	}
	scheme := runtime.NewScheme()
	if err := v1beta1.AddToScheme(scheme); err != nil {
		p.refuse("data", ReasonInvalidDocument, "%v", err)
		return p.out, p.problems
	}
	p.decoder = serializer.NewSerializerWithOptions(serializer.DefaultMetaFactory, scheme, scheme, serializer.SerializerOptions{Yaml: true, Strict: true})
	read := 0
	for _, key := range slices.Sorted(maps.Keys(data)) {
		for _, d := range split(data[key]) {
			each(d, func(d document) {
				switch read++; {
				case read <= maxDocuments:
					p.document(key, d)
				case read == maxDocuments+1:
					p.refuse(place(key, d.line), ReasonInvalidDocument, "document %d exceeds the limit of %d documents: the rest is ignored", read, maxDocuments)
				}
			})
			if read > maxDocuments {
				return p.out, p.problems
			}
		}
	}
	return p.out, p.problems
}

// parser collects objects and problems.
type parser struct {
	name     string // of the ConfigMap
	decoder  runtime.Decoder
	out      Resources
	seen     map[string]string // places of the objects by kind and name
	problems []Problem
}

func (p *parser) refuse(field, reason, format string, args ...any) {
	p.problems = append(p.problems, Problem{KindConfigMap, p.name, field, ConditionAccepted, reason, fmt.Sprintf(format, args...)})
}

// document parses a document of a key.
func (p *parser) document(key string, d document) {
	tree, faults := d.read()
	if len(faults) > 0 {
		for _, f := range faults {
			p.refuse(place(key, f.line), ReasonInvalidDocument, "%s", f.message)
		}
		return
	}
	if tree == nil {
		return // only comments
	}
	line := d.line + tree.Line - 1
	text := []byte(d.text)
	if d.tree != nil {
		var err error
		if text, err = yaml.Marshal(d.tree); err != nil {
			p.refuse(place(key, line), ReasonInvalidDocument, "the document cannot be read: %v", err)
			return
		}
	}
	obj, gvk, err := p.decoder.Decode(text, nil, nil)
	strict, isStrict := runtime.AsStrictDecodingError(err)
	if err != nil && !isStrict {
		path := ""
		if wrong := (*json.UnmarshalTypeError)(nil); errors.As(err, &wrong) {
			wrong.Field = exactly(tree, wrong)
			path = wrong.Field
		}
		p.refuse(place(key, d.line+lineOf(tree, path)-1), ReasonInvalidDocument, "%s", explain(err, tree))
		return
	}
	unknown := hiddenUnknownFields(obj, tree)
	if isStrict {
		for _, e := range strict.Errors() {
			if path, isField := unknownField(e); isField {
				unknown = append(unknown, path)
			} else {
				p.refuse(place(key, line), ReasonInvalidDocument, "%v", e)
			}
		}
	}
	for _, path := range unknown {
		p.refuse(place(key, d.line+lineOf(tree, path)-1), ReasonInvalidDocument, "%s has no field %s: %s", gvk.Kind, path, correction(obj, path))
	}
	if isStrict || len(unknown) > 0 {
		return
	}
	p.out.FromConfigMap = p.out.FromConfigMap || d.inConfigMap
	p.object(place(key, line), obj)
}

// object adds an object to the list of its kind.
func (p *parser) object(place string, obj runtime.Object) {
	m, ok := obj.(metav1.Object)
	if !ok {
		p.refuse(place, ReasonInvalidDocument, "lists are not supported: write each object as its own document, separated by a line ---")
		return
	}
	kind := obj.GetObjectKind().GroupVersionKind().Kind
	if faults := validation.IsDNS1123Subdomain(m.GetName()); len(faults) > 0 {
		p.refuse(place, ReasonInvalidDocument, "metadata.name of %s is %q: %s", kind, m.GetName(), faults[0])
		return
	}
	id := kind + " " + m.GetName()
	if first, twice := p.seen[id]; twice {
		p.refuse(place, ReasonDuplicateName, "%s is already defined at %s: remove or rename one of them", id, first)
		return
	}
	p.seen[id] = place
	switch o := obj.(type) {
	case *v1beta1.IPAddressPool:
		o.Status = v1beta1.IPAddressPoolStatus{}
		p.out.Pools = append(p.out.Pools, o)
	case *v1beta1.L2Advertisement:
		o.Status = v1beta1.ConfigurationStatus{}
		p.out.L2Advertisements = append(p.out.L2Advertisements, o)
	case *v1beta1.BGPAdvertisement:
		o.Status = v1beta1.ConfigurationStatus{}
		p.out.BGPAdvertisements = append(p.out.BGPAdvertisements, o)
	case *v1beta1.BGPPeer:
		o.Status = v1beta1.ConfigurationStatus{}
		p.out.BGPPeers = append(p.out.BGPPeers, o)
	case *v1beta1.BFDProfile:
		o.Status = v1beta1.ConfigurationStatus{}
		p.out.BFDProfiles = append(p.out.BFDProfiles, o)
	case *v1beta1.Community:
		o.Status = v1beta1.ConfigurationStatus{}
		p.out.Communities = append(p.out.Communities, o)
	default:
		p.refuse(place, ReasonInvalidDocument, "%s is not a kind of Herald's configuration: remove the document", kind)
	}
}

// unknownField returns the path of the unknown field that a strict decoder reports.
func unknownField(err error) (path string, ok bool) {
	quoted, ok := strings.CutPrefix(err.Error(), `unknown field "`)
	return strings.TrimSuffix(quoted, `"`), ok
}

// explain returns a decoder's error in words for users.
func explain(err error, tree *yaml.Node) string {
	kinds := fmt.Sprintf("write apiVersion: %s and one of the kinds %s", v1beta1.GroupVersion, strings.Join(
		[]string{KindIPAddressPool, KindL2Advertisement, KindBGPAdvertisement, KindBGPPeer, KindBFDProfile, KindCommunity}, ", "))
	wrong := (*json.UnmarshalTypeError)(nil)
	switch {
	case runtime.IsMissingKind(err):
		return "the document has no kind: " + kinds
	case runtime.IsMissingVersion(err):
		return "the document has no apiVersion: " + kinds
	case runtime.IsNotRegisteredError(err):
		return "the document is not Herald configuration: " + kinds
	case errors.As(err, &wrong):
		typed, _ := follow(tree, wrong.Field)
		want := wrong.Type.Kind()
		return fmt.Sprintf("%s is a %s and should be a %s: %s",
			wrong.Field, jsonType(wrong.Value), jsonType(want.String()), correctForm(wrong.Field, want, typed))
	}
	return fmt.Sprintf("the document cannot be read: %v", err)
}

// exactly returns the path of a value with the wrong type. For an entry of a list, the decoder reports only the path of the
// list.
func exactly(tree *yaml.Node, wrong *json.UnmarshalTypeError) string {
	list, _ := follow(tree, wrong.Field)
	if list == nil || list.Kind != yaml.SequenceNode || wrong.Type.Kind() == reflect.Slice {
		return wrong.Field
	}
	is := map[string]string{"!!seq": "array", "!!map": "object", "!!str": "string", "!!bool": "bool", "!!int": "number", "!!float": "number"}
	value, _, _ := strings.Cut(wrong.Value, " ") // a number's type is followed by the number
	i := slices.IndexFunc(list.Content, func(entry *yaml.Node) bool { return is[entry.Tag] == value })
	if i < 0 {
		return wrong.Field
	}
	return fmt.Sprintf("%s[%d]", wrong.Field, i)
}

// jsonType returns the usual YAML term for a Go type.
func jsonType(kind string) string {
	switch {
	case strings.HasPrefix(kind, "int"), strings.HasPrefix(kind, "uint"):
		return "whole number"
	case kind == "slice", kind == "array":
		return "list"
	case kind == "struct", kind == "map", kind == "ptr", kind == "object":
		return "mapping"
	}
	return kind
}
