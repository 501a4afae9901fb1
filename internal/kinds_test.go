package internal_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"regexp"
	"testing"
)

// The controller's core and ipam's selection treat all pools alike: see "Kinds of pool" in docs/architecture.md.
func TestCoreNamesNoKindOfPool(t *testing.T) {
	ofAKind := regexp.MustCompile(`DHCP|^lease|Lease|OnNode|^onNode|[nN]odePool|PoolNodes|^(node|egress|prefix)Part$|Supply$|^onlyPorts$`)
	ofAPart := regexp.MustCompile(`/(part|egress|prefixes|lease\w*|node_pool\w*|\w+_test)\.go$`)
	files, err := filepath.Glob("controller/*.go")
	if err != nil || len(files) == 0 {
		t.Fatalf("found no files: %v", err)
	}
	for _, path := range append(files, "ipam/selection.go", "ipam/choice.go", "ipam/request.go", "ipam/waiting.go") {
		if ofAPart.MatchString(path) {
			continue
		}
		positions := token.NewFileSet()
		file, err := parser.ParseFile(positions, path, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for node := range ast.Preorder(file) {
			if name, ok := node.(*ast.Ident); ok && ofAKind.MatchString(name.Name) {
				t.Errorf("%v names %s: move that to a part of the controller, or to a supply", positions.Position(name.Pos()), name)
			}
		}
	}
}
