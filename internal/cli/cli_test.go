package cli

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/e2etest/virtual"
	"heraldlb.io/herald/internal/cli/report"
	"heraldlb.io/herald/internal/kube/kubetest"
	"heraldlb.io/herald/internal/kube/kubetest/apiserver"
	"heraldlb.io/herald/internal/service"
)

var update = flag.Bool("update", false, "write what the commands print to testdata/golden and docs/heraldctl.md")

// noon is the time at which the commands run.
var noon = time.Date(2026, 1, 2, 12, 0, 0, 0, time.UTC)

func init() { time.Local = time.UTC } // -o json prints times in the user's time zone

// cluster serves testdata/cluster.yaml.
func cluster(t *testing.T) *kubetest.API {
	t.Helper()
	return clusterOf(t, func(*unstructured.Unstructured) {})
}

// clusterOf serves testdata/cluster.yaml with changes.
func clusterOf(t *testing.T, change func(*unstructured.Unstructured)) *kubetest.API {
	t.Helper()
	api := kubetest.New(t)
	text, err := os.ReadFile("testdata/cluster.yaml")
	if err != nil {
		t.Fatal(err)
	}
	for _, document := range strings.Split(string(text), "\n---\n") {
		var obj unstructured.Unstructured
		if err := yaml.Unmarshal([]byte(document), &obj.Object); err != nil {
			t.Fatal(err)
		}
		change(&obj)
		api.Create(resourceOf(obj.GetKind()), &obj)
	}
	return api
}

func resourceOf(kind string) string {
	if kind == "Community" {
		return "communities"
	}
	return strings.ToLower(kind) + "s"
}

// refusing is a URL at which the network of kubetest refuses connections.
const refusing = "http://127.0.0.1:2"

// ran is the result of a command.
type ran struct {
	code     int
	out, err string
}

// run runs a command, with an API server unless api is nil.
func run(t *testing.T, api *kubetest.API, args ...string) ran {
	t.Helper()
	return runInTerminal(t, 0, api, args...)
}

// runInTerminal runs a command in a terminal of a width, or without one.
func runInTerminal(t *testing.T, width int, api *kubetest.API, args ...string) ran {
	t.Helper()
	var out, errs bytes.Buffer
	env := envOf(t, api, args...)
	env.Out, env.Err, env.Width = &out, &errs, width
	code := Run(t.Context(), env)
	return ran{code, out.String(), errs.String()}
}

// envOf returns the environment of a command that prints nothing, with an API server unless api is nil.
func envOf(t *testing.T, api *kubetest.API, args ...string) Env {
	t.Setenv("KUBECONFIG", os.DevNull)
	env := Env{Args: []string{"heraldctl"}, In: strings.NewReader(""), Out: io.Discard, Err: io.Discard}
	env.Now = func() time.Time { return noon }
	if api != nil {
		env.Dial = api.Config().Dial
		if !slices.Contains(args, "--kubeconfig") {
			env.Args = append(env.Args, "--server", api.URL())
		}
	}
	env.Args = append(env.Args, args...)
	return env
}

// goldens are the commands with a golden file, by its name.
var goldens = map[string][]string{
	"help":                   {"--help"},
	"validate":               {"validate", "-f", "testdata/broken.yaml"},
	"validate-json":          {"validate", "-f", "testdata/broken.yaml", "-o", "json"},
	"validate-repository":    {"validate", "-f", "testdata/repository"},
	"validate-strict":        {"validate", "-f", "testdata/repository", "--strict"},
	"validate-nothing":       {"validate", "-f", "testdata/metallb.yaml"},
	"pools":                  {"pools"},
	"pools-yaml":             {"pools", "-o", "yaml"},
	"speakers":               {"speakers"},
	"peers":                  {"peers"},
	"speakers-wide":          {"speakers", "-o", "wide"},
	"announcements-name":     {"announcements", "-n", "default", "-o", "name"},
	"explain-node":           {"explain", "node", "n2"},
	"explain-pool":           {"explain", "pool", "dmz"},
	"explain-router":         {"explain", "router", "tor"},
	"version":                {"version"},
	"announcements":          {"announcements"},
	"announcements-node":     {"announcements", "--node", "n1"},
	"announcements-service":  {"announcements", "--service", "web"},
	"announcements-ip":       {"announcements", "--ip", "192.0.2.102", "-o", "json"},
	"events":                 {"events"},
	"events-for":             {"events", "--for", "service/shop/back", "--warnings"},
	"status":                 {"status"},
	"explain-announced":      {"explain", "service", "web"},
	"explain-conflict":       {"explain", "service", "local"},
	"explain-not-advertised": {"explain", "service", "default/hidden"},
	"explain-routers":        {"explain", "service", "shop/front"},
	"explain-pending":        {"explain", "service", "shop/back"},
	"explain-other-class":    {"explain", "svc", "shop/other", "-o", "yaml"},
	"simulate-without":       {"simulate", "--without", "n2"},
	"simulate-drain":         {"simulate", "--drain", "n1"},
	"simulate-file":          {"simulate", "-f", "testdata/change.yaml"},
	"observe":                {"observe"},
	"doctor":                 {"doctor"},
	"migrate":                {"migrate", "metallb", "-f", "testdata/metallb.yaml"},
	"control-plane":          {"control-plane", "manifest", "--address", "192.0.2.10", "--node", "192.0.2.11"},
}

