// Package charts holds the checks that the chart and the kustomize installs are one: what `helm template` renders is what
// `kustomize build` does, for each install that both can make, and every value is described and checked. helm is built when
// it is first needed.
package charts

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/yaml"

	"heraldlb.io/herald/e2etest/parts"
)

// render runs helm template on the chart.
func render(t *testing.T, namespace, values string) ([]byte, error) {
	t.Helper()
	return renderChart(t, "herald", namespace, values)
}

func renderChart(t *testing.T, dir, namespace, values string) ([]byte, error) {
	t.Helper()
	if testing.Short() {
		t.Skip("helm takes minutes to build the first time")
	}
	helm, err := parts.Program(context.Background(), parts.Helm(), "helm", func(line string) { t.Log(line) })
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(helm, "template", "herald", dir, "--namespace", namespace, "--values", "-")
	cmd.Env = []string{"HOME=" + t.TempDir()} // nothing of the user's
	cmd.Stdin = strings.NewReader(values)
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%w: %s", err, &stderr)
	}
	return out, err
}

// rendered is what the chart gives in Herald's own namespace.
func rendered(t *testing.T, values string) map[string]object {
	t.Helper()
	out, err := render(t, "herald-system", values)
	if err != nil {
		t.Fatal(err)
	}
	return objects(t, out)
}

func TestMain(m *testing.M) {
	if err := parts.Reads("herald", filepath.Join("..", "config")); err != nil {
		panic(err)
	}
	os.Exit(m.Run())
}

// kustomized is what kustomize gives for a directory of config/.
func kustomized(t *testing.T, dir string) map[string]object {
	t.Helper()
	return objects(t, build(t, filepath.Join("..", "config", dir)))
}

func build(t *testing.T, dir string) []byte {
	t.Helper()
	cmd := exec.Command("go", "tool", "kustomize", "build", dir)
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%v: %v", cmd, err)
	}
	return out
}

type object = map[string]any

// objects returns those of a stream, by kind, namespace and name, without what only the chart adds.
func objects(t *testing.T, stream []byte) map[string]object {
	t.Helper()
	out := map[string]object{}
	for text := range strings.SplitSeq(string(stream), "\n---\n") {
		var o object
		if err := yaml.UnmarshalStrict([]byte(text), &o); err != nil {
			t.Fatalf("%v in\n%s", err, text)
		}
		if len(o) == 0 {
			continue
		}
		meta := o["metadata"].(object)
		if strings.HasPrefix(o["kind"].(string), "ValidatingAdmission") {
			delete(meta, "namespace") // kustomize gives one to kinds of which it does not know that they have none
		}
		id := fmt.Sprintf("%v %v/%v", o["kind"], meta["namespace"], meta["name"])
		if out[id] != nil {
			t.Errorf("%s is there twice", id)
		}
		without(meta, "labels", "helm.sh/chart", "app.kubernetes.io/managed-by")
		without(meta, "annotations", "helm.sh/resource-policy")
		sortEnv(t, o)
		removeEmptyLists(o)
		out[id] = o
	}
	return out
}

// removeEmptyLists removes what is left of a list whose only element a patch has deleted.
func removeEmptyLists(value any) {
	switch v := value.(type) {
	case object:
		maps.DeleteFunc(v, func(_ string, field any) bool {
			removeEmptyLists(field)
			list, isList := field.([]any)
			return isList && len(list) == 0
		})
	case []any:
		for _, element := range v {
			removeEmptyLists(element)
		}
	}
}

func without(meta object, field string, keys ...string) {
	m, _ := meta[field].(object)
	for _, key := range keys {
		delete(m, key)
	}
	if len(m) == 0 {
		delete(meta, field)
	}
}

// sortEnv puts the variables of containers, of which none is made from another, in the order of their names. The API server refuses to
// apply a list that has one twice.
func sortEnv(t *testing.T, v any) {
	t.Helper()
	name := func(v any) string { return fmt.Sprint(v.(object)["name"]) }
	switch v := v.(type) {
	case object:
		for key, inner := range v {
			if list, ok := inner.([]any); ok && key == "env" {
				slices.SortFunc(list, func(x, y any) int { return strings.Compare(name(x), name(y)) })
				for i := 1; i < len(list); i++ {
					if name(list[i-1]) == name(list[i]) {
						t.Errorf("the variable %s is there twice", name(list[i]))
					}
				}
			}
			sortEnv(t, inner)
		}
	case []any:
		for _, inner := range v {
			sortEnv(t, inner)
		}
	}
}

