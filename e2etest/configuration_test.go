package e2etest

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/dynamic"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/e2etest/app"
	"heraldlb.io/herald/e2etest/wait"
	"heraldlb.io/herald/internal/config"
)

// resources contains the resource of each kind of configuration, as in the API server's paths.
var resources = map[string]string{
	config.KindIPAddressPool:    "ipaddresspools",
	config.KindL2Advertisement:  "l2advertisements",
	config.KindBGPAdvertisement: "bgpadvertisements",
	config.KindBGPPeer:          "bgppeers",
	config.KindBFDProfile:       "bfdprofiles",
	config.KindCommunity:        "communities",
}

// resourceClient returns a client for one kind of configuration.
func resourceClient(t *testing.T, kind string) dynamic.ResourceInterface {
	t.Helper()
	cfg, err := cluster.RESTConfig()
	if err != nil {
		t.Fatal(err)
	}
	client, err := dynamic.NewForConfig(cfg)
	if err != nil {
		t.Fatal(err)
	}
	return client.Resource(v1beta1.GroupVersion.WithResource(resources[kind]))
}

func TestUnknownFieldIsRejected(t *testing.T) {
	needsContainers(t, "schema validation")
	o := &unstructured.Unstructured{Object: map[string]any{
		"metadata": map[string]any{"name": "x"}, "spec": map[string]any{"addresses": []any{"192.0.2.0/24"}, "adresses": []any{}}}}
	o.SetGroupVersionKind(v1beta1.GroupVersion.WithKind(config.KindIPAddressPool))
	_, err := resourceClient(t, config.KindIPAddressPool).Create(t.Context(), o, metav1.CreateOptions{
		DryRun: []string{metav1.DryRunAll}, FieldValidation: metav1.FieldValidationStrict})
	if want := `unknown field "spec.adresses"`; !apierrors.IsBadRequest(err) || !strings.Contains(err.Error(), want) {
		t.Errorf("error %v, want %s", err, want)
	}
}

// The API server accepts each field of the samples, and Herald accepts all objects.
func TestSamplesAreAccepted(t *testing.T) {
	needsContainers(t, "schema validation")
	files, err := filepath.Glob(filepath.Join(root, "config", "samples", "*.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range files {
		if filepath.Base(file) != "pool.yaml" { // all tests share its pool
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			apply(t, text)
		}
		if _, err := cluster.Kubectl(t.Context(), "wait", "--for=condition=Accepted", "--timeout=10s", "--filename="+file); err != nil {
			t.Error(err)
		}
	}
}

func TestPoolInUseIsNotDeleted(t *testing.T) {
	needsContainers(t, "admission policies")
	pools := resourceClient(t, config.KindIPAddressPool)
	apply(t, poolManifest("used", `addresses: ["192.0.2.251/32"]`))
	svc := service(t, app.Service{Name: "user", Selects: "testapp", IPFamilyPolicy: "SingleStack", IPFamilies: []string{"IPv4"},
		Annotations: map[string]string{"heraldlb.io/address-pool": "used"}})
	waitForAssigned := func(n int64) {
		t.Helper()
		within(t, 10*time.Second, func(ctx context.Context) error {
			o, err := pools.Get(ctx, "used", metav1.GetOptions{})
			if err != nil {
				return err
			}
			if got, _, err := unstructured.NestedInt64(o.Object, "status", "ipv4", "assigned"); err != nil || got != n {
				return fmt.Errorf("pool used has %d assigned addresses in its status, %v; want %d", got, err, n)
			}
			return nil
		})
	}
	dryRun := metav1.DeleteOptions{DryRun: []string{metav1.DryRunAll}}
	remedies := []string{"1 IPv4 and 0 IPv6", "annotation heraldlb.io/pool", "spec.drain: true", `heraldlb.io/allow-release: "true"`}

	waitForAssigned(1)
	err := pools.Delete(t.Context(), "used", metav1.DeleteOptions{})
	if !apierrors.IsForbidden(err) {
		t.Errorf("delete a pool in use: %v, want Forbidden", err)
	}
	for _, want := range remedies {
		if err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("message %q does not contain %q", err, want)
		}
	}
	if err := pools.DeleteCollection(t.Context(), dryRun, metav1.ListOptions{FieldSelector: "metadata.name=used"}); !apierrors.IsForbidden(err) {
		t.Errorf("delete a collection with a pool in use: %v, want Forbidden", err)
	}
	annotate := func(value string) {
		t.Helper()
		if out, err := cluster.Kubectl(t.Context(), "annotate", "--overwrite", "ipaddresspool", "used", "heraldlb.io/allow-release="+value); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
	}
	annotate("false")
	if err := pools.Delete(t.Context(), "used", dryRun); !apierrors.IsForbidden(err) {
		t.Errorf("with allow-release=false: %v, want Forbidden", err)
	}
	annotate("true")
	if err := pools.Delete(t.Context(), "used", dryRun); err != nil {
		t.Errorf("with allow-release=true: %v", err)
	}

	annotate("false")
	if err := kube.CoreV1().Services("default").Delete(t.Context(), svc.Name, metav1.DeleteOptions{}); err != nil {
		t.Fatal(err)
	}
	waitForAssigned(0)
	if err := pools.Delete(t.Context(), "used", metav1.DeleteOptions{}); err != nil {
		t.Errorf("delete a pool that is not in use: %v", err)
	}
}

