package cli

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	dynamicfake "k8s.io/client-go/dynamic/fake"
	clienttesting "k8s.io/client-go/testing"

	"heraldlb.io/herald/e2etest/virtual"
	"heraldlb.io/herald/internal/cli/migrate"
)

// migrated runs heraldctl migrate with standard input.
func migrated(text string, args ...string) (code int, out, errOut string) {
	var o, e bytes.Buffer
	code = Run(context.Background(), Env{Args: append([]string{"heraldctl", "migrate"}, args...), In: strings.NewReader(text), Out: &o, Err: &e, Now: time.Now})
	return code, o.String(), e.String()
}

const fromMetalLB = `
apiVersion: metallb.io/v1beta1
kind: IPAddressPool
metadata: {name: lan, namespace: metallb-system}
spec: {addresses: [192.0.2.0/24]}
---
apiVersion: metallb.io/v1beta1
kind: L2Advertisement
metadata: {name: lan, namespace: metallb-system}
spec: {interfaces: [eth0]}
---
apiVersion: v1
kind: Service
metadata: {name: a, namespace: one, annotations: {metallb.io/allow-shared-ip: "it's"}}
spec: {type: LoadBalancer, ipFamilies: [IPv4], ports: [{port: 80}]}
---
apiVersion: v1
kind: Service
metadata: {name: b, namespace: two, annotations: {metallb.io/allow-shared-ip: "it's"}}
spec: {type: LoadBalancer, ipFamilies: [IPv4], ports: [{port: 81}]}
`

func TestMigrateWritesAFileForEachStep(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "herald")
	code, out, errOut := migrated(fromMetalLB, "metallb", "-f", "-", "--dir", dir)
	if code != ExitOK || out != "" || errOut != "2 objects created, 2 Services to annotate, 0 lines to read above\n" {
		t.Errorf("code %d, output %q, errors %q", code, out, errOut)
	}
	for name, want := range map[string]string{
		"pools.yaml":  "kind: IPAddressPool",
		"layer2.yaml": "kind: L2Advertisement",
		"annotate.sh": "kubectl annotate --overwrite service -n 'one' 'a' 'heraldlb.io/allow-shared-namespaces=two'\nkubectl annotate --overwrite service -n 'two' 'b' 'heraldlb.io/allow-shared-namespaces=one'\n",
	} {
		text, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil || !strings.Contains(string(text), want) || strings.Count(string(text), "kind:") > 1 {
			t.Errorf("%s: %v\n%s", name, err, text)
		}
	}
	t.Run("existing files are kept", func(t *testing.T) {
		code, _, errOut := migrated(fromMetalLB, "metallb", "-f", "-", "--dir", dir)
		if code != ExitFailed || !strings.Contains(errOut, "pools.yaml already exists") {
			t.Errorf("code %d, errors %q", code, errOut)
		}
	})
}

