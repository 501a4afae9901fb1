package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	corev1 "k8s.io/api/core/v1"

	"heraldlb.io/herald/internal/cli/report"
)

// predictable are the parts of the cluster that predictions require.
var predictable = want{needed: []part{configuration, services, externalIPs, apiServers, endpointSlices, nodes, namespaces, speakers, announcementSlices}}

func (a *app) simulate() *cobra.Command {
	var c report.Change
	var files []string
	cmd := &cobra.Command{
		Use:   "simulate --without NODE[,NODE] | --drain NODE | -f FILE",
		Short: "Predict the effect of a change, without making it",
		Long: `Predict the effect of a change, without making it: which addresses would move, which would no longer be announced, and
which UDP sessions, SCTP associations or session affinity would break. The result is computed from the live state, with the code of
the controller and the speakers. Exits with 3 if an address would be lost, or an object rejected.`,
		Example: "heraldctl simulate --without n2",
		Args:    takes("", 0, 0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if len(c.Without)+len(c.Drain)+len(files) == 0 {
				return usageError{errors.New("specify a change with --without, --drain or -f")}
			}
			if len(files) > 0 {
				resources, err := parse(a.In, files)
				if err != nil {
					return err
				}
				c.Apply = &resources
			}
			s, _, err := a.snapshot(cmd.Context(), predictable)
			if err != nil {
				return err
			}
			if err := checkNodes(s.Nodes, slices.Concat(c.Without, c.Drain)); err != nil {
				return err
			}
			sim := report.Simulate(s, c)
			err = a.print(sim, func(w io.Writer) {
				a.observing(w, report.Announcements(s, report.Filter{}))
				a.simulation(w, sim)
			})
			return cmp.Or(err, attention(sim.Harmful()))
		},
	}
	cmd.Flags().StringSliceVar(&c.Without, "without", nil, "`nodes` to remove, with their pods")
	cmd.Flags().StringSliceVar(&c.Drain, "drain", nil, "`nodes` to drain, as with heraldctl drain")
	cmd.Flags().StringSliceVarP(&files, "filename", "f", nil, "`file` or directory to apply; - is standard input")
	completeFlag(a, cmd, "without", nodeNames)
	completeFlag(a, cmd, "drain", nodeNames)
	return a.printable(cmd)
}

func checkNodes(nodes []corev1.Node, names []string) error {
	for _, name := range names {
		if !slices.ContainsFunc(nodes, func(n corev1.Node) bool { return n.Name == name }) {
			return fmt.Errorf("node %s not found: see kubectl get nodes", name)
		}
	}
	return nil
}

func rerouted(w io.Writer, all []report.Rerouting, what, preposition string) {
	for _, r := range all {
		fmt.Fprintf(w, "%s: %s %s", r.Address, what, report.Count(r.Nodes, "node"))
		if len(r.Removed) > 0 {
			fmt.Fprintf(w, ", no longer %s %s", preposition, strings.Join(r.Removed, ", "))
		}
		if len(r.Added) > 0 {
			fmt.Fprintf(w, ", now also %s %s", preposition, strings.Join(r.Added, ", "))
		}
		fmt.Fprintln(w)
	}
}

func (a *app) simulation(w io.Writer, s report.Simulation) {
	for _, f := range s.Refused {
		fmt.Fprintf(w, "%s  %s would not be fully accepted: %s (%s)\n", a.paint(f.Severity, f.Tone()), f.Object, f.Message, f.Reason)
	}
	for _, r := range s.Services {
		if len(r.Lost) > 0 {
			fmt.Fprintf(w, "%s  Service %s would lose %s. %s\n", a.paint("lost", report.Bad), r.Service, strings.Join(r.Lost, " and "), r.Why)
		}
		if len(r.Gained) > 0 {
			fmt.Fprintf(w, "%s  Service %s would get %s\n", a.paint("new", report.Good), r.Service, strings.Join(r.Gained, " and "))
		}
	}
	for _, l := range s.Lost {
		fmt.Fprintf(w, "%s  %s of %s would no longer be announced\n", a.paint("lost", report.Bad), l.Address, strings.Join(l.Services, ", "))
		for _, why := range l.Why {
			fmt.Fprintf(w, "        - %s\n", why)
		}
	}
	for _, m := range s.Gained {
		fmt.Fprintf(w, "%s  %s of %s would be announced\n", a.paint("new", report.Good), m.Address, strings.Join(m.Services, ", "))
	}
	if len(s.Moves) > 0 {
		a.table(w, report.MoveTable(s.Moves), "")
	}
	rerouted(w, s.Routers, "announced by BGP from", "from")
	rerouted(w, s.Connections, "new connections served by", "by")
	for _, d := range s.Disruptions {
		fmt.Fprintf(w, "%s  This would break %s\n", a.paint("warning", report.Warn), d)
	}
	for _, c := range s.Serving {
		fmt.Fprintf(w, "Node %s. To wait for them: heraldctl drain %s --wait\n", c, c.Node)
	}
	for _, e := range s.Egress {
		fmt.Fprintf(w, "Connections out of the cluster end for the pods of Service %s on node %s.\n", e.Service, e.Node)
	}
	if s.GoneEndpoints > 0 {
		fmt.Fprintf(w, "Endpoints lost with their nodes: %d of %d.\n", s.GoneEndpoints, s.Endpoints)
	}
	fmt.Fprintf(w, "Addresses unchanged: %d; moved: %d; lost: %d; newly announced: %d.\n", s.Kept, len(s.Moves), len(s.Lost), len(s.Gained))
}
