package charts

import (
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
)

// `helm upgrade --reuse-values` renders the new chart with all values of the one that is installed, so values that were added since are
// absent. testdata/values has those of earlier charts.
func TestAnUpgradeCanReuseTheValuesOfEarlierCharts(t *testing.T) {
	earlier, err := filepath.Glob(filepath.Join("testdata", "values", "*.yaml"))
	if err != nil || len(earlier) == 0 {
		t.Fatal(earlier, err)
	}
	// The earlier values may or may not say whether steering is enabled.
	for _, values := range []string{"steering: {enabled: false}", "{steering: {enabled: true}, monitoring: {podMonitor: true}, networkPolicy: {enabled: true}}"} {
		want := rendered(t, values)
		for _, file := range earlier {
			got := objects(t, []byte(renderWith(t, file, values)))
			for id := range want {
				if !reflect.DeepEqual(got[id], want[id]) {
					t.Errorf("with %s and %q, %s is\n%s\nwant\n%s", file, values, id, text(got[id]), text(want[id]))
				}
			}
			if len(got) != len(want) {
				t.Errorf("with %s and %q there are %d objects, want %d", file, values, len(got), len(want))
			}
		}
	}
}

// renderWith renders a copy of the chart that has the values of an earlier one.
func renderWith(t *testing.T, file, values string) string {
	t.Helper()
	stored, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	chart := filepath.Join(t.TempDir(), "herald")
	if out, err := exec.Command("cp", "-rL", "herald", chart).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	if err := os.WriteFile(filepath.Join(chart, "values.yaml"), stored, 0o644); err != nil {
		t.Fatal(err)
	}
	out, err := renderChart(t, chart, "herald-system", values)
	if err != nil {
		t.Fatalf("with the values of %s: %v", strings.TrimSuffix(filepath.Base(file), ".yaml"), err)
	}
	return string(out)
}
