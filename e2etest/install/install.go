// Package install installs Herald and the test application in a lab for the test suites and the demo. As users do, it applies
// one of the rendered manifests, and waits until all pods are ready.
package install

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"heraldlb.io/herald/e2etest/lab"
	"heraldlb.io/herald/e2etest/wait"
)

// Namespace is where the manifest installs Herald.
const Namespace = "herald-system"

// The names of the workloads that the manifest installs.
const (
	Controller = "herald-controller"
	Speaker    = "herald-speaker"
)

// Root returns the directory of the checkout: the working directory, or the nearest one above it, that contains the rendered
// manifest.
func Root() (string, error) {
	dir, err := os.Getwd()
	if err != nil {
		return "", err
	}
	for d := dir; ; d = filepath.Dir(d) {
		if _, err := os.Stat(filepath.Join(d, "manifests", "herald.yaml")); err == nil {
			return d, nil
		}
		if d == filepath.Dir(d) {
			return "", fmt.Errorf("%s is not inside a checkout of Herald: no manifests/herald.yaml in it or above", dir)
		}
	}
}

// Images returns the archives for this machine's architecture that `make images-host` has built below root.
func Images(root string) ([]string, error) {
	pattern := filepath.Join(root, "dist", "images", "herald-*-"+runtime.GOARCH+".tar")
	paths, err := filepath.Glob(pattern)
	if err == nil && len(paths) == 0 {
		err = fmt.Errorf("no images %s: run make images-host", pattern)
	}
	return paths, err
}

// Programs returns the programs that a light lab runs instead of images. `make build` builds them below root.
func Programs(root string) map[string]string {
	programs := map[string]string{}
	for _, name := range []string{"controller", "speaker", "testapp"} {
		programs["localhost/herald-"+name+":dev"] = filepath.Join(root, "bin", name)
	}
	return programs
}

// Herald applies the default manifest, as Manifest does.
func Herald(ctx context.Context, l *lab.Lab, kube kubernetes.Interface, root string, env ...string) error {
	manifest, err := os.ReadFile(filepath.Join(root, "manifests", "herald.yaml"))
	if err != nil {
		return err
	}
	return Manifest(ctx, l, kube, manifest, env...)
}

// Manifest applies one of the rendered manifests and waits until all pods are ready. It replaces the speakers of all nodes at
// once, which saves several seconds per node. It adds environment variables as WithSpeakerEnv does.
func Manifest(ctx context.Context, l *lab.Lab, kube kubernetes.Interface, manifest []byte, env ...string) error {
	manifest = WithSpeakerEnv(manifest, env...)
	atOnce := bytes.ReplaceAll(manifest, []byte("maxUnavailable: 1\n"), []byte("maxUnavailable: 100%\n"))
	for _, m := range [][]byte{atOnce, manifest} {
		if err := l.Apply(ctx, m); err != nil {
			return err
		}
		if err := Ready(ctx, kube, len(l.Nodes())); err != nil {
			return err
		}
	}
	return nil
}

// WithSpeakerEnv adds environment variables of the form NAME=value to the speakers of a rendered manifest.
func WithSpeakerEnv(manifest []byte, env ...string) []byte {
	const first = "        - name: HERALD_NODE_NAME\n" // the first variable of a speaker
	for _, e := range env {
		name, value, _ := strings.Cut(e, "=")
		manifest = bytes.Replace(manifest, []byte(first), fmt.Appendf(nil, "        - {name: %s, value: %q}\n%s", name, value, first), 1)
	}
	return manifest
}

// Delete deletes the objects in a manifest and waits until they are gone. It tries again until ctx ends, because the API server
// may reject the deletion of a pool until the pool's status shows no assigned address.
func Delete(ctx context.Context, l *lab.Lab, manifest []byte) error {
	return wait.Until(ctx, func() error {
		cmd := l.KubectlCommand(ctx, "delete", "--ignore-not-found", "--wait", "-f", "-")
		cmd.Stdin = bytes.NewReader(manifest)
		out, err := cmd.CombinedOutput()
		if err != nil {
			err = fmt.Errorf("%v: %w: %s", cmd, err, out)
		}
		return err
	})
}

// Ready waits until the controller and a speaker on each node are ready and up to date.
func Ready(ctx context.Context, kube kubernetes.Interface, nodes int) error {
	return wait.Until(ctx, func() error {
		return errors.Join(DeploymentReady(ctx, kube, Namespace, Controller), speakersReady(ctx, kube, nodes))
	})
}

func speakersReady(ctx context.Context, kube kubernetes.Interface, nodes int) error {
	ds, err := kube.AppsV1().DaemonSets(Namespace).Get(ctx, Speaker, metav1.GetOptions{})
	if err != nil {
		return err
	}
	s := ds.Status
	if s.ObservedGeneration < ds.Generation || int(s.DesiredNumberScheduled) != nodes || int(s.UpdatedNumberScheduled) != nodes || int(s.NumberReady) != nodes {
		return fmt.Errorf("daemonset %s/%s: %d of %d ready", Namespace, Speaker, s.NumberReady, nodes)
	}
	return nil
}

// DeploymentReady returns an error unless all pods of a Deployment are ready and up to date.
func DeploymentReady(ctx context.Context, kube kubernetes.Interface, namespace, name string) error {
	d, err := kube.AppsV1().Deployments(namespace).Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return err
	}
	return deploymentReady(d)
}

func deploymentReady(d *appsv1.Deployment) error {
	want := *d.Spec.Replicas
	s := d.Status
	if s.ObservedGeneration < d.Generation || s.UpdatedReplicas != want || s.ReadyReplicas != want || s.Replicas != want {
		return fmt.Errorf("deployment %s/%s: %d of %d ready, %d in all", d.Namespace, d.Name, s.ReadyReplicas, want, s.Replicas)
	}
	return nil
}