func TestOutputMatchesGoldenFiles(t *testing.T) {
	for name, args := range goldens {
		virtual.Run(t, name, func(t *testing.T) {
			got := run(t, cluster(t), args...)
			if strings.HasPrefix(got.err, "error:") {
				t.Fatal(got.err)
			}
			text := fmt.Sprintf("$ heraldctl %s\n%s%s(exit %d)\n", strings.Join(args, " "), got.err, got.out, got.code)
			path := filepath.Join("testdata", "golden", name+".txt")
			if *update {
				if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
					t.Fatal(err)
				}
				return
			}
			want, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			if text != string(want) {
				t.Errorf("got\n%s\nwant\n%s\n(to accept it: go test ./internal/cli -update)", text, want)
			}
		})
	}
	files, err := filepath.Glob("testdata/golden/*.txt")
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range files {
		if _, ok := goldens[strings.TrimSuffix(filepath.Base(f), ".txt")]; !ok {
			t.Errorf("%s has no command", f)
		}
	}
}

// refuse returns a function that makes an API server refuse requests whose path contains a text after a slash.
func refuse(code int, text string) func(*kubetest.API) {
	return func(api *kubetest.API) {
		api.Fault(func(r *http.Request) int {
			if strings.Contains(r.URL.Path, "/"+text) {
				return code
			}
			return 0
		})
	}
}

func TestErrorsContainSolutions(t *testing.T) {
	for _, c := range []struct {
		name  string
		args  string
		given func(*kubetest.API)
		code  int
		want  string
	}{
		{"no permission to read pools", "pools", refuse(http.StatusForbidden, "ipaddresspools"), ExitFailed, "request a ClusterRole that grants it"},
		{"no permission to annotate a node", "drain n1", refuse(http.StatusForbidden, "nodes"), ExitFailed, "mark Node n1: permission denied"},
		{"no CustomResourceDefinitions", "pools", refuse(http.StatusNotFound, "ipaddresspools"), ExitFailed, "install Herald's CustomResourceDefinitions"},
		{"no CustomResourceDefinition for speakers", "speakers", refuse(http.StatusNotFound, "speakers"), ExitFailed, "install Herald's CustomResourceDefinitions"},
		{"an unknown user", "status", refuse(http.StatusUnauthorized, "deployments"), ExitFailed, "log in again"},
		{"an API server that is down", "status --server " + refusing, nil, ExitFailed, "no answer from the API server"},
		{"no such Service", "explain service web2", nil, ExitFailed, "no Service is named default/web2: did you mean default/web?"},
		{"no such Service with announcements", "announcements --service wbe", nil, ExitFailed, "no Service is named default/wbe: did you mean default/web?"},
		{"no such node", "simulate --without n9", nil, ExitFailed, "node n9 not found"},
		{"no such node to drain", "drain n9", nil, ExitFailed, "mark Node n9"},
		{"no such command", "statsu", nil, ExitUsage, "unknown command \"statsu\": did you mean status?"},
		{"no such flag", "status --colour", nil, ExitUsage, "--colour"},
		{"no such format", "pools -o xml", nil, ExitUsage, "must be table, json, yaml, wide or name"},
		{"too many arguments", "pools lan", nil, ExitUsage, "takes no arguments"},
		{"a command with help", "pools lan", nil, ExitUsage, "see heraldctl pools --help"},
		{"too few arguments", "explain service", nil, ExitUsage, "takes the name of one Service"},
		{"a simulation without a change", "simulate", nil, ExitUsage, "--without, --drain or -f"},
		{"an invalid address", "announcements --ip nonsense", nil, ExitUsage, "must be an IP address"},
		{"an invalid source", "pools --config-source=etcd", nil, ExitUsage, "must be crd or configmap"},
		{"an unknown product", "migrate cloud", nil, ExitUsage, "kube-vip-cloud-provider"},
		{"no product to convert", "migrate", nil, ExitUsage, "metallb"},
		{"no configuration to convert in the cluster", "migrate purelb", nil, ExitFailed, "no configuration of PureLB"},
		{"no permission to read the configuration to convert", "migrate metallb", refuse(http.StatusForbidden, "bgppeers"), ExitFailed, "read bgppeers: permission denied"},
		{"no files to validate", "validate", nil, ExitUsage, "-f"},
		{"a missing file", "validate -f nowhere.yaml", nil, ExitFailed, "nowhere.yaml"},
		{"invalid configuration files", "simulate -f testdata/broken.yaml", nil, ExitFailed, "heraldctl validate"},
		{"files of another product", "simulate -f testdata/metallb.yaml", nil, ExitFailed, "heraldctl migrate metallb"},
		{"no address for the control plane", "control-plane manifest --node 192.0.2.11", nil, ExitUsage, "--address and --node"},
		{"an unspecified address for the control plane", "control-plane manifest --address 0.0.0.0 --node 192.0.2.11", nil, ExitUsage, "0.0.0.0 is a this-network address"},
		{"a multicast address for the control plane", "control-plane manifest --address 224.0.0.10 --node 192.0.2.11", nil, ExitUsage, "224.0.0.10 is a multicast address"},
		{"a loopback address for the control plane", "control-plane manifest --address ::1 --node 192.0.2.11", nil, ExitUsage, "::1 is a loopback address"},
		{"two IPv4 addresses for the control plane", "control-plane manifest --address 192.0.2.10,192.0.2.12 --node 192.0.2.11", nil, ExitUsage, "must be one IP address, or"},
		{"a node's address for the control plane", "control-plane manifest --address 192.0.2.11 --node 192.0.2.11", nil, ExitUsage, "is the address of a node"},
		{"an unknown distribution", "control-plane manifest --distribution=eks", nil, ExitUsage, "must be kubeadm, k3s or rke2"},
		{"no address to move", "move --to n2", nil, ExitUsage, "requires the IP addresses"},
		{"a move without a node", "move 192.0.2.100", nil, ExitUsage, "with --to"},
		{"a move of an invalid address", "move web --to n2", nil, ExitUsage, "must be an IP address"},
		{"a move with a long timeout", "move 192.0.2.100 --to n2 --timeout 1h", nil, ExitUsage, "must be from 1s to 5m"},
		{"a move to a missing node", "move 192.0.2.100 --to n9", nil, ExitFailed, "node n9 not found"},
		{"a move to a dead node", "move 192.0.2.100 --to n3", nil, ExitFailed, "node n3 cannot announce 192.0.2.100 of default/web: node not responding"},
		{"a move to a node without an endpoint", "move 192.0.2.101 --to n1", nil, ExitFailed, "(NoEndpoint)"},
		{"a move of an unused address", "move 192.0.2.103 --to n2", nil, ExitFailed, "no Service has 192.0.2.103"},
		{"a move of an address that is announced by BGP", "move 198.51.100.0 --to n2", nil, ExitFailed, "198.51.100.0 of shop/front is announced by BGP"},
		{"a move without permission", "move 192.0.2.100 --to n2", func(api *kubetest.API) {
			api.Fault(func(r *http.Request) int {
				if r.Method == http.MethodPatch {
					return http.StatusForbidden
				}
				return 0
			})
		}, ExitFailed, "mark Node n2: permission denied"},
		{"flags that exclude each other", "drain n1 --undo --wait", nil, ExitUsage, "mutually exclusive"},
	} {
		virtual.Run(t, c.name, func(t *testing.T) {
			api := cluster(t)
			if c.given != nil {
				c.given(api)
			}
			got := run(t, api, strings.Fields(c.args)...)
			if got.code != c.code || !strings.Contains(got.err, c.want) || strings.Count(got.err, "error:") != 1 {
				t.Errorf("exit %d, error %q; want %d, %q", got.code, got.err, c.code, c.want)
			}
		})
	}
	virtual.Run(t, "no cluster", func(t *testing.T) {
		got := run(t, nil, "status")
		if got.code != ExitFailed || !strings.Contains(got.err, "--kubeconfig") {
			t.Errorf("exit %d, error %q", got.code, got.err)
		}
	})
}

