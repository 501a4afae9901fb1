package config

import (
	"fmt"
	"reflect"
	"strings"

	"go.yaml.in/yaml/v3"

	"heraldlb.io/herald/api/v1beta1"
)

// hiddenUnknownFields returns the paths of the unknown fields that a strict decoder misses, because PoolNodes decodes itself.
func hiddenUnknownFields(obj any, tree *yaml.Node) []string {
	const path, most = "spec.nodes", 100 // the decoder has the same limit
	nodes, _ := follow(tree, path)
	if _, isPool := obj.(*v1beta1.IPAddressPool); !isPool || nodes == nil {
		return nil
	}
	all := unknownFields(nodes, reflect.TypeFor[v1beta1.PoolNodes](), path)
	return all[:min(len(all), most)]
}

// unknownFields returns the paths of the fields in the value at a path that its type does not have.
func unknownFields(n *yaml.Node, t reflect.Type, path string) (all []string) {
	switch fields := fieldsOf(t); {
	case len(fields) == 0: // a map or a plain value
	case n.Kind == yaml.SequenceNode:
		for i, entry := range n.Content {
			all = append(all, unknownFields(entry, t, fmt.Sprintf("%s[%d]", path, i))...)
		}
	case n.Kind == yaml.MappingNode:
		for i := 0; i+1 < len(n.Content); i += 2 {
			name := n.Content[i].Value
			if fields[name] == nil {
				all = append(all, path+"."+name)
			}
			all = append(all, unknownFields(n.Content[i+1], fields[name], path+"."+name)...)
		}
	}
	return all
}

// maxTypos is by how many letters the name of a field can differ from the one that the user probably means.
const maxTypos = 2

// correction returns what to do about a field that an object does not have.
func correction(obj any, path string) string {
	end := strings.LastIndexByte(path, '.') + 1
	t := reflect.TypeOf(obj)
	for _, step := range strings.FieldsFunc(path[:end], func(r rune) bool { return r == '.' }) {
		name, _, _ := strings.Cut(step, "[")
		t = fieldsOf(t)[name]
	}
	best, fewest := "", maxTypos+1
	for name := range fieldsOf(t) {
		if n := typos(strings.ToLower(path[end:]), strings.ToLower(name)); n < fewest || n == fewest && name < best {
			best, fewest = name, n
		}
	}
	if best == "" {
		return "remove it, or correct its name"
	}
	return "did you mean " + path[:end] + best + "?"
}

// fieldsOf returns the types of the fields of an API object, or of the objects in a list, by their names in YAML.
func fieldsOf(t reflect.Type) map[string]reflect.Type {
	for t != nil && (t.Kind() == reflect.Pointer || t.Kind() == reflect.Slice) {
		t = t.Elem()
	}
	fields := map[string]reflect.Type{}
	if t != nil && t.Kind() == reflect.Struct {
		for _, f := range reflect.VisibleFields(t) {
			if name, _, _ := strings.Cut(f.Tag.Get("json"), ","); name != "" {
				fields[name] = f.Type
			}
		}
	}
	return fields
}

// typos returns how many letters to insert, remove or replace to make b of a (the Levenshtein distance).
func typos(a, b string) int {
	row := make([]int, len(b)+1) // for the first letters of a
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		diagonal := row[0]
		row[0] = i + 1
		for j := range len(b) {
			cost := diagonal
			if a[i] != b[j] {
				cost = 1 + min(diagonal, row[j], row[j+1])
			}
			diagonal, row[j+1] = row[j+1], cost
		}
	}
	return row[len(b)]
}
