// Package static tests the documentation without a cluster: its YAML is valid, and the links, flags, commands, metrics,
// reasons, annotations, tests and files on its pages exist. Package docs runs the code blocks.
package static

import (
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/client-go/kubernetes/scheme"

	"heraldlb.io/herald/e2etest/docs/page"
	"heraldlb.io/herald/e2etest/install"
	"heraldlb.io/herald/e2etest/lab"
	"heraldlb.io/herald/internal/cli/report"
	"heraldlb.io/herald/internal/tools/metricsdoc"
)

// documentation reads all pages.
func documentation(t *testing.T) (root string, pages []page.Page) {
	t.Helper()
	root, err := install.Root()
	if err != nil {
		t.Fatal(err)
	}
	if pages, err = page.All(root); err != nil {
		t.Fatal(err)
	}
	return root, pages
}

func TestIndexListsEveryPage(t *testing.T) {
	_, pages := documentation(t)
	var listed []string
	for _, p := range pages {
		if p.Path == page.Index {
			for _, l := range p.Links {
				listed = append(listed, path.Join("docs", l.Target))
			}
		}
	}
	for _, p := range pages {
		if ok, _ := path.Match("docs/*.md", p.Path); ok && p.Path != page.Index && !slices.Contains(listed, p.Path) {
			t.Errorf("%s does not list %s", page.Index, p.Path)
		}
	}
}

