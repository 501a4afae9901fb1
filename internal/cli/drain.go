package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"heraldlb.io/herald/internal/cli/report"
	"heraldlb.io/herald/internal/planner/owner"
	"heraldlb.io/herald/internal/text"
)

func (a *app) drain() *cobra.Command {
	var undo, wait, ignoreConnections, resetConnections bool
	var timeout time.Duration
	cmd := &cobra.Command{
		Use:   "drain NODE",
		Short: "Move all addresses of a node to other nodes, or undo the drain",
		Long: `Move all addresses of a node to other nodes. The new node announces an address before the drained one stops, and routers switch to
other nodes before the drained one withdraws its routes. Addresses that no other node can announce stay.

The node gets the annotation ` + owner.AnnotationDrain + ` and receives no addresses while another node can announce them.
Its pods and schedulability do not change: use kubectl drain for these. --undo removes the annotation. The node then announces its routes
again, but addresses that moved by ARP and NDP do not return by themselves.

With steering, TCP connections and UDP sessions stay on the node until they end. A UDP session counts until it has been silent for
30 seconds. The command warns of each Service whose UDP sessions, SCTP associations or session affinity it breaks, and drains the
node anyway.`,
		Example:           "heraldctl drain n2 --wait",
		Args:              takes("the name of one Node", 1, 1),
		ValidArgsFunction: completeOne(a, nodeNames),
		RunE: func(cmd *cobra.Command, args []string) error {
			if resetConnections && (undo || ignoreConnections) {
				return usageError{errors.New("--reset-connections cannot be combined with --undo or --ignore-connections")}
			}
			wait = wait || resetConnections
			if undo && wait {
				return usageError{errors.New("--undo and --wait are mutually exclusive: addresses that moved do not return by themselves")}
			}
			if ignoreConnections && !wait {
				return usageError{errors.New("--ignore-connections says what --wait waits for: add --wait")}
			}
			client, _, err := a.client()
			if wait { // fail before the drain if the announcements cannot be read
				_, _, err = a.snapshot(cmd.Context(), want{needed: []part{announcementSlices}})
			}
			if err != nil {
				return err
			}
			var value any = "true"
			if undo {
				value = nil
			}
			d := drain{a, args[0]}
			d.warn(cmd.Context(), undo)
			if err := annotate(cmd.Context(), client, args[0], owner.AnnotationDrain, value); err != nil {
				return err
			}
			if undo {
				_, err := fmt.Fprintf(a.Out, "node %s can announce addresses again\n", args[0])
				return err
			}
			if !wait {
				_, err := fmt.Fprintf(a.Out, "node %s is draining: see heraldctl announcements --node %[1]s\n", args[0])
				return err
			}
			left, err := d.wait(cmd.Context(), timeout, ignoreConnections)
			if err != nil {
				return err
			}
			if resetConnections && len(left.announcements) == 0 && left.connections > 0 {
				return d.resetConnections(cmd.Context(), left.connections)
			}
			return d.report(timeout, left)
		},
	}
	cmd.Flags().BoolVar(&undo, "undo", false, "end the drain")
	cmd.Flags().BoolVar(&wait, "wait", false, "wait until the node no longer announces any address and, with steering, serves no TCP connection or UDP session; exits with 3 if some are left after --timeout")
	cmd.Flags().BoolVar(&ignoreConnections, "ignore-connections", false, "with --wait, wait only until the addresses have moved")
	cmd.Flags().BoolVar(&resetConnections, "reset-connections", false,
		"like --wait, but reset the TCP connections that are left after --timeout, and let other nodes serve the UDP sessions")
	cmd.Flags().DurationVar(&timeout, "timeout", time.Minute, "how long to wait with --wait")
	return cmd
}

// drain follows the drain of a node.
type drain struct {
	*app
	node string
}

// warn prints the traffic that the drain, or its end, will break. It never fails: a drain needs only the right to patch the Node.
func (d drain) warn(ctx context.Context, undo bool) {
	what, change := "the drain", report.Change{Drain: []string{d.node}}
	if undo {
		what, change = "the end of the drain", report.Change{Undrain: []string{d.node}}
	}
	s, _, err := d.snapshot(ctx, want{useful: predictable.needed})
	if err != nil {
		return
	}
	fragile := report.FragileServices(s)
	if len(fragile) == 0 {
		return
	}
	if why := report.Unpredictable(s); why != "" {
		fmt.Fprintf(d.Err, "warning: whether %s breaks UDP sessions, SCTP associations or session affinity of %s is %s\n",
			what, text.First(fragile, 3), why)
		return
	}
	d.warnOf(what, report.Simulate(s, change).Disruptions)
}