func TestStatusReportsUnreadParts(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		api := cluster(t)
		refuse(http.StatusForbidden, "announcementslices")(api)
		got := run(t, api, "status")
		if got.code != ExitAttention || !strings.Contains(got.out, "AnnouncementSlices: not known: read AnnouncementSlices: permission denied") {
			t.Errorf("exit %d, %s%s", got.code, got.out, got.err)
		}
		if strings.Contains(got.out, "NotAnnounced") {
			t.Errorf("unread announcements are reported as missing: %s", got.out)
		}
	})
}

// Users can have the ClusterRole herald-view without the Role in Herald's namespace.
func TestUnreadWorkloadsNeedAttention(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		api := kubetest.New(t)
		refuse(http.StatusForbidden, "namespaces/herald-system/")(api)
		got := run(t, api, "status")
		if got.code != ExitAttention || !strings.Contains(got.out, "Controllers   not known\n") || strings.Contains(got.out, "Nothing needs attention") {
			t.Errorf("status: exit %d, %s%s", got.code, got.out, got.err)
		}
		if got := run(t, api, "doctor"); got.code != ExitAttention || !strings.Contains(got.out, "unknown  controllers are ready") {
			t.Errorf("doctor: exit %d, %s%s", got.code, got.out, got.err)
		}
	})
}

// The rules of package report name their inputs like the parts that heraldctl reads.
func TestDoctorReportsChecksWithUnreadInputs(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		api := kubetest.New(t)
		api.Fault(func(*http.Request) int { return http.StatusForbidden })
		var checks []report.Check
		if err := json.Unmarshal([]byte(run(t, api, "doctor", "-o", "json").out), &checks); err != nil || len(checks) == 0 {
			t.Fatalf("%d checks, %v", len(checks), err)
		}
		for _, c := range checks {
			// Everybody can read the version, and missing CRDs are another error.
			if c.Verdict != report.VerdictUnknown && c.ID != "KubernetesVersion" && c.ID != "CustomResourceDefinitions" {
				t.Errorf("%s is %s without any input", c.ID, c.Verdict)
			}
		}
	})
}