func TestPagesOfFeaturesHaveOneOrder(t *testing.T) {
	root, _ := documentation(t)
	read := func(name string) string {
		text, err := os.ReadFile(filepath.Join(root, "docs", name))
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	_, list, _ := strings.Cut(read("README.md"), "\n## Features\n")
	list, _, _ = strings.Cut(list, "\n## ")
	features := regexp.MustCompile(`[\w-]+\.md`).FindAllString(list, -1)
	if len(features) < 10 {
		t.Fatalf("the index lists only the features %v", features)
	}
	heading, want := regexp.MustCompile(`(?m)^## .*`), []string{"## Example", "## Settings", "## Behavior", "## Problems", "## Limits"}
	for _, name := range features {
		if got := heading.FindAllString(read(name), -1); !slices.Equal(got, want) {
			t.Errorf("%s has the sections %q, want %q", name, got, want)
		}
	}
}

// Programs that were built with ae753f7f can list no pool if one has a number among its ports.
func TestPagesAndSamplesQuoteThePortsOfPools(t *testing.T) {
	root, pages := documentation(t)
	files, err := fs.Glob(os.DirFS(root), "config/samples/*.yaml")
	if err != nil || len(files) == 0 {
		t.Fatalf("no samples found: %v", err)
	}
	for _, p := range pages {
		files = append(files, p.Path)
	}
	number := regexp.MustCompile(`\bports"?:\s*(\[("[^"]*",\s*)*|(- ".*\s*)*- )\d+`)
	for _, file := range files {
		text, err := os.ReadFile(filepath.Join(root, file))
		if err != nil {
			t.Fatal(err)
		}
		if found := number.Find(text); found != nil {
			t.Errorf("%s: put the port in quotation marks: %s", file, found)
		}
	}
}

func TestLinksExist(t *testing.T) {
	root, pages := documentation(t)
	anchors := map[string][]string{}
	for _, p := range pages {
		anchors[p.Path] = p.Anchors
	}
	seen := 0
	for _, p := range pages {
		for _, l := range p.Links {
			u, err := url.Parse(l.Target)
			if err != nil {
				t.Errorf("%s:%d: %v", p.Path, l.Line, err)
				continue
			}
			if u.IsAbs() {
				continue
			}
			seen++
			to := p.Path
			if u.Path != "" {
				to = path.Join(path.Dir(p.Path), u.Path)
			}
			if _, err := os.Stat(filepath.Join(root, filepath.FromSlash(to))); err != nil {
				t.Errorf("%s:%d: link to %s: %v", p.Path, l.Line, l.Target, err)
			} else if u.Fragment != "" && !slices.Contains(anchors[to], u.Fragment) {
				t.Errorf("%s:%d: link to %s: %s has no such heading: %q", p.Path, l.Line, l.Target, to, anchors[to])
			}
		}
	}
	if seen < 50 {
		t.Errorf("the test found only %d links", seen)
	}
}

// languages contains the allowed languages of code blocks, and their allowed marks.
var languages = map[string][]string{
	"sh":       {"run", "wait", "on", "skip"},
	"yaml":     {"apply", "file", "on"},
	"text":     {"output"},
	page.Given: nil,
	"frr":      nil, // tested by internal/bgp with FRR
	"bird":     nil, // tested by internal/bgp with BIRD
	"nft":      nil, // tested by internal/ping with the kernel
	"mermaid":  nil, // rendered by GitHub
}

func TestBlocksHaveValidMarks(t *testing.T) {
	root, pages := documentation(t)
	for _, p := range pages {
		for i, b := range p.Blocks {
			at := fmt.Sprintf("%s:%d", p.Path, b.Line)
			allowed, known := languages[b.Language]
			if !known {
				t.Errorf("%s: language %q: use sh, yaml, text, frr, bird, nft or mermaid", at, b.Language)
			}
			for _, m := range b.Marks {
				if !slices.Contains(allowed, m.Name) {
					t.Errorf("%s: the mark %s is not allowed for %s blocks", at, m.Name, b.Language)
				}
			}
			if b.Language == "sh" {
				modes := 0
				for _, mode := range []string{"run", "wait", "skip"} {
					if value, has := b.Mark(mode); has {
						modes++
						if mode == "skip" && value == "" {
							t.Errorf("%s: add a reason after skip:", at)
						}
					}
				}
				if modes != 1 {
					t.Errorf("%s: add one of the marks run, wait and skip", at)
				}
			}
			if _, shown := b.Mark("output"); shown && (i == 0 || p.Blocks[i-1].Language != "sh" || !p.Blocks[i-1].Runs()) {
				t.Errorf("%s: the block before this output is not run", at)
			}
			if on, has := b.Mark("on"); has && !slices.Contains([]string{lab.Client, lab.Router, lab.Remote, page.Machine, "n1", "n2", "n3"}, on) {
				t.Errorf("%s: the lab has no host %s", at, on)
			}
			if b.Language == page.Given {
				if _, err := os.Stat(filepath.Join(root, "e2etest", "docs", "given", b.Text+".yaml")); err != nil {
					t.Errorf("%s: %v", at, err)
				}
			}
		}
	}
}

func TestYAMLIsValid(t *testing.T) {
	_, pages := documentation(t)
	strict := serializer.NewCodecFactory(scheme.Scheme, serializer.EnableStrict).UniversalDeserializer()
	seen := 0
	for _, p := range pages {
		for _, b := range p.Blocks {
			if b.Language != "yaml" {
				continue
			}
			at := fmt.Sprintf("%s:%d", p.Path, b.Line)
			for _, doc := range strings.Split(b.Text, "\n---\n") {
				seen++
				if strings.Contains(doc, "apiVersion: heraldlb.io/") {
					for _, f := range report.Validate(map[string]string{at: doc}) {
						if f.Severity == report.SeverityError {
							t.Errorf("%s: line %d of the block: %s", at, f.Line, f.Message)
						}
					}
				} else if _, _, err := strict.Decode([]byte(doc), nil, nil); err != nil {
					t.Errorf("%s: %v", at, err)
				}
			}
		}
	}
	if seen < 5 {
		t.Errorf("the test found only %d documents", seen)
	}
}

// fragment is a line of a code block, or inline code.
type fragment struct {
	at   string // page:line
	text string
}

// fragments returns all code on a page.
func fragments(p page.Page) []fragment {
	var out []fragment
	for _, s := range p.Spans {
		out = append(out, fragment{fmt.Sprintf("%s:%d", p.Path, s.Line), s.Text})
	}
	for _, b := range p.Blocks {
		for i, line := range strings.Split(b.Text, "\n") {
			out = append(out, fragment{fmt.Sprintf("%s:%d", p.Path, b.Line+i+1), line})
		}
	}
	return out
}

func TestMetricsExist(t *testing.T) {
	_, pages := documentation(t)
	known := map[string]bool{}
	for _, program := range []string{metricsdoc.Controller, metricsdoc.Speaker} {
		all, err := metricsdoc.Of(program)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range all {
			known[m.Name] = true
			if m.Type == "histogram" {
				known[m.Name+"_bucket"], known[m.Name+"_sum"], known[m.Name+"_count"] = true, true, true
			}
		}
	}
	metric := regexp.MustCompile(`\bherald_[a-z0-9_]*[a-z0-9]\b`)
	seen := 0
	for _, p := range pages {
		for _, s := range fragments(p) {
			for _, name := range metric.FindAllString(s.text, -1) {
				if seen++; !known[name] {
					t.Errorf("%s: there is no metric %s", s.at, name)
				}
			}
		}
	}
	if seen < 80 {
		t.Errorf("the test found only %d names of metrics", seen)
	}
}

// sourceDirs contains the source of everything that runs in a cluster or is installed there.
var sourceDirs = []string{"api", "controller", "speaker", "heraldctl", "internal", "config"}

// sourceText returns all Go and YAML files in sourceDirs, without tests.
func sourceText(t *testing.T, root string) string {
	t.Helper()
	var all strings.Builder
	for _, dir := range sourceDirs {
		err := filepath.WalkDir(filepath.Join(root, dir), func(file string, d fs.DirEntry, err error) error {
			if err != nil || d.IsDir() && d.Name() != "testdata" {
				return err
			}
			if d.IsDir() {
				return filepath.SkipDir
			}
			if ext := filepath.Ext(file); (ext != ".go" || strings.HasSuffix(file, "_test.go")) && ext != ".yaml" {
				return nil
			}
			b, err := os.ReadFile(file)
			all.Write(b)
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return all.String()
}

// foreignWords look like reasons or kinds of Herald, but belong to other projects.
var foreignWords = []string{"Always", "CiliumBGPClusterConfig"}

func TestReasonsAndKindsExist(t *testing.T) {
	root, pages := documentation(t)
	known := map[string]bool{}
	for _, word := range regexp.MustCompile(`\w+`).FindAllString(sourceText(t, root), -1) {
		known[word] = true
	}
	named := regexp.MustCompile(`^[A-Z][a-z0-9]+([A-Z][A-Za-z0-9]*)*$`)
	seen := 0
	for _, p := range pages {
		for _, s := range p.Spans {
			if !named.MatchString(s.Text) || slices.Contains(foreignWords, s.Text) || testName.MatchString(s.Text) {
				continue
			}
			if seen++; !known[s.Text] {
				t.Errorf("%s:%d: Herald's source does not contain %s", p.Path, s.Line, s.Text)
			}
		}
	}
	if seen < 100 {
		t.Errorf("the test found only %d words", seen)
	}
}

// testName matches the name of a test.
var testName = regexp.MustCompile(`^Test[A-Z]\w*$`)

func TestTestsExist(t *testing.T) {
	root, pages := documentation(t)
	exists := map[string]bool{}
	declared := regexp.MustCompile(`(?m)^func (Test\w+)\(t \*testing\.T\)`)
	// Not the whole tree: built files and those of git change often, and each change would invalidate the cached test result.
	for _, dir := range append(sourceDirs, "charts", "e2etest") {
		err := filepath.WalkDir(filepath.Join(root, dir), func(file string, d fs.DirEntry, err error) error {
			if err != nil || d.IsDir() || !strings.HasSuffix(file, "_test.go") {
				return err
			}
			b, err := os.ReadFile(file)
			for _, m := range declared.FindAllSubmatch(b, -1) {
				exists[string(m[1])] = true
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	seen := 0
	for _, p := range pages {
		for _, s := range p.Spans {
			if !testName.MatchString(s.Text) {
				continue
			}
			if seen++; !exists[s.Text] {
				t.Errorf("%s:%d: there is no test %s", p.Path, s.Line, s.Text)
			}
		}
	}
	if seen < 20 {
		t.Errorf("the test found only %d names of tests", seen)
	}
}

func TestAnnotationsAndLabelsExist(t *testing.T) {
	root, pages := documentation(t)
	text := sourceText(t, root)
	key := regexp.MustCompile(`(?:^|[^.\w])(heraldlb\.io/[A-Za-z](?:[A-Za-z0-9-]*[A-Za-z0-9])?)`)
	for _, p := range pages {
		for _, s := range fragments(p) {
			for _, m := range key.FindAllStringSubmatch(s.text, -1) {
				if !strings.Contains(text, m[1]) {
					t.Errorf("%s: Herald's source does not contain %s", s.at, m[1])
				}
			}
		}
	}
}

func TestFilesExist(t *testing.T) {
	root, pages := documentation(t)
	file := regexp.MustCompile(`^(api|controller|speaker|heraldctl|internal|config|manifests|charts|e2etest|docs|\.ci)/[\w./-]*$`)
	for _, p := range pages {
		for _, s := range p.Spans {
			if !file.MatchString(s.Text) {
				continue
			}
			if _, err := os.Stat(filepath.Join(root, filepath.FromSlash(s.Text))); err != nil {
				t.Errorf("%s:%d: %v", p.Path, s.Line, err)
			}
		}
	}
}
