package main

import (
	"fmt"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"sigs.k8s.io/yaml"

	"heraldlb.io/herald/internal/tools/oci"
	"heraldlb.io/herald/internal/tools/registry"
)

// chartDir is the chart's directory in the module.
const chartDir = "charts/herald"

// chartMetadata is the name of Chart.yaml in the packed chart.
const chartMetadata = "herald/Chart.yaml"

// writeChart writes the packed chart. helm's own command would include the current time.
func writeChart(o options) (tagged, error) {
	files, err := chartFiles(o)
	if err != nil {
		return tagged{}, err
	}
	packed, err := pack(o.release.Created, files...)
	if err != nil {
		return tagged{}, fmt.Errorf("pack the chart: %w", err)
	}
	if err := os.WriteFile(filepath.Join(o.out, "herald-"+chartVersion(o)+".tgz"), packed, 0o644); err != nil {
		return tagged{}, err
	}
	at := slices.IndexFunc(files, func(f file) bool { return f.name == chartMetadata })
	metadata, err := yaml.YAMLToJSON(files[at].content)
	if err != nil {
		return tagged{}, fmt.Errorf("read %s: %w", chartMetadata, err)
	}
	artifact, err := oci.Chart(metadata, packed)
	return tagged{registry.ChartRepository(o.release.Registry) + ":" + chartVersion(o), artifact}, err
}

// chartVersion returns the release's version in the format of charts.
func chartVersion(o options) string { return strings.TrimPrefix(o.release.Version, "v") }

// chartFiles returns the files of the chart, with the release's version, source and registry. It follows links to config/,
// which a packed chart cannot contain.
func chartFiles(o options) ([]file, error) {
	ignored, err := os.ReadFile(filepath.Join(chartDir, ".helmignore"))
	if err != nil {
		return nil, fmt.Errorf("read the chart: %w", err)
	}
	out, err := gather(chartDir, "herald", patterns(string(ignored)))
	if err != nil {
		return nil, fmt.Errorf("read the chart: %w", err)
	}
	home := ""
	if o.release.Source != "" {
		home = fmt.Sprintf("\nhome: %s\nsources: [%[1]q]", o.release.Source)
	}
	for _, change := range []struct{ name, line, to string }{
		{chartMetadata, `version: .*`, "version: " + chartVersion(o)},
		{chartMetadata, `appVersion: .*`, "appVersion: " + o.release.Version + home},
		{"herald/values.yaml", `  registry: localhost`, "  registry: " + o.release.Registry},
	} {
		changed := 0
		for i := range out {
			if out[i].name != change.name {
				continue
			}
			out[i].content = regexp.MustCompile(`(?m)^`+change.line+`$`).ReplaceAllFunc(out[i].content, func([]byte) []byte {
				changed++
				return []byte(change.to)
			})
		}
		if changed != 1 {
			return nil, fmt.Errorf("%s/%s has %d lines %q: want one", filepath.Dir(chartDir), change.name, changed, change.line)
		}
	}
	return out, nil
}

// patterns parses a .helmignore. The chart's file has only patterns for names.
func patterns(text string) (out []string) {
	for line := range strings.Lines(text) {
		if line = strings.TrimSpace(line); line != "" && !strings.HasPrefix(line, "#") {
			out = append(out, line)
		}
	}
	return out
}

// gather returns the files below a directory, sorted, with their names in the archive. It follows links.
func gather(dir, name string, ignored []string) (out []file, err error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		if slices.ContainsFunc(ignored, func(p string) bool { ok, _ := path.Match(p, e.Name()); return ok }) {
			continue
		}
		from, to := filepath.Join(dir, e.Name()), path.Join(name, e.Name())
		info, err := os.Stat(from)
		if err != nil {
			return nil, err
		}
		if info.IsDir() {
			inner, err := gather(from, to, ignored)
			if err != nil {
				return nil, err
			}
			out = append(out, inner...)
			continue
		}
		content, err := os.ReadFile(from)
		if err != nil {
			return nil, err
		}
		out = append(out, file{to, 0o644, content})
	}
	return out, nil
}
