// Package situations causes common user problems on a real cluster, one per script in testdata. Each script checks that Herald
// reports the problem and its solution: in a condition, an event, a metric or alert, and in the output of heraldctl. It then
// follows that advice, changes nothing else, and sees the report end. Package page renders
// docs/troubleshooting.md from the scripts, except from those about rare problems.
//
// All scripts share one cluster. Most run in parallel, and name their objects after themselves. The others follow one by one,
// because they affect the whole cluster, and need the build tag long. Each script restores the cluster at its end.
package situations

import (
	"context"
	"flag"
	"testing"

	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"

	"heraldlb.io/herald/e2etest/install"
	"heraldlb.io/herald/e2etest/lab"
)

const nodes = install.SuiteNodes

var existing = flag.String("lab", "", "`name` of a running lab with Herald, to use instead of a new one")

// The cluster of this run. It has Herald, a pool of LAN addresses, and a pod of the test application on every node.
var (
	cluster   *lab.Lab
	kube      kubernetes.Interface
	objects   dynamic.Interface
	heraldctl string // path of the program
	root      string // of the checkout
)

func TestMain(m *testing.M) {
	install.Main(m, install.SuiteOptions{Name: "situations", Existing: existing, Prepare: func(ctx context.Context, s *install.Suite) (err error) {
		cluster, kube, root = s.Lab, s.Kube, s.Root
		cfg, err := cluster.RESTConfig()
		if err != nil {
			return err
		}
		if objects, err = dynamic.NewForConfig(cfg); err != nil {
			return err
		}
		if heraldctl, err = s.Program(ctx, "./heraldctl"); err != nil {
			return err
		}
		return s.Everything(ctx, "HERALD_RESTART_GRACE=10s") // scripts that stop a speaker wait until it is over
	}})
}
