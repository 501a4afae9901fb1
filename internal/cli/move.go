package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/cli/report"
	"heraldlb.io/herald/internal/planner/owner"
)

func (a *app) move() *cobra.Command {
	var to string
	var timeout time.Duration
	cmd := &cobra.Command{
		Use:   "move IP... --to NODE",
		Short: "Move addresses to a node",
		Long: `Move addresses that are announced by ARP or NDP to a node. The new node announces an address before the old one stops.
The request is the annotation ` + owner.AnnotationMove + ` on the Node. It expires after --timeout, and is removed
at the end. The addresses stay on the new node until their pods change or it is cordoned. If all nodes serve them, they can also
leave because it has more than its share. Nodes that could not keep an address are rejected.

With steering, TCP connections and UDP sessions survive a move. The command warns of each Service whose UDP sessions, SCTP
associations or session affinity it breaks, and moves the address anyway.`,
		Example:           "heraldctl move 192.0.2.100 2001:db8:1::1:0 --to n2",
		Args:              cobra.ArbitraryArgs,
		ValidArgsFunction: a.complete(addresses),
		RunE: func(cmd *cobra.Command, args []string) error {
			addrs, err := addressesOf(args)
			if err != nil {
				return err
			}
			if to == "" {
				return usageError{errors.New("specify the node with --to")}
			}
			if timeout < time.Second || timeout > maxMove {
				return usageError{fmt.Errorf("--timeout=%s: must be from 1s to %s", timeout, maxMove)}
			}
			return a.relocate(cmd.Context(), addrs, to, timeout)
		},
	}
	cmd.Flags().StringVar(&to, "to", "", "`node` to which the addresses move")
	cmd.Flags().DurationVar(&timeout, "timeout", 30*time.Second, "how long the node may take to claim the addresses; exits with 3 if it does not")
	completeFlag(a, cmd, "to", nodeNames)
	return cmd
}

// maxMove is shorter than the maximum that speakers accept, because their clocks can differ.
const maxMove = 5 * time.Minute

func addressesOf(args []string) (addrs []netip.Addr, err error) {
	if len(args) == 0 {
		return nil, usageError{errors.New("heraldctl move requires the IP addresses to move")}
	}
	for _, arg := range args {
		addr, err := netip.ParseAddr(arg)
		if err != nil {
			return nil, usageError{fmt.Errorf("%s: must be an IP address", arg)}
		}
		addrs = append(addrs, addr.Unmap())
	}
	return addrs, nil
}

// relocate moves addresses to a node, and waits until it announces them.
func (a *app) relocate(ctx context.Context, addrs []netip.Addr, to string, timeout time.Duration) error {
	s, client, err := a.snapshot(ctx, predictable)
	if err != nil {
		return err
	}
	if err := checkNodes(s.Nodes, []string{to}); err != nil {
		return err
	}
	all := report.Relocations(s, addrs, to)
	for _, r := range all {
		switch {
		case len(r.Services) == 0:
			return fmt.Errorf("no Service has %s: see heraldctl announcements", r.Address)
		case r.From == "" && slices.ContainsFunc(report.Announcements(s, report.Filter{IP: r.Address}), byBGP):
			return fmt.Errorf("%s of %s is announced by BGP, so routers choose among all nodes that announce it: to take a node out, use heraldctl drain NODE", r.Address, strings.Join(r.Services, ", "))
		case r.Obstacle != "":
			return fmt.Errorf("node %s cannot announce %s of %s: %s; see heraldctl explain service %s", to, r.Address, strings.Join(r.Services, ", "), r.Obstacle, r.Services[0])
		case r.From == "":
			return fmt.Errorf("%s of %s is not announced by ARP or NDP, so it cannot be moved: see heraldctl explain service %s", r.Address, strings.Join(r.Services, ", "), r.Services[0])
		}
	}
	for _, r := range all {
		a.warnOf("the move", r.Disruptions)
	}
	missing := slices.DeleteFunc(slices.Clone(all), report.Relocation.Done)
	if len(missing) > 0 { // the request also names those that are there, so that they do not make room for the others
		if missing, err = a.requestMove(ctx, client, s, all, to, timeout); err != nil {
			return err
		}
	}
	for _, r := range all {
		switch {
		case slices.ContainsFunc(missing, func(m report.Relocation) bool { return m.Address == r.Address }):
			continue
		case r.Done():
			fmt.Fprintf(a.Out, "%s is already announced from node %s\n", r.Address, to)
		default:
			fmt.Fprintf(a.Out, "%s moved from node %s to %s\n", r.Address, r.From, to)
		}
	}
	for _, m := range missing {
		why := cmp.Or(m.Obstacle, "its speaker did not claim the address: check heraldctl speakers, that the speaker is as new as this heraldctl, and the node's clock")
		fmt.Fprintf(a.Out, "%s is not announced from node %s after %s, but still from %s: %s\n", m.Address, to, timeout, m.From, why)
	}
	return attention(len(missing) > 0)
}