func text(o object) string {
	out, err := yaml.Marshal(o)
	if err != nil {
		return err.Error()
	}
	return string(out)
}

func TestTheChartRendersWhatKustomizeDoes(t *testing.T) {
	for _, c := range []struct{ name, values, dirs string }{
		{"as it comes", "", "."},
		{"its configuration in a ConfigMap", "configSource: configmap", "configmap"},
		{"without BGP", "bgp: {enabled: false}", "layer2"},
		{"without steering", "steering: {enabled: false}", "without-steering"},
		{"with the return path", "returnPath: {enabled: true}", "steering"},
		{"with the return path, as earlier charts turned it on", "steering: {enabled: true}", "steering"},
		{"with only the return path", "{steering: {enabled: false}, returnPath: {enabled: true}}", "return-path"},
		{"that only observes", "observe: true", "observe"},
		{"with passive peers", "bgp: {passive: true}", "bgp"},
		{"with guarded metrics", "metrics: {auth: token}", "metrics-auth"},
		{"high security", "{metrics: {auth: token}, networkPolicy: {enabled: true}}", "secure"},
		{"on OpenShift", "openshift: true", ". openshift"},
		{"with monitoring", "monitoring: {podMonitor: true, prometheusRule: true, dashboard: true}", ". monitoring"},
	} {
		t.Run(c.name, func(t *testing.T) {
			got, want := rendered(t, c.values), map[string]object{}
			for _, dir := range strings.Fields(c.dirs) {
				maps.Copy(want, kustomized(t, dir))
			}
			const namespace = "Namespace <nil>/herald-system" // a chart cannot make the namespace that it is installed in
			if want[namespace] == nil || got[namespace] != nil {
				t.Errorf("kustomize makes the namespace: %t, the chart does: %t", want[namespace] != nil, got[namespace] != nil)
			}
			delete(want, namespace)
			for _, id := range slices.Sorted(maps.Keys(want)) {
				if got[id] == nil {
					t.Errorf("the chart lacks %s", id)
				} else if !reflect.DeepEqual(got[id], want[id]) {
					t.Errorf("%s differs; the chart:\n%s\nkustomize:\n%s", id, text(got[id]), text(want[id]))
				}
			}
			for id := range got {
				if want[id] == nil {
					t.Errorf("only the chart has %s", id)
				}
			}
		})
	}
}

// everything sets what no kustomize install has.
const everything = `
image: {registry: registry.example.com/herald, tag: v9, pullPolicy: Always, pullSecrets: [{name: login}]}
lbClass: example.com/lan
failureDetection: wan
log: {level: debug, format: json}
crds: {keep: false}
controller:
  replicas: 3
  podLabels: {team: net}
  podAnnotations: {a: b}
  affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: rack, operator: Exists}]}]}}}
  topologySpreadConstraints: [{maxSkew: 1, topologyKey: topology.kubernetes.io/zone, whenUnsatisfiable: DoNotSchedule}]
  env: {HERALD_LEADER_ELECT: true}
speaker:
  image: registry.example.com/other@sha256:0123
  maxUnavailable: 10%
  podLabels: {team: net}
  podAnnotations: {a: b}
  affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: rack, operator: Exists}]}]}}}
  env: {HERALD_CLUSTER_LABEL: one, HERALD_LOG_LEVEL: warn}
metrics: {auth: token, tlsSecret: certificate, perService: true}
monitoring: {podMonitor: true, prometheusRule: true, labels: {release: prometheus}, tokenSecret: {name: reader, key: token}, tlsConfig: {serverName: herald.example.com}}
networkPolicy: {enabled: true, metricsFrom: [{namespaceSelector: {}}], apiServerPorts: [8443]}
`

