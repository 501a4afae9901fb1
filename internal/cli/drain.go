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
)

func (a *app) drain() *cobra.Command {
	var undo, wait, ignoreConnections bool
	var timeout time.Duration
	cmd := &cobra.Command{
		Use:   "drain NODE",
		Short: "Move all addresses of a node to other nodes, or undo the drain",
		Long: `Move all addresses of a node to other nodes. The new node announces an address before the drained one stops, and routers switch to
other nodes before the drained one withdraws its routes. Addresses that no other node can announce stay.

The node gets the annotation ` + owner.AnnotationDrain + ` and receives no addresses while another node can announce them.
Its pods and schedulability do not change: use kubectl drain for these. --undo removes the annotation. The node then announces its routes
again, but addresses that moved by ARP and NDP do not return by themselves.`,
		Example:           "heraldctl drain n2 --wait",
		Args:              takes("the name of one Node", 1, 1),
		ValidArgsFunction: completeOne(a, nodeNames),
		RunE: func(cmd *cobra.Command, args []string) error {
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
			return a.drained(cmd.Context(), args[0], timeout, ignoreConnections)
		},
	}
	cmd.Flags().BoolVar(&undo, "undo", false, "end the drain")
	cmd.Flags().BoolVar(&wait, "wait", false, "wait until the node no longer announces any address and, with steering, serves no connection; exits with 3 if some are left after --timeout")
	cmd.Flags().BoolVar(&ignoreConnections, "ignore-connections", false, "with --wait, wait only until the addresses have moved")
	cmd.Flags().DurationVar(&timeout, "timeout", time.Minute, "how long to wait with --wait")
	return cmd
}

// drained waits until no announcement directs traffic to a node. Unless they are ignored, it also waits until the
// connections that steering keeps there have ended.
func (a *app) drained(ctx context.Context, node string, timeout time.Duration, ignoreConnections bool) error {
	var left []report.Announcement
	var connections int
	known := true
	done, err := poll(ctx, announcementPoll, timeout, func(ctx context.Context) (bool, error) {
		s, _, err := a.snapshot(ctx, want{needed: []part{announcementSlices}, useful: []part{speakers}})
		if err != nil {
			return false, err
		}
		left = slices.DeleteFunc(report.Announcements(s, report.Filter{Node: node}), func(a report.Announcement) bool { return !a.Attracts() })
		if !ignoreConnections {
			connections, known = connectionsLeft(s, node)
		}
		return len(left) == 0 && known && connections == 0, nil
	})
	if err != nil {
		return err
	}
	if done {
		_, err := fmt.Fprintf(a.Out, "node %s no longer announces any address\n", node)
		return err
	}
	if len(left) > 0 {
		fmt.Fprintf(a.Out, "after %s, node %s still announces %s, which no other node can announce:\n", timeout, node, report.Count(len(left), "address"))
		for _, l := range left {
			fmt.Fprintf(a.Out, "  %s of %s: heraldctl explain service %s\n", l.Address, l.Service, l.Service)
		}
		fmt.Fprintln(a.Out, "start a pod on another node, or let the advertisement select one")
	}
	if connections > 0 {
		fmt.Fprintf(a.Out, "after %s, node %s still serves %s: they break if the node is stopped. "+
			"To wait for longer, use --timeout; to wait only for the addresses, use --ignore-connections\n",
			timeout, node, report.Count(connections, "connection"))
	}
	if !known {
		fmt.Fprintf(a.Out, "after %s, the speaker on node %s has not reported that the node is draining: see heraldctl speakers\n", timeout, node)
	}
	return errAttention
}

// connectionsLeft returns the number of connections that a draining node still serves. known is false until its speaker reports the drain.
func connectionsLeft(s *report.Snapshot, node string) (n int, known bool) {
	for _, sp := range report.Speakers(s) {
		if sp.Node == node && sp.State == report.SpeakerReady {
			return int(sp.Connections), sp.Draining
		}
	}
	return 0, true // no speaker reports them
}