func TestDoctorFindsPoolsOfNetworkPlugins(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		api := cluster(t)
		const found = "CiliumLoadBalancerIPPool/blue: Cilium assigns addresses of this pool to Services"
		if got := run(t, api, "doctor"); strings.Contains(got.out, "Cilium") || strings.Contains(got.out, "pools of network plugins") {
			t.Errorf("without Cilium: %s", got.out)
		}
		api.Define(apiserver.Kind{Resource: "ciliumloadbalancerippools", Kind: "CiliumLoadBalancerIPPool", Group: "cilium.io", Version: "v2", Cluster: true})
		api.Create("ciliumloadbalancerippools", &metav1.PartialObjectMetadata{ObjectMeta: metav1.ObjectMeta{Name: "blue"}})
		if got := run(t, api, "doctor"); !strings.Contains(got.out, found) {
			t.Errorf("want %q:\n%s", found, got.out)
		}
		settings := &corev1.ConfigMap{Data: map[string]string{"default-lb-service-ipam": "none"}}
		settings.Namespace, settings.Name = "kube-system", "cilium-config"
		api.Create("configmaps", settings)
		if got := run(t, api, "doctor"); strings.Contains(got.out, found) {
			t.Errorf("although Cilium assigns no addresses by default: %s", got.out)
		}
	})
}

func TestStatusFindsMissingCRDs(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		api := cluster(t)
		refuse(http.StatusNotFound, "communities")(api)
		got := run(t, api, "status")
		want := "error  Kind/the configuration  NotInstalled: the API server does not serve the configuration\n    -> install Herald with make install, its manifest or its chart"
		if got.code != ExitAttention || !strings.Contains(got.out, want) {
			t.Errorf("exit %d, want %q:\n%s%s", got.code, want, got.out, got.err)
		}
	})
}

// Before Herald is installed, its absence is the only problem, and heraldctl doctor reports what it can check.
func TestHeraldIsNotInstalled(t *testing.T) {
	api := kubetest.New(t)
	refuse(http.StatusNotFound, "heraldlb.io/")(api)
	status := run(t, api, "status")
	if want := "Herald is not installed\n\nerror  Namespace/herald-system  NotInstalled: "; status.code != ExitAttention || !strings.HasPrefix(status.out, want) || strings.Count(status.out, "\n") != 4 {
		t.Errorf("exit %d, want %q and its remedy:\n%s%s", status.code, want, status.out, status.err)
	}
	doctor := run(t, api, "doctor")
	if doctor.code != ExitAttention || !strings.Contains(doctor.out, "failed   CustomResourceDefinitions are installed") ||
		!strings.Contains(doctor.out, "ok       Kubernetes is new enough") || strings.Contains(doctor.out, report.VerdictUnknown) {
		t.Errorf("exit %d:\n%s%s", doctor.code, doctor.out, doctor.err)
	}
	if _, page := get(t, serving(t, api), func(*http.Request) {}); strings.Count(plain(page), "NotInstalled") != 1 || strings.Contains(page, "not known") {
		t.Errorf("the page is %s", plain(page))
	}
}

func TestDoctorFindsMissingPermissions(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		api := cluster(t)
		api.Deny("system:serviceaccount:herald-system:herald-controller", "create", "leases")
		api.Create("deployments", &appsv1.Deployment{
			ObjectMeta: metav1.ObjectMeta{Namespace: "metallb-system", Name: "controller"},
			Spec:       appsv1.DeploymentSpec{Template: corev1.PodTemplateSpec{Spec: corev1.PodSpec{Containers: []corev1.Container{{Image: "quay.io/metallb/controller:v0.16.0"}}}}},
		})
		got := run(t, api, "doctor")
		for _, want := range []string{
			"ServiceAccount/herald-controller: missing permissions: create leases.coordination.k8s.io (NotAllowed)",
			"Deployment/metallb-system/controller: MetalLB runs in this cluster",
		} {
			if got.code != ExitAttention || !strings.Contains(got.out, want) {
				t.Errorf("exit %d, no %q in %s%s", got.code, want, got.out, got.err)
			}
		}
		refuse(http.StatusNotFound, "speakers")(api)
		if got := run(t, api, "doctor"); !strings.Contains(got.out, "Kind/Speakers: the API server does not serve Speakers (NotInstalled)") {
			t.Errorf("exit %d, %s%s", got.code, got.out, got.err)
		}
	})
}

// fromConfigMap returns a cluster without Herald's CRDs. Its configuration is the ConfigMap mine.
func fromConfigMap(t *testing.T) *kubetest.API {
	t.Helper()
	api := kubetest.New(t)
	refuse(http.StatusNotFound, "apis/heraldlb.io/")(api)
	deployment := &appsv1.Deployment{ObjectMeta: metav1.ObjectMeta{Namespace: "herald-system", Name: "herald-controller"}}
	deployment.Spec.Template.Spec.Containers = []corev1.Container{{Env: []corev1.EnvVar{{Name: "HERALD_CONFIG_SOURCE", Value: "configmap"}}, Args: []string{"--config-map=mine"}}}
	api.Create("deployments", deployment)
	return api
}

// configure creates the ConfigMaps with the configuration in force and its status, which starts with more.
func configure(api *kubetest.API, more string) {
	for name, data := range map[string]map[string]string{
		"mine-accepted": {"a": "apiVersion: heraldlb.io/v1beta1\nkind: IPAddressPool\nmetadata: {name: lan}\nspec: {addresses: [192.0.2.0/30]}\n" +
			"---\napiVersion: heraldlb.io/v1beta1\nkind: L2Advertisement\nmetadata: {name: lan}\nspec: {ipAddressPools: [lan]}\n"},
		"mine-status": {"status.yaml": more + `objects: [{kind: IPAddressPool, name: lan, status: {ipv4: {total: "4", assigned: 1, available: "3"},
			conditions: [{type: Accepted, status: "True"}, {type: Available, status: "True"}]}}]`},
	} {
		api.Create("configmaps", &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: "herald-system", Name: name}, Data: data})
	}
}