func TestMigrateReadsSubdirectories(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{"apps/metallb/pools.yaml": fromMetalLB, ".git/pools.yaml": "not: [YAML"} {
		file := filepath.Join(dir, filepath.FromSlash(name))
		if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if code, out, errOut := migrated("", "metallb", "-f", dir); code != ExitOK || !strings.Contains(out, "kind: IPAddressPool") {
		t.Errorf("code %d, output %q, errors %q", code, out, errOut)
	}
}

func TestMigrateExitCodeForRejectedObjects(t *testing.T) {
	code, out, errOut := migrated(fromMetalLB+"---\napiVersion: metallb.io/v1beta1\nkind: IPAddressPool\nmetadata: {name: none}\n", "metallb", "-f", "-")
	if code != ExitAttention || !strings.Contains(errOut, "refused: stdin:22: IPAddressPool none") {
		t.Errorf("code %d, errors %q", code, errOut)
	}
	if !strings.Contains(out, "name: lan") || strings.Contains(out, "none") {
		t.Errorf("output\n%s", out)
	}
}

// exposed returns a Service in the namespace shop, with more fields of its spec and the addresses that it holds.
func exposed(name, annotations, spec string, held ...string) string {
	var ingress []string
	for _, addr := range held {
		ingress = append(ingress, "{ip: "+addr+"}")
	}
	return fmt.Sprintf(`---
apiVersion: v1
kind: Service
metadata: {name: %s, namespace: shop, annotations: {%s}}
spec: {type: LoadBalancer, ports: [{port: 80}], %s}
status: {loadBalancer: {ingress: [%s]}}
`, name, annotations, spec, strings.Join(ingress, ", "))
}

func TestMigrateExitsWith3IfAnAddressWouldBeLost(t *testing.T) {
	const (
		pool  = "---\n{apiVersion: metallb.io/v1beta1, kind: IPAddressPool, metadata: {name: %s}, spec: {%s}}\n"
		shop  = "---\n{apiVersion: v1, kind: Namespace, metadata: {name: shop, labels: {tier: %s}}}\n"
		ips   = "metallb.io/loadBalancerIPs: "
		from  = "metallb.io/address-pool: "
		share = "metallb.io/allow-shared-ip: key"

		gateway = "---\n{apiVersion: gateway.networking.k8s.io/v1, kind: Gateway, " +
			"metadata: {name: web, namespace: shop}, spec: {addresses: [{value: 198.51.100.1}]}}\n"
	)
	pools := fmt.Sprintf(pool, "lan", "addresses: [192.0.2.1-192.0.2.2]") +
		fmt.Sprintf(pool, "team", "addresses: [192.0.2.10/32], serviceAllocation: {namespaces: [team]}") +
		fmt.Sprintf(pool, "gold", "addresses: [192.0.2.20/32], autoAssign: false, "+
			"serviceAllocation: {namespaceSelectors: [{matchLabels: {tier: gold}}]}")
	for _, c := range []struct {
		name, input string
		refused     string // part of the line; empty if no address is lost
	}{
		{"it keeps its address", exposed("web", ips+"192.0.2.1", "", "192.0.2.1"), ""},
		{"it keeps two addresses", exposed("web", ips+"'192.0.2.1,192.0.2.2'", "", "192.0.2.1", "192.0.2.2"), ""},
		{"it gets an address", exposed("web", "", ""), ""},
		{"a later one requests the lowest address", exposed("web", "", "") + exposed("www", ips+"192.0.2.1", ""), ""},
		{"it is in the input twice", strings.Repeat(exposed("web", ips+"192.0.2.1", ""), 2), ""},
		{"a third controller serves it", exposed("web", "", "loadBalancerClass: vpn", "198.51.100.1"), ""},
		{"the pool selects its namespace", fmt.Sprintf(shop, "gold") + exposed("web", from+"gold", ""), ""},
		{"the labels of its namespace are unknown", exposed("web", from+"gold", ""), ""},

		{"its request is invalid", exposed("web", ips+"nonsense", ""), "not an IP address"},
		{"it requests another family", exposed("web", ips+"192.0.2.1", "ipFamilies: [IPv6]"), "IP family"},
		{"it requests a lease", exposed("web", "", "loadBalancerIP: 0.0.0.0"), "spec.dhcp"},
		{"no pool has the address that it holds", exposed("web", "", "", "198.51.100.1"), "no pool here"},
		{"no pool has the address that it requests", exposed("web", ips+"198.51.100.1", ""), "no pool here"},
		{"its pool does not exist", exposed("web", from+"gone", ""), "not found"},
		{"it holds an address, and its pool does not exist", exposed("web", from+"gone", "", "192.0.2.1"), "gone"},
		{"its pool is refused", fmt.Sprintf(pool, "bad", "") + exposed("web", from+"bad", ""), "not found"},
		{"its pool is for another namespace", exposed("web", from+"team", ""), "does not select"},
		{"it holds an address of such a pool", exposed("web", "", "", "192.0.2.10"), "does not select"},
		{"its namespace is not gold", fmt.Sprintf(shop, "tin") + exposed("web", from+"gold", ""), "not select"},
		{"it requests another address", exposed("web", ips+"192.0.2.2", "", "192.0.2.1"), "lose 192.0.2.1"},
		{"no pool has the address of a Gateway", gateway, "no pool here"},
		{"a Service has the address of a Gateway",
			exposed("a", "", "", "192.0.2.1") + strings.Replace(gateway, "198.51.100", "192.0.2", 1), "held by"},
		{"it holds two addresses and requests none", exposed("web", "", "", "192.0.2.1", "192.0.2.2"), "request all"},
		{"one of its pools does not exist", exposed("web", from+"'lan,gone'", ""), "not found"},
		{"it has another class", exposed("web", "", "loadBalancerClass: old", "192.0.2.1"), "--lb-class=old"},
		{"two request one address", exposed("a", ips+"192.0.2.1", "") + exposed("web", ips+"192.0.2.1", ""), "held by"},
		{"two share a port", exposed("a", share, "", "192.0.2.1") + exposed("web", share, "", "192.0.2.1"), "port 80"},
		{"the pool is too small", exposed("a", "", "") + exposed("b", "", "") + exposed("web", "", ""), "in use"},
	} {
		t.Run(c.name, func(t *testing.T) {
			code, _, errOut := migrated(pools+c.input, "metallb", "-f", "-")
			line := regexp.MustCompile(`(?m)^refused: .*(Service|Gateway) shop/web.*` + regexp.QuoteMeta(c.refused))
			if c.refused == "" && code != ExitOK {
				t.Errorf("code %d, want 0:\n%s", code, errOut)
			}
			if c.refused != "" && (code != ExitAttention || !line.MatchString(errOut)) {
				t.Errorf("code %d, want 3 and %q:\n%s", code, c.refused, errOut)
			}
		})
	}
}

func TestMigrateExitCodeWithoutResult(t *testing.T) {
	code, out, errOut := migrated("{apiVersion: v1, kind: Namespace, metadata: {name: shop}}", "metallb", "-f", "-")
	if code != ExitAttention || out != "" || !strings.Contains(errOut, "refused: nothing was created: there are no pools, advertisements or Services of MetalLB\n") {
		t.Errorf("code %d, output %q, errors %q", code, out, errOut)
	}
}

// foreign returns a client for a cluster with the CRDs of all products, and these objects.
func foreign(objects ...runtime.Object) *dynamicfake.FakeDynamicClient {
	kinds := map[schema.GroupVersionResource]string{migrate.Gateways.GroupVersionResource: "AnyList"}
	for _, p := range migrate.Products() {
		for _, r := range p.Resources {
			kinds[r.GroupVersionResource] = "AnyList"
		}
	}
	return dynamicfake.NewSimpleDynamicClientWithCustomListKinds(runtime.NewScheme(), kinds, objects...)
}

func product(t *testing.T, name string) migrate.Product {
	t.Helper()
	for _, p := range migrate.Products() {
		if p.Name == name {
			return p
		}
	}
	t.Fatalf("no product %s", name)
	return migrate.Product{}
}

func toUnstructured(t *testing.T, o any) *unstructured.Unstructured {
	t.Helper()
	m, err := runtime.DefaultUnstructuredConverter.ToUnstructured(o)
	if err != nil {
		t.Fatal(err)
	}
	return &unstructured.Unstructured{Object: m}
}

func TestMigrateReadsOneVersionOfEachResource(t *testing.T) {
	pools := toUnstructured(t, &corev1.ConfigMap{TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "ConfigMap"},
		ObjectMeta: metav1.ObjectMeta{Name: "kubevip", Namespace: "kube-system"}, Data: map[string]string{"range-global": "192.0.2.1-192.0.2.9"}})
	pods := toUnstructured(t, &appsv1.DaemonSet{TypeMeta: metav1.TypeMeta{APIVersion: "apps/v1", Kind: "DaemonSet"}, ObjectMeta: metav1.ObjectMeta{Name: "kube-vip-ds", Namespace: "kube-system"}})
	web := toUnstructured(t, &corev1.Service{TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "Service"}, ObjectMeta: metav1.ObjectMeta{Name: "web", Namespace: "shop"}})
	inputs, err := inputsOf(t.Context(), foreign(pools, pods, web), product(t, "kube-vip-cloud-provider"))
	if err != nil || len(inputs) != 3 {
		t.Fatalf("%d inputs, %v; want the ConfigMap, the DaemonSet and the Service", len(inputs), err)
	}
	if inputs, err = inputsOf(t.Context(), foreign(web), product(t, "purelb")); err == nil {
		t.Errorf("%d inputs; want an error, because there are CRDs but no objects", len(inputs))
	}
	peer := &unstructured.Unstructured{Object: map[string]any{"apiVersion": "metallb.io/v1beta2", "kind": "BGPPeer", "metadata": map[string]any{"name": "tor", "namespace": "metallb-system"}}}
	older := peer.DeepCopy()
	older.SetAPIVersion("metallb.io/v1beta1")
	inputs, err = inputsOf(t.Context(), foreign(peer, older), product(t, "metallb"))
	if err != nil || len(inputs) != 1 {
		t.Errorf("%d inputs, %v; want only the newer version of the peer", len(inputs), err)
	}
}

