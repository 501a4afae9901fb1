package e2etest

import (
	"cmp"
	"flag"
	"fmt"
	"testing"
	"time"

	"heraldlb.io/herald/e2etest/lab"
)

// The parts of the tests. Each has a lab of its own, so they can run at the same time.
const (
	lightPart      = "light"
	timersPart     = "timers"     // a light lab, whose tests mostly wait
	largePart      = "large"      // a light lab with nine nodes
	containersPart = "containers" // a cluster like that of k3s
	longPart       = "long"       // what needs the machine to itself; each measurement also needs a flag
)

const allParts = "light, timers, large, containers or long"

var part = flag.String("part", "", "run one part of the tests on its kind of lab: "+allParts)

// selectLab sets the flags of the lab for -part.
func selectLab() error {
	switch *part {
	case "", longPart:
	case lightPart, timersPart:
		*light = true
	case largePart:
		*light, *size = true, max(*size, 9)
	case containersPart:
		options.Network, options.ProxyMode = cmp.Or(options.Network, lab.Flannel), cmp.Or(options.ProxyMode, "iptables")
	default:
		return fmt.Errorf("-part=%s: want %s", *part, allParts)
	}
	return nil
}

// checkSpeed fails the test if something took longer than its limit, and the lab has the machine to itself. Beside other
// parts, a process can wait a second for a core, so the test must also assert the outcome.
func checkSpeed(t *testing.T, what string, took, limit time.Duration) {
	t.Helper()
	if alone := *part == "" || *part == longPart; alone && took > limit {
		t.Errorf("%s took %v, want at most %v", what, took, limit)
	}
}

// belongsTo skips a test while another part runs. A test that does not call it runs in all parts.
func belongsTo(t *testing.T, own string) {
	t.Helper()
	if *part != "" && *part != own {
		t.Skip("runs with -part=" + own)
	}
}

// needsContainers is belongsTo for a test that needs something that a light lab lacks.
func needsContainers(t *testing.T, lacks string) {
	t.Helper()
	belongsTo(t, containersPart)
	if *light {
		t.Skip("a light lab lacks " + lacks)
	}
}
