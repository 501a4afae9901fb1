// Package networks tests Herald's speakers on hosts with one network for the cluster and one for clients, while links,
// switches and processes fail. A client continuously queries which host has each address.
//
// Most tests run without a cluster: the speakers are processes, and the API server is in memory and contains only what
// the test created. Such a scene starts within seconds, and many run at a time. Tests of connections need a cluster and
// the build tag long.
package networks

import (
	"context"
	"flag"
	"fmt"
	"os"
	"sync"
	"testing"
	"time"

	"heraldlb.io/herald/e2etest/install"
	"heraldlb.io/herald/e2etest/lab"
)

var (
	// lasts is also how long tests wait for effects after the end of a fault.
	lasts  = flag.Duration("lasts", 3*time.Second, "how long each fault lasts")
	idle   = flag.Duration("idle", 0, "for how long idle programs are measured; 0 measures nothing")
	rounds = flag.Int("rounds", 20, "how often each link and switch of a cluster fails")
)

// suite contains the path of the checkout, and a directory for files that is removed after the tests.
var suite install.Suite

// program and controllerProgram are the speaker and the controller of this checkout.
var program, controllerProgram = build("./speaker"), build("./controller")

func build(pkg string) func() (string, error) {
	return sync.OnceValues(func() (string, error) { return suite.Program(context.Background(), pkg) })
}

func TestMain(m *testing.M) {
	lab.Main()
	flag.Parse()
	if testing.Short() {
		fmt.Println("skipped: these tests take minutes, so -short leaves them out")
		return
	}
	code, err := run(m)
	if err != nil {
		fmt.Fprintln(os.Stderr, "error:", err)
		code = 1
	}
	os.Exit(code)
}

func run(m *testing.M) (code int, err error) {
	remove, err := suite.Begin("networks")
	if err != nil {
		return 1, err
	}
	defer remove()
	return m.Run(), nil
}
