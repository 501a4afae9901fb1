package install

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"k8s.io/client-go/kubernetes"

	"heraldlb.io/herald/e2etest/app"
	"heraldlb.io/herald/e2etest/lab"
	"heraldlb.io/herald/e2etest/wait"
)

// SuiteNodes is the number of nodes in the cluster of a suite.
const SuiteNodes = 3

// Suite is one cluster that the tests of a package share.
type Suite struct {
	Root string // of the checkout
	Dir  string // for files, deleted after the tests
	Lab  *lab.Lab
	Kube kubernetes.Interface
}

// SuiteOptions describes the cluster of a suite.
type SuiteOptions struct {
	// Name is the prefix of the lab's name. HERALD_LAB in the environment replaces the whole name.
	Name string
	// Existing is the name of a running lab to use instead of a new one. It keeps running. Nil and "" mean a new lab.
	Existing *string
	// Lab describes a new lab. Up sets the name, the number of nodes and the images. Nil means the defaults.
	Lab *lab.Options
	// Images returns archives of images for the nodes, in addition to Herald's; nil for none.
	Images func(context.Context, *Suite) ([]string, error)
	// Prepare installs in the cluster what all tests need.
	Prepare func(context.Context, *Suite) error
	// Timeout limits everything before the tests. The default is 10 minutes.
	Timeout time.Duration
}

// LabFlags adds flags that select the cluster of a suite, and returns the options that they set.
func LabFlags() *lab.Options {
	o := &lab.Options{}
	flag.StringVar(&o.Kubernetes, "kubernetes", "", "version of Kubernetes, such as 1.37")
	flag.StringVar(&o.Network, "network", "", "what connects the pods of different nodes: static, flannel, flannel-host-gw or kube-router (default static)")
	flag.StringVar(&o.ProxyMode, "proxy-mode", "", "mode of kube-proxy: nftables, iptables or ipvs (default nftables)")
	return o
}

// Main implements TestMain of a suite. It starts the cluster, runs the tests and stops the cluster. With -short or without root,
// it skips all tests.
func Main(m *testing.M, o SuiteOptions) {
	needLabs()
	code, err := o.run(m)
	if err != nil {
		fmt.Fprintln(os.Stderr, "error:", err)
		code = 1
	}
	os.Exit(code)
}

// OwnMain implements TestMain for tests that each start a lab with Own. It skips them like Main. Otherwise, it first
// calls prepare.
func OwnMain(m *testing.M, prepare ...func()) {
	needLabs()
	for _, f := range prepare {
		f()
	}
	os.Unsetenv("HERALD_LAB") // each lab needs a name of its own
	os.Exit(m.Run())
}

// needLabs ends the process if its tests cannot start labs.
func needLabs() {
	lab.Main()
	flag.Parse()
	if testing.Short() || os.Getuid() != 0 {
		fmt.Println("skipped: these tests run clusters in namespaces, which needs root and no -short")
		os.Exit(0)
	}
}

func (o SuiteOptions) run(m *testing.M) (code int, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), cmp.Or(o.Timeout, 10*time.Minute))
	defer cancel()
	s := &Suite{}
	remove, err := s.Begin(o.Name)
	if err != nil {
		return 1, err
	}
	defer remove()
	var more []string
	if o.Images != nil {
		if more, err = o.Images(ctx, s); err != nil {
			return 1, err
		}
	}
	var options lab.Options
	if o.Lab != nil {
		options = *o.Lab
	}
	if o.Existing != nil && *o.Existing != "" {
		s.Lab, err = lab.Open(*o.Existing)
	} else if s.Lab, err = Up(ctx, s.Root, o.Name, options, more...); err == nil {
		defer func() { err = errors.Join(err, s.Lab.Down(context.WithoutCancel(ctx))) }()
	}
	if err != nil {
		return 1, err
	}
	cfg, err := s.Lab.RESTConfig()
	if err != nil {
		return 1, err
	}
	if s.Kube, err = kubernetes.NewForConfig(cfg); err != nil {
		return 1, err
	}
	if err := o.Prepare(ctx, s); err != nil {
		return 1, err
	}
	return m.Run(), nil
}

// Begin sets Root, and makes Dir. The directory is also removed if this process is interrupted.
func (s *Suite) Begin(name string) (remove func(), err error) {
	if s.Root, err = Root(); err != nil {
		return nil, err
	}
	if s.Dir, err = os.MkdirTemp("", "herald-"+name+"-"); err != nil {
		return nil, err
	}
	interrupted := make(chan os.Signal, 1)
	signal.Notify(interrupted, os.Interrupt, syscall.SIGTERM)
	go func() {
		<-interrupted
		os.RemoveAll(s.Dir)
		os.Exit(130) // labs and hosts of tests end with this process
	}()
	return func() { os.RemoveAll(s.Dir) }, nil
}

