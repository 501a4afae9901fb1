package nettest

import (
	"bytes"
	"cmp"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sync/errgroup"
)

// Main is a TestMain that runs each test on a node of its own, as many at a time as -parallel allows. The tested code uses
// the interfaces and ports of its process, and tests must not use the machine's. First, prepare installs what the tests
// need; it may be nil. Without root, the tests run on the machine, and NewHost skips them.
func Main(m *testing.M, prepare func()) {
	if !Needed() {
		os.Exit(m.Run())
	}
	flag.Parse()
	if prepare != nil {
		prepare()
	}
	var listed bytes.Buffer
	code := run(&listed, "-test.list="+cmp.Or(given("run"), "."))
	tests := slices.DeleteFunc(strings.Fields(listed.String()), leftOut)
	// Profiles, subtests, benchmarks and fuzz targets require a single process.
	if code != 0 || len(tests) < 2 || strings.ContainsAny(given("run"), "/") || given("coverprofile")+given("bench")+given("fuzz")+given("list") != "" {
		os.Exit(run(os.Stdout, os.Args[1:]...))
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
	atOnce, _ := strconv.Atoi(given("parallel")) // the flag is a number
	all.SetLimit(max(atOnce, 1))
	var logs []string
	for _, test := range tests {
		args := append(slices.Clone(os.Args[1:]), "-test.run=^"+test+"$") // the last value of a flag counts
		if file := given("testlogfile"); file != "" {
			logs = append(logs, file+test)
			args = append(args, "-test.testlogfile="+file+test)
		}
		all.Go(func() error {
			var output bytes.Buffer
			code := run(&output, args...)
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

// run runs this program with other arguments on a new node, and returns its exit code. The tests of a node run
// one at a time, because they share its interfaces, routes and ports.
func run(out io.Writer, args ...string) int {
	runtime.LockOSThread() // Pdeathsig is sent when the thread that started the child ends
	cmd := exec.Command("/proc/self/exe", append(slices.Clip(args), "-test.parallel=1")...)
	cmd.Env = append(os.Environ(), onNode+"=1")
	cmd.Stdin, cmd.Stdout, cmd.Stderr = os.Stdin, out, out
	// The tests are the first process of a PID namespace, so everything that they start ends with them. Linux gives each
	// session its share of the processors. In the session of other tests, a router may wait for a second.
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Setsid:       true,
		Cloneflags:   syscall.CLONE_NEWNET | syscall.CLONE_NEWPID,
		Unshareflags: syscall.CLONE_NEWNS,
		Pdeathsig:    syscall.SIGKILL,
	}
	if err := cmd.Run(); err != nil && cmd.ProcessState == nil {
		fmt.Fprintln(out, "run the tests in a network namespace:", err)
		return 1
	}
	return cmd.ProcessState.ExitCode()
}
