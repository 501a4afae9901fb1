package api_test

import (
	"errors"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/exp/apidiff"

	"heraldlb.io/herald/e2etest/parts"
)

const directory = "api/v1beta1"

// unavoidable are the incompatible changes since each build, as apidiff prints them. Each needs a reason here, and a
// note in docs/upgrade.md.
var unavoidable = map[string][]string{
	// Ports is a []string in ae753f7f, and has a type of its own in a8fbc14e. The alias PortList serves the programs of
	// both builds, but cannot have the methods DeepCopy, DeepCopyInto and UnmarshalJSON.
	"a8fbc14": {
		"PoolNodes.Ports: changed from PortList to []string",
		"PortList: changed from PortList to []string",
	},
}

func TestProgramsForEarlierBuildsStillCompile(t *testing.T) {
	files := token.NewFileSet()
	imports := importer.ForCompiler(files, "gc", exportData)
	now := load(t, "..", files, imports)
	for _, commit := range parts.EarlierBuilds {
		t.Run(commit[:7], func(t *testing.T) {
			root := t.TempDir()
			err := parts.CheckOut(t.Context(), "..", commit, root, directory)
			if errors.Is(err, parts.ErrNoCommit) && os.Getenv("CI") == "" {
				t.Skip(err)
			}
			if err != nil {
				t.Fatal(err)
			}
			var got []string
			for _, change := range apidiff.Changes(load(t, root, files, imports), now).Changes {
				if !change.Compatible {
					got = append(got, change.Message)
				}
			}
			if want := unavoidable[commit[:7]]; !slices.Equal(got, want) {
				t.Errorf("incompatible changes of %s:\n%s\nlisted as unavoidable:\n%s",
					directory, strings.Join(got, "\n"), strings.Join(want, "\n"))
			}
		})
	}
}

// load returns the types of the API in a checkout.
func load(t *testing.T, root string, files *token.FileSet, imports types.Importer) *types.Package {
	t.Helper()
	names, err := filepath.Glob(filepath.Join(root, directory, "*.go"))
	if err != nil || len(names) == 0 {
		t.Fatalf("no Go files found: %v", err)
	}
	var parsed []*ast.File
	for _, name := range names {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(files, name, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		parsed = append(parsed, file)
	}
	pkg, err := (&types.Config{Importer: imports}).Check("heraldlb.io/herald/"+directory, files, parsed, nil)
	if err != nil {
		t.Fatal(err)
	}
	return pkg
}

// exportData opens a compiled package. All builds use the modules of this checkout, so nothing is downloaded.
func exportData(path string) (io.ReadCloser, error) {
	list := exec.Command("go", "list", "-export", "-f", "{{.Export}}", path)
	list.Stderr = os.Stderr
	file, err := list.Output()
	if err != nil {
		return nil, err
	}
	return os.Open(strings.TrimSpace(string(file)))
}
