// Package e2etest tests Herald on a cluster, installed from the manifest for users. Its tests check only what clients, the
// network and the API show.
//
// The tests share one cluster and run one after the other, in the order of the files. Each restores the cluster at its end.
// They need root, and are skipped without it. Most need no containers and can run on a light lab, with the flag -light.
// `make e2e` runs parts of them, each on its own cluster: see the flag -part.
package e2etest

import (
	"context"
	"flag"
	"fmt"
	"os"
	"testing"

	"k8s.io/client-go/kubernetes"

	"heraldlb.io/herald/e2etest/install"
	"heraldlb.io/herald/e2etest/lab"
)

// nodes is the number of nodes of the cluster. Most tests need the default.
var nodes = install.SuiteNodes

// manyNodes is how many nodes two cores run without delays of seconds.
const manyNodes = 30

// The cluster of this run. It has Herald, a pool of LAN addresses and three pods of the test application.
var (
	suite   *install.Suite
	cluster *lab.Lab
	kube    kubernetes.Interface
	root    string // of the checkout
)

var (
	options = install.LabFlags()
	size    = flag.Int("nodes", install.SuiteNodes, "number of nodes; most tests need the default")
	light   = flag.Bool("light", false, "run on a light lab, which starts within seconds, and skip the tests that need containers")
)

func TestMain(m *testing.M) {
	lab.Main()
	flag.Parse()
	if err := selectLab(); err != nil {
		fmt.Fprintln(os.Stderr, "error:", err)
		os.Exit(2)
	}
	nodes = *size
	options.Light, options.Nodes = *light, nodes
	install.Main(m, install.SuiteOptions{Name: "e2e", Lab: options, Prepare: func(ctx context.Context, s *install.Suite) error {
		suite, cluster, kube, root = s, s.Lab, s.Kube, s.Root
		return s.Everything(ctx, speakerEnv()...)
	}})
}

// speakerEnv returns the environment variables of speakers in a larger cluster. Fast detection would take pauses of a machine with that many of them for
// deaths.
func speakerEnv() []string {
	switch {
	case nodes <= install.SuiteNodes:
		return nil
	case nodes > manyNodes:
		return []string{"HERALD_FAILURE_DETECTION=wan", "GOGC=200"}
	}
	return []string{"HERALD_FAILURE_DETECTION=default", "GOGC=200"}
}