// remainder is what still depends on a draining node.
type remainder struct {
	announcements []report.Announcement
	connections   int
	known         bool // the reports are newer than the drain
}

func (r remainder) isEmpty() bool { return len(r.announcements) == 0 && r.known && r.connections == 0 }

// wait waits until no announcement directs traffic to a node. Unless they are ignored, it also waits until the
// connections that steering keeps there have ended.
func (d drain) wait(ctx context.Context, timeout time.Duration, ignoreConnections bool) (remainder, error) {
	left := remainder{known: true}
	_, err := poll(ctx, announcementPoll, timeout, func(ctx context.Context) (bool, error) {
		s, _, err := d.snapshot(ctx, want{needed: []part{announcementSlices}, useful: []part{speakers}})
		if err != nil {
			return false, err
		}
		all := report.Announcements(s, report.Filter{Node: d.node})
		left.announcements = slices.DeleteFunc(all, func(a report.Announcement) bool { return !a.Attracts() })
		// A speaker writes its announcements just after its status, so the poll that first sees the drain may miss them.
		wasKnown := left.known
		left.connections, left.known = connectionsLeft(s, d.node, ignoreConnections)
		return left.isEmpty() && wasKnown, nil
	})
	return left, err
}

// resetTimeout is how long a node may need to reset its connections, and to count them again.
const resetTimeout = time.Minute

// resetConnections asks a drained node to reset its connections, and waits until it has none.
func (d drain) resetConnections(ctx context.Context, connections int) error {
	client, _, err := d.client()
	if err != nil {
		return err
	}
	if err := annotate(ctx, client, d.node, owner.AnnotationDrain, owner.DrainAndReset); err != nil {
		return err
	}
	fmt.Fprintf(d.Out, "node %s still serves %s: resetting\n", d.node, report.Count(connections, "connection"))
	left, err := d.wait(ctx, resetTimeout, false)
	if err != nil {
		return err
	}
	if len(left.announcements) == 0 && left.connections > 0 {
		fmt.Fprintf(d.Out, "after %s, node %s has not reset %s: upgrade its speaker if it is older than heraldctl, "+
			"or read the log of its container steering\n", resetTimeout, d.node, report.Count(left.connections, "connection"))
		return errAttention
	}
	return d.report(resetTimeout, left)
}

// report prints what is left after a wait, and returns errAttention if there is anything.
func (d drain) report(timeout time.Duration, left remainder) error {
	if left.isEmpty() {
		_, err := fmt.Fprintf(d.Out, "node %s no longer announces any address\n", d.node)
		return err
	}
	if len(left.announcements) > 0 {
		fmt.Fprintf(d.Out, "after %s, node %s still announces %s, which no other node can announce:\n", timeout, d.node, report.Count(len(left.announcements), "address"))
		for _, l := range left.announcements {
			fmt.Fprintf(d.Out, "  %s of %s: heraldctl explain service %s\n", l.Address, l.Service, l.Service)
		}
		fmt.Fprintln(d.Out, "start a pod on another node, or let the advertisement select one")
	}
	if left.connections > 0 {
		fmt.Fprintf(d.Out, "after %s, node %s still serves %s: they break if the node is stopped. "+
			"To wait for longer, use --timeout; to wait only for the addresses, use --ignore-connections; "+
			"to end them, use --reset-connections\n",
			timeout, d.node, report.Count(left.connections, "connection"))
	}
	if !left.known {
		fmt.Fprintf(d.Out, "after %s, the speaker on node %s has not reported that the node is draining: see heraldctl speakers\n", timeout, d.node)
	}
	return errAttention
}

// connectionsLeft returns the number of connections that a draining node still serves, or 0 if they are ignored. known is false
// until its speaker reports the drain. Until then, it may not have reported its newest addresses either.
func connectionsLeft(s *report.Snapshot, node string, ignore bool) (n int, known bool) {
	for _, sp := range report.Speakers(s) {
		if sp.Node != node || sp.State != report.SpeakerReady {
			continue
		}
		if ignore {
			return 0, sp.Draining || sp.Features == nil // a speaker that is too old for features may never report a drain
		}
		return int(sp.Connections), sp.Draining
	}
	return 0, true // no speaker reports them
}