func TestConfigurationIsReadFromTheControllersSource(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		api := fromConfigMap(t)
		got := run(t, api, "pools")
		if got.code != ExitFailed || !strings.Contains(got.err, "mine-accepted") {
			t.Errorf("without the ConfigMap: exit %d, %s", got.code, got.err)
		}
		configure(api, "")
		got = run(t, api, "pools")
		if got.code != ExitOK || !strings.Contains(got.out, "lan    IPv4     ###....... 25%   1          3           4       0         Available") {
			t.Errorf("exit %d, %s%s", got.code, got.out, got.err)
		}
	})
}

// Rejected documents are not part of the version in force.
func TestStatusReportsRejectedDocuments(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		api := fromConfigMap(t)
		configure(api, "")
		const pool = "apiVersion: heraldlb.io/v1beta1\nkind: IPAddressPool\nmetadata: {name: %s}\nspec: {addresses: [192.0.2.0/30]}\n"
		api.Create("configmaps", &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: "herald-system", Name: "mine"},
			Data: map[string]string{"a": fmt.Sprintf(pool, "guest") + "---\n" + fmt.Sprintf(pool, "lan")}})
		got := run(t, api, "status")
		if !strings.Contains(got.out, "IPAddressPool/guest  Overlap") || strings.Contains(got.out, "IPAddressPool/lan") {
			t.Errorf("%s%s", got.out, got.err)
		}
	})
}

// Without Herald's CRDs, speakers do not report their status.
func TestCommandsWithoutCRDs(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		api := fromConfigMap(t)
		configure(api, `configMap: {status: {conditions: [{type: Accepted, status: "False", reason: InvalidDocument, message: "data[\"a\"] line 3: no field spec.adresses"}]}}`+"\n")
		for name, ready := range map[string]corev1.ConditionStatus{"n1": corev1.ConditionTrue, "n2": corev1.ConditionFalse} {
			api.Create("nodes", &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: name}})
			api.Create("pods", &corev1.Pod{
				ObjectMeta: metav1.ObjectMeta{Namespace: "herald-system", Name: "herald-speaker-" + name, Labels: map[string]string{"app.kubernetes.io/name": "herald", "app.kubernetes.io/component": "speaker"}},
				Spec:       corev1.PodSpec{NodeName: name},
				Status:     corev1.PodStatus{Phase: corev1.PodRunning, Conditions: []corev1.PodCondition{{Type: corev1.PodReady, Status: ready}}},
			})
		}
		svc := &corev1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: "web", Annotations: map[string]string{"heraldlb.io/pool": "lan"}}}
		svc.Spec = corev1.ServiceSpec{Type: corev1.ServiceTypeLoadBalancer, IPFamilies: []corev1.IPFamily{corev1.IPv4Protocol}}
		svc.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: "192.0.2.1"}}
		svc.Status.Conditions = []metav1.Condition{{Type: "heraldlb.io/Allocated", Status: metav1.ConditionTrue, Reason: "Allocated", Message: "Holds 192.0.2.1 from pool lan"}}
		api.Create("services", svc)
		yes, on := true, "n1"
		api.Create("endpointslices", &discoveryv1.EndpointSlice{
			ObjectMeta:  metav1.ObjectMeta{Namespace: "default", Name: "web-1", Labels: map[string]string{"kubernetes.io/service-name": "web"}},
			AddressType: discoveryv1.AddressTypeIPv4,
			Endpoints:   []discoveryv1.Endpoint{{Conditions: discoveryv1.EndpointConditions{Ready: &yes}, NodeName: &on}},
		})
		const plain = "speakers write no status objects when the configuration is a ConfigMap"
		for _, c := range []struct {
			args string
			code int
			want []string // in what it prints
		}{
			{"status", ExitAttention, []string{"1, 1 with their addresses\n", "Speakers      1 of 2 ready", "AnnouncementSlices: not known: read AnnouncementSlices: " + plain,
				"error  ConfigMap/herald-system/mine  InvalidDocument: data[\"a\"] line 3: no field spec.adresses", "error  Speaker/n2  SpeakerNotReady"}},
			{"speakers", ExitOK, []string{"n1     Ready      -", "n2     NotReady   -"}},
			{"explain service web", ExitOK, []string{"ok       Address: Holds 192.0.2.1 from pool lan", "unknown  Nodes of 192.0.2.1", plain, "No problems found, but some steps could not be checked."}},
			{"explain web", ExitOK, []string{"No problems found, but some steps could not be checked."}},
			{"explain node n9", ExitFailed, []string{"no Node is named n9"}},
			{"doctor", ExitAttention, []string{"unknown  kube-proxy (or its replacement) is healthy\n           read Speakers: " + plain, "Speaker/n2: Running (SpeakerNotReady)", "failed   the configuration is accepted"}},
			{"events", ExitOK, []string{"No events found."}},
			{"drain n1", ExitOK, []string{"node n1 is draining"}},
			{"announcements", ExitFailed, []string{plain}},
			{"peers", ExitFailed, []string{plain}},
			{"simulate --without n1", ExitFailed, []string{plain}},
			{"move 192.0.2.1 --to n1", ExitFailed, []string{plain}},
			{"drain n2 --wait", ExitFailed, []string{plain}},
		} {
			got := run(t, api, strings.Fields(c.args)...)
			for _, want := range c.want {
				if all := got.out + got.err; got.code != c.code || !strings.Contains(all, want) || strings.Contains(all, "CustomResourceDefinition") || strings.Contains(all, "NotAlive") {
					t.Errorf("%s: exit %d, want %d, %q:\n%s", c.args, got.code, c.code, want, all)
				}
			}
		}
		if got := api.Node("n2").Annotations; len(got) > 0 {
			t.Errorf("the drain started although --wait cannot read the announcements: %v", got)
		}
		// Status objects are optional here, and everything else can be read.
		api.Create("daemonsets", &appsv1.DaemonSet{ObjectMeta: metav1.ObjectMeta{Namespace: "herald-system", Name: "herald-speaker"}})
		api.Create("leases", &coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{Namespace: "herald-system", Name: "herald-controller"}})
		for args, want := range map[string]string{"pool lan": "lan    IPv4", "node n1": "n1     Ready"} {
			if got := run(t, api, append([]string{"explain"}, strings.Fields(args)...)...); got.code != ExitOK || !strings.Contains(got.out, want) {
				t.Errorf("explain %s: exit %d, want %q:\n%s%s", args, got.code, want, got.out, got.err)
			}
		}
	})
}

