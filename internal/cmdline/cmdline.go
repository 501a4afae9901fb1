// Package cmdline contains what all main packages need: flags that can also be environment variables, common flags, the
// version, and a context that ends with a signal.
//
// It must not contain logic of Herald itself.
package cmdline

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"runtime"
	"runtime/debug"
	"strings"
	"syscall"
)

// These are set at build time with -ldflags -X. registry is set only for releases.
var version, commit, registry string

// ManifestRevision counts the changes of Herald's manifests. Their pods have it as a label, and programs report it. So
// heraldctl can tell that a program is older than its manifest, although versions and tags have no order.
const ManifestRevision = 6

// Version returns the version of this build, or that of the module if `go install` built it, or "devel".
func Version() string {
	if version != "" {
		return version
	}
	if info, ok := debug.ReadBuildInfo(); ok {
		return versionOf(info)
	}
	return "devel"
}

func versionOf(info *debug.BuildInfo) string {
	if v := info.Main.Version; v != "" && v != "(devel)" {
		return v
	}
	return "devel"
}

// Image returns the name of another program's image, from the same release or checkout.
func Image(program string) string {
	if registry == "" {
		return "localhost/herald-" + program + ":dev"
	}
	return registry + "/herald-" + program + ":" + version
}

// Commit returns the git commit of this build, or "unknown".
func Commit() string {
	if commit != "" {
		return commit
	}
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, s := range info.Settings {
			if s.Key == "vcs.revision" {
				return s.Value
			}
		}
	}
	return "unknown"
}

// Set is the set of a program's flags. The flag --node-name can also be set with HERALD_NODE_NAME. The command line
// takes precedence.
type Set struct {
	*flag.FlagSet
	about string
}

// New returns an empty Set. about is one sentence that describes the program.
func New(program, about string) *Set {
	s := &Set{flag.NewFlagSet(program, flag.ContinueOnError), about}
	s.SetOutput(io.Discard) // Parse returns the errors
	s.Usage = func() {}
	return s
}

// Strings adds a flag for a comma-separated list.
func (s *Set) Strings(name string, value []string, help string) *[]string {
	l := list(value)
	s.Var(&l, name, help)
	return (*[]string)(&l)
}

type list []string

func (l *list) String() string { return strings.Join(*l, ",") }
func (l *list) Set(s string) error {
	*l = nil
	for item := range strings.SplitSeq(s, ",") {
		if item = strings.TrimSpace(item); item != "" {
			*l = append(*l, item)
		}
	}
	return nil
}

// Parse reads the flags from the environment and then from args. With --help or --version, it prints the text and exits
// with status 0. Errors name the flag or variable.
func (s *Set) Parse(args []string) error {
	showVersion := s.Bool("version", false, "print version, commit and Go version, and exit")
	var errs []error
	s.VisitAll(func(f *flag.Flag) {
		if value, ok := os.LookupEnv(envName(f.Name)); ok {
			if err := s.Set(f.Name, value); err != nil {
				errs = append(errs, fmt.Errorf("environment variable %s=%q: %w", envName(f.Name), value, err))
			}
		}
	})
	if err := s.FlagSet.Parse(args); errors.Is(err, flag.ErrHelp) {
		s.help(os.Stdout)
		os.Exit(0)
	} else if err != nil {
		errs = append(errs, fmt.Errorf("%w (see --help)", err))
	}
	if rest := s.Args(); len(rest) > 0 {
		errs = append(errs, fmt.Errorf("unexpected argument %q (see --help)", rest[0]))
	}
	if *showVersion {
		fmt.Printf("%s %s commit %s %s %s/%s\n", s.Name(), Version(), Commit(), runtime.Version(), runtime.GOOS, runtime.GOARCH)
		os.Exit(0)
	}
	return errors.Join(errs...)
}

func (s *Set) help(w io.Writer) {
	fmt.Fprintf(w, "%s\n\nUsage: %s [flags]\n\nEach flag can also be set by the environment variable shown beside it. The command line takes precedence.\n", s.about, s.Name())
	s.VisitAll(func(f *flag.Flag) {
		fmt.Fprintf(w, "\n  --%s  (%s", f.Name, envName(f.Name))
		if f.DefValue != "" {
			fmt.Fprintf(w, ", default %s", f.DefValue)
		}
		fmt.Fprintf(w, ")\n      %s\n", f.Usage)
	})
}

func envName(name string) string {
	return "HERALD_" + strings.ToUpper(strings.ReplaceAll(name, "-", "_"))
}

// Run calls main with a context that ends on SIGTERM or SIGINT. If main fails, Run exits with status 1. A second signal
// ends the process immediately.
func Run(main func(context.Context) error) {
	setGCPercent()
	setMemoryLimit()
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	context.AfterFunc(ctx, stop)
	if err := main(ctx); err != nil {
		fmt.Fprintln(os.Stderr, "error:", err)
		os.Exit(1)
	}
}
