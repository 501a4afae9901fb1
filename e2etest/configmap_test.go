package e2etest

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/e2etest/app"
	"heraldlb.io/herald/e2etest/install"
)

const configMap = "herald-config"

// writeConfigMap creates or replaces the ConfigMap with Herald's configuration.
func writeConfigMap(t *testing.T, data map[string]string) {
	t.Helper()
	maps := kube.CoreV1().ConfigMaps(install.Namespace)
	next := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: configMap}, Data: data}
	_, err := maps.Update(t.Context(), next, metav1.UpdateOptions{})
	if apierrors.IsNotFound(err) {
		_, err = maps.Create(t.Context(), next, metav1.CreateOptions{})
	}
	if err != nil {
		t.Fatal(err)
	}
}

// waitForConfigMapStatus waits until the condition Accepted of Herald's ConfigMap has a status, and its message contains
// all parts.
func waitForConfigMapStatus(t *testing.T, status metav1.ConditionStatus, parts ...string) {
	t.Helper()
	within(t, 10*time.Second, func(ctx context.Context) error {
		cm, err := kube.CoreV1().ConfigMaps(install.Namespace).Get(ctx, configMap+"-status", metav1.GetOptions{})
		if err != nil {
			return err
		}
		var document struct {
			ConfigMap struct {
				Status v1beta1.ConfigurationStatus `json:"status"`
			} `json:"configMap"`
		}
		if err := yaml.Unmarshal([]byte(cm.Data["status.yaml"]), &document); err != nil {
			return err
		}
		conditions := document.ConfigMap.Status.Conditions
		if len(conditions) != 1 || conditions[0].Type != "Accepted" || conditions[0].Status != status {
			return fmt.Errorf("conditions are %+v, want Accepted %s", conditions, status)
		}
		for _, part := range parts {
			if !strings.Contains(conditions[0].Message, part) {
				return fmt.Errorf("message %q does not contain %q", conditions[0].Message, part)
			}
		}
		return nil
	})
}

// manifest returns one of the rendered manifests.
func manifest(t *testing.T, name string) []byte {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(root, "manifests", name))
	if err != nil {
		t.Fatal(err)
	}
	return text
}

// restoreCRDInstall installs Herald with custom resources again, as the other tests expect it.
func restoreCRDInstall(t *testing.T) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	if err := install.Herald(ctx, cluster, kube, root); err != nil {
		t.Error(err)
	}
	for _, args := range [][]string{ // the objects that only the installation with a ConfigMap has
		{"delete", "role,rolebinding", "--ignore-not-found", "herald-controller-configmap", "herald-speaker-configmap"},
		{"delete", "configmap", "--ignore-not-found", configMap, configMap + "-accepted", configMap + "-status"},
	} {
		if _, err := cluster.Kubectl(ctx, append(args, "--namespace", install.Namespace)...); err != nil {
			t.Error(err)
		}
	}
	sample, err := os.ReadFile(filepath.Join(root, "config", "samples", "pool.yaml"))
	if err == nil {
		err = cluster.Apply(ctx, sample)
	}
	if err != nil {
		t.Error(err)
	}
}

// The configuration of a cluster is replaced by a ConfigMap with the same documents, and the CRDs are deleted. Then the
// ConfigMap gets an invalid and a valid edit. The first Service keeps its addresses throughout.
func TestConfigMapReplacesCRDs(t *testing.T) {
	belongsTo(t, containersPart)
	sample, err := os.ReadFile(filepath.Join(root, "config", "samples", "pool.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	first := service(t, app.Service{Name: "from-crd", Selects: "testapp"})
	before := fmt.Sprint(addresses(first))
	checkAnnounced := func(name string) {
		t.Helper()
		for _, a := range addresses(waitForAddresses(t, name)) {
			reachable(t, "client", a)
			owner(t, a)
		}
	}
	checkAnnounced(first.Name)

	// While the pods are replaced, the old ones lose the permission to read custom resources.
	end := allowDenials(v1beta1.GroupVersion.Group)
	t.Cleanup(func() {
		restoreCRDInstall(t)
		end()
	})
	start := time.Now()
	writeConfigMap(t, map[string]string{"lan.yaml": string(sample)})
	if err := install.Manifest(t.Context(), cluster, kube, manifest(t, "herald-configmap.yaml")); err != nil {
		t.Fatal(err)
	}
	waitForConfigMapStatus(t, metav1.ConditionTrue)
	// The pool's status still counts addresses in use, and nothing updates it any more. The CRDs can be deleted anyway.
	var crds []string
	for _, resource := range resources {
		crds = append(crds, resource+"."+v1beta1.GroupVersion.Group)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	if _, err := cluster.Kubectl(ctx, append([]string{"delete", "--wait", "crd"}, crds...)...); err != nil {
		t.Fatal(err)
	}
	t.Logf("replaced the custom resources by a ConfigMap in %v", time.Since(start))
	service(t, app.Service{Name: "from-configmap", Selects: "testapp"})
	checkAnnounced("from-configmap")
	ctl := heraldctl(t)
	ctl.expect(t, 0, "pools", "lan ", "Available")
	ctl.expect(t, 0, "explain service from-configmap", "Address: Holds 192.0.2.", "No problems found, but some steps could not be checked.")
	ctl.expect(t, 1, "announcements", "speakers write no status objects when the configuration is a ConfigMap")

	// An invalid edit changes nothing, even for a controller that starts after it.
	writeConfigMap(t, map[string]string{"lan.yaml": strings.Replace(string(sample), "addresses:", "adresses:", 1)})
	waitForConfigMapStatus(t, metav1.ConditionFalse, `data["lan.yaml"] line `, "no field spec.adresses", "previously accepted documents stay in force")
	ctl.expect(t, 3, "status", "ConfigMap/"+install.Namespace+"/"+configMap, "no field spec.adresses")
	if text := waitForEvent(t, "ConfigMap", configMap, "ConfigurationRejected"); !strings.Contains(text, "spec.adresses") {
		t.Errorf("event %q does not contain the field", text)
	}
	restartController(t)
	service(t, app.Service{Name: "despite-edit", Selects: "testapp"})
	checkAnnounced("despite-edit")

	// A valid edit takes effect.
	writeConfigMap(t, map[string]string{"lan.yaml": string(sample), "more.yaml": string(poolManifest("more", `addresses: ["192.0.2.50/32"]`))})
	waitForConfigMapStatus(t, metav1.ConditionTrue)
	waitForEvent(t, "ConfigMap", configMap, "ConfigurationAccepted")
	more := loadBalancer("from-edit", withAnnotation("heraldlb.io/address-pool", "more"))
	createService(t, more)
	checkAddresses(t, more, "192.0.2.50")

	checkAnnounced(first.Name)
	if now := fmt.Sprint(addresses(waitForAddresses(t, first.Name))); now != before {
		t.Errorf("the addresses of %s changed from %s to %s", first.Name, before, now)
	}
}