// warnOf prints the traffic that a change breaks.
func (a *app) warnOf(change string, all []report.Disruption) {
	for _, d := range all {
		fmt.Fprintf(a.Err, "warning: %s breaks %s\n", change, d)
	}
}

func byBGP(a report.Announcement) bool { return a.Protocol == v1beta1.ProtocolBGP }

// requestMove adds the annotation of a move to a node, and returns the addresses that did not move.
func (a *app) requestMove(ctx context.Context, client *apiClient, s *report.Snapshot, all []report.Relocation, to string, timeout time.Duration) ([]report.Relocation, error) {
	m := owner.Move{Until: a.Now().Add(timeout)}
	for _, r := range all {
		m.Addrs = append(m.Addrs, r.Address)
	}
	if err := checkOtherMove(s.Nodes, to, a.Now()); err != nil {
		return nil, err
	}
	if err := annotate(ctx, client, to, owner.AnnotationMove, m.String()); err != nil {
		return nil, err
	}
	left, err := awaitMove(ctx, a, all, to, timeout)
	if err := endRequest(context.WithoutCancel(ctx), client, to, owner.AnnotationMove, m.String()); err != nil {
		fmt.Fprintf(a.Err, "could not remove the annotation %s of Node %s, which expires at %s: %v\n", owner.AnnotationMove, to, m.Until.Format(time.TimeOnly), err)
	}
	return left, err
}

// checkOtherMove returns an error if another user is moving addresses to the node.
func checkOtherMove(nodes []corev1.Node, to string, now time.Time) error {
	at := slices.IndexFunc(nodes, func(n corev1.Node) bool { return n.Name == to })
	m, err := owner.ParseMove(nodes[at].Annotations[owner.AnnotationMove])
	if err != nil || !now.Before(m.Until) {
		return nil
	}
	return fmt.Errorf("another user is moving addresses to node %s: try again after %s, or cancel that move with kubectl annotate node %[1]s %s-",
		to, m.Until.Local().Format(time.TimeOnly), owner.AnnotationMove)
}

// awaitMove waits until a node announces addresses, and returns those that are still missing after the timeout.
func awaitMove(ctx context.Context, a *app, all []report.Relocation, to string, timeout time.Duration) ([]report.Relocation, error) {
	var s *report.Snapshot
	var missing []netip.Addr
	done, err := poll(ctx, announcementPoll, timeout, func(ctx context.Context) (_ bool, err error) {
		if s, _, err = a.snapshot(ctx, predictable); err != nil {
			return false, err
		}
		missing = nil
		for _, r := range all {
			if report.Owner(s, r.Address) != to {
				missing = append(missing, r.Address)
			}
		}
		return len(missing) == 0, nil
	})
	if done || err != nil {
		return nil, err
	}
	return report.Relocations(s, missing, to), nil
}

// announcementPoll is the interval at which commands read announcements. Speakers write them within a second.
const announcementPoll = 250 * time.Millisecond

// poll calls check repeatedly, and reports whether it was done before the timeout. A started check is completed.
func poll(ctx context.Context, interval, timeout time.Duration, check func(context.Context) (done bool, err error)) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for {
		if done, err := check(context.WithoutCancel(ctx)); done || err != nil {
			return done, err
		}
		select {
		case <-ctx.Done():
			return false, nil
		case <-time.After(interval):
		}
	}
}

// annotate sets an annotation of a Node, or removes it when the value is nil.
func annotate(ctx context.Context, client *apiClient, node, annotation string, value any) error {
	patch, err := json.Marshal(map[string]any{"metadata": map[string]any{"annotations": map[string]any{annotation: value}}})
	if err == nil {
		err = client.Core.Patch(types.MergePatchType).Resource("nodes").Name(node).Param("fieldManager", "heraldctl").Body(patch).Do(ctx).Error()
	}
	if err != nil {
		return clarify("mark Node "+node, err)
	}
	return nil
}

// endRequest removes an annotation, unless it has another value.
func endRequest(ctx context.Context, client *apiClient, node, annotation, value string) error {
	n, err := readObject[corev1.Node](ctx, client.Core, "", "nodes", node)
	if err != nil {
		return clarify("read Node "+node, err)
	}
	if n.Annotations[annotation] != value {
		return nil
	}
	return annotate(ctx, client, node, annotation, nil)
}
