// Package migration migrates a cluster with many kinds of Services from MetalLB to Herald, with the steps in docs/migration.md.
// Meanwhile, clients use the Services. The test checks only what clients, the network and the API show.
package migration

import (
	"bytes"
	"context"
	"errors"
	"os/exec"
	"testing"
	"time"

	"k8s.io/client-go/kubernetes"

	"heraldlb.io/herald/e2etest/install"
	"heraldlb.io/herald/e2etest/lab"
	"heraldlb.io/herald/e2etest/metallb"
	"heraldlb.io/herald/e2etest/wait"
)

const nodes = install.SuiteNodes

// The cluster of this run, which starts with MetalLB.
var (
	cluster   *lab.Lab
	kube      kubernetes.Interface
	root      string // of the checkout
	heraldctl string // path of the program
)

func TestMain(m *testing.M) {
	var manifest []byte
	install.Main(m, install.SuiteOptions{
		Name:    "migration",
		Timeout: 40 * time.Minute, // the first run builds MetalLB
		Images: func(ctx context.Context, s *install.Suite) (archives []string, err error) {
			archives, manifest, err = metallb.Build(ctx, s.Dir)
			return archives, err
		},
		Prepare: func(ctx context.Context, s *install.Suite) (err error) {
			cluster, kube, root = s.Lab, s.Kube, s.Root
			if heraldctl, err = s.Program(ctx, "./heraldctl"); err != nil {
				return err
			}
			for _, objects := range [][]byte{manifest, []byte(metalLBObjects)} {
				if err := cluster.Apply(ctx, objects); err != nil {
					return err
				}
			}
			if err := s.App(ctx); err != nil {
				return err
			}
			return wait.Until(ctx, func() error { return install.DeploymentReady(ctx, kube, metalLBNamespace, "controller") })
		},
	})
}

const metalLBNamespace = "metallb-system"

// ctl runs heraldctl and returns its standard output. It fails the test if the exit code is another one.
func ctl(t *testing.T, code int, args ...string) string {
	t.Helper()
	cmd := cluster.Command(t.Context(), lab.CP, heraldctl, append([]string{"--kubeconfig", cluster.Kubeconfig()}, args...)...)
	var out, errs bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &errs
	err := cmd.Run()
	var failed *exec.ExitError
	if err != nil && !errors.As(err, &failed) || cmd.ProcessState.ExitCode() != code {
		t.Fatalf("heraldctl %v: %v, want exit %d:\n%s%s", args, err, code, &out, &errs)
	}
	if len(args) > 0 && args[0] == "migrate" {
		t.Logf("messages of heraldctl %v:\n%s", args, &errs)
	}
	return out.String()
}

// kubectl runs kubectl and returns its output. It fails the test if kubectl fails.
func kubectl(t *testing.T, args ...string) string {
	t.Helper()
	out, err := cluster.Kubectl(t.Context(), args...)
	if err != nil {
		t.Fatal(err)
	}
	return string(out)
}