func TestEveryValueIsMinded(t *testing.T) {
	all := rendered(t, everything)
	strict := serializer.NewCodecFactory(scheme.Scheme, serializer.EnableStrict).UniversalDeserializer()
	for id, o := range all {
		if version := o["apiVersion"].(string); strings.HasPrefix(version, "monitoring.coreos.com/") || strings.HasPrefix(version, "apiextensions.k8s.io/") {
			continue
		}
		if _, _, err := strict.Decode([]byte(text(o)), nil, nil); err != nil {
			t.Errorf("%s: %v", id, err)
		}
	}
	holds := func(id string, parts ...string) {
		t.Helper()
		for _, part := range parts {
			if got := text(all[id]); !strings.Contains(got, part) {
				t.Errorf("%s lacks %q:\n%s", id, part, got)
			}
		}
	}
	both := []string{"- name: HERALD_LOG_FORMAT\n          value: json\n", "value: /etc/herald/metrics-tls/tls.key\n", "secretName: certificate\n",
		"HERALD_METRICS_PER_SERVICE\n          value: \"true\"\n", "imagePullSecrets:\n      - name: login\n", "imagePullPolicy: Always\n",
		"        team: net\n", "      annotations:\n        a: b\n", "scheme: HTTPS\n", "              - key: rack\n"}
	holds("Deployment herald-system/herald-controller", append(both, "image: registry.example.com/herald/herald-controller:v9\n", "replicas: 3\n", "topologyKey: topology.kubernetes.io/zone\n",
		"HERALD_LB_CLASS\n          value: example.com/lan\n", "HERALD_LOG_LEVEL\n          value: debug\n", "HERALD_LEADER_ELECT\n          value: \"true\"\n")...)
	holds("DaemonSet herald-system/herald-speaker", append(both, "image: registry.example.com/other@sha256:0123\n", "maxUnavailable: 10%\n",
		"HERALD_FAILURE_DETECTION\n          value: wan\n", "HERALD_LOG_LEVEL\n          value: warn\n", "HERALD_CLUSTER_LABEL\n          value: one\n")...)
	holds("PodMonitor herald-system/herald-speaker", "release: prometheus\n", "scheme: https\n", "authorization:\n      credentials:\n        key: token\n        name: reader\n",
		"tlsConfig:\n      serverName: herald.example.com\n")
	holds("PrometheusRule herald-system/herald", "release: prometheus\n")
	holds("NetworkPolicy herald-system/herald-controller", "port: 8443\n", "- from:\n    - namespaceSelector: {}\n")
	if got := text(all["NetworkPolicy herald-system/herald-controller"]); strings.Contains(got, "443\n") != strings.Contains(got, "8443\n") || strings.Contains(got, "6443") {
		t.Errorf("other ports of the API server are open too:\n%s", got)
	}
}

// Prometheus reads metrics at the pods' addresses, which no certificate names.
func TestPrometheusReadsMetricsWithAnyCertificate(t *testing.T) {
	for _, metrics := range []string{"{auth: token}", "{tlsSecret: certificate}"} {
		all := rendered(t, "{monitoring: {podMonitor: true}, metrics: "+metrics+"}")
		for _, id := range []string{"PodMonitor herald-system/herald-controller", "PodMonitor herald-system/herald-speaker"} {
			if got := text(all[id]); !strings.Contains(got, "tlsConfig:\n      insecureSkipVerify: true\n") {
				t.Errorf("metrics: %s: the certificate is verified:\n%s", metrics, got)
			}
		}
	}
}

func TestNoPodRoleWithoutOutageDetection(t *testing.T) {
	for percent, want := range map[string]bool{"0": false, `"0"`: false, "50": true} {
		all := rendered(t, "controller: {env: {HERALD_MAX_DEAD_NODES_PERCENT: "+percent+"}}")
		if got := all["ClusterRole <nil>/herald-controller-pods"] != nil; got != want {
			t.Errorf("with HERALD_MAX_DEAD_NODES_PERCENT: %s there is a role for pods: %t, want %t", percent, got, want)
		}
	}
}

// container is that of a program, as Kubernetes reads it.
func container(t *testing.T, all map[string]object, program string) corev1.Container {
	t.Helper()
	if program == "controller" {
		var d appsv1.Deployment
		decode(t, all, "Deployment herald-system/herald-controller", &d)
		return d.Spec.Template.Spec.Containers[0]
	}
	var d appsv1.DaemonSet
	decode(t, all, "DaemonSet herald-system/herald-speaker", &d)
	return d.Spec.Template.Spec.Containers[0]
}

