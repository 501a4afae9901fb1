// Package internal_test holds the check that keeps the house in order: who may import whom (docs/architecture.md).
package internal_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"

	"heraldlb.io/herald/e2etest/parts"
)

const module = "heraldlb.io/herald/"

// floors lists the packages of each floor, the highest first. Imports only go down. Tests and their helpers may also
// import from their own floor.
var floors = [][]string{
	{"controller", "speaker", "heraldctl"},
	{"internal/cli"},
	{"internal/cli/web"},
	{"internal/cli/report", "internal/cli/report/reporttest"},
	{"internal/controlplane"},
	{"internal/controller", "internal/outage", "internal/speaker"},
	{"internal/ipam", "internal/planner", "internal/gossip", "internal/layer2", "internal/bgp", "internal/kube", "internal/kube/kubetest", "internal/kube/leader", "internal/kubeproxy", "internal/ping", "internal/dhcp", "internal/reach", "internal/steering/agent", "internal/steering/nft", "internal/steering/preflight", "internal/steering/reset", "internal/cli/migrate"},
	{"internal/planner/owner", "internal/planner/routes", "internal/planner/serving", "internal/planner/leases",
		"internal/steering/rules", "internal/steering/conntrack", "internal/steering/proxy"},
	{"internal/cluster", "internal/cluster/clustertest", "internal/planner/plannertest"},
	{"internal/steering", "internal/netfilter", "internal/netmon", "internal/reports"},
	{"internal/network", "internal/ruleset", "internal/problem"},
	{"internal/bgp/bfd", "internal/bgp/unnumbered", "internal/config", "internal/service", "internal/election"},
	{"api/v1beta1"},
	{"internal/text", "internal/kube/kubetest/apiserver"},
}

// helpers are the packages on these floors that only tests may import.
var helpers = []string{"internal/kube/kubetest", "internal/cluster/clustertest", "internal/planner/plannertest", "internal/cli/report/reporttest"}

// anywhere are the packages that know nothing of Herald's work and may be imported from every floor that is not
// pure.
var anywhere = []string{
	"internal/clients", "internal/cmdline", "internal/idle", "internal/metrics", "internal/privilege", "internal/probe", "internal/sockets",
	"internal/watchdog",
}

// pure are the packages that decide: no API client, no socket, no network library, in their own code or below it.
var pure = []string{"internal/config", "internal/service", "internal/election", "internal/network", "internal/ruleset",
	"internal/steering", "internal/steering/rules", "internal/cluster", "internal/reports", "internal/planner",
	"internal/planner/owner", "internal/planner/routes", "internal/planner/serving", "internal/ipam", "internal/cli/migrate",
	"internal/planner/leases", "internal/problem", "internal/text", "api/v1beta1"}

// impure are the import paths, with all below them, that no pure package may reach.
var impure = []string{
	"k8s.io/client-go", "github.com/hashicorp/memberlist", "github.com/osrg/gobgp", "github.com/mdlayher",
	"github.com/vishvananda", "golang.org/x/sys/unix", "google.golang.org/grpc", "github.com/go-kit",
	"github.com/prometheus",
}

// impureDirect are the packages that a pure package's own code must not import; apimachinery's types pull some of
// them in.
var impureDirect = []string{"net", "net/http", "os", "os/exec", "syscall", "log", "log/slog", "sync", "context"}

// tools are the directories whose packages are not part of the running system: they may import what they need.
var tools = []string{"e2etest", "internal/tools"}

type pkg struct {
	ImportPath                         string
	GoFiles                            []string
	Imports, TestImports, XTestImports []string
	Deps                               []string
}

// heavy are packages that none of the programs needs, and what comes with them: a third of a program, and half of the time that it takes to compile
// everything for the first time.
var heavy = map[string]string{
	"k8s.io/client-go/kubernetes/scheme":      "every type of Kubernetes' API",
	"k8s.io/kube-openapi/pkg/validation/spec": "OpenAPI",
}

func TestTheProgramsLeaveOutWhatTheyDoNotNeed(t *testing.T) {
	all := packages(t)
	for dep, what := range heavy {
		reach := map[string]bool{}
		for _, p := range all {
			reach[p.ImportPath] = slices.Contains(p.Deps, dep)
		}
		for _, p := range all {
			name := strings.TrimPrefix(p.ImportPath, module)
			throughOurs := slices.ContainsFunc(p.Imports, func(path string) bool { return reach[path] })
			if reach[p.ImportPath] && !throughOurs && !within(name, tools) && !within(name, helpers) {
				t.Errorf("an import of %s brings %s (%s): to talk to the API server, use the REST clients of kube.Client", name, what, dep)
			}
		}
	}
}