func TestEveryCommandReportsProblemsOfTheAPIServer(t *testing.T) {
	commands := map[string]string{ // and a resource that each one needs
		"status": "services", "test": "services", "observe": "services", "pools": "ipaddresspools", "speakers": "speakers", "peers": "speakers", "announcements": "announcementslices", "events": "events",
		"explain service web": "services", "simulate --without n2": "speakers", "drain n2 --wait": "announcementslices", "move 192.0.2.100 --to n2": "speakers",
		"migrate metallb": "bgppeers", "doctor": "", "support-bundle -f -": "", "version": "speakers",
		"ui --snapshot " + os.DevNull: "ipaddresspools",
	}
	// These need no cluster, or have their own tests.
	seen := map[string]bool{
		"validate": true, "completion": true, "options": true, "control-plane": true, "cleanup": true,
	}
	for args := range commands {
		seen[strings.Fields(args)[0]] = true
	}
	for _, c := range newRoot(Env{Args: []string{"heraldctl"}}).Commands() {
		if !seen[c.Name()] {
			t.Errorf("%s has no test case", c.Name())
		}
	}
	for args, needed := range commands {
		virtual.Run(t, args, func(t *testing.T) {
			fails := func(api *kubetest.API, more, want string) {
				t.Helper()
				got := run(t, api, strings.Fields(args+more)...)
				if got.code != ExitFailed || !strings.Contains(got.err, want) || strings.Count(got.err, "error:") != 1 {
					t.Errorf("exit %d, error %q, want %q", got.code, got.err, want)
				}
			}
			fails(nil, "", "--kubeconfig")
			fails(kubetest.New(t), " --server "+refusing, "no answer from the API server")
			unknown := cluster(t)
			unknown.Fault(func(*http.Request) int { return http.StatusUnauthorized })
			fails(unknown, "", "log in again")
			if needed == "" {
				return
			}
			forbidden := cluster(t)
			forbidden.Fault(func(r *http.Request) int {
				if strings.Contains(r.URL.Path, "/"+needed) {
					return http.StatusForbidden
				}
				return 0
			})
			fails(forbidden, "", "permission denied")
			if needed == "services" || needed == "events" || strings.HasPrefix(args, "migrate") {
				return
			}
			bare := cluster(t)
			refuse(http.StatusNotFound, "apis/heraldlb.io/")(bare)
			fails(bare, "", "install Herald's CustomResourceDefinitions")
		})
	}
}

// Predictions consider the same other users of addresses as the controller.
func TestPredictionsAvoidAddressesInUse(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		const addr, next = "192.0.2.103", "198.51.100.1" // next is in the pool that testdata/change.yaml extends
		for user, use := range map[string]func(*kubetest.API){
			"Node n1": func(api *kubetest.API) {
				api.EditNode("n1", func(n *corev1.Node) {
					n.Status.Addresses = []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: addr}, {Type: corev1.NodeExternalIP, Address: next}}
				})
			},
			"Service default/bound in its spec.externalIPs": func(api *kubetest.API) {
				bound := &corev1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: "bound"}}
				bound.Spec.Type, bound.Spec.ExternalIPs = corev1.ServiceTypeClusterIP, []string{addr, next}
				api.Create("services", bound)
			},
		} {
			api := cluster(t)
			asks := &corev1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: "asks", Annotations: map[string]string{service.AnnotationAddresses: addr}}}
			asks.Spec.Type, asks.Spec.IPFamilies = corev1.ServiceTypeLoadBalancer, []corev1.IPFamily{corev1.IPv4Protocol}
			api.Create("services", asks)
			use(api)
			if got := run(t, api, "observe"); !strings.Contains(got.out, "default/asks: requested address "+addr+" is used by "+user) {
				t.Errorf("observe ignores %s: %s%s", user, got.out, got.err)
			}
			if got := run(t, api, "simulate", "-f", "testdata/change.yaml"); !strings.Contains(got.out, "Service shop/back would get 198.51.100.2") {
				t.Errorf("simulate ignores %s: %s%s", user, got.out, got.err)
			}
		}
	})
}