func TestAUsersVariableReplacesTheCharts(t *testing.T) {
	values := object{}
	if err := yaml.Unmarshal([]byte(everything+"bgp: {enabled: false}\nobserve: true\n"), &values); err != nil {
		t.Fatal(err)
	}
	charts := rendered(t, text(values))
	programs := []string{"controller", "speaker"}
	for _, program := range programs {
		env := object{ // what the chart never sets, of each type
			"KUBERNETES_SERVICE_HOST": "localhost", "KUBERNETES_SERVICE_PORT": 7445, "HTTPS_PROXY": "http://192.0.2.1:3128", "no_proxy": "",
			"HERALD_LAYER2_PACKETS_PER_SECOND": 1000000, "HERALD_LAYER2_PROBE": false,
			"GOMEMLIMIT": object{"valueFrom": object{"resourceFieldRef": object{"resource": "limits.memory"}}},
		}
		for _, v := range container(t, charts, program).Env {
			env[v.Name] = "" // which Helm's own merge takes for no value
		}
		env["HERALD_METRICS_BIND"] = ":9999"
		values[program].(object)["env"] = env
	}
	all := rendered(t, text(values))
	for _, program := range programs {
		got := object{}
		for _, v := range container(t, all, program).Env {
			got[v.Name] = v.Value
			if v.ValueFrom != nil {
				got[v.Name] = v.ValueFrom
			}
		}
		want := maps.Clone(values[program].(object)["env"].(object))
		want["KUBERNETES_SERVICE_PORT"], want["HERALD_LAYER2_PACKETS_PER_SECOND"], want["HERALD_LAYER2_PROBE"] = "7445", "1000000", "false"
		want["GOMEMLIMIT"] = &corev1.EnvVarSource{ResourceFieldRef: &corev1.ResourceFieldSelector{Resource: "limits.memory"}}
		if !reflect.DeepEqual(got, want) {
			t.Errorf("the %s has the variables\n%v, want\n%v", program, got, want)
		}
	}
}

func TestPortsAndProbesFollowTheVariables(t *testing.T) {
	ports := func(c corev1.Container) (out []string) {
		for _, p := range c.Ports {
			out = append(out, fmt.Sprint(p.Name, " ", p.ContainerPort))
		}
		return out
	}
	all := rendered(t, `
networkPolicy: {enabled: true}
controller: {env: {HERALD_METRICS_BIND: ":9480", HERALD_METRICS_AUTH: token}}
speaker: {env: {HERALD_METRICS_BIND: "[::]:9481", HERALD_GOSSIP_BIND: ":9947"}}
`)
	controller, speaker := container(t, all, "controller"), container(t, all, "speaker")
	if got := ports(controller); !slices.Equal(got, []string{"metrics 9480"}) {
		t.Errorf("the controller's ports are %v", got)
	}
	if got := ports(speaker); !slices.Equal(got, []string{"metrics 9481", "gossip-tcp 9947", "gossip-udp 9947"}) {
		t.Errorf("the speaker's ports are %v", got)
	}
	if c, s := controller.LivenessProbe.HTTPGet.Scheme, speaker.LivenessProbe.HTTPGet.Scheme; c != corev1.URISchemeHTTPS || s != "" {
		t.Errorf("probes speak %q to the controller, which wants tokens, and %q to the speaker, which does not", c, s)
	}
	var policy networkingv1.NetworkPolicy
	decode(t, all, "NetworkPolicy herald-system/herald-controller", &policy)
	if port := policy.Spec.Ingress[0].Ports[0].Port.IntValue(); port != 9480 {
		t.Errorf("the NetworkPolicy opens port %d of the controller", port)
	}

	// On a loopback address no token is asked for, and no TLS spoken. The kubelet reaches the one of the node.
	all = rendered(t, `{metrics: {auth: token}, speaker: {env: {HERALD_METRICS_BIND: "127.0.0.1:7481", HERALD_GOSSIP_BIND: "2001:db8::1"}}}`)
	speaker = container(t, all, "speaker")
	if get := speaker.ReadinessProbe.HTTPGet; get.Host != "127.0.0.1" || get.Scheme != "" {
		t.Errorf("a speaker on 127.0.0.1 is probed at %q by %q", get.Host, get.Scheme)
	}
	if got := ports(speaker); !slices.Equal(got, []string{"metrics 7481", "gossip-tcp 7947", "gossip-udp 7947"}) {
		t.Errorf("the ports of a speaker whose gossip address names none are %v", got)
	}
	if _, err := render(t, "herald-system", `controller: {env: {HERALD_METRICS_BIND: "127.0.0.1:7480"}}`); err == nil || !strings.Contains(err.Error(), "HERALD_METRICS_BIND") {
		t.Errorf("a controller that cannot be probed: error %v, want one that names HERALD_METRICS_BIND", err)
	}
}

