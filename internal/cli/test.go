package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"heraldlb.io/herald/internal/cli/report"
	"heraldlb.io/herald/internal/planner/owner"
)

func (a *app) test() *cobra.Command {
	var timeout time.Duration
	cmd := a.printable(&cobra.Command{
		Use:   "test [[NAMESPACE/]NAME | IP]...",
		Short: "Check Services from each node, and show who reaches them",
		Long: `Check Services from each node as a client on its network would, and show which nodes reach them.
Without arguments, all Services are checked. Use it after an installation, an upgrade, or a change of firewalls.

Each node asks for the address by ARP or NDP, and begins TCP connections, which no application notices. It checks about
ten addresses per second. With many addresses, only failures are listed, unless you add -o wide.

The request is the annotation ` + owner.AnnotationTest + ` on the Nodes. It is removed at the end.
Exits with 3 if a node does not reach a Service, or if a Service is not announced.`,
		Example:           "heraldctl test web",
		Args:              cobra.ArbitraryArgs,
		ValidArgsFunction: a.complete(serviceNames),
		RunE: func(cmd *cobra.Command, args []string) error {
			if cmd.Flags().Changed("timeout") && (timeout < time.Second || timeout > maxMove) {
				return usageError{fmt.Errorf("--timeout=%s: must be from 1s to %s", timeout, maxMove)}
			}
			return tryAddresses(cmd.Context(), a, args, timeout)
		},
	}, formatWide)
	a.namespaced(cmd)
	cmd.Flags().DurationVar(&timeout, "timeout", 0,
		fmt.Sprintf("how long to wait for the nodes. Default: until no result has arrived for %s", testPatience))
	return cmd
}

// tested are the parts of the cluster that show results.
var tested = want{needed: []part{services, nodes, speakers, announcementSlices}}

func tryAddresses(ctx context.Context, a *app, args []string, timeout time.Duration) error {
	s, client, err := a.snapshot(ctx, tested)
	if err != nil {
		return err
	}
	var addrs []netip.Addr
	var waiting []report.Trial
	if len(args) == 0 {
		addrs, waiting = report.AddressesOf(a.inNamespace(s), "")
	}
	for _, arg := range args {
		names, err := a.meanings(arg, s)
		if err != nil {
			return err
		}
		for _, name := range names {
			has, waits := report.AddressesOf(s, name)
			addrs, waiting = append(addrs, has...), append(waiting, waits...)
		}
	}
	if len(addrs) == 0 {
		return errors.New("none of these Services has an address: see heraldctl status")
	}
	slices.SortFunc(addrs, netip.Addr.Compare)
	addrs = slices.Compact(addrs)
	on, requested := report.Testers(s), ""
	run := testRun{now: a.Now, progress: a.Err, timeout: timeout}
	run.request = func(ctx context.Context, m owner.Move) error {
		requested = m.String()
		return requestTest(ctx, client, on, requested)
	}
	run.read = func(ctx context.Context) (*report.Snapshot, error) {
		s, _, err := a.snapshot(ctx, tested)
		return s, err
	}
	defer func() { endTest(context.WithoutCancel(ctx), a, client, on, requested) }()
	results, err := run.try(ctx, addrs)
	if err != nil {
		return err
	}
	results = append(waiting, results...) // failures are first
	brief := len(addrs) > manyAddresses && a.format != formatWide
	if err := a.print(results, func(w io.Writer) { printTrials(a, w, results, brief) }); err != nil {
		return err
	}
	return attention(slices.ContainsFunc(results, report.Trial.Failed))
}

// printTrials prints all results. If brief is true, it prints the failures, and counts the rest.
func printTrials(a *app, w io.Writer, results []report.Trial, brief bool) {
	if !brief {
		a.table(w, report.TrialTable(results), "No node has checked anything.")
		return
	}
	if failures := report.TrialFailures(results); len(failures) > 0 {
		a.table(w, report.TrialTable(failures), "")
		fmt.Fprintln(w)
	}
	a.table(w, report.TrialSummary(results), "No node has checked anything.")
	fmt.Fprintln(w, "\nAdd -o wide to list all addresses.")
}

// requestTest annotates nodes at the same time, because all of them are to begin together. It finishes even if ctx
// ends, so that all nodes have the value that endTest removes.
func requestTest(ctx context.Context, client *apiClient, nodes []string, value string) error {
	group, ctx := errgroup.WithContext(context.WithoutCancel(ctx))
	group.SetLimit(10)
	for _, node := range nodes {
		group.Go(func() error { return annotate(ctx, client, node, owner.AnnotationTest, value) })
	}
	return group.Wait()
}

func endTest(ctx context.Context, a *app, client *apiClient, nodes []string, value string) {
	for _, node := range nodes {
		if err := endRequest(ctx, client, node, owner.AnnotationTest, value); err != nil {
			fmt.Fprintf(a.Err, "could not remove the annotation %s of Node %s, which expires by itself: %v\n", owner.AnnotationTest, node, err)
		}
	}
}