func TestImportsOnlyGoDown(t *testing.T) {
	all := packages(t)
	for _, p := range all {
		name := strings.TrimPrefix(p.ImportPath, module)
		if within(name, []string{"e2etest"}) {
			continue
		}
		if _, ok := floorOf(name); !ok && len(p.GoFiles) > 0 && !within(name, tools) {
			t.Errorf("%s has no floor: give it one in this test and in docs/architecture.md", name)
			continue
		}
		for _, imported := range p.Imports {
			check(t, all, name, imported, false)
		}
		for _, imported := range slices.Concat(p.TestImports, p.XTestImports) {
			check(t, all, name, imported, true)
		}
	}
}

// check fails the test if the package name, or with test only its tests, must not import the other one.
func check(t *testing.T, all []pkg, name, imported string, test bool) {
	helper := within(name, helpers)
	to, ours := strings.CutPrefix(imported, module)
	from, _ := floorOf(name)
	floor, ok := floorOf(to)
	switch {
	case !ours:
	case within(to, []string{"e2etest"}):
		i := slices.IndexFunc(all, func(p pkg) bool { return p.ImportPath == imported })
		if !test || slices.ContainsFunc(all[i].Deps, running) {
			t.Errorf("%s imports %s: only tests may, and only packages that import nothing of Herald", name, to)
		}
	case within(to, helpers) && !test && !helper:
		t.Errorf("%s imports %s, which is for tests", name, to)
	case within(name, tools), within(to, tools) && test:
	case slices.Contains(anywhere, to):
		if slices.Contains(pure, name) && !test {
			t.Errorf("%s is pure and imports %s", name, to)
		}
	case !ok || floor < from || floor == from && !test && !helper:
		t.Errorf("%s imports %s, which is not on a lower floor", name, to)
	}
}

// running reports whether a package is part of the running system.
func running(path string) bool {
	name, ours := strings.CutPrefix(path, module)
	return ours && !within(name, tools) && !within(name, helpers)
}

func TestPurePackagesTouchNothing(t *testing.T) {
	seen := 0
	for _, p := range packages(t) {
		name := strings.TrimPrefix(p.ImportPath, module)
		if !slices.Contains(pure, name) {
			continue
		}
		seen++
		for _, dep := range p.Deps {
			if within(dep, impure) {
				t.Errorf("%s is pure and reaches %s", name, dep)
			}
		}
		for _, imported := range p.Imports {
			if slices.Contains(impureDirect, imported) {
				t.Errorf("%s is pure and imports %s", name, imported)
			}
		}
	}
	if seen != len(pure) {
		t.Errorf("found %d of the %d pure packages: has one moved?", seen, len(pure))
	}
}

// packages lists the module's packages without their tests.
func packages(t *testing.T) []pkg {
	t.Helper()
	all, err := listed()
	if err != nil {
		t.Fatal(err)
	}
	return all
}

var listed = sync.OnceValues(func() (all []pkg, err error) {
	if err := parts.Reads("../api", "../internal", "../controller", "../speaker", "../heraldctl", "../e2etest"); err != nil {
		return nil, err
	}
	cmd := exec.Command("go", "list", "-json=ImportPath,GoFiles,Imports,TestImports,XTestImports,Deps", module+"...")
	out, err := cmd.Output()
	for dec := json.NewDecoder(bytes.NewReader(out)); err == nil && dec.More(); {
		var p pkg
		err = dec.Decode(&p)
		all = append(all, p)
	}
	if err != nil {
		return nil, fmt.Errorf("%v: %w", cmd, err)
	}
	return all, nil
})

// floorOf returns the number of a package's floor. What may be imported from anywhere is below all others.
func floorOf(name string) (int, bool) {
	if slices.Contains(anywhere, name) {
		return len(floors), true
	}
	i := slices.IndexFunc(floors, func(f []string) bool { return slices.Contains(f, name) })
	return i, i >= 0
}

func within(name string, roots []string) bool {
	return slices.ContainsFunc(roots, func(r string) bool { return name == r || strings.HasPrefix(name, r+"/") })
}
