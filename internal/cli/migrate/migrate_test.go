package migrate

import (
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"

	"heraldlb.io/herald/internal/config"
)

var update = flag.Bool("update", false, "write the current output to testdata and docs/migration-fields.md")

// inputs returns the cases in testdata, by directory.
func inputs(t *testing.T) map[string]Product {
	t.Helper()
	out := map[string]Product{}
	for _, p := range Products() {
		files, err := filepath.Glob("testdata/" + p.Name + "/*/in.yaml")
		if err != nil || len(files) == 0 {
			t.Fatalf("%s has no cases: %v", p.Name, err)
		}
		for _, f := range files {
			out[filepath.Dir(f)] = p
		}
	}
	return out
}

func convert(t *testing.T, p Product, dir string) Result {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(dir, "in.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	return p.convert([]Input{{Name: "in.yaml", Text: string(text)}})
}

// remarks returns everything in a Result except the objects.
func remarks(r Result) string {
	var b strings.Builder
	for _, f := range r.Remarks {
		fmt.Fprintf(&b, "%s: %s: %s: %s\n", f.Place(), f.Level, f.About(), f.Message)
	}
	return b.String() + r.Script()
}

func TestOutputMatchesGoldenFiles(t *testing.T) {
	for dir, p := range inputs(t) {
		t.Run(strings.TrimPrefix(dir, "testdata/"), func(t *testing.T) {
			r := convert(t, p, dir)
			for name, got := range map[string]string{"herald.yaml": Documents(r.Objects), "remarks.txt": remarks(r)} {
				file := filepath.Join(dir, name)
				if *update {
					if err := os.WriteFile(file, []byte(got), 0o644); err != nil {
						t.Fatal(err)
					}
				}
				want, err := os.ReadFile(file)
				if err != nil {
					t.Fatal(err)
				}
				if got != string(want) {
					t.Errorf("%s differs from the output:\n%s", file, got)
				}
			}
		})
	}
}

func TestCompleteReportsFullConversion(t *testing.T) {
	const (
		pool      = "{apiVersion: metallb.io/v1beta1, kind: IPAddressPool, metadata: {name: lan}, spec: {addresses: [192.0.2.0/24]}}"
		service   = "{apiVersion: v1, kind: Service, metadata: {name: web}, spec: {type: LoadBalancer, ports: [{port: 80}]}, status: {loadBalancer: {ingress: [{ip: 198.51.100.7}]}}}"
		namespace = "{apiVersion: v1, kind: Namespace, metadata: {name: shop}}"
	)
	for _, c := range []struct {
		name     string
		text     string
		complete bool
	}{
		{"a pool", pool, true},
		{"a pool and an unrelated object", pool + "\n---\n" + namespace, true},
		{"a pool to check", strings.Replace(pool, "192.0.2.0", "192.0.2.7", 1), true},
		{"a pool and a kind without configuration", pool + "\n---\n{apiVersion: metallb.io/v1beta1, kind: ServiceL2Status, metadata: {name: x}}", true},
		{"a pool with a field that Herald does not have", strings.Replace(pool, "addresses", "colour: red, addresses", 1), false},
		{"a ConfigMap with JSON", `{apiVersion: v1, kind: ConfigMap, metadata: {name: config}, data: {config: '{"address-pools":[{"addresses":["192.0.2.0/24"],"name":"lan","protocol":"layer2"}]}'}}`, true},
		{"a ConfigMap with YAML in one line", "{apiVersion: v1, kind: ConfigMap, metadata: {name: config}, data: {config: '{address-pools: [{name: lan, protocol: layer2, addresses: [192.0.2.0/24]}]}'}}", true},
		{"an invalid pool", strings.Replace(pool, "192.0.2.0/24", "lan", 1), false},
		{"pools of two products", pool + "\n---\n" + strings.NewReplacer("metallb.io/v1beta1", "purelb.io/v2", "IPAddressPool", "ServiceGroup").Replace(pool), false},
		{"a pool without the address of a Service", pool + "\n---\n" + service, false},
		{"only Services", service, true},
		{"no object of the product", namespace, false},
		{"an unknown load balancer", "{apiVersion: network.kubesphere.io/v1alpha2, kind: Eip, metadata: {name: lan}, spec: {address: 192.0.2.0/24}}", false},
		{"no input", "", false},
	} {
		t.Run(c.name, func(t *testing.T) {
			if r := metalLB.convert([]Input{{Name: "in.yaml", Text: c.text}}); r.Complete() != c.complete {
				t.Errorf("complete %v, want %v:\n%s", r.Complete(), c.complete, remarks(r))
			}
		})
	}
}

func TestPatternsSelectTheSameInterfacesAsRegularExpressions(t *testing.T) {
	for _, expression := range []string{"^eth", "^eth1", "^eth1$", "^eth.*", "^eth.*$", "^eth[0-9]+", "^bond0"} {
		pattern := new(field).pattern(expression)
		for _, name := range []string{"eth", "eth0", "eth1", "eth1.100", "eth10", "ethernet", "bond0", "bond0.100", "veth1"} {
			if got, want := config.MatchInterface(pattern, name), regexp.MustCompile(expression).MatchString(name); got != want {
				t.Errorf("%s became %s, which selects %s: %v, want %v", expression, pattern, name, got, want)
			}
		}
		// Without ^, the expression would also match veth1. Users who omit it still mean names that start with it.
		if without := new(field).pattern(expression[1:]); without != pattern {
			t.Errorf("%s became %s, and without ^ it became %s", expression, pattern, without)
		}
	}
}

func TestSelectorsOfManyNodesAreCombined(t *testing.T) {
	const text = "{apiVersion: metallb.io/v1beta1, kind: L2Advertisement, metadata: {name: lan}, spec: {nodeSelectors: [{matchLabels: {edge: '1', rack: a}}%s]}}"
	var selectors strings.Builder
	for i := range 2 * maxSelectors {
		fmt.Fprintf(&selectors, ", {matchLabels: {%s: n%d}}", corev1.LabelHostname, i)
	}
	r := metalLB.convert([]Input{{Name: "in.yaml", Text: fmt.Sprintf(text, selectors.String())}})
	resources, _ := config.Parse("out", map[string]string{"out": Documents(r.Objects)})
	cfg, _ := config.New(resources)
	if len(cfg.L2Advertisements) != 1 || len(resources.L2Advertisements[0].Spec.NodeSelectors) > maxSelectors {
		t.Fatalf("the API server would reject the advertisement:\n%s", remarks(r))
	}
	for _, c := range []struct {
		node labels.Set
		want bool
	}{
		{labels.Set{corev1.LabelHostname: "n0"}, true},
		{labels.Set{corev1.LabelHostname: "n127"}, true},
		{labels.Set{corev1.LabelHostname: "n128"}, false},
		{labels.Set{"edge": "1", "rack": "a"}, true},
		{labels.Set{"edge": "1"}, false},
	} {
		if got := cfg.L2Advertisements[0].SelectsNode(c.node); got != c.want {
			t.Errorf("node with labels %v selected: %v, want %v", c.node, got, c.want)
		}
	}
}

func TestHeraldAcceptsTheOutput(t *testing.T) {
	for dir, p := range inputs(t) {
		resources, problems := config.Parse(dir, map[string]string{"out": Documents(convert(t, p, dir).Objects)})
		_, more := config.New(resources)
		for _, problem := range append(problems, more...) {
			if problem.Condition == config.ConditionAccepted {
				t.Errorf("%s: %v", dir, problem)
			}
		}
	}
}

func TestOutputContainsNoPasswords(t *testing.T) {
	for dir, p := range inputs(t) {
		r := convert(t, p, dir)
		if strings.Contains(Documents(r.Objects)+remarks(r), "not-to-be-repeated") {
			t.Errorf("%s: the output contains the password", dir)
		}
	}
}

func TestYAMLAliasesAreLimited(t *testing.T) {
	const object = "{apiVersion: metallb.io/v1beta1, kind: IPAddressPool, metadata: {name: lan}, spec: {addresses: [192.0.2.0/24]}}"
	bomb := "kind: List\nitems:\n- &a0 " + object + "\n"
	for i := range 9 {
		bomb += fmt.Sprintf("- &a%d {kind: List, items: [%s]}\n", i+1, strings.TrimSuffix(strings.Repeat(fmt.Sprintf("*a%d,", i), 10), ","))
	}
	for name, c := range map[string]struct {
		text    string
		objects int
	}{
		"an alias":                    {"addresses: &x [192.0.2.0/24]\nkind: IPAddressPool\napiVersion: metallb.io/v1beta1\nmetadata: {name: lan}\nspec: {addresses: *x}\n", 1},
		"a list that contains itself": {"&a\nkind: List\nitems: [*a]\n", 0},
		"billions of values":          {bomb, 0},
		"an alias in a ConfigMap":     {"apiVersion: v1\nkind: ConfigMap\nmetadata: {name: config, namespace: metallb-system}\ndata:\n  config: 'address-pools: &a [*a]'\n", 0},
	} {
		r := metalLB.convert([]Input{{Name: "in.yaml", Text: c.text}})
		if len(r.Objects) != c.objects || c.objects == 0 && !strings.Contains(remarks(r), "the aliases stand for more than") {
			t.Errorf("%s: %d objects, want %d; findings:\n%.500s", name, len(r.Objects), c.objects, remarks(r))
		}
	}
}

// The time is that of the processor, so that a busy machine makes no difference.
func TestTimeGrowsWithTheNumberOfRangesOnly(t *testing.T) {
	spent := func(ranges int) time.Duration {
		var addresses strings.Builder
		for i := range ranges {
			fmt.Fprintf(&addresses, "  - 10.%d.%d.%d/32\n", i>>16, i>>8&255, i&255)
		}
		var before, after syscall.Rusage
		err := syscall.Getrusage(syscall.RUSAGE_SELF, &before)
		metalLB.convert([]Input{{Name: "in.yaml", Text: "apiVersion: metallb.io/v1beta1\nkind: IPAddressPool\nmetadata: {name: lan}\nspec:\n  addresses:\n" + addresses.String()}})
		if err := errors.Join(err, syscall.Getrusage(syscall.RUSAGE_SELF, &after)); err != nil {
			t.Fatal(err)
		}
		return time.Duration(after.Utime.Nano() - before.Utime.Nano())
	}
	few, many := spent(10_000), spent(80_000)
	t.Log(few, many)
	if many > 24*few {
		t.Errorf("10,000 ranges take %v, 80,000 take %v", few, many)
	}
}

func TestOutputObeysLimitsOfTheAPIServer(t *testing.T) {
	var addresses strings.Builder
	for i := range 1025 {
		fmt.Fprintf(&addresses, "  - 10.0.%d.%d/32\n", i/128, i%128*2)
	}
	r := metalLB.convert([]Input{{Name: "in.yaml", Text: "apiVersion: metallb.io/v1beta1\nkind: IPAddressPool\nmetadata: {name: lan}\nspec:\n  addresses:\n" + addresses.String()}})
	if len(r.Objects) > 0 || !strings.Contains(remarks(r), "in.yaml:6: refused: IPAddressPool lan spec.addresses: has 1025 entries, and the API server accepts 1024 at most") {
		t.Errorf("%d objects, findings:\n%s", len(r.Objects), remarks(r))
	}
}

func TestSettingsOfGitOpsToolsAreReported(t *testing.T) {
	r := metalLB.convert([]Input{{Name: "in.yaml", Text: `apiVersion: metallb.io/v1beta1
kind: IPAddressPool
metadata:
  name: lan
  annotations:
    argocd.argoproj.io/tracking-id: apps
    argocd.argoproj.io/sync-wave: "2"
spec: {addresses: [192.0.2.0/24]}
`}})
	const want = "in.yaml:7: check: IPAddressPool lan metadata.annotations: argocd.argoproj.io/sync-wave: 2 is not carried over: add it to the new objects if they need it"
	if got := strings.TrimSpace(remarks(r)); got != want {
		t.Errorf("findings:\n%s\nwant\n%s", got, want)
	}
}

// A repository contains anything. Only what concerns the product is reported file by file.
func TestOtherFilesOfARepositoryAreReportedOnce(t *testing.T) {
	const pool = "apiVersion: metallb.io/v1beta1\nkind: IPAddressPool\nmetadata: {name: %s}\nspec:\n  addresses:\n  - %s\n"
	files := map[string]string{
		"apps/kustomization.yaml":            "resources: [web.yaml]\n",
		"base/kustomization.yaml":            "apiVersion: kustomize.config.k8s.io/v1beta1\nkind: Kustomization\nresources: [pool.yaml]\n",
		"base/pool.yaml":                     fmt.Sprintf(pool, "lan", "192.0.2.0/28"),
		"base/range.yaml":                    fmt.Sprintf(pool, "flux", "${CLUSTER_LB_RANGE}"),
		"charts/pools/templates/pool.yaml":   fmt.Sprintf(pool, "chart", "{{ .Values.range }}"),
		"charts/web/templates/web.yaml":      "{{- if .Values.on }}\napiVersion: apps/v1\nkind: Deployment\n{{- end }}\n",
		"charts/web/values.yaml":             "on: true\n",
		"istio/injector.yaml":                "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: injector, namespace: istio-system}\ndata:\n  config: |\n    policy: enabled\n    template: '{{ .Values.global }}'\n",
		"istio/values.yaml":                  "[1, 2]\n",
		"monitoring/alerts.yaml":             "apiVersion: monitoring.coreos.com/v1\nkind: PrometheusRule\nmetadata: {name: web}\nspec: {message: '{{ $labels.pod }}'}\n",
		"metallb/release.yaml":               "apiVersion: helm.toolkit.fluxcd.io/v2\nkind: HelmRelease\nspec:\n  values:\n    configInline:\n      address-pools:\n      - {name: old, protocol: layer2, addresses: [192.0.2.64/28]}\n",
		"kube-vip/configmap-of-another.yaml": "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: features}\ndata: {on: '', extras: x}\n",
	}
	var inputs []Input
	for _, name := range slices.Sorted(maps.Keys(files)) {
		inputs = append(inputs, Input{Name: name, Text: files[name], Found: true})
	}
	r := metalLB.convert(inputs)
	var got strings.Builder
	for _, o := range r.Objects {
		fmt.Fprintf(&got, "%s %s\n", o.Kind, o.Name)
	}
	const want = `IPAddressPool lan
IPAddressPool old
L2Advertisement old
apps/kustomization.yaml:1: check: : kustomizations are not built: if their patches or variables change this configuration, convert the output of kubectl kustomize (the same for 1 more)
base/range.yaml:6: refused: IPAddressPool flux spec.addresses[0]: ${CLUSTER_LB_RANGE} is a variable, which Flux or another program replaces when it applies the file: without -f, heraldctl converts the objects of the cluster, which have the values
charts/pools/templates/pool.yaml:1: refused: IPAddressPool chart: templates and values of Helm charts are not rendered: if they contain configuration, convert the output of helm template
charts/web/templates/web.yaml: ignored: : templates and values of Helm charts are not rendered: if they contain configuration, convert the output of helm template (the same for 2 more)
istio/injector.yaml:1: ignored: ConfigMap istio-system/injector: it is not load balancer configuration of MetalLB (the same for 2 more)
metallb/release.yaml:7: check: configInline address-pools[0] spec.interfaces: it lists no interfaces`
	if got.WriteString(remarks(r)); !strings.HasPrefix(got.String(), want) {
		t.Errorf("got\n%s\nwant\n%s", &got, want)
	}
	if r := kubeVIP.convert([]Input{{Name: "cm", Text: files["kube-vip/configmap-of-another.yaml"]}}); r.Complete() || !strings.Contains(remarks(r), "nothing was created") {
		t.Errorf("another product's ConfigMap is taken for kube-vip's:\n%s", remarks(r))
	}
}

func TestDamagedFilesAreRefusedWithTheCause(t *testing.T) {
	const pool = "apiVersion: metallb.io/v1beta1\nkind: IPAddressPool\nmetadata:\n  name: lan\nspec: {addresses: [192.0.2.0/28]}\n"
	for text, want := range map[string]string{
		strings.Replace(pool, "name: ", "name:\u00a0", 1): "in.yaml:4: refused: IPAddressPool: the line contains a no-break space",
		strings.ReplaceAll(pool, " ", "\u00a0"):           "no-break space",
		strings.Replace(pool, "  name", "\tname", 1):      "in.yaml:4: refused: : invalid YAML, so the rest of the file was not read: the line is indented with a tab",
		"```\n" + pool + "```\n":                          "in.yaml:1: refused: : invalid YAML, so the rest of the file was not read: this line marks code in Markdown",
	} {
		if r := metalLB.convert([]Input{{Name: "in.yaml", Text: text}}); len(r.Objects) > 0 || !strings.Contains(remarks(r), want) {
			t.Errorf("%q: %d objects,\n%s\nwant %s", text, len(r.Objects), remarks(r), want)
		}
	}
}
