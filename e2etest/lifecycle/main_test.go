// Package lifecycle puts Herald into a cluster that has none and takes it out again, in the ways that users do, and asserts
// on what a client, the wire or the API shows.
//
// The tests of this package share one cluster, without Herald and with the test application in it, and run one after the
// other. Each leaves it as it was. They need root, and are skipped with the reason otherwise.
package lifecycle

import (
	"context"
	"flag"
	"path/filepath"
	"sync"
	"testing"

	"k8s.io/client-go/kubernetes"

	"heraldlb.io/herald/e2etest/app"
	"heraldlb.io/herald/e2etest/install"
	"heraldlb.io/herald/e2etest/lab"
	"heraldlb.io/herald/e2etest/wait"
)

const nodes = install.SuiteNodes

var (
	existing = flag.String("lab", "", "`name` of a lab without Herald that is up, to be used in place of a new one")
	options  = install.LabFlags()
)

var (
	suite   *install.Suite
	cluster *lab.Lab
	kube    kubernetes.Interface
	root    string // of the checkout
)

func defaultManifest() string { return filepath.Join(root, "manifests", "herald.yaml") }

func steeringManifest() string { return filepath.Join(root, "manifests", "herald-steering.yaml") }

// buildHeraldctl builds heraldctl once for all tests, and returns its path.
var buildHeraldctl = sync.OnceValues(func() (string, error) { return suite.Program(context.Background(), "./heraldctl") })

func TestMain(m *testing.M) {
	install.Main(m, install.SuiteOptions{Name: "life", Existing: existing, Lab: options, Prepare: func(ctx context.Context, s *install.Suite) error {
		suite, cluster, kube, root = s, s.Lab, s.Kube, s.Root
		return serveIn(ctx, "default")
	}})
}

// serveIn has a pod of the test application on each node. Slow answers on a busy machine do not make it unready: its node would lose the
// addresses of Services with externalTrafficPolicy Local.
func serveIn(ctx context.Context, namespace string) error {
	if err := cluster.Apply(ctx, app.Deployment{Namespace: namespace, Replicas: nodes, ReadinessFailures: 10}.Manifest()); err != nil {
		return err
	}
	return wait.Until(ctx, func() error { return install.DeploymentReady(ctx, kube, namespace, "testapp") })
}