func TestDrainAnnotatesTheNode(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		api := cluster(t)
		if got := run(t, api, "drain", "n1"); got.code != ExitOK || api.Node("n1").Annotations["heraldlb.io/drain"] != "true" {
			t.Errorf("exit %d, %s%s, annotations %v", got.code, got.out, got.err, api.Node("n1").Annotations)
		}
		if got := run(t, api, "drain", "n1", "--undo"); got.code != ExitOK || len(api.Node("n1").Annotations) > 0 {
			t.Errorf("exit %d, %s%s, annotations %v", got.code, got.out, got.err, api.Node("n1").Annotations)
		}
	})
}

func TestDrainWaitsForAddressesAndConnections(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		api := cluster(t)
		got := run(t, api, "drain", "n2", "--wait", "--timeout", "1ms")
		if got.code != ExitAttention || !strings.Contains(got.out, "192.0.2.101 of default/local: heraldctl explain service default/local") || strings.Contains(got.out, "198.51.100.0") {
			t.Errorf("exit %d, %s%s", got.code, got.out, got.err)
		}
		api.Delete("announcementslices", "", "n2-0")
		if got := run(t, api, "drain", "n2", "--wait", "--timeout", "1ms"); got.code != ExitAttention || !strings.Contains(got.out, "has not reported that the node is draining") {
			t.Errorf("the drain ends before the speaker reports it: exit %d, %s%s", got.code, got.out, got.err)
		}
		left := int32(7)
		api.EditSpeaker("n2", func(s *v1beta1.Speaker) { s.Status.Draining, s.Status.Connections = true, &left })
		if got := run(t, api, "drain", "n2", "--wait", "--timeout", "1ms"); got.code != ExitAttention || !strings.Contains(got.out, "node n2 still serves 7 connections") {
			t.Errorf("the drain ends before the last connection: exit %d, %s%s", got.code, got.out, got.err)
		}
		if got := run(t, api, "drain", "n2", "--wait", "--ignore-connections"); got.code != ExitOK {
			t.Errorf("only connections are left, and they are ignored: exit %d, %s%s", got.code, got.out, got.err)
		}
		left = 0
		api.EditSpeaker("n2", func(s *v1beta1.Speaker) { s.Status.Connections = &left })
		if got := run(t, api, "drain", "n2", "--wait"); got.code != ExitOK || !strings.Contains(got.out, "no longer announces any address") {
			t.Errorf("exit %d, %s%s", got.code, got.out, got.err)
		}
		got = run(t, api, "drain", "n1", "--wait", "--timeout", "1ms")
		if got.code != ExitAttention || !strings.Contains(got.out, "198.51.100.0 of shop/front") {
			t.Errorf("the drain ends while a route is announced: exit %d, %s%s", got.code, got.out, got.err)
		}
	})
}

// The node has just got an address, which its speaker reports only after the drain has begun.
func TestDrainTakesNoOldReportForItsEnd(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		api := cluster(t)
		wait := func() ran { return run(t, api, "drain", "n2", "--wait", "--ignore-connections", "--timeout", "5s") }
		var announcements []v1beta1.Announcement
		swap := func(s *v1beta1.AnnouncementSlice) { s.Announcements, announcements = announcements, s.Announcements }
		api.EditAnnouncementSlice("n2-0", swap)
		api.EditSpeaker("n2", func(s *v1beta1.Speaker) { s.Status.Features = nil })
		if got := wait(); got.code != ExitOK {
			t.Errorf("the drain waits for a report that an early speaker never writes: exit %d, %s%s", got.code, got.out, got.err)
		}

		api.EditSpeaker("n2", func(s *v1beta1.Speaker) { s.Status.Features = &v1beta1.Features{} })
		const poll = 4 * announcementPoll // falls between the speaker's two writes
		time.AfterFunc(poll-time.Millisecond, func() { api.EditSpeaker("n2", func(s *v1beta1.Speaker) { s.Status.Draining = true }) })
		time.AfterFunc(poll+time.Millisecond, func() { api.EditAnnouncementSlice("n2-0", swap) })
		if got := wait(); got.code != ExitAttention || !strings.Contains(got.out, "still announces 1 address") {
			t.Errorf("the drain ends while the node announces an address: exit %d, %s%s", got.code, got.out, got.err)
		}
	})
}

func TestDrainResetsWhatIsLeftAfterTheTimeout(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		api := cluster(t)
		serves := func(n int32) {
			api.EditSpeaker("n2", func(s *v1beta1.Speaker) { s.Status.Draining, s.Status.Connections = true, &n })
		}
		expect := func(story string, code int, annotation string) {
			t.Helper()
			got := run(t, api, "drain", "n2", "--reset-connections", "--timeout", "10s")
			if value := api.Node("n2").Annotations["heraldlb.io/drain"]; got.code != code || value != annotation {
				t.Errorf("%s: exit %d, annotation %q, %s%s", story, got.code, value, got.out, got.err)
			}
		}
		serves(7)
		expect("an address stays", ExitAttention, "true")
		api.Delete("announcementslices", "", "n2-0")
		time.AfterFunc(5*time.Second, func() { serves(0) })
		expect("the connections finish in time", ExitOK, "true")
		serves(7)
		expect("the speaker ignores the request", ExitAttention, "reset-connections")
		time.AfterFunc(15*time.Second, func() { serves(0) })
		expect("it resets them", ExitOK, "reset-connections")
	})
}