func TestTheCRDsStayUnlessToldOtherwise(t *testing.T) {
	kinds, err := filepath.Glob(filepath.Join("..", "config", "crd", "heraldlb.io_*.yaml"))
	if err != nil || len(kinds) == 0 {
		t.Fatalf("no CRDs: %v", err)
	}
	for values, want := range map[string]int{"": len(kinds), "crds: {keep: false}": 0, "crds: {install: false}": 0} {
		out, err := render(t, "herald-system", values)
		if err != nil {
			t.Fatal(err)
		}
		if n := bytes.Count(out, []byte("helm.sh/resource-policy: keep")); n != want {
			t.Errorf("%q: %d objects are kept, want %d", values, n, want)
		}
		if n := bytes.Count(out, []byte("\nkind: CustomResourceDefinition\n")); (n == 0) != strings.Contains(values, "install") {
			t.Errorf("%q: there are %d CRDs", values, n)
		}
	}
}

func TestTheNamespaceIsTheReleases(t *testing.T) {
	out, err := render(t, "lb", everything)
	if err != nil {
		t.Fatal(err)
	}
	if i := bytes.Index(out, []byte("herald-system")); i >= 0 {
		t.Errorf("installed in lb it still speaks of herald-system: ...%s", out[max(0, i-200):min(len(out), i+50)])
	}
}

func TestAWrongValueIsRefusedByName(t *testing.T) {
	for values, name := range map[string]string{
		"failureDetection: quick":                          "failureDetection",
		"speakers: {}":                                     "speakers",
		"speaker: {maxUnavailable: 0}":                     "maxUnavailable",
		"controller: {replicas: two}":                      "replicas",
		"controller: {env: [{name: A, value: b}]}":         "env",
		"speaker: {env: {HERALD_METRICS_BIND: 7481}}":      "HERALD_METRICS_BIND",
		"networkPolicy: {apiServerPorts: [0]}":             "apiServerPorts",
		"monitoring: {tokenSecret: {name: x, field: key}}": "tokenSecret",
	} {
		if _, err := render(t, "herald-system", values); err == nil || !strings.Contains(err.Error(), name) || !strings.Contains(err.Error(), "schema") {
			t.Errorf("%s: error %v, want one of the schema that names %s", values, err, name)
		}
	}
}

// The schema and the values have the same fields, but for those of objects that are Kubernetes' own.
func TestTheSchemaKnowsEveryValueAndNoOther(t *testing.T) {
	type schema struct {
		Properties map[string]*schema `json:"properties"`
	}
	var s schema
	var values object
	for file, into := range map[string]any{"herald/values.schema.json": &s, "herald/values.yaml": &values} {
		text, err := os.ReadFile(file)
		if err == nil && strings.HasSuffix(file, ".json") {
			err = json.Unmarshal(text, into)
		} else if err == nil {
			err = yaml.UnmarshalStrict(text, into)
		}
		if err != nil {
			t.Fatalf("%s: %v", file, err)
		}
	}
	var compare func(path string, values object, s *schema)
	compare = func(path string, values object, s *schema) {
		for name, v := range values {
			inner := s.Properties[name]
			if inner == nil {
				t.Errorf("the schema does not know %s%s", path, name)
				continue
			}
			if group, ok := v.(object); ok && len(group) > 0 && name != "resources" && inner.Properties != nil {
				compare(path+name+".", group, inner)
			}
		}
		for name := range s.Properties {
			if _, ok := values[name]; !ok && path+name != "global" { // which helm adds
				t.Errorf("the values lack %s%s, which the schema knows", path, name)
			}
		}
	}
	compare("", values, &s)
}
