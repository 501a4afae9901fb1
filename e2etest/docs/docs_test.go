// Package docs runs the marked code blocks of README.md and docs/ on a real cluster, page by page. Each page starts on a
// cluster with only Herald. Package static has the tests that need no cluster.
package docs

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"
	"time"

	"heraldlb.io/herald/e2etest/dhcp/server"
	"heraldlb.io/herald/e2etest/docs/page"
	"heraldlb.io/herald/e2etest/install"
	"heraldlb.io/herald/e2etest/lab"
	"heraldlb.io/herald/e2etest/wait"
	"heraldlb.io/herald/internal/tools/oci/gobuild"
)

// timeout is the maximum time of a block, on a busy machine.
const timeout = 4 * time.Minute

var (
	pagePattern = flag.String("page", "", "run only pages whose path matches this regular expression")
	existing    = flag.String("lab", "", "`name` of a running lab with Herald's images, to use instead of a new one")
)

func TestMain(m *testing.M) {
	lab.Main()
	os.Exit(m.Run())
}

func TestPages(t *testing.T) {
	if testing.Short() || os.Getuid() != 0 {
		t.Skip("runs a cluster in namespaces, which needs root and no -short")
	}
	root, err := install.Root()
	if err != nil {
		t.Fatal(err)
	}
	pages, err := page.All(root)
	if err != nil {
		t.Fatal(err)
	}
	pattern, err := regexp.Compile(*pagePattern)
	if err != nil {
		t.Fatal(err)
	}
	d := newWorkspace(t, root)
	ran, commands := 0, 0
	for _, p := range pages {
		steps := stepsOf(p)
		if len(steps) == 0 || !pattern.MatchString(p.Path) {
			continue
		}
		ran++
		for _, s := range steps {
			commands += s.commands()
		}
		t.Run(p.Path, func(t *testing.T) { d.runPage(t, p.Path, steps) })
	}
	t.Logf("%d pages, %d commands and manifests", ran, commands)
	if ran == 0 {
		t.Errorf("no page matches %q", *pagePattern)
	}
}

// step is a block that is run, and its output on the page, if there is any.
type step struct {
	page.Block
	output    string
	hasOutput bool
}

func stepsOf(p page.Page) []step {
	var steps []step
	for i, b := range p.Blocks {
		if !b.Runs() {
			continue
		}
		s := step{Block: b}
		if i+1 < len(p.Blocks) {
			if _, is := p.Blocks[i+1].Mark("output"); is {
				s.output, s.hasOutput = p.Blocks[i+1].Text, true
			}
		}
		steps = append(steps, s)
	}
	return steps
}

// commands returns the number of command lines in a step. A manifest counts as one, and a block of the language page.Given as
// none.
func (s step) commands() int {
	switch s.Language {
	case page.Given:
		return 0
	case "yaml":
		return 1
	}
	n := 0
	for line := range strings.Lines(strings.ReplaceAll(s.Text, "\\\n", "")) {
		if line = strings.TrimSpace(line); line != "" && !strings.HasPrefix(line, "#") {
			n++
		}
	}
	return n
}

// workspace is the environment of a reader: the lab with a DHCP server, a checkout, and the programs that pages use.
type workspace struct {
	root     string
	lab      *lab.Lab
	programs string // a directory for PATH
	baseline *baseline
}