func TestMoveAnnotatesTheNodeUntilTheEnd(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		api := cluster(t)
		annotation := func() string { return api.Node("n2").Annotations["heraldlb.io/move"] }
		before := annotation()
		got := run(t, api, "move", "192.0.2.100", "--to", "n2", "--timeout", "1s")
		if got.code != ExitAttention || !strings.Contains(got.out, "192.0.2.100 is not announced from node n2 after 1s, but still from n1: its speaker did not claim the address") {
			t.Errorf("exit %d, %s%s", got.code, got.out, got.err)
		}
		if annotation() != before {
			t.Errorf("annotation after the move: %q", annotation())
		}

		done := make(chan ran)
		go func() {
			done <- run(t, api, "move", "192.0.2.100", "192.0.2.101", "--to", "n2")
		}()
		deadline := time.After(20 * time.Second)
		for annotation() == "" {
			select {
			case got := <-done:
				t.Fatalf("no annotation: exit %d, %s%s", got.code, got.out, got.err)
			case <-deadline:
				t.Fatal("no annotation")
			case <-time.After(10 * time.Millisecond):
			}
		}
		if want := "192.0.2.100,192.0.2.101 until 2026-01-02T12:00:30Z"; annotation() != want {
			t.Errorf("annotation %q, want %q", annotation(), want)
		}
		if got := run(t, api, "move", "192.0.2.100", "--to", "n2"); got.code != ExitFailed || !strings.Contains(got.err, "another user is moving addresses to node n2") {
			t.Errorf("during another move: exit %d, %s%s", got.code, got.out, got.err)
		}
		api.Create("announcementslices", &v1beta1.AnnouncementSlice{ObjectMeta: metav1.ObjectMeta{Name: "n2-1"}, NodeName: "n2", Announcements: []v1beta1.Announcement{{
			Namespace: "default", Name: "web", Address: "192.0.2.100", Role: v1beta1.RoleOwner, Protocol: v1beta1.ProtocolL2, Interfaces: []string{"eth0"}, Since: metav1.NewMicroTime(noon),
		}}})
		got = <-done
		for _, want := range []string{"192.0.2.100 moved from node n1 to n2", "192.0.2.101 is already announced from node n2"} {
			if got.code != ExitOK || !strings.Contains(got.out, want) {
				t.Errorf("exit %d, %s%s, want %q", got.code, got.out, got.err, want)
			}
		}
		if annotation() != "" {
			t.Errorf("annotation after the move: %q", annotation())
		}
	})
}

func TestColorsDoNotChangeTheLayout(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		api := cluster(t)
		var plain, coloured bytes.Buffer
		for color, out := range map[bool]*bytes.Buffer{false: &plain, true: &coloured} {
			env := envOf(t, api, "speakers")
			env.Out, env.Color = out, color
			Run(t.Context(), env)
		}
		bare := coloured.String()
		for _, code := range []string{"\x1b[31m", "\x1b[32m", "\x1b[33m", "\x1b[0m"} {
			bare = strings.ReplaceAll(bare, code, "")
		}
		if bare != plain.String() || bare == coloured.String() {
			t.Errorf("coloured\n%s\nplain\n%s", &coloured, &plain)
		}
	})
}

func TestKubectlPlugin(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		api := cluster(t)
		for _, c := range []struct {
			args []string
			want string
		}{
			{[]string{"/usr/bin/kubectl-herald", "--help"}, "kubectl herald [command]"},
			{[]string{"kubectl_complete-herald", "--server", api.URL(), "drain", ""}, "n1\nn2\nn3\n:4"},
			{[]string{"heraldctl", "__complete", "--server", api.URL(), "move", ""}, "192.0.2.100\n192.0.2.101\n2001:db8:1::1:0\n:4"},
			{[]string{"heraldctl", "__complete", "--server", api.URL(), "explain", "service", ""}, "default/hidden\ndefault/local"},
			{[]string{"heraldctl", "__complete", "--server", api.URL(), "explain", "pool", ""}, "dmz\nlan\noops"},
			{[]string{"heraldctl", "__complete", "--server", api.URL(), "status", "--namespace", ""}, "default\n"},
			{[]string{"heraldctl", "__complete", "--server", api.URL(), "announcements", "--node", ""}, "n1\nn2\nn3"},
		} {
			var out bytes.Buffer
			env := envOf(t, api)
			env.Args, env.Out = c.args, &out
			code := Run(t.Context(), env)
			lines := strings.Split(out.String(), "\n")
			slices.Sort(lines[:max(len(lines)-2, 0)]) // the API server returns them in any order
			if got := strings.Join(lines, "\n"); code != ExitOK || !strings.Contains(got, c.want) && !strings.Contains(out.String(), c.want) {
				t.Errorf("%v: exit %d, %s", c.args, code, &out)
			}
		}
	})
}
