package main

import (
	"os/exec"
	"path/filepath"
	"testing"

	"heraldlb.io/herald/e2etest/install"
	"heraldlb.io/herald/e2etest/nettest"
)

// The demo checks each of its steps. The test needs `make build`.
func TestDemoRunsToItsEnd(t *testing.T) {
	nettest.NeedNamespaces(t)
	if testing.Short() {
		t.Skip("runs a cluster: left out with -short")
	}
	root, err := install.Root()
	if err != nil {
		t.Fatal(err)
	}
	name := install.LabName("e2e-demo")
	for _, args := range [][]string{{"demo", "--name", name}, {"lab", "--name", name, "down"}} {
		cmd := exec.Command(filepath.Join(root, "bin", args[0]), args[1:]...)
		cmd.Dir, cmd.Stdout, cmd.Stderr = root, t.Output(), t.Output()
		if err := cmd.Run(); err != nil {
			t.Errorf("%v: %v", cmd, err)
		}
	}
}