func newWorkspace(t *testing.T, root string) *workspace {
	t.Helper()
	ctx := t.Context()
	d := &workspace{root: root, programs: t.TempDir()}
	const module = "heraldlb.io/herald/"
	err := gobuild.Build(ctx, gobuild.Release{Version: "dev"}, "linux", runtime.GOARCH, d.programs, module+"heraldctl", module+"e2etest/app/testapp", module+"e2etest/lab/cmd/lab")
	if err != nil {
		t.Fatal(err)
	}
	web := install.WebImage(t, filepath.Join(d.programs, "testapp"))
	if *existing != "" {
		if d.lab, err = lab.Open(*existing); err == nil {
			err = d.lab.LoadImages(ctx, web)
		}
	} else {
		d.lab = install.Own(t, root, "docs", lab.Options{}, web).Lab
	}
	if err != nil {
		t.Fatal(err)
	}
	dnsmasq := server.New(d.lab, t.TempDir(), server.Config{})
	t.Cleanup(dnsmasq.Stop)
	if err := dnsmasq.Start(ctx); err != nil {
		t.Fatal(err)
	}
	kubectl := d.lab.KubectlCommand(ctx).Args[1]
	for link, to := range map[string]string{"kubectl": kubectl, "kubectl-herald": "heraldctl"} {
		if err := os.Symlink(to, filepath.Join(d.programs, link)); err != nil {
			t.Fatal(err)
		}
	}
	return d
}

// runPage runs the steps of a page in a directory like a new checkout after make build.
func (d *workspace) runPage(t *testing.T, name string, steps []step) {
	dir := t.TempDir()
	entries, err := os.ReadDir(d.root)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		if e.Name() == "bin" {
			continue
		}
		if err := os.Symlink(filepath.Join(d.root, e.Name()), filepath.Join(dir, e.Name())); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Symlink(d.programs, filepath.Join(dir, "bin")); err != nil {
		t.Fatal(err)
	}
	d.reset(t)
	for _, s := range steps {
		start := time.Now()
		if err := d.runStep(t.Context(), dir, s); err != nil {
			status, _ := d.shell(t.Context(), dir, lab.CP, "heraldctl status; kubectl get pods -A")
			t.Fatalf("%s:%d: %v\n--- block\n%s\n--- cluster\n%s", name, s.Line, err, s.Text, status)
		}
		t.Logf("%s:%d: %d commands in %.1f s", name, s.Line, s.commands(), time.Since(start).Seconds())
	}
}

// runStep runs one step.
func (d *workspace) runStep(ctx context.Context, dir string, s step) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if s.Language == page.Given {
		manifest, err := os.ReadFile(filepath.Join(d.root, "e2etest", "docs", "given", s.Text+".yaml"))
		if err != nil {
			return err
		}
		return d.lab.Apply(ctx, manifest)
	}
	if file, has := s.Mark("file"); has {
		return os.WriteFile(filepath.Join(dir, file), []byte(s.Text), 0o644)
	}
	if _, has := s.Mark("apply"); has {
		return d.lab.Apply(ctx, []byte(s.Text))
	}
	host := lab.CP
	if on, has := s.Mark("on"); has {
		host = on
	}
	try := func() error {
		out, err := d.shell(ctx, dir, host, s.Text)
		if err == nil && s.hasOutput {
			err = page.Matches(s.output, out)
		}
		if err != nil {
			return fmt.Errorf("%w\n--- output\n%s", err, out)
		}
		return nil
	}
	if _, waits := s.Mark("wait"); waits {
		return wait.Until(ctx, try)
	}
	return try()
}

// shell runs a script on a host and returns its output. If the script fails, its standard error follows.
func (d *workspace) shell(ctx context.Context, dir, host, script string) (string, error) {
	bash := []string{"bash", "-euo", "pipefail", "-c", script}
	cmd := exec.CommandContext(ctx, bash[0], bash[1:]...)
	cmd.Env = os.Environ()
	if host != page.Machine {
		cmd = d.lab.Command(ctx, host, bash[0], bash[1:]...)
	}
	cmd.Dir = dir
	cmd.Env = append(cmd.Env, "PATH="+d.programs+":"+os.Getenv("PATH"), "HOME="+dir, "KUBECONFIG="+d.lab.Kubeconfig(), "HERALD_LAB="+d.lab.Name())
	var out, errs bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &errs
	err := cmd.Run()
	if err == nil {
		return out.String(), nil
	}
	if ctx.Err() != nil {
		err = errors.Join(ctx.Err(), err)
	}
	return out.String() + errs.String(), err
}
