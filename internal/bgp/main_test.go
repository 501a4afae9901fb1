package bgp

import (
	"bytes"
	"cmp"
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sync/errgroup"

	"heraldlb.io/herald/e2etest/nettest"
	"heraldlb.io/herald/e2etest/parts"
)

// atOnce is the number of tests that run at the same time. They mostly wait.
const atOnce = 5

// TestMain runs each test on a node of its own, where it can use any interface name, subnet and port.
func TestMain(m *testing.M) {
	if !nettest.Needed() {
		os.Exit(m.Run())
	}
	flag.Parse()
	parts.FetchRouters(os.Stderr)
	var listed bytes.Buffer
	code := nettest.Run(&listed, "-test.list="+cmp.Or(given("run"), "."))
	tests := slices.DeleteFunc(strings.Fields(listed.String()), leftOut)
	// Profiles, subtests, benchmarks and fuzz targets require a single process.
	if code != 0 || len(tests) < 2 || strings.ContainsAny(given("run"), "/") || given("coverprofile")+given("bench")+given("fuzz")+given("list") != "" {
		os.Exit(nettest.Run(os.Stdout, os.Args[1:]...))
	}
	if err := runEach(tests); err != nil {
		fmt.Println(err)
		os.Exit(1)
	}
}

// given returns the value of one of go test's flags.
func given(name string) string { return flag.Lookup("test." + name).Value.String() }

// leftOut reports whether a listed name would not run. Its process would make go test report "no tests to run".
func leftOut(name string) bool {
	skipped, _ := regexp.MatchString(cmp.Or(given("skip"), "^$"), name) // the tests report an invalid pattern
	return skipped || strings.HasPrefix(name, "Benchmark")
}

// runEach runs each test on a new node, and prints its output when it has ended.
func runEach(tests []string) error {
	var all errgroup.Group
	all.SetLimit(atOnce)
	var logs []string
	for _, test := range tests {
		args := append(slices.Clone(os.Args[1:]), "-test.run=^"+test+"$") // the last value of a flag counts
		if file := given("testlogfile"); file != "" {
			logs = append(logs, file+test)
			args = append(args, "-test.testlogfile="+file+test)
		}
		all.Go(func() error {
			var output bytes.Buffer
			code := nettest.Run(&output, args...)
			fmt.Print(output.String())
			if code != 0 {
				return fmt.Errorf("%s ended with exit code %d", test, code)
			}
			return nil
		})
	}
	if err := all.Wait(); err != nil || len(logs) == 0 {
		return err
	}
	return mergeLogs(given("testlogfile"), logs)
}

// mergeLogs joins the lists of files that the tests have read. go test needs them to cache the result.
func mergeLogs(file string, logs []string) error {
	var merged []byte
	for i, log := range logs {
		part, err := os.ReadFile(log)
		if err != nil {
			return err
		}
		if i > 0 { // go test accepts only one header
			_, part, _ = bytes.Cut(part, []byte("\n"))
		}
		merged = append(merged, part...)
	}
	return os.WriteFile(file, merged, 0o666)
}
