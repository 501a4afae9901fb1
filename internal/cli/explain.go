package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	corev1 "k8s.io/api/core/v1"

	"heraldlb.io/herald/internal/cli/report"
)

// explained are the parts of the cluster that explanations require.
var explained = want{
	needed: []part{configuration, services, endpointSlices},
	useful: []part{speakers, speakerProbes, announcementSlices, nodes, namespaces, externalIPs, apiServers},
}

func (a *app) explain() *cobra.Command {
	const what = "the name or address of one Service, or one node, pool or router"
	cmd := a.printable(&cobra.Command{
		Use:   "explain [service/][NAMESPACE/]NAME | IP | node NAME | pool NAME | router NAME",
		Short: "Explain the state of a Service, a node, a pool or a router",
		Long: `Explain the state of a Service, like heraldctl explain service. The Service is found by its name, or by one of its addresses.
Of a node, a pool or a router (the name of its BGPPeer), show the state, the problems, and the addresses.

Exits with 0 if everything works, 3 if something needs attention or could not be read, 2 if several Services match, and 1 if there is none.`,
		Example:           "heraldctl explain 192.0.2.100",
		Args:              takes(what, 0, 2),
		ValidArgsFunction: completeExplained(a),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				return cmd.Help()
			}
			if kind := kindOf(args[0]); len(args) == 2 && kind != "" {
				return explainObject(cmd.Context(), a, kind, args[1])
			} else if len(args) == 2 {
				return takes(what, 0, 1)(cmd, args)
			}
			e, missing, err := a.explainOne(cmd.Context(), func(s *report.Snapshot) ([]string, error) { return a.meanings(args[0], s) })
			return cmp.Or(err, attention(e.Verdict == report.VerdictFailed || e.Verdict == report.VerdictWarning || e.Verdict == report.VerdictUnknown && !report.Complete(missing)))
		},
	})
	cmd.AddCommand(a.explainService())
	return cmd
}

func (a *app) explainService() *cobra.Command {
	return a.printable(&cobra.Command{
		Use:     "service [NAMESPACE/]NAME",
		Aliases: []string{"svc", "services"},
		Short:   "Check every step of a Service, and suggest solutions",
		Long: `Check every step of a Service, with evidence: class, request, pools, address, endpoints, advertisements, nodes, routers, current
announcements and the nodes that make them. Suggests solutions at the end. Exits with 3 if the Service is not announced as it should be.`,
		Example:           "heraldctl explain service default/web",
		Args:              takes("the name of one Service", 1, 1),
		ValidArgsFunction: completeOne(a, serviceNames),
		RunE: func(cmd *cobra.Command, args []string) error {
			name, err := a.qualified(args[0])
			if err != nil {
				return err
			}
			e, _, err := a.explainOne(cmd.Context(), func(*report.Snapshot) ([]string, error) { return []string{name}, nil })
			return cmp.Or(err, attention(e.Verdict == report.VerdictFailed))
		},
	})
}

// explainOne prints and returns the explanation of the Service that has one of the names, and what could not be read.
func (a *app) explainOne(ctx context.Context, names func(*report.Snapshot) ([]string, error)) (e report.Explanation, missing []report.Unread, err error) {
	s, client, err := a.snapshot(ctx, explained)
	if err != nil {
		return e, nil, err
	}
	all, err := names(s)
	if err != nil {
		return e, nil, err
	}
	svc, err := find(ctx, client, s, all)
	if err != nil {
		return e, nil, err
	}
	e = report.Explain(s, svc)
	return e, s.Unread, a.printExplanation(e, s.Unread)
}

// kindOf returns the kind of objects that a word or its plural means, or an empty text.
func kindOf(word string) string {
	switch strings.TrimSuffix(strings.ToLower(word), "s") {
	case "node", "no":
		return report.KindNode
	case "pool", "ipaddresspool":
		return report.KindPool
	case "router", "peer", "bgppeer":
		return report.KindRouter
	}
	return ""
}

func explainObject(ctx context.Context, a *app, kind, name string) error {
	s, _, err := a.snapshot(ctx, overall)
	if err != nil {
		return err
	}
	if names := report.Names(s, kind); !slices.Contains(names, name) {
		return notExplained(s, kind, name, names)
	}
	o := report.ObjectOf(s, kind, name)
	err = a.print(o, func(w io.Writer) {
		a.table(w, o.Table, "No node has a session with it.")
		a.causes(w, s, o.Causes)
		fmt.Fprintln(w)
		a.table(w, report.AnnouncementTable(s.Now, o.Announcements), "No announcements found.")
		unread(w, s.Unread, "")
	})
	return cmp.Or(err, attention(len(o.Findings) > 0 || !report.Complete(s.Unread)))
}

// notExplained returns why an object is not among the names of its kind. If their part of the cluster could not be read, it may exist.
func notExplained(s *report.Snapshot, kind, name string, names []string) error {
	parts := []report.Input{configuration.name}
	if kind == report.KindNode {
		parts = []report.Input{speakerStates.name, nodes.name}
	}
	for _, u := range s.Unread {
		if !u.Optional && slices.Contains(parts, u.What) {
			return fmt.Errorf("explain %s %s: %s", kind, name, u.Why)
		}
	}
	if kind == report.KindNode && slices.ContainsFunc(s.Nodes, func(n corev1.Node) bool { return n.Name == name }) {
		return fmt.Errorf("no speaker runs on node %s: the DaemonSet %s excludes it, see its nodeSelector, affinity and tolerations", name, speakerName)
	}
	return fmt.Errorf("no %s is named %s%s", kind, name, didYouMean(similar(name, names)))
}

func (a *app) printExplanation(e report.Explanation, missing []report.Unread) error {
	return a.print(e, func(w io.Writer) {
		fmt.Fprintf(w, "Service %s\n\n", e.Service)
		for _, step := range e.Steps {
			title := step.Title
			if step.Address != "" {
				title += " of " + step.Address
			}
			fmt.Fprintf(w, "%s  %s: %s\n", a.verdict(step.Verdict), title, step.Text)
			for _, line := range step.Evidence {
				fmt.Fprintf(w, "           - %s\n", line)
			}
		}
		unread(w, missing, "")
		fmt.Fprintf(w, "\n%s\n", a.paint(report.Sentence(e.Summary), tones[e.Verdict]))
		for _, advice := range e.Advice {
			fmt.Fprintf(w, "  -> %s\n", advice)
		}
	})
}