func TestEditsThatWouldCostAddressesOfNodesAreRefused(t *testing.T) {
	needsContainers(t, "admission policies")
	apply(t, poolManifest("on-nodes", `nodes: {ports: [22, 80, 443, 2000-9999]}`))
	apply(t, poolManifest("mail-on-nodes", `nodes: {ports: ["25", "80"]}`))
	apply(t, dualStackPool("beside-nodes", 239))
	for _, svc := range []struct {
		name, pools, app string
		port             int
	}{
		{"on-nodes", "on-nodes", "testapp", 80},
		{"same-pods", "on-nodes", "testapp", 2001},
		{"mixed", "on-nodes,beside-nodes", "another", 2002},
	} {
		apply(t, fmt.Appendf(nil, `---
{apiVersion: v1, kind: Service, metadata: {name: %s, namespace: default, annotations: {heraldlb.io/address-pool: %q}},
 spec: {type: LoadBalancer, selector: {app: %s}, ports: [{name: first, port: %d, targetPort: %d}]}}`,
			svc.name, svc.pools, svc.app, svc.port, app.HTTPPort))
	}
	reachable(t, "client", cluster.Host("n1").IPv4)
	elsewhere := service(t, app.Service{Name: "elsewhere"})
	if _, err := cluster.Kubectl(t.Context(), "annotate", "service", "same-pods", "heraldlb.io/address-pool-"); err != nil {
		t.Fatal(err)
	}
	addPort := func(name string, port int) []string {
		return []string{"service", name, "--patch", fmt.Sprintf(`{"spec": {"ports": [{"name": "added", "port": %d}]}}`, port)}
	}
	move := func(port int, annotation, value string) []string { // replaces the request, and adds a port
		const patch = `[{"op": "replace", "path": "/metadata/annotations", "value": {%q: %q}},
			{"op": "add", "path": "/spec/ports/-", "value": {"name": "added", "port": %d}}]`
		return []string{"service", "on-nodes", "--type=json", "--patch", fmt.Sprintf(patch, annotation, value, port)}
	}
	const pool = "heraldlb.io/address-pool"
	setPorts := func(ports, release string) []string {
		const patch = `{"metadata": {"annotations": {"heraldlb.io/allow-release": %q}}, "spec": {"nodes": {"ports": [%s]}}}`
		return []string{"ipaddresspool", "on-nodes", "--type=merge", "--patch", fmt.Sprintf(patch, release, ports)}
	}
	for _, c := range []struct {
		edit    []string
		refusal string
	}{
		{addPort("on-nodes", 22), "needs port 22"},
		{addPort("mixed", 6443), "needs port 6443"},
		{addPort("on-nodes", 1883), "port 1883 is not in spec.nodes.ports of pool on-nodes"},
		{addPort("same-pods", 1883), "port 1883 is not in spec.nodes.ports of pool on-nodes"}, // it requests no pool
		{addPort("on-nodes", 2002), "Service default/mixed uses port 2002"},
		{addPort("mixed", 2001), "Service default/same-pods uses port 2001"},
		{setPorts(`443, "2000-2999"`, "false"), "Service default/on-nodes has port 80"},
		{move(25, pool, "beside-nodes, on-nodes"), "port 25 is not in spec.nodes.ports of pool on-nodes"},
		{move(25, "metallb.io/address-pool", "on-nodes"), "port 25 is not in spec.nodes.ports of pool on-nodes"},
		{move(26, pool, "mail-on-nodes"), "port 26 is not in spec.nodes.ports of pool mail-on-nodes"},
		{move(22, pool, "beside-nodes"), "needs port 22"},
		// The policies are in force now, so these cannot pass by chance.
		{move(25, pool, "beside-nodes"), ""},
		{move(2002, pool, "beside-nodes"), ""},
		{move(25, pool, "mail-on-nodes"), ""},
		{move(25, "metallb.io/address-pool", "beside-nodes"), ""},
		{move(25, "heraldlb.io/addresses", "192.0.2.239"), ""},
		{move(25, pool, ""), ""},
		{addPort("on-nodes", 443), ""},
		{addPort("on-nodes", 9443), ""},
		{addPort("on-nodes", 2001), ""},
		{addPort(elsewhere.Name, 22), ""},
		{setPorts(`80, "2000-2999"`, "false"), ""},
		{setPorts("443", "true"), ""},
	} {
		wait.Within(t, time.Minute, func(ctx context.Context) error { // the API server finds a new CRD within 30 s
			out, err := cluster.Kubectl(ctx, append([]string{"patch", "--dry-run=server"}, c.edit...)...)
			if answer := fmt.Sprint(string(out), err); (err == nil) != (c.refusal == "") || !strings.Contains(answer, c.refusal) {
				return fmt.Errorf("%v: %s, want the refusal %q", c.edit, answer, c.refusal)
			}
			return nil
		})
	}
}