func TestMigrateReadsFromTheAPIServer(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		api := cluster(t)
		api.Create("configmaps", &corev1.ConfigMap{TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "ConfigMap"},
			ObjectMeta: metav1.ObjectMeta{Name: "kubevip", Namespace: "kube-system"}, Data: map[string]string{"range-global": "192.0.2.1-192.0.2.9", "search-order": "desc"}})
		got := run(t, api, "migrate", "kube-vip-cloud-provider")
		if got.code != ExitAttention || !strings.Contains(got.out, "- 192.0.2.1-192.0.2.9") || !strings.Contains(got.err, "no equivalent: cluster: ConfigMap kube-system/kubevip data.search-order") {
			t.Errorf("code %d, output\n%s\nerrors\n%s", got.code, got.out, got.err)
		}
	})
}

func TestMigrateReadsGatewaysIfItMay(t *testing.T) {
	client := foreign()
	gateway := &unstructured.Unstructured{}
	gateway.SetName("web")
	gateways := client.Resource(migrate.Gateways.GroupVersionResource).Namespace("shop")
	if _, err := gateways.Create(t.Context(), gateway, metav1.CreateOptions{}); err != nil {
		t.Fatal(err)
	}
	var warnings strings.Builder
	if inputs, err := gatewayInputs(t.Context(), client, &warnings); err != nil || len(inputs) != 1 {
		t.Errorf("%d inputs, %v; want the Gateway", len(inputs), err)
	}

	client.PrependReactor("list", "gateways", func(clienttesting.Action) (bool, runtime.Object, error) {
		return true, nil, apierrors.NewForbidden(migrate.Gateways.GroupResource(), "", nil)
	})
	if _, err := gatewayInputs(t.Context(), client, &warnings); err != nil || warnings.Len() == 0 {
		t.Errorf("without the permission: error %v, warnings %q; want only a warning", err, &warnings)
	}
}
