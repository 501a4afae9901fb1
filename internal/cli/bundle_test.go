package cli

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/e2etest/virtual"
	"heraldlb.io/herald/internal/kube/kubetest"
)

// secretive creates a speaker's pod with passwords wherever people and sidecar injectors put them.
func secretive(api *kubetest.API) {
	probe := &corev1.Probe{ProbeHandler: corev1.ProbeHandler{
		HTTPGet: &corev1.HTTPGetAction{Path: "/?token=hunter2", HTTPHeaders: []corev1.HTTPHeader{{Name: "Authorization", Value: "Bearer hunter2"}}},
		Exec:    &corev1.ExecAction{Command: []string{"check", "hunter2"}},
	}}
	sidecar := corev1.Container{Name: "proxy", Image: "example.com/proxy", Command: []string{"proxy", "--password=hunter2"}, Args: []string{"hunter2"}, Env: []corev1.EnvVar{{Name: "HERALD_X", Value: "hunter2"}}, LivenessProbe: probe}
	wrapped := corev1.Container{Name: "controller", Image: "example.com/wrapper", Command: []string{"sh", "-c", "PASSWORD=hunter2 controller"}, Args: []string{"--anything=hunter2"}}
	own := corev1.Container{Name: "speaker", Args: []string{"--log-level=debug", "--gossip-key-file=/keys/gossip", "--api-token=hunter2", "--password", "hunter2"},
		Env:            []corev1.EnvVar{{Name: "HERALD_DETECTION", Value: "fast"}, {Name: "HERALD_TOKEN", Value: "hunter2"}, {Name: "HTTPS_PROXY", Value: "http://u:hunter2@proxy"}},
		ReadinessProbe: &corev1.Probe{ProbeHandler: corev1.ProbeHandler{HTTPGet: &corev1.HTTPGetAction{Path: "/readyz", HTTPHeaders: probe.HTTPGet.HTTPHeaders}}}}
	api.Create("pods", &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Namespace: "herald-system", Name: "herald-speaker-side", Annotations: map[string]string{"example.com/token": "hunter2", corev1.LastAppliedConfigAnnotation: "hunter2"},
			Labels: map[string]string{"app.kubernetes.io/name": "herald", "app.kubernetes.io/component": "speaker"}},
		Spec: corev1.PodSpec{InitContainers: []corev1.Container{sidecar}, Containers: []corev1.Container{sidecar, own, wrapped},
			EphemeralContainers: []corev1.EphemeralContainer{{EphemeralContainerCommon: corev1.EphemeralContainerCommon(sidecar)}}},
	})
	api.EditNode("n1", func(n *corev1.Node) {
		n.Annotations = map[string]string{"k3s.io/node-args": `["agent","--token","hunter2"]`}
	})
}

func TestSupportBundleContainsNoSecrets(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		api := cluster(t)
		secretive(api)
		path := filepath.Join(t.TempDir(), "bundle.tar.gz")
		if err := os.WriteFile(path, nil, 0o644); err != nil { // of an earlier run
			t.Fatal(err)
		}
		if got := run(t, api, "support-bundle", "-f", path); got.code != ExitOK {
			t.Fatalf("exit %d, %s%s", got.code, got.out, got.err)
		}
		f, err := os.Open(path)
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		if info, err := f.Stat(); err != nil || info.Mode().Perm() != 0o600 {
			t.Errorf("others can read the bundle: %v, %v", info.Mode(), err)
		}
		zip, err := gzip.NewReader(f)
		if err != nil {
			t.Fatal(err)
		}
		var names []string
		unpack := tar.NewReader(zip)
		for {
			h, err := unpack.Next()
			if errors.Is(err, io.EOF) {
				break
			}
			if err != nil {
				t.Fatal(err)
			}
			data, err := io.ReadAll(unpack)
			if err != nil {
				t.Fatal(err)
			}
			names = append(names, h.Name)
			if bytes.Contains(data, []byte("hunter2")) {
				t.Errorf("%s contains the password", h.Name)
			}
			if h.Name == "herald-support/services.yaml" && !bytes.Contains(data, []byte("192.0.2.100")) {
				t.Errorf("%s contains no addresses:\n%s", h.Name, data)
			}
			for _, setting := range []string{"--log-level=debug", "--gossip-key-file=/keys/gossip", "fast", "/readyz", "example.com/proxy"} {
				if h.Name == "herald-support/pods.yaml" && !bytes.Contains(data, []byte(setting)) {
					t.Errorf("%s does not contain %s:\n%s", h.Name, setting, data)
				}
			}
		}
		for _, want := range []string{"doctor.yaml", "status.yaml", "configuration.yaml", "speakers.yaml", "services.yaml", "pods.yaml"} {
			if !slices.Contains(names, "herald-support/"+want) {
				t.Errorf("no %s among %v", want, names)
			}
		}
		if api.Lists("secrets") > 0 {
			t.Error("Secrets were read")
		}
	})
}