// The API server gives up on a policy that costs too much, and lets the edit pass. This edit keeps it busy for many seconds.
func TestManyPortsHideNoReservedOne(t *testing.T) {
	belongsTo(t, longPart)
	if *light {
		t.Skip("a light lab lacks admission policies")
	}
	apply(t, poolManifest("on-nodes", `nodes: {ports: ["22", "80", 20000-29999]}`))
	apply(t, []byte(`{apiVersion: v1, kind: Service, metadata: {name: on-nodes, annotations: {heraldlb.io/address-pool: on-nodes}},
 spec: {type: LoadBalancer, selector: {app: testapp}, ports: [{name: http, port: 80}], allocateLoadBalancerNodePorts: false}}`))
	var svc *corev1.Service
	within(t, time.Minute, func(ctx context.Context) (err error) {
		svc, err = kube.CoreV1().Services("default").Get(ctx, "on-nodes", metav1.GetOptions{})
		if err == nil && len(addresses(svc)) == 0 {
			err = errors.New("the Service has no addresses")
		}
		return err
	})
	svc.ResourceVersion = ""
	for port := range int32(10_000) {
		svc.Spec.Ports = append(svc.Spec.Ports, corev1.ServicePort{Name: fmt.Sprint("p", port), Port: 20_000 + port})
	}
	svc.Spec.Ports = append(svc.Spec.Ports, corev1.ServicePort{Name: "ssh", Port: 22})
	_, err := kube.CoreV1().Services("default").Update(t.Context(), svc, metav1.UpdateOptions{DryRun: []string{metav1.DryRunAll}})
	if !strings.Contains(fmt.Sprint(err), "needs port 22") {
		t.Errorf("an edit adds 10,000 ports and that of SSH, and the API server answers: %v", err)
	}
}
