package speaker

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestNoPartHoldsAnotherPartOrTheLoop(t *testing.T) {
	l := speakingLoop(t, &fakeBGP{}, false)
	forbidden := map[reflect.Type]bool{reflect.TypeFor[Loop](): true, reflect.TypeFor[part](): true}
	for _, p := range l.parts {
		forbidden[reflect.TypeOf(p).Elem()] = true
	}
	seen := map[reflect.Type]bool{}
	var check func(path string, typ reflect.Type)
	checkFields := func(path string, typ reflect.Type) {
		for i := range typ.NumField() {
			check(path+"."+typ.Field(i).Name, typ.Field(i).Type)
		}
	}
	check = func(path string, typ reflect.Type) {
		if forbidden[typ] {
			t.Errorf("%s holds a %s: pass values through published or changes", path, typ.Name())
			return
		}
		if seen[typ] {
			return
		}
		seen[typ] = true
		switch typ.Kind() {
		case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map, reflect.Chan:
			check(path, typ.Elem())
		case reflect.Struct:
			checkFields(path, typ)
		}
	}
	for _, p := range l.parts {
		typ := reflect.TypeOf(p).Elem()
		checkFields(typ.Name(), typ)
	}
}

// The test finds assignments. It does not find methods that change a value.
func TestEachPublishedValueHasOneWriter(t *testing.T) {
	publishedField := regexp.MustCompile(`\.published\.(\w+)`)
	writers := map[string][]string{} // the types of the receivers, by field
	for _, method := range methodsOfThePackage(t) {
		receiver := types.ExprString(method.Recv.List[0].Type)
		for node := range ast.Preorder(method) {
			assignment, ok := node.(*ast.AssignStmt)
			if !ok {
				continue
			}
			for _, target := range assignment.Lhs {
				match := publishedField.FindStringSubmatch(types.ExprString(target))
				if match != nil && !slices.Contains(writers[match[1]], receiver) {
					writers[match[1]] = append(writers[match[1]], receiver)
				}
			}
		}
	}
	if len(writers) == 0 {
		t.Fatal("found no assignment to a published value")
	}
	for field, all := range writers {
		if len(all) > 1 {
			t.Errorf("published.%s is written by %s, want one part", field, strings.Join(all, " and "))
		}
	}
}

// methodsOfThePackage returns all methods that are not in tests.
func methodsOfThePackage(t *testing.T) (methods []*ast.FuncDecl) {
	names, _ := filepath.Glob("*.go") // the pattern is valid
	for _, name := range names {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for _, decl := range file.Decls {
			if f, ok := decl.(*ast.FuncDecl); ok && f.Recv != nil {
				methods = append(methods, f)
			}
		}
	}
	return methods
}
