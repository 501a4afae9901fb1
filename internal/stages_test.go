package internal_test

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// needsRoot matches the calls with which tests get namespaces or labs, or find out whether they can.
var needsRoot = regexp.MustCompile(
	`\b(nettest\.(Main|NewHost|NeedNamespaces)|install\.(Own)?Main|lab\.Main|os\.Gete?uid|machine\.Privileged)\(`)

// stages returns the stages in .ci/stages by directory. It fails the test for rows that would not run.
func stages(t *testing.T) map[string]string {
	table, err := os.ReadFile("../.ci/stages")
	if err != nil {
		t.Fatal(err)
	}
	all := map[string]string{}
	for line := range strings.Lines(string(table)) {
		row := strings.Fields(line)
		if len(row) == 0 || strings.HasPrefix(line, "#") {
			continue
		}
		if len(row) < 4 || !slices.Contains([]string{"tools", "kernel", "cluster", "long"}, row[0]) {
			t.Fatalf(".ci/stages has the row %q: want tools, kernel, cluster or long, a lane, a name and a directory", line)
		}
		if len(testFiles(t, row[3])) == 0 {
			t.Errorf("%s has no tests: remove it from .ci/stages", row[3])
		}
		all[row[3]] = row[0]
	}
	return all
}

func testFiles(t *testing.T, dir string) []string {
	files, err := filepath.Glob(filepath.Join("..", dir, "*_test.go"))
	if err != nil {
		t.Fatal(err)
	}
	return files
}

// On GitHub, the stage logic runs without root. A test that needs it would always be skipped there.
func TestStageLogicNeedsNoRoot(t *testing.T) {
	stageOf := stages(t)
	for _, p := range packages(t) {
		dir := strings.TrimPrefix(p.ImportPath, module)
		if stage := stageOf[dir]; stage != "" && stage != "tools" {
			continue
		}
		for _, file := range testFiles(t, dir) {
			code, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			if call := needsRoot.FindSubmatch(code); call != nil {
				t.Errorf("%s calls %s: add %s to the stage kernel or cluster in .ci/stages", file, call[1], dir)
			}
		}
	}
}
