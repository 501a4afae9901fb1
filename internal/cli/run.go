package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"heraldlb.io/herald/internal/cmdline"
)

// The exit codes of every command.
const (
	ExitOK        = 0
	ExitFailed    = 1 // the command failed
	ExitUsage     = 2 // invalid command line
	ExitAttention = 3 // the command succeeded, and found something that needs attention
)

// Env is the environment of a command.
type Env struct {
	Args     []string // including the program's name
	In       io.Reader
	Out, Err io.Writer
	Color    bool // Out is a terminal with colors
	Width    int  // columns of the terminal; 0 if Out is not a terminal
	Now      func() time.Time
	Dial     func(ctx context.Context, network, address string) (net.Conn, error) // to the API server; nil: the network
}

// errAttention results in ExitAttention. The command has already printed the details.
var errAttention = errors.New("something needs attention")

type usageError struct{ error }

// interruptGrace is the time that an interrupted command has to return. Commands that compute or read their input do not notice interrupts.
const interruptGrace = 2 * time.Second

func Run(ctx context.Context, env Env) int {
	code := make(chan int, 1)
	go func() { code <- execute(ctx, env) }()
	select {
	case c := <-code:
		return c
	case <-ctx.Done():
	}
	select {
	case c := <-code:
		return c
	case <-time.After(interruptGrace):
		fmt.Fprintln(env.Err, "error: interrupted")
		return ExitFailed
	}
}

func execute(ctx context.Context, env Env) int {
	root := newRoot(env)
	switch cmd, err := root.ExecuteContextC(ctx); {
	case err == nil:
		return ExitOK
	case errors.Is(err, errAttention):
		return ExitAttention
	case errors.As(err, &usageError{}):
		fmt.Fprintf(env.Err, "error: %s\nsee %s --help\n", paragraph(err), cmd.CommandPath())
		return ExitUsage
	default:
		fmt.Fprintln(env.Err, "error:", paragraph(err))
		return ExitFailed
	}
}

// paragraph returns the text of an error, whose lines after the first one are indented. The API server and files provide parts of it.
func paragraph(err error) string {
	lines := strings.Split(err.Error(), "\n")
	for i := range lines {
		lines[i] = oneLine(lines[i])
	}
	return strings.Join(lines, "\n  ")
}

// app contains what all commands share.
type app struct {
	Env
	connection
	format     string // of -o
	everywhere bool   // --all-namespaces
	watching   bool   // --watch
	last       []byte // with --watch: the last result, as JSON
}

func newRoot(env Env) *cobra.Command {
	a := &app{Env: env, connection: connection{dial: env.Dial}}
	root := &cobra.Command{
		Use:           "heraldctl",
		Short:         "Inspect and operate Herald, the load balancer for clusters without a cloud",
		Version:       cmdline.Version(),
		SilenceUsage:  true,
		SilenceErrors: true,
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 {
				return usageError{fmt.Errorf("unknown command %q%s", args[0], didYouMean(cmd.SuggestionsFor(args[0])))}
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	root.SuggestionsMinimumDistance = 2
	program, args := filepath.Base(env.Args[0]), env.Args[1:]
	if strings.HasPrefix(program, "kubectl") {
		root.Annotations = map[string]string{cobra.CommandDisplayNameAnnotation: "kubectl herald"}
	}
	if strings.HasPrefix(program, "kubectl_complete") { // kubectl runs this program for the shell completion of plugins
		args = append([]string{cobra.ShellCompRequestCmd}, args...)
	}
	root.SetArgs(args)
	root.SetIn(env.In)
	root.SetOut(env.Out)
	root.SetErr(env.Err)
	root.SetFlagErrorFunc(func(_ *cobra.Command, err error) error { return usageError{err} })
	a.connection.flags(root.PersistentFlags())
	root.AddCommand(a.status(), a.test(), a.explain(), a.pools(), a.speakers(), a.peers(), a.announcements(), a.events(), a.validate(), a.migrate(), a.observe(), a.simulate(), a.drain(), a.move(), a.doctor(), a.bundle(), a.cleanup(), a.ui(), a.controlPlane(), a.version())
	completeFlag(a, root, "namespace", namespaceNames)
	root.AddCommand(options())
	setHelp(root)
	return root
}

// takes returns a check of the number of arguments. Unlike cobra's checks, it returns a usageError that describes the arguments.
func takes(what string, least, most int) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) < least || len(args) > most {
			if what == "" {
				return usageError{fmt.Errorf("%s takes no arguments", cmd.CommandPath())}
			}
			return usageError{fmt.Errorf("%s takes %s", cmd.CommandPath(), what)}
		}
		return nil
	}
}
