package e2etest

import (
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"heraldlb.io/herald/e2etest/lab"
)

var update = flag.Bool("update", false, "write the output of heraldctl to testdata/heraldctl")

// The output of each heraldctl command matches testdata/heraldctl. The cluster has a Service that one node announces on the
// LAN, one that all nodes announce to a router, and one that cannot get an address.
func TestGoldenOutput(t *testing.T) {
	needsContainers(t, "CustomResourceDefinitions of other products")
	ctl := heraldctl(t)
	lan := serviceOn(t, "asked", 90, "n1") // testdata/heraldctl contains the names
	apply(t, append([]byte(bgpObjects), bgpPeer(lab.RouterPort, "")...))
	heard := addresses(serviceFromPool(t, "heard", "routed"))
	for _, a := range heard {
		waitForNextHops(t, a, cluster.Nodes()...)
	}
	createService(t, loadBalancer("lacking", withAnnotation("heraldlb.io/address-pool", "nowhere")))

	t.Cleanup(func() { patchNode(t, "n2", `{"metadata":{"annotations":{"heraldlb.io/drain":null}}}`) })
	running, err := speaker(t.Context(), client(t, ""), "n1")
	if err != nil {
		t.Fatal(err)
	}
	bundle, page, version := filepath.Join(t.TempDir(), "bundle.tar.gz"), filepath.Join(t.TempDir(), "page.html"), running.Status.Version
	placeholders := strings.NewReplacer(bundle, "BUNDLE", page, "PAGE", `"`+version+`"`, "VERSION", version, "VERSION", // YAML quotes a version like 1234567
		"heraldctl devel", "heraldctl VERSION") // if the test has built it
	seen := map[string]bool{}
	for _, c := range []struct {
		name, args string
		once       bool // the command changes something, so a second run prints something else
	}{
		{name: "status", args: "status"},
		{name: "status-yaml", args: "status -o yaml"},
		{name: "explain-announced", args: "explain service asked"},
		{name: "explain-routers", args: "explain service default/heard"},
		{name: "explain-pending", args: "explain service lacking"},
		{name: "announcements", args: "announcements"},
		{name: "announcements-json", args: "announcements --node n1 --ip " + lan[0].String() + " -o json"},
		{name: "speakers", args: "speakers"},
		{name: "peers", args: "peers"},
		{name: "peers-json", args: "peers -o json"},
		{name: "pools", args: "pools"},
		{name: "events", args: "events --for service/default/lacking"},
		{name: "observe", args: "observe"},
		{name: "doctor", args: "doctor"},
		{name: "test", args: "test"},
		{name: "simulate-without", args: "simulate --without n1"},
		{name: "simulate-drain", args: "simulate --drain n1,n2"},
		{name: "simulate-file", args: "simulate -f testdata/heraldctl/change.yaml"},
		{name: "validate", args: "validate -f testdata/heraldctl/change.yaml"},
		{name: "migrate", args: "migrate metallb"},
		{name: "support-bundle", args: "support-bundle -f " + bundle},
		{name: "ui", args: "ui --snapshot " + page},
		{name: "control-plane", args: "control-plane manifest --address 192.0.2.10 --node 192.0.2.11"},
		{name: "move", args: fmt.Sprintf("move %s %s --to n2", lan[0], lan[1]), once: true},
		{name: "drain", args: "drain n2 --wait", once: true},
		{name: "drain-undo", args: "drain n2 --undo", once: true},
		{name: "cleanup", args: "cleanup --dry-run"},
		{name: "version", args: "version"},
	} {
		seen[strings.Fields(c.args)[0]] = true
		t.Run(c.name, func(t *testing.T) {
			path := filepath.Join("testdata", "heraldctl", c.name+".txt")
			get := func() string { return normalizedOutput(t, ctl, c.args, placeholders) }
			if *update {
				if err := os.WriteFile(path, []byte(stableOutput(get, c.once)), 0o644); err != nil {
					t.Fatal(err)
				}
				return
			}
			want, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			try := func(context.Context) error {
				if got := get(); got != string(want) {
					return fmt.Errorf("got\n%s\nwant\n%s\nif the change is intended, run the test with -update", got, want)
				}
				return nil
			}
			if !c.once {
				within(t, 15*time.Second, try)
			} else if err := try(t.Context()); err != nil {
				t.Fatal(err)
			}
		})
	}
	help, _ := ctl(t, "__complete", "") // each command with its description
	all := regexp.MustCompile(`(?m)^([a-z-]+)\t`).FindAllStringSubmatch(help, -1)
	if len(all) < len(seen) {
		t.Errorf("heraldctl lists %d commands, but the test ran %d:\n%s", len(all), len(seen), help)
	}
	for _, m := range all {
		if name := m[1]; !seen[name] && name != "help" && name != "completion" && name != "options" {
			t.Errorf("the test does not run heraldctl %s", name)
		}
	}
}

// variableText lists the parts of the output that differ in each run, and their placeholders.
var variableText = []struct {
	pattern *regexp.Regexp
	name    string
}{
	{regexp.MustCompile(`\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d[0-9.]*Z`), "TIME"},
	{regexp.MustCompile(`since (\d+ [A-Z][a-z]+ )?\d\d:\d\d`), "since TIME"},
	{regexp.MustCompile(`\b([0-9.]+(ms|s|m|h|d))+\b`), "AGE"},
	{regexp.MustCompile(`herald-(controller|speaker)-[0-9a-z]+(-[0-9a-z]{5})?\b`), "herald-$1-POD"},
	{regexp.MustCompile(`\b\d+ Events`), "N Events"},                                 // of all earlier tests
	{regexp.MustCompile(`with their nodes: \d+ of \d+`), "with their nodes: N of M"}, // depends on the scheduler
	{regexp.MustCompile(`\d+ files, [0-9.]+ [KM]iB`), "N files, SIZE"},
	{regexp.MustCompile(`(\S) {2,}`), "$1  "}, // the width of a column depends on its content
}

// normalizedOutput returns the output and exit code of a command, with placeholders for what differs in each run. The given
// placeholders come first, because the patterns of variableText would take a version such as 408520d for a duration.
func normalizedOutput(t *testing.T, ctl heraldctlFunc, args string, placeholders *strings.Replacer) string {
	t.Helper()
	out, code := ctl(t, strings.Fields(args)...)
	text := placeholders.Replace(fmt.Sprintf("$ heraldctl %s\n%s(exit %d)\n", args, out, code))
	for _, r := range variableText {
		text = r.pattern.ReplaceAllString(text, r.name)
	}
	return text
}

// stableOutput calls get until its result has not changed for three seconds, because commands read reports that are up to a
// second old. With once, it calls get only once.
func stableOutput(get func() string, once bool) string {
	last, since := get(), time.Now()
	for !once && time.Since(since) < 3*time.Second {
		if now := get(); now != last {
			last, since = now, time.Now()
		}
	}
	return last
}