// Up starts a lab that ends with this process. Its nodes have Herald's images and those in more archives. It sets the name
// and the images in the options, and adds to their programs. The default is SuiteNodes nodes, and progress on the standard output.
func Up(ctx context.Context, root, name string, o lab.Options, more ...string) (*lab.Lab, error) {
	if o.Light {
		programs := Programs(root)
		maps.Copy(programs, o.Programs)
		o.Programs = programs
	} else {
		images, err := Images(root)
		if err != nil {
			return nil, err
		}
		o.Images = append(images, more...)
	}
	o.Name, o.Nodes, o.Owned, o.Out = LabName(name), cmp.Or(o.Nodes, SuiteNodes), true, cmp.Or[io.Writer](o.Out, os.Stdout)
	return lab.Up(ctx, o)
}

// Own starts a lab like Up for a single test, which stops it at its end.
func Own(t testing.TB, root, name string, o lab.Options, more ...string) *Suite {
	t.Helper()
	l, err := Up(t.Context(), root, name, o, more...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := l.Down(context.Background()); err != nil {
			t.Error(err)
		}
	})
	config, err := l.RESTConfig()
	if err != nil {
		t.Fatal(err)
	}
	kube, err := kubernetes.NewForConfig(config)
	if err != nil {
		t.Fatal(err)
	}
	return &Suite{Root: root, Lab: l, Kube: kube}
}

// LogIfFailed makes a test that fails log the ends of the logs of Herald's pods on a light lab. They are removed with the lab.
func (s *Suite) LogIfFailed(t testing.TB) {
	const lines = 100
	t.Cleanup(func() {
		if !t.Failed() {
			return
		}
		files, _ := filepath.Glob(filepath.Join(filepath.Dir(s.Lab.Logs("supervisor")), "pod-"+Namespace+"-*")) // the pattern is valid
		for _, file := range files {
			text, err := os.ReadFile(file)
			all := strings.SplitAfter(string(text), "\n")
			all = slices.DeleteFunc(all, func(line string) bool { return strings.Contains(line, " from=client-go ") }) // one for each watch
			t.Logf("the end of %s (%v):\n%s", filepath.Base(file), err, strings.Join(all[max(0, len(all)-lines):], ""))
		}
	})
}

// LabName returns the value of HERALD_LAB. If it is empty, it returns the prefix with a random number.
func LabName(prefix string) string {
	if name := os.Getenv("HERALD_LAB"); name != "" {
		return name
	}
	return fmt.Sprintf("%s-%06x", prefix, rand.Uint32N(1<<24))
}

// Program builds a program of the checkout for this machine in Dir, and returns its path. If HERALD_BIN is set, it
// names a directory with programs that are built already, so that no compiler runs beside other tests.
func (s *Suite) Program(ctx context.Context, pkg string) (string, error) {
	if built := os.Getenv("HERALD_BIN"); built != "" {
		return exec.LookPath(filepath.Join(built, filepath.Base(pkg)))
	}
	path := filepath.Join(s.Dir, filepath.Base(pkg))
	build := exec.CommandContext(ctx, "go", "build", "-ldflags=-s -w", "-o", path, pkg)
	build.Dir = s.Root
	if out, err := build.CombinedOutput(); err != nil {
		return "", fmt.Errorf("%v: %w: %s", build, err, out)
	}
	return path, nil
}

// Everything installs Herald with environment variables for its speakers, the sample pool of LAN addresses, and the test
// application.
func (s *Suite) Everything(ctx context.Context, env ...string) error {
	if err := Herald(ctx, s.Lab, s.Kube, s.Root, env...); err != nil {
		return err
	}
	sample, err := os.ReadFile(filepath.Join(s.Root, "config", "samples", "pool.yaml"))
	if err != nil {
		return err
	}
	if err := s.Lab.Apply(ctx, sample); err != nil {
		return err
	}
	return s.App(ctx)
}

// App installs the test application with a pod on every node.
func (s *Suite) App(ctx context.Context) error {
	if err := s.Lab.Apply(ctx, app.Deployment{Replicas: SuiteNodes}.Manifest()); err != nil {
		return err
	}
	return wait.Until(ctx, func() error { return DeploymentReady(ctx, s.Kube, "default", "testapp") })
}

// LogKubectl logs the output of kubectl to explain a failure, also in a cleanup. Requests have a timeout, because one for
// the log of a pod on a dead node can hang for many minutes.
func (s *Suite) LogKubectl(t testing.TB, args ...string) {
	t.Helper()
	out, err := s.Lab.Kubectl(context.Background(), append([]string{"--request-timeout=5s"}, args...)...)
	t.Logf("%s%v", out, err)
}
