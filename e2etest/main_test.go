// Package e2etest tests Herald on a cluster, installed from the manifest for users. Its tests check only what clients, the
// network and the API show.
//
// The tests share one cluster and run one after the other, in the order of the files. Each restores the cluster at its end.
// They need root, and are skipped without it. Most need no containers and can run on a light lab, with the flag -light.
// `make e2e` runs three parts of them, each on its own cluster: see the flag -part.
package e2etest

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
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

// onContainers contains the tests that need a lab with containers, and what a light lab lacks for them.
var onContainers = map[string]string{
	"TestPoolInUseIsNotDeleted":              "admission policies",
	"TestEditTakesNoPortFromSSH":             "admission policies",
	"TestSpeakerWritesOnlyItsOwnObjects":     "admission policies",
	"TestTokenPermissions":                   "permissions",
	"TestPermissionsMatchRequests":           "permissions, and an audit log",
	"TestHeraldctl":                          "permissions",
	"TestGoldenOutput":                       "CustomResourceDefinitions of other products",
	"TestMetricsRequirePermission":           "TokenReviews",
	"TestSamplesAreAccepted":                 "schema validation",
	"TestUnknownFieldIsRejected":             "schema validation",
	"TestAddressesSurviveControllerFailures": "an API server that can be killed during a write",
}

var part = flag.String("part", "", "run one part of the tests: containers, on a cluster like k3s', or light or timers, on a light lab")

// withTimers contains tests that mostly wait for timers. Their cluster is idle, so it can run beside the others.
var withTimers = []string{
	"TestNodeProblems",
	"TestPodsAreReadyAfterReconnect",
	"TestPodsAreReadyAgainAfterAnOutageOfTheAPIServer",
	"TestServicesFollowTheProvidersPrefix",
	"TestSteeringStepsBack",
}

// withContainers contains tests that belong to the part with containers although they can run on a light lab. They restart
// pods, which a kubelet does there.
var withContainers = []string{
	"TestConfigMapReplacesCRDs",
	"TestDrainMovesAddresses",
	"TestPodsOfDeadNodeLeaveServices",
	"TestTakeoverWithoutAPIServer",
}

func TestMain(m *testing.M) {
	lab.Main()
	flag.Parse()
	tests := slices.Sorted(maps.Keys(onContainers)) // not on a light lab
	switch *part {
	case "":
	case "containers":
		flag.Set("test.run", pattern(append(tests, withContainers...)))
		options.Network, options.ProxyMode = cmp.Or(options.Network, lab.Flannel), cmp.Or(options.ProxyMode, "iptables") // as k3s
	case "light":
		*light = true
		tests = slices.Concat(tests, withContainers, withTimers)
	case "timers":
		*light = true
		flag.Set("test.run", pattern(withTimers))
	default:
		fmt.Fprintf(os.Stderr, "-part=%s: want containers, light or timers\n", *part)
		os.Exit(2)
	}
	if *light {
		flag.Set("test.skip", pattern(tests))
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

// pattern returns a pattern for -run and -skip that matches exactly these tests.
func pattern(names []string) string { return "^(" + strings.Join(names, "|") + ")$" }
